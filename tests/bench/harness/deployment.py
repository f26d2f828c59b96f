"""One or three brokers with their default settings, whose topics are either untiered or tiered to MinIO over HTTPS."""

import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from typing import Any

import wire
from admin_commands import AdminCommands
from checks import require, wait_until
from minio import MinIO

from . import clients, subjects, threads
from .accounting import Span
from .runner import Bench, check_no_panic
from .tls import Tls

PARTITIONS = 6
LIMIT_S = 300


@dataclass
class Deployment:
    bench: Bench
    brokers: list[Any]
    store: MinIO | None
    """None if the topics are untiered."""
    tls: Tls | None = None

    @property
    def first(self) -> Any:
        return self.brokers[0]

    @property
    def bootstrap(self) -> str:
        return ",".join(broker.bootstrap for broker in self.brokers)

    @property
    def pids(self) -> list[int]:
        return [broker.process.pid for broker in self.brokers]

    def metric(self, name: str, **labels: str) -> float:
        return float(sum(broker.metric(name, **labels) or 0 for broker in self.brokers))

    def uploaded_bytes(self) -> float:
        """Counts all that the store has accepted: segments, manifests and the export."""
        return self.metric("strandline_store_bytes_total", op="put")

    @contextmanager
    def measured(self, name: str, is_primed: bool = True) -> Iterator[Span]:
        """Leaves out Kafka's compiler threads, which have little to do in a broker that has run for hours."""
        helpers = [self.store.process.pid] if self.store and self.store.process else []
        with self.bench.measured(self.first, name, helpers, self.brokers[1:], is_primed) as span:
            before_s = threads.compiler_cpu_s(self.pids)
            yield span
            after_s = threads.compiler_cpu_s(self.pids)
        require(after_s or self.first.kind == "strandline", "found no compiler thread in Kafka's JVM")
        span.exclude_compilers(after_s - before_s)

    def create_led_by_first(self, name: str) -> str:
        """Like `create`, for a client that connects only to the first broker."""
        topic: str = self.bench.fresh_topic(name)
        configs = {} if self.store else {"remote.storage.enable": "false"}
        nodes = subjects.NODES if len(self.brokers) > 1 else None
        code, message = wire.create_topic(self.first.bootstrap, topic, PARTITIONS, configs, assignment=nodes)
        require(not code, f"create {topic}: {message}")
        self.await_partitions(topic, PARTITIONS)
        clients.wait_partitions_ready(self, topic, PARTITIONS)
        return topic

    def create(self, name: str) -> str:
        """Returns the name of a new topic. A tiered one has no settings of its own."""
        topic: str = self.bench.fresh_topic(name)
        (clients.create if self.store else clients.create_hot)(self, topic, PARTITIONS, len(self.brokers))
        return topic

    def await_partitions(self, topic: str, count: int) -> None:
        """Waits until every broker knows the partitions, and all their replicas are in sync."""

        def is_known(broker: Any) -> bool:
            found = [each for (name, _), each in wire.partitions(broker.bootstrap).items() if name == topic]
            return len(found) == count and all(len(each.isr) == len(self.brokers) for each in found)

        wait_until(lambda: all(map(is_known, self.brokers)), f"{count} partitions of {topic}", LIMIT_S, 0.2)

    def cut(self) -> None:
        done = AdminCommands(self).run("cut", *(("--command-config", self.tls.client_file) if self.tls else ()))
        require(done.returncode == 0, f"strandline cut: {done.stdout}{done.stderr}")

    def upload(self, topic: str) -> None:
        """Takes the next cut now, and returns when every record of the topic is tiered."""
        self.cut()
        # A cut only exports a small remainder. Its second upload would follow much later, and must count too.
        self.tier_now(topic)

    def tier_now(self, topic: str) -> None:
        """Returns when every record of the topic is tiered, even if it was a local topic."""
        ends = clients.end_offsets(self, topic, PARTITIONS)

        def is_tiered() -> bool:
            lasts = (wire.list_offset(self.bootstrap, topic, each, wire.LATEST_TIERED) for each in range(PARTITIONS))
            return all(last + 1 == end for last, end in zip(lasts, ends, strict=True))

        if not is_tiered():
            clients.alter(self, topic, remote_storage_enable="true", strandline_tier_max_delay_ms=1)
            wait_until(is_tiered, f"the upload of {topic}", LIMIT_S, 0.2)


@contextmanager
def https_store(bench: Bench) -> Iterator[MinIO]:
    with MinIO(bench.folder.absolute() / "minio") as store:
        yield store


@contextmanager
def store_in_memory() -> Iterator[MinIO]:
    """A real store has its own disks. On the broker's, MinIO stops for seconds whenever the kernel writes the log back."""
    with MinIO(tempfile.mkdtemp(prefix="strandline-s3-", dir="/dev/shm")) as store:
        yield store


@contextmanager
def deployed(
    bench: Bench, kind: str, store: MinIO | None = None, is_replicated: bool = False, tls: Tls | None = None
) -> Iterator[Deployment]:
    """Starts three brokers, or prepares one that the caller starts. Only three can have TLS."""
    settings, env = (store.settings(), store.environment()) if store else ({}, {})
    with ExitStack() as stack:
        if is_replicated:
            cluster = stack.enter_context(subjects.ThreeBrokers(kind, bench.folder / f"three-{kind}", settings, env, tls))
            brokers = list(cluster.brokers.values())
        else:
            brokers = [subjects.make(kind, bench.folder, settings, env)]
            stack.callback(subjects.discard, brokers[0])
            # A clean stop would spend time on a flush and a final cut.
            stack.callback(brokers[0].kill)
        yield Deployment(bench, brokers, store, tls)
        for broker in brokers:
            check_no_panic(broker)
