"""The procedures of the manual. Each takes a Life, and names its section in docs/."""

import contextlib
import itertools
import re
import shutil
import signal
import ssl

import busy_cache
import volumes
from backups import run
from kvcluster import HOST, KVD, MIB, kv, wait_until
from ledgers import EVICTED, LOST, SAVED
from life import BLOB_BYTES, sure_limit
from pythoncase import kvd
from resp import encode
from services import APP, SETTING, Configured, Counter, Writer


def check_room(before, after):
    """Checks the free room below data-limit, and below the limit that the memory sets."""
    for old, new in [(before.data_limit_bytes, after.data_limit_bytes),
                     (sure_limit(before), after.data_room_bytes or after.data_limit_bytes)]:
        was_free = old - before.used_bytes + before.history_bytes
        free = new - after.used_bytes + after.history_bytes
        # The clients write less than a MiB meanwhile.
        assert free > was_free - MIB, f"the upgrade took room: {was_free} free bytes, then {free}"


def restart_with_this_build(life, hosts):
    for host in hosts.restart_order():
        assert host.terminate() == 0
        life.change_setting()
        host.release = None
        host.start()


def upgrade(life):
    """operations/upgrade.md"""
    restart_with_this_build(life, life.hosts)
    before = life.status()
    life.hosts.operate("cluster", "upgrade")
    life.start_services()
    life.wait_working()
    after = life.status()
    assert after.active_machine_version == after.machine_version
    check_room(before, after)


def reload_certificates(host):
    def reloads():
        return host.metrics()['kvd_tls_reloads_total{for="peers"}']

    before = reloads()
    host.signal(signal.SIGHUP)
    wait_until(lambda: reloads() > before, f"host {host.number} reloads its certificates")


def renew_certificates(life):
    """operations/peer-tls.md#renew-and-revoke"""
    old = [shutil.copy(host.certificate, life.folder) for host in life.hosts]
    for host in life.hosts:
        host.issue_certificate()
        reload_certificates(host)
        served = ssl.get_server_certificate((HOST, host.ports["client"]))
        assert served in host.certificate.read_text(), "a new connection gets the old certificate"
    for certificate in old:
        life.hosts.cert("revoke", certificate)
    for host in life.hosts:
        reload_certificates(host)


def by_role(life):
    """Returns the hosts in a random order. The seed decides on the position of the leader."""
    leader = life.hosts.leader()
    return life.chance.sample(sorted(life.hosts, key=lambda host: host is leader), 3)


def replace_member(life):
    """operations/members.md#replace-a-member"""
    lost, member, _ = by_role(life)
    node_id = lost.ask_status().node_id
    lost.lose()
    life.change_setting()
    lost.join(member, f"--replaces={node_id}")
    life.hosts.operate("member", "wait", "--removed", node_id)


def roll_back(life):
    """guide/service-configuration.md#edit-and-roll-back"""
    good = life.client.entry(SETTING)
    life.advance()
    life.hosts.operate("rollback", APP, "--to", good.mod_revision)
    life.values.append(good.value.decode())


def undo_flushall(life):
    """guide/service-configuration.md#edit-and-roll-back"""
    def is_rolled_back(prefix):
        """The exit code 2 says that a client has changed one of the keys first."""
        done = life.hosts.kvctl("-t", "30s", "rollback", "--prefix", prefix, "--to", revision)
        assert done.returncode in (0, 2), done.stderr
        return done.returncode == 0

    flushed = [service for service in life.running if service.name.startswith("redis-")]
    protected = [APP, "dynamodb/", "schedule",
                 *(service.name for service in life.running
                   if isinstance(service, (Counter, Writer)) and service not in flushed)]
    for prefix in protected:
        life.hosts.operate("protect", prefix)
    life.hosts.operate("config", "set", "short-history", 1)
    # The pages exceed the budget of short history. The store needs room for them twice.
    life.delete_for_good("blobs/")
    pages = {b"pages:%d" % i: life.chance.randbytes(100_000) for i in range(200)}
    leader = life.hosts.leader()
    busy_cache.send(leader, b"".join(encode("SET", *page) for page in pages.items()))

    for service in flushed:
        service.ledger.mark(SAVED)
    revision = life.client.put("flushed", "")
    busy_cache.send(leader, encode("FLUSHALL"))
    assert life.hosts.operate("count", "--prefix", "pages:").strip() == "0"
    busy_cache.let_age(leader, 3000)
    assert is_rolled_back("pages:")
    wait_until(lambda: is_rolled_back("redis-"), "the keys of the Redis clients are back")
    for service in flushed:
        service.ledger.mark(LOST)
    restored = {entry.key: entry.value for entry in life.client.range(kvd.prefix("pages:"))}
    assert [key for key in pages if restored.get(key) != pages[key]] == []

    for prefix in protected:
        life.hosts.operate("unprotect", prefix)
    life.delete_for_good("pages:")
    life.fill_blobs(life.chance)


