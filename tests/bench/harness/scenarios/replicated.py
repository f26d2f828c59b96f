"""Measures the cost of replication across three local brokers."""

import wire

from .. import clients, subjects
from .base import Scenario, hot_metrics

PARTITIONS = 6
CONNECTIONS = 8


class Leader:
    """The address of a partition's leader, for a load generator that connects to only one broker."""

    def __init__(self, address):
        self.bootstrap = address


def run(bench, kind):
    sizes = bench.sizes
    with subjects.ThreeBrokers(kind, bench.folder / f"three-{kind}") as cluster:
        first, *others = cluster.brokers.values()
        clients.create_hot(cluster, "warm", PARTITIONS, replicas=3)
        clients.produce(cluster, "warm", sizes.warm, partitions=PARTITIONS)
        clients.consume(cluster, "warm", sizes.warm, partitions=PARTITIONS)
        clients.delete(first, "warm")
        clients.create_hot(cluster, "replicated", PARTITIONS, replicas=3)
        with bench.measured(first, "replicated", others=others) as span:
            found = clients.produce(cluster, "replicated", sizes.hot, partitions=PARTITIONS)
        metrics = hot_metrics(span, found)
        with bench.measured(first, others=others) as span:
            found = clients.consume(cluster, "replicated", sizes.hot, size=1024, partitions=PARTITIONS)
        metrics |= {f"catch_up_{name}": hot_metrics(span, found)[name] for name in ("mb_per_s", "cpu_s_per_gb")}
        # Without the deletion, the kernel would write these files back while the latency is measured.
        clients.delete(first, "replicated")
        clients.create_hot(cluster, "due", 1, replicas=3)
        driver = clients.produce_at_fixed_times(Leader(wire.leader_of(cluster.bootstrap, "due")), "due", sizes.latency_s, max(1, sizes.latency_s // 3), partitions=1,
                                                rate=sizes.latency_rate // 2, connections=CONNECTIONS)
        latency = driver.result()["latency_ms"]
        return {**metrics, **{f"{name}_ms": latency[name] for name in ("p50", "p99", "p999", "max")}}


SCENARIOS = (
    Scenario("replicated", "three brokers, replication factor 3: like produce-6p and catch-up-x1, then latency at a scheduled 5 MB/s; CPU is the total of all brokers",
             run, shares_broker=False, by_default=False),
)
