"""The README's promise for Debian 13, in a new root of it that this test makes and deletes.

On each change: the packages of deploy/deps, the first commands, a leader's death and a restart.
With KV_LONG also optimization, the unit tests, the whole of tests/run, and a build with clang.
"""

import os

import pytest

from debian import new_root
from released_build import QUICKLY

SUITE = "trixie"
LONG = pytest.mark.skipif("KV_LONG" not in os.environ, reason="takes long: tests/run --long")

MAIN_JOB = """
deploy/up --no-install
export PATH=$PWD/build/release/client:$PATH
export KVCTL_ENDPOINTS=127.0.0.1:4700,127.0.0.1:4710,127.0.0.1:4720
kvctl put greeting hello
leader=$(kvctl member list | sed -n 's/^node \\([0-9]*\\):.*leader$/\\1/p')
kill -9 $(cat run/node$leader/pid)
test $(kvctl get greeting) = hello
kvctl put user/3 carol
deploy/up --no-install
for port in 4700 4710 4720; do test $(kvctl --endpoints 127.0.0.1:$port get user/3) = carol; done
deploy/down
deploy/up --no-install
test $(kvctl get greeting) = hello
deploy/down --purge
"""

UNIT_TESTS = """
cmake --preset dev
cmake --build build/dev -- --quiet
ctest --test-dir build/dev -L '^unit$' -R '^unit/' -j $(nproc) --output-on-failure
"""


@pytest.fixture(scope="module")
def root(tmp_path_factory):
    with new_root(tmp_path_factory.mktemp("roots") / SUITE, SUITE) as new:
        new.copy_sources()
        new.install_toolchain("--test" if "KV_LONG" in os.environ else "")
        new.run("deploy/deps", with_network=True)
        yield new


def test_first_commands_and_a_dead_leader(root):
    if "KV_LONG" not in os.environ:
        root.run(f"cmake --preset release {' '.join(QUICKLY)}")
    assert "deploy/down ends the nodes" in root.run(MAIN_JOB)


@LONG
def test_unit_tests(root):
    root.run("apt-get install -q -y --no-install-recommends libcmocka-dev", with_network=True)
    assert "100% tests passed" in root.run(UNIT_TESTS)


@LONG
def test_whole_suite(root):
    root.run("deploy/deps --test", with_network=True)
    assert root.run("tests/run --no-install").splitlines()[-1].endswith(" passed, 0 failed")


@LONG
def test_clang_builds_all(root):
    root.run("deploy/deps --test", with_network=True)
    root.run("cmake -G Ninja -B build/clang -DCMAKE_C_COMPILER=clang-22")
    root.run("cmake --build build/clang")
