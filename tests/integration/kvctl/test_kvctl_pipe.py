"""kvctl pipe and kvctl shell < FILE: batches that behave as single commands do."""

import os
import pty
import re
import select
import signal
import subprocess
import time

import pytest

from fakeserver import FakeServer
from kvcluster import HOST, KVCTL, PATIENCE_S, kv, run_kvctl, suspend, wait_until


def as_bytes(text):
    return text.encode() if isinstance(text, str) else text


def start(cluster, *words, **streams):
    streams = {**dict.fromkeys(("stdin", "stdout", "stderr"), subprocess.PIPE), **streams}
    return subprocess.Popen([KVCTL, "-e", cluster.endpoints(), "-t", "60s", *words], **streams)


@pytest.fixture
def ctl(cluster):
    """Exit code, output, errors."""

    def call(*words, stdin=b""):
        with start(cluster, *words) as process:
            output, errors = process.communicate(as_bytes(stdin), 120)
        return process.returncode, output.decode(), errors.decode()

    assert call("del", "--all")[0] == 0
    return call


def resp(*commands):
    text = b""
    for words in commands:
        text += b"*%d\r\n" % len(words)
        text += b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in map(as_bytes, words))
    return text


def pushes(count):
    return "".join(f"rpush list {i}\n" for i in range(count))


def elements(ctl):
    return [int(word) for word in ctl("lrange", "list", "0", "-1")[1].split()]


def test_a_follower_forwards_a_thousand_writes_of_one_turn(cluster):
    follower = cluster.followers()[0]
    client = follower.client()
    follower.signal(signal.SIGSTOP)
    for _ in range(1000):
        client.send_request(put=kv.Put(key=b"k", value=b"v"), deadline_ms=20000)
    follower.signal(signal.SIGCONT)
    assert {client.receive().code for _ in range(1000)} == {kv.OK}
    client.close()


# ---------------------------------------------------------------- the shell

REVISION = re.compile("revision [0-9]+")
SCRIPT = ["put a 1", "put a 2", "put a 3 --if-absent", "hset a f v", f"put {'k' * 50000} v",
          "incr n", "incr n", "get a", "get none", "exists n none", "get n", "incrby n many",
          "rpush l x y", "lpop l", "getset a 4", "nonsense", "ls", "del a", "get a", "llen l"]


def test_a_script_prints_what_its_commands_print_one_by_one(cluster, ctl, tmp_path):
    singles = [ctl(*line.split()) for line in SCRIPT]
    ctl("del", "--all")
    (tmp_path / "script").write_text("\n".join(SCRIPT))
    with open(tmp_path / "script") as script, \
            start(cluster, "shell", stdin=script, text=True) as process:
        output, errors = process.communicate(timeout=120)
    assert REVISION.sub("", output) == REVISION.sub("", "".join(single[1] for single in singles))
    messages = [line for line in errors.splitlines() if not line.startswith("kvctl shell:")]
    assert messages == "".join(single[2] for single in singles).splitlines()
    assert process.returncode == [single[0] for single in singles if single[0]][-1]
    named = [int(number) for number in re.findall("kvctl shell: line ([0-9]+) failed", errors)]
    assert named == [number for number, single in enumerate(singles, 1) if single[2]]
    assert errors.endswith(f"{len(SCRIPT) - len(named)} done, {len(named)} failed\n")


def test_each_write_has_a_revision_of_its_own(ctl):
    output = ctl("-o", "json", "shell", stdin="put k v\n" * 100)[1]
    revisions = [int(number) for number in re.findall('"revision":([0-9]+)', output)]
    assert revisions == list(range(revisions[0], revisions[0] + 100))


def test_a_line_is_answered_before_the_next_is_written(cluster, ctl):
    with start(cluster, "shell") as process:
        for expected in (b"1\n", b"2\n"):
            process.stdin.write(b"incr n\n")
            process.stdin.flush()
            assert select.select([process.stdout], [], [], PATIENCE_S)[0]
            assert process.stdout.readline() == expected


