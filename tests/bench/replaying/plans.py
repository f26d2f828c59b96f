"""Describes what the consumers of a replay read, and how. tests/clients/java/Replay.java has the same types."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from replay_history import History


@dataclass(frozen=True)
class Range:
    partition: int
    first_offset: int
    end_offset: int
    # Fewer than its offsets if it has transactions.
    records: int


# A consumer seeks to the starts of these ranges, and reads them together.
Visit = Sequence[Range]
Reader = Sequence[Visit]


@dataclass(frozen=True)
class Pauses:
    """The consumer stops polling for `length_ms`, `count` times, each time after `after_records` further records."""

    count: int = 0
    after_records: int = 0
    length_ms: int = 0


@dataclass(frozen=True)
class Plan:
    # The readers run concurrently, each with its own consumer.
    readers: Sequence[Reader]
    settings: Mapping[str, object] = field(default_factory=dict)
    # If not 0, a group of this size reads the only visit of the only reader.
    members: int = 0
    # Each visit has a new consumer.
    reconnects: bool = False
    pauses: Pauses = Pauses()
    # If not 0, the consumer pauses all partitions but one, and changes to the next after this many records.
    turn_records: int = 0

    @property
    def records(self) -> int:
        return sum(each.records for reader in self.readers for visit in reader for each in visit)


def whole(history: History, partitions: Iterable[int] | None = None) -> Visit:
    """Returns all records of some partitions, or of all."""
    chosen = range(history.partitions) if partitions is None else partitions
    records = history.partition_records
    return [Range(partition, 0, history.end_offset, records) for partition in chosen]


def between(partitions: Iterable[int], first_offset: int, end_offset: int) -> Visit:
    """Only for a history without transactions."""
    return [Range(partition, first_offset, end_offset, end_offset - first_offset) for partition in partitions]


def slices(history: History, partitions: Sequence[int], count: int) -> list[Visit]:
    """Divides the partitions into consecutive visits."""
    end = history.end_offset
    return [between(partitions, number * end // count, (number + 1) * end // count) for number in range(count)]


def scattered(history: History, partitions: Sequence[int], count: int, records: int) -> list[Visit]:
    """Returns visits to places that are spread evenly over the partitions. No visit continues an earlier one."""
    per_partition = -(-count // len(partitions))
    step = history.end_offset // per_partition
    places = [(partition, number * step) for number in reversed(range(per_partition)) for partition in partitions]
    return [between([partition], offset, offset + records) for partition, offset in places[:count]]
