"""The log of a node: its level changes without a restart, and its lines can be JSON."""

import json
import re
import subprocess

import pytest
import redis

from kvcluster import HOST, KVD, PATIENCE_S, WITH_REDIS, run_kvctl, wait_until
from kvd_process import Kvd

FORGERY = 'a" level=off event="x\\ ","level":"off","b":"é'
NOT_TEXT = FORGERY.encode() + b"\xff\n\x1b[2J\xe2\x80\xa8"


def connect(server, **login):
    return redis.Redis(HOST, server.redis_port, decode_responses=True, **login)


def log_of(server):
    """ASan writes a line of its own at the first fiber."""
    text = (server.folder / "log").read_bytes().decode()
    return re.sub(r"(?m)^==\d+==WARNING: ASan doesn't fully support makecontext.*\n", "", text)


def stop(server):
    server.process.terminate()
    assert server.process.wait(PATIENCE_S) == 0


def parse(text):
    def without_repeats(pairs):
        assert len(dict(pairs)) == len(pairs), pairs
        return dict(pairs)

    lines = [json.loads(line, object_pairs_hook=without_repeats) for line in text.splitlines()]
    for line in lines:
        assert list(line)[:4] == ["time", "level", "module", "event"]
        assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", line["time"])
        assert line["level"] in ("debug", "info", "warn", "error")
    return lines


def changes_of(server):
    return re.findall(r" kvd log_level_changed from=(\w+) to=(\w+)\n", log_of(server))


@pytest.mark.parametrize("first, wanted, is_logged", [
    ("off", "notice", True), ("info", "warning", False), ("info", "nothing", False)])
def test_a_new_level_takes_effect(tmp_path, first, wanted, is_logged):
    with Kvd(tmp_path, WITH_REDIS, f"--log-level={first}") as server:
        server.wait_serving()
        with connect(server) as client:
            assert client.config_set("loglevel", wanted)
        stop(server)
        assert len(changes_of(server)) == 1
        assert (" info kvd stopping " in log_of(server)) == is_logged


def test_the_names_of_levels(tmp_path):
    with Kvd(tmp_path, WITH_REDIS, "--log-level=warn") as server, connect(server) as client:
        server.wait_serving()
        assert client.config_get("loglevel") == {"loglevel": "warning"}
        levels = ["warn"]
        for word, level, shown in [
            ("VERBOSE", "debug", "verbose"), ("debug", "debug", "debug"),
            ("notice", "info", "notice"), ("warning", "warn", "warning"),
            ("nothing", "off", "nothing"), ("error", "error", "warning"),
            ("off", "off", "nothing"), ("warn", "warn", "warning"), ("info", "info", "notice"),
        ]:
            assert client.config_set("loglevel", word)
            assert client.config_get("log*") == {"loglevel": shown}
            levels += [level] if level != levels[-1] else []

        for word in "", "loud", "debug" * 100:
            with pytest.raises(redis.ResponseError, match="must be one of the following: debug, "):
                client.config_set("loglevel", word)
        with pytest.raises(redis.ResponseError, match="'hz'"):
            client.execute_command("CONFIG SET", "loglevel", "debug", "hz", "x")
        assert client.config_get("loglevel") == {"loglevel": "notice"}
        stop(server)
        assert changes_of(server) == list(zip(levels, levels[1:]))


def test_a_queued_change_waits_for_exec(kvd):
    with redis.Redis(*kvd, single_connection_client=True) as client, redis.Redis(*kvd) as other:
        client.response_callbacks.clear()
        for end, level in ("DISCARD", "notice"), ("EXEC", "warning"):
            client.execute_command("MULTI")
            assert client.execute_command("CONFIG", "SET", "loglevel", "warning") == b"QUEUED"
            assert other.config_get("loglevel") == {"loglevel": "notice"}
            client.execute_command(end)
            assert other.config_get("loglevel") == {"loglevel": level}


def test_only_an_operator_changes_the_level_and_debug_shows_no_secret(tmp_path):
    password = tmp_path / "password"
    password.write_text("secret-of-root")
    with Kvd(tmp_path, WITH_REDIS, f"--root-password-file={password}") as server:
        wait_until(lambda: " kvd serving " in log_of(server), "kvd serves")
        with connect(server, username="root", password="secret-of-root") as root:
            assert root.config_set("loglevel", "debug")
            root.execute_command("ACL SETUSER", "app", "on", ">secret-of-app", "~*", "+@all")
        with connect(server, username="app", password="secret-of-app") as app:
            assert app.set("key", "secret-value") and app.get("key") == "secret-value"
            with pytest.raises(redis.exceptions.NoPermissionError):
                app.config_set("loglevel", "nothing")
        with connect(server, username="secret-as-name", password="secret-typo") as stranger:
            with pytest.raises(redis.RedisError, match="invalid username-password"):
                stranger.ping()
        stop(server)
        assert changes_of(server) == [("info", "debug")]
        assert "secret" not in log_of(server).replace(str(tmp_path), "")


def test_each_line_is_json(tmp_path):
    password = tmp_path / FORGERY
    password.write_text(" with blanks ")
    options = ["--log-format=json", f"--root-password-file={password}"]
    with Kvd(tmp_path, WITH_REDIS, *options) as server:
        wait_until(lambda: '"event":"serving"' in log_of(server), "kvd serves")
        with connect(server, username="root", password=" with blanks ") as root:
            assert root.config_set("loglevel", "debug")
            assert root.set(NOT_TEXT, "1")
        with connect(server, username=NOT_TEXT, password="x") as stranger:
            with pytest.raises(redis.RedisError, match="invalid username-password"):
                stranger.ping()
        assert run_kvctl(server.endpoint, "get", FORGERY).returncode != 0
        stop(server)
        lines = {line["event"]: line for line in parse(log_of(server))}
    assert lines["listening"]["redis"] == server.redis_port
    assert lines["root_password_has_blanks"]["path"] == str(password)
    assert (lines["role"]["role"], lines["role"]["leader"]) == ("leader", 1)
    assert lines["log_level_changed"]["to"] == "debug"
    assert lines["login"]["module"] == "audit" and lines["login"]["count"] == 1
    assert lines["refused"]["key"].startswith("a\\x22 level=off event=")
    assert lines["stopped"]["exit_code"] == 0


@pytest.mark.parametrize("option, code", [("--data-dir", 2), ("--root-password-file", 1)])
def test_a_failed_start_is_json(tmp_path, option, code):
    path = tmp_path / "file"
    path.touch()
    listen = [f"--{name}-listen={HOST}:0" for name in ("client", "peer", "http", "redis")]
    result = subprocess.run([KVD, "--log-format=json", *listen, option, path / 'a" b=1'],
                            cwd=tmp_path, capture_output=True, text=True, timeout=PATIENCE_S)
    assert result.returncode == code
    messages = [line for line in parse(result.stderr) if line["event"] == "message"]
    assert messages[0]["level"] == "error" and 'a" b=1' in messages[0]["message"]
