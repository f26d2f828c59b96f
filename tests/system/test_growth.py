"""Runs the small version of the growth benchmark: no job's requests or bytes grow faster than the job."""

import subprocess
import sys

import pytest

from broker import ROOT, die_with_parent

BENCH = ROOT / "tests/bench"


@pytest.mark.long(reason="runs a benchmark")
def test_requests_and_bytes_follow_their_jobs():
    line = [sys.executable, BENCH / "growth.py", "--small"]
    done = subprocess.run(line, text=True, capture_output=True, preexec_fn=die_with_parent)
    print(done.stdout)
    assert done.stderr == ""
    assert done.stdout.partition("### Faster than the job")[2].strip() == "No count grows faster than its job."
    assert done.returncode == 0


@pytest.mark.parametrize(
    ("name", "dimension", "requests", "is_marked"),
    [
        ("start", "AGE", 110, False),
        ("start", "AGE", 1000, True),
        ("start", "PRODUCERS", 1000, True),
        ("start", "PARTITIONS", 1000, False),
        ("start", "PARTITIONS", 10_000, True),
        ("verify", "AGE", 1000, False),
        ("timestamp", "PARTITIONS", 1000, True),
    ],
)
def test_a_count_may_grow_only_with_its_job(monkeypatch, name, dimension, requests, is_marked):
    monkeypatch.syspath_prepend(BENCH)
    from growing.meter import Count
    from growing.report import Results
    from growing.rows import ROWS
    from growing.sizes import COLUMNS, USUAL, Dimension

    counts = {each: {name: {Count.REQUESTS: requests if each is Dimension[dimension] else 100}} for each in COLUMNS}
    results = Results(USUAL, [row for row in ROWS if row.name == name], counts)
    assert len(results.excesses([Count.REQUESTS])) == is_marked
