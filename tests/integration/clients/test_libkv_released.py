"""Programs written for the libkv of a release compile unchanged and work; the library's
SOVERSION tells those that are compiled already which one is theirs."""

import shutil
import subprocess

import pytest

import layouts
import released
from ended import SANITIZE
from fakeserver import FakeServer
from kvcluster import BUILD, HOST, KVCTL, Cluster, kv

HEADERS = "#include <kv/kv.h>\n#include <kv/async.h>\n#include <kv/kv.pb-c.h>\n"
# Of the guide then: what they say.
OUTPUT = {
    "leaderboard": "first: cyd 1720.5 ada 1500 bob 1300\nbob: place 3 with 1300\n"
    "around: ada 1500 bob 1300 dan 1100\n",
    "feature_flags": "on 20%: 214 of 1000 users have it, 0 lost it\n"
    "on 50%: 489 of 1000 users have it, 0 lost it\n"
    "off 50%: 0 of 1000 users have it, 489 lost it\n",
    "bank_transfer": "done, ada has 3000\nrefused, ada has 3000\nbob has 7500\n"
    "account:ada -> account:bob: 7000\n",
    "job_queue": "1 given back\n9 jobs done\ngot a message\n",
}


@pytest.fixture(scope="module")
def then(tmp_path_factory):
    return released.unpack(tmp_path_factory.mktemp("released"))


@pytest.fixture(scope="module", params=released.ALL, ids=released.name_of)
def each(request, tmp_path_factory):
    return released.unpack(tmp_path_factory.mktemp("released"), request.param)


def test_a_changed_layout_has_a_soversion_of_its_own(prefix, then):
    now = layouts.table([prefix / "include"])
    soversion = layouts.soversion(BUILD / "client" / "libkv.so")
    kept_soversion, kept = layouts.kept()
    changed = layouts.changed(kept, now)
    what_to_do = f"raise kv_soversion in client/CMakeLists.txt: other layout of {changed}"
    assert soversion > kept_soversion or not changed, what_to_do
    what_to_do = "keep what is new: tests/support/clients/layouts.py PREFIX, of an installed libkv"
    assert soversion == kept_soversion and not layouts.changed(now, kept), what_to_do
    assert soversion > 0 and layouts.changed((then / "layouts").read_text(), now)
    # An installation beside an older one leaves the library of the programs that are there.
    (library,) = prefix.glob("lib*/**/libkv.so")
    assert library.resolve().name.startswith(f"libkv.so.{soversion}.")


def test_a_changed_layout_is_seen(prefix, tmp_path):
    shutil.copytree(prefix / "include", tmp_path / "include")
    header = tmp_path / "include" / "kv" / "client.h"
    text = header.read_text()
    header.write_text(text.replace("struct kv_pair {", "struct kv_pair {\n    int newcomer;", 1))
    was, now = (layouts.table([path / "include"]) for path in (prefix, tmp_path))
    assert "struct kv_pair" in layouts.changed(was, now) and not layouts.changed(was, was)


def test_a_further_command_is_no_other_layout(prefix, tmp_path):
    shutil.copytree(prefix / "include", tmp_path / "include")
    header = tmp_path / "include" / "kv" / "kv.pb-c.h"
    text = header.read_text()
    first = "    Kv__Put *put;\n"
    assert text.count(first) == 1
    header.write_text(text.replace(first, first + "    Kv__Put *newcomer;\n"))
    was, now = (layouts.table([path / "include"]) for path in (prefix, tmp_path))
    assert layouts.changed(was, now) == []
    assert layouts.changed(now, was) == ["struct Kv__Request"]


def test_fields_and_numbers_stay(prefix, each):
    """Names, types and values, wherever they lie."""
    was = layouts.read_table((each / "layouts").read_text())
    now = layouts.read_table(layouts.table([prefix / "include"]))
    for name, lines in was.items():
        is_enum = name.startswith("enum")
        kept = {line.split(maxsplit=0 if is_enum else 2)[-1].strip() for line in now[name][1:]}
        lost = [
            line
            for line in lines[1:]
            if line.split(maxsplit=0 if is_enum else 2)[-1].strip() not in kept
        ]
        lost = [
            line for line in lost if "__FORCE_INT_SIZE" not in line and "_IS_INT_SIZE" not in line
        ]
        assert lost == [], name


def test_functions_stay(prefix, each, tmp_path):
    """Declared once more as they were, which no compiler takes when a type differs; and
    exported."""
    (tmp_path / "then.c").write_text(HEADERS + (each / "declarations").read_text())
    subprocess.run(
        ["cc", "-std=c11", "-Wall", "-Werror", "-fsyntax-only", f"-I{prefix}/include", "then.c"],
        cwd=tmp_path,
        check=True,
    )
    exports = set(layouts.exports(BUILD / "client" / "libkv.so"))
    assert set((each / "exports").read_text().split()) <= exports


@pytest.mark.skipif(SANITIZE != "", reason="a plain program cannot load a sanitized library")
def test_programs_of_then_compile_and_work(prefix, then, tmp_path):
    (library,) = prefix.glob("lib*/**/libkv.so")
    sources = sorted((then / "programs").glob("*.c"))
    assert len(sources) == 11
    compilers = [
        subprocess.Popen(
            [
                "cc",
                "-std=c11",
                "-Wall",
                "-Wextra",
                "-Werror",
                "-D_POSIX_C_SOURCE=200809L",
                "-D_DEFAULT_SOURCE",
                source,
                "-o",
                tmp_path / source.stem,
                f"-I{prefix}/include",
                f"-L{library.parent}",
                f"-Wl,-rpath,{library.parent}",
                "-lkv",
                "-luv",
                "-lpthread",
                "-lm",
            ]
        )
        for source in sources
    ]
    assert [compiler.wait() for compiler in compilers] == [0] * len(sources)
    (tmp_path / "cluster").mkdir()
    with Cluster(tmp_path / "cluster", nodes=1) as cluster:
        for name, output in OUTPUT.items():
            result = subprocess.run(
                [tmp_path / name, cluster.endpoints()], capture_output=True, text=True, timeout=60
            )
            assert (result.returncode, result.stdout, result.stderr) == (0, output, ""), name


@pytest.mark.parametrize(
    "code, asked, exit_code, said",
    [
        (19, 1, 4, "kvctl put: code 19: words of later"),
        (29, 3, 0, ""),
        (39, 3, 0, ""),
        (49, 1, 5, "kvctl put: code 49: words of later"),
        (59, 1, 4, "kvctl put: code 59: words of later"),
    ],
)
def test_codes_of_a_later_server(code, asked, exit_code, said):
    """Its tens tell whether a write may be sent again: here until the third time."""

    def answer(_):
        is_last = len(server.requests) == 3
        done = kv.Reply(put=kv.PutResult(version=1))
        return done if is_last else kv.Reply(code=code, message="words of later")

    with FakeServer(answer) as server:
        command = [KVCTL, "-e", f"{HOST}:{server.port}", "put", "key", "value"]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert (done.returncode, len(server.requests)) == (exit_code, asked), done
    assert done.stderr.startswith(said), done.stderr
