"""The programs that the manual of a release shows, with that release's kvctl and libraries.

A program is a list of shell commands in two parts. The second part begins with the first command
that reads the past. So a test can run all first parts, keep a cache busy, and run the rest."""

import os
import re
import shlex
import subprocess
import sys
from typing import NamedTuple

import node_package
import released_build
from dynamo import SIGNATURE
from kvcluster import HOST, PATIENCE_S, ROOT
from released import ELEVENTH, FIRST, TENTH

# The other pages need further servers, users or shards. Some pages have two names over time.
PAGES = ["../../README.md", "tour.md", "commands.md", "types.md", "coordination.md", "scripts.md",
         "json.md", "expiry-and-leases.md", "streams.md", "stream-keys.md", "watches.md",
         "pubsub.md", "configuration.md", "service-configuration.md"]
EXAMPLES = ["bank_transfer", "feature_flags", "job_queue", "leaderboard", "rate_limiter"]
# A command may have a here-document, or continue on further lines.
COMMAND = re.compile(r"^.*<<'(\w+)'\n(?s:.*?)^\1$|^(?:.*\\\n)*.+$", re.MULTILINE)
# These blocks start or kill nodes, or wait for a user.
SKIPPED_BLOCK = re.compile(r"deploy/|kill -9|# \w+ terminal|--observe")
# These commands change or describe the cluster itself, choose at random, or are not kvd's.
SKIPPED_COMMAND = re.compile(r"tests/|export|etcdctl|kvctl (-o \w+ )?(status|health|member|config"
                             r"|leader|snapshot|cluster|top|usage|randomkey)")
READS_PAST = re.compile(r"kvctl (history|rollback) |--(at|rev|last) [$\d]")
# The numbers in their output depend on the clock.
HAS_TIMES = re.compile(r"kvctl (ttl|lease|limit|xpending|xinfo|topics)\b")
MARK = "@@ exit code "


class Program(NamedTuple):
    name: str
    first: list
    second: list

    def calls_kvctl(self):
        return any("kvctl" in command for command in self.first + self.second)


def in_two_parts(name, text):
    commands = [match[0] for match in COMMAND.finditer(text)
                if not SKIPPED_COMMAND.match(match[0])]
    cut = next((i for i, command in enumerate(commands) if READS_PAST.search(command)), 0)
    return Program(name, commands[:cut], commands[cut:])


