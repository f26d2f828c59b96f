"""A `strandline replay` process, and a reader that shows exactly what a broker returns."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

import logfile
import messages
import wire
from checks import require
from operated import Operated, Records, decode, eventually
from s3_server import S3Server
from strandline import Strandline

UNCOMMITTED, COMMITTED = 0, 1
OUT_OF_RANGE = 1
TRANSACTIONAL, CONTROL = 16, 32


class ReplayBroker(Strandline):
    """Replays the bucket of `site`, with read-only credentials."""

    def __init__(self, site: Operated, *options: object, settings: Mapping[str, object] | None = None) -> None:
        store = {name: value for name, value in site.nodes[1].settings.items() if name.startswith("strandline.store.")}
        self.url, self.options = store.pop("strandline.store.url"), list(options)
        own = {**store, "offsets.topic.num.partitions": 1, **(settings or {})}
        super().__init__(own, S3Server.environment("reader", "reader-secret"))

    def command(self) -> list[str]:
        program, _, *settings = super().command()
        return [program, "replay", "--from", self.url, *map(str, self.options), *settings]


@dataclass
class Log:
    """What a consumer sees of a partition."""

    start: int
    last_stable: int
    high_watermark: int
    records: Records


def fetch(connection: wire.Connection, topic: str, offset: int, isolation: int = UNCOMMITTED, size: int = 1 << 20) -> Any:
    """Returns the response for partition 0."""
    topics = [{"Topic": topic, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": size}]}]
    response = messages.call(connection, "Fetch", 12, {"IsolationLevel": isolation, "Topics": topics})
    return response["Responses"][0]["Partitions"][0]


def visible(response: Any) -> Iterator[tuple[int, Records]]:
    """Yields the end of each batch, and the records that a consumer keeps."""
    pending = sorted((it["FirstOffset"], it["ProducerId"]) for it in response["AbortedTransactions"] or ())
    data, aborted = response["Records"] or b"", set()
    for _, last, _, producer in logfile.batches_in(data):
        _, length, _, _, _, attributes, *_ = logfile.HEADER.unpack_from(data)
        records, data = dict(decode(data[: 12 + length])), data[12 + length :]
        while pending and pending[0][0] <= last:
            aborted.add(pending.pop(0)[1])
        if attributes & CONTROL and any(key == bytes(4) for key, _ in records.values()):
            aborted.discard(producer)
        is_hidden = attributes & CONTROL or (attributes & TRANSACTIONAL and producer in aborted)
        yield last + 1, {} if is_hidden else records


def read(address: str, topic: str, isolation: int = UNCOMMITTED, size: int = 1 << 20) -> Log:
    """Reads partition 0 to its end. Starts again if retention overtakes it, and raises after any other error."""
    offset, records = wire.list_offset(address, topic, 0, wire.EARLIEST), {}
    with wire.Connection(address, timeout=60) as connection:
        while True:
            response = fetch(connection, topic, offset, isolation, size)
            if response["ErrorCode"] == OUT_OF_RANGE:
                return read(address, topic, isolation, size)
            require(not response["ErrorCode"], f"error {response['ErrorCode']} at offset {offset} of {topic}")
            for end, found in visible(response):
                records.update({at: record for at, record in found.items() if at >= offset})
                offset = end
            if 0 <= response["LastStableOffset" if isolation else "HighWatermark"] <= offset:
                return Log(response["LogStartOffset"], response["LastStableOffset"], response["HighWatermark"], records)


def state(records: Records) -> dict[bytes | None, bytes]:
    """Returns the newest value of each key that is not deleted."""
    return {key: value for key, value in dict(records.values()).items() if value is not None}


def await_same(site: Operated, replay: ReplayBroker, *topics: str) -> None:
    """Waits until the replay broker returns what the leaders do, at both isolation levels."""

    def is_same() -> bool:
        for topic in topics:
            for isolation in (UNCOMMITTED, COMMITTED):
                expected = read(site.leader(topic).bootstrap, topic, isolation)
                found = read(replay.bootstrap, topic, isolation, size=2000)
                require(found == expected, f"{topic} at isolation {isolation}: {found!s:.600} is not {expected!s:.600}")
        return True

    eventually(is_same, "the replay broker to return what the cluster does")
