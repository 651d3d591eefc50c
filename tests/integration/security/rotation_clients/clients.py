"""redis-py and boto3. test_rotation_clients.py describes the variables and the output."""

import itertools
import logging
import os
import threading
import time

import redis
from botocore.exceptions import ClientError

from aws_clients import boto

PACE_S = 0.01


def repeat(name, write, errors):
    for i in itertools.count():
        try:
            write(f"{name}:{i % 16}")
            line = f"{name} acknowledged"
        except errors as error:
            line = f"{name} failed {error!r}"
        os.write(1, line.encode() + b"\n")
        time.sleep(PACE_S)


logging.disable()
kind = redis.RedisCluster if os.environ["SHARDED"] else redis.Redis
client = kind(host="127.0.0.1", port=int(os.environ["REDIS_PORT"]), username="shop",
              password=os.environ["PASSWORD"])
redis_errors = redis.RedisError, redis.exceptions.RedisClusterException
threading.Thread(target=repeat, args=["redis-py", client.incr, redis_errors], daemon=True).start()

db = boto("http://" + os.environ["ENDPOINT"], os.environ["ACCESS_KEY"].split(),
          retries={"max_attempts": 0})
repeat("boto3", lambda key: db.put_item(TableName="orders", Item={"id": {"S": key}}), ClientError)
