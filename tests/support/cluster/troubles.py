"""The warnings of a node, as its status, its metrics, its console and its log show them."""

import re
import urllib.request

from kvcluster import HOST, PATIENCE_S


def shown(node):
    """The kinds that the metrics count, and the texts of the status."""
    texts = list(node.ask_status().warnings)
    kinds = re.findall(r'^kvd_warnings\{kind="(.*)"\} [1-9]', node.http("/metrics")[1], re.M)
    assert len(kinds) == len(texts)
    return dict(zip(kinds, texts))


def console_status(node, **headers):
    url = f"http://{HOST}:{node.ports['http']}/console/api/status"
    request = urllib.request.Request(url, headers={"Kvd-Console": "1", **headers})
    with urllib.request.urlopen(request, timeout=PATIENCE_S) as answer:
        return answer.read().decode()


def logged(node):
    return re.findall(r" kvd (warning\w*) kind=(\S+)", node.log.read_text())
