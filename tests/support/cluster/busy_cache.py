"""Redis writes that exceed the budget of short history."""

import datasets
from kvcluster import HOST, wait_until
from resp import encode

CHURN_BYTES = 25_000_000
# Short history keeps the last second, whatever its size.
KEPT_MS = 1200
CACHE_KEYS = [b"cache:%d" % i for i in range(1000)]


def send(node, packed):
    """Sends encoded commands in one pipeline. None may fail."""
    assert datasets.send((HOST, node.ports["redis"]), packed) == []


def overwrite(node, keys=CACHE_KEYS, total_bytes=CHURN_BYTES, value_bytes=2500):
    """Sets the keys in turn, until so many bytes of values are replaced."""
    once = b"".join(encode("SET", key, b"v" * value_bytes) for key in keys)
    send(node, once * (1 + -(-total_bytes // (len(keys) * value_bytes))))


def let_age(node, age_ms=KEPT_MS):
    """Waits until the writes so far have this age. Then it writes, as only entries cut history."""
    def now_ms():
        return node.ask_status().cluster_time_ms

    def is_old():
        assert redis.call("SET", CACHE_KEYS[0], "v") == b"+OK\r\n"
        return now_ms() > began_ms + age_ms

    began_ms = now_ms()
    with node.redis() as redis:
        wait_until(is_old, "the cluster's time passes")
        assert is_old()


def churn(node, *arguments, **options):
    """Returns when the budget may cut the writes. It has the parameters of overwrite()."""
    overwrite(node, *arguments, **options)
    let_age(node)


def wait_for_cut(node, revision):
    """Waits until short history begins after the revision. A read could not tell that: a read of
    the past holds the history that it finds."""
    wait_until(lambda: node.ask_status().oldest_revision > revision, "short history is cut")