def fill_and_cure(life):
    """operations/alerts.md#kvdstorefull"""
    refusals = {service: service.ledger.count("refused") for service in life.running
                if isinstance(service, Writer) and not service.is_cache}
    keys = (b"junk/%d" % i for i in itertools.count())

    def fill(size):
        while (reply := client.put(next(keys), bytes(size))).code != kv.NO_SPACE:
            # An election may interrupt a put.
            assert reply.code in (kv.OK, kv.NO_LEADER, kv.OUTCOME_UNKNOWN), reply

    def all_are_refused():
        for size in BLOB_BYTES, 16384, 1024, 64, 0:
            fill(size)
        return all(service.ledger.count("refused") > count for service, count in refusals.items())

    with contextlib.closing(life.hosts.leader().client()) as client:
        wait_until(all_are_refused, "each writer learns that the store is full")
    assert life.hosts.operate("get", SETTING).strip() == life.values[-1]
    life.hosts.operate("del", "--prefix", "junk/")
    life.mark(EVICTED)


def move_data(host, directory):
    assert host.terminate() == 0
    shutil.move(host.directory, directory)
    host.directory = directory
    host.start()
    wait_until(host.serves, f"host {host.number} serves")


def hang_leaders_disk(life):
    """operations/alerts.md#kvddiskstalled"""
    host = by_role(life)[0]
    home = host.directory
    with volumes.Volume(life.folder / "volume") as volume:
        move_data(host, volume.path / "data")
        life.hosts.operate("leader", "transfer", host.ask_status().node_id)
        life.wait_working()
        with volume.hanging():
            life.change_setting()
            wait_until(lambda: host.ask_status().state == "disk-stalled", "the leader hands over")
            assert "is stalled; writes commit without it" in life.hosts.kvctl("status").stderr
            # The other clients know one address, and may need this node for their reads.
            life.change_setting()
            life.wait_working(services=[service for service in life.running
                                        if not service.name.startswith(("etcd-", "dynamodb-"))])
        life.hosts.wait_serving()
        move_data(host, home)


def begin_again(life, first, instructions, value):
    """Starts the node that `kvd restore` or `kvd recover` has made, and adds two nodes."""
    life.values.append(value)
    first.membership = ["--node-id=" + re.search(r"--node-id (\d+)", instructions)[1]]
    first.start()
    # These clients know all addresses, so one node is enough for them.
    life.wait_working(services=[service for service in life.running
                                if isinstance(service, (Configured, Counter))])
    for host in life.hosts:
        if host is not first:
            host.join(first)
    life.hosts.operate("member", "wait", "--voters", 3)
    life.client.close()
    life.connect()


def restore(life):
    """operations/backup.md#restore-a-backup"""
    backup, value = life.folder / "backup.snap", life.values[-1]
    life.mark(SAVED)
    life.hosts.operate("snapshot", "save", backup)
    life.advance()
    hosts = by_role(life)
    for host in hosts:
        host.lose()
    life.mark(LOST)
    instructions, _ = run(KVD, "restore", backup, "--data-dir", hosts[0].directory)
    backup.unlink()
    begin_again(life, hosts[0], instructions, value)


def lose_quorum(life):
    """operations/backup.md#disaster-recovery-after-loss-of-quorum"""
    survivor, *others = by_role(life)
    life.mark(SAVED)
    committed = life.status().commit_index
    wait_until(lambda: survivor.ask_status().applied_index >= committed, "the survivor catches up")
    for host in others:
        host.lose()
    wait_until(lambda: not survivor.serves(), "the survivor misses its quorum")
    cluster_id = survivor.ask_status().cluster_id
    assert survivor.terminate() == 0
    life.mark(LOST)
    recover = [KVD, "recover", "--data-dir", survivor.directory]
    print(*run(*recover))
    instructions, _ = run(*recover, "--force-new-cluster", "--yes-lose", cluster_id)
    begin_again(life, survivor, instructions, life.values[-1])


AFTER_UPGRADE = [renew_certificates, replace_member, roll_back, fill_and_cure, restore, lose_quorum,
                 undo_flushall, *([] if volumes.reason_to_skip() else [hang_leaders_disk])]
