"""Measures produce latency around an outage of the store, and the time to catch up. Run manually on an idle machine.

    measure_outage.py [--store seaweedfs|minio] [--outage-s 600] [--calm-s 60] [--mb-per-s 10] [--brokers 3] [--partitions 6] [--segment-mib 64]

The brokers use their default settings. Each broker and the store keep all records: by default, 45 GB in total.
Latency is the time from a record's scheduled send to its acknowledgement with acks=all.
A real store runs on other machines, so this one gets only the processor time that brokers and clients leave.
A busy host changes the p99 of a VM more than the catch-up does, so each phase also has the p99 of its undisturbed periods.
"""

import argparse
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import load  # noqa: E402
import strandline  # noqa: E402
from bucket_commands import BucketCommands  # noqa: E402
from checks import wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from flight_topic import MIB  # noqa: E402
from measured_stores import STORES  # noqa: E402
from steady_load import SteadyLoad, summary  # noqa: E402

TOPIC = "steady"


def tier_lags(cluster):
    return [value for broker in cluster.live() for name, _, value in broker.metrics() if name == "strandline_tier_lag_bytes"]


class HostWatch(threading.Thread):
    """Records the tenths of a second in which a VM's host took no processor time from it."""

    def __init__(self):
        super().__init__(daemon=True)
        self.undisturbed = set()

    def run(self):
        last = None
        while True:
            time.sleep(0.1 - time.monotonic() % 0.1)
            tenth, stolen = round(time.monotonic() * 10), Path("/proc/stat").read_text().split(maxsplit=9)[8]
            if last == (tenth - 1, stolen):
                self.undisturbed.add(tenth - 1)
            last = tenth, stolen

    def describe(self, samples):
        kept = [latency for due, latency in samples if int(due * 10) in self.undisturbed]
        return f"{len(kept) / len(samples):.0%} undisturbed" + (f", with p99 {summary(kept)['p99']:.1f} ms" if kept else "")


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    for name, default in {"outage-s": 600, "calm-s": 60, "mb-per-s": 10, "brokers": 3, "partitions": 6, "segment-mib": 64}.items():
        options.add_argument(f"--{name}", type=int, default=default)
    options.add_argument("--store", choices=STORES, default="seaweedfs")
    chosen = options.parse_args()
    strandline.DEFAULTS.clear()
    s3 = STORES[chosen.store]()
    s3.launcher = ("chrt", "--idle", "0")
    with s3, Cluster(chosen.brokers, s3.settings(), env=s3.environment()) as cluster:
        load.create(cluster, TOPIC, chosen.partitions, segment_bytes=chosen.segment_mib * MIB)
        steady = SteadyLoad(cluster.bootstrap, TOPIC, chosen.partitions, chosen.mb_per_s * 1e6, linger_ms=0)
        host = HostWatch()
        host.start()
        steady.start()
        steady.hold("warm-up", 3)
        steady.hold("before", chosen.calm_s)
        steady.phase = "store stops"
        s3.stop()
        steady.hold("outage", chosen.outage_s)
        steady.phase, backlog = "store starts", sum(tier_lags(cluster))
        s3.start()
        steady.phase, started = "catch-up", time.monotonic()
        wait_until(lambda: max(tier_lags(cluster)) <= chosen.segment_mib * MIB, "the upload of all sealed segments", 3600, 0.5)
        print(f"{backlog / 1e9:.2f} GB of tier lag after {chosen.outage_s} s; caught up in {time.monotonic() - started:.1f} s", flush=True)
        steady.hold("after", chosen.calm_s)
        for phase, found in steady.finish().items():
            print(f"{phase:<13} {found['records']:>7} records: p50 {found['p50']:.1f} ms, p99 {found['p99']:.1f} ms, longest {found['max']:.1f} ms; {host.describe(steady.samples[phase])}")
        report = BucketCommands(s3.settings(), s3.environment()).expect()
        print(f"verify found no problem and no gap in {report['bytes'] / 1e9:.2f} GB")


if __name__ == "__main__":
    main()