def blocks(page, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", page.read_text(), re.MULTILINE | re.DOTALL)


# ---------------------------------------------------------------- the past of other protocols

# The guide shows these commands with keys of kvctl, and promises them for all keys.
REDIS_KEYS = """
redis-cli -p 4703 set cfg:limit 10
revision=$(kvctl -o json get cfg:limit | jq .mod_revision)
redis-cli -p 4703 set cfg:limit 20
redis-cli -p 4703 set cfg:limit 30
kvctl watch cfg: --prefix --rev $revision --count 3
kvctl get cfg:limit --at $revision
kvctl history cfg:limit
"$PYTHON" "$TREE/resume.py"
node "$TREE/client/node/resume.mjs"
kvctl rollback --prefix cfg: --to $revision
redis-cli -p 4703 get cfg:limit
"""
RESUME_PY = """import itertools, os, kvd
with kvd.Client(os.environ["KVCTL_ENDPOINTS"]) as client:
    with client.watch(kvd.prefix("cfg:"), start_revision=int(os.environ["revision"])) as watch:
        print([event.value for event in itertools.islice(watch, 3)])
"""
RESUME_JS = """import { Client } from 'kvd';
const client = new Client(process.env.KVCTL_ENDPOINTS);
const startRevision = BigInt(process.env.revision);
for await (const { kv } of await client.watch({ prefix: 'cfg:' }, { startRevision })) {
  console.log(String(kv.value));
  if (String(kv.value) === '30') break;
}
await client.close();
"""
REDIS_MESSAGES = """
for i in $(seq 20); do echo publish alerts message-$i; done | redis-cli -p 4703
kvctl subscribe alerts --last 20 --count 20
"""


def dynamodb(operation, request):
    fields = {**SIGNATURE, "X-Amz-Target": f"DynamoDB_20120810.{operation}",
              "Content-Type": "application/x-amz-json-1.0"}
    headers = [word for name, value in fields.items() for word in ("-H", f"{name}: {value}")]
    words = ["curl", "-fsS", "--noproxy", "*", "-o", "/dev/null", *headers, "-d", request]
    return f'{shlex.join(words)} "http://$KVCTL_ENDPOINTS"'


TABLE = "\n".join([
    dynamodb("CreateTable", '{"TableName": "orders", "BillingMode": "PAY_PER_REQUEST", '
             '"KeySchema": [{"AttributeName": "id", "KeyType": "HASH"}], '
             '"AttributeDefinitions": [{"AttributeName": "id", "AttributeType": "S"}]}'),
    "revision=$(kvctl -o json put table-watcher started | jq .revision)",
    *(dynamodb("PutItem", '{"TableName": "orders", "Item": {"id": {"S": "a"}, "n": {"N": "%d"}}}'
               % n) for n in range(3)),
    "kvctl watch dynamodb/orders/ --prefix --rev $revision --count 3"])

UNDO = Program("undo of FLUSHALL", [
    "revision=$(kvctl -o json put motto kept | jq .revision)",
    "redis-cli -p 4703 flushall",
], [
    "kvctl -t 60s rollback --all --to $revision >/dev/null",
    "kvctl count --prefix page:",
    "redis-cli -p 4703 strlen page:1",
    "kvctl get motto",
])
# The revisions are left out: an import may raise them.
IMPORT = Program("import of a file of etcd", [
    """echo '{"header": {"cluster_id": 1, "revision": 50}, "count": 2, "kvs": [
        {"key": "YXBwL2E=", "value": "MQ=="}, {"key": "YXBwL2I=", "value": "Mg=="}]}' >etcd.json""",
    "kvctl import --format etcd etcd.json >/dev/null",
], [
    "kvctl watch --prefix app/ --rev 1 --count 2 | cut -f 2-",
])


# ---------------------------------------------------------------- a release's files


class Manual:
    """Unpacks the guide and the packages of a release, and compiles its examples."""

    def __init__(self, release, tree):
        self.release, self.tree, self.guide = release, tree, tree / "docs" / "guide"
        self.installed = released_build.build_once(release)
        self.has_packages = release != FIRST
        packages = ["client/python", "client/node", "proto", "LICENSE"] if self.has_packages else []
        released_build.take_source(release.commit, tree, "README.md", "docs/guide", *packages)
        self.programs = [*self.pages(), self.examples()]
        if self.has_packages:
            self.programs += [self.python(), self.node()]
        for since, name, text in [(TENTH, "keys of Redis", REDIS_KEYS),
                                  (TENTH, "messages of Redis", REDIS_MESSAGES),
                                  (ELEVENTH, "a DynamoDB table", TABLE)]:
            if release.machine_version >= since.machine_version:
                self.programs.append(in_two_parts(name, text))

    def pages(self):
        for page in filter(lambda page: page.exists(), map(self.guide.joinpath, PAGES)):
            text = "".join(block for block in blocks(page, "sh") if not SKIPPED_BLOCK.search(block))
            if page.name == "README.md":
                # Another page rolls app/ back. A shorter lease saves time.
                text = text.replace("app/", "readme/").replace("grant 5s", "grant 2s")
            yield in_two_parts(page.name, text)

    def examples(self):
        (library,) = (self.installed / "lib").iterdir()
        for name in EXAMPLES:
            subprocess.run(["cc", self.guide / "examples" / f"{name}.c", "-o", self.tree / name,
                            f"-I{self.installed}/include", library, f"-Wl,-rpath,{library.parent}",
                            "-pthread"], check=True)
        return Program("libkv", [], [f'"$TREE/{name}" $KVCTL_ENDPOINTS' for name in EXAMPLES])

    def python(self):
        subprocess.run(["sh", self.tree / "client/python/generate"], check=True)
        text = "".join(block for block in blocks(self.guide / "python.md", "python")
                       if "tls_context" not in block and "pytest" not in block)
        text = re.sub('"127.0.0.1:4700[^"]*"', 'os.environ["KVCTL_ENDPOINTS"]', text)
        (self.tree / "guide.py").write_text("import os\n" + text)
        (self.tree / "resume.py").write_text(RESUME_PY)
        return Program("python.md", [], ['"$PYTHON" "$TREE/guide.py"'])

    def node(self):
        package = self.tree / "client/node"
        node_package.link_modules(ROOT / "client/node", package)
        node_package.run(["node", "generate.js"], package)
        text = "".join(block for block in blocks(self.guide / "node.md", "js")
                       if "await startTestNode" not in block)
        for name, source in ("guide.mjs", text), ("resume.mjs", RESUME_JS):
            (package / name).write_text(source.replace("from 'kvd'", "from './lib/index.js'"))
        return Program("node.md", [], ['node "$TREE/client/node/guide.mjs"'])


# ---------------------------------------------------------------- running them


class Result(NamedTuple):
    command: str
    exit_code: int
    output: str


class Terminal:
    """Runs programs against one node. Each program keeps its folder and its variables."""

    def __init__(self, manual, node, kvctl=None):
        self.node, self.results = node, {}
        self.errors = node.cluster.directory / "errors"
        kvctl = kvctl or released_build.kvctl_of(manual.release)
        self.environment = {
            "PATH": f"{os.path.dirname(kvctl)}:{os.environ['PATH']}", "TREE": str(manual.tree),
            "KVCTL_ENDPOINTS": node.endpoint(), "KVD_ENDPOINTS": node.endpoint(),
            "PYTHON": sys.executable, "PYTHONPATH": str(manual.tree / "client/python"),
            "HOME": str(node.cluster.directory)}

    def run(self, name, commands):
        if not commands:
            return
        folder = self.node.cluster.directory / name
        folder.mkdir(exist_ok=True)
        script = "".join(f'{command}\necho "{MARK}$?"\n' for command in commands)
        script = re.sub(r"-p 47\d3", f"-h {HOST} -p {self.node.ports.get('redis')}", script)
        assert not re.search(r"[: ]47[012]\d\b", script), "a command names a port of deploy/up"
        script = f"set -a -o pipefail; touch saved; . ./saved\n{script}export -p >saved"
        with open(self.errors, "a") as errors:
            output = subprocess.run(["timeout", str(PATIENCE_S), "bash", "-c", script], cwd=folder,
                                    env=self.environment, stdin=subprocess.DEVNULL, stderr=errors,
                                    stdout=subprocess.PIPE, text=True, errors="replace").stdout
        ended = re.findall(rf"(.*?){MARK}(\d+)\n", output, re.DOTALL)
        ended += [("(it has not ended)", "-1")] * (len(commands) - len(ended))
        self.results.setdefault(name, []).extend(
            Result(command, int(code), without_chance(command, text))
            for command, (text, code) in zip(commands, ended))

    def run_first_parts(self, programs):
        for program in programs:
            self.run(program.name, program.first)

    def run_second_parts(self, programs):
        for program in programs:
            self.run(program.name, program.second)


def without_chance(command, output):
    """Replaces revisions, ids and times. The revisions of the cluster must have five digits."""
    if HAS_TIMES.match(command):
        return re.sub(r" +", " ", re.sub(r"(\d[\d.]*[a-z]*)+", "0", output))
    return re.sub(r"[0-9a-f]{12,}|\d{5,}(-\d+)?", "0", output)
