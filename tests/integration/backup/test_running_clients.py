"""Clients that keep running while another cluster takes the addresses of theirs."""

import json
import shutil
import socket
import subprocess

import pytest

from backups import restore_in_place, run, save, wipe
from kvcluster import HOST, KVCTL, PATIENCE_S, wait_until
from kvctl_process import Staying
from node_package import checkout
from pythoncase import kvd

pytestmark = pytest.mark.cluster(fresh=True, nodes=1)
SERVICE = ["--prefix", "app/", "--debounce", "10ms", "--", "sh", "-c"]


@pytest.fixture
def with_absent(cluster):
    """The endpoints, and one of a node that is not added again yet."""
    with socket.socket() as absent:
        absent.bind((HOST, 0))
        yield f"{cluster.endpoints()},{HOST}:{absent.getsockname()[1]}"


def service(cluster, folder, *options):
    script = "echo $HOST; exec tail -f /dev/null"
    return Staying(cluster.endpoints(), folder, "run", *options, *SERVICE, script)


def put(cluster, value):
    assert cluster.kvctl("put", "app/host", value).returncode == 0


def test_services_refuse_an_empty_cluster_and_follow_each_restore(cluster, tmp_path):
    put(cluster, "saved")
    save(cluster.endpoints(), tmp_path / "backup")
    template, page = tmp_path / "template", tmp_path / "page"
    template.write_text('{{ key "app/host" }}')
    with (service(cluster, tmp_path) as running,
          Staying(cluster.endpoints(), tmp_path, "render", "--watch", template, page) as render):
        running.wait_lines(1)
        wait_until(page.exists, "the first page")
        wipe(cluster)
        cluster.heal()
        put(cluster, "unrelated")
        for program in running, render:
            wait_until(lambda: "another cluster" in program.errors(), "the reason")
        assert (running.lines(), page.read_text()) == (["saved"], "saved")
        for value in "first", "second":
            restore_in_place(cluster, tmp_path / "backup")
            put(cluster, value)
            wait_until(lambda: running.lines()[-1] == page.read_text() == value, value)
        assert "available again" in running.errors() + render.errors()


def test_a_client_does_not_return_to_the_predecessor(cluster, tmp_path):
    original = cluster.nodes[1]
    with kvd.Client(cluster.endpoints(), timeout=PATIENCE_S) as client:
        client.put("k", "saved")
        save(cluster.endpoints(), tmp_path / "backup")
        original.kill()
        shutil.copytree(original.directory, tmp_path / "original")
        restore_in_place(cluster, tmp_path / "backup")
        client.put("k", "restored")
        with client.watch("k") as watch:
            wipe(cluster)
            (tmp_path / "original").rename(original.directory)
            cluster.nodes[1] = original
            cluster.heal()
            with pytest.raises(kvd.Compacted, match="which a restore has replaced"):
                watch.next(PATIENCE_S)


@pytest.mark.parametrize("is_shard", [False, True])
def test_holders_lose_locks_that_the_backup_has_and_leases_stay(cluster, tmp_path, is_shard):
    """The backup may also have a holder that came before them."""
    for step in ("init", "on") if is_shard else ():
        run(KVCTL, "-e", cluster.endpoints(), "shard", step)
    script = "echo held; exec tail -f /dev/null"
    words = ["lock", "--ttl", "300s", "home/a", "--", "sh", "-c", script]
    with (kvd.Client(cluster.endpoints(), timeout=PATIENCE_S) as client,
          Staying(cluster.endpoints(), tmp_path, *words) as holder,
          client.lease(300) as lease):
        lock = client.lock("home/b", ttl=300)
        assert lock.acquire()
        holder.wait_lines(1)
        save(cluster.endpoints(), tmp_path / "backup")
        restore_in_place(cluster, tmp_path / "backup")
        if is_shard:
            run(KVCTL, "-e", cluster.endpoints(), "shard", "repair", cluster.endpoints())
        assert lock.wait(timeout=PATIENCE_S) is kvd.LeaseState.LOST
        assert holder.wait() == 3 and "the lock is lost" in holder.errors()
        assert lease.state is kvd.LeaseState.HELD
        assert not lock.release()
        assert lock.acquire(0) and client.lock("home/a").acquire(0)


