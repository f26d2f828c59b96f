"""The harness reports every kind of failure."""

import os
import subprocess
import sys

import pytest

from broker import ROOT
from scripts import problems_of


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
    env = {**os.environ, "PYTHONPATH": f"{ROOT}/tests/system:{ROOT}/tests/lib"}
    command = [sys.executable, "-m", "pytest", "-p", "conftest", "-n", "1", "--timeout", "3"]
    done = subprocess.run(command, cwd=tmp_path, env=env, capture_output=True, text=True)
    assert done.returncode == 1
    assert said in done.stdout
