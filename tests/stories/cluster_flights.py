"""Tiers flight data on three brokers whose leaders are killed throughout. Afterwards, verify reports nothing and a replay is exact.

    cluster_flights.py [--store seaweedfs|moto] [--faulty] [--small] [--mib 2048] [--segment-mib 8] [--kills 8] [--seed N]

A second topic has segments that need multipart uploads. --small changes the defaults to 72 MiB, segments of 1 MiB and three kills.
"""

import argparse
import math
import random
import sys
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import wire  # noqa: E402
from bucket_commands import BucketCommands, parsed, segment_keys  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster  # noqa: E402
from faulty_store import EXPECTED_WITHOUT_THE_STORE, FaultyStore, SeededFaults  # noqa: E402
from flight_topic import LIMIT_S, MIB, RECORDS_PER_MIB, SMALL_PARTS, SWEEPING, FlightTopic  # noqa: E402
from moto_s3 import Moto  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402

PARTITIONS = 24
LARGE_SEGMENT_MIB, LARGE_MIB_PER_KILL = 17, 12
STORES = {"seaweedfs": SeaweedFS, "moto": Moto}
SETTINGS = {**SWEEPING, **SMALL_PARTS, "strandline.tier.sweep.interval.ms": "5000", "broker.heartbeat.interval.ms": "500"}


def produce_and_kill(cluster, flights, large, chosen):
    """Produces in rounds. In the middle of each round, a leader is killed and restarted."""
    chance, mib = random.Random(chosen.seed), math.ceil(chosen.mib / chosen.kills / PARTITIONS)
    with ThreadPoolExecutor() as pool:
        for _ in range(chosen.kills):
            moment = flights.acknowledged + chance.uniform(0.2, 0.8) * mib * PARTITIONS * RECORDS_PER_MIB
            victim = cluster.leader(flights.name, chance.randrange(PARTITIONS))
            sending = [pool.submit(flights.send, mib), pool.submit(large.send, LARGE_MIB_PER_KILL)]
            wait_until(lambda: flights.acknowledged >= moment or sending[0].done(), "acknowledgements", LIMIT_S, 0.01)
            cluster.kill(victim)
            cluster.await_in_sync()
            cluster.start(victim)
            for each in sending:
                each.result()
            cluster.await_in_sync()
            wire.elect_preferred_leaders(cluster.bootstrap)


def story(suite, cluster, s3, chosen):
    bucket = BucketCommands(s3.settings(), s3.environment("reader", "reader-secret"))
    with suite.check(f"{chosen.mib} MiB are acknowledged while {chosen.kills} leaders are killed", needed=True):
        topics = (FlightTopic(cluster, "flights", PARTITIONS, segment_bytes=chosen.segment_mib * MIB),
                  FlightTopic(cluster, "large", segment_bytes=LARGE_SEGMENT_MIB * MIB))
        produce_and_kill(cluster, *topics, chosen)
    with suite.check("all records are tiered and deleted locally", needed=True):
        for topic in topics:
            topic.make_cold()
    with suite.check("a replay from the bucket is exact"):
        for topic in topics:
            topic.replay()
        fetched = cluster.metric("strandline_cold_fetch_bytes_total")
        require(fetched >= 0.9 * chosen.mib * MIB, f"only {fetched} bytes came from the bucket")
    with suite.check("sweeps remove all orphans and unfinished uploads"):
        live = bucket.segment_keys("flights", "large")
        wait_until(lambda: equal([*segment_keys(s3.keys()) ^ live, *s3.unfinished_uploads()], [], "keys") or True, "the sweeps", LIMIT_S, 1)
    with suite.check("verify reports nothing"):
        report = parsed(bucket.verify("--json", "--orphan-age-minutes", "0"))
        equal((report["findings"], report["partitions"]), ([], PARTITIONS + 1), "findings and partitions")
        require(report["bytes"] >= chosen.mib * MIB, f"too few bytes: {report}")
        print(f"     {report['bytes'] / 1e9:.2f} GB in {report['segments']} objects", flush=True)


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--store", choices=STORES, default="seaweedfs")
    options.add_argument("--faulty", action="store_true", help="inject faults between the brokers and the store")
    options.add_argument("--small", action="store_true")
    options.add_argument("--mib", type=int, default=2048)
    options.add_argument("--segment-mib", type=int, default=8)
    options.add_argument("--kills", type=int, default=8)
    options.add_argument("--seed", type=int, default=1)
    if options.parse_args().small:
        options.set_defaults(mib=72, segment_mib=1, kills=3)
    chosen = options.parse_args()
    suite, faults = Suite(f"cluster-flights-{'faulty' if chosen.faulty else chosen.store}"), SeededFaults(chosen.seed)
    with (suite.story(), STORES[chosen.store]() as s3, FaultyStore(s3, chosen.seed, hang_s=5) as proxy,
          Cluster(3, {**(proxy if chosen.faulty else s3).settings(), **SETTINGS}, env=s3.environment()) as cluster):
        proxy.hook = faults
        with suite.story():
            story(suite, cluster, s3, chosen)
        if chosen.faulty:
            with suite.check("each kind of request got each of its faults"):
                print(f"     {dict(Counter(each.fault or 'no fault' for each in proxy.seen()))}", flush=True)
                equal(faults.missing(proxy.seen()), [], "faults that did not happen")
        # On a busy machine, requests can also time out without the proxy. If that lasts, the broker hands its partitions over.
        brokers.check_log(suite, cluster, (*EXPECTED_AFTER_FAULTS, *EXPECTED_WITHOUT_THE_STORE, 'is unhealthy.*reason="no_bucket"'))
    suite.finish()


if __name__ == "__main__":
    main()
