"""A cluster that begins with users on, and the requests that make more users."""

import os
import pathlib

from kvcluster import Cluster, kv

ROOT_PASSWORD = b"root-" + os.urandom(12).hex().encode()


def cluster_with_users(directory, nodes=3, options=(), password_file=ROOT_PASSWORD + b"\n"):
    """Not started yet. The user root has ROOT_PASSWORD."""
    path = directory / "root-password"
    path.write_bytes(password_file)
    return Cluster(directory, nodes, [f"--root-password-file={path}", *options])


def ok(reply):
    """Returns the reply, or the HelloReply, after checking its code."""
    assert reply.code == kv.OK, reply
    return reply


def add_user(root, name, **fields):
    """Makes a user that may read and write the keys below NAME/. fields: more of UserSet."""
    keys = kv.KeyRange(start=name.encode() + b"/", special=kv.KeyRange.PREFIX)
    grants = kv.GrantChange(grant=[kv.Grant(range=keys, read=True, write=True)])
    ok(root.call(user_set=kv.UserSet(name=name, grants=grants, **fields)))


def who(client):
    """The name of the client's user, or the name of the code that refuses it."""
    reply = client.call(who_am_i=kv.WhoAmI())
    return reply.who_am_i.user.name if reply.code == kv.OK else kv.Code.Name(reply.code)


def memory_of(process):
    """The writable part."""
    with open(f"/proc/{process.pid}/mem", "rb", 0) as memory:
        for line in pathlib.Path(f"/proc/{process.pid}/maps").read_text().splitlines():
            begin, end = (int(number, 16) for number in line.split()[0].split("-"))
            if line.split()[1].startswith("rw"):
                memory.seek(begin)
                yield memory.read(end - begin)
