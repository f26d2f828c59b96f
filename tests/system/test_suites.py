"""Runs each script of suite_list.py as one test."""

import pytest

from broker import ROOT
from scripts import problems_of
from suite_list import FEW_REPLICAS, SUITES


def pytest_generate_tests(metafunc):
    options, runs = metafunc.config.option, []
    # The slowest suites start first, so that the workers finish together.
    for suite in sorted(SUITES, key=lambda each: -each.limit_s):
        marks = [pytest.mark.timeout(suite.limit_s), *([pytest.mark.long] if suite.long else [])]
        reason = suite.unsupported.get(options.broker)
        if options.broker == "cluster" and options.replicas != "3":
            reason = reason or suite.unsupported.get(FEW_REPLICAS)
        if reason:
            marks.append(pytest.mark.skip(reason=f"{suite.name}: {reason}"))
        runs.append(pytest.param(suite, options.broker, id=suite.name, marks=marks))
        if suite.repeats and options.broker == "strandline":
            runs.append(pytest.param(suite, "cluster", id=f"{suite.name}-on-cluster", marks=[*marks, pytest.mark.long]))
    metafunc.parametrize(("suite", "kind"), runs)


def test_suite(suite, kind, pytestconfig):
    options = pytestconfig.option
    script, *arguments = suite.command.split() + ([] if options.long else suite.brief.split())
    env = {
        "STRANDLINE_TEST_BROKER": kind,
        # Three replicas are the brokers' own default.
        "STRANDLINE_TEST_REPLICAS": "" if options.replicas == "3" else options.replicas,
        "STRANDLINE_TEST_RESTLESS": "1" if options.restless else "",
    }
    if problems := problems_of([str(ROOT / "tests" / script), *arguments], env):
        pytest.fail("\n".join(problems), pytrace=False)