def test_reads_whose_replies_exceed_a_batch_are_all_answered(ctl):
    value = "v" * 900000
    output = ctl("shell", stdin=f"put k {value}\n" + "get k\n" * 12)[1]
    assert output.splitlines()[1:] == [value] * 12


def test_writes_stay_in_order_around_those_that_a_node_refuses(ctl):
    """Such a write never reaches the session, so those after it are sent again."""
    lines = [f"put {'k' * 50000} v" if i % 50 == 7 else f"rpush list {i}" for i in range(300)]
    code, output, errors = ctl("pipe", stdin="\n".join(lines))
    assert (code, output) == (4, "294 done, 6 failed\n")
    named = re.findall("^line ([0-9]+): kvctl put: TOO_LARGE", errors, re.M)
    assert named == [str(i) for i in range(8, 300, 50)]
    assert elements(ctl) == [i for i in range(300) if i % 50 != 7]


def test_each_write_is_done_once_and_in_order_when_the_leader_dies(cluster, ctl, tmp_path):
    count = 20000
    (tmp_path / "script").write_text(pushes(count))
    leader = cluster.leader()
    with open(tmp_path / "script") as script, start(cluster, "shell", stdin=script) as process:
        # The output fills its pipe, so the script cannot end before it is read.
        first = os.read(process.stdout.fileno(), 1)
        leader.kill()
        output, errors = process.communicate(timeout=120)
    leader.start()
    cluster.wait_serving()
    assert (process.returncode, errors) == (0, b"")
    assert (first + output).split() == [b"%d" % (i + 1) for i in range(count)]
    assert elements(ctl) == list(range(count))


class Unsteady(FakeServer):
    """Has sessions. It refuses the first try of write 2, and loses the first answer to write 4."""

    def __init__(self):
        super().__init__(self.write)
        self.is_ordered = False
        self.troubles = {b"2": kv.BUSY, b"4": kv.OUTCOME_UNKNOWN}
        self.done = {}

    def _reply(self, request):
        self.is_ordered |= request.session_open.ordered
        return super()._reply(request)

    def write(self, request):
        stamp, value = request.session, request.put.value
        if self.is_ordered and stamp.sequence - 1 not in (stamp.acknowledged_through, *self.done):
            return kv.Reply(code=kv.BUSY)
        code = self.troubles.pop(value, kv.OK)
        if code != kv.BUSY:
            self.done.setdefault(stamp.sequence, value)
        return kv.Reply(code=code) if code else kv.Reply(put=kv.PutResult())


def test_a_write_that_is_sent_again_is_not_overtaken_or_repeated():
    with Unsteady() as server:
        result = subprocess.run([KVCTL, "-e", f"{HOST}:{server.port}", "-t", "60s", "pipe"],
                                input=b"".join(b"put k %d\n" % i for i in range(1, 7)),
                                capture_output=True, timeout=120)
    assert (result.returncode, result.stdout) == (0, b"6 done, 0 failed\n")
    assert list(server.done.values()) == [b"1", b"2", b"3", b"4", b"5", b"6"]


# ---------------------------------------------------------------- pipe

def test_pipe_takes_the_protocol_of_redis(ctl):
    text = resp(["SET", "k", b"a\r\n\0"], ["HSET", "k", "f", "v"], ["SET", "t", "v", "EX", "1000"],
                ["NOSUCH"], ["MULTI"], ["INCR", "n"], ["LPUSH", "n", "x"], ["EXEC"],
                ["SET", "t", "w", "NX"], ["CONFIG", "GET", "*"], ["SELECT", "1"],
                ["SET", "k", "other"], ["FLUSHDB"], ["WATCH", "k"], ["PING"])
    code, output, errors = ctl("pipe", stdin=text)
    assert (code, output) == (1, "11 done, 4 failed\n")
    wrong_type = "WRONGTYPE Operation against a key holding the wrong kind of value"
    assert errors.splitlines() == [
        f"line 9: hset: {wrong_type}",
        "line 29: ERR unknown command 'NOSUCH', with args beginning with: ",
        f"line 47: exec: {wrong_type}",
        "line 59: config: pipe takes commands about data: use redis-cli for this one"]
    assert ctl("get", "k", "-o", "value")[1] == "a\r\n\0"
    assert ctl("shell", stdin="get n\nget t\ncount")[1] == "1\nv\n3\n"


