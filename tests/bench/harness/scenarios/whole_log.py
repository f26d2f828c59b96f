"""Measures compaction, and restarts of a broker with large logs."""

import time

import wire
from checks import wait_until

from .. import clients, subjects
from .base import Scenario
from .start import is_ready, seconds_until

RECORD = 1024
# Compaction leaves a quarter of the records.
VALUES_PER_KEY = 4
CLEAN_SEGMENT = 64 << 20
PARTITIONS = 200


def cleaned_to(broker, topic):
    """Returns the partition's offset in the cleaner checkpoint. Both Strandline and Kafka write this file."""
    try:
        lines = (broker.log_dir() / "cleaner-offset-checkpoint").read_text().splitlines()[2:]
    except FileNotFoundError:
        return 0
    entries = [line.rsplit(" ", 2) for line in lines]
    return next((int(offset) for name, _, offset in entries if name == topic), 0)


def compaction(bench, kind):
    """Compacts a fully dirty log with four values per key on an idle broker. Setting the compaction lag to 0 starts the cleaner."""
    # By default an idle cleaner sleeps for 15 s.
    broker = subjects.make(kind, bench.folder, settings={"log.cleaner.backoff.ms": "100"})
    try:
        broker.start()
        bench.warm(broker)
        topic, messages = bench.fresh_topic("compaction"), bench.sizes.hot // RECORD
        clients.create(broker, topic, 1, cleanup_policy="compact", remote_storage_enable="false", segment_bytes=min(CLEAN_SEGMENT, bench.sizes.hot // 8),
                       min_compaction_lag_ms=3_600_000, min_cleanable_dirty_ratio=0.01, file_delete_delay_ms=100)
        clients.produce(broker, topic, bench.sizes.hot, size=RECORD, partitions=1, keys=messages // VALUES_PER_KEY)
        # The size excludes the active segment, which is not compacted.
        active, size = max(segments(broker, topic)), sum(list(segments(broker, topic).values())[:-1])
        with bench.measured(broker, "compaction") as span:
            started = time.monotonic()
            clients.alter(broker, topic, min_compaction_lag_ms=0)
            wait_until(lambda: cleaned_to(broker, topic) >= active, "the log to be clean", 120)
            took = time.monotonic() - started
        left = sum(size for base, size in segments(broker, topic).items() if base < active)
        return {"clean_mb_per_s": size / 1e6 / took, "clean_mb_per_cpu_s": size / 1e6 / span.cpu_s, "clean_left": left / size,
                "peak_mib": span.peak_bytes / 2**20}
    finally:
        subjects.discard(broker)


def segments(broker, topic):
    """Returns {base offset: file size} in offset order."""
    paths = sorted(path for paths in broker.log_files(topic).values() for path in paths)
    return {int(path.stem): path.stat().st_size for path in paths}


def time_restart(broker, topic):
    """Starts the broker and returns (seconds until it is ready, seconds until all partitions are ready)."""
    started = time.monotonic()
    broker.spawn()
    ready = seconds_until(started, lambda: is_ready(broker), "ready", limit=300, broker=broker)

    def all_led():
        try:
            return min(clients.end_offsets(broker, topic, PARTITIONS)) >= 0
        except wire.OffsetError:
            return False  # no leader yet

    return ready, seconds_until(started, all_led, "every partition", limit=300, broker=broker)


def restarts(bench, kind):
    broker = subjects.make(kind, bench.folder)
    try:
        broker.start()
        topic = bench.fresh_topic("restarts")
        clients.create_hot(broker, topic, PARTITIONS)
        clients.produce(broker, topic, bench.sizes.restart, partitions=PARTITIONS, size=RECORD, properties=("batch.size=65536",))
        before = clients.end_offsets(broker, topic, PARTITIONS)
        broker.kill()
        _, after_kill = time_restart(broker, topic)
        if clients.end_offsets(broker, topic, PARTITIONS) != before:
            raise AssertionError("the log end offsets changed after the kill")
        broker.terminate(timeout=120)
        _, after_stop = time_restart(broker, topic)
        return {"after_stop_s": after_stop, "after_kill_s": after_kill}
    finally:
        subjects.discard(broker)


SCENARIOS = (
    Scenario("compaction", "an idle broker compacts one partition with four 1 KiB records per key", compaction,
             shares_broker=False, by_default=False),
    Scenario("restarts", f"restart time of a broker with 10 GB in {PARTITIONS} partitions, until all are ready: after a kill -9 that follows the "
             "last acknowledgement, and after a stop", restarts, shares_broker=False, by_default=False),
)
