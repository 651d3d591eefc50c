"""python_programs.py NAME PORT: prints the result of a program, as JSON. See
../test_redis_programs.py."""

import asyncio
import json
import sys
import uuid

import redis
import redis.asyncio
import rq
from celery import Celery
from celery.contrib.testing.worker import start_worker

HOST, NAME, PORT = "127.0.0.1", sys.argv[1], int(sys.argv[2])
client = redis.Redis(HOST, PORT)
# As the plugin Redis Object Cache of WordPress flushes one site.
FLUSH = """
local cursor, count = 0, 0
repeat
    local page = redis.call('SCAN', cursor, 'MATCH', ARGV[1] .. '*')
    cursor = tonumber(page[1])
    for _, key in ipairs(page[2]) do
        redis.call('DEL', key)
        count = count + 1
    end
until cursor == 0
return count"""


def fill(prefix: str, count: int) -> None:
    for first in range(0, count, 1000):
        client.mset({f"{prefix}{i}": "value" for i in range(first, first + 1000)})


async def scan_beside_other_tasks() -> dict[str, int]:
    """The other tasks change which connection of the pool sends the next SCAN."""
    fill("key:", 2000)
    pool = redis.asyncio.Redis(host=HOST, port=PORT)
    has_ended = False

    async def read() -> None:
        while not has_ended:
            assert await pool.get("key:0") == b"value"

    async def scan() -> set[bytes]:
        keys = set()
        async for key in pool.scan_iter():
            keys.add(key)
            await pool.get(key)
        return keys

    readers = [asyncio.create_task(read()) for _ in range(5)]
    keys = await asyncio.wait_for(scan(), 60)
    has_ended = True
    await asyncio.gather(*readers)
    await pool.connection_pool.disconnect()
    return {"keys": len(keys)}


def long_pipeline() -> dict[str, int]:
    value = b"v" * 1024
    key = "page:" + "k" * 100  # so that the requests fit into no buffer of a socket
    client.set(key, value)
    pipeline = redis.Redis(HOST, PORT, socket_timeout=60).pipeline(transaction=False)
    pipeline.incr("counter")
    for _ in range(150_000):
        pipeline.get(key)
    answers = pipeline.execute()
    return {"first": answers[0], "values": answers.count(value), "next": client.incr("counter")}


def many_jobs() -> dict[str, int]:
    queue = rq.Queue(connection=client)
    jobs = queue.enqueue_many([queue.prepare_data("operator.mul", (i, 2)) for i in range(30_000)])
    assert queue.job_ids == [job.id for job in jobs]
    return {"queued": len(queue), "emptied": queue.empty(), "left": len(client.keys("rq:job:*"))}


def flush_of_a_site() -> dict[str, int]:
    fill("site1:", 100_000)
    fill("site2:", 1000)
    return {"deleted": client.eval(FLUSH, 0, "site1:"), "left": client.dbsize()}


def pending_results() -> dict[str, object]:
    """Celery subscribes to a channel for each result. Only three of the tasks are sent, because
    each takes a round trip."""
    url = f"redis://{HOST}:{PORT}"
    app = Celery(broker=url, backend=url)

    @app.task(name="double")
    def double(n: int) -> int:
        return 2 * n

    pending = [app.AsyncResult(str(uuid.uuid4())) for _ in range(17_000)]
    announced = []
    for result in pending:
        result.then(lambda finished: announced.append(finished.result))
    with start_worker(app, perform_ping_check=False):
        for n in 0, 8000, 16_999:
            double.apply_async([n], task_id=pending[n].id)
            pending[n].get(timeout=60)
        # Its subscription follows all others.
        last = double.delay(21).get(timeout=60)
    channels = [app.backend.get_key_for_task(result.id) for result in pending]
    return {"announced": announced, "last": last,
            "subscribed": sum(count for _, count in client.pubsub_numsub(*channels))}


PROGRAMS = {
    "scan": lambda: asyncio.run(scan_beside_other_tasks()),
    "pipeline": long_pipeline,
    "rq": many_jobs,
    "wordpress": flush_of_a_site,
    "celery": pending_results,
}
print(json.dumps(PROGRAMS[NAME]()), file=sys.__stdout__)
