"""Three brokers in three zones with a distant store, a paced producer, and the bytes on the brokers' sockets."""

import contextlib
import json
import multiprocessing
import os
import re
import subprocess
import time
from collections.abc import Iterator, Mapping
from concurrent.futures import Future, ProcessPoolExecutor
from dataclasses import dataclass, field
from typing import Any, NamedTuple, Self

import load
from broker import cpu_seconds
from checks import require, wait_until
from cluster import Cluster
from flight_topic import flights
from life.world.bucket import Bucket
from life.world.store import URL, StorePath
from s3_server import S3Server

PATH, COMPRESSION = "strandline.replication.path", "strandline.replication.compression.enable"
# The manual's advice. librdkafka has no idempotence by default.
TUNED = {"linger_ms": 100, "batch_size": 262_144, "enable_idempotence": False}
# Without compression, and without reads from followers.
OLD_DEFAULTS = {COMPRESSION: "false", "replica.selector.class": ""}
LATENCY_S = 0.05
SOCKET = re.compile(r"(\S+:\d+)\s+(\S+:\d+)\s+users:.*?pid=(\d+).*\n(.*)")


@dataclass(frozen=True)
class Load:
    topic: str
    mb_per_s: float
    seconds: float
    is_json: bool = False
    """Flights as JSON, or random records of 1 KiB."""
    settings: Mapping[str, object] = field(default_factory=dict)


class Sent(NamedTuple):
    records: int
    bytes: int
    seconds: float
    p99_ms: float
    failures: list[str]


def json_flights() -> Iterator[bytes]:
    head, *lines = flights().decode().splitlines()
    for line in lines:
        values = (int(it) if it.lstrip("-").isdigit() else it for it in line.split(","))
        yield json.dumps(dict(zip(head.split(","), values, strict=True)), separators=(",", ":")).encode()


def produce(bootstrap: str, job: Load) -> Sent:
    producer, latencies, failures = load.producer(bootstrap, **job.settings), [], []

    def note(error: object, record: Any) -> None:
        failures.append(str(error)) if error else latencies.append(record.latency())

    values = json_flights() if job.is_json else iter(lambda: os.urandom(1024), b"")
    # The first record waits for connections and a producer id.
    producer.produce(job.topic, next(values))
    producer.flush(60)
    began, sent, count = time.monotonic(), 0, 0
    while sent < job.mb_per_s * 1e6 * job.seconds:
        while sent < job.mb_per_s * 1e6 * min(time.monotonic() - began, job.seconds):
            value = next(values)
            producer.produce(job.topic, value, on_delivery=note)
            sent, count = sent + len(value), count + 1
        producer.poll(0.001)
    failures += ["not acknowledged"] * producer.flush(90)
    p99_s = sorted(latencies)[len(latencies) * 99 // 100] if latencies else 0
    return Sent(count + 1, sent, time.monotonic() - began, 1000 * p99_s, failures)


class Counts(NamedTuple):
    socket_bytes: float
    """Between the brokers, including those of the quorum."""
    puts: float
    gets: float
    """Both only for parcels."""
    cpu_s: float


class Zoned:
    """Each broker has its own path to the store."""

    def __init__(self, settings: Mapping[str, object] | None = None, latency_s: float = LATENCY_S) -> None:
        # As over HTTPS, the signature leaves out the payload.
        env = S3Server.environment() | {"AWS_UNSIGNED_PAYLOAD": "true"}
        self.bucket, self.cluster = Bucket(), Cluster(3, settings, env=env)
        self.stack = contextlib.ExitStack()
        self.stack.callback(self.cluster.close)
        self.producers = self.stack.enter_context(ProcessPoolExecutor(2, multiprocessing.get_context("spawn")))
        self.paths = {number: StorePath(self.bucket, number) for number in self.cluster.brokers}
        self.parcel_requests: list[str] = []
        for number, path in self.paths.items():
            self.stack.push(path.__exit__)
            path.latency_s, path.fault_rate, path.hook = latency_s, 0, self.note
            self.cluster.brokers[number].settings |= {**path.settings(URL), "broker.rack": f"zone-{number}"}

    def note(self, request: Any) -> None:
        if "/parcels/" in request.key:
            self.parcel_requests.append(request.method)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stack.close()

    def create(self, topic: str, partitions: int, path: str | None = None) -> None:
        load.create(self.cluster, topic, partitions, **({PATH: path} if path else {}))

    def start_load(self, job: Load) -> Future[Sent]:
        return self.producers.submit(produce, self.cluster.bootstrap, job)

    def run(self, job: Load) -> tuple[Sent, Counts]:
        """Returns what the load has caused. No record may fail."""
        before, sent = self.counts(), self.start_load(job).result()
        require(not sent.failures, f"{len(sent.failures)} records failed: {sent.failures[:3]}")
        return sent, Counts(*(now - then for now, then in zip(self.counts(), before, strict=True)))

    def counts(self) -> Counts:
        pids = {node.process.pid for node in self.cluster.live()}
        listing = subprocess.run(["ss", "-Htinp", "state", "established"], capture_output=True, text=True, check=True).stdout
        own = {(local, peer): info for local, peer, pid, info in SOCKET.findall(listing) if int(pid) in pids}
        between = (re.search(r"bytes_received:(\d+)", info) for (local, peer), info in own.items() if (peer, local) in own)
        puts, gets = map(self.parcel_requests.count, ("PUT", "GET"))
        return Counts(sum(int(it[1]) for it in between if it), puts, gets, sum(map(cpu_seconds, pids)))

    def parcels(self) -> list[str]:
        return [key for key in self.bucket.snapshot() if "/parcels/" in key]

    def await_equal_replicas(self, topic: str) -> None:
        def logs(node: Any) -> dict[str, bytes]:
            return {name: b"".join(it.read_bytes() for it in paths) for name, paths in node.log_files(topic).items()}

        def are_equal() -> bool:
            first, *others = map(logs, self.cluster.live())
            return any(first.values()) and all(each == first for each in others)

        wait_until(are_equal, f"equal replicas of {topic}", 60, 0.5)
