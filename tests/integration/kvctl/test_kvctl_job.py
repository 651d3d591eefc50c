"""What a command of kvctl leaves running, and its signals: lock, elect, run, watch --exec."""

import json
import os
import signal
import subprocess
import sys

import pytest

from kvcluster import HOST, KVCTL, KVD, PATIENCE_S, run_kvctl, wait_until
from kvctl_process import Staying, run


def is_there(pid):
    try:
        with open(f"/proc/{pid}/stat", encoding="utf-8") as stat:
            return stat.read().rsplit(")", 1)[1].split()[0] != "Z"
    except FileNotFoundError:
        return False


# Each writes its number to $PIDS and goes on for ever; the command ends, or waits for a signal.
LEFT = {
    "ignores TERM": "(trap '' TERM; exec sh -c 'echo $$ >>$PIDS; exec sleep 1000') &",
    "session of its own": "setsid sh -c 'echo $$ >>$PIDS; exec sleep 1000' &",
    "orphan": "(sh -c 'echo $$ >>$PIDS; exec sleep 1000' &)",
    "orphan in a session of its own that ignores TERM":
        "(setsid sh -c 'trap \"\" TERM; echo $$ >>$PIDS; exec sleep 1000' &)",
}


@pytest.mark.parametrize("ends", [False, True], ids=["told to end", "ends by itself"])
@pytest.mark.parametrize("left", LEFT)
def test_lock_passes_on_when_all_has_ended(endpoints, tmp_path, left, ends):
    pids = tmp_path / "pids"
    script = (f"{LEFT[left]}\nwhile ! [ -s $PIDS ]; do sleep 0.01; done; echo up; "
              f"{'' if ends else 'sleep 1000 & wait'}")
    with Staying(endpoints, tmp_path, "lock", "left", "--grace", "300ms", "--", "sh", "-c", script,
                 env={"PIDS": str(pids)}) as holder:
        holder.wait_lines(1)
        if not ends:
            holder.process.send_signal(signal.SIGTERM)
        pid = int(pids.read_text())
        # The next one looks at the first thing it does.
        run(endpoints, "lock", "left", "--", "sh", "-c",
            f"! test -e /proc/{pid} || grep '^State:.Z' /proc/{pid}/status")
        assert holder.wait() == (0 if ends else 128 + signal.SIGTERM)
        assert ("is killed" in holder.errors()) == ("TERM" in left)


def test_what_is_left_may_finish(endpoints, tmp_path):
    """As `> >(tee log)` of bash has to."""
    script = f"(sleep 0.3; echo late >{tmp_path}/log) & exit 5"
    run(endpoints, "lock", "finish", "--", "sh", "-c", script, code=5)
    assert (tmp_path / "log").read_text() == "late\n"


def test_children_from_before_are_left_alone(endpoints, tmp_path):
    """An entry point often starts a helper, and then becomes kvctl."""
    script = (f"sleep 1000 & echo $! >{tmp_path}/helper; "
              f"exec {KVCTL} -e {endpoints} lock helper -- sh -c '(sleep 0.1 &); exit 4'")
    assert subprocess.run(["sh", "-c", script], timeout=PATIENCE_S, check=False,
                          stdout=subprocess.DEVNULL).returncode == 4
    helper = int((tmp_path / "helper").read_text())
    assert is_there(helper)
    os.kill(helper, signal.SIGKILL)


def test_run_starts_anew_when_all_has_ended(endpoints, tmp_path):
    out = tmp_path / "out"
    script = ("[ -s $OUT ] && kill -0 $(tail -n 1 $OUT) 2>/dev/null && echo overlap >>$OUT; "
              "setsid sh -c 'trap \"\" TERM; echo $$ >>$OUT; exec sleep 1000' & exec sleep 1000")
    with Staying(endpoints, tmp_path, "run", "--prefix", "rest/", "--grace", "200ms",
                 "--debounce", "1ms", "--", "sh", "-c", script, env={"OUT": str(out)}) as service:
        wait_until(lambda: out.exists() and out.read_text().count("\n") == 1, "it runs")
        run(endpoints, "put", "rest/x", "1")
        wait_until(lambda: out.read_text().count("\n") >= 2, "it runs again")
        assert service.end(signal.SIGTERM) == 128 + signal.SIGTERM
        pids = out.read_text().split()
        assert "overlap" not in pids and not any(is_there(pid) for pid in pids)


def test_run_leaves_a_daemon(endpoints, tmp_path):
    """`run` is no lock: what a command has started as a service outlives it."""
    run(endpoints, "run", "--prefix", "none/", "--", "sh", "-c",
        f"setsid sleep 1000 >/dev/null 2>&1 & echo $! >{tmp_path}/pid")
    pid = int((tmp_path / "pid").read_text())
    assert is_there(pid)
    os.kill(pid, signal.SIGKILL)


