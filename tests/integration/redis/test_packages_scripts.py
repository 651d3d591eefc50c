"""Programs that live on scripts and streams work unchanged while leaders are killed. Each program
of redis_scripted/ checks that nothing acknowledged is lost or done twice."""

import shutil
import subprocess
import sys
from pathlib import Path

from redis_failovers import run_through_failovers

PROGRAMS = Path(__file__).with_name("redis_scripted")


def test_bullmq(tmp_path: Path) -> None:
    shutil.copy(PROGRAMS / "package.json", tmp_path)
    subprocess.run(["npm", "install", "--ignore-scripts", "--omit=optional", "--no-audit",
                    "--no-fund"], cwd=tmp_path, check=True)
    run_through_failovers(tmp_path, ["node", PROGRAMS / "queues.js"], ["bullmq", "bullmq-sentinel"])


def test_rate_limiters_and_locks(tmp_path: Path) -> None:
    run_through_failovers(tmp_path, [sys.executable, PROGRAMS / "limits_and_locks.py"],
                          ["moving-window", "fixed-window", "lock", "django-counter"])


def test_rq(tmp_path: Path) -> None:
    run_through_failovers(tmp_path, [sys.executable, PROGRAMS / "rq_jobs.py"], ["rq"])
