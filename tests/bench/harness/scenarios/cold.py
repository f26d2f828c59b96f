"""Measures reads from the bucket with cold caches. The baseline is a plain loop of parallel GETs on the same store."""

import shutil
from contextlib import ExitStack

import wire
from checks import wait_until
from seaweed import SeaweedFS

from .. import accounting, clients, subjects
from ..raw_store import FileStore, S3Store, evict_pages, plain_loop
from .base import Scenario, hot_metrics

SETTINGS = {"log.retention.check.interval.ms": "500", "remote.log.manager.task.interval.ms": "500"}
PARTITIONS = 6


def requests(broker, operation):
    return broker.metric("strandline_store_requests_total", op=operation) or 0


class ColdSetup:
    """A bucket in a directory or in SeaweedFS, with the one or three running brokers that use it."""

    def __init__(self, bench, stack, kind, store, replicas):
        self.bench, self.helpers, env = bench, (), None
        if store == "s3":
            server = stack.enter_context(SeaweedFS(buckets=("strandline",)))
            self.store, self.folder, self.helpers = S3Store(server, "strandline"), server.dir, (server.process.pid,)
            settings, env = server.settings(), server.environment()
        else:
            self.folder = bench.folder / "bucket"
            self.folder.mkdir()
            stack.callback(shutil.rmtree, self.folder)
            self.store = FileStore(self.folder)
            settings = {"rsm.config.dir": self.folder} if kind == "kafka" else {"strandline.store.url": f"file://{self.folder}"}
        subject = "kafka-tiered" if kind == "kafka" else kind
        if replicas == 1:
            self.brokers = [subjects.make(subject, bench.folder, SETTINGS | settings, env)]
            stack.callback(subjects.discard, self.brokers[0])
            self.brokers[0].start()
        else:
            cluster = stack.enter_context(subjects.ThreeBrokers(subject, bench.folder / f"three-{kind}", SETTINGS | settings))
            self.brokers = list(cluster.brokers.values())
        self.first, self.bootstrap = self.brokers[0], ",".join(broker.bootstrap for broker in self.brokers)

    def measured(self, name=None):
        return self.bench.measured(self.first, name, self.helpers, others=self.brokers[1:])

    def fill(self, topic, payload_bytes):
        """Produces and waits until only the active segments remain on disk. Returns the CPU seconds per GB."""
        clients.create(self, topic, PARTITIONS, replicas=len(self.brokers), segment_bytes=self.bench.sizes.cold_segment,
                       local_retention_bytes=1, remote_storage_enable="true", file_delete_delay_ms=100)
        with self.measured() as span:
            found = clients.produce(self, topic, payload_bytes, partitions=PARTITIONS)
            wait_until(lambda: self.is_cold(topic), f"{topic} to be tiered and deleted locally", clients.limit_for(payload_bytes), 0.2)
        return span.cpu_s / (found["bytes"] / 1e9)

    def is_cold(self, topic):
        """Looks only at the leaders, because they serve the replay."""
        leaders = wire.partitions(self.first.bootstrap)
        for partition in range(PARTITIONS):
            leader = self.brokers[leaders[topic, partition].leader - 1] if self.brokers[1:] else self.first
            if len(leader.log_files(topic)[f"{topic}-{partition}"]) > 1:
                return False
        return all(wire.list_offset(self.bootstrap, topic, each, wire.EARLIEST_LOCAL) > 0 for each in range(PARTITIONS))

    def evict(self):
        if not self.bench.keep_pages:
            evict_pages(self.folder)

    def downloads(self):
        """Returns the GET requests and the bytes of Strandline's cold reads so far."""
        ours = [broker for broker in self.brokers if broker.kind == "strandline"]
        return sum(requests(each, "get") for each in ours), sum(each.metric("strandline_cold_fetch_bytes_total") or 0 for each in ours)


def replay(setup, name, topic):
    """Reads the topic from the store. Strandline caches an object only when a consumer reads it."""
    setup.evict()
    before = setup.downloads()
    with setup.measured(name) as span:
        found = clients.consume(setup, topic, setup.bench.sizes.cold, size=1024, partitions=PARTITIONS)
    gets, cold = (now - then for now, then in zip(setup.downloads(), before))
    gb = found["bytes"] / 1e9
    metrics = {**hot_metrics(span, found), "first_record_s": found["first_record_s"],
               "replay_cpu_s_per_gb": (span.cpu_s + span.helpers_cpu_s + found["client_cpu_s"]) / gb}
    if setup.first.kind == "strandline":
        metrics |= {"gets_per_gib": gets / (found["bytes"] / 2**30), "from_bucket_share": cold / found["bytes"]}
    if setup.helpers:
        metrics["store_cpu_s_per_gb"] = span.helpers_cpu_s / gb
    return metrics


def baseline(setup):
    setup.evict()
    with accounting.measured(setup.first.process.pid, setup.helpers) as span:
        loop = plain_loop(setup.store)
    return {"loop_mb_per_s": loop["bytes"] / 1e6 / loop["seconds"],
            "loop_cpu_s_per_gb": (span.helpers_cpu_s + loop["client_cpu_s"]) / loop["bytes"] * 1e9}


def cold_replay(name, where, store="file", replicas=1, **options):
    def run(bench, kind):
        with ExitStack() as stack:
            setup, topic = ColdSetup(bench, stack, kind, store, replicas), bench.fresh_topic(name)
            fill_cpu = setup.fill(topic, bench.sizes.cold)
            if kind == "kafka":
                # This warms the JVM. Kafka caches only the indexes of tiered segments, so it reads the records again.
                clients.consume(setup, topic, bench.sizes.cold, size=1024, partitions=PARTITIONS)
            metrics = replay(setup, name, topic) | baseline(setup)
        return {**metrics, "of_loop": metrics["mb_per_s"] / metrics["loop_mb_per_s"], "produce_and_upload_cpu_s_per_gb": fill_cpu}

    return Scenario(name, f"1 consumer replays records that are only in {where} (6 partitions, small segments), all caches cold",
                    run, shares_broker=False, **options)


SCENARIOS = (
    cold_replay("cold-replay-file", "a directory"),
    # Kafka has no plug-in for S3.
    cold_replay("cold-replay-s3", "SeaweedFS over S3", store="s3", subjects=("strandline",)),
    cold_replay("replicated-cold-replay", "a directory that three brokers with three replicas share", replicas=3, by_default=False),
)
