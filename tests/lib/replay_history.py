"""Writes a topic for replays, with exact sizes of its batches and objects.

Each value starts with a stamp of four bytes: the number of its partition, or -1 in an aborted transaction.
"""

import os
import time
from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

import messages
import wire
from broker import log_bytes
from checks import equal, require, wait_until
from client_commands import Commands
from strandline import Strandline

KIB = 1 << 10
MIB = 1 << 20
DAY_MS = 86_400_000
TIMEOUT_S = 600
TRANSACTION_BATCHES = 16
# One of this many transactions is aborted, starting with the second.
ABORT_PERIOD = 20
ABORTED_STAMP = -1
TRANSACTIONAL_ATTRIBUTE = 0x10
REQUESTS_IN_FLIGHT = 64


@dataclass(frozen=True)
class History:
    """The sizes count values. By default, a batch has the size of the Java producer's."""

    partitions: int
    partition_bytes: int
    object_bytes: int
    record_bytes: int = KIB
    batch_records: int = 16
    has_transactions: bool = False
    topic: str = "history"

    @property
    def partition_batches(self) -> int:
        return self.partition_bytes // (self.batch_records * self.record_bytes)

    @property
    def object_batches(self) -> int:
        return max(1, self.object_bytes // (self.batch_records * self.record_bytes))

    @property
    def partition_records(self) -> int:
        """Excludes the records of aborted transactions."""
        return sum(not self.is_aborted(number) for number in range(self.partition_batches)) * self.batch_records

    @property
    def end_offset(self) -> int:
        markers = -(-self.partition_batches // TRANSACTION_BATCHES) if self.has_transactions else 0
        return self.partition_batches * self.batch_records + markers

    @property
    def records(self) -> int:
        return self.partitions * self.partition_records

    @property
    def value_bytes(self) -> int:
        return self.records * self.record_bytes

    def is_aborted(self, batch_number: int) -> bool:
        return self.has_transactions and batch_number // TRANSACTION_BATCHES % ABORT_PERIOD == 1


def create(broker: Strandline, topic: str, partitions: int, configs: dict[str, str]) -> None:
    code, message = wire.create_topic(broker.bootstrap, topic, partitions, {"file.delete.delay.ms": "0", **configs})
    require(code == 0, f"create {topic}: error {code} {message}")


def write_cold(broker: Strandline, history: History) -> None:
    """Fills a new topic, and returns when its records are only in the bucket."""
    # The old timestamps would otherwise start uploads of active segments.
    _write(broker, history, {"strandline.tier.max.delay.ms": "0"})
    Commands(broker.bootstrap).run("topics upload", history.topic)
    equal(wire.set_topic_config(broker.bootstrap, history.topic, "local.retention.ms", 1), 0, "the error of the new retention")
    wait_until(lambda: log_bytes(broker, history.topic) == 0, "the history to leave the disk", TIMEOUT_S, 0.1)


def write_local(broker: Strandline, history: History) -> None:
    """Fills a new topic without tiering."""
    _write(broker, history, {"remote.storage.enable": "false"})


def _write(broker: Strandline, history: History, tiering: dict[str, str]) -> None:
    # A transaction's marker has the current time, so only the size can end the segments of such a history.
    rolling = {"segment.bytes": str(history.object_bytes)} if history.has_transactions else {"segment.ms": str(DAY_MS)}
    create(broker, history.topic, history.partitions, {"retention.ms": "-1", **rolling, **tiering})

    def end_offsets() -> list[int]:
        return [wire.list_offset(broker.bootstrap, history.topic, each, wire.LATEST) for each in range(history.partitions)]

    wait_until(end_offsets, "the leaders", TIMEOUT_S)
    with wire.Connection(broker.bootstrap, timeout=TIMEOUT_S) as connection:
        writer = _Writer(connection, history)
        if history.has_transactions:
            writer.write_transactions()
        else:
            writer.write_days()
    equal(set(end_offsets()), {history.end_offset}, "the end offsets")


class _Writer:
    """Sends raw requests, because a client's batches would depend on its timing."""

    def __init__(self, connection: wire.Connection, history: History) -> None:
        self.connection = connection
        self.history = history
        self.now_ms = int(time.time() * 1000)
        self.filler = os.urandom(history.record_bytes - 4)

    def write_days(self) -> None:
        """The objects are two days apart. With a `segment.ms` of a day, the broker neither joins nor merges them."""
        history = self.history

        def batches(partition: int) -> Iterator[bytes]:
            records = self._records(partition)
            for first in range(0, history.partition_batches, history.object_batches):
                age_ms = (history.partition_batches - 1 - first) // history.object_batches * 2 * DAY_MS
                batch = wire.batch(records, count=history.batch_records, base_timestamp=self.now_ms - age_ms)
                yield from [batch] * min(history.object_batches, history.partition_batches - first)

        for partition in range(history.partitions):
            self._produce(partition, batches(partition))

    def write_transactions(self) -> None:
        history = self.history
        named = {"TransactionalId": history.topic}
        self._ask("FindCoordinator", 3, {"Key": history.topic, "KeyType": 1})
        producer = self._ask("InitProducerId", 2, named | {"TransactionTimeoutMs": 1000 * TIMEOUT_S})
        identity = named | {"ProducerId": producer["ProducerId"], "ProducerEpoch": producer["ProducerEpoch"]}
        topics = [{"Name": history.topic, "Partitions": list(range(history.partitions))}]
        addition = {f"V3AndBelow{name}": value for name, value in (identity | {"Topics": topics}).items()}
        for first in range(0, history.partition_batches, TRANSACTION_BATCHES):
            numbers = range(first, min(first + TRANSACTION_BATCHES, history.partition_batches))
            is_aborted = history.is_aborted(first)
            self._ask("AddPartitionsToTxn", 3, addition)
            for partition in range(history.partitions):
                records = self._records(ABORTED_STAMP if is_aborted else partition)
                batches = (self._transactional_batch(records, producer, number) for number in numbers)
                self._produce(partition, batches, history.topic)
            self._ask("EndTxn", 3, identity | {"Committed": not is_aborted})
        # This returns once the last markers are written.
        self._ask("InitProducerId", 2, named | {"TransactionTimeoutMs": 1000 * TIMEOUT_S})

    def _records(self, stamp: int) -> bytes:
        value = stamp.to_bytes(4, signed=True) + self.filler
        return b"".join(wire.record(delta, None, value) for delta in range(self.history.batch_records))

    def _transactional_batch(self, records: bytes, producer: Any, number: int) -> bytes:
        count = self.history.batch_records
        sequenced = producer["ProducerId"], producer["ProducerEpoch"], number * count
        fields = {"count": count, "base_timestamp": self.now_ms, "attributes": TRANSACTIONAL_ATTRIBUTE, "producer": sequenced}
        return bytes(wire.batch(records, **fields))

    def _produce(self, partition: int, batches: Iterable[bytes], transactional_id: str | None = None) -> None:
        in_flight: deque[int] = deque()

        def receive() -> None:
            code, _, message = wire.produce_answer(self.connection.answer(0, 9, in_flight.popleft()))
            require(code == 0, f"produce to partition {partition}: error {code} {message}")

        for batch in batches:
            body = wire.produce_body(self.history.topic, partition, batch, timeout_ms=1000 * TIMEOUT_S)
            in_flight.append(self.connection.send(0, 9, wire.compact(transactional_id) + body.removeprefix(wire.compact(None))))
            if len(in_flight) == REQUESTS_IN_FLIGHT:
                receive()
        while in_flight:
            receive()

    def _ask(self, api: str, version: int, request: object) -> Any:
        """Repeats the request while the coordinator is loading, or is ending the previous transaction."""

        def attempt() -> Any:
            response = messages.call(self.connection, api, version, request)
            equal(messages.errors(response), set(), f"errors of {api}")
            return response

        return wait_until(attempt, api, 60, 0.002)
