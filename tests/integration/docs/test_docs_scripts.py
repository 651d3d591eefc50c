"""docs/guide/scripts.md: its commands as they stand, and what it says of exports and rights."""

import json
import os
import re
import subprocess

import pytest

from kvcluster import HOST, KVCTL, KVD, PATIENCE_S, ROOT, WITH_REDIS, kv
from kvctl_process import run
from resp import Resp

BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.MULTILINE | re.DOTALL)
LIBRARY = b"#!lua name=%b\nredis.register_function('%b', function() return '%b' end)"
pytestmark = pytest.mark.cluster(nodes=1, options=[WITH_REDIS])


@pytest.fixture
def port(cluster):
    with Resp((HOST, cluster.leader().ports["redis"])) as port:
        yield port


def test_each_command_prints_its_comment(cluster, tmp_path):
    commands = "".join(BLOCK.findall((ROOT / "docs" / "guide" / "scripts.md").read_text()))
    commands, n_checks = re.subn(r"^(kvctl .*?) +# (.*)$", r'test "$(\1)" = \2', commands,
                                 flags=re.MULTILINE)
    environment = {**os.environ, "PATH": f"{os.path.dirname(KVCTL)}:{os.environ['PATH']}",
                   "KVCTL_ENDPOINTS": cluster.endpoints()}
    result = subprocess.run(["bash", "-exc", commands], cwd=tmp_path, env=environment, text=True,
                            capture_output=True, timeout=3 * PATIENCE_S, stdin=subprocess.DEVNULL)
    assert n_checks > 5 and result.returncode == 0, result.stderr
    assert "shop\trestock" in result.stdout


def test_an_export_of_all_keys_has_the_libraries(cluster, port, tmp_path):
    def kvctl(*words, **options):
        return run(cluster.endpoints(), *words, **options)

    def libraries(lines):
        return [line for line in lines.splitlines() if "library" in json.loads(line)]

    assert json.loads(kvctl("export", "--lines").split("\n")[0])["version"] == 1
    port.call("FUNCTION", "LOAD", LIBRARY % (b"a", b"text", b"old"))
    port.call("FUNCTION", "LOAD", LIBRARY % (b"ab", b"bytes", b"\xff"))
    lines = kvctl("export", "--lines")
    assert len(libraries(lines)) == 2 and libraries(kvctl("export", "--lines", "stock:")) == []
    kvctl("snapshot", "save", tmp_path / "backup")
    offline = subprocess.check_output([KVD, "export", tmp_path / "backup"], text=True)
    assert [json.loads(line) for line in libraries(offline)] == \
        [json.loads(line) for line in libraries(lines)]
    port.call("FUNCTION", "FLUSH")
    port.call("FUNCTION", "LOAD", LIBRARY % (b"a", b"text", b"new"))
    assert "1 loaded" in kvctl("import", "--lines", "--if-absent", "-", stdin=lines)
    assert port.call("FCALL", "bytes", 0) == b"$1\r\n\xff\r\n"
    assert kvctl("fcall", "text") == "new\n"
    assert "2 loaded" in kvctl("import", "--lines", "-", stdin=offline)
    assert kvctl("fcall", "text") == "old\n"
    kvctl("import", "--lines", "-", stdin='{"version":2}\n{"library":7}\n{"keys":0}\n', code=4)


def test_a_script_has_the_rights_of_its_caller(cluster, port):
    admin = cluster.leader().admin()
    root = kv.UserSet(name="root", password=b"secret", add_roles=["root"])
    assert admin.call(user_set=root).code == kv.OK
    assert admin.call(auth_set=kv.AuthSet(mode=kv.AUTH_ON)).code == kv.OK
    try:
        assert port.call("EVAL", "return 1", 0).startswith(b"-NOAUTH")
        port.call("AUTH", "root", "secret")
        port.call("MSET", "own", "mine", "other", "hidden")
        port.call("ACL", "SETUSER", "shop", "on", ">secret", "~own", "+@all", "-del")
        assert port.call("AUTH", "shop", "secret") == b"+OK\r\n"
        call = "return redis.call(unpack(ARGV))"
        assert port.call("EVAL", call, 0, "get", "own") == b"$4\r\nmine\r\n"
        for words in (["get", "other"], ["sort", "none", "get", "*"], ["flushall"], ["del", "own"]):
            assert port.call("EVAL", call, 0, *words).startswith(b"-"), words
        for words in (["SCRIPT", "FLUSH"], ["FUNCTION", "FLUSH"], ["FUNCTION", "LOAD", "x"]):
            assert port.call(*words).startswith(b"-NOPERM"), words
        assert port.call("EXISTS", "own") == b":1\r\n"
    finally:
        assert admin.call(auth_set=kv.AuthSet(mode=kv.AUTH_OFF)).code == kv.OK
