"""Presents the scripts of suite_list.py to pytest. Each script is a file with one test for each of its suites."""

import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from scripts import problems_of
from suite_list import FEW_REPLICAS, NOT_TESTS, SUITES, Suite

# Each Python file in these folders must be a suite, a pytest file or one of `NOT_TESTS`.
SCRIPT_FOLDERS = ("stories/", "clients/")


def path_below_tests(path: Path, config: pytest.Config) -> str:
    """Returns an empty text for a path outside tests/."""
    tests = config.rootpath / "tests"
    return path.relative_to(tests).as_posix() if path.is_relative_to(tests) else ""


def is_script(path: Path, config: pytest.Config) -> bool:
    if path.suffix != ".py" or path.name.startswith("test_"):
        return False
    script = path_below_tests(path, config)
    return script.startswith(SCRIPT_FOLDERS) or any(suite.script == script for suite in SUITES)


class Script(pytest.File):
    def collect(self) -> Iterator[pytest.Item]:
        script = path_below_tests(self.path, self.config)
        suites = [suite for suite in SUITES if suite.script == script]
        if not suites and not script.startswith(NOT_TESTS):
            raise self.CollectError(
                f"tests/{script} is not in tests/lib/suite_list.py. Write a new test as a pytest file in tests/system. "
                "New measurements go to tests/bench, and shared code to tests/lib."
            )
        kind = self.config.option.broker
        for suite in suites:
            yield SuiteRun.from_parent(self, name=suite.name, suite=suite, kind=kind)
            if suite.repeats and kind == "strandline":
                repeated = SuiteRun.from_parent(self, name=f"{suite.name}-on-cluster", suite=suite, kind="cluster")
                repeated.add_marker(pytest.mark.long(reason=f"repeats {suite.name} on three brokers"))
                yield repeated


class SuiteRun(pytest.Item):
    """Runs a suite in a process of its own, against one kind of broker."""

    def __init__(self, *, suite: Suite, kind: str, **node: Any) -> None:
        super().__init__(**node)
        self.suite = suite
        self.kind = kind
        self.add_marker(pytest.mark.timeout(suite.limit_s))
        if suite.long:
            self.add_marker(pytest.mark.long(reason=suite.reason))
        if suite.manual:
            self.add_marker(pytest.mark.manual(reason=suite.reason))
        if reason := self.reason_to_skip():
            self.add_marker(pytest.mark.skip(reason=f"{suite.name}: {reason}"))

    def reason_to_skip(self) -> str | None:
        options = self.config.option
        has_few_replicas = options.broker == "cluster" and options.replicas != "3"
        return self.suite.unsupported.get(options.broker) or (
            self.suite.unsupported.get(FEW_REPLICAS) if has_few_replicas else None
        )

    def setup(self) -> None:
        if self.suite.installs:
            subprocess.run(["bash", self.config.rootpath / "tests/install.sh", self.suite.installs], check=True)

    def runtest(self) -> None:
        options = self.config.option
        arguments = self.suite.command.split()[1:] + ([] if options.long else self.suite.brief.split())
        env = {
            "STRANDLINE_TEST_BROKER": self.kind,
            # Three replicas are the brokers' own default.
            "STRANDLINE_TEST_REPLICAS": "" if options.replicas == "3" else options.replicas,
            "STRANDLINE_TEST_RESTLESS": "1" if options.restless else "",
        }
        if problems := problems_of([str(self.path), *arguments], env, prints_checks=self.suite.prints_checks):
            pytest.fail("\n".join(problems), pytrace=False)

    def reportinfo(self) -> tuple[Path, int, str]:
        return self.path, 0, self.name
