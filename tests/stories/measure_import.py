"""Measures `strandline import` beside MirrorMaker 2. Run manually on an idle machine.

Both copy one topic from one Kafka node to three new brokers with default settings, three replicas and a directory as the bucket.
A measurement starts when a third of the records has arrived, which leaves out the start and warms up the JVM. It ends when the
last record is committed, so later uploads count for neither. The CPU time is that of the three brokers and MirrorMaker.
Sizes are those of the uncompressed values.
"""

import argparse
import contextlib
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import load
import messages
import mirror_maker
import wire
from broker import cpu_seconds
from checks import equal, require
from import_steps import ONLY_DEFAULTS, Import, bounds, write_properties
from kafka_peer import Kafka
from operated import Operated

TOPIC, PARTITIONS, LIMIT_S = "measured", 12, 240
# A throughput collector, and the optimising compiler that the tests turn off.
JVM = "-XX:+UseParallelGC"
MIRRORING = {
    "clusters": "kafka,ours",
    "kafka->ours.enabled": "true",
    "kafka->ours.topics": TOPIC,
    "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
    "replication.factor": 3,
    "offset-syncs.topic.location": "target",
    "offset.lag.max": 10_000,
    "emit.heartbeats.enabled": "false",
    "sync.topic.acls.enabled": "false",
    "tasks.max": min(PARTITIONS, len(os.sched_getaffinity(0))),
    "kafka.consumer.max.poll.records": 5000,
    "kafka.consumer.receive.buffer.bytes": -1,
    "ours.producer.send.buffer.bytes": -1,
    "ours.producer.batch.size": 512 << 10,
    "ours.producer.max.request.size": 4 << 20,
    "ours.producer.linger.ms": 20,
    "ours.producer.enable.idempotence": "true",
    "ours.producer.max.in.flight.requests.per.connection": 5,
}


class Result(NamedTuple):
    mb_per_s: float
    cpu_s_per_gb: float
    mirror_cpu_s_per_gb: float

    def __str__(self) -> str:
        share = f", of which MirrorMaker {self.mirror_cpu_s_per_gb:.2f}" if self.mirror_cpu_s_per_gb else ""
        return f"{self.mb_per_s:.0f} MB/s, {self.cpu_s_per_gb:.2f} CPU s/GB{share}"


def fill(kafka: Kafka, options: argparse.Namespace) -> None:
    """Writes batches of up to 64 KiB. Half of each value is random."""
    load.create(kafka, TOPIC, PARTITIONS)
    values = [os.urandom(options.record_bytes // 2).ljust(options.record_bytes) for _ in range(10_007)]
    producer = load.producer(kafka.bootstrap, compression_type=options.compression, batch_size=64 << 10, linger_ms=100)
    for number in range(options.records):
        producer.produce(TOPIC, values[number % len(values)], partition=number % PARTITIONS)
        while len(producer) > 50_000:
            producer.poll(0.01)
    producer.flush(LIMIT_S)
    equal(sum(bounds(kafka, TOPIC, index)[2] for index in range(PARTITIONS)), options.records, "records at the source")


def progress(site: Operated) -> Iterator[int]:
    """Yields the number of committed records 20 times per second."""
    asked = [{"PartitionIndex": index, "Timestamp": wire.LATEST} for index in range(PARTITIONS)]
    request, deadline = {"ReplicaId": -1, "Topics": [{"Name": TOPIC, "Partitions": asked}]}, time.monotonic() + LIMIT_S
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(wire.Connection(node.bootstrap, LIMIT_S)) for node in site.nodes.values()]
        while True:
            require(time.monotonic() < deadline, f"the copy takes more than {LIMIT_S} s")
            responses = [messages.send(connection, "ListOffsets", 5, request) for connection in connections]
            yield sum(it["Offset"] for receive in responses for it in receive()["Topics"][0]["Partitions"] if not it["ErrorCode"])
            time.sleep(0.05)


def measure(site: Operated, options: argparse.Namespace, mirror_pid: int | None = None) -> Result:
    counts = progress(site)

    def sample(records: int) -> tuple[float, ...]:
        gb = next(count for count in counts if count >= records) * options.record_bytes / 1e9
        brokers = sum(cpu_seconds(node.process.pid) for node in site.cluster.live())
        return gb, time.monotonic(), brokers, cpu_seconds(mirror_pid) if mirror_pid else 0

    first, last = sample(options.records // 3), sample(options.records)
    gb, seconds, brokers, mirror = (after - before for before, after in zip(first, last, strict=True))
    require(gb > 0, "the copy ended before the measurement began: raise --mb")
    equal(next(counts), options.records, "copied records")
    equal({len(it.isr) for (topic, _), it in wire.partitions(site.bootstrap).items() if topic == TOPIC}, {3}, "replicas in sync")
    return Result(1000 * gb / seconds, (brokers + mirror) / gb, mirror / gb)


def imported(kafka: Kafka, site: Operated, options: argparse.Namespace) -> Result:
    Import(site, kafka.bootstrap).start(TOPIC, "--rate", 0)
    return measure(site, options)


def mirrored(kafka: Kafka, site: Operated, options: argparse.Namespace) -> Result:
    settings = {**MIRRORING, "kafka.bootstrap.servers": kafka.bootstrap, "ours.bootstrap.servers": site.bootstrap}
    settings["ours.producer.compression.type"] = options.compression
    with tempfile.TemporaryDirectory() as folder:
        file = write_properties(Path(folder, "mirror.properties"), settings)
        line = [*mirror_maker.command(JVM, "-Xms2g", "-Xmx2g", "-XX:+AlwaysPreTouch"), str(file)]
        with mirror_maker.running(line, Path(folder)) as process:
            return measure(site, options, process.pid)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--mb", type=int, default=2000)
    parser.add_argument("--record-bytes", type=int, default=1000)
    parser.add_argument("--compression", choices=("none", "lz4", "zstd"), default="none")
    parser.add_argument("--rounds", type=int, default=3)
    options = parser.parse_args()
    options.records = options.mb * 1_000_000 // options.record_bytes
    copiers = {"MirrorMaker 2": mirrored, "import": imported}
    results: dict[str, list[Result]] = {name: [] for name in copiers}
    with Kafka(env={"KAFKA_JVM": JVM, "KAFKA_HEAP": "1g"}) as kafka:
        fill(kafka, options)
        for number in range(1, options.rounds + 1):
            for name, copier in copiers.items():
                os.sync()
                with Operated(3, ONLY_DEFAULTS) as site:
                    results[name].append(copier(kafka, site.start(), options))
                print(f"round {number}, {name}: {results[name][-1]}", flush=True)
    theirs, ours = (Result(*map(statistics.median, zip(*rounds, strict=True))) for rounds in results.values())
    print(f"median, MirrorMaker 2: {theirs}\nmedian, import: {ours}")
    speed, cpu = ours.mb_per_s / theirs.mb_per_s, ours.cpu_s_per_gb / theirs.cpu_s_per_gb
    print(f"the import has {speed:.2f} times the throughput (goal: 2), for {cpu:.2f} times the CPU (goal: 0.25)")


if __name__ == "__main__":
    main()
