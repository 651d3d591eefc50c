"""Programs from Debian have the same result on redis-server and on three nodes behind HAProxy."""

import http.client
import json
import subprocess
import sys
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from balancer import system_program
from ended import SANITIZE
from kvcluster import HOST, NO_THREADS, PATIENCE_S, WITH_REDIS, Cluster, wait_until
from node_package import run
from ports import free_ports
from resp import Resp, decode

PROGRAMS = Path(__file__).with_name("programs")
RESULTS = {
    "scan": {"keys": 2000},
    "pipeline": {"first": 1, "values": 150_000, "next": 2},
    "rq": {"queued": 30_000, "emptied": 30_000, "left": 0},
    "wordpress": {"deleted": 100_000, "left": 1000},
    "celery": {"announced": [0, 16_000, 33_998], "last": 42, "subscribed": 16_997},
}
NGINX = """
load_module /usr/lib/nginx/modules/ngx_nchan_module.so;
daemon off;
error_log nginx.log notice;
pid nginx.pid;
events {}
http {
    access_log off;
    client_body_temp_path body;
    proxy_temp_path proxy;
    fastcgi_temp_path fastcgi;
    uwsgi_temp_path uwsgi;
    scgi_temp_path scgi;
    upstream store { nchan_redis_server redis://%(host)s:%(store)d; }
    server {
        listen %(host)s:%(port)d;
        location / {
            nchan_pubsub;
            nchan_channel_id $arg_channel;
            nchan_redis_pass store;
        }
    }
}
"""


def result_of(name, port):
    return json.loads(run([sys.executable, "python_programs.py", name, str(port)], PROGRAMS))


@pytest.mark.parametrize("name", RESULTS)
def test_a_python_program(port, name):
    if SANITIZE and name in ("rq", "wordpress"):
        pytest.skip("its one large write needs the usual speed")
    assert result_of(name, port) == RESULTS[name]


def test_the_pipeline_at_a_node_without_network_threads(tmp_path):
    """A host with two cores has none."""
    options = [WITH_REDIS, NO_THREADS, "--memory-limit=4GiB"]
    with Cluster(tmp_path, nodes=1, options=options) as cluster:
        assert result_of("pipeline", cluster.leader().ports["redis"]) == RESULTS["pipeline"]


def publish(port, channel, text):
    with closing(http.client.HTTPConnection(HOST, port, timeout=PATIENCE_S)) as connection:
        connection.request("POST", f"/?channel={channel}", text)
        return connection.getresponse().status


@contextmanager
def nginx(folder, store):
    [port] = free_ports(1)
    folder.mkdir()
    (folder / "nginx.conf").write_text(NGINX % {"host": HOST, "port": port, "store": store})
    log = folder / "nginx.log"
    log.touch()
    words = [system_program("nginx"), "-p", folder, "-c", "nginx.conf", "-e", "stderr"]
    with subprocess.Popen(words, stdin=subprocess.DEVNULL) as process:
        try:
            # Nchan never answers a request that comes while it connects, also with redis-server.
            wait_until(lambda: "upstream store: ready" in log.read_text(), f"see {log}")
            yield port
        finally:
            process.terminate()


def test_nchan_carries_messages_between_two_servers(port, tmp_path):
    """Nchan needs the same run_id on its two connections."""
    with (nginx(tmp_path / "a", port) as first, nginx(tmp_path / "b", port) as second,
          closing(http.client.HTTPConnection(HOST, second, timeout=PATIENCE_S)) as reader,
          Resp((HOST, port)) as store):
        assert publish(first, "news", "stored") == 202
        reader.request("GET", "/?channel=news", headers={"Accept": "text/event-stream"})
        stream = reader.getresponse()
        assert stream.status == 200
        events = (line for line in stream if line.startswith(b"data: "))
        assert next(events) == b"data: stored\n"
        wait_until(lambda: decode(store.call("PUBSUB", "CHANNELS", "*news*")), "Nchan subscribes")
        for n in range(20):
            assert publish(first, "news", str(n)) in (201, 202)
            assert next(events) == b"data: %d\n" % n
