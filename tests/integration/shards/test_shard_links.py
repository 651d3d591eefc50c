"""The links between shards: their secret, `kvctl shard link`, and a replaced shard that stops."""

import concurrent.futures
import contextlib
import hmac
import pathlib
import re
import shutil
import signal
import socket
import struct
import subprocess

import pytest
from certs import Authority
from kvcluster import HELLO_REPLY, HOST, KVD, LONG, PATIENCE_S, REPLY, Client, kv, wait_until
from kvctl_process import Staying
from resp import decode
from shard_backups import kvd
from shards import Shard, Shards
from shards_kvctl import fails, objects, ok, turn_users_on

CALLS, IS_WELCOME, IS_REPLACED = range(3)
CHALLENGE = bytes(range(32))


@pytest.fixture
def shards(tmp_path):
    shards = Shards(tmp_path)
    shards[2].options = ["--cluster-id=2000"]
    with shards:
        yield shards


def ids_of(*clusters):
    return [cluster.state().self.cluster_id for cluster in clusters]


def prove(secret, kind, ids, challenge=bytes(32)):
    return hmac.digest(secret, struct.pack("<BQQ", kind, *ids) + challenge, "sha256")[:16]


def link_to(node, secret, ids):
    login = kv.Login(link=struct.pack("<Q", ids[0]) + prove(secret, CALLS, ids) + bytes(16))
    return contextlib.closing(node.client(login=login))


def hello(link):
    return link.call(link_hello=kv.LinkHello(challenge=CHALLENGE))


def change(shard, **fields):
    state = shard.state()
    return shard.call(
        shard_set=kv.ShardSet(sharded_id=state.sharded_id, shard=state.self.number, **fields)).code


def are_linked(shards, *login):
    listed = objects(shards, *login, "shard", "list")[0]
    return listed["linked"] and not listed["broken_links"]


@contextlib.contextmanager
def messenger(shards, *login):
    """Gives a function that sends a message from shard 1 through shard 2, and back."""
    channel, node = shards.key_on(2), shards[1].leader()
    with node.redis() as publisher, node.redis() as subscriber:
        assert not login or publisher.call("auth", *login) == subscriber.call("auth", *login)
        assert decode(subscriber.call("subscribe", channel))[0] == b"subscribe"

        def send(text):
            assert publisher.call("publish", channel, text)[:1] == b":"
            assert decode(subscriber.read())[2] == text

        yield send


def has_link_thread(node):
    names = pathlib.Path(f"/proc/{node.process.pid}/task").glob("*/comm")
    return "link\n" in [name.read_text() for name in names]


def restore_elsewhere(shards, number):
    """Returns the former shard, which still runs."""
    former = shards[number]
    backup = former.directory / "backup"
    ok(former, f"--shard={number}", "snapshot", "save", backup)
    copy = shards[number] = shards.stack.push(Shard(former.directory / "copy", 1))
    copy.directory.mkdir()
    said = subprocess.check_output(
        [KVD, "restore", backup, "--data-dir", copy.nodes[1].directory], text=True)
    copy.options = [*re.search(r"--node-id \d+", said)[0].split(), "--members="]
    copy.heal()
    return former


def repair(shards):
    ok(shards, "shard", "repair", *(shard.endpoints() for shard in shards.values()))


