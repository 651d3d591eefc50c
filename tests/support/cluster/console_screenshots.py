"""Makes the pictures of docs/guide/console.md from a cluster under load, in about 90 seconds."""

import contextlib
import json
import math
import random
import subprocess
import tempfile
import threading
import time

from browser import Browser
from kvcluster import HOST, ROOT, Cluster, kv, wait_until

CHART_S = 62


def fill(client):
    for key, value in {
        "config/api/timeout": "2s",
        "config/api/workers": "16",
        "config/db": json.dumps({"host": "db-1", "port": 5432, "pool": 20}),
        "flags/new-checkout": "on",
    }.items():
        client.put(key.encode(), value.encode())
    fields = {b"region": b"eu-west", b"replicas": b"3", b"image": b"shop:2.4.1", b"canary": b"10%"}
    client.call(hash_set=kv.HashSet(
        key=b"config/deploy", fields=[kv.HashField(name=k, value=v) for k, v in fields.items()]))
    client.call(set_add=kv.SetAdd(key=b"config/zones", members=[b"a", b"b", b"c"]))
    client.call(zset_add=kv.ZSetAdd(key=b"ranking", members=[kv.ZSetMember(member=b"a", score=1)]))


def work(client, stop):
    while not stop.wait(0.004 + 0.002 * math.sin(time.monotonic() / 5)):
        number = random.randrange(5000)
        (prefix,) = random.choices([b"session:", b"cart/", b"stock/", b"orders/"], [50, 25, 12, 5])
        client.put(prefix + b"%d" % number, b'{"items": %d}' % (number % 7 + 1), ttl_ms=20000)
        client.get(b"config/db")


@contextlib.contextmanager
def load(node):
    stop = threading.Event()
    thread = threading.Thread(target=work, args=(node.client(), stop))
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join()


def save(browser, name):
    path = ROOT / "docs" / "guide" / f"console-{name}.png"
    path.write_bytes(browser.screenshot())
    subprocess.run(["optipng", "-quiet", path], check=True)


def main():
    with tempfile.TemporaryDirectory() as data, Cluster(data) as cluster, Browser() as browser:
        node = cluster.leader()
        fill(node.client())
        with load(node):
            browser.look(1000, 656)
            browser.open(f"http://{HOST}:{node.ports['http']}/console/")
            time.sleep(CHART_S)
            save(browser, "cluster")
            browser.look(1000, 500, "dark")
            for text in "Keys", "config/", "api/", "deploy":
                browser.click(text)
            browser.wait_for("#detail", "replicas")
            save(browser, "keys")
            browser.look(390, 460)
            browser.click("Watch")
            browser.enter("#watch-prefix", "orders/")
            wait_until(lambda: len(browser.texts("#events tr")) >= 6, "six changes")
            save(browser, "watch")


if __name__ == "__main__":
    main()
