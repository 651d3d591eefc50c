"""nginx with Lua watches the JSON gateway through restores, in the manner of APISIX."""

import json
import subprocess
import urllib.request
from contextlib import contextmanager
from pathlib import Path

import pytest

from backups import restore_in_place, save
from balancer import system_program
from kvcluster import HOST, PATIENCE_S, wait_until
from ports import free_ports

NGINX = """
load_module /usr/lib/nginx/modules/ndk_http_module.so;
load_module /usr/lib/nginx/modules/ngx_http_lua_module.so;
daemon off;
master_process off;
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
    lua_package_path "%(sources)s/?.lua;;";
    init_worker_by_lua_block {
        require("gateway_watcher").start("%(host)s", %(store)d)
        ngx.log(ngx.NOTICE, "the watcher has started")
    }
    server {
        listen %(host)s:%(port)d;
        location /report { content_by_lua_block { require("gateway_watcher").report() } }
        location /update {
            content_by_lua_block { require("gateway_watcher").update("/routes/1", ngx.var.args) }
        }
    }
}
"""


@contextmanager
def nginx(folder, store):
    """Gives a function that fetches a page."""
    [port] = free_ports(1)
    (folder / "nginx.conf").write_text(
        NGINX % {"host": HOST, "port": port, "store": store, "sources": Path(__file__).parent})
    log = folder / "nginx.log"
    log.touch()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def fetch(page):
        with opener.open(f"http://{HOST}:{port}/{page}", timeout=PATIENCE_S) as answer:
            return answer.read()

    words = [system_program("nginx"), "-p", folder, "-c", "nginx.conf", "-e", "stderr"]
    with subprocess.Popen(words, stdin=subprocess.DEVNULL) as process:
        try:
            wait_until(lambda: "has started" in log.read_text(), f"see {log}")
            yield fetch
        finally:
            process.terminate()


@pytest.mark.cluster(fresh=True, nodes=1)
def test_a_watch_goes_on_after_each_restore(cluster, tmp_path):
    def wait_for(value):
        """Returns how often the client has read all keys."""
        def report_with_value():
            report = json.loads(fetch("report"))
            assert " 400 " not in report.get("refusal", "")
            return report["values"] == {"/routes/1": value} and report

        return wait_until(report_with_value, value)["reads"]

    cluster.nodes[1].put(b"/routes/1", b"saved")
    save(cluster.endpoints(), tmp_path / "backup")
    with nginx(tmp_path, cluster.nodes[1].ports["client"]) as fetch:
        for reads in 1, 2, 3:
            if reads > 1:
                restore_in_place(cluster, tmp_path / "backup")
            assert wait_for("saved") == reads
            # The second update compares a revision that the restored cluster has made.
            for value in "first", "second":
                fetch(f"update?{value}")
                assert wait_for(value) == reads
