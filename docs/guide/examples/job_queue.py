"""A job queue: a job in progress is kept in a second list, so a dead worker's job is not lost."""

import asyncio
import sys

import kvd


async def work(client: kvd.AsyncClient) -> None:
    while job := await client.list_move("jobs", "jobs:running"):
        txn = kvd.Transaction()
        txn.then.list_remove("jobs:running", job)
        txn.then.counter_add("jobs:done")
        await client.commit(txn)


async def main() -> None:
    async with kvd.AsyncClient(sys.argv[1]) as client:
        await client.list_push("jobs", *(f"job {i}" for i in range(1, 10)))
        await client.list_move("jobs", "jobs:running")  # This worker dies.

        count = 0
        while await client.list_move("jobs:running", "jobs", end="right", to_end="left"):
            count += 1
        print(count, "given back")

        await asyncio.gather(*(work(client) for _ in range(3)))
        print(await client.counter_get("jobs:done"), "jobs done")

        # A blocking pop waits instead of asking again.
        waiting = asyncio.create_task(client.list_pop("mail", block=10))
        await client.list_push("mail", "a message")
        print("got", (await waiting or b"nothing").decode())


asyncio.run(main())
