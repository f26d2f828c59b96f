"""The harness collects every test, and reports every kind of failure."""

import os
import shutil
import subprocess
import sys

import pytest

from broker import ROOT
from scripts import problems_of
from suite_list import NOT_TESTS, SUITES


@pytest.mark.parametrize(
    ("script", "problems"),
    [
        ("print('ok   a')", []),
        ("print('ok   a'); print('FAIL b')", ["FAIL b"]),
        ("print('ok   a'); import a_missing_tool", ["exit code 1 after 1 checks"]),
        ("pass", ["exit code 0 after 0 checks"]),
    ],
    ids=["passed", "failed", "crashed", "empty"],
)
def test_a_script_passes_only_if_it_ran_checks_and_all_passed(script, problems):
    assert problems_of(["-c", script], {}) == problems


@pytest.mark.parametrize(
    ("body", "said"),
    [
        ("pytest.importorskip('a_missing_tool')", "a skipped test fails the run"),
        ("scripts.problems_of(['-c', 'import signal; signal.pause()'], {})", "Timeout"),
    ],
    ids=["skip", "hang"],
)
def test_the_run_fails(tmp_path, body, said):
    (tmp_path / "test_it.py").write_text(f"import pytest, scripts\ndef test_it():\n    {body}\n")
    env = {**os.environ, "PYTHONPATH": f"{ROOT}/tests/lib"}
    command = [sys.executable, "-m", "pytest", "-p", "pytest_strandline", "-n", "1", "--timeout", "3"]
    command += ["-p", "no:schemathesis", "-p", "no:hypothesispytest"]
    done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True)
    assert done.returncode == 1
    assert said in done.stdout


def test_a_script_without_checks_is_judged_by_its_exit_code():
    assert problems_of(["-c", "pass"], {}, prints_checks=False) == []
    assert problems_of(["-c", "exit(3)"], {}, prints_checks=False) == ["exit code 3 after 0 checks"]


def test_each_listed_script_exists():
    listed = [*(suite.script for suite in SUITES), *NOT_TESTS]
    assert [script for script in listed if not (ROOT / "tests" / script).exists()] == []


@pytest.fixture
def stories(tmp_path):
    """A folder of stand-ins for five scripts. Each prints its arguments and its kind of broker, and fails."""
    folder = tmp_path / "tests/stories"
    folder.mkdir(parents=True)
    body = "import os, sys\nprint('FAIL', *sys.argv[1:], 'on', os.environ['STRANDLINE_TEST_BROKER'])\n"
    for name in ("everyday", "failover", "helm_upgrades", "streams", "zoned"):
        (folder / f"{name}.py").write_text(body)
    shutil.copy(ROOT / "pytest.ini", tmp_path)
    return folder


def run_pytest(stories, *arguments):
    env = {**os.environ, "PYTHONPATH": f"{ROOT}/tests/lib", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    env.pop("PYTEST_XDIST_WORKER", None)
    command = [sys.executable, "-m", "pytest", "-p", "xdist", "-p", "timeout", "-n0", "-q", *arguments]
    return subprocess.run(command, cwd=stories.parents[1], env=env, capture_output=True, text=True)


@pytest.mark.parametrize(
    ("arguments", "names"),
    [
        ("", "failover everyday"),
        ("tests/stories", "failover everyday"),
        ("tests/stories/everyday.py", "everyday"),
        ("tests/stories/everyday.py::everyday-on-cluster", "everyday-on-cluster"),
        ("tests/stories/streams.py tests/stories/helm_upgrades.py", "helm-upgrades streams"),
        ("--long", "streams failover everyday everyday-on-cluster"),
        ("--manual", "helm-upgrades failover everyday"),
        ("-k streams", "streams"),
        ("-k helm-upgrades", "helm-upgrades"),
        ("-m manual", "helm-upgrades"),
    ],
)
def test_scripts_are_selected_at_their_own_paths_with_the_slowest_first(stories, arguments, names):
    listed = [line for line in run_pytest(stories, "--collect-only", *arguments.split()).stdout.splitlines() if "::" in line]
    files = {name: name.removesuffix("-on-cluster").replace("-", "_") for name in names.split()}
    assert listed == [f"tests/stories/{file}.py::{name}" for name, file in files.items()]


@pytest.mark.parametrize(
    ("arguments", "said"),
    [
        ("tests/stories/failover.py", "FAIL --kills 2 --stops 1 on strandline"),
        ("tests/stories/failover.py --long", "FAIL on strandline"),
        ("tests/stories/everyday.py --broker kafka", "FAIL on kafka"),
        ("tests/stories/failover.py --broker cluster", "failover: it chooses its brokers itself"),
    ],
)
def test_a_script_follows_the_options(stories, arguments, said):
    assert said in run_pytest(stories, *arguments.split()).stdout


def test_a_new_script_fails_the_collection_and_a_new_pytest_file_does_not(stories):
    (stories / "measure_more.py").touch()
    (stories / "test_more.py").write_text("def test_more(): pass")
    done = run_pytest(stories, "--collect-only")
    assert done.returncode == pytest.ExitCode.INTERRUPTED
    assert "tests/stories/measure_more.py is not in tests/lib/suite_list.py" in done.stdout
    assert "New measurements go to tests/bench" in done.stdout
    assert "tests/stories/test_more.py::test_more" in done.stdout


@pytest.mark.parametrize(("arguments", "is_isolated"), [("", True), ("--long", False)])
def test_only_the_workers_of_ci_have_their_own_networks(stories, arguments, is_isolated):
    for script in stories.iterdir():
        script.unlink()
    ours = os.readlink("/proc/self/ns/net")
    body = f"assert (os.readlink('/proc/self/ns/net') != {ours!r}) == {is_isolated}; socket.create_server(('127.0.0.1', 0))"
    (stories / "test_network.py").write_text(f"import os, socket\ndef test_network(): {body}")
    assert "1 passed" in run_pytest(stories, "-n", "auto", *arguments.split()).stdout
