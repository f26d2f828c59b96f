"""A compacted topic with transactions, and the state that each of its replicas must serve."""

import time
from collections.abc import Iterator, Sequence
from typing import Any

import zstandard

import load
import logfile
import wire
from checks import equal, require
from operated import LIMIT_S, Operated, Record, Records, decode, eventually

TOPIC = "changes"
TOMBSTONES_S = 1.5
EAGER = {
    "cleanup.policy": "compact",
    "strandline.tier.max.delay.ms": 100,
    "delete.retention.ms": int(1000 * TOMBSTONES_S),
    "min.cleanable.dirty.ratio": 0,
}
ZSTD, TRANSACTIONAL, CONTROL = 4, 16, 32
ABORT_KEY = bytes(4)


def batches(data: bytes) -> Iterator[tuple[int, int, int, Records]]:
    """Yields the end offset, the attributes, the producer and the records of each batch."""
    for _, last, _, producer in logfile.batches_in(data):
        header = list(logfile.HEADER.unpack_from(data))
        body, data = data[logfile.HEADER.size : 12 + header[1]], data[12 + header[1] :]
        if header[5] & 7 == ZSTD:
            body = zstandard.decompress(body)
        header[1] = logfile.HEADER.size - 12 + len(body)
        yield last + 1, header[5], producer, dict(decode(logfile.HEADER.pack(*header) + body))


class Changelog:
    """Writes to the topic, and remembers the committed value of each key."""

    def __init__(self, site: Operated, topic: str = TOPIC) -> None:
        self.site, self.topic = site, topic
        self.state: dict[bytes | None, bytes | None] = {}
        self.producer: Any = None

    def write(self, records: Sequence[Record]) -> None:
        self.site.write(self.topic, records)
        self.state.update(records)

    def begin(self, records: Sequence[Record]) -> None:
        """Starts a transaction. All have the same producer id, so that a missing marker shows."""
        if self.producer is None:
            self.producer = load.producer(self.site.bootstrap, transactional_id="writer")
            self.producer.init_transactions(LIMIT_S)
            self.producer.list_topics(self.topic, LIMIT_S)
        self.producer.begin_transaction()
        for key, value in records:
            self.producer.produce(self.topic, value, key)
        equal(self.producer.flush(LIMIT_S), 0, "unsent records")
        self.open = records

    def end(self, commits: bool) -> None:
        (self.producer.commit_transaction if commits else self.producer.abort_transaction)(LIMIT_S)
        self.state.update(self.open if commits else ())

    def read(self, number: int) -> tuple[Records, list[int]]:
        """Returns one replica's committed records, as Kafka's consumer filters them, and its abort markers."""
        found: Records = {}
        markers, node = [], self.site.nodes[number]
        offset, end = 0, self.site.offset(self.topic, wire.LATEST)
        while offset < end:
            topics = [{"Topic": self.topic, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": 2000}]}]
            request = {"IsolationLevel": 1, "RackId": node.settings["broker.rack"], "Topics": topics}
            [response] = self.site.call("Fetch", 12, request, node.bootstrap)["Responses"][0]["Partitions"]
            require(response["Records"] and response["LastStableOffset"] >= end, f"offset {offset}: {response}")
            ahead, skipped = response["AbortedTransactions"] or [], set()
            for after, attributes, producer, records in batches(bytes(response["Records"])):
                skipped |= {it["ProducerId"] for it in ahead if it["FirstOffset"] < after}
                ahead = [it for it in ahead if it["FirstOffset"] >= after]
                if attributes & CONTROL:
                    if any(key == ABORT_KEY for key, _ in records.values()):
                        skipped.discard(producer)
                        markers.append(after - 1)
                elif not (attributes & TRANSACTIONAL and producer in skipped):
                    found.update((at, record) for at, record in records.items() if at >= offset)
                offset = after
        return found, markers

    def check(self) -> bool:
        """Raises if a running replica serves another state. Returns whether all serve nothing else."""
        expected, is_clean = {key: value for key, value in self.state.items() if value is not None}, True
        for number in self.site.partitions()[self.topic].isr:
            if self.site.nodes[number].running:
                found, markers = self.read_in_time(number)
                equal({key: it for key, it in dict(found.values()).items() if it is not None}, expected, f"node {number}")
                is_clean &= len(found) == len(expected) and not markers
        return is_clean

    def read_in_time(self, number: int) -> tuple[Records, list[int]]:
        """Repeats a read that has failed, or was so slow that it may have missed a tombstone."""

        def attempt() -> tuple[Records, list[int]] | None:
            began = time.monotonic()
            found = self.read(number)
            return found if time.monotonic() - began < TOMBSTONES_S / 3 else None

        return eventually(attempt, f"a read from node {number}")

    def await_clean(self) -> None:
        """Waits until old values, tombstones and abort markers are gone. The state must be right all the time."""
        failures: list[AssertionError] = []

        def has_ended() -> bool:
            try:
                return self.check()
            except AssertionError as failure:
                failures.append(failure)
                return True

        eventually(has_ended, "the compaction")
        require(not failures, str(failures))
