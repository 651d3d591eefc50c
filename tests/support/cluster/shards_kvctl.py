"""What the tests of `kvctl shard` and of backup sets share."""

import json

from kvcluster import run_kvctl

KEYS = {f"key{n}": f"value{n}" for n in range(100)}


def ok(where, *words, stdin=""):
    """Returns the output."""
    result = run_kvctl(where.endpoints(), *words, stdin=stdin)
    assert result.returncode == 0, result.stderr
    return result.stdout


def fails(code, where, *words):
    """Returns the message."""
    result = where.kvctl(*words)
    assert result.returncode == code, result
    return result.stderr


def objects(where, *words):
    return [json.loads(line) for line in ok(where, "--json", *words).splitlines()]


def column(where, name, *login):
    """Returns one member of each shard in `shard list`."""
    return [shard[name] for shard in objects(where, *login, "shard", "list")[0]["shards"]]


def fill(where, keys=KEYS):
    ok(where, "pipe", stdin="".join(f"put {key} {value}\n" for key, value in keys.items()))


def content(where, *login):
    return dict(line.split() for line in ok(where, *login, "range", "--prefix=key").splitlines())


def turn_users_on(where, password_file):
    """Returns the options of root's login."""
    password_file.write_text("secret")
    login = "--user=root", f"--password-file={password_file}"
    ok(where, "user", "add", "root", "--role=root", "--new-password-file", password_file)
    ok(where, *login, "auth", "on")
    return login