@pytest.mark.parametrize("has_users", [False, True])
def test_the_secret_opens_only_the_commands_of_links(tmp_path, has_users):
    audit = tmp_path / "audit"
    with Shards(tmp_path, options=[f"--audit-log={audit}", "--log-level=debug"]) as shards:
        node, ids = shards[1].leader(), ids_of(shards[2], shards[1])
        if has_users:
            turn_users_on(shards, tmp_path / "password")
        assert not has_link_thread(node)
        secret = shards.link()
        assert has_link_thread(node)
        with link_to(node, secret, ids) as link:
            assert hello(link).link_hello.proof == prove(secret, IS_WELCOME, ids, CHALLENGE)
            assert link.call(link_hello=kv.LinkHello(challenge=b"short")).code == kv.INVALID
            assert link.put(b"home/a", b"1").code == link.get(b"home/a").code == kv.PERMISSION
            for field in kv.Request.DESCRIPTOR.oneofs_by_name["command"].fields:
                if field.name in ("link_hello", "link_publish", "link_read"):
                    assert shards[1].call(**{field.name: {}}).code in (kv.PERMISSION, kv.INVALID)
                else:
                    link.send_request(**{field.name: {}})
                    assert link.receive().code == kv.PERMISSION, field.name
        assert shards[1].call(link_hello=kv.LinkHello(challenge=CHALLENGE)).code == kv.PERMISSION
        for wrong in (node, bytes(32), ids), (shards[2].leader(), secret, ids):
            with link_to(*wrong) as link:
                assert link.hello.code == kv.UNAUTHENTICATED
        shown = shards[1].state().SerializeToString()
        assert node.terminate() == 0
    shown += audit.read_bytes() + node.log.read_bytes()
    assert re.search(rb"change=link_offer( revision=\d+)?\n", shown)
    assert secret not in shown and secret.hex().encode() not in shown


def test_a_renewal_ends_old_logins_and_breaks_no_link(shards):
    ids, node = ids_of(shards[2], shards[1]), shards[1].leader()
    assert change(shards[1], link_on=True) == kv.CONDITION_FAILED
    assert change(shards[1], link_offer=b"short") == kv.INVALID
    secret = shards.link()
    begins = {shard.leader(): len(shard.leader().log.read_text()) for shard in shards.values()}
    with link_to(node, secret, ids) as link:
        # Two runs of kvctl were killed after their first step.
        assert change(shards[1], link_offer=b"a" * 32) == kv.OK
        assert change(shards[2], link_offer=b"b" * 32) == kv.OK
        assert change(shards[2], link_keep=b"a" * 32) == kv.CONDITION_FAILED
        assert hello(link).code == kv.OK
        assert ok(shards, "shard", "link").count("has a new secret") == 2
        assert hello(link).code == kv.UNAUTHENTICATED
    assert change(shards[1], link_fence=secret) == kv.OK
    assert are_linked(shards)
    assert not any("link broken" in each.log.read_text()[begin:] for each, begin in begins.items())


def test_messages_flow_through_renewals(shards):
    shards.link()
    with messenger(shards) as send, concurrent.futures.ThreadPoolExecutor() as pool:
        renewals = pool.submit(
            lambda: [ok(shards, "shard", "link") for _ in range(100 if LONG else 3)])
        count = 0
        while not renewals.done() or count == 0:
            send(b"%d" % (count := count + 1))
        renewals.result()


def test_links_need_every_node_with_tls_and_users(tmp_path):
    ca, other = Authority(tmp_path / "ca"), Authority(tmp_path / "other")
    tls = ["--tls=allow", *ca.node().options(), f"--tls-ca={ca.cert}", "--tls-client-cert=require"]
    with Shards(tmp_path, nodes=2, options=["--sharded", *tls], joined=False) as shards:
        odd = shards[2].nodes[2]

        def restart(*options):
            odd.kill()
            odd.start(*options)
            shards.heal()

        ok(shards, "shard", "init")
        login = f"--ca={ca.cert}", *turn_users_on(shards, tmp_path / "password")
        login += tuple(word.replace("--tls-", "--")
                       for word in map(str, ca.user("operator").options()))
        restart(f"--link-tls-ca={other.cert}")
        added = shards.kvctl(*login, "shard", "add", shards[2].endpoints())
        assert added.returncode == 0 and "the shards are not linked" in added.stderr
        assert re.search("node 2 of shard 2 does not reach shard 1: .*certificate", added.stderr)
        assert not any(shard.state().is_linked for shard in shards.values())
        restart()
        assert ok(shards, *login, "shard", "link") == "shard 1 is linked\nshard 2 is linked\n"
        assert are_linked(shards, *login)
        shards.move(range(4000), 2)
        with messenger(shards, "root", "secret") as send:
            send(b"over TLS")
        restart(f"--link-tls-ca={other.cert}")
        broken = objects(shards, *login, "shard", "list")[0]["broken_links"]
        assert [each["to_shard"] for each in broken
                if (each["shard"], each["node"]) == (2, 2)] == [1, 2]


