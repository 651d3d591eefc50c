"""kvctl apply at the server of a release."""

import pytest

import released
import released_build
from applycase import ROOT, SECRETS, Applier, key, secrets, summary
from users import who


@pytest.mark.parametrize("release", released_build.WANTED, ids=released.name_of)
def test_a_file_that_needs_nothing_new(release, tmp_path):
    released_build.build_once(release)
    with released_build.ClusterThen(release, tmp_path, nodes=1) as cluster:
        a = Applier(cluster, tmp_path)
        assert summary(a.apply({"settings": {"topic-limit": 7}})) == ["change setting topic-limit"]
        assert a.is_applied(a.state())
        if release == released.FIRST:
            assert "needs machine version 9" in a.refuses({"users": {"root": ROOT}})
            return
        shop = {"passwords": secrets("one"), "certificate": True}
        off = {"passwords": secrets("one"), "enabled": False}
        document = {"users": {"root": ROOT, "shop": shop, "off": off}}
        a.log_in()
        a.apply(document)
        a.kvctl("auth", "on")
        client = cluster.leader().user("shop", SECRETS["one"].encode())
        assert a.is_applied(document)
        change, = a.apply({"users": {"shop": {**shop, "limits": {"leases": 5}}}})
        assert (change["added"], who(client)) == (["leases 5"], "shop")
        a.apply({"users": {"shop": {"passwords": secrets("two")}}})
        assert a.logs_in("shop", "two")
        for new in ({"passwords": secrets("one", "two")}, {"access_keys": [key("key")]},
                    {"limits": {"work": 50000}}):
            assert "machine version 13" in a.refuses({"users": {"a": {}, "shop": new}})
