"""A cache with stampede protection: of all callers that miss, one computes and the others wait."""

import asyncio
import sys

import kvd

computed = 0


async def report(client: kvd.AsyncClient) -> bytes:
    global computed
    if (value := await client.get("report")) is not None:
        return value
    # If the holder of the lock dies, the next caller computes.
    async with client.lock("report:lock"):
        if (value := await client.get("report")) is None:
            computed += 1  # the expensive part
            value = b"42 pages"
            await client.put("report", value, ttl=600)
        return value


async def main() -> None:
    async with kvd.AsyncClient(sys.argv[1]) as client:
        values = await asyncio.gather(*(report(client) for _ in range(8)))
    print(f"{len(values)} callers served, computed {computed} time")


asyncio.run(main())
