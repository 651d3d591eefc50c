"""The alerts of deploy/prometheus: by promtool's tests of them, and with a real Prometheus beside a
real cluster, which the dashboard of deploy/grafana asks, too."""

import json
import re
import subprocess

import pytest
from certs import Authority
from joiners import Joiner
from kvcluster import LONG, ROOT, Cluster, kv, wait_until
from manual import anchors
from monitoring import (
    DASHBOARD,
    FILES,
    PROMETHEUS,
    PROMTOOL,
    RULES,
    Prometheus,
    expressions_of,
)

TESTS = FILES / "kvd.rules.test.yml"
needs_prometheus = pytest.mark.skipif(
    not PROMETHEUS or not PROMTOOL, reason="Prometheus is not here (deploy/deps --test)"
)


def alerts_of(text):
    """{name: text of the rule}"""
    return {rule.split("\n")[0]: rule for rule in text.split("- alert: ")[1:]}


def promtool(*arguments):
    result = subprocess.run([PROMTOOL, *arguments], capture_output=True, text=True)
    return result.returncode, result.stdout + result.stderr


@needs_prometheus
def test_promtool_takes_the_files():
    for kind, name in ("rules", "kvd.rules.yml"), ("config", "prometheus.yml"):
        code, said = promtool("check", kind, str(FILES / name))
        assert code == 0, said


def split_tests(folder):
    """Yields a file for each test, with only the alerts that it asks for. Some tests last a day,
    and promtool evaluates each rule for each minute."""
    head, *tests = re.split(r"^(?=  - name: )", TESTS.read_text(), flags=re.MULTILINE)
    rules_head, *rules = re.split(r"^(?= *- alert: )", RULES.read_text(), flags=re.MULTILINE)
    for number, test in enumerate(tests):
        asks_for_all = re.search(r"ALERTS(?!\{alertname)", test)
        named = [rule for rule in rules if asks_for_all or rule.split()[2] in test]
        (folder / f"{number}.rules.yml").write_text(rules_head + "".join(named))
        path = folder / f"{number}.yml"
        path.write_text(head.replace(RULES.name, f"{number}.rules.yml") + test)
        yield path


@needs_prometheus
def test_alerts_fire_and_are_silent_as_they_must(tmp_path):
    code, said = promtool("test", "rules", *([TESTS] if LONG else split_tests(tmp_path)))
    assert code == 0, said


def test_each_alert_has_a_test():
    names = set(alerts_of(RULES.read_text()))
    assert len(names) >= 10
    assert names == set(re.findall(r"Kvd\w+", TESTS.read_text()))


def without_entries(rules):
    """Alerts whose runbook is not a section of that name."""
    missing = []
    for name, rule in alerts_of(rules).items():
        page, _, anchor = re.search(r"^ *runbook: (\S+)$", rule, re.MULTILINE)[1].partition("#")
        if anchor != name.lower() or anchor not in anchors(ROOT / page):
            missing.append(name)
    return missing


def test_each_alert_has_an_entry_in_the_runbook():
    rules = RULES.read_text()
    assert without_entries(rules) == []
    assert without_entries(rules.replace("#kvdcorrupt", "#kvdmissing")) == ["KvdCorrupt"]
    assert without_entries(rules.replace("KvdCorrupt", "KvdRotten")) == ["KvdRotten"]


def always(expression):
    """The same with comparisons that give 0 or 1 instead of leaving samples out."""
    return re.sub(r" (==|!=|<=|>=|<|>) ", r" \1 bool ", expression)


def expressions_to_ask(prometheus):
    """Those of the alerts, and those of the dashboard as Grafana would send them."""
    rules = prometheus.rules()
    assert set(rules) == set(alerts_of(RULES.read_text()))
    del rules["KvdNoNodes"]  # it compares nothing, and has samples only without targets
    dashboard = expressions_of(json.loads(DASHBOARD.read_text()))
    return [always(expression) for expression in rules.values()] + [
        re.sub(r"\$job|\$shards", "kvd", expression).replace("$__rate_interval", "1m")
        for expression in dashboard
    ]


def about_members(prometheus):
    """Alerts that are true whatever else this machine does: its disk may really be slow."""
    return prometheus.alerts() & {
        "KvdNoLeader",
        "KvdNoNodes",
        "KvdNoVoterToSpare",
        "KvdStandbyNotPromoted",
        "KvdVoterAway",
    }


@needs_prometheus
def test_a_real_prometheus_finds_what_is_wrong(tmp_path):
    tls = ["--tls=allow", *Authority(tmp_path / "certs").node().options()]
    with Cluster(tmp_path, options=tls) as cluster, Prometheus(tmp_path, cluster) as prometheus:
        # The dashboard marks a change of leader.
        wait_until(lambda: prometheus.query("count(kvd_leader) == 3"), "all nodes are watched")
        client = cluster.leader().client()
        assert client.call(user_set=kv.UserSet(name="default")).code == kv.OK
        assert client.call(quota_set=kv.QuotaSet(quota=kv.Quota(keys=100))).code == kv.OK
        assert cluster.kvctl("shard", "init").returncode == 0
        assert client.call(leader_transfer=kv.LeaderTransfer()).code == kv.OK

        def has_data(expression):
            assert client.put(b"k", b"v").code == kv.OK
            return prometheus.query(expression)

        for expression in expressions_to_ask(prometheus):
            wait_until(lambda asked=expression: has_data(asked), f"data for {expression}")
        wait_until(lambda: not about_members(prometheus), "all members are there")

        leader, (first, second) = cluster.leader(), cluster.followers()
        first.kill()
        wait_until(
            lambda: about_members(prometheus) == {"KvdVoterAway", "KvdNoVoterToSpare"},
            "a voter is away, and none is to spare",
        )
        second.kill()
        wait_until(lambda: "KvdNoLeader" in about_members(prometheus), "no node leads")
        leader.kill()
        wait_until(lambda: prometheus.query("sum(up) == 0"), "no node answers")
        wait_until(
            lambda: about_members(prometheus) == {"KvdNoLeader"}, "that is said of dead nodes too"
        )


@needs_prometheus
def test_a_standby_that_waits_is_told(tmp_path):
    """A second node alone does not vote: that would make an even number."""
    with Cluster(tmp_path, nodes=1) as cluster, Prometheus(tmp_path, cluster) as prometheus:
        wait_until(lambda: prometheus.query("count(kvd_leader) == 1"), "the node is watched")
        assert about_members(prometheus) <= {"KvdNoNodes"}  # from before the first scrape
        joiner = Joiner(tmp_path, "joiner").start(f"--join=127.0.0.1:{cluster.peer_ports[1]}")
        try:
            wait_until(
                lambda: about_members(prometheus) == {"KvdStandbyNotPromoted"}, "it is a standby"
            )
        finally:
            joiner.kill()
