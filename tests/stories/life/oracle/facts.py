"""What the clients have written, and what the brokers have served.

A name that ends in `_at` is a real, monotonic time, which orders events. Other times are seconds of the leaping wall clock.
"""

import math
from dataclasses import dataclass, field
from typing import NamedTuple

from life.mix import DAY

NEVER = math.inf
UNDO_WINDOW_S = DAY
SAMPLED_PARTITIONS = 10


class Place(NamedTuple):
    topic: str
    partition: int

    def __str__(self) -> str:
        return f"{self.topic}-{self.partition}"


class Content(NamedTuple):
    number: int
    """Identifies the write. It travels in a header, so that tombstones have one too."""
    key: bytes | None
    checksum: int | None
    """Of the value. None for a tombstone."""
    timestamp_ms: int


class Finding(NamedTuple):
    rule: str
    topic: str | None
    detail: str


@dataclass(eq=False)
class Transaction:
    writes: list[Write] = field(default_factory=list)
    asked_at: float = NEVER
    """When the client first asked for the commit."""
    committed_at: float = NEVER
    producer: int | None = None
    name: str | None = None
    """The transactional id."""

    def split(self) -> list[Transaction]:
        """Moves the writes to one transaction for each partition, and returns these."""
        parts: dict[Place, Transaction] = {}
        for write in self.writes:
            write.transaction = parts.setdefault(write.place, Transaction([], self.asked_at, self.committed_at))
            write.transaction.writes.append(write)
        return list(parts.values())


@dataclass(eq=False)
class Write:
    place: Place
    content: Content
    sent_at: float
    transaction: Transaction | None = None
    offset: int | None = None
    acked_at: float = NEVER
    """When a producer or a consumer learned that it is stored."""
    is_finished: bool = False
    """Whether its producer has stopped sending it."""
    may_repeat: bool = False
    is_tiered: bool = False
    may_go: bool = False
    """Whether a stated rule allows its removal."""
    is_lost: bool = False
    """Whether the partition has continued without it."""
    removed_time: float = NEVER
    """When an audit first found it below the start of its partition."""
    deleted_time: float = NEVER
    """When its topic was deleted for good."""
    age_s: float = 0
    """How old its timestamp was when it was sent."""
    field: int | None = None
    """What a condition on the indexed field sees in its value."""
    is_undecodable: bool = False

    @property
    def time(self) -> float:
        return self.content.timestamp_ms / 1000

    @property
    def arrival_time(self) -> float:
        return self.time + self.age_s

    def expiry_time(self, retention_s: float) -> float:
        """Returns when it may expire: after its retention, and after the grace that follows its arrival."""
        return max(self.time + retention_s, self.arrival_time + min(retention_s, UNDO_WINDOW_S))

    @property
    def committed_at(self) -> float:
        return max(self.acked_at, self.transaction.committed_at) if self.transaction else self.acked_at

    @property
    def may_be_committed(self) -> bool:
        return not self.transaction or self.transaction.asked_at < NEVER


@dataclass
class Topic:
    """A topic's rules, as its operator has set them."""

    name: str
    partitions: int
    retention_s: float
    is_compacted: bool = False
    min_lag_s: float = 0
    max_lag_s: float = NEVER
    is_tiered: bool = True
    is_at_source: bool = False
    """Whether its producers write to the source of the import."""
    has_schemas: bool = False
    """Whether its values are Avro, with the ids of a registry."""
    has_large_records: bool = False
    exists: bool = True
    pauses: set[str] = field(default_factory=set)
    """The settings that keep its new records out of the bucket."""
    earlier_cut_at: float = 0
    cut_at: float = 0
    """A cut has everything that was acknowledged before this time."""
    lowest_retention_s: float = NEVER
    """The shortest retention that an operator has set without undoing it."""

    @property
    def places(self) -> list[Place]:
        return [Place(self.name, index) for index in range(self.partitions)]

    @property
    def sample(self) -> list[Place]:
        """Some of its partitions, for the clients and checks that are slow."""
        return self.places[:: math.ceil(self.partitions / SAMPLED_PARTITIONS)]

    @property
    def is_uploading(self) -> bool:
        return self.is_tiered and not self.pauses

    def note_creation(self) -> None:
        """A compacted topic stays on the disks if a broker's default has turned tiering off at this time."""
        self.is_tiered &= not (self.is_compacted and self.pauses)
        self.exists = True

    def pause(self, setting: str) -> None:
        self.pauses.add(setting)
        self.earlier_cut_at = self.cut_at = 0


@dataclass(eq=False)
class Risk:
    """An action destroys all copies of the records that were acknowledged after `since_at`, and sent before `until_at`."""

    place: Place
    since_at: float
    until_at: float = NEVER
    spares_tiered: bool = True
    drops_offsets: bool = False
    rule: str | None = None
    """Set if the product could have saved the records. Their loss then breaks this rule."""
    reports: tuple[str, ...] = ()
    """If records are lost, a broker or a command must say one of these."""
    is_power_cut: bool = False
    flushed: frozenset[int] = frozenset()
    """The numbers of the writes that a replica still has after a power cut."""

    def exposes(self, write: Write) -> bool:
        is_within = write.acked_at > self.since_at and write.sent_at < self.until_at
        is_spared = (write.is_tiered and self.spares_tiered) or write.content.number in self.flushed
        return write.place == self.place and is_within and not is_spared

    def may_undo(self, transaction: Transaction) -> bool:
        """Returns whether the commit came after the recovery point, and the transaction has written to this partition."""
        return transaction.committed_at > self.since_at and any(
            write.place == self.place and write.sent_at < self.until_at for write in transaction.writes
        )


@dataclass
class View:
    """What one reader got from a partition."""

    reader: str
    place: Place
    as_of_at: float
    """The reader must get what was acknowledged before this time."""
    time: float = 0
    """When the read ended."""
    start: int = 0
    stable_end: int = 0
    end: int = 0
    records: dict[int, Content] = field(default_factory=dict)
    aborted: set[int] = field(default_factory=set)
    obstacle: str | None = None
    """Why the read stopped at `end`, before the end of the partition."""

    def committed(self) -> dict[int, Content]:
        return {offset: it for offset, it in self.records.items() if offset < self.stable_end and offset not in self.aborted}

    def finding(self, rule: str, what: str, offsets: list[int]) -> list[Finding]:
        """Returns no finding without offsets."""
        if not offsets:
            return []
        where = f"{self.place} on {self.reader} (start {self.start}, stable {self.stable_end}, end {self.end})"
        return [Finding(rule, self.place.topic, f"{where}: {what}: {len(offsets)} in {min(offsets)} to {max(offsets)}")]
