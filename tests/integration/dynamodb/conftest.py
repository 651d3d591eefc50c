import contextlib

import pytest

from dynamo import Dynamo
from dynamo_cases import no_write


@pytest.fixture(scope="module")
def db(server):
    with contextlib.closing(Dynamo(server.client_port)) as db:
        yield db


@pytest.fixture
def unchanged(db):
    """Checks that the test writes nothing."""
    with no_write(db):
        yield
