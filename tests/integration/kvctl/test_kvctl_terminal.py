"""kvctl at a terminal, typed into a shell as a person would: ctrl-C, ctrl-Z, pipelines, scripts."""

import fcntl
import os
import pathlib
import shlex
import signal
import subprocess
import time

import pytest

from kvcluster import KVCTL, PATIENCE_S, wait_until
from kvctl_process import Staying, run
from terminal import Terminal


@pytest.fixture
def terminal(endpoints, tmp_path):
    with Terminal(endpoints, tmp_path) as terminal:
        terminal.shows("READY> ")
        yield terminal


COMMANDS = {
    "run": "kvctl run --prefix typed/ --",
    "lock": "kvctl lock typed --",
    "elect": "kvctl elect typed me --",
}


@pytest.mark.parametrize("words", COMMANDS.values(), ids=COMMANDS)
def test_ctrl_c_ctrl_z_and_the_keyboard(terminal, words):
    terminal.type(f"{words} sh -c 'echo up; exec cat'")
    terminal.shows("up\n")
    terminal.press("first\n")
    terminal.shows("first\nfirst\n")
    terminal.press("\x1a")
    terminal.shows("Stopped.*\n(.*\n)*READY> ")
    terminal.type("fg")
    terminal.shows("kvctl .*\n")
    terminal.press("second\n")
    terminal.shows("second\nsecond\n")
    terminal.press("\x03")
    terminal.shows("READY> ")
    terminal.type("echo code $?")
    terminal.shows("code 130\n")
    # The terminal is the shell's again, and nothing is left.
    terminal.type("jobs; kvctl lock typed --try -- echo free")
    assert "Stopped" not in terminal.shows("free\n")


def test_ctrl_c_after_a_restart(terminal, endpoints):
    """The command that was started anew has the terminal, too."""
    terminal.type("kvctl run --prefix anew/ --debounce 1ms -- "
                  "sh -c 'echo \"value $X\"; exec sleep 1000'")
    terminal.shows("value \n")
    run(endpoints, "put", "anew/x", "new")
    terminal.shows("value new\n")
    terminal.press("\x03")
    terminal.shows("READY> ")
    terminal.type("echo code $?")
    terminal.shows("code 130\n")


def test_a_program_that_goes_on_after_ctrl_c(terminal, endpoints):
    terminal.type("kvctl lock stays -- "
                  "sh -c 'trap \"echo heard\" INT; echo up; until read x; do :; done; echo got $x'")
    terminal.shows("up\n")
    terminal.press("\x03")
    # Once: the terminal has sent it already.
    terminal.shows("heard\n")
    assert run(endpoints, "lock", "stays", "--try", "--", "true", code=2) == ""
    terminal.press("word\n")
    assert "heard" not in terminal.shows("got word\n")


def test_lock_is_kept_while_it_is_stopped(terminal, endpoints):
    """For longer than its lease would live."""
    terminal.type("kvctl lock paused --ttl 2s -- sh -c 'echo up; read x; echo got $x'")
    terminal.shows("up\n")
    terminal.press("\x1a")
    terminal.shows("the lock is kept\n(.*\n)*.*READY> ")
    until_s = time.monotonic() + 3
    while time.monotonic() < until_s:
        run(endpoints, "lock", "paused", "--timeout", "300ms", "--", "true", code=2)
    terminal.type("fg")
    terminal.shows("kvctl .*\n")
    terminal.press("word\n")
    terminal.shows("got word\n")
    terminal.type("echo code $?")
    terminal.shows("code 0\n")


def test_lock_without_a_command_is_kept_while_it_is_stopped(terminal, endpoints):
    terminal.type("kvctl lock idle --ttl 2s")
    terminal.shows("[0-9]+\n")
    terminal.press("\x1a")
    terminal.shows("the lock is kept\n(.*\n)*.*READY> ")
    run(endpoints, "lock", "idle", "--timeout", "3s", "--", "true", code=2)
    terminal.type("fg")
    terminal.shows("kvctl .*\n")
    run(endpoints, "lock", "idle", "--timeout", "3s", "--", "true", code=2)
    terminal.press("\x03")
    terminal.shows("READY> ")
    run(endpoints, "lock", "idle", "--try", "--", "true")


def queue_length(endpoints, name):
    return run(endpoints, "range", "--prefix", f"{name}/").count("\n")


def test_a_waiter_that_was_stopped_waits_on(terminal, endpoints, tmp_path):
    with Staying(endpoints, tmp_path, "lock", "waited") as holder:
        holder.wait_lines(1)
        terminal.type("kvctl lock waited --ttl 1s --timeout 60s -- echo mine")
        wait_until(lambda: queue_length(endpoints, "waited") == 2, "it waits")
        terminal.press("\x1a")
        terminal.shows("READY> ")
        wait_until(lambda: queue_length(endpoints, "waited") == 1, "its lease ended")
        terminal.type("fg")
        terminal.shows("and waits at the end\n")
        holder.end()
        terminal.shows("mine\n")


def test_ctrl_z_between_two_runs_of_a_command(terminal):
    terminal.type("kvctl run --prefix ends/ --restart-on-exit -- false")
    terminal.shows("started again in 2000 ms\n")
    terminal.press("\x1a")
    terminal.shows("Stopped.*\n(.*\n)*READY> ")
    terminal.type("fg")
    terminal.shows("started again in 4000 ms\n")
    terminal.press("\x03")
    terminal.shows("READY> ")
    terminal.type("echo code $?")
    terminal.shows("code 130\n")