def test_add_remove_and_the_controller_link(tmp_path):
    with Shards(tmp_path, options=["--sharded"], joined=False) as shards:
        with Staying(shards.endpoints(), tmp_path, "shard", "controller", "--link"):
            ok(shards, "shard", "init")
            wait_until(lambda: shards[1].state().is_linked, "the only shard is linked")
        ok(shards, "shard", "add", shards[2].endpoints())
        assert are_linked(shards)
        with link_to(shards[1].leader(), shards.link(), ids_of(shards[2], shards[1])) as link:
            ok(shards, "shard", "remove", 2, "--grace=1ms")
            assert hello(link).code == kv.UNAUTHENTICATED
        assert are_linked(shards) and not shards[2].leader().links()


def test_a_silent_shard_stops_no_other(shards):
    shards.link()
    node = shards[1].leader()
    shards[2].leader().signal(signal.SIGSTOP)
    node.kill()
    shards[1].heal()
    assert node.put(b"home/a", deadline_ms=PATIENCE_S * 1000).code == kv.OK
    wait_until(lambda: node.metrics()["kvd_shard_broken_links"] == 1, "the link is broken")
    assert "shard 2" in fails(3, shards, "shard", "link", "--timeout=1s")
    shards.heal()
    wait_until(lambda: node.metrics()["kvd_shard_broken_links"] == 0, "the link works")


@pytest.mark.parametrize("nodes, has_snapshot", [(1, False), (3, True)])
def test_a_replaced_shard_acknowledges_nothing_after_its_start(tmp_path, nodes, has_snapshot):
    with Shards(tmp_path, nodes=nodes) as shards:
        shards.link()
        key = shards.key_on(2).encode()
        shards[2].must(put=kv.Put(key=key, value=b"old"))
        former = restore_elsewhere(shards, 2)
        for node in former.nodes.values():
            assert not has_snapshot or node.call(snapshot_now={}).code == kv.OK
        for node in former.nodes.values():
            node.kill()
        repair(shards)
        assert are_linked(shards)
        # The survivor has the replaced id from its snapshot, and answers late.
        survivors = list(shards[1].nodes.values())
        assert survivors[0].call(snapshot_now={}).code == kv.OK
        survivors[0].kill()
        shards.heal()
        if nodes == 1:
            survivors[0].signal(signal.SIGSTOP)
        clients = []
        for node in former.nodes.values():
            node.start()
            clients.append(shards.stack.enter_context(contextlib.closing(node.client())))
            clients[-1].send_request(put=kv.Put(key=key, value=b"lost"))
        leader = former.leader()
        for client in clients:
            client.send_request(put=kv.Put(key=key, value=b"lost"))
            client.send_request(get=kv.Get(key=key))
        leader.ask_status()
        survivors[0].signal(signal.SIGCONT)
        assert kv.OK not in [client.receive().code for client in clients * 3]
        assert former.leader().put(key).code == kv.MOVED
        assert former.state().needs_repair and former.state().hidden_keys == 1
        assert shards[2].leader().put(key).code == kv.OK
        assert former.leader().call(snapshot_now={}).code == kv.OK
        leader = former.leader()
        leader.kill()
        assert '"old"' in kvd("export", leader.directory).stdout
        former.heal()
        for words in ["health"], ["shard", "list"], ["get", "a", "--timeout=1s"]:
            result = former.kvctl(*words)
            said = result.stdout + result.stderr
            assert result.returncode != 0 and "was replaced" in said and "repair" not in said

        shards[2].nodes[1].kill()
        shards[2] = former
        repair(shards)
        former.leader().kill()
        former.heal()
        wait_until(lambda: are_linked(shards), "the shard that was taken back is linked")
        assert former.leader().get(key).get.kv.value == b"old"


