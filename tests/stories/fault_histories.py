"""Injects seeded, overlapping faults into four brokers. They must lose nothing and recover without an operator.

    fault_histories.py [--seed 0] [--count 3] [--lanes 3] [--java-every 10] [--paths-every 2] [--keep FOLDER] [--no-shrink]
    fault_histories.py --history '[[0.5, 4.0, "freeze", 2, 0]]'

A history is a schedule of faults. Afterwards one broker is unhealthy, and must hand over.
On failure, the test prints the seed and the history.
It then removes one fault at a time and prints the shortest history that still failed.
"""

import argparse
import collections
import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import traceback
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from checks import Suite, require  # noqa: E402
from cluster import Node  # noqa: E402
from histories.availability import Availability  # noqa: E402
from histories.faults import Fault, draw  # noqa: E402
from histories.workload import Workload, copy_of  # noqa: E402
from histories.world import World  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402

LIMIT_S = 400
DEFAULT_LANES = 3


def play(seed, history, store, keep, lanes, java_every, paths_every):
    """Runs one history in this process, and prints its statistics as the last line."""
    # Linux may share the processors equally among sessions. The brokers of many lanes would starve the store and the clients. With few
    # lanes, as in CI, the brokers need their own shares beside other suites.
    Node.has_own_session = lanes <= DEFAULT_LANES
    history = [Fault(*each) for each in history]
    # As with Kafka, only flushed records survive when all replicas lose their power.
    all_lose_power = any(each.kind == "power_cut_of_all" for each in history)
    with contextlib.ExitStack() as stack:
        world = World(stack, store, {"log.flush.interval.messages": "1"} if all_lose_power else {})
        try:
            workload = Workload(world.cluster, with_java=seed % java_every == 0, paths_seed=None if seed % paths_every else seed)
            availability = Availability(world)
            world.play(history)
            recovery_s = world.await_recovery()
            availability.check(seed)
            records = workload.verify(world.all_lost_power_at)
            world.counts.update(workload.paths.counts() if workload.paths else {})
        except BaseException:
            for number, node in world.cluster.brokers.items() if keep else ():
                shutil.copy(node.log_path, Path(keep) / f"seed-{seed}-node-{number}.log")
                # The node may be down, or have no replica.
                with contextlib.suppress(Exception):
                    (Path(keep) / f"seed-{seed}-node-{number}-output.batches").write_bytes(copy_of(node, "output", 0))
            raise
    print(json.dumps({**world.counts, **workload.client_faults(), "records": records, "recovery_s": recovery_s}), flush=True)


def attempt(seed, history, s3, keep, chosen):
    """Runs `play` in a process with its own mount namespace. Returns (statistics or None on failure, output)."""
    # Each history has its own prefix. Otherwise its sweeps would list the objects of all earlier histories, and overload the store.
    job = seed, history, s3.settings(f"s3://strandline/{uuid.uuid4()}"), keep, chosen.lanes, chosen.java_every, chosen.paths_every
    command = ["timeout", "--signal=INT", "--kill-after=20", str(LIMIT_S), "unshare", "--mount", sys.executable, __file__, "--play", json.dumps(job)]
    done = subprocess.run(command, capture_output=True, text=True)
    return None if done.returncode else json.loads(done.stdout.splitlines()[-1]), done.stdout + done.stderr


def shortest(history, fails):
    for fault in list(history):
        shorter = [each for each in history if each is not fault]
        if fails(shorter):
            history = shorter
    return history


def run_all(suite, chosen, attempt):
    """Runs and shrinks the histories. Returns the statistics of those that passed."""
    seeds, passed = range(chosen.seed, chosen.seed + chosen.count), []
    histories = {seed: chosen.history or draw(seed) for seed in seeds}
    with ThreadPoolExecutor(chosen.lanes) as lanes:
        for seed, (figures, said) in zip(seeds, lanes.map(lambda seed: attempt(seed, histories[seed], chosen.keep), seeds)):
            with suite.check(f"seed {seed}: {', '.join(fault[2] for fault in histories[seed])}"):
                require(figures, f"{said}\n--seed {seed} --count 1 --history '{json.dumps(histories[seed])}'")
                passed.append(figures)
            if not figures and chosen.keep:
                (Path(chosen.keep) / f"seed-{seed}-clients.log").write_text(said)
            if not figures and not chosen.no_shrink:
                found = shortest(histories[seed], lambda history: not attempt(seed, history, None)[0])
                print(f"     the shortest history of seed {seed} that fails: --history '{json.dumps(found)}'", flush=True)
    return passed


def totals(passed):
    return f"{len(passed)} histories, {dict(sum(map(collections.Counter, passed), collections.Counter()))}"


def with_faults(suite, chosen):
    s3 = SeaweedFS()
    # One store serves all lanes, so it needs a large share of the processors. With few lanes, only the clients share this session, and a
    # high priority would starve them. The store then gets its own session instead.
    s3.launcher = ("setsid",) if chosen.lanes <= DEFAULT_LANES else ("nice", "-n", "-10")
    with s3:
        passed = run_all(suite, chosen, lambda seed, history, keep: attempt(seed, history, s3, keep, chosen))
    if recoveries := sorted(figures.pop("recovery_s") for figures in passed):
        print(f"     {totals(passed)}; all replicas in sync after "
              f"{recoveries[len(recoveries) // 2]:.1f} s (median), {recoveries[-1]:.1f} s (longest)", flush=True)


def main(chosen):
    suite = Suite("fault-histories")
    with suite.story():
        with_faults(suite, chosen)
    suite.finish()


if __name__ == "__main__":
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--seed", type=int, default=0, help="the first seed")
    options.add_argument("--count", type=int, default=3)
    options.add_argument("--lanes", type=int, default=DEFAULT_LANES, help="number of histories to run in parallel")
    options.add_argument("--java-every", type=int, default=10, metavar="N", help="add Java clients to every Nth seed (default: %(default)s)")
    options.add_argument("--paths-every", type=int, default=2, metavar="N", help="change the replication paths in every Nth seed (default: %(default)s)")
    options.add_argument("--history", type=json.loads, help="run these faults instead of generating them from the seeds")
    options.add_argument("--keep", metavar="FOLDER", default=tempfile.gettempdir(),
                         help="save the logs and the transactions' output of failed histories here (default: %(default)s)")
    options.add_argument("--no-shrink", action="store_true")
    options.add_argument("--play", type=json.loads, help=argparse.SUPPRESS)
    arguments = options.parse_args()
    if not arguments.play:
        main(arguments)
    # Use os._exit, because client threads would block a normal exit.
    try:
        play(*arguments.play)
    except BaseException:
        traceback.print_exc(limit=-3)
        os._exit(1)
    os._exit(0)
