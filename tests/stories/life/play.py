"""Runs one history in this process, which must have the shared clock and its own namespaces. See runner.py."""

import json
import os
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Callable
from functools import partial
from pathlib import Path

from life.actions import ACTIONS
from life.actions.turn import OVERLAP_S, Turn
from life.audit import complaints, rounds, stored
from life.history import Episode, History
from life.journal import Ended, Journal
from life.mix import DAY
from life.oracle import space
from life.oracle.facts import Finding
from life.stage import Stage
from life.world.clock import Clock

FIRST_DAYS, DAYS_PER_AUDIT = 4, 30


def guarded(journal: Journal, work: Callable[[], None]) -> None:
    try:
        work()
    except Ended:
        pass
    except Exception:
        journal.report([Finding("test_error", None, traceback.format_exc())])


def play_episode(stage: Stage, episode: Episode) -> None:
    """Starts each action once the fault of the previous one is in effect."""

    def take(turn: Turn) -> None:
        guarded(stage.journal, partial(ACTIONS[turn.name].run, turn))
        stage.journal.note(f"{turn.name} has ended")
        turn.in_effect.set()
        turn.ended.set()

    complaints.check_repairs(stage)
    stage.journal.forget_causes()
    stage.site.forget_errors()
    stage.operator.outputs.clear()
    began = time.time()
    turns: list[Turn] = []
    turns += [Turn(stage, *step, turns) for step in episode]
    for turn in turns:
        threading.Thread(target=take, args=(turn,), daemon=True).start()
        turn.in_effect.wait(OVERLAP_S)
    for turn in turns:
        turn.ended.wait()
    stage.ledger.disturbed_s += time.time() - began
    stage.journal.end_if_broken()


def play(stage: Stage, history: History, figures: dict[str, object]) -> None:
    for node in stage.site.nodes.values() if history.days else ():
        node.settings |= stored.SMALL_POOLS
        node.env = {**node.env, **stored.PURGE_AT_ONCE}
    stage.set_up()
    for _ in range(FIRST_DAYS):
        rounds.pass_day(stage)
    rounds.audit(stage)
    for count, episode in enumerate(history.episodes, 1):
        figures["episodes"] = count
        play_episode(stage, episode)
        rounds.audit_twice(stage)
    meter = stored.Meter(stage)
    while stage.journal.day < history.days:
        rounds.pass_day(stage)
        meter.sample()
        if len(meter.samples) % DAYS_PER_AUDIT == 0 or stage.journal.day >= history.days:
            rounds.audit(stage)
            stored.check_bucket(stage)
    figures["levels"] = space.levels(meter.samples, history.mix.retention_days)
    figures["replayed"] = rounds.conclude(stage)
    stage.journal.report(space.judge_growth(meter.samples, history.mix.retention_days))


def main(home: Path, history: History, limit_s: float) -> None:
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    # The store's threads must not wait long for those that decode records.
    sys.setswitchinterval(0.002)
    # From now on, a file's time that a broker has set differs from any that the kernel sets.
    Clock().leap(DAY)
    journal = Journal(open(home / "trace.log", "w"))
    journal.note(history.to_json())
    stage = Stage(home, history.seed, history.mix, journal, limit_s)
    figures: dict[str, object] = {}
    guarded(journal, lambda: play(stage, history, figures))
    findings = [{**finding._asdict(), "causes": causes + stage.site.errors()} for finding, causes in list(journal.findings)]
    reached = sorted(journal.reached & ACTIONS.keys())
    figures |= {"findings": findings, "actions": reached, "days": journal.day, "written": len(stage.ledger.writes)}
    lost = sum(write.is_lost for write in list(stage.ledger.writes.values()))
    figures |= {
        "dropped_batches": stage.ledger.dropped_batches,
        "lost": lost,
        "torn": stage.ledger.torn,
        "run_reads": stage.ledger.run_reads,
        "repairs": journal.repairs,
    }
    if findings:
        stage.site.preserve()
    (home / "outcome.json").write_text(json.dumps(figures))


if __name__ == "__main__":
    main(Path(sys.argv[1]), History.from_json(sys.argv[2]), float(sys.argv[3]))
    # The clients' threads would block a normal exit.
    os._exit(0)
