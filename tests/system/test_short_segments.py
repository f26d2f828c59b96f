"""A short segment.ms gets prompt compaction from a shared budget of requests (K-8), and a short lag has a price."""

import time

from operated import COMPACTED, eventually, succeeded

DEFAULTS = {"log.cleaner.backoff.ms": None, "strandline.tier.sweep.interval.ms": None, "strandline.tier.delete.delay.ms": None}


def test_one_partition_is_compacted_promptly_and_cheaply(operate):
    site = operate(1, DEFAULTS).start()
    site.create("state", {**COMPACTED, "segment.ms": 100, "min.cleanable.dirty.ratio": 0.01})

    def await_compaction():
        [offset] = site.write("state", [(b"key", b"old")])
        eventually(lambda: site.write("state", [(b"key", b"new")]) and offset not in site.read("state"), "the compaction")

    def requests():
        return sum(site.cluster.metric("strandline_topic_store_requests_total", topic="state", op=op) for op in ("put", "list"))

    await_compaction()
    began, before = time.monotonic(), requests()
    await_compaction()
    assert 10 < time.monotonic() - began < 30
    assert requests() - before <= 12


def test_the_commands_print_the_price_of_a_costly_lag(operate, tmp_path):
    site = operate(1, DEFAULTS).start()

    def notes(line):
        done = site.command(*line.split())
        succeeded(done)
        return done.stderr

    assert "a month" not in notes("topics create state -p 4 --set cleanup.policy=compact --set max.compaction.lag.ms=1d")
    assert "a month" not in notes("topics create events --set max.compaction.lag.ms=10s")
    assert "for 2 compacted partitions" in notes(
        "topics create new -p 2 --set cleanup.policy=compact --set max.compaction.lag.ms=10s"
    )
    assert "for 4 compacted partitions" in notes("configs set --topic state max.compaction.lag.ms=10s")
    notes("configs unset --topic state max.compaction.lag.ms")
    assert "for 4 compacted partitions" in notes("configs set --cluster log.cleaner.max.compaction.lag.ms=20s")
    file = tmp_path / "cluster.yaml"
    file.write_text("topics:\n  state:\n    settings: {cleanup.policy: compact, max.compaction.lag.ms: 5s}\n")
    assert "topic state: a max.compaction.lag.ms of 5 seconds costs about $" in notes(f"apply {file} --allow-removal")
