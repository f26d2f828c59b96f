"""The rows of the matrix. Each differs from `base` in one thing, unless its name has two parts with a `+`."""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from replay_history import KIB, MIB, History
from replaying.consumers import Client
from replaying.plans import Pauses, Plan, between, scattered, slices, whole

PARTITIONS = 8
LOOKS = 36
MIN_TIMED_BYTES = 256_000_000


@dataclass(frozen=True)
class Size:
    """The history exceeds the read-ahead memory plus the cache, so that neither can hide a repeated download."""

    history_bytes: int
    memory_bytes: int
    many_partitions: int
    most_partitions: int
    long_pause_ms: int


USUAL = Size(history_bytes=512 * MIB, memory_bytes=4096 * MIB, many_partitions=100, most_partitions=1000, long_pause_ms=12_000)
SMALL = Size(history_bytes=48 * MIB, memory_bytes=256 * MIB, many_partitions=24, most_partitions=24, long_pause_ms=1000)


@dataclass(frozen=True)
class Row:
    name: str
    history: History
    plan: Plan
    memory_bytes: int
    client: Client = Client.JAVA
    # Runs before the plan, and is not counted.
    prelude: Plan | None = None
    # No reader stops or seeks before the end of its partitions, unless another consumer continues there.
    reads_to_the_end: bool = True
    is_in_small: bool = False

    @property
    def consumed_bytes(self) -> int:
        return self.plan.records * self.history.record_bytes

    @property
    def has_speed_goal(self) -> bool:
        return self.reads_to_the_end and not self.plan.pauses.count and self.consumed_bytes >= MIN_TIMED_BYTES


