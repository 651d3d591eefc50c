"""limits_and_locks.py NAME PORT: rounds until the key "stop" exists. See
../test_packages_scripts.py."""

import sys
from concurrent.futures import ThreadPoolExecutor

import django
import limits
import redis
from django.conf import settings
from django.core.cache import cache

HOST, NAME, PORT = "127.0.0.1", sys.argv[1], int(sys.argv[2])
THREADS = 4
plain = redis.Redis(HOST, PORT)
pool = ThreadPoolExecutor(THREADS)


def rounds():
    n = 0
    while not plain.exists("stop"):
        n += 1
        yield n
        assert plain.incr(NAME) == n


def limiter(strategy):
    """A hit that was lost would let one more pass, and one that counted twice one less."""
    storage = limits.storage.storage_from_string(f"redis://{HOST}:{PORT}")
    window = strategy(storage)  # holds it only weakly
    limit = limits.parse("10/hour")
    for n in rounds():
        assert sum(pool.map(window.hit, [limit] * 16, [f"{NAME}:{n}"] * 16)) == 10
        assert window.get_window_stats(limit, f"{NAME}:{n}")[1] == 0


def add_under_lock(_):
    """A release that ran twice would raise LockNotOwnedError."""
    with plain.lock("lock:mutex", timeout=600, sleep=0.002) as lock:
        value = int(plain.get("lock:value") or 0)
        assert lock.extend(600) and lock.reacquire()
        plain.set("lock:value", value + 1)


def lock():
    for n in rounds():
        list(pool.map(add_under_lock, range(THREADS)))
        assert int(plain.get("lock:value")) == THREADS * n


def django_counter():
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{HOST}:{PORT}/1"}
    settings.configure(CACHES={"default": backend})
    django.setup()
    cache.set("visits", 0, timeout=None)
    for n in rounds():
        assert cache.incr("visits") == n


PROGRAMS = {
    "moving-window": lambda: limiter(limits.strategies.MovingWindowRateLimiter),
    "fixed-window": lambda: limiter(limits.strategies.FixedWindowRateLimiter),
    "lock": lock,
    "django-counter": django_counter,
}
PROGRAMS[NAME]()
