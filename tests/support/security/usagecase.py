"""Users, roles and quotas of a real cluster, made by the administrator of a node."""

import re

from kvcluster import kv

PASSWORD = b"correct-horse-battery"


def done(reply):
    assert reply.code == kv.OK, reply.message
    return reply


def grants(*prefixes):
    """Both rights to the keys and topics with these prefixes."""
    ranges = [kv.KeyRange(start=prefix, special=kv.KeyRange.PREFIX) for prefix in prefixes]
    return kv.GrantChange(
        grant=[
            kv.Grant(range=one, topics=topics, read=True, write=True)
            for one in ranges
            for topics in (False, True)
        ]
    )


def set_user(admin, name, **fields):
    done(admin.call(user_set=kv.UserSet(name=name, **fields)))


def set_quota(admin, prefix, **limits):
    done(admin.call(quota_set=kv.QuotaSet(quota=kv.Quota(prefix=prefix, **limits))))


def log_in(node, name):
    client = node.user(name, PASSWORD)
    done(client.hello)
    return client


def switch_on(node, admin):
    """Makes the user root, and sets the mode `on`."""
    set_user(admin, "root", password=PASSWORD, add_roles=["root"])
    done(log_in(node, "root").call(auth_set=kv.AuthSet(mode=kv.AUTH_ON)))


def sample(page, name):
    """The value of one series on a page of metrics."""
    return float(re.search(rf"^{re.escape(name)} (\S+)$", page, re.MULTILINE)[1])
