"""One thread of a client sends a long pipeline. Another one reads the answers, and pauses once."""

import concurrent.futures
import time

import pytest

from ended import SANITIZE
from kvcluster import WITH_REDIS, Cluster
from memcached import END, Memcached, store
from resp import encode
from tls_clients import dial

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="the sizes need the usual memory")
VALUE = b"v" * 1000
N_COMMANDS = 100_000


def of_redis(node):
    """Returns a connection, a command and its answer."""
    client = node.redis()
    client.call("SET", "key", VALUE)
    return client, encode("GETSET", "key", VALUE), b"$1000\r\n%b\r\n" % VALUE


def of_memcached(node):
    """Likewise. The long keys make a command of 1 KB."""
    client, key = Memcached(dial(node.ports["client"], None)), b"k" * 250
    client.call(store(key, VALUE))
    return (client, b"get %b%b\r\n" % (key, b" %b" % (b"x" * 250) * 3),
            b"VALUE %b 0 1000\r\n%b\r\n%b" % (key, VALUE, END))


# Here input and answers together take over half of the clients' memory. A node then closes the
# connections that have read nothing for 5 s, but must not count the input against them.
@pytest.mark.parametrize("connect, pause_s", [(of_redis, 2), (of_redis, 7), (of_memcached, 2)])
def test_all_answers_arrive(tmp_path, connect, pause_s):
    with Cluster(tmp_path, nodes=1, options=[WITH_REDIS, "--memory-limit=1GiB"]) as cluster:
        client, command, answer = connect(cluster.leader())
        with client, concurrent.futures.ThreadPoolExecutor(1) as sender:
            sent = sender.submit(client.send, command * N_COMMANDS)
            assert client.file.read(len(answer)) == answer
            time.sleep(pause_s)
            assert not sent.done(), "the sender must wait"
            for _ in range(N_COMMANDS - 1):
                assert client.file.read(len(answer)) == answer
            sent.result()
