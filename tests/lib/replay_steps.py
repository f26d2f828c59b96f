"""Replays a history with a group of librdkafka consumers, and produces beside it. The clients have their default settings."""

import os
import time
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from threading import Event

from confluent_kafka import Consumer, Producer

from checks import require
from replay_history import MIB, TIMEOUT_S, History, create
from strandline import Strandline


class Writer:
    """A producer that waits while its queue is full, and fails at the end if a record was refused."""

    def __init__(self, broker: Strandline, record_bytes: int) -> None:
        self.errors: list[object] = []
        self.value = os.urandom(record_bytes)
        self.producer = Producer({"bootstrap.servers": broker.bootstrap, "queue.buffering.max.kbytes": 65536})

    def send(self, topic: str, partition: int, records: int) -> None:
        while records:
            try:
                self.producer.produce(topic, self.value, partition=partition, on_delivery=self.delivered)
                records -= 1
            except BufferError:
                self.producer.poll(0.1)

    def delivered(self, error: object, _: object) -> None:
        if error:
            self.errors.append(error)

    def finish(self) -> None:
        require(self.producer.flush(TIMEOUT_S) == 0 and not self.errors, f"records were not written: {self.errors[:3]}")


@contextmanager
def producing(broker: Strandline, topic: str, partitions: int, bytes_per_s: float) -> Iterator[None]:
    """Writes to a new topic during the block. Its segments are small, so the broker uploads all the time."""
    create(broker, topic, partitions, {"segment.bytes": str(8 * MIB), "local.retention.bytes": "1"})
    done = Event()

    def run() -> None:
        writer, began, sent_mb = Writer(broker, 10_000), time.monotonic(), 0
        while not done.wait(began + sent_mb * 1e6 / bytes_per_s - time.monotonic()):
            writer.send(topic, sent_mb % partitions, 100)
            sent_mb += 1
        writer.finish()

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(run)
        try:
            yield
        finally:
            done.set()
        running.result()


def replay(broker: Strandline, history: History, members: int = 1) -> None:
    """Reads each record once, in order, with a group of librdkafka consumers."""
    settings = {"bootstrap.servers": broker.bootstrap, "group.id": str(uuid.uuid4()), "auto.offset.reset": "earliest"}
    group = [Consumer(dict(settings)) for _ in range(members)]
    expected, count, began = [0] * history.partitions, 0, time.monotonic()
    records = history.records
    try:
        for member in group:
            member.subscribe([history.topic])
        while count < records:
            for record in (record for member in group for record in member.consume(200, 0.01 / members)):
                partition = record.partition() or 0
                if record.error() or record.offset() != expected[partition]:
                    require(False, f"partition {partition}: offset {record.offset()} for {expected[partition]}, {record.error()}")
                expected[partition] += 1
                count += 1
            require(time.monotonic() < began + TIMEOUT_S, f"only {count} of {records} records arrived")
    finally:
        with ThreadPoolExecutor(members) as pool:
            list(pool.map(Consumer.close, group))
