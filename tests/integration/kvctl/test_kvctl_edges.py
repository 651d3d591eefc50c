"""kvctl at the edges of its input and output: no byte is lost without a message."""

import os
import subprocess

import pytest

from kvcluster import KVCTL, MIB


def endpoint(server):
    return f"127.0.0.1:{server.client_port}"


@pytest.fixture
def ctl(server):
    """Exit code, output, errors."""

    def call(*words, stdin=b"", cwd=None):
        result = subprocess.run([KVCTL, "-e", endpoint(server), *words], input=stdin, cwd=cwd,
                                capture_output=True, timeout=60,
                                env={**os.environ, "KVCTL_HISTORY": ""})
        return result.returncode, result.stdout, result.stderr.decode()

    assert call("del", "--all")[0] == 0
    return call


# ---------------------------------------------------------------- values

def test_a_transaction_prints_whole_values(ctl):
    ctl("put", "k", "-", stdin=b"a\0b\n\0")
    assert ctl("txn", "-o", "value", stdin=b"get k\nstrlen k\n") == (0, b"a\0b\n\x005\n", "")


@pytest.mark.parametrize("words", [("rpush", "k", "-", "-"), ("hset", "k", "a", "-", "b", "-"),
                                   ("linsert", "k", "before", "-", "-")])
def test_standard_input_is_one_value(ctl, words):
    """The second one would be empty."""
    code, output, errors = ctl(*words, stdin=b"text")
    assert (code, output) == (1, b"") and "standard input" in errors
    assert ctl("type", "k")[1] == b"none\n"


def test_values_that_are_no_file(ctl, tmp_path):
    code, _, errors = ctl("put", "k", "@ada", cwd=tmp_path)
    assert code == 6 and "file ada: No such file" in errors and "@@ada" in errors
    code, _, errors = ctl("put", "k", "@", cwd=tmp_path)
    assert code == 6 and "@@" in errors


def test_values_that_are_too_large_together(ctl, tmp_path):
    """A refusal, which does not end a shell."""
    with open(tmp_path / "large", "wb") as file:
        file.truncate(7 * MIB)
    words = ["rpush", "k", *[f"@{tmp_path / 'large'}"] * 12]
    code, output, errors = ctl(*words)
    assert (code, output) == (4, b"") and f"{16 * MIB} bytes" in errors
    code, output, errors = ctl("shell", stdin=f"{' '.join(words)}\nput k after\n".encode())
    assert code == 4 and output.startswith(b"OK") and errors.count("\n") == 1


@pytest.mark.parametrize("words", [("history", "k", "--desc", "--limit", "1"),
                                   ("put", "k", "text", "--prev")])
def test_value_of_a_counter(ctl, words):
    ctl("incrby", "k", "42")
    assert ctl("-o", "value", *words)[:2] == (0, b"42\n" if words[0] == "history" else b"42")


def test_what_has_no_effect_is_told(ctl):
    assert ctl("txn", stdin=b"# nothing\n")[::2] == (0, "kvctl txn: the transaction is empty\n")
    code, output, errors = ctl("render", "-", "-", "--exec", "true", stdin=b"text")
    assert (code, output) == (0, b"text") and "--exec are ignored" in errors


# ---------------------------------------------------------------- lines of a shell

def test_shell_refuses_a_zero_byte(ctl):
    code, output, errors = ctl("shell", stdin=b"put k abc\0def\nexists k\n")
    assert code == 2 and output == b"k\tno\n" and "line 1" in errors and "zero byte" in errors


def test_shell_tells_of_lines_that_a_comment_hides(ctl):
    """As old editors end them."""
    code, output, errors = ctl("shell", stdin=b"# commands\rput k v\rget k\r")
    assert (code, output) == (1, b"") and "carriage return" in errors
    assert ctl("shell", stdin=b"# commands\r\nput k v\r\n")[0] == 0


def test_shell_without_readable_input(server, tmp_path):
    folder = os.open(tmp_path, os.O_RDONLY)
    result = subprocess.run([KVCTL, "-e", endpoint(server), "shell"], stdin=folder,
                            capture_output=True, timeout=60)
    os.close(folder)
    assert result.returncode == 6 and b"Is a directory" in result.stderr


