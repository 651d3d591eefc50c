"""limits_and_locks.py NAME PORT: rounds until the key "stop" exists. See
../test_packages_scripts.py."""

import sys
import uuid
from concurrent.futures import ThreadPoolExecutor

import django
import limits
import redis
from django.conf import settings
from django.core.cache import cache
from kvcluster import wait_until
from redis_rounds import IS_BALANCED, Counter, answered, losses, rounds_of

HOST, NAME, PORT = "127.0.0.1", sys.argv[1], int(sys.argv[2])
THREADS = 4
plain = redis.Redis(HOST, PORT)
pool = ThreadPoolExecutor(THREADS)


def rounds():
    return rounds_of(plain, NAME)


def limiter(strategy):
    """A hit that was lost would let one more pass, and one that counted twice one less."""
    storage = limits.storage.storage_from_string(f"redis://{HOST}:{PORT}")
    window = strategy(storage)  # holds it only weakly
    limit = limits.parse("10/hour")
    for n in rounds():
        key, before = f"{NAME}:{n}", len(losses)
        passed = sum(pool.map(answered, [lambda: window.hit(limit, key)] * 16))
        assert 10 - (len(losses) - before) <= passed <= 10
        assert answered(lambda: window.get_window_stats(limit, key))[1] == 0


def add_under_lock(_):
    """A release that ran twice would raise LockNotOwnedError."""
    with plain.lock("lock:mutex", timeout=600, sleep=0.002) as lock:
        value = int(plain.get("lock:value") or 0)
        assert lock.extend(600) and lock.reacquire()
        plain.set("lock:value", value + 1)


def add_under_balanced_lock(_):
    """The token tells whether a command without an answer has taken or released the lock."""
    lock, token = plain.lock("lock:mutex", timeout=600), uuid.uuid4().hex.encode()

    def is_mine():
        return plain.get(lock.name) == token

    wait_until(lambda: answered(lambda: lock.do_acquire(token) or is_mine()), "the lock is free")
    lock.local.token = token
    value = int(answered(lambda: plain.get("lock:value")) or 0)
    assert answered(lambda: lock.extend(600) and lock.reacquire())
    answered(lambda: plain.set("lock:value", value + 1))
    answered(lambda: is_mine() and lock.do_release(token))


def lock():
    for n in rounds():
        list(pool.map(add_under_balanced_lock if IS_BALANCED else add_under_lock, range(THREADS)))
        assert int(answered(lambda: plain.get("lock:value"))) == THREADS * n


def django_counter():
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{HOST}:{PORT}/1"}
    settings.configure(CACHES={"default": backend})
    django.setup()
    cache.set("visits", 0, timeout=None)
    counter = Counter()
    for _ in rounds():
        counter.add(lambda: cache.incr("visits"))


PROGRAMS = {
    "moving-window": lambda: limiter(limits.strategies.MovingWindowRateLimiter),
    "fixed-window": lambda: limiter(limits.strategies.FixedWindowRateLimiter),
    "lock": lock,
    "django-counter": django_counter,
}
PROGRAMS[NAME]()
