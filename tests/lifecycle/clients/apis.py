"""apis.py ROLE KEY: a client of etcd, Redis or DynamoDB. ledgers.py has its output.

Each role imports only its own library, because these are slow to import."""

import itertools
import os
import pathlib
import sys
import threading
import time

HOST = "127.0.0.1"
PACE_S = 0.25
TIMEOUT_S = 5
CA = os.environ["KVCTL_CA"]
PORTS = [int(endpoint.split(":")[1]) for endpoint in os.environ["KVCTL_ENDPOINTS"].split(",")]


def note(*words):
    os.write(1, " ".join(map(str, words)).replace("\n", " ").encode() + b"\n")


def write_items(write, errors, is_refusal):
    """Tries each number once. is_refusal: tells whether an error means that nothing was applied."""
    for number in itertools.count(1):
        try:
            write(number)
            note("acknowledged", number)
        except errors as error:
            note("refused" if is_refusal(error) else "unknown", number, error)
        time.sleep(PACE_S)


def connect_etcd(port, timeout_s):
    from etcdapi import Etcd, grpc

    credentials = grpc.ssl_channel_credentials(pathlib.Path(CA).read_bytes())
    return Etcd(port, credentials, timeout_s=timeout_s, waits=True)


def etcd_writer(prefix):
    import grpc

    etcd = connect_etcd(PORTS[0], TIMEOUT_S)
    write_items(lambda number: etcd.Put(key=f"{prefix}/{number}".encode(), value=b"%d" % number),
                grpc.RpcError, lambda error: "database space exceeded" in error.details())


def etcd_watch(key):
    """Resumes after its last event, as etcd's client does. Only a compaction makes it read."""
    from etcdapi import grpc, pb

    etcd, revision = connect_etcd(PORTS[1], None), None
    while True:
        try:
            if revision is None:
                found = etcd.Range(key=key.encode())
                revision = found.header.revision
                note("read", revision, found.kvs[0].version, found.kvs[0].value.decode())
            with etcd.stream("Watch") as stream:
                stream.send(create_request=pb.WatchCreateRequest(key=key.encode(),
                                                                 start_revision=revision + 1))
                while not (response := stream.receive()).canceled:
                    for event in response.events:
                        revision = event.kv.mod_revision
                        note("event", revision, event.kv.version, event.kv.value.decode())
            assert response.compact_revision, response
            revision = None
        except grpc.RpcError as error:
            note("refused", error.details())
            time.sleep(PACE_S)


def connect_redis():
    """Takes all nodes as Sentinels: docs/guide/redis.md#failover."""
    from redis.backoff import NoBackoff
    from redis.retry import Retry
    from redis.sentinel import Sentinel

    nodes = [(HOST, int(port)) for port in os.environ["REDIS_PORTS"].split(",")]
    options = {"socket_timeout": TIMEOUT_S, "ssl": True, "ssl_ca_certs": CA,
               "retry": Retry(NoBackoff(), 0)}
    return Sentinel(nodes, sentinel_kwargs=options, **options).master_for("mymaster")


def write_to_redis(write):
    from redis import RedisError

    write_items(write, RedisError,
                lambda error: "maxmemory" in str(error) or "NOREPLICAS" in str(error))


def redis_cache(prefix):
    def write(number):
        redis.set(f"{prefix}/{number}", number, ex=3600)
        assert redis.get(f"{prefix}/{number}") in (None, b"%d" % number)

    redis = connect_redis()
    write_to_redis(write)


def redis_json(key):
    redis = connect_redis()
    write_to_redis(lambda number: redis.execute_command("JSON.ARRAPPEND", key, "$.items", number))


def redis_queue(prefix):
    """A producer and a worker. A job is in one of three lists at any time."""
    from redis import RedisError

    redis = connect_redis()
    jobs, working, done = (f"{prefix}/{name}" for name in ("jobs", "working", "done"))
    threading.Thread(target=write_to_redis, args=[lambda number: redis.lpush(jobs, number)],
                     daemon=True).start()
    while True:
        try:
            redis.blmove(jobs, working, 2, "RIGHT", "LEFT")
            while job := redis.lmove(working, done, "RIGHT", "LEFT"):
                note("finished", int(job))
        except RedisError as error:
            note("interrupted", error)
            time.sleep(PACE_S)


def redis_cluster(prefix):
    from redis.cluster import ClusterNode, RedisCluster
    from redis.exceptions import RedisClusterException, RedisError

    nodes = [ClusterNode(HOST, int(port)) for port in os.environ["REDIS_PORTS"].split(",")]
    redis = RedisCluster(startup_nodes=nodes, socket_timeout=TIMEOUT_S, ssl=True, ssl_ca_certs=CA)
    write_items(lambda number: redis.set(f"{prefix}/{number}", number),
                (RedisError, RedisClusterException), lambda error: False)


def dynamodb_writer(table):
    from aws_clients import boto
    from botocore.exceptions import BotoCoreError, ClientError

    def is_refusal(error):
        return (isinstance(error, ClientError)
                and error.response["ResponseMetadata"]["HTTPStatusCode"] == 400)

    db = boto(f"https://{HOST}:{PORTS[2]}", verify=CA, read_timeout=TIMEOUT_S,
              retries={"max_attempts": 0})
    write_items(lambda number: db.put_item(TableName=table, Item={"id": {"N": str(number)}}),
                (BotoCoreError, ClientError), is_refusal)


def dynamodb_consumer(table):
    """Follows one chain of iterators, while a thread writes."""
    from aws_clients import boto
    from botocore.exceptions import BotoCoreError, ClientError

    streams = boto(f"https://{HOST}:{PORTS[1]}", verify=CA, service="dynamodbstreams",
                   read_timeout=TIMEOUT_S, retries={"max_attempts": 0})
    arn = streams.list_streams(TableName=table)["Streams"][0]["StreamArn"]
    [shard] = streams.describe_stream(StreamArn=arn)["StreamDescription"]["Shards"]
    iterator = streams.get_shard_iterator(StreamArn=arn, ShardId=shard["ShardId"],
                                          ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
    threading.Thread(target=dynamodb_writer, args=[table], daemon=True).start()
    while True:
        time.sleep(PACE_S)
        try:
            page = streams.get_records(ShardIterator=iterator)
        except (BotoCoreError, ClientError) as error:
            note("unread", error)
            continue
        for record in page["Records"]:
            note("record", record["dynamodb"]["NewImage"]["id"]["N"])
        iterator = page["NextShardIterator"]


ROLES = {"etcd-writer": etcd_writer, "etcd-watch": etcd_watch, "redis-cache": redis_cache,
         "redis-queue": redis_queue, "redis-cluster": redis_cluster, "redis-json": redis_json,
         "dynamodb-writer": dynamodb_writer, "dynamodb-consumer": dynamodb_consumer}
ROLES[sys.argv[1]](sys.argv[2])
