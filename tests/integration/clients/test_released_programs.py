"""The documented programs of each release give the results that they give on the release itself.

Here they run on a new cluster, an upgraded one and a full one, each beside a busy cache. A result
is the exit code and the standard output of a command. JSON may have further fields."""

import contextlib
import functools
import json
from concurrent.futures import ThreadPoolExecutor

import pytest

import busy_cache
import released
import released_build
from kvcluster import KVCTL, MIB, WITH_REDIS, Cluster, kv
from released_programs import IMPORT, UNDO, Manual, Terminal
from resp import encode

OPTIONS = [WITH_REDIS, "--memory-limit=1GiB"]
FULL_BYTES = 32 * MIB
# The manual shows that this command fails.
REFUSED = {"kvctl put --if-absent lock/backup host-b"}


@pytest.fixture(scope="module")
def manuals(tmp_path_factory):
    """A function that returns the Manual of a release."""
    @functools.cache
    def manual_of(release):
        if release not in released_build.WANTED:
            pytest.skip("tests/run --label released builds this release")
        return Manual(release, tmp_path_factory.mktemp("tree"))

    return manual_of


# ---------------------------------------------------------------- clusters


@contextlib.contextmanager
def of_release(release, folder):
    options = [] if release == released.FIRST else [WITH_REDIS]
    with released_build.ClusterThen(release, folder, nodes=1, options=options) as cluster:
        yield cluster.leader()


@contextlib.contextmanager
def new(_, folder):
    with Cluster(folder, nodes=1, options=OPTIONS) as cluster:
        yield cluster.leader()


@contextlib.contextmanager
def upgraded(release, folder):
    with of_release(release, folder) as node:
        assert node.put(b"written-by-the-release").code == kv.OK
    with new(release, folder) as node:
        assert node.kvctl("cluster", "upgrade").returncode == 0
        yield node


@contextlib.contextmanager
def full(release, folder):
    """The filler is older than the keys of the programs, so it is evicted first."""
    with new(release, folder) as node:
        busy_cache.send(node, encode("CONFIG", "SET", "maxmemory", FULL_BYTES,
                                     "maxmemory-policy", "allkeys-lru"))
        busy_cache.send(node, b"".join(encode("SET", f"filler:{i}", bytes(2500))
                                       for i in range(FULL_BYTES // 2500)))
        assert node.ask_status().evictions > 0
        yield node


def reach_five_digits(node):
    """Makes revisions longer than the other numbers that the programs print."""
    put = kv.Put(key=b"padding")
    with contextlib.closing(node.client()) as client:
        while node.ask_status().revision < 10000:
            for _ in range(1000):
                client.send_request(put=put)
            assert {client.receive().code for _ in range(1000)} == {kv.OK}


def churn_until_cut(node):
    """A cluster that began before 0.12.0 has no short history."""
    revision = node.ask_status().revision
    busy_cache.churn(node)
    if node.call(config_get=kv.ConfigGet(name="short-history")).config_get.entry.value:
        busy_cache.wait_for_cut(node, revision)


# ---------------------------------------------------------------- results


def known_fields(now, then):
    """Returns a value of JSON without the fields that the release lacks."""
    if isinstance(now, dict) and isinstance(then, dict):
        return {name: known_fields(now[name], then[name]) for name in now if name in then}
    if isinstance(now, list) and isinstance(then, list) and len(now) == len(then):
        return [*map(known_fields, now, then)]
    return now


def is_same_line(now, then):
    with contextlib.suppress(ValueError):
        if then.startswith("{"):
            return known_fields(json.loads(now), json.loads(then)) == json.loads(then)
    return now == then


def differences(results, expected):
    def is_same(now, then):
        lines, released_lines = now.output.split("\n"), then.output.split("\n")
        return (now.exit_code == then.exit_code and len(lines) == len(released_lines)
                and all(map(is_same_line, lines, released_lines)))

    return [f"{name}: {now.command}\n  release: {then[1:]}\n  now:     {now[1:]}"
            for name in results for now, then in zip(results[name], expected[name], strict=True)
            if not is_same(now, then)]


def compare(manual, programs, kinds, folders, prepare=None, pause=churn_until_cut):
    """Runs the programs on a quiet node of the release, and on the other clusters.

    kinds: pairs of a cluster and a kvctl; None is that of the release."""
    def run(kind, kvctl, folder):
        with kind(manual.release, folder) as node:
            if prepare:
                prepare(node)
            terminal = Terminal(manual, node, kvctl)
            chosen = [program for program in programs if not kvctl or program.calls_kvctl()]
            terminal.run_first_parts(chosen)
            if kind is not of_release:
                pause(node)
            terminal.run_second_parts(chosen)
            return terminal.results, terminal.errors.read_text()

    with ThreadPoolExecutor(2) as pool:
        on_release, *others = [pool.submit(run, kind, kvctl, folders.mktemp(kind.__name__))
                               for kind, kvctl in [(of_release, None), *kinds]]
    expected, errors = on_release.result()
    failed = {result.command for results in expected.values() for result in results
              if result.exit_code != 0}
    assert failed <= REFUSED, errors
    report = []
    for (kind, kvctl), other in zip(kinds, others):
        results, errors = other.result()
        if found := differences(results, expected):
            report += [f"---- {kind.__name__}, {kvctl or 'released kvctl'}", *found, errors]
    assert not report, "\n".join(report)


@pytest.mark.parametrize("release", released_build.WANTED, ids=released.name_of)
def test_the_programs_of_the_manual(manuals, release, tmp_path_factory):
    """A shell script calls the installed kvctl, so the last run has that of this build."""
    manual = manuals(release)
    kinds = [(new, None), (upgraded, None), (full, None), (new, KVCTL)]
    compare(manual, manual.programs, kinds, tmp_path_factory, reach_five_digits)


def test_a_flushall_of_30_mb_is_undone(manuals, tmp_path_factory):
    """A full store has no room for the deleted keys, on any release."""
    def fill(node):
        busy_cache.send(node, b"".join(encode("SET", f"page:{i}", bytes(5000))
                                       for i in range(6000)))

    def upgraded_from_short_history(_, folder):
        return upgraded(released.TWELFTH, folder)

    manuals(released.TWELFTH)
    kinds = [(new, None), (upgraded, None), (upgraded_from_short_history, None)]
    compare(manuals(released.ELEVENTH), [UNDO], kinds, tmp_path_factory, fill, busy_cache.churn)


def test_a_watch_from_revision_1_follows_an_import(manuals, tmp_path_factory):
    kinds = [(new, None), (new, KVCTL)]
    compare(manuals(released.ELEVENTH), [IMPORT], kinds, tmp_path_factory)


def test_a_version_that_0_12_0_wrote_keeps_its_history_after_the_upgrade(manuals, tmp_path):
    manuals(released.TWELFTH)
    with of_release(released.TWELFTH, tmp_path) as node:
        busy_cache.send(node, encode("SET", "cfg:limit", 10) + encode("SET", "cache:1", "v"))
        revision = node.ask_status().revision
        busy_cache.send(node, encode("SET", "cfg:limit", 20))
    with new(released.TWELFTH, tmp_path) as node:
        assert node.kvctl("cluster", "upgrade").returncode == 0
        churn_until_cut(node)
        assert node.get(b"cfg:limit", at_revision=revision).get.kv.value == b"10"