COMMANDS = {
    "lock": ("lock", "signals"),
    "elect": ("elect", "signals", "me"),
    "run": ("run", "--prefix", "signals/"),
}


@pytest.mark.parametrize("words", COMMANDS.values(), ids=COMMANDS)
def test_signals_go_to_the_command(endpoints, tmp_path, words):
    names = ("HUP", "INT", "QUIT", "USR1", "USR2", "WINCH", "ALRM", "TERM")
    script = "".join(f"trap 'echo {name}' {name}; " for name in names) + "echo up; "
    script += "while :; do sleep 0.01; done"
    with Staying(endpoints, tmp_path, *words, "--grace", "1s", "--", "sh", "-c", script) as holder:
        for i, name in enumerate(names):
            holder.wait_lines(i + 1)
            holder.process.send_signal(getattr(signal, f"SIG{name}"))
        assert holder.wait() == 128 + signal.SIGKILL
        assert holder.lines() == ["up", *names]


@pytest.mark.parametrize("name", ["USR1", "HUP", "QUIT", "ALRM", "INT"])
def test_no_signal_leaves_a_lock_taken(endpoints, tmp_path, name):
    """While it waits, while it holds without a command, and with one that dies of the signal."""
    number = getattr(signal, f"SIG{name}")
    with Staying(endpoints, tmp_path, "lock", "taken") as holder:
        holder.wait_lines(1)
        with Staying(endpoints, tmp_path, "lock", "taken", "--", "true") as waiter:
            wait_until(lambda: run(endpoints, "range", "--prefix", "taken/").count("\n") == 2,
                       "both are there")
            assert waiter.end(number) == 128 + number
        assert holder.end(number) == 128 + number
    with Staying(endpoints, tmp_path, "lock", "taken", "--", "sh", "-c",
                 "echo up; exec sleep 1000") as holder:
        holder.wait_lines(1)
        assert holder.end(number) == 128 + number
    assert run(endpoints, "range", "--prefix", "taken/") == ""


def test_nohup(endpoints, tmp_path):
    """What kvctl was told to ignore, its command ignores."""
    for words in COMMANDS.values():
        out = tmp_path / f"nohup-{words[0]}"
        with open(out, "w", encoding="utf-8") as file:
            process = subprocess.Popen(
                ["nohup", KVCTL, "-e", endpoints, *words, "--",
                 "sh", "-c", "echo up; read x; echo $x"],
                stdin=subprocess.PIPE, stdout=file, stderr=subprocess.DEVNULL)
        wait_until(lambda path=out: path.read_text() == "up\n", "it runs")
        process.send_signal(signal.SIGHUP)
        process.communicate(b"word\n", timeout=PATIENCE_S)
        assert process.returncode == 0 and out.read_text() == "up\nword\n"


def test_a_script_that_ends_its_group(endpoints, tmp_path):
    """`trap 'kill 0' EXIT` is for what the script started."""
    script = "trap 'trap \"\" TERM; kill 0' EXIT; sleep 1000 & exit 3"
    run(endpoints, "lock", "group", "--", "sh", "-c", script, code=3)


def test_exec_of_a_watch_gets_the_signal(endpoints, tmp_path):
    with Staying(endpoints, tmp_path, "watch", "told", "--rev", "1", "--exec",
                 "echo up; exec sleep 1000") as watch:
        run(endpoints, "put", "told", "x")
        watch.wait_lines(1)
        assert watch.end(signal.SIGTERM) == 128 + signal.SIGTERM


@pytest.mark.parametrize("watches", [(), ("--watch",)], ids=["once", "--watch"])
@pytest.mark.parametrize("option", ["--check", "--exec"])
def test_commands_of_render_get_the_signal(endpoints, tmp_path, option, watches):
    """They end first, and the new file that was not checked is not left behind."""
    (tmp_path / "template").write_text("text")
    target = tmp_path / "made" / "file"
    target.parent.mkdir()
    script = f"trap 'echo heard; exit 5' TERM; echo up; sleep 1000 & wait #{option}"
    with Staying(endpoints, tmp_path, "render", str(tmp_path / "template"), str(target), *watches,
                 option, script) as render:
        render.wait_lines(1)
        assert render.end(signal.SIGTERM) == 128 + signal.SIGTERM
        assert render.lines() == ["up", "heard"]
    assert [path.name for path in target.parent.iterdir()] == ["file"] * (option == "--exec")


