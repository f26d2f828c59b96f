"""Measures how old rows are when they reach Iceberg, and what a quiet partition's table costs. The store takes 40 ms.

STRANDLINE_BIN names another binary. The cost leaves out the first fifth of the run.
"""

import argparse
import bisect
import sys
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

import load
from cluster import Cluster
from distant_store import DistantStore
from iceberg_catalog import IcebergCatalog
from seaweed import SeaweedFS

MONTH_S, PAUSE_S = 30 * 86_400, 5
# The defaults that --scale divides.
BROKER_MS = {
    "remote.log.manager.task.interval.ms": 30_000,
    "strandline.table.catalog.commit.interval.ms": 60_000,
    "strandline.table.check.interval.ms": 3_600_000,
}
TOPIC_MS = {"strandline.tier.max.delay.ms": 120_000, "strandline.table.iceberg.snapshot.retention.ms": 3_600_000}


def run(cluster: Any, catalog: Any, partitions: int, minutes: int, scale: int) -> None:
    producer, began, lag_s, late_s = load.producer(cluster.bootstrap), time.monotonic(), 0, 0.0
    sent: list[tuple[int, float]] = []
    fees: list[tuple[float, float]] = []
    while (now := (time.monotonic() - began) * scale) < minutes * 60:
        for partition in range(partitions):
            producer.produce("t", b"x" * 100, partition=partition)
        producer.flush()
        sent.append((partitions * (len(sent) + 1), now))
        snapshot = "t" in catalog.tables and catalog.tables["t"].current_snapshot()
        rows = int(snapshot.summary["total-records"]) if snapshot else 0
        late_s = max(late_s, now - sent[min(bisect.bisect(sent, (rows + 1,)), len(sent) - 1)][1])
        if not fees or now - fees[-1][0] >= max(PAUSE_S, scale):
            lag_s = max(lag_s, *((it.metric("strandline_table_lag_seconds") or 0) * scale for it in cluster.live()))
            fees.append((now, cluster.metric("strandline_topic_store_cost_total", topic="t")))
        time.sleep(PAUSE_S / scale)
    (first_s, first), (last_s, last) = fees[len(fees) // 5], fees[-1]
    print(f"greatest lag of a partition {lag_s:.0f} s, and of the catalogue's count of rows {late_s:.0f} s")
    print(f"${(last - first) / (last_s - first_s) * MONTH_S / partitions:.2f} per partition and month")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--leaders", type=int, nargs=3, default=[800, 100, 100], help="the partitions of each broker")
    parser.add_argument("--minutes", type=int, default=10)
    parser.add_argument("--scale", type=int, default=1, help="divides the minutes, the intervals and the latency")
    options = parser.parse_args()
    of_broker, of_topic = ({name: str(ms // options.scale) for name, ms in it.items()} for it in (BROKER_MS, TOPIC_MS))
    of_topic |= {"strandline.table.format": "parquet", "strandline.table.iceberg.enable": "true"}
    replicas = [[broker] for broker, count in enumerate(options.leaders, 1) for _ in range(count)]
    with SeaweedFS() as s3, DistantStore(s3, 0.04 / options.scale) as store, IcebergCatalog() as catalog:
        with Cluster(settings={**store.settings(), **catalog.settings(), **of_broker}, env=s3.environment()) as cluster:
            admin = AdminClient({"bootstrap.servers": cluster.bootstrap})
            admin.create_topics([NewTopic("t", len(replicas), replica_assignment=replicas, config=of_topic)])["t"].result()
            run(cluster, catalog, len(replicas), options.minutes, options.scale)


if __name__ == "__main__":
    main()
