"""Programs that live on scripts and streams work unchanged while leaders are killed. Each program
of redis_scripted/ checks that nothing acknowledged is lost or done twice. Behind a balancer,
only a command whose connection has ended may be."""

import sys
from pathlib import Path

import pytest
from node_package import link_modules
from redis_failovers import run_through_balancer, run_through_failovers

PROGRAMS = Path(__file__).with_name("redis_scripted")
both_ways = pytest.mark.parametrize("run", [run_through_failovers, run_through_balancer],
                                    ids=["direct", "balanced"])


def test_bullmq(tmp_path: Path) -> None:
    link_modules(PROGRAMS, tmp_path)
    run_through_failovers(tmp_path, ["node", PROGRAMS / "queues.js"], ["bullmq", "bullmq-sentinel"])


def test_bullmq_behind_a_balancer(tmp_path: Path) -> None:
    link_modules(PROGRAMS, tmp_path)
    run_through_balancer(tmp_path, ["node", PROGRAMS / "queues.js"], ["bullmq-balanced"])


@both_ways
def test_rate_limiters_and_locks(tmp_path: Path, run) -> None:
    run(tmp_path, [sys.executable, PROGRAMS / "limits_and_locks.py"],
        ["moving-window", "fixed-window", "lock", "django-counter"])


@both_ways
def test_rq(tmp_path: Path, run) -> None:
    run(tmp_path, [sys.executable, PROGRAMS / "rq_jobs.py"], ["rq"])
