"""Measures produce and fetch throughput on a warm broker."""

from itertools import islice

from broker import log_bytes

from .. import clients
from ..batches import batches_of
from .base import Scenario, hot_metrics


BATCH = 64 << 10
# Keeps the batch size the same for any number of partitions.
BATCHES = ("batch.num.messages=64",)
PACE = 200_000_000


def mean_batch_bytes(broker, topic, most=20_000):
    """Returns the mean batch size in the log. The cost per record depends heavily on it."""
    sizes = [batch.size for batch in islice(batches_of(broker, topic), most)]
    return sum(sizes) / len(sizes) if sizes else 0.0


def tail_bytes(broker):
    """Returns the bytes of recent batches that Strandline keeps in memory. Returns 0 for Kafka, which uses the page cache instead."""
    return broker.metric("strandline_tail_bytes") or 0 if broker.kind == "strandline" else 0


def produce(name, what, partitions=6, size=1024, bytes_of=lambda sizes: sizes.hot, by_default=True, **load):
    def run(bench, broker):
        topic = bench.fresh_topic(name)
        count = min(partitions, max(6, partitions // bench.sizes.partitions_scale))
        clients.create_hot(broker, topic, count)
        if count > 6:
            # Keep one-time costs, mainly file creation, out of the measurement.
            clients.produce(broker, topic, count * BATCH, size=size, partitions=count, **load)
        before = log_bytes(broker, topic)
        with bench.measured(broker, name) as span:
            found = clients.produce(broker, topic, bytes_of(bench.sizes), size=size, partitions=count, **load)
        metrics = hot_metrics(span, found)
        metrics["peak_without_tail_mib"] = (span.peak_bytes - tail_bytes(broker)) / 2**20
        metrics["written_per_byte"] = span.written_bytes / (log_bytes(broker, topic) - before)
        metrics["batch_kib"] = mean_batch_bytes(broker, topic) / 1024
        clients.delete(broker, topic)
        return metrics

    return Scenario(name, what, run, by_default=by_default)


def optional_produce(name, what, **options):
    """Creates a produce scenario that does not run by default."""
    return produce(name, what, by_default=False, **options)


def small(sizes):
    return sizes.small


def catch_up(consumers):
    name = f"catch-up-x{consumers}"

    def run(bench, broker):
        topic = bench.fresh_topic(name)
        clients.create_hot(broker, topic, 6)
        clients.produce(broker, topic, bench.sizes.hot, partitions=6)
        with bench.measured(broker, name) as span:
            found = clients.consume(broker, topic, bench.sizes.hot, size=1024, partitions=6, consumers=consumers)
        clients.delete(broker, topic)
        return {**hot_metrics(span, found), "first_record_s": found["first_record_s"]}

    return Scenario(name, f"{consumers} consumer(s) read everything just produced (6 partitions, 1 KiB) from the beginning", run)


SCENARIOS = (
    produce("produce-6p", "1 KiB records, 6 partitions, acks=all, uncompressed"),
    produce("produce-1p", "1 KiB records, 1 partition, acks=all, uncompressed", partitions=1),
    produce("produce-100b", "100 B records, 6 partitions, acks=all, uncompressed", size=100, bytes_of=small),
    produce("produce-lz4", "1 KiB of JSON, 6 partitions, acks=all, lz4 by the client; bytes are counted before compression",
            codec="lz4", payload="json"),
    optional_produce("produce-zstd", "as produce-lz4, with zstd", codec="zstd", payload="json"),
    optional_produce("produce-100b-lz4", "100 B of JSON, 6 partitions, acks=all, lz4", size=100, bytes_of=small, codec="lz4", payload="json"),
    optional_produce("produce-100b-zstd", "100 B of JSON, 6 partitions, acks=all, zstd", size=100, bytes_of=small, codec="zstd", payload="json"),
    optional_produce("produce-10k", "10 KiB records, 6 partitions, acks=all, uncompressed", size=10240),
    optional_produce("produce-10k-lz4", "10 KiB of JSON, 6 partitions, acks=all, lz4", size=10240, codec="lz4", payload="json"),
    optional_produce("produce-10k-zstd", "10 KiB of JSON, 6 partitions, acks=all, zstd", size=10240, codec="zstd", payload="json"),
    optional_produce("produce-acks1", "as produce-6p, with acks=1", acks=1),
    optional_produce("produce-idempotent", "as produce-6p, by an idempotent producer", idempotent="true"),
    optional_produce("produce-16c", "as produce-6p, by 16 producers", producers=16),
    optional_produce("produce-200c", "as produce-6p, by 200 producers", producers=200),
    # With many partitions the client's batches are only 64 KiB. The baseline uses that batch size with 6 partitions.
    optional_produce("produce-6p-64k", "as produce-6p, with batches of 64 records: baseline for produce-100p and produce-1000p", properties=BATCHES),
    optional_produce("produce-100p", "1 KiB records, 100 partitions, batches of 64 records", partitions=100, properties=BATCHES),
    optional_produce("produce-1000p", "1 KiB records, 1,000 partitions, batches of 64 records", partitions=1000, properties=BATCHES),
    # With many partitions the client sends more slowly, so the broker pays for a wake-up on every request. These two scenarios send at the
    # same fixed rate, so that both include this cost.
    optional_produce("produce-6p-paced", "as produce-6p-64k, 200 MB/s: baseline for produce-1000p-paced", properties=BATCHES, rate=PACE),
    optional_produce("produce-1000p-paced", "as produce-1000p, 200 MB/s", partitions=1000, properties=BATCHES, rate=PACE),
    catch_up(1),
    catch_up(4),
)