@pytest.mark.cluster(fresh=True)
def test_a_watch_that_began_during_the_bootstrap_knows_its_cluster(cluster, tmp_path):
    first = cluster.nodes[1]

    def start_the_first_alone():
        wipe(cluster)
        first.start()

    start_the_first_alone()
    with Staying(first.endpoint(), tmp_path, "watch", "--prefix", "app/") as watch:
        wait_until(lambda: first.ask_status().connections > 1, "the watch connects")
        cluster.heal()
        wait_until(lambda: put(cluster, "old") or len(watch.lines()) > 1, "events")
        start_the_first_alone()
        cluster.heal()
        assert watch.wait() != 0
        assert "another cluster" in watch.errors()


def test_the_cache_outlives_an_empty_new_cluster(cluster, tmp_path):
    cache = tmp_path / "cache.json"
    once = ["run", "--cache", cache, *SERVICE, "echo $HOST"]
    put(cluster, "cached")
    assert cluster.kvctl(*once).stdout == "cached\n"
    saved = cache.read_text()
    wipe(cluster)
    with service(cluster, tmp_path, "--cache", cache, "--timeout", "1s") as running:
        running.wait_lines(1)
        cluster.heal()
        wait_until(lambda: "may be a new one" in running.errors(), "the warning")
        started = cluster.kvctl(*once)
        assert started.stdout == "cached\n" and "may be a new one" in started.stderr
        assert cache.read_text() == saved
        put(cluster, "imported")
        assert running.wait_lines(2) == ["cached", "imported"]
        cluster.kvctl("del", "app/host")
        assert running.wait_lines(3)[2] == "" and json.loads(cache.read_text()) == {}


def lose_all_volumes(cluster, folder, *commands):
    """Runs the commands before the backup, and again at the empty cluster."""
    def prepare():
        for command in commands:
            run(KVCTL, "-e", cluster.endpoints(), *command.split())

    prepare()
    put(cluster, "cached")
    assert cluster.kvctl("run", "--cache", folder / "cache.json", *SERVICE, "true").returncode == 0
    put(cluster, "saved")
    save(cluster.endpoints(), folder / "backup")
    wipe(cluster)
    cluster.heal()
    prepare()
    assert cluster.kvctl("put", "other", "written by another client").returncode == 0
    (backup,) = folder.glob("backup*")
    return backup


def test_services_that_begin_at_the_empty_cluster_follow_the_restore(
        cluster, with_absent, tmp_path):
    backup = lose_all_volumes(cluster, tmp_path)
    template, page = tmp_path / "template", tmp_path / "page"
    template.write_text('{{ key "app/host" | default "none" }}{{ range prefix "b/" }}{{ end }}')
    with (service(cluster, tmp_path, "--cache", tmp_path / "cache.json") as cached,
          service(cluster, tmp_path, "--endpoints", with_absent) as plain,
          Staying(cluster.endpoints(), tmp_path, "render", "--watch", template, page)):
        def wait_for(*values):
            wait_until(lambda: (cached.lines()[-1:], plain.lines()[-1:], page.read_text())
                       == ([values[0]], [values[1]], values[2]), str(values))

        wait_until(page.exists, "the first page")
        wait_for("cached", "", "none")
        restore_in_place(cluster, backup)
        wait_for("saved", "saved", "saved")
        put(cluster, "later")
        wait_for("later", "later", "later")
        assert "later" in (tmp_path / "cache.json").read_text()


@pytest.mark.parametrize("is_shard", [False, True])
def test_a_service_returns_to_the_cluster_of_its_cache(cluster, tmp_path, is_shard):
    """Also from shards, and after an import into the empty cluster."""
    backup = lose_all_volumes(cluster, tmp_path, *("shard init", "shard on") * is_shard)
    with service(cluster, tmp_path, "--cache", tmp_path / "cache.json", "--timeout=1s") as running:
        running.wait_lines(1)
        put(cluster, "imported")
        running.wait_lines(2)
        restore_in_place(cluster, backup)
        if is_shard:
            run(KVCTL, "-e", cluster.endpoints(), "shard", "repair", cluster.endpoints())
        running.wait_lines(3)
        put(cluster, "later")
        assert running.wait_lines(4) == ["cached", "imported", "saved", "later"]


