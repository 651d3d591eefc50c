"""The packages for Python and Node.js behind one interface, so that one test holds both to a rule.

The orders are those of client/node/test/remote.js."""

import asyncio
import contextlib
import itertools
import json
import subprocess
import threading
from concurrent.futures import Future

from kvcluster import PATIENCE_S, kv
from pythoncase import kvd


class Failed(Exception):
    """Its text is "CODE: message". The code of an unknown outcome is UNKNOWN."""


class Remote:
    futures = {}
    ids = itertools.count()

    def start(self, order, *values):
        future = Future()
        future.id = next(self.ids)
        self.futures[future.id] = future
        self.send(future.id, order, values)
        return future

    @classmethod
    def on_answer(cls, number, error, result):
        future = cls.futures.pop(number)
        future.set_exception(Failed(error)) if error else future.set_result(result)

    def do(self, order, *values):
        return self.start(order, *values).result(2 * PATIENCE_S)

    def begin(self, **fields):
        return self.start("call", kv.Request(**fields).SerializeToString().hex())

    def call(self, **fields):
        return reply_of(self.begin(**fields))


def reply_of(future):
    return kv.Reply.FromString(bytes.fromhex(future.result(2 * PATIENCE_S)))


@contextlib.contextmanager
def node_process(source):
    """Runs all clients of Node.js. A timer or socket that is left would keep it alive."""
    def read():
        for line in process.stdout:
            Remote.on_answer(*json.loads(line))

    process = subprocess.Popen(["node", "test/remote.js"], cwd=source,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    threading.Thread(target=read, daemon=True).start()
    try:
        yield process
        process.stdin.close()
        assert process.wait(PATIENCE_S) == 0
    finally:
        process.kill()


class NodeRemote(Remote):
    def __init__(self, process, **options):
        self.process, self.number = process, None
        self.number = self.do("open", options)

    def send(self, *order):
        print(json.dumps([self.number, *order]), file=self.process.stdin, flush=True)

    def close(self):
        self.do("close")


class PythonRemote(Remote):
    def __init__(self, ca=None, sessions=True, **options):
        tls = ca and kvd.tls_context(ca)
        self.blocking = kvd.TextClient(tls=tls, exactly_once=sessions, **options)
        self.client = self.blocking._inner
        self.tasks, self.iterators, self.faults = {}, [], []
        self.blocking._worker._loop.set_exception_handler(lambda _, why: self.faults.append(why))

    def send(self, *order):
        self.blocking._worker.start(self.obey(*order))

    def close(self):
        self.blocking.close()
        assert not self.faults, self.faults

    async def obey(self, number, order, values):
        self.tasks[number] = asyncio.current_task()
        try:
            self.on_answer(number, None, await getattr(self, f"on_{order}")(*values))
        except asyncio.CancelledError:
            self.on_answer(number, "CANCELLED", None)
        except kvd.OutcomeUnknown as error:
            self.on_answer(number, f"UNKNOWN: {error.message}", None)
        except Exception as error:
            self.on_answer(number, str(error) or repr(error), None)

    def keep(self, iterable):
        self.iterators.append(aiter(iterable))
        return len(self.iterators) - 1

    async def on_call(self, packed):
        request = kvd.kv_pb2.Request.FromString(bytes.fromhex(packed))
        return (await self.client.call(request)).SerializeToString().hex()

    async def on_pop(self, key, seconds):
        if popped := await self.client.list_pop(key, block=seconds):
            return popped
        raise Failed("NOT_FOUND")

    async def on_cancel(self, number):
        self.tasks[number].cancel()

    async def on_scan(self, prefix, options):
        return self.keep(self.client.range(kvd.prefix(prefix), **options))

    async def on_stream(self, prefix):
        return await self.on_scan(prefix, {})

    async def on_watch(self, prefix, start):
        return self.keep(await self.client.watch(kvd.prefix(prefix), start_revision=start).open())

    async def on_subscribe(self, topic):
        return self.keep(await self.client.subscribe(topic, pattern="*" in topic).open())

    async def on_take(self, iterator, count):
        names = []
        while len(names) < count and (item := await anext(self.iterators[iterator], None)):
            names.append(getattr(item, "payload", None) or getattr(item, "entry", item).key)
        return names

    async def on_try_lock(self, name):
        return await self.client.lock(name).acquire(0)

    async def on_close(self):
        await self.client.close()
