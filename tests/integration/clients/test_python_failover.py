"""The Python client while leaders are killed: counters, a watch, and a lock shared with kvctl."""

import asyncio
import contextlib

from kvcluster import KVCTL, PATIENCE_S, Cluster
from pythoncase import kvd

KILLS = 2
ADDERS = 16


class Work:
    def __init__(self, client, endpoints):
        self.client = client
        self.endpoints = endpoints
        self.is_over = False
        self.sums = []
        self.turns = {"python": 0, "kvctl": 0}

    async def add(self):
        while not self.is_over:
            self.sums.append(await self.client.counter_add("n"))

    async def hold(self):
        while not self.is_over:
            async with self.client.lock("shared", ttl=120) as lock:
                for word in "enters", "leaves":
                    txn = kvd.Transaction(lock.guard)
                    txn.then.list_push("turns", f"{lock.token} {word}")
                    assert await self.client.commit(txn)
            self.turns["python"] += 1

    async def hold_by_kvctl(self):
        """Its command runs until this task has written in its name."""
        script = "echo $KV_FENCING_TOKEN; read -r line"
        words = ["-e", self.endpoints, "-t", "60s", "lock", "shared", "--ttl", "120s", "--"]
        pipe = asyncio.subprocess.PIPE
        while not self.is_over:
            process = await asyncio.create_subprocess_exec(
                KVCTL, *words, "sh", "-c", script, stdin=pipe, stdout=pipe
            )
            token = int(await process.stdout.readline())
            for word in "enters", "leaves":
                await self.client.list_push("turns", f"{token} {word}")
            await process.communicate(b"\n")
            assert process.returncode == 0
            self.turns["kvctl"] += 1

    @contextlib.asynccontextmanager
    async def losing_answers(self):
        """The client does not get the answers to some writes that were done."""
        transports = [c.transport for c in self.client._driver._connections.values() if c.transport]
        for transport in transports:
            transport.pause_reading()
        async with kvd.AsyncClient(self.endpoints, timeout=PATIENCE_S) as observer:
            while await observer.counter_get("n") <= len(self.sums):
                pass
        yield
        for transport in transports:
            transport.abort()

    async def progresses(self, watch, events):
        """Reads events until every kind of work has advanced."""
        turns, count = dict(self.turns), len(events) + 100
        while len(events) < count or any(self.turns[name] == turns[name] for name in turns):
            events.append(await watch.next())


async def main(cluster):
    events = []
    async with kvd.AsyncClient(cluster.endpoints(), timeout=2 * PATIENCE_S) as client:
        load = Work(client, cluster.endpoints())
        async with client.watch("n") as watch:
            async with asyncio.TaskGroup() as tasks:
                for work in [load.add] * ADDERS + [load.hold, load.hold, load.hold_by_kvctl]:
                    tasks.create_task(work())
                for _ in range(KILLS):
                    await load.progresses(watch, events)
                    leader = await asyncio.to_thread(cluster.leader)
                    async with load.losing_answers():
                        leader.kill()
                    await load.progresses(watch, events)
                    await asyncio.to_thread(leader.start)
                    await asyncio.to_thread(cluster.wait_serving)
                load.is_over = True
            total = await client.counter_get("n")
            while len(events) < total:
                events.append(await watch.next())
        turns = [line.decode() for line in await client.list_range("turns")]
    assert sorted(load.sums) == list(range(1, total + 1))
    assert [event.entry.counter for event in events] == list(range(1, total + 1))
    tokens = sorted({int(line.split()[0]) for line in turns})
    assert turns == [f"{token} {word}" for token in tokens for word in ("enters", "leaves")]
    assert len(tokens) == sum(load.turns.values())


def test_leaders_are_killed(tmp_path):
    with Cluster(tmp_path) as cluster:
        asyncio.run(asyncio.wait_for(main(cluster), 6 * PATIENCE_S))
