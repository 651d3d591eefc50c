"""A lock or election of one name has one queue for the clients of kvd and of etcd."""

from concurrent.futures import ThreadPoolExecutor

import pytest

import node_package
from etcdapi import Etcd
from etcdctl import Etcdctl
from kvcluster import PATIENCE_S, run_kvctl, wait_until
from kvctl_process import Staying, run
from pythoncase import kvd

pytestmark = pytest.mark.cluster(nodes=1)


class ByKvctl:
    def __init__(self, endpoints):
        self.endpoints = endpoints

    def is_free(self, name, shared=False):
        done = run_kvctl(self.endpoints, "lock", name, "--try", *["--shared"] * shared, "--",
                         "true")
        return {0: True, 2: False}[done.returncode]

    def wait_for(self, name):
        run(self.endpoints, "lock", name, "--", "true")

    def leader(self, name):
        return run(self.endpoints, "elect", name, "--observe", "--count", 1).split()[0]


class ByPython:
    def __init__(self, endpoints):
        self.endpoints = endpoints

    def is_free(self, name, shared=False, timeout=0):
        with kvd.Client(self.endpoints, timeout=PATIENCE_S) as client:
            lock = client.lock(name, shared=shared)
            return lock.acquire(timeout) and lock.release()

    def wait_for(self, name):
        assert self.is_free(name, timeout=PATIENCE_S)

    def leader(self, name):
        with kvd.Client(self.endpoints, timeout=PATIENCE_S) as client:
            return client.election(name).leader().value.decode()


class ByNode:
    def __init__(self, endpoints, package):
        self.endpoints, self.package = endpoints, package

    def evaluate(self, promise):
        program = (f"const client = new (require('./lib').Client)('{self.endpoints}');"
                   f"{promise}.then(result => console.log(String(result)))"
                   ".finally(() => client.close())")
        return node_package.run(["node", "-e", program], self.package).strip()

    def is_free(self, name, shared=False):
        mode = "shared" if shared else "exclusive"
        return self.evaluate(f"client.tryLock('{name}', {{mode: '{mode}'}})"
                             ".then(lock => lock?.release().then(() => 'free'))") == "free"

    def wait_for(self, name):
        assert self.evaluate(f"client.withLock('{name}', () => 'held')") == "held"

    def leader(self, name):
        return self.evaluate(f"client.election('{name}').leader().then(leader => leader.value)")


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return node_package.checkout(tmp_path_factory.mktemp("tree"))


@pytest.fixture(params=[ByKvctl, ByPython, ByNode])
def ours(request, cluster):
    more = [request.getfixturevalue("package")] if request.param is ByNode else []
    return request.param(cluster.endpoints(), *more)


@pytest.fixture
def etcd(cluster):
    with Etcd(cluster.leader().ports["client"]) as client:
        yield client
        client.DeleteRange(key=b"job/", range_end=b"job0")


def wait_queue(etcd, length):
    wait_until(lambda: etcd.Range(key=b"job/", range_end=b"job0").count == length,
               f"{length} in the queue")


@pytest.mark.parametrize("lease", [0, 0xABC, -0xABC, 2**63 - 1, -2**63])
def test_an_etcd_client_holds_exclusively(ours, etcd, lease):
    lease = etcd.LeaseGrant(ID=lease, TTL=600).ID
    etcd.Lock(name=b"job", lease=lease)
    assert not ours.is_free("job") and not ours.is_free("job", shared=True)
    etcd.LeaseRevoke(ID=lease)
    assert ours.is_free("job")


def test_data_and_other_locks_below_the_name_are_not_in_the_queue(ours, etcd):
    lease = etcd.LeaseGrant(TTL=600).ID
    etcd.Put(key=b"job/0")
    etcd.Put(key=b"job/%x" % lease)
    etcd.Put(key=b"job/%x" % (lease + 1), lease=lease)
    etcd.Lock(name=b"job/inner", lease=lease)
    assert ours.is_free("job")


def test_turns_follow_the_order_of_arrival(ours, etcd):
    first = etcd.Campaign(name=b"job", value=b"anna").leader
    with ThreadPoolExecutor() as pool:
        second = pool.submit(ours.wait_for, "job")
        wait_queue(etcd, 2)
        third = etcd.begin("Campaign", name=b"job", value=b"cleo")
        wait_queue(etcd, 3)
        assert ours.leader("job") == "anna" and not second.done() and not third.done()
        etcd.Resign(leader=first)
        second.result()
    third.result()
    assert ours.leader("job") == "cleo"


def test_etcd_clients_see_a_leader_of_kvctl(cluster, etcd, tmp_path):
    with Staying(cluster.endpoints(), tmp_path, "elect", "job", "ben", "--",
                 "sh", "-c", "echo leads; exec sleep 600") as leader:
        leader.wait_lines(1)
        rival = etcd.begin("Campaign", name=b"job", value=b"anna")
        wait_queue(etcd, 2)
        assert etcd.Leader(name=b"job").kv.value == b"ben" and not rival.done()
        leader.end()
    rival.result()


def test_etcdctl_and_kvctl_never_hold_together(cluster, tmp_path):
    count, script = tmp_path / "count", tmp_path / "add"
    count.write_text("0")
    script.write_text(f"set -e; mkdir {tmp_path}/inside; n=$(cat {count})\n"
                      f"echo $((n + 1)) >{count}; rmdir {tmp_path}/inside")
    etcdctl = Etcdctl([cluster.leader().ports["client"]])
    takers = [lambda: etcdctl(f"lock job sh {script}"),
              lambda: run(cluster.endpoints(), "lock", "job", "--", "sh", script)]
    with ThreadPoolExecutor(20) as pool:
        list(pool.map(lambda take: take(), takers * 50))
    assert int(count.read_text()) == 100
