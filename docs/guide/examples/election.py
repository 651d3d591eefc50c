"""Workers of which one works at a time: the leader. Start several, under different names.

    election.py ENDPOINTS NAME [TTL_MS]

A leader that was only asleep may wake up and believe that it still leads. So each step is a
transaction that compares the fencing token.
"""

import contextlib
import signal
import sys

import kvd


def lead(client: kvd.Client, election: kvd.Election, name: str) -> None:
    # The pause between two steps ends early if the lock is in doubt or lost.
    while (state := election.wait(timeout=0.05)) is not kvd.LeaseState.LOST:
        if state is kvd.LeaseState.IN_DOUBT:
            election.wait(state)
            continue
        txn = kvd.Transaction(election.guard)
        txn.then.list_push("work:steps", f"{election.token} {name}")
        try:
            if not client.commit(txn):
                return
        except (kvd.Unavailable, kvd.OutcomeUnknown) as error:
            print(f"{name}: {error}", file=sys.stderr)


endpoints, name, *rest = sys.argv[1:]
ttl = int(rest[0]) / 1000 if rest else 3
signal.signal(signal.SIGTERM, signal.default_int_handler)
with contextlib.suppress(KeyboardInterrupt), kvd.Client(endpoints) as client:
    while True:
        with contextlib.suppress(kvd.LockLost), client.election("workers", name, ttl=ttl) as term:
            print(f"{name} leads with token {term.token}", flush=True)
            lead(client, term, name)
        print(f"{name} leads no more", flush=True)
