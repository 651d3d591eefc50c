"""The fixtures that test files share. Also makes the modules of tests/support importable by their
names, here and in child processes."""

import os
import pathlib
import re
import subprocess
import sys

import pytest

FOLDERS = [str(path) for path in pathlib.Path(__file__).parent.glob("support/*/")]
sys.path[:0] = FOLDERS
os.environ["PYTHONPATH"] = os.pathsep.join([*FOLDERS, *filter(None, [os.getenv("PYTHONPATH")])])

import chance  # noqa: E402
import namespaces  # noqa: E402
import newest  # noqa: E402
from joiners import Joiners  # noqa: E402
from kvcluster import BUILD, HOST, NO_THREADS, WITH_REDIS, Cluster  # noqa: E402
from kvd_process import Kvd  # noqa: E402
from redis_server import redis_server  # noqa: E402
from typecase import Types  # noqa: E402


def marked(request):
    """Returns the arguments of the mark `cluster`."""
    mark = request.node.get_closest_marker("cluster")
    return dict(mark.kwargs) if mark else {}


def pytest_generate_tests(metafunc):
    is_marked = metafunc.definition.get_closest_marker("also_without_threads")
    if is_marked and "variant_options" in metafunc.fixturenames:
        metafunc.parametrize("variant_options", [(), (NO_THREADS,)], ids=["threads", "core"],
                             indirect=True)


@pytest.fixture(scope="module")
def variant_options(request):
    """Further options for the nodes of the fixtures below."""
    return getattr(request, "param", ())


def new_cluster(folder, variant_options, kind=Cluster, **arguments):
    if variant_options:
        arguments["options"] = [*arguments.get("options", ()), *variant_options]
    return kind(folder, **arguments)


@pytest.fixture(scope="module")
def shared_cluster(request, tmp_path_factory, variant_options):
    """For fixtures of the whole file; tests use `cluster`."""
    folder = tmp_path_factory.mktemp("cluster")
    with new_cluster(folder, variant_options, **marked(request)) as cluster:
        yield cluster


@pytest.fixture
def cluster(request, tmp_path, variant_options):
    """Three nodes that serve. The tests of a file share them, and find each other's keys.

    pytest.mark.cluster(nodes=1, options=[...]) changes the nodes, and `kind` names a subclass of
    Cluster. With fresh=True each test gets a new cluster."""
    arguments = marked(request)
    if arguments.pop("fresh", False):
        with new_cluster(tmp_path, variant_options, **arguments) as cluster:
            yield cluster
    else:
        cluster = request.getfixturevalue("shared_cluster")
        cluster.heal()
        yield cluster


@pytest.fixture
def node(cluster):
    return cluster.leader()


@pytest.fixture
def types(cluster, request):
    """The cluster, with keys that are named after the test."""
    types = Types(cluster, re.sub("[^a-z0-9]+", "-", request.node.name.lower()))
    yield types
    types.close()


@pytest.fixture
def joiner(tmp_path):
    """A function that returns a further node, which is not started yet."""
    with Joiners(tmp_path) as joiners:
        yield joiners.new


@pytest.fixture(scope="module")
def server(request, tmp_path_factory, variant_options):
    """One node that serves, with a Redis port and the options of the mark `cluster`."""
    options = marked(request).get("options", ())
    with Kvd(tmp_path_factory.mktemp("server"), WITH_REDIS, *options, *variant_options) as server:
        server.wait_serving()
        yield server


@pytest.fixture(scope="module")
def endpoints(server):
    return server.endpoint


@pytest.fixture(scope="module")
def kvd(server):
    """The address of the server's Redis port."""
    return HOST, server.redis_port


@pytest.fixture(scope="module")
def redis(tmp_path_factory):
    """The address of a redis-server."""
    with redis_server(tmp_path_factory.mktemp("redis")) as path:
        yield path


@pytest.fixture(scope="module", params=["debian", "redis-server", "valkey-server"])
def any_redis(tmp_path_factory, request):
    """The address of Debian's redis-server, then of the newest Redis and of the newest Valkey."""
    program = "redis-server" if request.param == "debian" else newest.program(request.param)
    with redis_server(tmp_path_factory.mktemp("redis"), program) as path:
        yield path


@pytest.fixture(scope="module")
def ca(tmp_path_factory):
    from certs import Authority  # slow to import, and few files need it

    return Authority(tmp_path_factory.mktemp("ca"))


@pytest.fixture
def r():
    return chance.seeded()


@pytest.fixture
def namespace():
    with namespaces.own_network():
        yield


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    """A folder in which libkv is installed."""
    prefix = tmp_path_factory.mktemp("prefix")
    subprocess.run(["cmake", f"-DCMAKE_INSTALL_PREFIX={prefix}", "-P",
                    BUILD / "client" / "cmake_install.cmake"], check=True, capture_output=True)
    return prefix
