"""A stream with a group: each order goes to one worker, and a dead worker's order is claimed."""

import sys

import kvd

with kvd.Client(sys.argv[1]) as client:
    client.xgroup_create("orders", "packers", create_stream=True)
    for item in "book", "lamp", "chair":
        client.xadd("orders", {"item": item}, max_length=10000)

    # This worker dies before it acknowledges.
    [lost] = client.xreadgroup("packers", "ada", "orders", limit=1)
    print("ada takes", lost.fields[b"item"].decode())

    # A real worker leaves the others a minute or so, and does not end.
    while entries := (
        client.xautoclaim("orders", "packers", "bob", min_idle=0).entries
        or client.xreadgroup("packers", "bob", "orders", limit=10, block=0.1)
    ):
        for entry in entries:
            print("bob packs", entry.fields[b"item"].decode())
            client.xack("orders", "packers", entry.id)

    print(client.xinfo("orders").groups[0].pending_count, "pending")
