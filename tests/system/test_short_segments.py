"""A short segment.ms gets prompt compaction from a shared budget of requests (K-8)."""

import time

from operated import COMPACTED, eventually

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