def test_commands_of_a_shell_leave_its_lines_alone(ctl):
    """Those that it starts have an empty input, and edit does not take a line for an answer."""
    lines = "".join(f"incr count # {'-' * 100}\n" for _ in range(200))
    code, output, errors = ctl("shell", stdin=f"lock l -- cat\n{lines}get none\n".encode())
    assert (code, errors) == (2, "kvctl get: NOT_FOUND: the key does not exist\n")
    assert output.split() == [str(i).encode() for i in range(1, 201)]
    code, output, errors = ctl("shell", stdin=b"edit app/\ny\nput k v\n")
    assert "edit needs --yes" in errors and output.startswith(b"OK, revision ")


# ---------------------------------------------------------------- import by lines

LINES = '{"version":1,"revision":5}\n{"key":"a","value":"b"}\n{"keys":1}\n'


@pytest.mark.parametrize("text", [f"\ufeff{LINES}", LINES.replace("\n", "\r\n"), f"{LINES}\n \n"])
def test_lines_as_editors_save_them(ctl, tmp_path, text):
    (tmp_path / "f").write_text(text, newline="")
    assert ctl("import", "--lines", "f", cwd=tmp_path) == (0, b"1 keys: 1 created, 0 changed\n", "")


def test_lines_that_are_not_there(ctl, tmp_path):
    code, output, errors = ctl("shell", stdin=f"import --lines -\nput k v\n{LINES}".encode())
    assert "import needs a FILE in a shell" in errors and output.startswith(b"OK, revision ")
    code, output, errors = ctl("import", "--lines", str(tmp_path))
    assert code == 6 and "Is a directory" in errors
    code, output, errors = ctl("import", "-", stdin=LINES.encode())
    assert code == 1 and "import it with --lines" in errors


# ---------------------------------------------------------------- output

def test_a_range_ends_with_its_reader(ctl, server):
    """It asks for no more pages once what it prints cannot be written."""
    value = "v" * 100000
    for i in range(10):
        lines = "".join(f"put k{i}{k:02} {value}\n" for k in range(30))
        assert ctl("txn", stdin=lines.encode())[0] == 0

    def requests():
        words = ["top", "--count", "1", "--json", "--interval", "10ms"]
        status = subprocess.run([KVCTL, "-e", endpoint(server), *words], capture_output=True,
                                check=True, timeout=60).stdout
        return int(status.split(b'"requests":')[1].split(b",")[0])

    def asked(output):
        before = requests()
        with open(output, "wb") as file:
            process = subprocess.run([KVCTL, "-e", endpoint(server), "range"], stdout=file,
                                     stderr=subprocess.PIPE, timeout=60)
        return process.returncode, requests() - before

    code, whole = asked("/dev/null")
    assert code == 0
    code, cut = asked("/dev/full")
    assert code == 6 and cut < whole


@pytest.mark.parametrize("words", [("range",), ("export",), ("export", "--lines"), ("get", "k0")])
def test_a_reader_that_has_gone_is_no_error_to_report(ctl, server, words):
    """As head, which has what it wants. A full disk is one, and told once."""
    assert ctl("txn", stdin="".join(f"put k{i} {'v' * 9999}\n" for i in range(20)).encode())[0] == 0
    reader, writer = os.pipe()
    os.close(reader)
    gone = subprocess.run([KVCTL, "-e", endpoint(server), *words], stdout=writer,
                          stderr=subprocess.PIPE, timeout=60)
    os.close(writer)
    assert (gone.returncode, gone.stderr) == (6, b"")
    with open("/dev/full", "wb") as full:
        told = subprocess.run([KVCTL, "-e", endpoint(server), *words], stdout=full,
                              stderr=subprocess.PIPE, timeout=60)
    assert (told.returncode, told.stderr) == (6, b"kvctl: cannot write the output\n")


# ---------------------------------------------------------------- a prefix in place of a key

@pytest.mark.parametrize("words, advice", [
    (("get", "app/"), "get --prefix app/"),
    (("get", "app:*"), "get --prefix app:"),
    (("get", "\x1b/"), "get --prefix $'\\x1b/'"),
    (("history", "app/"), "range --prefix app/"),
    (("watch", "app/", "--count=1", "--timeout=1s"), "watch --prefix app/")])
def test_a_prefix_in_place_of_a_key_gets_a_hint(ctl, words, advice):
    code, output, errors = ctl(*words)
    assert f"use: {advice}\n" in errors
    without = ctl(words[0], "app", *words[2:])
    assert without[:2] == (code, output) and "prefix" not in without[2]


def test_a_key_that_ends_with_a_slash_gets_no_hint(ctl):
    ctl("put", "folder/", "1")
    assert ctl("get", "folder/") == (0, b"1\n", "")
    assert ctl("history", "folder/")[2] == ""
