"""Measures produce latency around an outage of the store, and the time to catch up. Run manually on an idle machine.

    measure_outage.py [--store seaweedfs|minio] [--outage-s 600] [--calm-s 60] [--mb-per-s 10] [--brokers 3] [--partitions 6] [--segment-mib 64] [--pairs 0]

The brokers use their default settings. Each broker and the store keep all records: by default, 45 GB in total.
Latency is the time from a record's scheduled send to its acknowledgement with acks=all.
A real store runs on other machines, so this one gets only the processor time that brokers and clients leave.
On a shared host, the p99 changes from minute to minute. `--pairs` therefore starts the catch-up with short periods in which
the uploads run and pause in turns. The time to catch up then counts from the end of these periods.
"""

import argparse
import statistics
import sys
import time
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import load  # noqa: E402
import strandline  # noqa: E402
import wire  # noqa: E402
from bucket_commands import BucketCommands  # noqa: E402
from checks import equal, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from flight_topic import MIB  # noqa: E402
from measured_stores import STORES  # noqa: E402
from steady_load import SteadyLoad, summary  # noqa: E402

TOPIC = "steady"
RATE_LIMIT = "remote.log.manager.copy.max.bytes.per.second"
UPLOADED = "strandline_uploaded_bytes_total"
PERIOD_S = 6


def tier_lags(cluster):
    return [value for broker in cluster.live() for name, _, value in broker.metrics() if name == "strandline_tier_lag_bytes"]


def alternate(cluster, steady, pairs):
    """Lets the catch-up run and pause in turns. Prints the latencies of both kinds of periods."""
    uploaded = Counter()
    for pair in range(pairs):
        # An upload in progress still finishes, and the limit lets one more start.
        for state, limit, settling_s in (("running", 2**63 - 1, 1), ("paused", 1, 5)):
            equal(wire.set_config(cluster.brokers[1].bootstrap, wire.BROKER, "", RATE_LIMIT, limit), 0, "the error code")
            steady.hold("switching", settling_s)
            uploaded[state] -= cluster.metric(UPLOADED)
            steady.hold((state, pair), PERIOD_S)
            steady.phase = "switching"
            uploaded[state] += cluster.metric(UPLOADED)
    steady.hold("switching", 1)
    equal(wire.set_config(cluster.brokers[1].bootstrap, wire.BROKER, "", RATE_LIMIT, 2**63 - 1), 0, "the error code")
    periods = {state: [steady.latencies.pop((state, pair)) for pair in range(pairs)] for state in ("running", "paused")}
    for state, latencies in periods.items():
        print(describe(f"uploads {state}", summary(sum(latencies, []))) + f"; uploaded {uploaded[state] / pairs / PERIOD_S / 1e6:.0f} MB/s")
    ratios = sorted(summary(running)["p99"] / summary(paused)["p99"] for running, paused in zip(*periods.values()))
    print(f"p99 with and without uploads: {statistics.median(ratios):.2f} times in the median pair ({ratios[0]:.2f} to {ratios[-1]:.2f})", flush=True)


def describe(phase, found):
    return f"{phase:<15} {found['records']:>7} records: p50 {found['p50']:.1f} ms, p99 {found['p99']:.1f} ms, longest {found['max']:.1f} ms"


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, default in {"outage-s": 600, "calm-s": 60, "mb-per-s": 10, "brokers": 3, "partitions": 6, "segment-mib": 64, "pairs": 0}.items():
        options.add_argument(f"--{name}", type=int, default=default)
    options.add_argument("--store", choices=STORES, default="seaweedfs")
    chosen = options.parse_args()
    strandline.DEFAULTS.clear()
    s3 = STORES[chosen.store]()
    s3.launcher = ("chrt", "--idle", "0")
    with s3, Cluster(chosen.brokers, s3.settings(), env=s3.environment()) as cluster:
        load.create(cluster, TOPIC, chosen.partitions, segment_bytes=chosen.segment_mib * MIB)
        steady = SteadyLoad(cluster.bootstrap, TOPIC, chosen.partitions, chosen.mb_per_s * 1e6, linger_ms=0)
        steady.start()
        steady.hold("warm-up", 3)
        steady.hold("before", chosen.calm_s)
        steady.phase = "store stops"
        s3.stop()
        steady.hold("outage", chosen.outage_s)
        steady.phase, backlog = "store starts", sum(tier_lags(cluster))
        s3.start()
        if chosen.pairs:
            alternate(cluster, steady, chosen.pairs)
        steady.phase, started = "catch-up", time.monotonic()
        wait_until(lambda: max(tier_lags(cluster)) <= chosen.segment_mib * MIB, "the upload of all sealed segments", 3600, 0.5)
        print(f"{backlog / 1e9:.2f} GB of tier lag after {chosen.outage_s} s; caught up in {time.monotonic() - started:.1f} s", flush=True)
        steady.hold("after", chosen.calm_s)
        for phase, found in steady.finish().items():
            print(describe(phase, found))
        report = BucketCommands(s3.settings(), s3.environment()).expect()
        print(f"verify found no problem and no gap in {report['bytes'] / 1e9:.2f} GB")


if __name__ == "__main__":
    main()
