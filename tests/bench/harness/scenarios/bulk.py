"""Large batches. Strandline has its defaults and MinIO over HTTPS, and Kafka has local topics.

The scenarios with one broker share it, because Kafka is slow to start and to warm up.
"""

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from dataclasses import dataclass, replace
from pathlib import Path

from checks import require
from minio import MinIO

from .. import clients, uploads
from ..deployment import PARTITIONS, Deployment, deployed, store_in_memory
from ..runner import Bench
from . import workloads
from .base import Scenario, hot_metrics
from .workloads import Figures

# The shares of the offered load that a broker must carry, and upload, beside the small producer.
MIN_CARRIED_SHARE = 0.95
MIN_UPLOADED_SHARE = 0.5
# A client that waits for its sockets needs far less.
SPINNING_CORES = 0.5


@dataclass
class Bulk:
    site: Deployment
    full_topic: str | None = None


def store_of(kind: str) -> AbstractContextManager[MinIO | None]:
    return store_in_memory() if kind == "strandline" else nullcontext()


@contextmanager
def one_broker(bench: Bench, kind: str) -> Iterator[Bulk]:
    with store_of(kind) as store, deployed(bench, kind, store) as site:
        site.first.start()
        workloads.warm(site)
        yield Bulk(site)


def produce(bench: Bench, bulk: Bulk) -> Figures:
    """The topic is local, as Kafka's is. `upload` then measures the rest."""
    untiered = replace(bulk.site, store=None)
    bulk.full_topic = untiered.create("produce")
    return workloads.produce(untiered, bulk.full_topic, "bulk-produce")


def cached_topic(bench: Bench, bulk: Bulk) -> tuple[str, list[Path]]:
    """Returns a full local topic and its files, which are in the page cache."""
    if not bulk.full_topic:
        produce(bench, bulk)
    assert bulk.full_topic
    # Writeback would take a processor, and some machines evict idle pages.
    os.sync()
    paths = [path for files in bulk.site.first.log_files(bulk.full_topic).values() for path in files]
    for path in paths:
        with open(path, "rb") as log, open(os.devnull, "wb") as nowhere:
            shutil.copyfileobj(log, nowhere, 1 << 20)
    return bulk.full_topic, paths


def catch_up(bench: Bench, bulk: Bulk) -> Figures:
    site = bulk.site
    topic, _ = cached_topic(bench, bulk)
    with site.measured("bulk-catch-up") as span:
        found = clients.consume(site, topic, bench.sizes.hot, size=1024, partitions=PARTITIONS)
    figures: Figures = hot_metrics(span, found)
    return figures | {"read_per_byte": span.read_bytes / found["bytes"]}


def upload(bench: Bench, bulk: Bulk) -> Figures:
    site, store = bulk.site, bulk.site.store
    assert store
    topic, _ = cached_topic(bench, bulk)
    before = site.uploaded_bytes()
    with site.measured("bulk-upload") as span:
        site.tier_now(topic)
    uploaded = site.uploaded_bytes() - before
    require(uploaded >= bench.sizes.hot, f"only {uploaded:.0f} bytes were uploaded")
    _, paths = cached_topic(bench, bulk)
    uploads.allow_anonymous_puts(store)
    figures = workloads.floor_of_store(bench, store, "puts", f"{store.endpoint}/{uploads.ANONYMOUS_FOLDER}", *paths)
    cpu_s_per_gb = span.cpu_s / uploaded * 1e9
    return figures | {
        "cpu_s_per_gb": cpu_s_per_gb,
        "cpu_of_puts": cpu_s_per_gb / figures["puts_cpu_s_per_gb"],
        "peak_mib": span.peak_bytes / 2**20,
    }


def latency(bench: Bench, bulk: Bulk) -> Figures:
    return latency_beside_load(bulk.site, "bulk-latency", bench.sizes.equal_rate)


def replicated_latency(bench: Bench, kind: str) -> Figures:
    """The brokers together write as much as the single one."""
    with store_of(kind) as store, deployed(bench, kind, store, is_replicated=True) as site:
        workloads.warm(site)
        return latency_beside_load(site, "bulk-latency-replicated", bench.sizes.equal_rate // len(site.brokers))


def latency_beside_load(site: Deployment, name: str, rate: int) -> Figures:
    """Measures one whole interval between cuts."""
    sizes = site.bench.sizes
    if site.store:
        window, before = uploads.Window(), site.uploaded_bytes()
        figures = workloads.latency(site, name, uploads.yielding(site.store), window.timed(), rate=rate, seconds=sizes.day_s)
        figures["uploaded_per_byte"] = (site.uploaded_bytes() - before) / (rate * (window.ended - window.started))
    else:
        figures = workloads.latency(site, name, rate=rate, seconds=sizes.day_s)
    if not sizes.is_smoke:
        carried = figures["load_mb_per_s"]
        require(carried >= MIN_CARRIED_SHARE * rate / 1e6, f"the broker carried {carried:.0f} of {rate / 1e6:.0f} MB/s")
        uploaded = figures.get("uploaded_per_byte", 1)
        require(uploaded >= MIN_UPLOADED_SHARE, f"the broker uploaded only {uploaded:.2f} of the load in that time")
        cores = figures["busiest_client_cores"]
        require(cores < SPINNING_CORES, f"a client used {cores:.2f} cores, so it probably spins")
    return figures


def on_one_broker(name: str, what: str, run: Callable[[Bench, Bulk], Figures], *subjects: str) -> Scenario:
    return Scenario(name, what, run, shares_broker=False, subjects=subjects, shared_setup=one_broker, by_default=False)


BOTH = ("strandline", "kafka")
SCENARIOS = (
    on_one_broker("bulk-produce", "produce-6p to a local topic; Strandline has its defaults otherwise", produce, *BOTH),
    on_one_broker("bulk-catch-up", "1 consumer reads the records of bulk-produce from the page cache", catch_up, *BOTH),
    on_one_broker("bulk-upload", "those records go to MinIO over HTTPS, beside plain PUTs of their files", upload, "strandline"),
    on_one_broker(
        "bulk-latency", "like mixed, with a load of 50 MB/s that both brokers carry; only Strandline uploads it", latency, *BOTH
    ),
    Scenario(
        "bulk-latency-replicated",
        "the same with three replicas, and a third of the load",
        replicated_latency,
        shares_broker=False,
        by_default=False,
    ),
)
