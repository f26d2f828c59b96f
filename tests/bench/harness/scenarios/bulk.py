"""Large batches on one broker. Strandline has its defaults and MinIO over HTTPS, and Kafka has local topics.

The scenarios share the broker, because Kafka is slow to start and to warm up.
"""

import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass

from checks import require

from .. import clients, uploads
from ..deployment import PARTITIONS, Deployment, deployed, https_store
from ..runner import Bench
from . import workloads
from .base import Scenario, hot_metrics
from .workloads import Figures

# The shares of the offered load that a broker must carry, and upload, beside the small producer.
MIN_CARRIED_SHARE = 0.95
MIN_UPLOADED_SHARE = 0.5


@dataclass
class Bulk:
    site: Deployment
    full_topic: str | None = None


@contextmanager
def one_broker(bench: Bench, kind: str) -> Iterator[Bulk]:
    with https_store(bench) if kind == "strandline" else nullcontext() as store, deployed(bench, kind, store) as site:
        site.first.start()
        workloads.warm(site)
        yield Bulk(site)


def produce(bench: Bench, bulk: Bulk) -> Figures:
    bulk.full_topic = bulk.site.create("produce")
    return workloads.produce(bulk.site, bulk.full_topic, "bulk-produce")


def catch_up(bench: Bench, bulk: Bulk) -> Figures:
    site = bulk.site
    topic = bulk.full_topic or fill(site)
    # Writeback would take a processor, and some machines evict idle pages.
    os.sync()
    for path in (path for files in site.first.log_files(topic).values() for path in files):
        with open(path, "rb") as log, open(os.devnull, "wb") as nowhere:
            shutil.copyfileobj(log, nowhere, 1 << 20)
    with site.measured("bulk-catch-up") as span:
        found = clients.consume(site, topic, bench.sizes.hot, size=1024, partitions=PARTITIONS)
    figures: Figures = hot_metrics(span, found)
    return figures | {"read_per_byte": span.read_bytes / found["bytes"]}


def fill(site: Deployment) -> str:
    topic = site.create("full")
    clients.produce(site, topic, site.bench.sizes.hot, partitions=PARTITIONS)
    if site.store:
        site.upload(topic)
    return topic


def latency(bench: Bench, bulk: Bulk) -> Figures:
    site, rate = bulk.site, bench.sizes.equal_rate
    if site.store:
        uploads.lower_priority(site.store)
        figures = latency_with_uploads(site, rate)
    else:
        figures = workloads.latency(site, "bulk-latency", rate=rate)
    if not bench.sizes.is_smoke:
        carried = figures["load_mb_per_s"]
        require(carried >= MIN_CARRIED_SHARE * rate / 1e6, f"the broker carried {carried:.0f} of {rate / 1e6:.0f} MB/s")
        uploaded = figures.get("uploaded_per_byte", 1)
        require(uploaded >= MIN_UPLOADED_SHARE, f"the broker uploaded only {uploaded:.2f} of the load in that time")
    return figures


def latency_with_uploads(site: Deployment, rate: int) -> Figures:
    window, before = uploads.Window(), site.uploaded_bytes()
    figures = workloads.latency(site, "bulk-latency", workloads.frequent_cuts(site), window.timed(), rate=rate)
    uploaded = site.uploaded_bytes() - before
    return figures | {"uploaded_per_byte": uploaded / (rate * (window.ended - window.started))}


SCENARIOS = tuple(
    Scenario(name, what, run, shares_broker=False, shared_setup=one_broker, by_default=False)
    for name, what, run in (
        ("bulk-produce", "produce-6p; Strandline has its defaults, and counts until all is in MinIO over HTTPS", produce),
        ("bulk-catch-up", "1 consumer reads the records of bulk-produce from the page cache", catch_up),
        ("bulk-latency", "like mixed, with a load of 50 MB/s that both brokers carry; only Strandline uploads it", latency),
    )
)
