"""Django's cache with batches and values a hundred times the usual size."""

import os

import pytest
from django.conf import settings
from django.utils.module_loading import import_string

from kvcluster import HOST

pytestmark = pytest.mark.cluster(
    nodes=1, options=[f"--redis-listen={HOST}:0", "--memory-limit=2GiB"]
)


@pytest.fixture
def cache(node):
    if not settings.configured:
        settings.configure()
    backend = import_string("django_redis.cache.RedisCache")  # it reads the settings
    return backend(f"redis://{HOST}:{node.ports['redis']}/1", {})


@pytest.mark.parametrize("count", [5000, 100_000])
def test_a_batch_is_set_read_and_deleted(cache, count):
    pages = {f"page:{number}": f"text {number}" for number in range(count)}
    cache.set_many(pages, timeout=600)
    assert cache.get_many(list(pages)) == pages
    assert cache.delete_many(list(pages)) == count


def test_values_of_8_mib_are_cached(cache):
    report = os.urandom((8 << 20) - 64)  # pickle adds some bytes
    for name in "abc":
        cache.set(name, report)
    assert list(cache.get_many(list("abc")).values()).count(report) == 3
