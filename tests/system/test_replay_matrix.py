"""Runs the small matrix of replays: each consumer gets its records, and no row downloads much more than it consumes."""

import subprocess
import sys

import pytest

from broker import ROOT, die_with_parent


@pytest.mark.timeout(600)
@pytest.mark.long(reason="runs a benchmark")
def test_no_row_downloads_much_more_than_it_consumes():
    line = [sys.executable, ROOT / "tests/bench/replays.py", "--small"]
    done = subprocess.run(line, text=True, capture_output=True, preexec_fn=die_with_parent)
    print(done.stdout, done.stderr)
    assert done.stdout.partition("### Failed counts")[2].strip() == "No count has failed."
    assert done.returncode == 0
