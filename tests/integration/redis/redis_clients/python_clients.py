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
from redis_rounds import IS_BALANCED, Counter, answered, note_loss, rounds_of

HOST, NAME, PORT = "127.0.0.1", sys.argv[1], int(sys.argv[2])
KEY = f"{NAME}:key"
plain = redis.Redis(HOST, PORT)


def rounds():
    return rounds_of(plain, NAME)


def transactions(client):
    def add(pipeline):
        value = int(pipeline.get(KEY) or 0)
        pipeline.multi()
        pipeline.set(KEY, value + 1).hincrbyfloat(f"{NAME}:hash", "sum", 0.5)

    for n in rounds():
        assert client.transaction(add, KEY) == [True, n / 2]
        assert client.get(KEY) == b"%d" % n


def balanced_transactions():
    """redis-py itself repeats a watched transaction whose connection has ended."""
    read = []

    def add(pipeline):
        read.append(int(pipeline.get(KEY) or 0))
        pipeline.multi()
        pipeline.set(KEY, read[-1] + 1).hincrbyfloat(f"{NAME}:hash", "sum", 0.5)

    last = 0
    for _ in rounds():
        read.clear()
        answers = answered(lambda: plain.transaction(add, KEY))
        assert last <= read[-1] < last + len(read)
        last = read[-1] + 1
        assert answers == [True, last / 2]
        assert answered(lambda: plain.get(KEY)) == b"%d" % last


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
        result = subprocess.run(["redis-cli", "-h", HOST, "-p", str(PORT), *words],
                                capture_output=True)
        if result.returncode != 0:
            raise redis.ConnectionError(result.stderr)
        return result.stdout

    counter = Counter()
    for _ in rounds():
        counter.add(lambda: int(run("-3", "incr", KEY)))
    assert KEY.encode() in run("--scan").split()
    assert b"Biggest string" in run("--memkeys")


def hiredis():
    class Reply(ctypes.Structure):
        _fields_ = [("type", ctypes.c_int), ("integer", ctypes.c_longlong)]

    library = ctypes.CDLL(ctypes.util.find_library("hiredis"))
    library.redisConnect.restype = ctypes.c_void_p
    context = ctypes.c_void_p(library.redisConnect(HOST.encode(), PORT))
    reply = ctypes.POINTER(Reply)()
    last = unanswered = 0
    for _ in rounds():
        for _ in range(10):
            library.redisAppendCommand(context, b"INCR %s", KEY.encode())
        for left in range(10, 0, -1):
            if library.redisGetReply(context, ctypes.byref(reply)) != 0:
                note_loss(redis.ConnectionError("hiredis got no answer"))
                assert library.redisReconnect(context) == 0
                unanswered += left
                break
            assert 1 <= reply.contents.integer - last <= 1 + unanswered
            last, unanswered = reply.contents.integer, 0
            library.freeReplyObject(reply)


def start_django(**more):
    backend = {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{HOST}:{PORT}/1"}
    settings.configure(SECRET_KEY="test", CACHES={"default": backend}, **more)
    django.setup()


def cache_and_sessions():
    def one_round(n):
        cache.set_many({"page:a": [n], "page:b": n}, timeout=600)
        assert not cache.add("page:a", 0) and cache.touch("page:a", 900)
        assert cache.get_many(["page:a", "page:b"]) == {"page:a": [n], "page:b": n}
        assert cache.delete_pattern("page:*") == 2
        session = SessionStore()
        session["cart"] = n
        session.create()
        if IS_BALANCED:
            # Django would take a lost connection for an empty session.
            assert cache.get(session.cache_key) == {"cart": n}
        else:
            assert SessionStore(session.session_key)["cart"] == n
        session.flush()

    start_django()
    for n in rounds():
        answered(lambda: one_round(n))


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
    "redis-py": balanced_transactions if IS_BALANCED else lambda: transactions(plain),
    "redis-py-sentinel": at_the_master,
    "redis-cli": redis_cli,
    "hiredis": hiredis,
    "django": cache_and_sessions,
    "django-q": jobs,
}
PROGRAMS[NAME]()
