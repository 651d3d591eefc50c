"""The Python client as its users get it: by pip, into a new environment outside of the checkout."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import examplecase
from examplecase import EXAMPLES, Program
from kvcluster import HOST, KVD, Cluster
from pythoncase import PROJECT, ROOT, kvd

OFFLINE = ["--no-build-isolation", "--no-index", "--no-cache-dir", "--disable-pip-version-check"]
PATH = f"{Path(KVD).parent}:/usr/bin:/bin"

MAIN_JOB = """
import sys
import kvd

assert kvd.__file__.startswith(sys.prefix), kvd.__file__
with kvd.Client(sys.argv[1], timeout=60) as client, client.watch("color") as watch:
    with client.lock("paint"):
        client.put("color", "blue")
    print(kvd.__version__, client.get("color"), next(watch).value)
"""

# Each comment is what mypy must say about its line.
TYPED = """
import kvd

async def main(blocking: kvd.Client, other: kvd.AsyncClient, txn: kvd.Transaction) -> None:
    reveal_type(blocking.get("k"))  # "Union[builtins.bytes, None]"
    reveal_type(await other.counter_add("k"))  # "builtins.int"
    reveal_type(txn.then.ttl("k").value)  # "Union[builtins.float, None]"
    reveal_type(next(iter(blocking.range(kvd.prefix("k")))))  # "kvd.values.Entry[builtins.bytes]"
    reveal_type(await other.watch("k").next())  # "Union[kvd.values.Event[builtins.bytes], None]"
    reveal_type(blocking.status().role)  # "builtins.str"
    blocking.put("k", 1)  # incompatible type "int"
    blocking.put("k", "v", tll=1)  # Unexpected keyword argument "tll"
    txn.then.status()  # has no attribute "status"

async def text(blocking: kvd.TextClient, other: kvd.AsyncTextClient) -> None:
    reveal_type(blocking.with_options(timeout=1).get("k"))  # "Union[builtins.str, None]"
    reveal_type(await other.hash_get_all("k"))  # "builtins.dict[builtins.str, builtins.str]"
    reveal_type(next(blocking.watch("k")).members[0].member)  # "builtins.str"
    reveal_type(blocking.election("e").leader())  # "Union[kvd.values.Leader[builtins.str], None]"
    reveal_type(kvd.TextTransaction().then.list_index("k", 0).value)  # "builtins.str"
    reveal_type(blocking.dump("k"))  # "builtins.bytes"
"""


def run(*command, cwd):
    result = subprocess.run(
        command, cwd=cwd, env={"PATH": PATH}, capture_output=True, text=True, timeout=600
    )
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


def install(folder, what):
    """Returns the Python of a new environment, which takes pip and protobuf from the system."""
    run(sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", "env", cwd=folder)
    python = folder / "env" / "bin" / "python"
    run(python, "-m", "pip", "install", *OFFLINE, what, cwd=folder)
    return python


@pytest.fixture(scope="module")
def repository(tmp_path_factory):
    """A repository with the package as it is in the tree, also with uncommitted changes."""
    folder = tmp_path_factory.mktemp("repository")
    shutil.copytree(PROJECT, folder / "client" / "python")
    run("git", "init", "-q", cwd=folder)
    run("git", "add", ".", cwd=folder)
    run("git", "-c", "user.name=test", "-c", "user.email=test@test", "commit", "-qm.", cwd=folder)
    return folder


@pytest.fixture(scope="module")
def from_wheel(tmp_path_factory, repository):
    folder = tmp_path_factory.mktemp("wheel")
    source = repository / "client" / "python"
    run(sys.executable, "-m", "pip", "wheel", *OFFLINE, "--no-deps", source, cwd=folder)
    return install(folder, f"kvd-{kvd.__version__}-py3-none-any.whl")


@pytest.fixture(scope="module")
def from_git(tmp_path_factory, repository):
    url = f"git+file://{repository}#subdirectory=client/python"
    return install(tmp_path_factory.mktemp("git"), url)


@pytest.mark.parametrize("source", ["from_wheel", "from_git"])
def test_the_main_job(request, tmp_path, source):
    python = request.getfixturevalue(source)
    (tmp_path / "empty").mkdir()
    with Cluster(tmp_path) as cluster:
        output = run(python, "-c", MAIN_JOB, cluster.endpoints(), cwd=tmp_path / "empty")
    assert output == f"{kvd.__version__} b'blue' b'blue'\n"


def test_the_programs_of_the_guide(from_wheel, tmp_path):
    page = (ROOT / "docs" / "guide" / "python.md").read_text()
    blocks = re.findall(r"^```python\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    # test_python_login.py has a node with TLS.
    program = "".join(block for block in blocks if "tls_context" not in block)
    with Cluster(tmp_path, nodes=1) as cluster:
        program, count = re.subn('"127.0.0.1:4700[^"]*"', repr(cluster.endpoints()), program)
        assert count == program.count("Client(") - program.count("Client(node.")
        assert "hello" in run(from_wheel, "-c", program, cwd=tmp_path)
    (tmp_path / "test_guide.py").write_text(next(block for block in blocks if "pytest" in block))
    assert "1 passed" in run(from_wheel, "-m", "pytest", "test_guide.py", cwd=tmp_path)


def test_mypy_knows_the_installed_package(from_wheel, tmp_path):
    (tmp_path / "typed.py").write_text(TYPED)
    command = ["mypy", "--python-executable", from_wheel, "typed.py"]
    said = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True).stdout
    # Later versions of mypy spell types shorter.
    said = said.replace("builtins.", "")
    for number, line in enumerate(TYPED.replace("builtins.", "").splitlines(), 1):
        if wanted := line.partition("  # ")[2]:
            spellings = wanted, re.sub(r"Union\[(.*), None\]", r"\1 | None", wanted)
            pattern = "|".join(map(re.escape, spellings))
            assert re.search(rf"typed.py:{number}: .*({pattern})", said), said


class Programs:
    """Starts the Python twin of each example."""

    def __init__(self, python, folder):
        self.python = python
        self.folder = folder
        self.number = 0

    def start(self, name, *words):
        self.number += 1
        script = EXAMPLES / ("shared_config.py" if name == "config_watch.py" else f"{name}.py")
        return Program([self.python, script, *words], self.folder, self.number)


@pytest.mark.parametrize(
    "act", [examplecase.share_configuration, examplecase.chat, examplecase.elect]
)
def test_examples_keep_running_while_the_leader_is_killed(from_wheel, tmp_path, act):
    with Cluster(tmp_path) as cluster:
        nodes = [cluster.leader(), *cluster.followers()]
        endpoints = ",".join(f"{HOST}:{node.ports['client']}" for node in nodes)
        act(Programs(from_wheel, tmp_path), endpoints, lambda: cluster.leader().kill())
