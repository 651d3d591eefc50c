"""A bank transfer: one transaction that takes, gives and writes the statement, or does nothing."""

import sys

import kvd


def transfer(client: kvd.Client, source: str, target: str, cents: int) -> None:
    txn = kvd.Transaction(kvd.when(source).counter >= cents)
    left = txn.then.counter_add(source, -cents)
    txn.then.counter_add(target, cents)
    txn.then.list_push("statement", f"{source} -> {target}: {cents}")
    balance = txn.otherwise.counter_get(source)
    if client.commit(txn):
        print(f"done, ada has {left.value}")
    else:
        print(f"refused, ada has {balance.value}")


with kvd.Client(sys.argv[1]) as client:
    client.counter_set("account:ada", 10000)
    client.counter_set("account:bob", 500)
    for _ in range(2):
        transfer(client, "account:ada", "account:bob", 7000)
    print("bob has", client.counter_get("account:bob"))
    for line in client.list_range("statement"):
        print(line.decode())
