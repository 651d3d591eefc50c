"""A service that takes its configuration from config/, and reloads it on each change.

    shared_config.py ENDPOINTS NAME

It reads all keys, and then watches from the next revision, so it misses no change.
"""

import contextlib
import itertools
import signal
import sys

import kvd

KEYS = kvd.prefix("config/")


def reload(name: str, revision: int, config: dict[bytes, bytes]) -> None:
    settings = (b"%s=%s" % (key.removeprefix(KEYS.start), config[key]) for key in sorted(config))
    print(f"{name} {revision}:", *(text.decode(errors="replace") for text in settings), flush=True)


def follow(client: kvd.Client, name: str) -> None:
    scan = client.range(KEYS)
    config = {entry.key: entry.value for entry in scan}
    reload(name, scan.revision, config)
    with client.watch(KEYS, start_revision=scan.revision + 1) as watch:
        while batch := watch.next_batch():
            # The changes of one transaction have one revision, and take effect together.
            for revision, events in itertools.groupby(batch.items, lambda event: event.revision):
                for event in events:
                    if event.kind is kvd.EventKind.PUT:
                        config[event.key] = event.value
                    else:
                        del config[event.key]
                if revision <= batch.revision:
                    reload(name, revision, config)


endpoints, name = sys.argv[1:]
signal.signal(signal.SIGTERM, signal.default_int_handler)
with contextlib.suppress(KeyboardInterrupt), kvd.Client(endpoints) as client:
    while True:
        try:
            follow(client, name)
        except (kvd.Compacted, kvd.Unavailable) as error:
            print(f"{name} reads again: {error}", file=sys.stderr)
