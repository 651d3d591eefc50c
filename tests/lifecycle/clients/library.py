"""library.py count|watch|hold|renew KEY: a client of the Python package. ledgers.py has its
output."""

import os
import pathlib
import sys
import time

from pythoncase import kvd

PACE_S = 0.25
# A renewal that waited half a second for a timer would lose some of these.
LEASES, LEASE_TTL_S = 50, 20


def note(*words):
    os.write(1, " ".join(map(str, words)).encode() + b"\n")


def count(client, key):
    note("acknowledged", client.counter_add(key))


def watch(client, key):
    scan = client.range(kvd.prefix(key))
    entry, = scan
    note("read", scan.revision, entry.version, entry.value)
    with client.watch(key, start_revision=scan.revision + 1) as events:
        for event in events:
            note("event", event.revision, event.entry.version, event.entry.value)


def hold(client, key):
    lock, request = client.lock(key), pathlib.Path("release")
    lock.acquire()
    note("acquired", lock.token)
    while (state := lock.state) != kvd.LeaseState.LOST and not request.exists():
        note("holds" if state == kvd.LeaseState.HELD else "doubts", lock.token)
        time.sleep(PACE_S)
    note("lost" if state == kvd.LeaseState.LOST else "releases", lock.token)
    request.unlink(missing_ok=True)
    lock.release()


def renew(client, key):
    """Renews its leases one after the other, with no keeper of the library."""
    leases = [client.lease_grant(LEASE_TTL_S) for _ in range(LEASES)]
    while True:
        try:
            for lease in leases:
                client.lease_keep_alive(lease)
            note("renewed", len(leases))
        except kvd.NotFound:
            note("lost", lease)
            return
        except (kvd.Unavailable, kvd.OutcomeUnknown) as error:
            note("refused", error)
        time.sleep(2 * PACE_S)


def read_password():
    return pathlib.Path(os.environ["KVCTL_PASSWORD_FILE"]).read_text().strip()


def main(role, key):
    ca = os.environ.get("KVCTL_CA")
    user = os.environ.get("KVCTL_USER")
    client = kvd.TextClient(os.environ["KVCTL_ENDPOINTS"], tls=ca and kvd.tls_context(ca=ca),
                            user=user, password=user and read_password)
    while True:
        try:
            {"count": count, "watch": watch, "hold": hold, "renew": renew}[role](client, key)
        except (kvd.Unavailable, kvd.Compacted) as error:
            note("refused", error)
        except kvd.OutcomeUnknown as error:
            note("unknown", error)
        time.sleep(PACE_S)


main(*sys.argv[1:])
