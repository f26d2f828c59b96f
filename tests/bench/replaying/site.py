"""A broker whose history is only in a distant store, and one that has the same history in the page cache."""

import contextlib
import os
import shutil
import time
from collections.abc import Iterator
from dataclasses import dataclass

from growing.store import URL, CountingStore
from harness.link import Link

from broker import cpu_seconds
from bucket_commands import segment_keys
from checks import wait_until
from replay_history import MIB, TIMEOUT_S, History, write_cold, write_local
from strandline import DEFAULTS, Strandline

LATENCY_S = 0.04
# The read-ahead has ended if the link is idle for this long.
QUIET_S = 3 * LATENCY_S
SETTINGS = {
    **dict.fromkeys(DEFAULTS),
    # The default for the Helm chart's disk of 100 GiB.
    "strandline.cache.disk.bytes": 10 << 30,
    # The scrub spends a share of the earlier fees, so its downloads would count for any later row.
    "strandline.tier.scrub.interval.ms": 0,
}
# The export would upload the records a second time.
NO_EXPORT = {"strandline.recovery.interval.ms": 0}
WRITING = NO_EXPORT | {"log.retention.check.interval.ms": 100, "remote.log.manager.task.interval.ms": 100}


@dataclass(frozen=True)
class Usage:
    downloaded_bytes: int
    gets: int
    fetches: int
    broker_cpu_s: float
    # The store runs in this process.
    store_cpu_s: float

    def since(self, before: Usage) -> Usage:
        return Usage(
            self.downloaded_bytes - before.downloaded_bytes,
            self.gets - before.gets,
            self.fetches - before.fetches,
            self.broker_cpu_s - before.broker_cpu_s,
            self.store_cpu_s - before.store_cpu_s,
        )


class Site:
    def __init__(self, history: History, broker: Strandline, link: Link) -> None:
        self.history = history
        self.broker = broker
        self.link = link

    @contextlib.contextmanager
    def cold_broker(self, memory_bytes: int) -> Iterator[Strandline]:
        """Starts the broker with empty caches, and waits until it has loaded its manifests."""
        shutil.rmtree(self.broker.dir / "data/cache", ignore_errors=True)
        self.broker.settings["strandline.memory.bytes"] = memory_bytes
        self.link.latency_s = 0
        try:
            self.broker.start()
            wait_until(lambda: self._metric("tiered_bytes") >= self.history.value_bytes, "the manifests", TIMEOUT_S, 0.05)
            self.await_quiet()
            self.link.latency_s = LATENCY_S
            yield self.broker
        finally:
            self.link.latency_s = 0
            if self.broker.running:
                self.broker.terminate(TIMEOUT_S)

    def usage(self) -> Usage:
        assert self.broker.process
        return Usage(
            downloaded_bytes=self.link.response_bytes,
            gets=self.link.gets,
            fetches=fetches(self.broker),
            broker_cpu_s=cpu_seconds(self.broker.process.pid),
            store_cpu_s=cpu_seconds(os.getpid()),
        )

    def await_quiet(self) -> None:
        """Extends a measurement, so that it includes the read-ahead that no consumer has waited for."""
        earlier = None
        while (traffic := (self.link.gets, self.link.response_bytes)) != earlier:
            earlier = traffic
            time.sleep(QUIET_S)

    def _metric(self, name: str) -> float:
        return float(self.broker.metric(f"strandline_{name}") or 0)


def fetches(broker: Strandline) -> int:
    return int(broker.metric("strandline_request_duration_seconds_count", api="Fetch") or 0)


@contextlib.contextmanager
def cold_site(history: History) -> Iterator[Site]:
    with CountingStore() as store, Strandline(store.settings(URL) | SETTINGS | WRITING, store.environment()) as broker:
        write_cold(broker, history)
        broker.terminate(TIMEOUT_S)
        with contextlib.closing(Link(store.server.server_port)) as link:
            link.piece_bytes = 4 * MIB
            # The link serves the objects with `sendfile`. The store in Python would be the bottleneck.
            objects = store.bucket.snapshot()
            for key in segment_keys(objects):
                link.keep_copy(f"/strandline/{key}", objects.pop(key).data)
            broker.settings = store.settings(URL) | SETTINGS | {"strandline.store.s3.endpoint": link.endpoint}
            yield Site(history, broker, link)


@contextlib.contextmanager
def local_broker(history: History, memory_bytes: int) -> Iterator[Strandline]:
    with Strandline(SETTINGS | NO_EXPORT | {"strandline.memory.bytes": memory_bytes}) as broker:
        write_local(broker, history)
        # Otherwise the kernel would write the files during a replay.
        for path in (path for files in broker.log_files(history.topic).values() for path in files):
            with path.open("rb") as file:
                os.fsync(file.fileno())
        yield broker
