"""python_clients.py NAME PORT: rounds until the key "stop" exists. See ../test_redis_clients.py."""

import ctypes
import ctypes.util
import importlib
import subprocess
import sys

import django
import redis
import redis.sentinel
from django.conf import settings
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache
from kvcluster import wait_until

HOST, NAME, PORT = "127.0.0.1", sys.argv[1], int(sys.argv[2])
KEY = f"{NAME}:key"
plain = redis.Redis(HOST, PORT)


def rounds():
    n = 0
    while not plain.exists("stop"):
        n += 1
        yield n
        assert plain.incr(NAME) == n


def transactions(client):
    def add(pipeline):
        value = int(pipeline.get(KEY) or 0)
        pipeline.multi()
        pipeline.set(KEY, value + 1).hincrbyfloat(f"{NAME}:hash", "sum", 0.5)

    for n in rounds():
        assert client.transaction(add, KEY) == [True, n / 2]
        assert client.get(KEY) == b"%d" % n


def at_the_master():
    """The connection ends with each leader: a write may be repeated, and none is lost."""
    client = redis.sentinel.Sentinel([(HOST, PORT)]).master_for("mymaster")
    last = 0
    for _ in rounds():
        count = wait_until(lambda: add_one(client), "a master answers")
        assert count > last
        last = count


def add_one(client):
    try:
        return client.incr(KEY)
    except redis.ConnectionError:
        return None


def redis_cli():
    def run(*words):
        return subprocess.check_output(["redis-cli", "-h", HOST, "-p", str(PORT), *words])

    for n in rounds():
        assert run("-3", "incr", KEY) == b"%d\n" % n
    assert KEY.encode() in run("--scan").split()
    assert b"Biggest string" in run("--memkeys")


def hiredis():
    class Reply(ctypes.Structure):
        _fields_ = [("type", ctypes.c_int), ("integer", ctypes.c_longlong)]

    library = ctypes.CDLL(ctypes.util.find_library("hiredis"))
    library.redisConnect.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.redisConnect(HOST.encode(), PORT))
    reply = ctypes.POINTER(Reply)()
    for n in rounds():
        counts = range(10 * n - 9, 10 * n + 1)
        for _ in counts:
            library.redisAppendCommand(context, b"INCR %s", KEY.encode())
        for count in counts:
            assert library.redisGetReply(context, ctypes.byref(reply)) == 0
            assert reply.contents.integer == count
            library.freeReplyObject(reply)


def start_django(**more):
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{HOST}:{PORT}/1"}
    settings.configure(SECRET_KEY="test", CACHES={"default": backend}, **more)
    django.setup()


def cache_and_sessions():
    start_django()
    for n in rounds():
        cache.set_many({"page:a": [n], "page:b": n}, timeout=600)
        assert not cache.add("page:a", 0) and cache.touch("page:a", 900)
        assert cache.get_many(["page:a", "page:b"]) == {"page:a": [n], "page:b": n}
        assert cache.delete_pattern("page:*") == 2
        session = SessionStore()
        session["cart"] = n
        session.create()
        assert SessionStore(session.session_key)["cart"] == n
        session.flush()


def jobs():
    options = {"redis": {"host": HOST, "port": PORT}, "workers": 2, "timeout": 30, "cached": 600,
               "scheduler": False, "log_level": "WARNING"}
    start_django(INSTALLED_APPS=["django_q"], Q_CLUSTER=options,
                 DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ""}})
    tasks = importlib.import_module("django_q.tasks")
    workers = importlib.import_module("django_q.cluster").Cluster()
    workers.start()
    try:
        for n in rounds():
            assert tasks.result(tasks.async_task("operator.mul", n, 2), wait=30000) == 2 * n
    finally:
        workers.stop()


PROGRAMS = {
    "redis-py": lambda: transactions(plain),
    "redis-py-sentinel": at_the_master,
    "redis-cli": redis_cli,
    "hiredis": hiredis,
    "django": cache_and_sessions,
    "django-q": jobs,
}
PROGRAMS[NAME]()
