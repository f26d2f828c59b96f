"""Checks the peak memory of a small broker, while large groups replay many partitions beside a producer."""

import contextlib

from replay_history import MIB, History
from replay_steps import producing, replay
from replaying.consumers import Client, Consumers
from replaying.plans import Plan, whole
from replaying.site import cold_site

HISTORY = History(partitions=512, partition_bytes=5 * MIB, object_bytes=5 * MIB, record_bytes=10_000, batch_records=100)
MEMORY_BYTES = 1024 * MIB
MAX_PEAK_BYTES = 600 * MIB
MEMBERS = 30


def check() -> bool:
    with (
        contextlib.closing(Consumers(is_timed=False)) as consumers,
        cold_site(HISTORY) as site,
        site.cold_broker(MEMORY_BYTES) as broker,
    ):
        with producing(broker, "live", 100, 40e6):
            # The later replays also meet the export and the uploads.
            for _ in range(2):
                replay(broker, HISTORY, MEMBERS)
                consumers.read(Client.JAVA, broker, HISTORY, Plan([[whole(HISTORY)]], members=MEMBERS))
        peak_bytes = broker.memory()[1]
        uploaded_bytes = broker.metric("strandline_uploaded_bytes_total", topic="live") or 0
    print(f"peak: {peak_bytes // MIB} MiB (goal {MAX_PEAK_BYTES // MIB}), beside uploads of {uploaded_bytes / MIB:.0f} MiB")
    return bool(peak_bytes < MAX_PEAK_BYTES and uploaded_bytes > 0)
