"""The fields of stored files and objects, and topics in which a test can damage each of them."""

import struct
from collections.abc import Callable, Iterable
from pathlib import Path

import load
from changelog import Changelog
from operated import INDEXED, LIMIT_S, Operated, Records, eventually, numbered

Place = Callable[[bytes], int]
"""Finds a byte of a field."""

BATCH = {
    "offset": 7, "length": 11, "epoch": 15, "magic": 16, "crc": 20, "attributes": 22, "last-delta": 26, "first-time": 34,
    "last-time": 42, "producer": 50, "producer-epoch": 52, "sequence": 56, "count": 60, "record": 70,
}  # fmt: skip
FOOTER = {
    "flags": 1, "topic": 17, "partition": 21, "base": 29, "last": 37, "first-time": 45, "last-time": 53, "block-size": 57,
    "length": 65, "crc": 69, "sections": 73, "section-kind": 75, "section-length": 83, "section-crc": 87, "records": 165,
}  # fmt: skip
SECTIONS = ("offset-index", "time-index", "aborts", "epochs", "producers", "checksums")
# Nothing is uploaded, each batch has index entries, and a record from the future starts a new segment.
ON_DISK = {"strandline.tier.max.delay.ms": 0, "remote.copy.lag.ms": 3_600_000, "index.interval.bytes": 1, "segment.ms": 600_000}
UPLOADING = {"strandline.tier.max.delay.ms": 200, "remote.copy.lag.ms": None}


def at(position: int) -> Place:
    return lambda data: position % len(data)


def in_batch(number: int, position: int) -> Place:
    def find(data: bytes) -> int:
        start = 0
        for _ in range(number):
            start += 12 + struct.unpack_from(">i", data, start + 8)[0]
        return start + position

    return find


def in_footer(position: int) -> Place:
    return lambda data: len(data) - 16 - int(struct.unpack_from(">I", data, len(data) - 16)[0]) + position


def in_section(number: int) -> Place:
    def find(data: bytes) -> int:
        footer = in_footer(0)(data)
        lengths = [struct.unpack_from(">Q", data, footer + 76 + 14 * it)[0] for it in range(number + 1, len(SECTIONS))]
        return int(footer - sum(lengths) - 1)

    return find


# The second batch is an aborted one, and the third its marker.
FILES: dict[str, tuple[str, Place]] = {
    **{f"batch-{name}": ("*.log", in_batch(1, position)) for name, position in BATCH.items()},
    "first-batch-offset": ("*.log", at(7)),
    "last-batch-length": ("*.log", in_batch(5, 11)),
    "marker-type": ("*.log", in_batch(2, 69)),
    "index-offset": ("*.index", at(3)),
    "index-position": ("*.index", at(7)),
    "timeindex-time": ("*.timeindex", at(3)),
    "timeindex-offset": ("*.timeindex", at(11)),
    **{
        f"abort-{name}": ("*.txnindex", at(1 + 8 * it))
        for it, name in enumerate(("version", "producer", "first", "last", "stable"))
    },
    **{f"snapshot-{name}": ("*.snapshot", at(it)) for name, it in (("version", 1), ("crc", 5), ("count", 9), ("entry", 17))},
    **{
        f"epochs-{name}": ("leader-epoch-checkpoint", at(2 * it))
        for it, name in enumerate(("version", "count", "epoch", "offset"))
    },
    "metadata-version": ("partition.metadata", at(9)),
    "metadata-topic": ("partition.metadata", at(-5)),
}
SEGMENT_OBJECT: dict[str, Place] = {
    **{f"batch-{name}": in_batch(1, position) for name, position in BATCH.items()},
    **{f"section-{name}": in_section(number) for number, name in enumerate(SECTIONS)},
    **{f"footer-{name}": in_footer(position) for name, position in FOOTER.items()},
    **{
        f"trailer-{name}": at(it)
        for name, it in (("footer-crc", -17), ("length", -13), ("version", -11), ("reader", -9), ("magic", -1))
    },
}
MANIFEST: dict[str, Place] = {
    name: at(position)
    for name, position in {
        "magic": 0, "version": 9, "reader": 11, "flags": 13, "number": 21, "writer": 37, "broker": 41, "epoch": 45, "time": 53,
        "cluster": 60, "segment": -60, "crc": -1,
    }.items()
}  # fmt: skip

CUT = {
    name: at(position)
    for name, position in {
        "magic": 0, "version": 9, "reader": 11, "number": 12, "bucket": 20, "time": 31, "objects": 70, "pieces": -12, "crc": -1,
    }.items()
}  # fmt: skip
# A file's header, and its first frame.
METADATA_FILE = {
    name: at(position)
    for name, position in {
        "magic": 0, "version": 8, "number": 12, "first": 20, "header-crc": 28,
        "crc": 32, "length": 36, "sequence": 40, "synced": 48, "kind": 56, "body": 57,
    }.items()
}  # fmt: skip


def flip(path: Path, place: Place) -> None:
    """Changes one bit, in the file that a running broker has open."""
    data = path.read_bytes()
    with open(path, "r+b") as file:
        file.seek(position := place(data))
        file.write(bytes([data[position] ^ 1]))


def fill(site: Operated, topics: Iterable[str]) -> Records:
    """Creates topics with a closed segment that has an aborted and a committed transaction. Returns the records of each."""
    topics, written = list(topics), dict[int, tuple[bytes | None, bytes | None]]()
    for topic in topics:
        site.create(topic, {**ON_DISK, **INDEXED})
        written |= site.write(topic, numbered("first", 3))
    producer = load.producer(site.bootstrap, transactional_id="filler")
    producer.init_transactions(LIMIT_S)
    producer.list_topics(timeout=LIMIT_S)
    for value, end, end_offset in ((b"aborted", producer.abort_transaction, 5), (b"committed", producer.commit_transaction, 7)):
        producer.begin_transaction()
        for topic in topics:
            producer.produce(topic, value, value)
        producer.flush(LIMIT_S)
        end(LIMIT_S)
        for topic in topics:
            eventually(lambda topic=topic, end=end_offset: site.offset(topic, -1) == end, "the marker")  # type: ignore[misc]
    for topic in topics:
        written |= site.write(topic, numbered("last", 3)) | site.write(topic, numbered("active", 3), -1_200_000)
    return written | {5: (b"committed", b"committed")}


def committed(site: Operated, topic: str, number: int) -> Records:
    """Returns what one replica serves to a `read_committed` consumer. Raises after an error."""
    return Changelog(site, topic).read(number)[0]
