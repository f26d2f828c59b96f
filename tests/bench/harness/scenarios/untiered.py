"""The workloads of the https- scenarios without tiering. They share brokers, because Kafka is slow to start and warm up."""

from .. import clients
from ..deployment import deployed
from ..runner import Bench
from .base import Scenario
from .workloads import Figures, catch_up, first_start, latency, produce, warm


def single(bench: Bench, kind: str) -> Figures:
    with deployed(bench, kind) as site:
        figures = first_start(site)
        warm(site)
        topic = site.create("produce")
        figures |= produce(site, topic, "untiered-single") | catch_up(site, topic, "untiered-single")
        if kind == "kafka":
            # https-mixed measures Kafka's latency, with and without a load on the store.
            return figures
        clients.delete(site.first, topic)
        return figures | latency(site, "untiered-single-mixed")


def replicated(bench: Bench, kind: str) -> Figures:
    with deployed(bench, kind, is_replicated=True) as site:
        warm(site)
        return produce(site, site.create("produce"), "untiered-replicated")


SCENARIOS = tuple(
    Scenario(name, what, run, shares_broker=False, by_default=False)
    for name, what, run in (
        ("untiered-single", "the workloads of https-produce and, for Strandline, https-mixed, without tiering", single),
        ("untiered-replicated", "the workload of https-replicated, without tiering", replicated),
    )
)
