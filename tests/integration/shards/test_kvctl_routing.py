"""kvctl's commands on data, and so libkv's router, against three shards. kvbench against one."""

import json
import subprocess

import pytest
import redis as redis_py

from kvcluster import KVBENCH, LONG, PATIENCE_S, kv, run_kvctl, wait_until
from kvctl_process import Staying, run
from shards import Shards, slot_of

pytestmark = pytest.mark.cluster(kind=Shards, count=3)
LIBRARY = "#!lua name=mine\nredis.register_function('seven', function() return 7 end)"


@pytest.fixture
def ctl(cluster):
    """Begins at a shard that is not the first."""
    return lambda *words, **options: run(cluster[2].endpoints(), *words, **options)


def fill(ctl, prefix, count):
    keys = [f"{prefix}{n:04}" for n in range(count)]
    ctl("pipe", stdin="".join(f"put {key} x\n" for key in keys))
    return keys


def move_on(shards, key):
    shards.move([slot_of(key)], shards.owners()[slot_of(key)] % 3 + 1)


def test_a_time_is_a_revision_of_the_shard_that_has_the_key(cluster, ctl):
    owners = cluster.owners()
    keys = [next(key for n in range(100) if owners[slot_of(key := f"{{t{n}}}/k")] == shard)
            for shard in (1, 2, 3)] + ["home/t/k"]
    for value, key in enumerate(keys):
        ctl("pipe", stdin=f"put {key} old\n" * 50 * value + f"put {key} {value}\n")
    words = "get", keys[-1], "--at", "300ms"
    wait_until(lambda: run_kvctl(cluster[2].endpoints(), *words).stdout.strip() == "3",
               "the puts are 300 ms old")
    for value, key in enumerate(keys):
        then = json.loads(ctl("history", key, "--json"))["versions"][-1]["time"]
        ctl("put", key, "new")
        ctl("rollback", key[:-1], "--to", then)
        assert ctl("get", key).strip() == str(value)
    refused = run_kvctl(cluster[2].endpoints(), "rollback", "home", "--to", "1s")
    assert refused.returncode == 1 and "write home/" in refused.stderr


def test_a_rollback_keeps_the_deadline_on_each_shard(cluster, ctl):
    owners = cluster.owners()
    for shard in 1, 2, 3:
        key = next(key for n in range(100) if owners[slot_of(key := f"{{d{n}}}/k")] == shard)
        then = json.loads(ctl("put", key, "x", "--ttl", "1h", "--json"))["revision"]
        before = json.loads(ctl("history", key, "--json"))["versions"][-1]
        ctl("del", key)
        ctl("rollback", key, "--to", then, "--keep-ttl")
        after = json.loads(ctl("history", key, "--json"))["versions"][-1]
        assert after["expires_at_ms"] == before["expires_at_ms"]


def test_ranges_cover_all_shards(ctl):
    keys = fill(ctl, "r/", 2500)
    assert ctl("ls", "r/").split() == keys
    assert ctl("ls", "r/", "--limit", 7).split() == keys[:7]
    assert ctl("count", "--prefix", "r/") == "2500\n"
    counts = [int(ctl("count", "--prefix", "r/", "--shard", n)) for n in (1, 2, 3)]
    assert sum(counts) == 2500 and all(counts)
    assert json.loads(ctl("usage", "r/", "--json"))["keys"] == 2500
    assert ctl("randomkey").strip() in ctl("ls").split()
    assert ctl("del", "--prefix", "r/") == "2500\n"
    assert ctl("count", "--prefix", "r/") == "0\n"


@pytest.mark.parametrize("words, advice", [
    ("del a b", "{tag}"), ("del --prefix a --atomic", "{tag}"), ("ls a --at 1", "{tag}"),
    ("ls a --sort-by value", "{tag}"), ("rollback a/ --to 1", "{tag}"),
    ("lock a -- true", "home prefix"), ("get a --shard 9", "no shard 9")])
def test_a_refusal_names_the_next_step(cluster, words, advice):
    result = cluster.kvctl(*words.split())
    assert result.returncode == 4 and advice in result.stderr, result


