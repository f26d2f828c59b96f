"""Makes records that can be recognised anywhere: in a response, in a table and in an object's bytes."""

import itertools
import json
import random
import re
import time
import zlib
from collections import Counter
from collections.abc import Iterable
from typing import NamedTuple

from life import avro
from life.mix import CHANGES, INDEXED_FIELD
from life.oracle.facts import Content, Place, Transaction, Write
from life.oracle.ledger import Ledger
from life.oracle.state import DROPPED, OMITTED, Row, without_nulls

HEADER = "number"
MARK = re.compile(rb"<value (\d+)>")
# A key gets a few records, and then rests. So its last value or its tombstone has time to be compacted.
KEYS, ACTIVE_KEYS, RECORDS_PER_KEY = 60, 4, 4
# After these, the change events drop a column, and some producers of Avro add one.
RECORDS_BEFORE_CHANGE = 10
# One value in this many is no JSON. It makes its slice a candidate for each condition, so it must be rare.
UNDECODABLE_PERIOD = 200


class Value(NamedTuple):
    data: bytes | None
    field: int | None = None
    is_undecodable: bool = False


class Payload(NamedTuple):
    write: Write
    value: bytes | None

    @property
    def headers(self) -> list[tuple[str, str | bytes | None]]:
        return [(HEADER, b"%d" % self.write.content.number)]


def content_of(key: bytes | None, value: bytes | None, timestamp_ms: int, headers: Iterable[tuple[str, object]]) -> Content:
    text = dict(headers).get(HEADER)
    number = int(text) if isinstance(text, bytes) and text.isdigit() else -1
    return Content(number, key, None if value is None else zlib.crc32(value), timestamp_ms)


def change_event(row: Row) -> bytes:
    """Returns Debezium's update, without a schema."""
    return json.dumps({"after": without_nulls(row), "source": {"connector": "life"}, "op": "u"}).encode()


class Payloads:
    def __init__(self, ledger: Ledger, seed: int) -> None:
        self.ledger, self.chance, self.numbers = ledger, random.Random(seed), itertools.count()
        self.counts: Counter[Place] = Counter()

    def make(
        self, place: Place, transaction: Transaction | None = None, size: int = 80, is_noise: bool = False, age_s: float = 0
    ) -> Payload:
        """Returns a record that is already in the ledger. Noise cannot be compressed."""
        number = next(self.numbers)
        self.counts[place] += 1
        key = b"key-%d" % ((self.counts[place] // RECORDS_PER_KEY + self.chance.randrange(ACTIVE_KEYS)) % KEYS)
        is_tombstone = self.ledger.topics[place.topic].is_compacted and self.chance.random() < 0.25
        value = Value(None) if is_tombstone else self._value(place, number, size, is_noise)
        content = content_of(key, value.data, int((time.time() - age_s) * 1000), [(HEADER, b"%d" % number)])
        write = Write(place, content, time.monotonic(), transaction, age_s=age_s)
        write.field = value.field
        write.is_undecodable = value.is_undecodable
        self.ledger.add(write)
        return Payload(write, value.data)

    def _value(self, place: Place, number: int, size: int, is_noise: bool) -> Value:
        text = (b"<value %d>" % number + self.chance.randbytes(size * is_noise)).ljust(size, b".").decode("latin-1")
        is_changed = self.counts[place] > RECORDS_BEFORE_CHANGE
        field = number if number % 2 else None
        if place.topic == CHANGES:
            row = {"text": text, "large": OMITTED if number % 2 else str(number), DROPPED: None if is_changed else "old"}
            return Value(change_event(row))
        if self.ledger.topics[place.topic].has_schemas:
            added = {INDEXED_FIELD: field, "at": time.time_ns()} if is_changed and field else {}
            return Value(avro.encode({"text": text, "note": "a note", **added}), added.get(INDEXED_FIELD))
        if is_noise or number % UNDECODABLE_PERIOD == 0:
            return Value(text.encode("latin-1"), is_undecodable=True)
        return Value(json.dumps({"text": text, INDEXED_FIELD: field}).encode(), field)
