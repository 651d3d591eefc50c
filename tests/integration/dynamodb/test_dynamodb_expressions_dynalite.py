"""A second opinion: dynalite passes the checks of test_dynamodb_expressions.py, too."""

import contextlib

import pytest

import expression_model
import legacy_cases
from aws_clients import dynalite
from dynamo import Dynamo


@pytest.fixture(scope="module")
def other():
    with dynalite() as port, contextlib.closing(Dynamo(port)) as other:
        yield other


@pytest.mark.parametrize("check", expression_model.CHECKS)
def test_dynalite_agrees_with_the_naive_evaluator(other, r, check):
    check(other, r, 300, tame=True)


@pytest.mark.parametrize("check", legacy_cases.CHECKS)
def test_dynalite_agrees_on_legacy_parameters(other, check):
    check(other)
