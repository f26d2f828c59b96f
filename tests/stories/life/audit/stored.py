"""Looks into the bucket and the processes, without the product's readers."""

import contextlib
import functools
import os
import re
import time
from collections import Counter
from pathlib import Path

import zstandard

from life.audit import searches
from life.audit.tables import CACHED_OBJECTS, rows_of
from life.clients.payloads import MARK
from life.oracle import space
from life.oracle.facts import Finding
from life.stage import Stage

ZSTD_FRAME = re.compile(re.escape(zstandard.FRAME_HEADER))


@functools.lru_cache(CACHED_OBJECTS)
def values_in(data: bytes) -> frozenset[int]:
    """Returns the numbers of the writes whose values an object holds."""
    if data.startswith(b"PAR1"):
        return frozenset(content.number for _, content in rows_of(data))
    parts = [data]
    for frame in ZSTD_FRAME.finditer(data):
        # The four bytes can also occur by chance.
        with contextlib.suppress(zstandard.ZstdError):
            parts.append(zstandard.ZstdDecompressor().decompressobj().decompress(data[frame.start() :]))
    return frozenset(int(number) for part in parts for number in MARK.findall(part))


def check_bucket(stage: Stage) -> None:
    now = time.time()

    def judge() -> list[Finding]:
        values = {key: values_in(it.data) for key, it in stage.site.bucket.snapshot().items()}
        values |= {key: values_in(part) for key, part in stage.site.bucket.unfinished_parts().items()}
        return space.judge_bucket(stage.ledger, values, now) + searches.judge_stored_runs(stage)

    # The sweep of the recovery catalogue is hourly.
    stage.waits.until_right(judge, leap_s=3700)


def check_verify(stage: Stage) -> None:
    """`strandline verify` must find nothing wrong with a bucket that a sweep has tidied."""
    node = stage.site.fork()
    node.path.fault_rate = 0
    # The last leaps may have interrupted uploads, whose objects wait for the next sweep.
    words = "verify", node.settings["strandline.store.url"], "--orphan-age-minutes", 16 * 24 * 60
    if (done := stage.operator.try_command(*words, on=node)).returncode:
        stage.journal.report([Finding("verify_fails", None, f"{done.stdout:.600}{done.stderr[-300:]}")])


# A history has too few records to fill pools of the default size, so these would look like leaks.
SMALL_POOLS = {"strandline.tail.memory.bytes": 1 << 18, "strandline.cache.memory.bytes": 1 << 18}
# Otherwise the allocator reuses resident memory for nearly empty pages, which a history does too rarely to reach the limit.
PURGE_AT_ONCE = {"MIMALLOC_PURGE_DELAY": "0"}


class Meter:
    """Samples what must level off."""

    def __init__(self, stage: Stage) -> None:
        self.stage, self.requests = stage, 0
        self.samples: list[space.Sample] = []

    def sample(self) -> None:
        site, requests = self.stage.site, sum(node.path.count for node in self.stage.site.brokers)
        counts = Counter({"objects": len(site.bucket.snapshot()), "requests": requests - self.requests})
        for node in site.brokers:
            [kib] = re.findall(r"RssAnon:\s+(\d+)", Path(f"/proc/{node.process.pid}/status").read_text())
            counts["memory"] += 1024 * int(kib)
            counts["handles"] += len(os.listdir(f"/proc/{node.process.pid}/fd"))
            for folder, _, names in os.walk(node.disk()):
                for name in set(names) - {"reserved-space"} if "/cache" not in folder else ():
                    with contextlib.suppress(FileNotFoundError):
                        counts.update({"files": 1, "disk bytes": os.stat(f"{folder}/{name}").st_size})
        self.requests = requests
        self.samples.append(space.Sample(self.stage.journal.day, counts))
        self.stage.journal.note(f"day {self.stage.journal.day:.0f}: {dict(counts)}")
