#!/usr/bin/env python3
"""Runs the test suites and prints a summary. Each suite gets a fresh broker and a time limit.

    run.py [--only NAME]... [--quick] [--list] [--lanes N] [--broker strandline|cluster|kafka|kafka-tiered] [--replicas N] [--restless]
           [--also-cluster]

Four suites run in parallel, because suites mostly wait. --lanes 1 runs them one at a time with live output.
STRANDLINE_BIN names the broker (target/release/strandline). --only takes a part of a name and may be repeated.
With --broker cluster, --replicas N sets the replication factor (default: 3). --restless restarts a node at the beginning of each suite and about every 15 s.
--quick omits suites that take more than about a minute. Suites that do not support the chosen broker are reported as skipped.
--also-cluster runs the quick suites a second time, with three brokers.
The last line is "N passed, N failed".
"""

import argparse
import os
import re
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path
from typing import NamedTuple

TESTS = Path(__file__).resolve().parent
PYTHON = Path(os.environ.get("STRANDLINE_TOOLS", TESTS.parent / ".tools")) / "venv/bin/python"
CLIENTS = ("kcat", "confluent-kafka", "kafka-python", "aiokafka", "java", "franz-go", "kafkajs")


class Suite:
    """A test script with its timeout in seconds. `quick` includes it in --quick. `cannot` maps unsupported brokers to the reason."""

    def __init__(self, name, *command, limit=240, quick=True, **cannot):
        self.name, self.command, self.limit, self.quick = name, command, limit, quick
        self.cannot = {broker.replace("_", "-"): reason for broker, reason in cannot.items()}


NO_COLD_TIER = {"kafka": "it needs a cold tier: --broker kafka-tiered"}
NOTHING_COLD = {"kafka_tiered": "it does not use the cold tier: --broker kafka"}


def ours(what):
    return {"kafka": what, "kafka_tiered": what}


READS_ALL_LOGS = {"few_replicas": "it reads all partitions from the disk of one broker"}
OWN_CLUSTER = {**ours("it tests Strandline's replication"), "cluster": "it starts a cluster of its own"}
OWN_STORE = {**ours("it tests Strandline's use of the bucket"), "cluster": "it starts brokers of its own"}


