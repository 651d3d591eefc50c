"""Programs keep documents with redis-py, node-redis and redis-om."""

import shutil
import subprocess
from pathlib import Path

from redis import Redis

from node_package import link_modules

PROGRAMS = Path(__file__).with_name("programs")


def test_redis_py(kvd):
    with Redis(*kvd, decode_responses=True) as client:
        json = client.json()
        assert json.set("user", ".", {"name": "Zoë", "visits": 1, "tags": [], "active": False})
        assert json.numincrby("user", "visits", 2) == 3
        assert json.toggle("user", ".active") is True
        assert json.arrappend("user", "$.tags", "a", {"b": None}) == [2]
        assert json.arrpop("user", ".tags") == {"b": None}
        assert json.objkeys("user") == ["name", "visits", "tags", "active"]
        assert json.mget(["user", "absent"], ".name") == ["Zoë", None]
        assert json.pipeline().delete("user", "$.visits").get("user").execute() == [
            1, {"name": "Zoë", "tags": ["a"], "active": True}]


def test_node_redis_and_redis_om(kvd, tmp_path):
    link_modules(PROGRAMS, tmp_path)
    program = shutil.copy(PROGRAMS / "orders.js", tmp_path)
    subprocess.run(["node", program, "redis://%s:%d" % kvd], check=True, timeout=60)