def test_clients_of_shards_outlast_the_empty_cluster(cluster, tmp_path):
    for step in "init", "on":
        run(KVCTL, "-e", cluster.endpoints(), "shard", step)
    put(cluster, "saved")
    with (service(cluster, tmp_path) as running,
          kvd.Client(cluster.endpoints(), timeout=PATIENCE_S) as client):
        assert client.get("app/host") == b"saved" and running.wait_lines(1) == ["saved"]
        save(cluster.endpoints(), tmp_path / "backup")
        wipe(cluster)
        cluster.heal()
        for step in "init", "on":
            run(KVCTL, "-e", cluster.endpoints(), "shard", step)
        wait_until(lambda: "unavailable" in running.errors(), "the warning")
        restore_in_place(cluster, tmp_path / "backup")
        run(KVCTL, "-e", cluster.endpoints(), "shard", "repair", cluster.endpoints())
        assert client.get("app/host") == b"saved"
        put(cluster, "later")
        assert running.wait_lines(2) == ["saved", "later"]


def test_python_clients_follow_the_restore_or_say_why_not(cluster, with_absent, tmp_path):
    def connect(endpoints=cluster.endpoints()):
        return kvd.Client(endpoints, timeout=PATIENCE_S)

    with connect() as old, connect(with_absent) as new, connect() as writer:
        old.put("k", "v")
        backup = lose_all_volumes(cluster, tmp_path)
        assert new.get("app/host") is None and not list(new.range(kvd.prefix("app/")))
        writer.put("k", "v")
        with new.watch("app/host") as follows, writer.watch("app/host") as ends:
            restore_in_place(cluster, backup)
            for watch, advice in (follows, "now uses it"), (ends, "restart this program"):
                with pytest.raises(kvd.Compacted, match=advice):
                    watch.next(PATIENCE_S)
        assert old.get("app/host") == new.get("app/host") == b"saved"


NODE_CLIENTS = """
const { Client } = require(process.argv[1]);
const [old, fresh, writer] = [2, 3, 2].map(
  (i) => new Client(process.argv[i], { deadlineMs: 60000 }));
const told = require('readline').createInterface(process.stdin)[Symbol.asyncIterator]();
async function reason(watch) {
  try {
    for await (const _ of watch);
  } catch (error) {
    return error.message;
  }
}
(async () => {
  await old.put('k', 'v');
  console.log('connected');
  await told.next();
  await fresh.get('app/host');
  for await (const _ of fresh.range({ prefix: 'app/' }));
  await writer.put('k', 'v');
  const reasons = [await fresh.watch('app/host'), await writer.watch('app/host')].map(reason);
  console.log('watching');
  console.log((await Promise.all(reasons)).join('\\n'));
  console.log(`${await old.get('app/host')} ${await fresh.get('app/host')}`);
  process.exit();
})();
"""


def test_node_clients_follow_the_restore_or_say_why_not(cluster, with_absent, tmp_path):
    with subprocess.Popen(["timeout", str(4 * PATIENCE_S), "node", "-e", NODE_CLIENTS,
                           checkout(tmp_path / "tree"), cluster.endpoints(), with_absent],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
        assert program.stdout.readline() == "connected\n"
        backup = lose_all_volumes(cluster, tmp_path)
        print(file=program.stdin, flush=True)
        assert program.stdout.readline() == "watching\n"
        restore_in_place(cluster, backup)
        follows, ends, values = program.stdout.readlines()
    assert "now uses it" in follows and "restart this program" in ends
    assert values == "saved saved\n"


def test_the_cache_does_not_bring_back_deleted_keys(cluster, tmp_path):
    once = ["run", "--cache", tmp_path / "cache.json", *SERVICE, "echo $HOST"]
    put(cluster, "cached")
    assert cluster.kvctl(*once).stdout == "cached\n"
    cluster.kvctl("del", "app/host")
    assert cluster.kvctl(*once).stdout == "\n"
