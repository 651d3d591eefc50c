"""rq_jobs.py NAME PORT: jobs of RQ until the key "stop" exists. See ../test_packages_scripts.py.

RQ keeps the results of a job in a stream. Each job runs once, and has one result."""

import subprocess
import sys
from pathlib import Path

import redis
import rq
from kvcluster import wait_until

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


def main() -> None:
    client = redis.Redis(HOST, int(PORT))
    queue = rq.Queue(NAME, connection=client)
    command = ["rq", "worker", "--quiet", "--url", f"redis://{HOST}:{PORT}",
               "--path", Path(__file__).parent, NAME]
    workers = [subprocess.Popen(command, stderr=subprocess.DEVNULL) for _ in range(2)]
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


main()
