"""A topic that takes gigabytes from a default producer, and checks a group's replay without keeping the records."""

import os
import time
import uuid
import zlib
from collections import Counter
from typing import Any

from confluent_kafka import Consumer, Producer

import load
from checks import require

RECORD_BYTES = 10_000
RUN_RECORDS = 5


class BulkTopic:
    def __init__(self, brokers: Any, name: str, partitions: int) -> None:
        """The topic must exist. `brokers` has a `bootstrap`."""
        self.brokers, self.name, self.partitions, self.sent = brokers, name, partitions, 0
        self.acknowledged = [(0, 0)] * partitions
        """The number of each partition's records, and a checksum of their offsets and values."""
        self.errors: Counter[str] = Counter()
        self.longest_wait_s = 0.0

    @classmethod
    def create(cls, brokers: Any, name: str, partitions: int, **configs: object) -> BulkTopic:
        load.create(brokers, name, partitions, **configs)
        return cls(brokers, name, partitions)

    @staticmethod
    def _count(sums: list[tuple[int, int]], message: Any) -> None:
        count, checksum = sums[message.partition()]
        sums[message.partition()] = count + 1, checksum + zlib.crc32(message.value(), message.offset())

    def _delivered(self, error: Any, message: Any) -> None:
        if error:
            self.errors[error.name()] += 1
        else:
            self._count(self.acknowledged, message)
            self.longest_wait_s = max(self.longest_wait_s, message.latency())

    def send(self, mib: int, bytes_per_s: float = float("inf"), transaction_records: int = 0, timestamp_ms: int = 0) -> int:
        """Returns the bytes of the values. Fails unless all are acknowledged."""
        settings = {"transactional.id": self.name} if transaction_records else {}
        own = {"bootstrap.servers": self.brokers.bootstrap, "queue.buffering.max.kbytes": 16384, "on_delivery": self._delivered}
        producer, filler, began = Producer(own | settings), os.urandom(RECORD_BYTES - 8), time.monotonic()
        if transaction_records:
            producer.init_transactions(60)
            producer.begin_transaction()
        count = (mib << 20) // RECORD_BYTES
        for number in range(1, count + 1):
            self._produce(producer, self.sent.to_bytes(8) + filler, timestamp_ms)
            if transaction_records and number % transaction_records == 0:
                producer.commit_transaction(60)
                producer.begin_transaction()
            if number % 20 == 0:
                producer.poll(0)
                time.sleep(max(0, began + number * RECORD_BYTES / bytes_per_s - time.monotonic()))
        if transaction_records:
            producer.commit_transaction(60)
        require(producer.flush(120) == 0 and not self.errors, f"records were not acknowledged: {self.errors}")
        return count * RECORD_BYTES

    def _produce(self, producer: Any, value: bytes, timestamp_ms: int) -> None:
        deadline = time.monotonic() + 60
        while True:
            try:
                producer.produce(self.name, value, partition=self.sent // RUN_RECORDS % self.partitions, timestamp=timestamp_ms)
                self.sent += 1
                return
            except BufferError:
                require(time.monotonic() < deadline, f"no acknowledgement for a minute, after {self.sent} records")
                producer.poll(0.02)

    def replay(self, members: int = 1) -> list[tuple[int, int]]:
        """Returns what a new group reads, in the form of `acknowledged`. A rebalance may repeat records, which count once."""
        settings = {"bootstrap.servers": self.brokers.bootstrap, "group.id": str(uuid.uuid4()), "auto.offset.reset": "earliest"}
        group = [Consumer(settings) for _ in range(members)]
        sums, positions, left, progress_at = [(0, 0)] * self.partitions, [0] * self.partitions, self.sent, time.monotonic()
        try:
            for member in group:
                member.subscribe([self.name])
            while left > 0 and time.monotonic() < progress_at + 60:
                for message in (each for member in group for each in member.consume(200, 0.02 / members)):
                    require(not message.error(), str(message.error()))
                    partition, offset = message.partition() or 0, message.offset() or 0
                    if offset >= positions[partition]:
                        self._count(sums, message)
                        positions[partition], left, progress_at = offset + 1, left - 1, time.monotonic()
        finally:
            for member in group:
                member.close()
        return sums
