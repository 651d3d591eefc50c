"""A cluster under libkv's load gets TLS, users and a quota, as an operator would give them."""

import contextlib
import pathlib

from asker import Asker, Cluster, arguments
from certs import Authority
from kvcluster import wait_until
from programs import LibkvLoad, compiled
from tls_clients import reload


class PrefixLoad(LibkvLoad):
    """Four threads that write and read below a prefix, beside other such loads."""

    def __init__(self, cluster, prefix, first=None, **options):
        self.key = f"{prefix}load/0".encode()
        nodes = sorted(cluster.nodes.values(), key=lambda node: node is not first)
        super().__init__(cluster, 4, *arguments({"prefix": prefix, **options}),
                         endpoints=",".join(node.endpoint() for node in nodes))

    def writes(self):
        with contextlib.closing(self.cluster.leader().admin()) as client:
            return client.get(self.key).get.kv.version

    def goes_on(self):
        super().goes_on(5)

    def change_password(self, password):
        print(password, file=self.process.stdin, flush=True)
        self.says("OK")

    def finish(self):
        super().finish(appends_min=0)


def restart_each(cluster, ca, mode, load):
    for node in cluster.nodes.values():
        assert node.terminate() == 0
        start(node, ca, mode)
        load.goes_on()


def start(node, ca, mode):
    node.start(f"--tls={mode}", f"--peer-tls={mode}", *ca.node(node.number).options(),
               f"--tls-ca={ca.cert}")
    node.cluster.wait_serving()


def has_hashed(node):
    """A node starts the thread for passwords when it hashes the first one."""
    tasks = pathlib.Path(f"/proc/{node.process.pid}/task")
    return any(task.read_text() == "passwords\n" for task in tasks.glob("*/comm"))


def has_refused_name(cluster):
    """Tells whether a client has ended a handshake with an alert about a node's certificate."""
    return any("refuses our certificate" in node.log.read_text() for node in cluster.nodes.values())


def test_tls_then_users_then_a_quota(tmp_path):
    ca = Authority(tmp_path / "certs")
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Cluster(tmp_path))

        def begin(prefix, **options):
            return stack.enter_context(PrefixLoad(cluster, prefix, **options))

        def admin(node, *words):
            with Asker(compiled("libkv_ask"), local_dir=node.directory) as asker:
                return asker.do(*words)

        plain = begin("plain/")
        restart_each(cluster, ca, "allow", plain)
        nameless = begin("nameless/", ca=ca.cert)
        plain.finish()
        restart_each(cluster, ca, "require", nameless)

        leader = cluster.leader()
        admin(leader, "root", "sesame")
        admin(leader, "user", "app", "first", "app/")
        admin(leader, "user", "web", "-", "web/")
        admin(leader, "auth", "trial")
        leaf = ca.user("web")
        app = begin("app/", ca=ca.cert, user="app", password="first")
        web = begin("web/", ca=ca.cert, cert=leaf.cert, key=leaf.key)
        rows = "".join(admin(node, "report") for node in cluster.nodes.values())
        assert "[]" in rows and rows.replace("[]", "") == ""
        nameless.finish()

        root = stack.enter_context(Asker(compiled("libkv_ask"), endpoints=cluster.endpoints(),
                                         ca=ca.cert, user="root", password="sesame"))
        assert root.do("whoami") == "root"
        leader = cluster.leader()
        root.say("auth", "on")
        leader.kill()
        assert root.answer() == "OK "
        start(leader, ca, "require")
        app.goes_on()

        root.do("quota", "app/", 100000)
        root.do("quota", "small/", 1)
        root.do("put", "small/1")
        assert root.ask("put", "small/2").startswith("QUOTA ")
        for password in "second", "third":
            app.change_password(password)
            app.goes_on()
        web.goes_on()
        app.finish()
        web.finish()


def test_a_failover_hashes_nothing_and_learned_names_are_checked(tmp_path):
    ca = Authority(tmp_path / "certs")
    options = ["--tls=require", *ca.node().options()]
    with Cluster(tmp_path, options=options) as cluster:
        first = cluster.leader()
        others = [node for node in cluster.nodes.values() if node is not first]
        with Asker(compiled("libkv_ask"), local_dir=first.directory) as admin:
            admin.do("root", "sesame")
            admin.do("auth", "on")
        with PrefixLoad(cluster, "app/", first, ca=ca.cert, user="root", password="sesame") as load:
            assert has_hashed(first)
            # On a busy machine the first connection may have gone to another node.
            for node in others:
                if has_hashed(node):
                    node.terminate()
                    node.start()
                    cluster.wait_serving()
            first.kill()
            load.goes_on()
            load.finish()
        assert not any(has_hashed(node) for node in others)

        # All nodes get a certificate without the address that the cluster names for them.
        ca.node(hosts=["localhost"])
        first.start()
        for node in others:
            reload(node)
        cluster.wait_serving()
        port = cluster.followers()[0].ports["client"]
        with Asker(compiled("libkv_ask"), endpoints=f"localhost:{port}", ca=ca.cert, user="root",
                   password="sesame") as client:
            wait_until(lambda: client.do("put", "k") == "" and has_refused_name(cluster),
                       "the client has tried the leader's address")
