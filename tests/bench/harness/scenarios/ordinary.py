"""The ordinary day: small batches, many partitions, TLS everywhere, and consumers at the tail.

The scenarios share a cluster and a JVM of clients. Their topic only grows, so their order matters.
"""

import statistics
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass
from functools import partial
from typing import Any

from broker import cpu_seconds
from checks import require, wait_until

from .. import java_clients, threads
from ..batches import LZ4, Batch, batches_of
from ..deployment import LIMIT_S, Deployment, deployed, https_store
from ..runner import Bench
from ..tls import Tls
from .base import Scenario
from .workloads import Figures

TOPIC = "events"
BYTES_PER_S = 1_000_000
MAX_BATCH_RECORDS = 10
GROUPS = 2
CUT_INTERVAL_S = 30
CUTS = "strandline_recovery_cuts_total"
# The share by which the measured load may differ from its description.
TOLERANCE = 0.05
# Multiples of the load. The first leaves the compilers a processor, and the second makes the rarer code hot.
WARM_UP_FACTORS = (2, 4)
WARM_COMPILER_CORES = 0.1
WARM_CHECK_S = 5


@dataclass
class Day:
    site: Deployment
    java: java_clients.JavaClients
    partitions: int = 0

    def grow(self, partitions: int) -> None:
        """Leaves the clients connected to a topic of this size, and the brokers warm."""
        partitions = max(6, partitions // self.site.bench.sizes.partitions_scale)
        if partitions == self.partitions:
            return
        factors = (1,) if self.partitions else WARM_UP_FACTORS
        self.partitions = partitions
        self.java.ask("resize", partitions)
        self.site.await_partitions(TOPIC, partitions)
        self.java.ask("connect")
        if self.site.first.kind == "kafka" and not self.site.bench.sizes.is_smoke:
            for factor in factors:
                with self.sending(factor):
                    await_compilers(self.site)

    @contextmanager
    def sending(self, factor: int = 1) -> Iterator[None]:
        """After the block, checks that each group has received every record once."""
        self.java.ask("send", factor * BYTES_PER_S)
        yield
        self.java.ask("pause")

    def settle(self) -> None:
        """A cut starts a new interval. The next one then falls well inside the window, and has a whole interval's records."""
        if self.site.store:
            self.site.cut()
        time.sleep(self.site.bench.sizes.day_settle_s)


@dataclass(frozen=True)
class Window:
    figures: Figures
    """Those that do not depend on the load."""
    load: dict[str, Any]
    """The clients' report."""
    epoch_ms: range


@contextmanager
def ordinary_day(bench: Bench, kind: str) -> Iterator[Day]:
    tls = Tls(bench.folder)
    with (
        https_store(bench) if kind == "strandline" else nullcontext() as store,
        deployed(bench, kind, store, is_replicated=True, tls=tls) as site,
        java_clients.started(tls.client_file, TOPIC) as java,
    ):
        yield Day(site, java)


def await_compilers(site: Deployment) -> None:
    def are_quiet() -> bool:
        before_s = threads.compiler_cpu_s(site.pids)
        time.sleep(WARM_CHECK_S)
        return threads.compiler_cpu_s(site.pids) - before_s < WARM_COMPILER_CORES * WARM_CHECK_S

    wait_until(are_quiet, "Kafka's compilers to finish", LIMIT_S, 0)


def busy(name: str, partitions: int, bench: Bench, day: Day) -> Figures:
    day.grow(partitions)
    with day.sending():
        day.settle()
        window = measure(day, name)
    batches = [batch for batch in batches_of(day.site.first, TOPIC) if batch.max_timestamp_ms in window.epoch_ms]
    require(batches, "the log has no batch from the measured time")
    figures = window.figures | load_figures(window, batches)
    if bench.sizes.day_s >= CUT_INTERVAL_S:
        check_load(window, figures, batches)
    return figures


def idle(name: str, partitions: int, bench: Bench, day: Day) -> Figures:
    day.grow(partitions)
    day.settle()
    window = measure(day, name)
    # The clients exit at an error, so only a record proves that they have stayed connected.
    with day.sending():
        time.sleep(0.1)
    return window.figures


def measure(day: Day, name: str) -> Window:
    site = day.site
    # Kafka takes no cuts, so it needs no whole interval.
    seconds = site.bench.sizes.day_s / (1 if site.store else 2)
    cuts = site.metric(CUTS) if site.store else 0
    uploaded = site.uploaded_bytes() if site.store else 0
    # Touching memory would stall the running load, which needs few new pages.
    with site.measured(name, is_primed=False) as span:
        day.java.ask("report")
        began_ms = int(time.time() * 1000)
        clients_cpu_s = -cpu_seconds(day.java.process.pid)
        switches = threads.count_switches(site.pids, seconds)
        clients_cpu_s += cpu_seconds(day.java.process.pid)
        epoch_ms = range(began_ms, int(time.time() * 1000))
        load = day.java.ask("report")
    figures = {
        "cores": span.cpu_s / span.seconds,
        "compiler_cores": span.compiler_cpu_s / span.seconds,
        "clients_cores": clients_cpu_s / span.seconds,
        "switches_per_s": switches / span.seconds,
        "peak_mib": span.peak_bytes / 2**20,
        "foreign_share": span.foreign_share(clients_cpu_s),
    }
    if site.store:
        figures["cuts"] = site.metric(CUTS) - cuts
        figures["uploaded_mb"] = (site.uploaded_bytes() - uploaded) / 1e6
    return Window(figures, load, epoch_ms)


def load_figures(window: Window, batches: list[Batch]) -> Figures:
    load = window.load
    batches_per_s = len(batches) / load["seconds"]
    return {
        **{f"{step}_{rank}": load[step][rank] for step in ("acknowledged", "delivered") for rank in ("p50_ms", "p99_ms")},
        "sent_mb_per_s": load["bytes"] / 1e6 / load["seconds"],
        "batches_per_s": batches_per_s,
        "records_per_batch": statistics.mean(batch.records for batch in batches),
        "batch_bytes": statistics.mean(batch.size for batch in batches),
        "cpu_us_per_batch": window.figures["cores"] / batches_per_s * 1e6,
        "switches_per_batch": window.figures["switches_per_s"] / batches_per_s,
    }


def check_load(window: Window, figures: Figures, batches: list[Batch]) -> None:
    """Fails unless the window had the described load, and its share of cuts."""

    def require_near(what: str, found: float, expected: float) -> None:
        require(abs(found - expected) <= TOLERANCE * expected, f"{what}: {found:.3f}, expected {expected:.3f}")

    acknowledged = window.load["acknowledged"]["records"]
    require_near("MB/s", figures["sent_mb_per_s"], BYTES_PER_S / 1e6)
    require_near("records per batch", figures["records_per_batch"], (1 + MAX_BATCH_RECORDS) / 2)
    require_near("records in the log", sum(batch.records for batch in batches), acknowledged)
    require_near("delivered records", window.load["delivered"]["records"], GROUPS * acknowledged)
    require_near("share of small batches", statistics.mean(batch.records <= MAX_BATCH_RECORDS for batch in batches), 1)
    require(all(batch.codec == LZ4 for batch in batches), "a batch is not in lz4")
    if "cuts" in figures:
        expected = window.load["seconds"] // CUT_INTERVAL_S
        require(figures["cuts"] >= expected, f"{figures['cuts']:.0f} cuts in the window, expected {expected:.0f}")
        logged_mb = sum(batch.size for batch in batches) / 1e6 * expected * CUT_INTERVAL_S / window.load["seconds"]
        require(
            figures["uploaded_mb"] >= logged_mb * (1 - TOLERANCE), f"uploaded {figures['uploaded_mb']:.1f} of {logged_mb:.1f} MB"
        )


LOAD = "20 Java producers send 1 MB/s in lz4 batches of 1 to 10 records to 2 groups of 3; 3 brokers, TLS"
SCENARIOS = tuple(
    Scenario(name, what, partial(run, name, partitions), shares_broker=False, shared_setup=ordinary_day, by_default=False)
    for name, what, run, partitions in (
        ("ordinary-100p", f"{LOAD}, 100 partitions", busy, 100),
        ("ordinary-1000p", "as ordinary-100p, with 1,000 partitions", busy, 1000),
        ("ordinary-idle", "as ordinary-1000p, with all clients connected and no records", idle, 1000),
    )
)
