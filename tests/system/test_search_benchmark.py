"""Runs the benchmark of searches at its smallest size: each search, merge and copy has the right result."""

import subprocess
import sys

import pytest

from broker import ROOT, die_with_parent


@pytest.mark.long(reason="runs a benchmark")
def test_each_part_has_the_right_results():
    line = [sys.executable, ROOT / "tests/bench/searches.py", "--smoke"]
    done = subprocess.run(line, text=True, capture_output=True, preexec_fn=die_with_parent)
    print(done.stdout, done.stderr)
    assert done.returncode == 0
    assert "topics copy" in done.stdout