def matrix(size: Size) -> list[Row]:
    history = History(PARTITIONS, size.history_bytes // PARTITIONS, object_bytes=size.history_bytes // 32)
    base = Row("base", history, Plan([[whole(history)]]), size.memory_bytes)
    kinds = _clients, _limits, _partitions, _readers, _objects, _habits
    rows = [replace(base, is_in_small=True), *(row for kind in kinds for row in kind(base, size))]
    return [row for row in rows if row.is_in_small or size is not SMALL]


def _reading_all(base: Row, name: str, history: History, is_in_small: bool = False) -> Row:
    return replace(base, name=name, history=history, plan=Plan([[whole(history)]]), is_in_small=is_in_small)


def _with_many_partitions(base: Row, size: Size) -> Row:
    count = size.many_partitions
    history = replace(base.history, partitions=count, partition_bytes=size.history_bytes // count)
    return _reading_all(base, f"partitions-{count}", history, is_in_small=True)


def _with_most_partitions(base: Row, size: Size) -> Row:
    """A partition needs two fetches with the default limit."""
    count = size.most_partitions
    return _reading_all(base, f"partitions-{count}", replace(base.history, partitions=count, partition_bytes=3 * MIB // 2))


def _clients(base: Row, _: Size) -> Iterator[Row]:
    for client in Client:
        if client is not base.client:
            yield replace(base, name=client.value, client=client, is_in_small=True)


def _limits(base: Row, size: Size) -> Iterator[Row]:
    # With 1 KiB, each fetch returns one batch, so those rows read only the second half.
    end = base.history.end_offset
    half = [[between(range(PARTITIONS), end // 2, end)]]
    of_partition, of_fetch = "max.partition.fetch.bytes", "fetch.max.bytes"
    yield replace(base, name="partition-limit-1k", plan=Plan(half, {of_partition: KIB}), is_in_small=True)
    yield replace(base, name="partition-limit-64k", plan=replace(base.plan, settings={of_partition: 64 * KIB}))
    large = {of_partition: 50 * MIB}
    yield replace(base, name="partition-limit-50m", plan=replace(base.plan, settings=large), is_in_small=True)
    yield replace(base, name="fetch-limit-1k", plan=Plan(half, {of_fetch: KIB}))
    yield replace(base, name="fetch-limit-1m", plan=replace(base.plan, settings={of_fetch: MIB}))
    most = _with_most_partitions(base, size)
    yield replace(most, name=f"{most.name}+limit-50m", plan=replace(most.plan, settings=large))


def _partitions(base: Row, size: Size) -> Iterator[Row]:
    yield _reading_all(base, "partitions-1", replace(base.history, partitions=1, partition_bytes=size.history_bytes))
    yield _with_many_partitions(base, size)
    yield _with_most_partitions(base, size)


def _readers(base: Row, size: Size) -> Iterator[Row]:
    def dividing(row: Row, count: int) -> Row:
        readers = [[whole(row.history, range(first, row.history.partitions, count))] for first in range(count)]
        return replace(row, name=f"readers-{count}", plan=Plan(readers))

    def sharing(count: int, records: int) -> Row:
        last = between([0], end - records, end)
        return replace(base, name=f"same-data-{count}", plan=Plan([[last]] * count))

    end = base.history.end_offset
    many = _with_many_partitions(base, size)
    yield dividing(base, PARTITIONS)
    yield dividing(many, size.many_partitions)
    yield dividing(_with_most_partitions(base, size), size.most_partitions // 2)
    yield replace(many, name="group-30", plan=replace(many.plan, members=30), is_in_small=False)
    yield replace(sharing(PARTITIONS, end), is_in_small=True)
    yield sharing(size.most_partitions // 2, end // 32)
    parts = [[visit] for partition in range(PARTITIONS) for visit in slices(base.history, [partition], 8)]
    yield replace(base, name=f"slices-{len(parts)}", plan=Plan(parts), reads_to_the_end=False)


def _objects(base: Row, size: Size) -> Iterator[Row]:
    history = base.history
    tiny = replace(history, partition_bytes=history.partition_bytes // 16, object_bytes=64 * KIB)
    yield _reading_all(base, "objects-64k", tiny, is_in_small=True)
    yield _reading_all(base, "objects-1m", replace(history, object_bytes=MIB))
    yield _reading_all(base, "objects-64m", replace(history, object_bytes=64 * MIB))
    yield _reading_all(base, "batches-1m", replace(history, batch_records=960))
    committed = _reading_all(base, "read-committed", replace(history, has_transactions=True), is_in_small=True)
    yield replace(committed, plan=replace(committed.plan, settings={"isolation.level": "read_committed"}))
    yield replace(base, name="memory-1g", memory_bytes=size.memory_bytes // 4)


def _habits(base: Row, size: Size) -> Iterator[Row]:
    history, partitions = base.history, range(PARTITIONS)
    mib_records = MIB // history.record_bytes
    long_pause = Pauses(1, history.records // 4, size.long_pause_ms)
    yield replace(base, name="pause", plan=replace(base.plan, pauses=long_pause), is_in_small=True)
    yield replace(base, name="slow", plan=replace(base.plan, pauses=Pauses(20, mib_records, 500)))
    yield replace(base, name="take-turns", plan=replace(base.plan, turn_records=history.end_offset // 8))
    # A consumer discards what it has fetched but not polled. The limit is the default, and shrinks with the history.
    scaled_limit = {"max.partition.fetch.bytes": history.partition_bytes // 64}
    successors = Plan([slices(history, partitions, 8)], scaled_limit, reconnects=True)
    yield replace(base, name="come-and-go", plan=successors, is_in_small=True)
    seeks = Plan([scattered(history, partitions, 32, history.end_offset // 64)])
    yield replace(base, name="seek", plan=seeks, reads_to_the_end=False, is_in_small=True)
    looks = Plan([scattered(history, partitions, LOOKS, 1)], reconnects=True)
    yield replace(base, name="looks", plan=looks, reads_to_the_end=False)
    # The looks go to other partitions, so that the replay finds none of its records in the cache.
    twice = replace(history, partitions=2 * PARTITIONS)
    elsewhere = replace(looks, readers=[scattered(twice, range(PARTITIONS, 2 * PARTITIONS), LOOKS, 1)])
    yield replace(base, name="after-looks", history=twice, prelude=elsewhere, is_in_small=True)
