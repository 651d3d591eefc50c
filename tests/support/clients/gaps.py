"""gaps.py ENDPOINTS [stay]: counts and watches the count until its input ends.

Prints the longest gaps of both as JSON. client/node/test/gaps.mjs is its twin.
"""

import asyncio
import itertools
import json
import pathlib
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[3] / "client" / "python"))

import kvd  # noqa: E402


def note(times, count):
    times.append(time.monotonic() * 1000)
    assert count == len(times)


def gap_of(times):
    return max(after - before for before, after in itertools.pairwise(times))


async def main(endpoints, key="python"):
    answers, events = [], []
    end = asyncio.create_task(asyncio.to_thread(sys.stdin.read))

    async def count():
        while not end.done():
            note(answers, await client.counter_add(key))
        await client.delete(key)

    async def follow():
        while counter := (await watch.next()).entry.counter:
            note(events, counter)

    async with kvd.AsyncClient(endpoints, timeout=60, stay=key == "stay") as client:
        async with client.watch(key) as watch:
            await asyncio.gather(count(), follow())
    assert len(events) == len(answers)
    print(json.dumps({"gap_ms": gap_of(answers), "watch_gap_ms": gap_of(events)}))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