def test_a_running_shard_stops_when_it_is_told(shards):
    secret, ids = shards.link(), ids_of(shards[2], shards[1])
    with shards[2].leader().redis() as client:
        client.send(f"blpop {shards.key_on(2)} 0\r\n".encode())
        assert change(shards[1], link_replaced=ids[0]) == kv.OK
        assert client.read().startswith(b"-CLUSTERDOWN")
        assert b"shard 2 was replaced" in client.call("get", "a")
    with link_to(shards[1].leader(), secret, ids) as link:
        assert link.call(link_read={}).code == kv.PERMISSION
        for other in range(1, 129):
            assert hello(link).link_hello.is_replaced
            assert change(shards[1], link_replaced=other) == kv.OK
        assert not hello(link).link_hello.is_replaced


def test_an_empty_cluster_with_the_id_of_the_lost_one(shards):
    shards.link()
    ids, node, old = ids_of(shards[2]), shards[2].leader(), shards.directory / "old"
    node.kill()
    node.directory.rename(old)
    node.start("--sharded")
    shards.heal()
    assert ids_of(shards[2]) == ids
    ok(shards, "shard", "repair", shards[1].endpoints(), shards[2].endpoints(),
       "--give=8192-16383=2")
    key = shards.key_on(2).encode()
    assert are_linked(shards) and node.put(key).code == kv.OK
    node.kill()
    shutil.rmtree(node.directory)
    old.rename(node.directory)
    shards.heal()
    assert node.put(key).code == kv.MOVED


def test_a_restored_copy_leaves_the_original_alone(tmp_path):
    audit = tmp_path / "audit"
    with Shards(tmp_path, options=[f"--audit-log={audit}"]) as shards:
        shards.link()
        originals = [restore_elsewhere(shards, number) for number in (1, 2)]
        assert not any(has_link_thread(copy.leader()) for copy in shards.values())
        repair(shards)
        assert are_linked(shards) and are_linked(originals[0])
    assert "link_replaced" not in audit.read_text()


class FakeShard(Client):
    """The answering end of a link."""

    def __init__(self, listener):
        self.socket = listener.accept()[0]
        self.socket.settimeout(PATIENCE_S)
        self.hello = self.take(kv.Hello)
        self.send(HELLO_REPLY, kv.HelloReply(protocol_version=1))

    def take(self, kind):
        return kind.FromString(self._read(struct.unpack("<I4x", self._read(8))[0]))

    def say_replaced(self, proof_of):
        request = self.take(kv.Request)
        result = kv.LinkHelloResult(is_replaced=True, proof=proof_of(request.link_hello.challenge))
        self.send(REPLY, kv.Reply(id=request.id, link_hello=result))


def test_only_a_proof_stops_a_shard(shards):
    secret, ids, node = shards.link(), ids_of(shards[1], shards[2]), shards[1].leader()
    shards[2].leader().kill()
    with socket.create_server((HOST, shards[2].client_ports[1])) as listener:
        listener.settimeout(PATIENCE_S)
        with contextlib.closing(FakeShard(listener)) as fake:
            assert secret not in fake.hello.SerializeToString()
            for wrong in (lambda challenge: b"",
                          lambda challenge: prove(bytes(32), IS_REPLACED, ids, challenge),
                          lambda challenge: prove(secret, IS_WELCOME, ids, challenge),
                          lambda challenge: prove(secret, IS_REPLACED, ids, CHALLENGE)):
                fake.say_replaced(wrong)
                wait_until(lambda: "does not prove" in node.links()[1].error, "it is refused")
                assert node.put(b"home/a").code == kv.OK
            fake.say_replaced(lambda challenge: prove(secret, IS_REPLACED, ids, challenge))
            wait_until(lambda: shards[1].state().needs_repair, "the shard stops")
