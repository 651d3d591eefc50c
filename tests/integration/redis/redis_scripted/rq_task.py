"""The job of rq_jobs.py."""

import rq


def count(key: str, name: str) -> tuple[str, int]:
    """Returns how often the job of this name has run."""
    return name, rq.get_current_job().connection.hincrby(key, name)
