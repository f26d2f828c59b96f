"""A broker on a copy of the archive's disk, with the archive's bucket in a distant store."""

import contextlib
import mmap
import resource
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any, cast

from growing.store import PREFIX, URL, CountingStore
from harness.link import Link
from replaying.site import LATENCY_S, QUIET_S, SETTINGS

import wire
from broker import cpu_seconds
from bucket_commands import run_keys, segment_keys
from checks import equal, require, wait_until
from client_commands import Commands
from life.world.bucket import Stored
from replay_history import MIB, TIMEOUT_S
from searching.archive import Archive
from searching.history import BATCH_RECORDS, RECORD_BYTES, History, Orders
from strandline import Strandline

OWN_SETTINGS = {
    "strandline.memory.bytes": 4 << 30,
    # A scan can then be repeated without a restart, because the memory cache is too small for it.
    "strandline.cache.disk.bytes": 0,
    "strandline.console.enable": "true",
    # A copy joins a group. That fixed wait would hide its speed.
    "group.initial.rebalance.delay.ms": 0,
}
PRODUCED_BYTES_PER_S = 1e6
# No search asks for these subjects.
FIRST_NEW_SUBJECT = 800_000_000
MAX_TRAILING_S = 5
COPIED_DISK = "the log directory may lack records"


@dataclass(frozen=True)
class Usage:
    seconds: float
    downloaded_bytes: int
    gets: int
    # Of the broker and of the commands.
    cpu_s: float


class Site:
    def __init__(self, archive: Archive, store: CountingStore, link: Link, broker: Strandline) -> None:
        self.histories = (archive.small, archive.large)
        self.store = store
        self.link = link
        self.broker = broker
        self.commands = Commands(broker.bootstrap)

    def start_cold(self) -> None:
        """Starts a new process, and waits until it has loaded its manifests."""
        self.link.latency_s = 0
        if self.broker.running:
            self.broker.terminate(TIMEOUT_S)
        objects = self.store.bucket.snapshot()
        for key in run_keys(objects):
            if _path(key).encode() not in self.link.copies:
                self.link.keep_copy(_path(key), objects[key].data)
        self.broker.start()
        least_bytes = sum(history.records for history in self.histories) * RECORD_BYTES
        wait_until(lambda: (self.broker.metric("strandline_tiered_bytes") or 0) >= least_bytes, "the manifests", TIMEOUT_S, 0.1)
        self.await_quiet()
        self.link.latency_s = LATENCY_S

    def measure(self, work: Callable[[], object]) -> Usage:
        """The counts include the downloads that continue after the work."""
        gets = self.link.gets
        downloaded_bytes = self.link.response_bytes
        cpu_s = self._cpu_seconds()
        began = time.monotonic()
        work()
        seconds = time.monotonic() - began
        self.await_quiet()
        return Usage(seconds, self.link.response_bytes - downloaded_bytes, self.link.gets - gets, self._cpu_seconds() - cpu_s)

    def await_quiet(self) -> None:
        deadline = time.monotonic() + MAX_TRAILING_S
        earlier = None
        while (traffic := (self.link.gets, self.link.response_bytes)) != earlier and time.monotonic() < deadline:
            earlier = traffic
            time.sleep(QUIET_S)

    def index_of(self, history: History) -> Any:
        return self.commands.result("topics describe", history.topic)["index"]

    def await_index(self, history: History) -> None:
        def is_complete() -> bool:
            index = self.index_of(history)
            require(index["indexed_records"] >= history.records, str(index))
            return True

        wait_until(is_complete, f"the index of {history}", TIMEOUT_S, 0.5)

    @contextlib.contextmanager
    def producing(self) -> Iterator[None]:
        """Writes to all partitions of both histories in turn."""
        stopping = threading.Event()
        errors: list[int] = []

        def produce() -> None:
            orders = Orders()
            places = [(history.topic, each) for history in self.histories for each in range(history.partitions)]
            with wire.Connection(self.broker.bootstrap, timeout=TIMEOUT_S) as connection:
                while not stopping.wait(BATCH_RECORDS * RECORD_BYTES / PRODUCED_BYTES_PER_S):
                    batch = orders.batch(FIRST_NEW_SUBJECT + BATCH_RECORDS * len(errors), int(time.time() * 1000))
                    errors.append(wire.produce(connection, *places[len(errors) % len(places)], batch)[0])

        producer = threading.Thread(target=produce)
        producer.start()
        try:
            wait_until(lambda: errors, "the first write")
            yield
            require(producer.is_alive(), "the producer has failed")
        finally:
            stopping.set()
            producer.join()
        equal(set(errors), {0}, "the errors of the writes")

    def _cpu_seconds(self) -> float:
        assert self.broker.process
        commands = resource.getrusage(resource.RUSAGE_CHILDREN)
        return float(cpu_seconds(self.broker.process.pid)) + commands.ru_utime + commands.ru_stime


def _path(key: str) -> str:
    return f"/strandline/{key}"


def _mapped(file: Path) -> bytes:
    """The store can slice the result like bytes, and takes no memory for it."""
    with file.open("rb") as opened:
        return cast(bytes, mmap.mmap(opened.fileno(), 0, access=mmap.ACCESS_READ, trackfd=False))


@contextlib.contextmanager
def open_site(archive: Archive) -> Iterator[Site]:
    """The store keeps all changes in memory. The link serves the archive's segment objects with `sendfile`."""
    files = {PREFIX + str(path.relative_to(archive.bucket)): path for path in archive.bucket.rglob("*") if path.is_file()}
    segments = segment_keys(files)
    objects = {
        key: Stored(_mapped(file) if key in segments else file.read_bytes(), file.stat().st_mtime, '"copy"')
        for key, file in files.items()
    }
    with CountingStore(objects) as store, contextlib.closing(Link(store.server.server_port)) as link:
        link.piece_bytes = 4 * MIB
        for key in segments:
            link.serve_file(_path(key), files[key])
        settings = store.settings(URL) | SETTINGS | OWN_SETTINGS | {"strandline.store.s3.endpoint": link.endpoint}
        with contextlib.closing(Strandline(settings, store.environment())) as broker:
            broker.start_timeout = TIMEOUT_S
            shutil.copytree(archive.disk, broker.dir / "data", ignore=shutil.ignore_patterns("reserved-space"))
            yield Site(archive, store, link, broker)
            equal(broker.complaints([COPIED_DISK])[:5], [], "unexpected log lines")
