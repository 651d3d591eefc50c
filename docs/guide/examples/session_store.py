"""A session store with sliding expiry: a session expires when it is not used for a while.

A session is a hash. A second hash per user has the open sessions as fields, which expire alike.
"""

import sys

import kvd

IDLE = 3  # seconds


def extend(client: kvd.Client, txn: kvd.Transaction, id: str, user: str) -> bool:
    txn.then.expire(f"session:{id}", IDLE)
    txn.then.hash_set(f"sessions-of:{user}", {id: ""}, ttl=IDLE)
    return client.commit(txn).succeeded


def sign_in(client: kvd.Client, id: str, user: str) -> bool:
    txn = kvd.Transaction(kvd.when(f"session:{id}").absent())
    txn.then.hash_set(f"session:{id}", {"user": user, "theme": "dark"})
    return extend(client, txn, id, user)


def use(client: kvd.Client, id: str, user: str) -> bool:
    txn = kvd.Transaction(kvd.when(f"session:{id}").field("user") == user)
    txn.then.hash_add(f"session:{id}", "requests")
    return extend(client, txn, id, user)


def show(client: kvd.Client, user: str) -> None:
    ids = [name.decode() for name in client.hash_names(f"sessions-of:{user}")]
    print(f"{user} has {len(ids)} open:", *ids)


def report(expiry: kvd.Event) -> None:
    print(expiry.key.decode().removeprefix("session:"), "has ended by itself")


with kvd.Client(sys.argv[1]) as client:
    with client.watch(kvd.prefix("session:"), kinds=[kvd.EventKind.EXPIRE]) as expiries:
        sign_in(client, "a1", "ada")
        sign_in(client, "b2", "ada")
        if not sign_in(client, "a1", "mallory"):
            print("a1 is taken")
        show(client, "ada")
        # a1 is used, so it outlives b2.
        while (expiry := expiries.next(timeout=0.2)) is None:
            use(client, "a1", "ada")
        report(expiry)
        show(client, "ada")
        report(next(expiries))
    if not use(client, "a1", "ada"):
        print("a1 is not open")
    show(client, "ada")