SUITES = [
    *(Suite(each, "clients/suite.py", each, limit=400, quick=each in ("kcat", "confluent-kafka", "java")) for each in CLIENTS),
    Suite("cross", "clients/cross.py", limit=300, quick=False),
    Suite("java-admin", "clients/java/suite.py", "AdminSuite"),
    Suite("java-groups", "clients/java/suite.py", "GroupSuite"),
    Suite("java-transactions", "clients/java/suite.py", "TransactionSuite"),
    Suite("transactions", "stories/transactions.py"),
    Suite("transactions-tiers", "stories/transactions_tiers.py", limit=450, quick=False, **NO_COLD_TIER),
    Suite("transactions-tools", "stories/transactions_tools.py", quick=False, **READS_ALL_LOGS),
    Suite("cluster-transactions", "stories/cluster_transactions.py", limit=400, **ours("it starts a Strandline cluster"),
          cluster="it starts a cluster of its own"),
    Suite("streams", "stories/streams.py", limit=600, quick=False, **NOTHING_COLD),
    Suite("kafka-tools", "clients/kafka_tools/suite.py", limit=600, quick=False),
    Suite("dump-log", "stories/dump_log.py", quick=False, **READS_ALL_LOGS),
    Suite("compaction", "stories/compaction.py", limit=400, quick=False, **NOTHING_COLD, **READS_ALL_LOGS),
    Suite("connect", "stories/connect.py", limit=500, quick=False, **NOTHING_COLD),
    *(Suite(f"flights-{each}", "stories/flights.py", "--store", each, limit=400, quick=False, **ours("Kafka has no built-in cloud tier"),
            cluster="it copies the bucket of a single node") for each in ("gcs", "azure")),
    Suite("flights-file", "stories/flights.py", "--store", "file", limit=400, **NO_COLD_TIER),
    Suite("flights-s3", "stories/flights.py", "--store", "s3", limit=400, quick=False, **ours("Kafka has no built-in S3 tier")),
    Suite("cluster-faults", "stories/cluster_faults.py", limit=300, **ours("it tests Strandline's quorum"),
          cluster="it starts a cluster of its own"),
    Suite("cluster-roles", "stories/cluster_roles.py", limit=300, **ours("it starts a Strandline cluster"), cluster="it starts a cluster of its own"),
    Suite("failover", "stories/failover.py", limit=400, **OWN_CLUSTER),
    Suite("replicas", "stories/replicas.py", **OWN_CLUSTER),
    Suite("replica-repairs", "stories/replica_repairs.py", limit=300, **OWN_CLUSTER),
    Suite("reassignment", "stories/reassignment.py", **OWN_CLUSTER),
    Suite("balance", "stories/balance.py", limit=500, **OWN_CLUSTER),
    Suite("operations", "stories/operations.py", limit=500, **OWN_CLUSTER),
    Suite("rack-reads", "stories/rack_reads.py", **OWN_CLUSTER),
    Suite("health", "stories/health.py", limit=400, **OWN_CLUSTER),
    Suite("monitoring", "stories/monitoring.py", limit=400, **OWN_CLUSTER),
    Suite("fault-histories", "stories/fault_histories.py", "--seed", "139", limit=900, quick=False, **OWN_CLUSTER),
    Suite("cluster-flights-seaweedfs", "stories/cluster_flights.py", "--mib", "480", "--kills", "5", limit=900, quick=False, **OWN_STORE),
    Suite("cluster-flights-faulty", "stories/cluster_flights.py", "--faulty", "--small", limit=900, quick=False, **OWN_STORE),
    Suite("cluster-flights-moto", "stories/cluster_flights.py", "--store", "moto", "--small", limit=500, quick=False, **OWN_STORE),
    Suite("sweep", "stories/sweep.py", limit=500, quick=False, **OWN_STORE),
    *(Suite(f"rebuild-{each}", "stories/rebuild.py", "--store", each, "--rounds", rounds, limit=600, quick=False, **OWN_STORE)
      for each, rounds in (("file", "3"), ("s3", "2"))),
    Suite("rebuild-cuts", "stories/rebuild.py", "--cuts", "10", limit=600, quick=False, **OWN_STORE),
    Suite("rebuild-edges", "stories/rebuild_edges.py", limit=600, quick=False, **OWN_STORE),
    Suite("cold-reads", "stories/cold_reads.py", limit=300, quick=False, **OWN_STORE),
    Suite("savings", "stories/savings.py", limit=500, quick=False, **OWN_STORE),
    Suite("tables", "stories/tables.py", limit=500, quick=False, **OWN_STORE),
    Suite("tables-flights", "stories/tables_flights.py", "--days", "7", limit=500, quick=False, **OWN_STORE),
    Suite("tables-iceberg", "stories/tables_iceberg.py", limit=500, quick=False, **OWN_STORE),
    Suite("store-outage", "stories/store_outage.py", limit=900, quick=False, **OWN_STORE),
    Suite("bad-input-bucket", "stories/bad_input_bucket.py", limit=500, quick=False, **OWN_STORE),
    Suite("install", "stories/install.py", limit=600, quick=False, **ours("it installs Strandline"), cluster="it starts brokers of its own"),
    Suite("kill-loop", "stories/kill_loop.py", "--kills", "10", limit=400),
    Suite("rebalance", "stories/rebalance.py", quick=False),
    Suite("consumer-groups", "stories/consumer_groups.py", limit=600, quick=False, **OWN_CLUSTER),
    Suite("compare-admin", "stories/compare_admin.py", **ours("it starts both brokers"), cluster="it starts brokers of its own"),
    Suite("everyday", "stories/everyday.py", limit=300),
    Suite("tls", "stories/tls.py", **ours("it checks Strandline's metrics and log"), cluster="it starts brokers of its own"),
    Suite("sasl", "stories/sasl.py", **ours("it checks Strandline's metrics and log"), cluster="it starts brokers of its own"),
    Suite("acls", "stories/acls.py", **ours("it checks Strandline's metrics and logs"), cluster="it starts brokers of its own"),
    Suite("quotas", "stories/quotas.py", **ours("it checks Strandline's metrics and its quotas for cold reads"), cluster="it starts brokers of its own"),
    Suite("log-moves", "stories/log_moves.py", **OWN_CLUSTER),
    Suite("security-changes", "stories/security_changes.py", **OWN_CLUSTER),
    Suite("secrets", "stories/hidden_secrets.py", **ours("it uses Strandline-specific settings"), cluster="it starts brokers of its own"),
    Suite("bad-input-frames", "stories/bad_input_frames.py"),
    Suite("bad-input-groups", "stories/bad_input_groups.py", **ours("it checks Strandline's limits"), cluster="it starts a broker of its own"),
    Suite("bad-input-batches", "stories/bad_input_batches.py"),
    Suite("bad-input-disk", "stories/bad_input_disk.py", limit=500, **ours("Kafka exits when a disk is full")),
    Suite("bad-input-start", "stories/bad_input_start.py", limit=400, **ours("it uses Strandline-specific settings and buckets")),
    Suite("tier-edges", "stories/tier_edges.py", limit=300, quick=False, **ours("it watches and breaks Strandline's bucket")),
    Suite("corruption", "stories/corruption.py", limit=400, quick=False, **ours("it damages Strandline's own files")),
]


class Job(NamedTuple):
    """One run of a suite with one kind of broker."""

    name: str
    suite: Suite
    broker: str


