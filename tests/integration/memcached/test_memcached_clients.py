"""PHP's sessions, Dalli and memjs with their defaults, without and with a login. The programs of
memcached_clients/ check their own answers."""

import os
import shutil
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from kvcluster import HOST, WITH_REDIS, Cluster
from usagecase import grants, set_user, switch_on

PROGRAMS = Path(__file__).with_name("memcached_clients")
PASSWORD = "a-long-secret-of-the-shop"


@pytest.fixture(scope="module", params=[None, "shop"])
def user(request):
    return request.param


@pytest.fixture(scope="module")
def ports(user, tmp_path_factory):
    with Cluster(tmp_path_factory.mktemp("clients"), nodes=1, options=[WITH_REDIS]) as cluster:
        node = cluster.leader()
        if user:
            admin = node.admin()
            rights = grants(b"memcached/", b"PHPREDIS_SESSION:")
            set_user(admin, user, password=PASSWORD.encode(), grants=rights)
            switch_on(node, admin)
        yield node.ports


@pytest.fixture(scope="module")
def node_modules(tmp_path_factory):
    folder = tmp_path_factory.mktemp("memjs")
    shutil.copy(PROGRAMS / "package.json", folder)
    install = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund"]
    subprocess.run(install, cwd=folder, check=True)
    return folder / "node_modules"


def run(command, user=None, **environment):
    if user:
        environment.update(MEMCACHE_USERNAME=user, MEMCACHE_PASSWORD=PASSWORD)
    return subprocess.check_output(command, env=os.environ | environment, text=True, timeout=60)


def check_session(settings):
    """The session grows to 750 KB. A look changes nothing, so PHP only renews its expiry."""
    php = ["php", *(f'-d{name}="{value}"' for name, value in settings.items())]
    visits = ["add", "add", "add", "look", "logout", "look"]
    sizes = [int(run([*php, PROGRAMS / "session.php", visit])) for visit in visits]
    assert sizes == [0, 3000, 6000, 9000, 9000, 0]


def test_sessions_of_php_in_memcached(ports, user):
    path = f"{HOST}:{ports['client']}"
    settings = {"session.save_handler": "memcached", "session.save_path": path}
    login = {"memcached.sess_sasl_username": user, "memcached.sess_sasl_password": PASSWORD}
    check_session(settings | login if user else settings)


@pytest.mark.cluster(nodes=3)
@pytest.mark.parametrize("n_listed, settings", [(1, []), (3, ["-dmemcache.session_redundancy=1"])])
def test_sessions_of_php_in_memcache_lose_no_update(cluster, n_listed, settings):
    """The extension's default writes to two of the listed nodes, and so releases a lock twice."""
    nodes = [cluster.leader(), *cluster.followers()][-n_listed:]
    path = ",".join(f"tcp://{HOST}:{node.ports['client']}" for node in nodes)
    php = ["php", "-dsession.save_handler=memcache", f'-dsession.save_path="{path}"', *settings,
           PROGRAMS / "count_visits.php", f"visitor{n_listed}"]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(run, [[*php, "25"]] * 4))
    assert run([*php, "1"]) == "101"


def test_sessions_of_php_in_redis(ports, user):
    login = f"?auth[]={user}&auth[]={PASSWORD}" if user else ""
    path = f"tcp://{HOST}:{ports['redis']}{login}"
    check_session({"session.save_handler": "redis", "session.save_path": path})


def test_dalli(ports, user):
    run(["ruby", PROGRAMS / "dalli_client.rb", f"{HOST}:{ports['client']}"], user)


def test_memjs(ports, user, node_modules):
    command = ["node", PROGRAMS / "memjs_client.js", f"{HOST}:{ports['client']}"]
    run(command, user, NODE_PATH=str(node_modules))