def test_ctrl_z_while_the_token_is_printed(endpoints, tmp_path):
    """Here into a pipe that is full: the lock is taken, and not yet looked after."""
    out, into = os.pipe()
    filled = os.write(into, bytes(fcntl.fcntl(into, fcntl.F_GETPIPE_SZ)))
    with open(tmp_path / "said", "w+") as said:
        holder = subprocess.Popen([KVCTL, "-e", endpoints, "lock", "printed", "--ttl", "1s"],
                                  stdout=into, stderr=said, process_group=0)
        os.close(into)
        try:
            where = pathlib.Path(f"/proc/{holder.pid}/wchan")
            wait_until(lambda: "pipe" in where.read_text(), "it prints")
            holder.send_signal(signal.SIGTSTP)
            while filled > 0:
                filled -= len(os.read(out, filled))
            wait_until(lambda: "the lock is kept" in (tmp_path / "said").read_text(), "it stops")
            run(endpoints, "lock", "printed", "--timeout", "3s", "--", "true", code=2)
            holder.send_signal(signal.SIGCONT)
            holder.send_signal(signal.SIGINT)
            assert holder.wait(PATIENCE_S) == 128 + signal.SIGINT
        finally:
            holder.kill()
            holder.wait()
            os.close(out)


WITHOUT_SHELL = {
    **{name: f"{words} sh -c 'echo up; exec cat'" for name, words in COMMANDS.items()},
    "watch": "kvctl watch first --rev 1 --exec 'echo up; exec cat </dev/tty'",
    "in a script": "sh -c 'kvctl lock typed -- sh -c \"echo up; exec cat\"; exit $?'",
}


@pytest.mark.parametrize("line", WITHOUT_SHELL.values(), ids=WITHOUT_SHELL)
def test_ctrl_z_without_a_shell(endpoints, tmp_path, line):
    """`ssh -t host kvctl ...`: nobody would continue what it stops."""
    run(endpoints, "put", "first", "x")
    with Terminal(endpoints, tmp_path, *shlex.split(line)) as alone:
        alone.shows("up\n")
        alone.press("\x1a")
        alone.press("word\n")
        alone.shows("word\nword\n")
        alone.press("\x03")
        alone.ends()


@pytest.mark.parametrize(
    "line", ["kvctl lock alone", "kvctl elect alone me", "sh -c 'kvctl lock alone; exit $?'"])
def test_ctrl_z_without_a_shell_or_a_command(endpoints, tmp_path, line):
    with Terminal(endpoints, tmp_path, *shlex.split(line)) as alone:
        alone.shows("[0-9]+\n")
        alone.press("\x1a")
        run(endpoints, "lock", "alone", "--timeout", "1s", "--", "true", code=2)
        alone.press("\x03")
        alone.ends()


def test_background_and_foreground(terminal, endpoints):
    terminal.type("kvctl lock job -- sh -c 'echo up; read x; echo got $x' & "
                  "until jobs | grep -q Stopped; do sleep 0.05; done; echo waits")
    terminal.shows("waits\n")
    terminal.type("fg")
    terminal.shows("kvctl .*\n")
    terminal.press("word\n")
    terminal.shows("got word\nREADY> ")
    run(endpoints, "lock", "job", "--try", "--", "true")


def test_pipelines(terminal):
    """What stands beside kvctl may read the keyboard as well (a pager)."""
    terminal.type("kvctl lock pipe -- echo text | sh -c 'cat; read x </dev/tty; echo pager $x'")
    terminal.shows("text\n")
    terminal.press("q\n")
    terminal.shows("pager q\n")
    terminal.type("echo in | kvctl lock pipe -- sh -c 'cat; read x </dev/tty; echo password $x'")
    terminal.shows("in\n")
    terminal.press("secret\n")
    terminal.shows("password secret\n")


def test_ctrl_c_ends_a_script(terminal, endpoints, tmp_path):
    """And not one of its commands alone."""
    (tmp_path / "script").write_text(
        f"for i in 1 2 3; do {KVCTL} lock looped -- sh -c \"echo up $i; exec sleep 1000\"; done\n")
    terminal.type("bash script")
    terminal.shows("up 1\n")
    terminal.press("\x03")
    assert "up 2" not in terminal.shows("READY> ")
    assert run(endpoints, "lock", "looped", "--try", "--", "echo", "free") == "free\n"


def test_the_terminal_goes_away(terminal, endpoints):
    terminal.type("kvctl lock gone -- sh -c 'echo up; exec sleep 1000'")
    terminal.shows("up\n")
    os.kill(terminal.pid, signal.SIGHUP)
    wait_until(lambda: queue_length(endpoints, "gone") == 0, "the lock is given up")


def test_the_terminal_of_kvctl_alone_goes_away(endpoints, tmp_path):
    """Only kvctl is told, and its command hears of it."""
    script = "trap 'echo heard >heard; exit' HUP; echo up; while :; do sleep 0.05; done"
    command = ["kvctl", "lock", "gone", "--", "sh", "-c", script]
    with Terminal(endpoints, tmp_path, *command) as alone:
        alone.shows("up\n")
        alone.hang_up()
        wait_until(lambda: queue_length(endpoints, "gone") == 0, "the lock is given up")
        assert (tmp_path / "heard").exists()