def test_locks_flags_and_scripts(cluster, ctl):
    assert ctl("lock", "home/lock", "--", "echo", "held") == "held\n"
    ctl("flag", "set", "dark", "on")
    assert "dark" in ctl("flag", "list")
    sha = ctl("script", "load", "return 7").strip()
    for number in cluster:
        assert ctl("evalsha", sha, 1, cluster.key_on(number)) == "7\n"


def test_a_script_keeps_the_order_of_each_key(ctl):
    lines = "".join(f"rpush o/{n % 10} {n}\n" for n in range(300))
    lines += "".join(f"lrange o/{n} 0 -1\n" for n in range(10))
    read = ctl("shell", stdin=lines).split()[300:]
    assert read == [str(n) for first in range(10) for n in range(first, 300, 10)]


@pytest.mark.parametrize("form", [[], ["--lines"]])
def test_an_export_is_imported(ctl, form):
    fill(ctl, "e/", 300)
    ctl("pipe", stdin="".join(f"hset e/h{n} f {n}\nsadd e/s{n} {n}\n" for n in range(20)))
    ctl("rpush", "e/long", *range(5000))
    exported = ctl("export", "e/", *form)
    assert "4999" in exported
    ctl("del", "--prefix", "e/")
    assert "341 created" in ctl("import", "-", *form, stdin=exported)
    assert ctl("export", "e/", *form) == exported
    ctl("import", "-", "--atomic", stdin="e: {a: x, b: y}", code=4)
    assert "341 deleted" in ctl("import", "-", "--prefix=e/", "--delete-missing", stdin="e/a: x")
    assert ctl("del", "--prefix", "e/") == "1\n"


def test_an_export_has_the_time_that_is_left(cluster, ctl):
    for number in cluster:
        ctl("put", cluster.key_on(number, "t/"), "x", "--ttl", "1h")
    lines = [json.loads(line) for line in ctl("export", "t/", "--lines").splitlines()[1:-1]]
    assert [3_000_000 < line["value"]["$ttl_ms"] <= 3_602_000 for line in lines] == [True] * 3


def test_an_import_from_redis_loads_functions_everywhere(cluster, ctl, redis):
    source = redis_py.Redis(unix_socket_path=str(redis))
    source.mset({f"i/{n}": n for n in range(500)})
    source.execute_command("FUNCTION", "LOAD", LIBRARY)
    source.save()
    ctl("import", "--from-rdb", "{dir}/{dbfilename}".format(**source.config_get("d*")))
    assert ctl("count", "--prefix", "i/") == "500\n"
    for number in cluster:
        assert ctl("fcall", "seven", 1, cluster.key_on(number)) == "7\n"


def test_an_import_from_etcd_raises_the_home_shard(cluster, ctl):
    export = {"header": {"cluster_id": 1, "revision": 3083}, "kvs": [{"key": "aG9tZS9r"}]}
    ctl("import", "-", "--raise-revision", stdin=json.dumps(export))
    assert json.loads(ctl("get", "home/k", "--json"))["mod_revision"] > 10**9


def test_a_watch_hears_all_shards_until_a_move(cluster, ctl, tmp_path):
    keys = [cluster.key_on(number, "w/") for number in cluster]
    with Staying(cluster.endpoints(), tmp_path, "watch", "w/", "--prefix") as watch:
        wait_until(lambda: ctl("put", keys[0], "early") and watch.lines(), "the watch has begun")
        for key in keys:
            ctl("put", key, "late")
        wait_until(lambda: sum("late" in line for line in watch.lines()) == 3, "all are heard")
        move_on(cluster, keys[1])
        assert watch.wait() == 4 and "COMPACTED" in watch.errors()


def test_a_pop_waits_through_a_move(cluster, ctl, tmp_path):
    key, source = cluster.key_on(3, "q/"), cluster[3].leader()
    with Staying(cluster.endpoints(), tmp_path, "blpop", key, "5m") as pop:
        wait_until(lambda: source.metrics()["kvd_pops_waiting"] == 1, "it waits")
        move_on(cluster, key)
        ctl("rpush", key, "job")
        assert pop.wait() == 0 and "job" in pop.lines()[-1]


