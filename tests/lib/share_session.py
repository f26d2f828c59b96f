"""A share session for one partition on the raw protocol. Only `await_records` and `take` retry."""

import uuid
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import logfile
import messages
import wire
from checks import require
from operated import decode, eventually

GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
OPENING_EPOCH, CLOSING_EPOCH = 0, -1
INVALID_REQUEST, INVALID_RECORD_STATE = 42, 121
SESSION_NOT_FOUND, INVALID_SESSION_EPOCH, SESSION_LIMIT_REACHED = 122, 123, 133
CONTROL_BATCH, COMPRESSED = 0x20, 0x07


class Ack(NamedTuple):
    first: int
    last: int
    kinds: Sequence[int] = (ACCEPT,)
    """One type for all offsets, or one for each."""


def acks(offsets: Iterable[int], kind: int = ACCEPT) -> list[Ack]:
    """Returns one acknowledgement for each run of consecutive offsets."""
    runs: list[Ack] = []
    for offset in sorted(offsets):
        first = runs.pop().first if runs and runs[-1].last + 1 == offset else offset
        runs.append(Ack(first, offset, (kind,)))
    return runs


def data_records(data: bytes) -> Iterator[tuple[int, bytes | None]]:
    """Yields the offsets and values of uncompressed batches, without transaction markers."""
    at = 0
    for _ in logfile.batches_in(data):
        _, length, _, _, _, attributes, *_ = logfile.HEADER.unpack_from(data, at)
        if not attributes & (CONTROL_BATCH | COMPRESSED):
            yield from ((offset, value) for offset, (_, value) in decode(data[at : at + 12 + length]))
        at += 12 + length


@dataclass
class Fetched:
    response: Any = field(repr=False)
    error: int
    """The error code of the request, or else of the partition."""
    ack_error: int = 0
    counts: dict[int, int] = field(default_factory=dict)
    """The delivery count of each acquired offset."""
    values: dict[int, bytes | None] = field(default_factory=dict, repr=False)
    """The acquired offsets that have an uncompressed record."""

    @classmethod
    def parse(cls, response: Any) -> Fetched:
        found = cls(response, response["ErrorCode"])
        for partition in (each for topic in response["Responses"] for each in topic["Partitions"]):
            found.error, found.ack_error = found.error or partition["ErrorCode"], partition["AcknowledgeErrorCode"]
            for run in partition["AcquiredRecords"]:
                found.counts |= dict.fromkeys(range(run["FirstOffset"], run["LastOffset"] + 1), run["DeliveryCount"])
            found.values = {at: value for at, value in data_records(partition["Records"] or b"") if at in found.counts}
        return found

    def accepting(self) -> list[Ack]:
        """Returns what a client sends after it has processed all records."""
        return sorted(acks(self.values) + acks(self.counts.keys() - self.values.keys(), GAP))


class ShareSession:
    """The first fetch opens the session. Capitalised keyword arguments replace fields of a request."""

    def __init__(self, connection: wire.Connection, group: str, topic_id: bytes, partition: int = 0) -> None:
        self.connection, self.group, self.topic_id, self.partition = connection, group, topic_id, partition
        self.member, self.epoch, self.version = uuid.uuid4().hex[:22], OPENING_EPOCH, 2

    def fetch(self, *acknowledged: Ack, limit: int | None = None, **fields: object) -> Fetched:
        """`limit` selects the acquire mode `record_limit`."""
        return self.send_fetch(*acknowledged, limit=limit, **fields)()

    def send_fetch(self, *acknowledged: Ack, limit: int | None = None, **fields: object) -> Callable[[], Fetched]:
        """Returns a function that receives the response."""
        sizes = {"MaxRecords": limit or 500, "BatchSize": limit or 500, "ShareAcquireMode": int(limit is not None)}
        receive = self._send("ShareFetch", acknowledged, {"MaxWaitMs": 100, "MinBytes": 1, "MaxBytes": 1 << 20} | sizes | fields)
        return lambda: Fetched.parse(receive())

    def await_records(self, limit: int | None = None, **fields: object) -> Fetched:
        """Fetches until a response has acquired offsets."""

        def attempt() -> Fetched:
            fetched = self.fetch(limit=limit, **fields)
            require(fetched.counts, str(fetched))
            return fetched

        return eventually(attempt, f"records for {self.group}")

    def take(self, count: int) -> dict[int, int]:
        """Fetches until it has acquired at least `count` offsets. Returns their delivery counts."""
        counts: dict[int, int] = {}
        while len(counts) < count:
            counts |= self.await_records().counts
        return counts

    def finds_nothing(self) -> bool:
        fetched = self.fetch()
        require(not fetched.error, str(fetched))
        return not fetched.counts

    def acknowledge(self, *acknowledged: Ack, **fields: object) -> int:
        """Returns the error code of the request, or else of the partition."""
        response = self._send("ShareAcknowledge", acknowledged, fields)()
        return int(response["ErrorCode"] or max(messages.errors(response), default=0))

    def close(self, *acknowledged: Ack) -> int:
        return self.acknowledge(*acknowledged, ShareSessionEpoch=CLOSING_EPOCH)

    def disconnect(self) -> None:
        self.connection.socket.close()

    def _send(self, api: str, acknowledged: Sequence[Ack], fields: dict[str, object]) -> Callable[[], Any]:
        batches = [{"FirstOffset": it.first, "LastOffset": it.last, "AcknowledgeTypes": list(it.kinds)} for it in acknowledged]
        topic = {"TopicId": self.topic_id, "Partitions": [{"PartitionIndex": self.partition, "AcknowledgementBatches": batches}]}
        request: dict[str, Any] = {
            "GroupId": self.group,
            "MemberId": self.member,
            "ShareSessionEpoch": self.epoch,
            "IsRenewAck": any(RENEW in each.kinds for each in acknowledged),
            "Topics": [topic] if batches or api == "ShareFetch" else [],
            **fields,
        }
        receive = messages.send(self.connection, api, self.version, request)

        def finish() -> Any:
            response = receive()
            if not response["ErrorCode"]:
                self.epoch = request["ShareSessionEpoch"] + 1
            return response

        return finish
