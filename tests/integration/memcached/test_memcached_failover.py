"""Clients of memcached on three nodes: what is acknowledged survives the leader, and a client
of a follower sees only a pause."""

import socket
import struct
import threading

from kvcluster import wait_until
from memcached import END, STORED, Memcached, item, store
from memcached_binary import Binary, Op, packet
from tls_clients import dial


def connect(node):
    return Memcached(dial(node.ports["client"]))


class Writer(threading.Thread):
    """Sets new keys and counts them, in pipelines, until it is stopped or its node dies."""

    def __init__(self, node, name):
        super().__init__()
        self.client, self.key = connect(node), name
        self.count = 0
        self.is_over = threading.Event()
        self.wrong = None
        assert self.client.talk(store(name, b"0")) == STORED

    def run(self):
        with self.client:
            while not self.is_over.is_set() and not self.wrong:
                key = b"%s:%d" % (self.key, self.count)
                try:
                    answer = self.client.talk(store(key, key) + b"get %s\r\n" % key +
                                              b"incr %s 1\r\n" % self.key)
                except ConnectionError:
                    return
                if answer != STORED + item(key, key) + END + b"%d\r\n" % (self.count + 1):
                    self.wrong = answer
                self.count += 1


def test_a_claim_goes_on_after_its_client_has_sent_all(cluster):
    with connect(cluster.followers()[0]) as client:
        # The end then arrives with the commands, while the read waits for the leader.
        client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        client.send(b"mg unclaimed N30\r\nmn\r\n")
        client.socket.shutdown(socket.SHUT_WR)
        assert client.file.read() == b"HD W\r\nMN\r\n"


def test_binary_increments_count_once_through_a_failover(cluster):
    leader = cluster.leader()
    increments = packet(Op.INCR, b"binary", extras=struct.pack(">QQI", 1, 0, 0)) * 2000
    with Binary(dial(cluster.followers()[0].ports["client"])) as client:
        first = client.call(increments)
        leader.kill()
        sums = [response.value for response in (first, *client.talk(increments))]
    leader.start()
    wait_until(leader.serves, "the node is back")
    assert sums == [struct.pack(">Q", i) for i in range(4000)]


def test_acknowledged_sets_survive_the_leader(cluster):
    leader, follower = cluster.leader(), cluster.followers()[0]
    near, far = writers = [Writer(leader, b"near"), Writer(follower, b"far")]
    for writer in writers:
        writer.start()
    try:
        wait_until(lambda: all(w.count > 20 or w.wrong for w in writers), "both write")
        leader.kill()
        before = far.count
        wait_until(lambda: far.count > before + 20 or not far.is_alive(), "the follower goes on")
        assert far.is_alive(), far.wrong
    finally:
        for writer in writers:
            writer.is_over.set()
            writer.join()
    assert (near.wrong, far.wrong) == (None, None)
    with connect(follower) as client:
        for writer in writers:
            keys = [b"%s:%d" % (writer.key, i) for i in range(writer.count)]
            assert client.talk(b"get %s\r\n" % b" ".join(keys)) == (
                b"".join(item(key, key) for key in keys) + END)
    leader.start()
