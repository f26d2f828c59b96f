#!/usr/bin/env python3
"""Runs each simulator with new seeds for a given CPU time. Run it by hand; see tests/README.md."""

import argparse
import json
import os
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[1]


class Simulator(NamedTuple):
    """`program` is the main file of a test program. One process runs `batch` histories, enough for the test's checks of coverage."""

    program: str
    test: str
    batch: int


SIMULATORS = {
    "replication": Simulator("crates/simulation/tests/seeds.rs", "no_committed_record_is_lost", 2000),
    "replica-logs": Simulator("crates/log/src/lib.rs", "simulated_replicas_recover_their_logs", 8),
    "power-cuts": Simulator("crates/log/src/lib.rs", "durable_records_survive_a_power_loss", 8),
    "truncations": Simulator("crates/log/src/lib.rs", "power_loss_never_mixes_truncated_and_new_records", 8),
    "bucket": Simulator("tiering/tests/cold_tier/main.rs", "random_histories_keep_the_invariants", 1000),
    "compaction": Simulator("tiering/tests/cold_tier/main.rs", "random_histories_keep_the_newest_value", 100),
    "tables": Simulator("crates/lake/tests/histories/main.rs", "t14_t15_random_histories", 12),
    "groups": Simulator("crates/group-coordinator/tests/rules/main.rs", "random_histories_keep_the_promises", 200),
    "queues": Simulator("crates/share/tests/rules/main.rs", "no_record_is_lost_held_twice", 2000),
    "broker": Simulator("broker/src/lib.rs", "every_reader_agrees_with_the_model_in_other_histories", 48),
}


def build():
    """Builds the tests without optimisation. Returns their programs by main file."""
    command = ["cargo", "test", "--workspace", "--exclude", "strandline-fuzz", "--locked", "--no-run", "--message-format=json-render-diagnostics"]
    messages = map(json.loads, subprocess.check_output(command, cwd=ROOT).splitlines())
    return {Path(each["target"]["src_path"]): each["executable"] for each in messages if each.get("executable") and each["profile"]["test"]}


def run(name, programs, first, seconds):
    """Runs batches until they have used `seconds` of CPU time, or one fails. Returns whether all passed."""
    simulator, seed, cpu_s, started = SIMULATORS[name], first, 0, time.monotonic()
    while cpu_s < seconds:
        seeds = {"STRANDLINE_SEED": seed, "PROPTEST_RNG_SEED": seed, "STRANDLINE_SEEDS": simulator.batch, "PROPTEST_CASES": simulator.batch}
        with subprocess.Popen([programs[ROOT / simulator.program], simulator.test], text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              env=os.environ | {key: str(value) for key, value in seeds.items()}) as process:
            output = process.stdout.read()
            _, status, usage = os.wait4(process.pid, 0)
        if status or " 1 passed;" not in output:
            print(f"{output}\nFAIL {name}: to repeat, use --only {name} --seed {seed}", flush=True)
            return False
        seed, cpu_s = seed + simulator.batch, cpu_s + usage.ru_utime + usage.ru_stime
    print(f"ok   {name}: {seed - first:,} histories in {time.monotonic() - started:.0f} s, with {cpu_s:.0f} s of CPU", flush=True)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--minutes", type=float, default=10, help="the CPU time for each simulator (default: 10)")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="the first seed (default: the current time)")
    parser.add_argument("--only", action="append", choices=SIMULATORS)
    parser.add_argument("--lanes", type=int, default=os.cpu_count(), help="simulators that run in parallel (default: one per processor)")
    chosen, programs = parser.parse_args(), build()
    print(f"     --seed {chosen.seed}", flush=True)
    with ThreadPoolExecutor(chosen.lanes) as lanes:
        passed = list(lanes.map(lambda name: run(name, programs, chosen.seed, 60 * chosen.minutes), chosen.only or SIMULATORS))
    sys.exit(0 if all(passed) else 1)


if __name__ == "__main__":
    main()
