"""Runs a history in a process of its own, and shortens one that fails."""

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from pathlib import Path

from broker import ROOT
from life.history import History
from life.known import Observed, explanation
from life.mix import LARGE
from life.world import clock

# The brokers see only their own loopback, and the processes and mounts end with the history.
ISOLATED = "setpriv --pdeathsig KILL unshare --net --mount --pid --fork --kill-child --mount-proc".split()
LIMIT_S, LARGE_SLOWDOWN, MAX_SHRINK_RUNS = 45, 3, 20


@dataclass
class Outcome:
    history: History
    home: Path
    seconds: float
    findings: list[Observed]
    actions: list[str] = field(default_factory=list)
    episodes: int = 0
    """How many have begun."""
    days: float = 0
    written: int = 0
    replayed: int = 0
    dropped_batches: list[int] = field(default_factory=list)
    """For each power cut, the batches that it has taken from the disks."""
    lost: int = 0
    """The acknowledged records that went with all their copies."""
    torn: int = 0
    run_reads: int = 0
    """The downloads of runs during the audits' searches."""
    repairs: dict[str, int] = field(default_factory=dict)
    levels: dict[str, tuple[float, float]] = field(default_factory=dict)

    def failures(self, is_strict: bool = False) -> list[Observed]:
        return [each for each in self.findings if is_strict or not explanation(each)]

    def discard(self) -> None:
        if not os.environ.get("STRANDLINE_KEEP"):
            shutil.rmtree(self.home)


def run(history: History, folder: Path, limit_s: float = LIMIT_S) -> Outcome:
    """`limit_s` is the real time after which a wait fails. A large history waits longer."""
    limit_s *= LARGE_SLOWDOWN if history.mix.has(LARGE) else 1
    folder.mkdir(parents=True, exist_ok=True)
    home, began_at = Path(tempfile.mkdtemp(prefix=f"seed-{history.seed}-", dir=folder.resolve())), time.monotonic()
    paths = {"PYTHONPATH": f"{ROOT}/tests/lib:{ROOT}/tests/stories", "TMPDIR": str(home), "no_proxy": "*"}
    env = {**os.environ, **paths, **clock.create(home / "clock"), "PYTHONDONTWRITEBYTECODE": ""}
    line = [*ISOLATED, sys.executable, "-m", "life.play", str(home), history.to_json(), str(limit_s)]
    try:
        timeout_s = limit_s * (5 + 5 * len(history.episodes) + history.days / 5)
        done = subprocess.run(line, env=env, capture_output=True, text=True, timeout=timeout_s, start_new_session=True)
        problem = f"exit code {done.returncode}: {done.stderr[-2000:]}" if done.returncode else None
    except subprocess.TimeoutExpired:
        problem = f"the history has not ended after {timeout_s:.0f} s"
    if problem:
        return Outcome(history, home, time.monotonic() - began_at, [Observed("test_error", None, problem, [])])
    fields = json.loads((home / "outcome.json").read_text())
    return Outcome(history, home, time.monotonic() - began_at, [Observed(**it) for it in fields.pop("findings")], **fields)


def until_failure(outcome: Outcome) -> History:
    """Returns the history without the episodes that did not begin."""
    return replace(outcome.history, episodes=outcome.history.episodes[: outcome.episodes or None])


def shortest(history: History, fails: Callable[[History], bool]) -> History:
    """Removes parts while the history still fails. A removal that has not worked is not tried again."""
    needed: set[frozenset[object]] = set()

    def parts(of: History) -> frozenset[object]:
        return frozenset((*of.mix.features, *(step for episode in of.episodes for step in episode)))

    for _ in range(MAX_SHRINK_RUNS):
        untried = (it for it in history.simpler() if not any(each <= parts(history) - parts(it) for each in needed))
        if not (simpler := next(untried, None)):
            break
        if fails(simpler):
            history = simpler
        else:
            needed.add(parts(history) - parts(simpler))
    return history
