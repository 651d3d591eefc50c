"""redis-py: see tests/support/redis/cluster_players.py."""

import logging
import os
import sys
import threading

from redis.cluster import ClusterNode, RedisCluster

SCRIPT = "return redis.call('publish', ARGV[1], ARGV[2])"
clients = {}


def say(line):
    os.write(1, f"{line}\n".encode())


def listen(name, subscriber):
    for message in subscriber.listen():
        say(f"{name} heard {message['channel'].decode()} {message['data'].decode()}")


def run(name, verb, *words):
    if verb == "open":
        seeds = [ClusterNode("127.0.0.1", int(port)) for port in words]
        clients[name] = RedisCluster(startup_nodes=seeds, password=os.getenv("REDISCLI_AUTH"))
    elif verb.endswith("subscribe"):
        subscriber = clients[name].pubsub()
        getattr(subscriber, verb)(*words)
        for _ in words:
            assert next(subscriber.listen())["type"] == verb
        threading.Thread(target=listen, args=(name, subscriber), daemon=True).start()
    elif verb == "script":
        return clients[name].eval(SCRIPT, 1, *words)
    else:
        return getattr(clients[name], verb)(*words)


def answer(number, *words):
    try:
        say(f"{number} ok {run(*words)}")
    except Exception as error:
        say(f"{number} error {error!r}")


logging.disable()
for line in sys.stdin:
    threading.Thread(target=answer, args=line.split(), daemon=True).start()