@pytest.mark.parametrize("words, text, value", [
    ([], '\ufeff# users\r\n\r\nSET k "@a\\tb"\r\n', "@a\tb"),
    (["--format", "redis"], "set k @a", "@a"),
    ([], "# users\nput k @@a", "@a"),
    (["--format", "kvctl"], "SET k @@a", "@a")])
def test_the_first_command_or_an_option_decides_the_format(ctl, words, text, value):
    assert ctl("pipe", "-o", "json", *words, stdin=text) == (0, '{"done":1,"failed":0}\n', "")
    assert ctl("get", "k", "-o", "value")[1] == value


@pytest.mark.parametrize("rest, reason", [
    ("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$4\r\ncafé\r\n", "does not have the length"),
    ("*3\n$3\nSET\n$1\nk\n$1\nv\n", "each line must end with \\r\\n"),
    ("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$9\r\nv", "the input ends within this command"),
    ("MULTI\r\nSET k v\r\n", "this MULTI has no EXEC")])
def test_broken_input_stops_pipe_and_writes_nothing_of_it(ctl, rest, reason):
    code, _, errors = ctl("pipe", stdin=resp(["SET", "before", "v"]) + rest.encode())
    assert code == 1 and errors.startswith("line 8: ") and reason in errors
    assert errors.endswith("the input from line 8 on was not run\n")
    assert ctl("ls")[1] == "before\n"


@pytest.mark.parametrize("text", ["del a\rdel b\r", "DEL a\rDEL b\r"])
def test_lines_that_end_with_a_carriage_return_are_not_one_command(ctl, text):
    code, output, errors = ctl("pipe", stdin=text)
    assert (code, output) == (1, "0 done, 1 failed\n") and "carriage return" in errors


def test_pipe_stops_without_a_cluster():
    result = run_kvctl("127.0.0.1:1", "-t", "200ms", "pipe", stdin=pushes(3000))
    assert (result.returncode, result.stdout) == (3, "0 done, 1 failed\n")
    assert result.stderr.endswith("the input from line 2 on was not run\n")


def test_pipe_shows_its_progress_and_how_far_it_got(cluster, ctl, tmp_path):
    (tmp_path / "script").write_text(pushes(1000000))
    main, terminal = pty.openpty()
    shown = ""

    def shows(pattern):
        nonlocal shown
        if select.select([main], [], [], 0)[0]:
            shown += os.read(main, 65536).decode()
        return re.search(pattern, shown)

    with open(tmp_path / "script") as script, \
            start(cluster, "pipe", stdin=script, stderr=terminal) as process:
        wait_until(lambda: ctl("exists", "list")[0] == 0, "the first batch")
        suspend(process)
        since = time.monotonic()
        wait_until(lambda: time.monotonic() > since + 1, "the second after which it is shown")
        process.send_signal(signal.SIGCONT)
        progress = r"commands run \([0-9]+ %\), [0-9.]+ commands/s, [0-9hms]+ left"
        wait_until(lambda: shows(progress), "progress")
        process.send_signal(signal.SIGINT)
        line = int(wait_until(lambda: shows("from line ([0-9]+) on was not run"), "its line")[1])
        summary = re.fullmatch(b"([0-9]+) done, ([0-9]+) failed\n", process.stdout.read())
        done, failed = map(int, summary.groups())
    os.close(main)
    os.close(terminal)
    assert process.returncode == 130 and done + failed == line - 1
    assert done <= int(ctl("llen", "list")[1]) < line
