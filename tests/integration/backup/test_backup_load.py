"""A backup is taken under load, then two of three directories are lost. The new cluster has all
that was acknowledged before the backup, and reports what it lacks to clients that knew it."""

import random
import shutil
import threading

from backups import restore, save
from kvcluster import STREAM_ITEM, Cluster, kv, wait_until

KEYS = 20


class Writer(threading.Thread):
    """Counts its keys up, one write after the other; also publishes each number."""

    def __init__(self, node, number):
        super().__init__()
        self.client = node.client()
        self.number = number
        self.acknowledged = {}  # key: the newest value
        self.sent = {}
        self.revision = 0
        self.is_over = False

    def run(self):
        chance = random.Random(self.number)
        value = 0
        while not self.is_over:
            key = b"%d/%d" % (self.number, chance.randrange(KEYS))
            value += 1
            self.sent[key] = value
            try:
                reply = self.client.put(key, b"%d" % value)
                if reply.code != kv.OK:
                    continue
                self.client.call(publish=kv.Publish(topic=b"news", payload=b"%d" % value))
            except (OSError, EOFError):
                return
            self.acknowledged[key] = value
            self.revision = reply.revision


def first_item(client, **request):
    """The code with which a stream ends, or the first item that says something."""
    client.send_request(**request)
    while True:
        item = client.receive(STREAM_ITEM)
        if item.end or item.topic.gap_from:
            return item


def test_nothing_is_contradicted(tmp_path):
    path = tmp_path / "b.snap"
    with Cluster(tmp_path) as cluster:
        writers = [Writer(node, number) for number, node in cluster.nodes.items()]
        for writer in writers:
            writer.start()
        wait_until(lambda: min(len(one.acknowledged) for one in writers) == KEYS, "all keys")
        before = {}
        for writer in writers:
            before.update(writer.acknowledged)
        save(f"127.0.0.1:{cluster.followers()[0].ports['client']}", path)
        saved = max(writer.revision for writer in writers)
        wait_until(lambda: max(one.revision for one in writers) > saved + 500, "more writes")
        for node in cluster.nodes.values():
            node.kill()
        for writer in writers:
            writer.is_over = True
            writer.join()
        for number in 1, 2:
            shutil.rmtree(cluster.nodes[number].directory)
    sent = {key: value for writer in writers for key, value in writer.sent.items()}
    newest = max(writer.revision for writer in writers)
    with restore(tmp_path / "new", path) as cluster:
        client = cluster.nodes[1].client()
        for key, value in before.items():
            found = int(client.get(key).get.kv.value)
            assert value <= found <= sent[key]
        # Who knows a later revision of the lost cluster is not served as if nothing had happened.
        for revision in saved, newest, newest + 1:
            assert client.get(b"1/1", at_revision=revision).code == kv.COMPACTED
            watched = kv.KeyRange(special=kv.KeyRange.ALL)
            watch = kv.Watch(range=watched, start_revision=revision, credit=1 << 20)
            assert first_item(client, watch=watch).code == kv.COMPACTED
            subscribe = kv.Subscribe(topic=b"news", start_revision=revision, credit=1 << 20)
            gap = first_item(cluster.nodes[1].client(), subscribe=subscribe).topic
            assert gap.gap_from <= revision and gap.gap_to > newest
        assert client.put(b"1/1", b"new").revision > newest
        client.close()