@pytest.mark.parametrize("command", ["render", "run"])
def test_a_configuration_is_followed_through_a_move(cluster, ctl, tmp_path, command):
    (tmp_path / "t").write_text('{{ key "app/a" }} {{ key "home/app/b" }}\n')
    words = {"render": [tmp_path / "t", "-", "--watch"],
             "run": ["--prefix=app/", "--prefix=home/app/", "--", "sh", "-c",
                     "echo $A $B; exec sleep 600"]}[command]
    ctl("pipe", stdin="put app/a 1\nput home/app/b 1\n")
    with Staying(cluster[3].endpoints(), tmp_path, command, "--debounce=10ms", *words) as kvctl:
        kvctl.wait_lines(1)
        ctl("put", "home/app/b", 2)
        kvctl.wait_lines(2)
        move_on(cluster, "app/a")
        ctl("put", "app/a", 2)
        assert kvctl.wait_lines(3) == ["1 1", "1 2", "2 2"]


def test_followers_outlast_a_slot_that_no_shard_serves(cluster, ctl, tmp_path):
    def start(*words):
        return Staying(cluster.endpoints(), tmp_path, *words)

    def write(n):
        ctl("put", tag + "a", n)
        ctl("xadd", tag + "-log", "n", n)

    tag = "{%s}" % cluster.key_on(3, "unserved")
    (tmp_path / "t").write_text('{{ key "%sa" }}\n' % tag)
    write(1)
    with (start("render", tmp_path / "t", "-", "--watch") as render,
          start("run", f"--prefix={tag}", "--", "sh", "-c", "echo $A; exec sleep 600") as service,
          start("xread", tag + "-log", "--after=0", "--follow") as xread):
        for each in render, service, xread:
            each.wait_lines(1)
        move = cluster.begin_move([slot_of(tag)], 2)
        move.fence()
        # Longer than a call of render and run. One of xread lasts 65 s.
        for _ in range(12 if LONG else 1):
            assert "MOVED" in cluster.kvctl("--timeout=6s", "get", tag + "a").stderr
        move.cancel()
        write(2)
        for each in render, service, xread:
            assert each.wait_lines(2)[-1].endswith("2")


def test_render_notices_the_end_of_each_command(cluster, ctl, tmp_path):
    (tmp_path / "t").write_text('{{ key "home/rendered" }}\n')
    ctl("put", "home/rendered", 1)
    with Staying(cluster.endpoints(), tmp_path, "render", tmp_path / "t", tmp_path / "file",
                 "--watch", "--debounce=1ms", "--exec", "cat {}") as kvctl:
        for count in range(1, 20):
            assert kvctl.wait_lines(count)[-1] == str(count)
            ctl("put", "home/rendered", count + 1)


@pytest.mark.parametrize("target", ["kvd", "redis"])
def test_kvbench_uses_the_keys_of_its_shard(cluster, ctl, target):
    node = cluster[2].leader()
    address = node.endpoint() if target == "kvd" else node.redis_address
    subprocess.run([KVBENCH, f"--target={target}", f"--endpoints={address}", "--sequential",
                    "--keys=200", "--count=200", f"--prefix={target}/"], check=True,
                   timeout=PATIENCE_S)
    assert ctl("count", "--prefix", f"{target}/", "--shard", 2) == "200\n"


def test_a_low_work_limit_stops_no_count_or_deletion(cluster, ctl):
    fill(ctl, "l/", 4000)
    for shard in cluster.values():
        shard.must(config_set=kv.ConfigSet(name="work-limit", value=1000))
    assert ctl("count", "--prefix", "l/") == ctl("del", "--prefix", "l/") == "4000\n"


def test_a_dead_shard_fails_only_its_keys(cluster):
    alive, dead = cluster.key_on(2), cluster.key_on(1)
    endpoints = ",".join(shard.endpoints() for shard in cluster.values())
    cluster[1].leader().kill()
    run(endpoints, "put", alive, "x")
    for words in (["get", dead], ["ls"]):
        result = run_kvctl(endpoints, *words)
        assert result.returncode == 3 and "shard 1" in result.stderr, result