def run(job, lane, say):
    """Runs one job in its own process session and returns (passed, failed)."""
    name, suite, broker = job
    started = time.monotonic()
    process = subprocess.Popen([str(PYTHON), str(TESTS / suite.command[0]), *suite.command[1:]], stdin=subprocess.DEVNULL,
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", start_new_session=True,
                               env={**os.environ, "STRANDLINE_TEST_BROKER": broker, "STRANDLINE_TEST_LANE": str(lane), "PYTHONUNBUFFERED": "1"})
    late = []

    def stop():
        late.append(True)
        # Dump the suite's thread stacks (see checks.py), then kill it.
        process.send_signal(signal.SIGUSR1)
        time.sleep(1)
        os.killpg(process.pid, signal.SIGKILL)

    timer = threading.Timer(suite.limit, stop)
    timer.start()
    passed, failed = 0, 0
    for line in process.stdout:
        passed += line.startswith("ok ")
        failed += line.startswith("FAIL")
        if not re.fullmatch(r"\d+ passed, \d+ failed\s*", line):
            say(line.rstrip("\n"))
    code = process.wait()
    timer.cancel()
    took = time.monotonic() - started
    if late:
        say(f"FAIL {name}: timed out after {suite.limit} s")
        failed += 1
    elif code != 0 and failed == 0 or passed + failed == 0:
        say(f"FAIL {name}: exit code {code} with {passed} checks")
        failed += 1
    say(f"--- {name}: {passed} passed, {failed} failed in {took:.0f} s")
    return passed, failed


def run_all(jobs, lanes):
    """Runs up to `lanes` jobs in parallel, longest first. Returns [(name, passed, failed)] in the original order."""
    waiting = sorted(jobs, key=lambda each: -each.suite.limit) if lanes > 1 else list(jobs)
    results, printing = {}, threading.Lock()

    def work(lane):
        while True:
            try:
                job = waiting.pop(0)
            except IndexError:
                return
            with printing:
                print(f"--- {job.name}", flush=True)
            if lanes == 1:
                results[job.name] = run(job, lane, lambda line: print(line, flush=True))
                continue
            # Buffer the output, so that parallel jobs do not interleave.
            lines = []
            results[job.name] = run(job, lane, lines.append)
            with printing:
                print("\n".join(lines), flush=True)

    threads = [threading.Thread(target=work, args=(lane,), daemon=True) for lane in range(lanes)]
    for each in threads:
        each.start()
    for each in threads:
        each.join()
    return [(each.name, *results[each.name]) for each in jobs]


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--only", action="append", default=[])
    options.add_argument("--quick", action="store_true")
    options.add_argument("--list", action="store_true")
    options.add_argument("--lanes", type=int, default=4, choices=range(1, 6))
    options.add_argument("--broker", default="strandline", choices=("strandline", "cluster", "kafka", "kafka-tiered"))
    options.add_argument("--replicas", choices=("1", "2", "3"))
    options.add_argument("--restless", action="store_true")
    options.add_argument("--also-cluster", action="store_true")
    chosen = options.parse_args()
    os.environ.update({"STRANDLINE_TEST_REPLICAS": chosen.replicas or "", "STRANDLINE_TEST_RESTLESS": "1" if chosen.restless else ""})
    asked = [each for each in SUITES if (each.quick or not chosen.quick or chosen.only)
             and (not chosen.only or any(part in each.name for part in chosen.only))]
    for each in asked:
        if chosen.replicas in ("1", "2") and "few-replicas" in each.cannot:
            each.cannot["cluster"] = each.cannot["few-replicas"]
    jobs = [Job(each.name, each, chosen.broker) for each in asked if chosen.broker not in each.cannot]
    if chosen.also_cluster:
        jobs += [Job(f"{each.name} (cluster)", each, "cluster") for each in asked if each.quick and "cluster" not in each.cannot]
    skipped = [each for each in asked if chosen.broker in each.cannot]
    if chosen.list:
        print("\n".join(f"{name:<28} {suite.limit:>4} s{'' if suite.quick else '  not with --quick'}" for name, suite, _ in jobs))
        for each in skipped:
            print(f"{each.name:<28} skipped: {each.cannot[chosen.broker]}")
        return
    if not PYTHON.exists():
        sys.exit(f"no {PYTHON}: run tests/install.sh first")
    started = time.monotonic()
    results = run_all(jobs, min(chosen.lanes, len(jobs)) or 1)
    for each in skipped:
        print(f"SKIPPED {each.name}, not with --broker {chosen.broker}: {each.cannot[chosen.broker]}")
    for name, _, failed in results:
        if failed:
            print(f"failed: {name} ({failed})")
    passed, failed = sum(each[1] for each in results), sum(each[2] for each in results)
    print(f"{len(results)} suites in {time.monotonic() - started:.0f} s" + (f", {len(skipped)} skipped" if skipped else ""))
    print(f"{passed} passed, {failed} failed", flush=True)
    sys.exit(1 if failed or not passed else 0)


if __name__ == "__main__":
    main()
