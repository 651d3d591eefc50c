"""Sidekiq with large jobs and batches, and while its leader fails."""

import json
import os
import subprocess
from contextlib import contextmanager

import pytest

from balancer import BalancedCluster
from kvcluster import HOST, MIB, PATIENCE_S, ROOT, WITH_REDIS, wait_for_count
from redis_content import run

pytestmark = pytest.mark.cluster(options=[WITH_REDIS, "--memory-limit=2GiB"])

APPLICATION = ROOT / "tests" / "support" / "redis" / "sidekiq_jobs.rb"
THREADS = 10


class Sidekiq:
    """Connects to one node or a balancer, or asks several as Sentinels for the leader."""

    def __init__(self, folder, *nodes):
        ports = [node.ports["redis"] for node in nodes]
        connection = {"url": f"redis://{HOST}:{ports[0]}", "network_timeout": PATIENCE_S}
        if len(ports) > 1:
            sentinels = [{"host": HOST, "port": port} for port in ports]
            connection.update(url="redis://mymaster", sentinels=sentinels)
        self.file = folder / "done"
        self.file.write_text("")
        self.env = {**os.environ, "CONNECTION": json.dumps(connection), "DONE": str(self.file)}

    def enqueue(self, kind, count, size):
        """Returns the jobs, as done() will."""
        subprocess.run(["ruby", APPLICATION, kind, str(count), str(size)], env=self.env, check=True)
        return [f"{number} {size}" for number in range(count)]

    @contextmanager
    def working(self, fetch="BRPOP"):
        words = ["sidekiq", "-r", APPLICATION, "-c", str(THREADS)]
        with subprocess.Popen(words, env={**self.env, "FETCH": fetch}) as process:
            try:
                yield
            finally:
                process.kill()

    def done(self):
        return self.file.read_text().split("\n")[:-1]

    def wait_done(self, count):
        wait_for_count(lambda: len(set(self.done())), count, "jobs are done")


def ask(cluster, *words):
    with cluster.leader().redis() as client:
        return run(client, [words])[0]


@pytest.fixture(scope="module", autouse=True)
def sidekiq_6():
    version = subprocess.check_output(["sidekiq", "--version"], text=True).strip()
    if not version.startswith("Sidekiq 6."):
        pytest.skip(f"the application is configured for Sidekiq 6 of Debian 12, not {version}")


@pytest.fixture(autouse=True)
def without_keys(cluster):
    ask(cluster, "FLUSHALL")


def test_large_jobs_are_queued_scheduled_and_retried(cluster, tmp_path):
    sidekiq = Sidekiq(tmp_path, cluster.followers()[0])
    with sidekiq.working():
        jobs = sidekiq.enqueue("retried", 20, 70_000) + sidekiq.enqueue("queued", 100, 100_000)
        jobs += sidekiq.enqueue("scheduled", 100, 110_000)
        jobs += sidekiq.enqueue("scheduled", 1, 7 * MIB)
        wait_for_count(lambda: ask(cluster, "ZCARD", "retry"), 20, "jobs wait for their retry")
        # Makes them due: the first retry would come after 15 seconds or more.
        ask(cluster, "ZUNIONSTORE", "retry", 1, "retry", "WEIGHTS", 0)
        sidekiq.wait_done(len(jobs))
    assert sorted(sidekiq.done()) == sorted(jobs)
    assert ask(cluster, "EXISTS", "queue:default", "schedule", "retry", "dead") == 0


def test_batches_as_large_as_a_request_are_enqueued(cluster, tmp_path):
    """Each batch is one command of about 15 MB."""
    sidekiq = Sidekiq(tmp_path, cluster.followers()[0])
    for kind in "queued", "scheduled":
        sidekiq.enqueue(kind, 70_000, 10)
    assert ask(cluster, "LLEN", "queue:default") == ask(cluster, "ZCARD", "schedule") == 70_000


def test_a_bulk_above_a_request_is_enqueued_in_slices(cluster, tmp_path):
    Sidekiq(tmp_path, cluster.leader()).enqueue("sliced", 100_000, 10)
    assert ask(cluster, "LLEN", "queue:default") == 100_000


def fail_over(cluster, sidekiq, end_leader):
    """Ends the leader while jobs run, and waits until the queue is empty."""
    sidekiq.wait_done(50)
    end_leader()
    wait_for_count(lambda: -ask(cluster, "LLEN", "queue:default"), 0, "the queue shrinks")


def test_a_worker_of_a_surviving_node_gets_each_job_once(cluster, tmp_path):
    leader = cluster.leader()
    sidekiq = Sidekiq(tmp_path, next(node for node in cluster.nodes.values() if node is not leader))
    jobs = sidekiq.enqueue("queued", 2000, 10)
    with sidekiq.working():
        fail_over(cluster, sidekiq, leader.kill)
        sidekiq.wait_done(len(jobs))
    assert sorted(sidekiq.done()) == sorted(jobs)


def test_a_worker_of_a_leader_that_is_shut_down_gets_each_job_once(cluster, tmp_path):
    sidekiq = Sidekiq(tmp_path, *cluster.nodes.values())
    jobs = sidekiq.enqueue("queued", 3000, 10)
    with sidekiq.working():
        fail_over(cluster, sidekiq, cluster.leader().terminate)
        sidekiq.wait_done(len(jobs))
    assert sorted(sidekiq.done()) == sorted(jobs)


def check_that_blmove_keeps_all_jobs(cluster, sidekiq):
    jobs = sidekiq.enqueue("queued", 1500, 10)
    with sidekiq.working("BLMOVE"):
        fail_over(cluster, sidekiq, cluster.leader().kill)
        for _ in range(ask(cluster, "LLEN", "working")):
            ask(cluster, "LMOVE", "working", "queue:default", "RIGHT", "RIGHT")
        sidekiq.wait_done(len(jobs))
    assert set(sidekiq.done()) == set(jobs)


def test_blmove_keeps_the_jobs_whose_answers_die_with_the_leader(cluster, tmp_path):
    check_that_blmove_keeps_all_jobs(cluster, Sidekiq(tmp_path, *cluster.nodes.values()))


def test_blmove_keeps_all_jobs_behind_a_balancer(tmp_path):
    """A third of the worker's connections end with the leader."""
    with BalancedCluster(tmp_path) as balanced:
        check_that_blmove_keeps_all_jobs(balanced, Sidekiq(tmp_path, balanced))