@pytest.mark.parametrize("closed", ["<&-", ">&-", "2>&-", "<&- >&- 2>&-"])
def test_closed_standard_streams(endpoints, closed):
    """A socket must not get the number of one of them."""
    name = f"closed{closed}"
    run(endpoints, "counter", name, "0")
    script = f"\"$KVCTL\" incr \"$NAME\" {closed} && \"$KVCTL\" lock \"$NAME\" -- true {closed}"
    subprocess.run(
        ["sh", "-c", script], timeout=PATIENCE_S, stdout=subprocess.DEVNULL, check=True,
        env={**os.environ, "KVCTL": KVCTL, "KVCTL_ENDPOINTS": endpoints, "NAME": name})
    assert run(endpoints, "counter", name) == "1\n"


def test_server_with_closed_standard_streams(tmp_path):
    """Neither a socket nor a file of data is one of them: what is said there would go into it."""
    kvd = KVD
    script = (f"exec \"$0\" --data-dir {tmp_path}/data --client-listen {HOST}:0 "
              f"--peer-listen {HOST}:0 --http-listen {HOST}:0 "
              f"--ports-file {tmp_path}/ports <&- >&- 2>&-")
    server = subprocess.Popen(["sh", "-c", script, kvd])
    try:
        wait_until((tmp_path / "ports").exists, "it serves")
        files = [os.readlink(f"/proc/{server.pid}/fd/{fd}") for fd in range(3)]
        assert files == ["/dev/null"] * 3
    finally:
        server.terminate()
        assert server.wait(PATIENCE_S) == 0


def test_as_process_1(endpoints, tmp_path):
    """Of a container: signals come, and what was orphaned leaves no zombies."""
    unshare = ["unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
    if os.geteuid() != 0:
        unshare.insert(1, "-r")
    zombies = ("for i in 1 2 3; do (true &); done; sleep 0.1; "
               "grep -l '^State:.Z' /proc/[0-9]*/status; echo up; exec sleep 1000")
    with open(tmp_path / "out", "w+", encoding="utf-8") as out:
        process = subprocess.Popen(
            [*unshare, KVCTL, "-e", endpoints, "run", "--prefix", "one/", "--",
             "sh", "-c", zombies],
            stdout=out, stderr=sys.stderr, stdin=subprocess.DEVNULL)
        wait_until(lambda: "up" in (tmp_path / "out").read_text(), "it runs")
        assert (tmp_path / "out").read_text() == "up\n"
        path = f"/proc/{process.pid}/task/{process.pid}/children"
        with open(path, encoding="utf-8") as children:
            os.kill(int(children.read()), signal.SIGTERM)
        assert process.wait(PATIENCE_S) == 128 + signal.SIGTERM


# ---------------------------------------------------------------- watch --exec


def test_value_of_each_type(endpoints):
    """Also where this runs for an event itself."""
    script = ("counter v 41; incr v; put v text; put v ''; del v; hset v f 1 g 2; del v; "
              "rpush v a b c; del v; sadd v a; del v; zadd v 1 a; del v")
    revision = json.loads(run(endpoints, "-o", "json", "put", "mark", "x"))["revision"]
    for line in script.split(";"):
        words = ["" if word == "''" else word for word in line.split()]
        run(endpoints, *words)
    show = ('echo "$KV_EVENT_KIND/$KV_EVENT_TYPE/${KV_EVENT_VALUE-none}/$KV_EVENT_VALUE_ELEMENTS/'
            '$KV_EVENT_PREVIOUS"')
    result = run_kvctl(endpoints, "watch", "v", "--rev", str(revision), "--prev", "--count", "13",
                       "--exec", show,
                       env={**os.environ, "KV_EVENT_VALUE": "stale", "KV_EVENT_TYPE": "stale"},
                       check=True)
    assert result.stdout.split() == [
        "put/counter/41//", "put/counter/42//41", "put/string/text//42", "put/string///text",
        "delete//none//", "put/hash/none/2/", "delete//none//", "put/list/none/3/",
        "delete//none//", "put/set/none/1/", "delete//none//", "put/zset/none/1/", "delete//none//"]


def test_binary_value(endpoints, tmp_path):
    (tmp_path / "value").write_bytes(b"a\0b")
    with open(tmp_path / "value", "rb") as value:
        subprocess.run([KVCTL, "-e", endpoints, "put", "binary", "-"], stdin=value, check=True,
                       stdout=subprocess.DEVNULL)
    show = ('echo "${KV_EVENT_VALUE-none} '
            '$(echo "$KV_EVENT_VALUE_BASE64" | base64 -d | od -An -tx1)"')
    seen = run(endpoints, "watch", "binary", "--rev", "1", "--count", "1", "--exec", show)
    assert seen == "none  61 00 62\n"


def test_value_of_a_counter(endpoints):
    run(endpoints, "counter", "plain", "7")
    assert run(endpoints, "-o", "value", "watch", "plain", "--rev", "1", "--count", "1") == "7\n"
    assert run(endpoints, "-o", "value", "range", "--prefix", "plain") == "7\n"
