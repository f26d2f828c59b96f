"""Workloads on the default product: tiering and the export are on, and the bucket is MinIO over HTTPS.

Where Kafka takes part, it is untiered.
"""

import time
from contextlib import nullcontext

from broker import log_bytes
from checks import require, wait_until
from minio import MinIO

from .. import clients, floor, uploads
from ..deployment import LIMIT_S, PARTITIONS, Deployment, deployed, https_store, store_in_memory
from ..goals import HTTPS_COMPRESSED
from ..raw_store import evict_pages
from ..runner import Bench
from .base import Scenario, hot_metrics
from .workloads import Figures, catch_up, first_start, floor_of_store, frequent_cuts, latency, produce, produce_compressed, warm

RETENTION_CHECK = "log.retention.check.interval.ms"


def single(bench: Bench, kind: str) -> Figures:
    with https_store(bench) as store, deployed(bench, kind, store) as site:
        figures = first_start(site)
        warm(site)
        topic = site.create("produce")
        return figures | produce(site, topic, "https-produce") | catch_up(site, topic, "https-produce")


def replicated(bench: Bench, kind: str) -> Figures:
    with https_store(bench) as store, deployed(bench, kind, store, is_replicated=True) as site:
        warm(site)
        return produce(site, site.create("produce"), "https-replicated")


def compressed(bench: Bench, kind: str) -> Figures:
    """The codecs share a broker, because Kafka is slow to start."""
    with https_store(bench) if kind == "strandline" else nullcontext() as store, deployed(bench, kind, store) as site:
        site.first.start()
        runs = [produce_compressed(site, codec, "https-compressed") for codec in HTTPS_COMPRESSED]
    figures = {name: value for run in runs for name, value in run.items()}
    return figures | {"foreign_share": max(run["foreign_share"] for run in runs)}


def mixed(bench: Bench, kind: str) -> Figures:
    return mixed_with_uploads(bench, kind) if kind == "strandline" else mixed_beside_uploads(bench, kind)


def mixed_with_uploads(bench: Bench, kind: str) -> Figures:
    window = uploads.Window()
    with https_store(bench) as store, deployed(bench, kind, store) as site:
        site.first.start()
        warm(site)
        with uploads.yielding(store), uploads.recorded(store) as puts, frequent_cuts(site):
            figures = latency(site, "https-mixed", window.timed())
    bench.upload_schedule = window.schedule(puts)
    return figures | window.figures(puts)


def mixed_beside_uploads(bench: Bench, kind: str) -> Figures:
    """Measures an untiered broker alone, and then while the store receives the uploads of this round's Strandline."""
    schedule, bench.upload_schedule, window = bench.upload_schedule, [], uploads.Window()
    require(schedule, "Strandline's run of this round recorded no uploads")
    with deployed(bench, kind) as site:
        site.first.start()
        # Twice, so that the first measurement does not meet a much colder JVM than the second.
        warm(site)
        warm(site)
        figures = {f"no_store_{name}": value for name, value in latency(site, "https-mixed").items()}
        with https_store(bench) as store, uploads.yielding(store), uploads.recorded(store) as puts:
            uploader = uploads.Uploader(store, schedule)
            figures |= latency(site, "https-mixed", uploader.running(), window.timed())
    return figures | window.figures(puts) | {"uploader_cpu_share": uploader.cpu_s / (window.ended - window.started)}


def even_uploads(bench: Bench, kind: str) -> Figures:
    """The window has two whole intervals between cuts. It starts after a third of one, when the load is steady."""
    sizes = bench.sizes
    lead_s, window_s = sizes.day_s / 3, 2 * sizes.day_s
    with store_in_memory() as store, deployed(bench, kind, store) as site:
        site.first.start()
        topic = site.create("steady")
        with uploads.yielding(store), uploads.recorded(store) as puts:
            started = time.time()
            payload_bytes = int(sizes.tail_rate * (lead_s + window_s + 1))
            found = clients.produce(site, topic, payload_bytes, partitions=PARTITIONS, rate=sizes.tail_rate)
            site.upload(topic)
        window = uploads.Window(started + lead_s, started + lead_s + window_s)
        return {
            "mb_per_s": found["bytes"] / 1e6 / found["seconds"],
            "peak_to_mean": window.peak_to_mean(puts),
            "uploaded_per_byte": site.uploaded_bytes() / found["bytes"],
            "puts_per_gib": site.metric("strandline_store_requests_total", op="put") / found["bytes"] * 2**30,
        }


