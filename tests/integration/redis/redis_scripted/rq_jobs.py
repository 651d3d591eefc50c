"""rq_jobs.py NAME PORT: jobs of RQ until the key "stop" exists. See ../test_packages_scripts.py.

RQ keeps the results of a job in a stream. Each job runs once, and has one result."""

import subprocess
import sys
from pathlib import Path

import redis
import rq
from kvcluster import wait_until
from redis_failovers import KILLS
from redis_rounds import IS_BALANCED, answered, note_loss, rounds_of

HOST, NAME, PORT = "127.0.0.1", sys.argv[1], sys.argv[2]
JOBS_PER_ROUND = 3
RUNS = f"{NAME}:runs"


def one_round(queue: rq.Queue, n: int) -> None:
    names = [f"{n}:{i}" for i in range(JOBS_PER_ROUND)]
    jobs = [queue.enqueue("rq_task.count", RUNS, name) for name in names]
    failing = queue.enqueue("operator.truediv", n, 0)
    wait_until(lambda: all(job.is_finished for job in jobs) and failing.is_failed, "jobs end", 60)
    assert [[result.return_value for result in job.results()] for job in jobs] == \
        [[(name, 1)] for name in names]
    assert "ZeroDivisionError" in failing.latest_result().exc_string


def start_worker() -> subprocess.Popen:
    return subprocess.Popen(["rq", "worker", "--quiet", "--url", f"redis://{HOST}:{PORT}",
                             "--path", Path(__file__).parent, NAME], stderr=subprocess.DEVNULL)


def balanced() -> None:
    """A worker that loses its connection can lose the job that it holds, or store its result
    twice, and can end. No job runs twice, and all other jobs have one result."""
    client = redis.Redis(HOST, int(PORT))
    queue = rq.Queue(NAME, connection=client)
    workers = [start_worker() for _ in range(2)]
    jobs, ended = {}, []

    def is_taken() -> bool:
        for i, worker in enumerate(workers):
            if worker.poll() is not None:
                ended.append(worker)
                workers[i] = start_worker()
        return answered(lambda: len(queue)) == 0

    try:
        for n in rounds_of(client, NAME):
            for name in (f"{n}:{i}" for i in range(JOBS_PER_ROUND)):
                try:
                    jobs[name] = queue.enqueue("rq_task.count", RUNS, name)
                except redis.ConnectionError as error:
                    note_loss(error)
            wait_until(is_taken, "the jobs are taken", 60)
        for worker in workers:
            worker.terminate()
            worker.wait(60)
    finally:
        for worker in workers:
            worker.kill()
    assert set(answered(lambda: client.hvals(RUNS))) == {b"1"}
    finished = {name: job for name, job in jobs.items() if job.is_finished}
    repeated = 0
    for name, job in finished.items():
        results = [result.return_value for result in job.results()]
        assert set(results) == {(name, 1)}, results
        repeated += len(results) - 1
    lost = len(jobs) - len(finished)
    assert max(lost + repeated, len(ended)) <= KILLS * len(workers) < len(finished)


def main() -> None:
    client = redis.Redis(HOST, int(PORT))
    queue = rq.Queue(NAME, connection=client)
    workers = [start_worker() for _ in range(2)]
    n = 0
    try:
        while not client.exists("stop"):
            n += 1
            one_round(queue, n)
            assert client.incr(NAME) == n and all(worker.poll() is None for worker in workers)
        assert client.hvals(RUNS) == [b"1"] * (n * JOBS_PER_ROUND)
        for worker in workers:
            worker.terminate()
        assert [worker.wait(60) for worker in workers] == [0, 0]
    finally:
        for worker in workers:
            worker.kill()


if IS_BALANCED:
    balanced()
else:
    main()
