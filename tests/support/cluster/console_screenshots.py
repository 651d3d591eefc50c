"""Makes the pictures of docs/guide/console.md from a cluster under load. The argument is the time
of the load in seconds; the default is 300."""

import contextlib
import json
import math
import random
import subprocess
import sys
import tempfile
import threading
import time

from browser import Browser
from kvcluster import HOST, ROOT, Cluster, kv, wait_until

PRODUCTS = 180_000
WRITES = {b"session:": 42, b"cart:": 22, b"stock:": 15, b"rate:": 10, b"orders/": 7, b"jobs/": 4}


def fill(client):
    settings = {"merchant_id": 9007199254740993123, "currency": "EUR", "timeout_ms": 2000,
                "retry": {"attempts": 3, "backoff": True}}
    for change in {}, {"timeout_ms": 3500}:
        client.put(b"config/checkout", json.dumps({**settings, **change}).encode())
    for key in b"api/timeout", b"api/workers", b"database", b"mail", b"search":
        client.put(b"config/" + key, b"16")
    client.put(b"flags/new-checkout", b"on")
    fields = [kv.HashField(name=b"region", value=b"eu-west"),
              kv.HashField(name=b"replicas", value=b"3")]
    client.call(hash_set=kv.HashSet(key=b"config/deploy", fields=fields))
    client.call(set_add=kv.SetAdd(key=b"config/zones", members=[b"a", b"b", b"c"]))


def add_products(client):
    for start in range(0, PRODUCTS, 1000):
        pairs = [kv.StringPair(key=b"product:%d" % i, value=random.randbytes(200).hex().encode())
                 for i in range(start, start + 1000)]
        client.call(put_many=kv.PutMany(pairs=pairs))


def work(node, stop):
    """The visitors of a shop, who come in waves."""
    clients = [node.client() for _ in range(16)]
    while not stop.wait(0.025 - time.monotonic() % 0.025):
        now = time.monotonic()
        crowd = 9 + 3 * math.sin(now / 110) + 1.2 * math.sin(now / 31) + 0.5 * math.sin(now / 9)
        visitors = clients[:int(crowd + random.random())]
        for client in visitors:
            number = random.randrange(20000)
            if random.random() < 0.72:
                client.send_request(get=kv.Get(key=b"product:%d" % number))
                continue
            (prefix,) = random.choices(list(WRITES), WRITES.values())
            client.send_request(put=kv.Put(key=prefix + b"%d" % number, ttl_ms=3600_000,
                                           value=b'{"items": %d}' % (number % 7 + 1)))
        for client in visitors:
            client.receive()


@contextlib.contextmanager
def load(cluster):
    stop = threading.Event()
    threads = [threading.Thread(target=work, args=(node, stop)) for node in cluster.nodes.values()]
    for thread in threads:
        thread.start()
    try:
        yield
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def save(browser, name):
    path = ROOT / "docs" / "guide" / "images" / f"console-{name}.png"
    path.write_bytes(browser.screenshot())
    subprocess.run(["optipng", "-quiet", "-o1", path], check=True)


def photograph(browser, url):
    browser.look(1100, 760, scale=1.5)
    browser.open(url)
    browser.choose("Last 5 minutes")
    browser.run("document.activeElement.blur()")
    browser.wait_for("#prefixes", "jobs/")
    browser.look(1100, browser.run("return document.documentElement.offsetHeight + 4"), scale=1.5)
    save(browser, "cluster")
    browser.look(1100, 776, "dark")
    browser.open(url + "#keys?key=config/checkout")
    browser.wait_for("#detail", "Versions")
    browser.wait_for("#tree", "stock:")
    save(browser, "keys")
    browser.look(390, 560)
    browser.click("Watch")
    browser.enter("#watch-prefix", "orders/")
    wait_until(lambda: len(browser.texts("#events tr")) >= 6, "six changes")
    save(browser, "watch")


def main(seconds=300):
    options = ["--console-edit", "--memory-limit=1GiB"]
    with (tempfile.TemporaryDirectory() as data, Cluster(data, options=options) as cluster,
          Browser() as browser):
        node = cluster.leader()
        add_products(node.client())
        node.kvctl("snapshot", "save", f"{data}/backup").check_returncode()
        with load(cluster):
            # The start of the cluster moves out of the charts.
            time.sleep(int(seconds) + 20)
            fill(node.client())
            photograph(browser, f"http://{HOST}:{node.ports['http']}/console/")


if __name__ == "__main__":
    main(*sys.argv[1:])
