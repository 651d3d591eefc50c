"""A real Prometheus on loopback that watches a cluster with the files of deploy/prometheus, and
what Grafana would ask it for."""

import json
import pathlib
import re
import shutil
import subprocess
import urllib.parse
import urllib.request

from kvcluster import HOST, PATIENCE_S, ROOT, free_ports, wait_until

FILES = ROOT / "deploy" / "prometheus"
RULES = FILES / "kvd.rules.yml"
DASHBOARD = ROOT / "deploy" / "grafana" / "kvd.json"
PROMETHEUS = shutil.which("prometheus")
PROMTOOL = shutil.which("promtool")


def expressions_of(dashboard):
    """Of the panels, then of the annotations, with Grafana's variables."""
    return [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]] + [
        annotation["expr"] for annotation in dashboard["annotations"]["list"]
    ]


class Prometheus:
    """It asks the nodes once a second; otherwise all is as deploy/prometheus has it."""

    def __init__(self, directory, cluster):
        self.directory = pathlib.Path(directory)
        self.url = f"http://{HOST}:{free_ports(1)[0]}"
        self.process = None
        targets = [f"{HOST}:{node.ports['http']}" for node in cluster.nodes.values()]
        text = (FILES / "prometheus.yml").read_text()
        text, n_targets = re.subn(r"targets: \[.*\]", f"targets: {json.dumps(targets)}", text)
        text, n_intervals = re.subn(r"_interval: \w+", "_interval: 1s", text)
        assert (n_targets, n_intervals) == (1, 2)
        (self.directory / "prometheus.yml").write_text(text)
        shutil.copy(RULES, self.directory)

    def __enter__(self):
        with open(self.directory / "log", "wb") as log:
            self.process = subprocess.Popen(
                [
                    PROMETHEUS,
                    f"--config.file={self.directory}/prometheus.yml",
                    f"--storage.tsdb.path={self.directory}/data",
                    f"--web.listen-address={self.url.removeprefix('http://')}",
                ],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
            )
        wait_until(self.is_ready, "Prometheus is ready")
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()

    def is_ready(self):
        assert self.process.poll() is None, (self.directory / "log").read_text()[-3000:]
        try:
            with urllib.request.urlopen(f"{self.url}/-/ready", timeout=PATIENCE_S):
                return True
        except OSError:
            return False

    def ask(self, path, **parameters):
        """The data of an answer of its HTTP API."""
        url = f"{self.url}/api/v1/{path}?{urllib.parse.urlencode(parameters)}"
        try:
            with urllib.request.urlopen(url, timeout=PATIENCE_S) as answer:
                return json.load(answer)["data"]
        except urllib.error.HTTPError as error:
            raise AssertionError(f"{parameters}: {error.read().decode()}") from error

    def query(self, expression):
        """The samples of the newest moment."""
        return self.ask("query", query=expression)["result"]

    def rules(self):
        """{alert: expression}"""
        groups = self.ask("rules")["groups"]
        return {rule["name"]: rule["query"] for group in groups for rule in group["rules"]}

    def alerts(self):
        """Names of alerts whose expressions are true, whether they fire already or wait."""
        return {alert["labels"]["alertname"] for alert in self.ask("alerts")["alerts"]}