def replay(bench: Bench, kind: str) -> Figures:
    with https_store(bench) as store, deployed(bench, kind, store) as site:
        topic = write_history(site)
        evict(bench, store)
        with site.measured("https-replay") as span:
            found = clients.consume(site, topic, bench.sizes.cold, size=1024, partitions=PARTITIONS)
        downloaded = site.metric("strandline_store_bytes_total", op="get")
        require(downloaded >= found["bytes"], f"only {downloaded:.0f} of {found['bytes']} bytes came from the bucket")
        figures: Figures = hot_metrics(span, found) | plain_gets(bench, store)
        send_cpu_s_per_gb = floor.measure("memory", bench.folder, found["bytes"])["cpu_s_per_gb"]
        return figures | {
            "send_cpu_s_per_gb": send_cpu_s_per_gb,
            "cpu_of_gets_and_send": figures["cpu_s_per_gb"] / (figures["gets_cpu_s_per_gb"] + send_cpu_s_per_gb),
            "from_bucket_share": downloaded / found["bytes"],
            "store_cpu_s_per_gb": span.helpers_cpu_s / found["bytes"] * 1e9,
            "cpu_of_gets": figures["cpu_s_per_gb"] / figures["gets_cpu_s_per_gb"],
        }


def write_history(site: Deployment) -> str:
    """Returns a topic that is only in the bucket. The broker then has empty caches and its default settings."""
    broker = site.first
    broker.settings[RETENTION_CHECK] = "500"
    broker.start()
    topic = site.create("history")
    clients.produce(site, topic, site.bench.sizes.cold, partitions=PARTITIONS)
    site.upload(topic)
    clients.alter(site, topic, local_retention_ms=1, file_delete_delay_ms=0)
    wait_until(lambda: log_bytes(broker, topic) == 0, f"{topic} to leave the disk", LIMIT_S)
    del broker.settings[RETENTION_CHECK]
    broker.restart()
    clients.wait_partitions_ready(site, topic, PARTITIONS)
    return topic


def evict(bench: Bench, store: MinIO) -> None:
    if not bench.keep_pages:
        evict_pages(store.dir)


def plain_gets(bench: Bench, store: MinIO) -> Figures:
    """Downloads the segment objects with `bench-gets`."""
    evict(bench, store)
    return floor_of_store(bench, store, "gets", "strandline", "tests")


OURS, BOTH = ("strandline",), ("strandline", "kafka")
SCENARIOS = tuple(
    Scenario(name, f"defaults, MinIO over HTTPS: {what}", run, shares_broker=False, subjects=subjects, by_default=False)
    for name, what, run, subjects in (
        ("https-produce", "a first start, produce-6p with its whole upload and a cut, then catch-up-x1", single, OURS),
        (
            "https-replicated",
            "produce-6p with its whole upload and a cut, on three brokers with three replicas",
            replicated,
            OURS,
        ),
        ("https-compressed", "JSON lines of 250 B in lz4, then in zstd, before the upload; Kafka has none", compressed, BOTH),
        ("https-mixed", "like mixed, while the broker uploads; Kafka runs beside the same uploads", mixed, BOTH),
        ("https-even", "the rate of the uploads under a steady load of 100 MB/s in 6 partitions", even_uploads, OURS),
        (
            "https-replay",
            "1 consumer replays 6 partitions with cold caches, beside plain GETs of the same objects and plain sending",
            replay,
            OURS,
        ),
    )
)
