"""A generated history of orders, in which each key, trace id and customer has ten records in different partitions.

The batches go to the partitions in turn. The history's ten parts repeat the same subjects, so arithmetic finds their records.
"""

import json
import math
import random
import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

import wire
from operated import DAY_MS

DAYS = 30
RECORDS_PER_SUBJECT = 10
BATCH_RECORDS = 16
RECORD_BYTES = 1000
HEADER = "trace-id"
FIELD = "customer.id"
FIRST_CUSTOMER = 100_000_000
# An odd factor gives each subject its own trace id.
TRACE_FACTOR = 0x9E3779B97F4A7C15
DOCUMENTS = 257
WORDS = "red green blue black small large wine coffee tea bread table chair lamp paper glass steel wool linen".split()
CUSTOMER_MARK = "@" * len(str(FIRST_CUSTOMER))


class Found(NamedTuple):
    partition: int
    offset: int


class Template(NamedTuple):
    """A value, without the customer's id."""

    before: bytes
    after: bytes


def key_of(subject: int) -> bytes:
    return b"order-%010d" % subject


def trace_of(subject: int) -> bytes:
    return b"%016x" % (subject * TRACE_FACTOR & (1 << 64) - 1)


def customer_of(subject: int) -> int:
    return FIRST_CUSTOMER + subject


def _blob(data: bytes) -> bytes:
    return bytes(wire.varint(len(data)) + data)


def _template(chance: random.Random, size: int) -> Template:
    """Returns an order with about 50 fields, and with the customer after its items."""

    def text(words: int) -> str:
        return " ".join(chance.choices(WORDS, k=words))

    def item() -> dict[str, object]:
        price = chance.randrange(100, 10_000) / 100
        return {"sku": chance.randbytes(5).hex(), "name": text(3), "count": chance.randint(1, 9), "price": price}

    order = {
        "id": chance.randbytes(16).hex(),
        "status": chance.choice(("new", "paid", "sent")),
        "items": [item() for _ in range(8)],
        "customer": {"name": text(2), "id": CUSTOMER_MARK, "country": chance.choice(("DE", "FR", "US")), "is_new": False},
        "address": {"street": text(3), "city": text(1), "postcode": str(chance.randrange(10_000, 99_999))},
        "note": "",
    }
    compact = json.dumps(order, separators=(",", ":")).replace(f'"{CUSTOMER_MARK}"', CUSTOMER_MARK)
    padded = compact.removesuffix('"}') + text(size)[: size - len(compact)] + '"}'
    before, after = padded.encode().split(CUSTOMER_MARK.encode())
    return Template(before, after)


class Orders:
    """Encodes records of `RECORD_BYTES`. All have the same lengths, so that only three fields need formatting."""

    def __init__(self) -> None:
        self._header = wire.varint(1) + _blob(HEADER.encode()) + wire.varint(len(trace_of(0)))
        # The record and its value each have a length of two bytes. The attributes and the two deltas take one each.
        value_bytes = RECORD_BYTES - 7 - len(_blob(key_of(0))) - len(self._header) - len(trace_of(0))
        chance = random.Random(0)
        self._templates = [_template(chance, value_bytes) for _ in range(DOCUMENTS)]
        self._value_length = wire.varint(value_bytes)
        start = wire.varint(RECORD_BYTES - 2) + b"\0\0"
        self._starts = [start + wire.varint(delta) + wire.varint(len(key_of(0))) for delta in range(BATCH_RECORDS)]

    def value(self, subject: int) -> bytes:
        template = self._templates[subject % DOCUMENTS]
        return b"%b%d%b" % (template.before, customer_of(subject), template.after)

    def batch(self, first_subject: int, timestamp_ms: int) -> bytes:
        parts: list[bytes] = []
        for subject, start in enumerate(self._starts, first_subject):
            parts += (start, key_of(subject), self._value_length, self.value(subject), self._header, trace_of(subject))
        return bytes(wire.batch(b"".join(parts), count=BATCH_RECORDS, base_timestamp=timestamp_ms))


@dataclass(frozen=True)
class History:
    topic: str
    partitions: int
    least_bytes: int
    end_ms: int

    @property
    def part_batches(self) -> int:
        """One more than a multiple of the partitions, so that each part has a subject in the next partition."""
        rounds = self.least_bytes / (RECORDS_PER_SUBJECT * self.partitions * BATCH_RECORDS * RECORD_BYTES)
        return math.ceil(rounds) * self.partitions + 1

    @property
    def batches(self) -> int:
        return RECORDS_PER_SUBJECT * self.part_batches

    @property
    def subjects(self) -> int:
        return self.part_batches * BATCH_RECORDS

    @property
    def records(self) -> int:
        return self.batches * BATCH_RECORDS

    @property
    def gigabytes(self) -> float:
        return self.records * RECORD_BYTES / 1e9

    def __str__(self) -> str:
        return f"{self.gigabytes:.3g} GB"

    def timestamp(self, batch: int) -> int:
        return self.end_ms - DAYS * DAY_MS * (self.batches - batch) // self.batches

    def places_of(self, subjects: Iterable[int]) -> list[Found]:
        """Returns the sorted places of these subjects' records."""
        return sorted(self.place(number) for subject in subjects for number in range(subject, self.records, self.subjects))

    def place(self, record: int) -> Found:
        batch, delta = divmod(record, BATCH_RECORDS)
        return Found(batch % self.partitions, batch // self.partitions * BATCH_RECORDS + delta)

    def requests(self, orders: Orders) -> Iterator[bytes]:
        """Yields the bodies of Produce requests of version 9, with a batch for each partition."""
        for first in range(0, self.batches, self.partitions):
            numbers = range(first, min(first + self.partitions, self.batches))
            parts = [wire.compact(None), struct.pack(">hi", -1, 600_000), wire.uvarint(2), wire.compact(self.topic)]
            parts.append(wire.uvarint(len(numbers) + 1))
            for partition, number in enumerate(numbers):
                batch = orders.batch(number % self.part_batches * BATCH_RECORDS, self.timestamp(number))
                parts += (struct.pack(">i", partition), wire.uvarint(len(batch) + 1), batch, b"\0")
            yield b"".join([*parts, b"\0\0"])
