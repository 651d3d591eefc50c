"""A cluster goes through the procedures of the manual, under clients that are never restarted."""

import random
import shutil
import time

import pytest

import chance
import node_package
import released
import released_build
import rotate_all
import sharded
import steps
import total_loss
from ended import SANITIZE
from life import Life

pytestmark = pytest.mark.skipif(bool(SANITIZE), reason="a sanitizer does not fit the memory cap")
LONG_FORM = [(released.ALL[seed % len(released.ALL)], seed) for seed in chance.seeds(0, 20)]
# 0.10.0 has more clients than 0.1.0, and a larger upgrade than the later releases.
SHORT_FORM = [(released.TENTH if released.TENTH in released_build.WANTED else released.FIRST, 0)]


@pytest.fixture(scope="module")
def package(tmp_path_factory):
    return node_package.checkout(tmp_path_factory.mktemp("tree"))


def take(life, chosen_steps):
    began = time.monotonic()
    life.settle()
    for step in chosen_steps:
        print(f"{time.monotonic() - began:.0f} s: {step.__name__}, docs/{step.__doc__}")
        step(life)
        life.settle()
    assert len(life.running) == len(life.services)


@pytest.mark.parametrize("release, seed", [
    pytest.param(release, seed, id=f"{release.name}-seed-{seed}")
    for release, seed in LONG_FORM or SHORT_FORM])
def test_clients_outlive_each_step(release, seed, package, tmp_path, tmp_path_factory):
    released_build.build_once(release)
    released_build.check(release, tmp_path_factory.mktemp("release"))
    with Life(tmp_path, random.Random(seed)) as life:
        later = [*steps.AFTER_UPGRADE, total_loss.lose_all_volumes]
        if seed:
            life.chance.shuffle(later)
        life.begin(release, package)
        take(life, [steps.upgrade, rotate_all.rotate_credentials, *later])
    for host in life.hosts:
        shutil.rmtree(host.directory)


@pytest.mark.parametrize("seed", chance.seeds(0, 3)[:3] or [0])
def test_clients_outlive_each_step_of_shards(seed, package, tmp_path):
    release = (released.ELEVENTH, released.TWELFTH)[seed % 2] if seed else None
    if release:
        released_build.build_once(release)
    with sharded.ShardedLife(tmp_path, random.Random(seed), is_long=bool(seed)) as life:
        life.begin(release, package)
        take(life, sharded.choose_steps(life))
    for folder in tmp_path.glob("cluster*"):
        shutil.rmtree(folder)
