"""Measures reads of records that are on disk, but not in the broker's memory or the page cache."""

from .. import clients, subjects
from ..raw_store import evict_pages
from .base import Scenario, hot_metrics


def from_disk(bench, kind):
    """Measures reads after a restart has emptied the broker's memory. A warm-up on another topic avoids measuring a cold JVM."""
    name, sizes = "catch-up-disk", bench.sizes
    broker = subjects.make(kind, bench.folder)
    try:
        broker.start()
        topic = bench.fresh_topic(name)
        clients.create_hot(broker, topic, 6)
        clients.produce(broker, topic, sizes.hot, partitions=6)
        broker.restart()
        clients.wait_partitions_ready(broker, topic, 6)
        bench.warm(broker)
        for folder in broker.log_dir().glob(f"{topic}-*"):
            evict_pages(folder)
        with bench.measured(broker, name) as span:
            found = clients.consume(broker, topic, sizes.hot, size=1024, partitions=6)
        return {**hot_metrics(span, found), "first_record_s": found["first_record_s"], "read_per_byte": span.read_bytes / found["bytes"]}
    finally:
        subjects.discard(broker)


SCENARIOS = (
    Scenario("catch-up-disk", "1 consumer replays records (6 partitions, 1 KiB) that are neither in memory nor in the page cache", from_disk,
             shares_broker=False, by_default=False),
)
