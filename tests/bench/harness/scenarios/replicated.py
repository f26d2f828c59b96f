"""Measures the cost of replication across three local brokers."""

import wire
from checks import Failed

from .. import clients, subjects
from .base import Scenario, hot_metrics

PARTITIONS = 6
CONNECTIONS = 8


class Leader:
    """The address of a partition's leader, for a load generator that connects to only one broker."""

    def __init__(self, address):
        self.bootstrap = address


def create(cluster, topic, partitions):
    code, message = wire.create_topic(cluster.bootstrap, topic, partitions, {"remote.storage.enable": "false", "file.delete.delay.ms": "200"}, replicas=3)
    if code:
        raise Failed(f"create {topic}: error {code} {message}")
    clients.wait_partitions_ready(cluster, topic, partitions)


def measured(bench, cluster):
    first, *others = cluster.brokers.values()
    return bench.measured(first, "replicated", [broker.process.pid for broker in others])


def run(bench, kind):
    sizes = bench.sizes
    with subjects.ThreeBrokers(kind, bench.folder / f"three-{kind}") as cluster:
        create(cluster, "warm", PARTITIONS)
        clients.produce(cluster, "warm", sizes.warm, partitions=PARTITIONS)
        clients.consume(cluster, "warm", sizes.warm, partitions=PARTITIONS)
        clients.delete(next(iter(cluster.brokers.values())), "warm")
        create(cluster, "replicated", PARTITIONS)
        with measured(bench, cluster) as span:
            found = clients.produce(cluster, "replicated", sizes.hot, partitions=PARTITIONS)
        span.cpu_s, span.helpers_cpu_s = span.cpu_s + span.helpers_cpu_s, 0.0
        metrics = hot_metrics(span, found)
        # These metrics cover only one of the three brokers.
        del metrics["peak_mib"]
        metrics.pop("system_share", None)
        create(cluster, "due", 1)
        driver = clients.produce_at_fixed_times(Leader(wire.leader_of(cluster.bootstrap, "due")), "due", sizes.latency_s, max(1, sizes.latency_s // 3), partitions=1,
                                                rate=sizes.latency_rate // 2, connections=CONNECTIONS)
        latency = driver.result()["latency_ms"]
        return {**metrics, **{f"{name}_ms": latency[name] for name in ("p50", "p99", "p999", "max")}}


SCENARIOS = (
    Scenario("replicated", "three brokers, replication factor 3: like produce-6p, then latency at a scheduled 5 MB/s; CPU is the total of all brokers",
             run, shares_broker=False, by_default=False),
)
