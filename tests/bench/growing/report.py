"""Prints the results as Markdown."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from growing.limits import followed, limit
from growing.meter import KIB, MIB, Count, Counts
from growing.rows import Row
from growing.sizes import COLUMNS, GROWTH, Dimension, Size

NOTES = {
    Count.REQUESTS: "Only the rebuild and verify count the requests for the recovery catalogue.",
    Count.STORE_BYTES: "The bodies of these requests and of their responses.",
    Count.DISK_BYTES: "In whole pages, with the log output.",
    Count.CONNECTIONS: "To the store and to the brokers' listeners, with those of the benchmark's client.",
    Count.MEMORY_BYTES: "The largest broker's anonymous memory after the job, or the peak resident memory of a command.",
    Count.CPU_S: "Of the running brokers, or of the command. It includes the benchmark's polling.",
}


def shown(count: Count, value: float) -> str:
    if count is Count.CPU_S:
        return f"{1000 * value:,.0f} ms"
    if count in (Count.REQUESTS, Count.CONNECTIONS) or not value:
        return f"{value:,.0f}"
    if value < KIB:
        return f"{value:,.0f} B"
    return f"{value / MIB:,.1f} MiB" if value >= MIB else f"{value / KIB:,.1f} KiB"


@dataclass(frozen=True)
class Results:
    size: Size
    rows: Sequence[Row]
    # By the dimension that has grown, and by the name of the row.
    counts: Mapping[Dimension, Mapping[str, Counts]]

    def value(self, row: Row, count: Count, dimension: Dimension) -> float:
        return self.counts[dimension][row.name][count]

    def limit(self, row: Row, count: Count, dimension: Dimension) -> float:
        return limit(row, count, self.value(row, count, Dimension.NOTHING), self.size, dimension)

    def is_excessive(self, row: Row, count: Count, dimension: Dimension) -> bool:
        return self.value(row, count, dimension) > self.limit(row, count, dimension)

    def excesses(self, counts: Collection[Count]) -> list[str]:
        """Describes each value of these counts that grows faster than its job."""
        return [
            f"- `{row.name}`, {count.value.lower()}: {shown(count, self.value(row, count, Dimension.NOTHING))} becomes "
            f"{shown(count, self.value(row, count, dimension))} at {GROWTH} times the {dimension}. "
            f"The limit is {shown(count, self.limit(row, count, dimension))}."
            for row in self.rows
            for count in counts
            for dimension in Dimension
            if self.is_excessive(row, count, dimension)
        ]

    def tables(self, marked: Collection[Count]) -> Iterator[str]:
        """Yields the lines of one table per count."""
        yield f"The usual size is {self.size}. A bold value grows faster than its job."
        for count in Count:
            yield f"\n### {count.value}\n\n{NOTES[count]}\n"
            yield "| job | may follow | usual |" + "".join(f" {dimension} × {GROWTH} |" for dimension in Dimension)
            yield "|---|---|" + "---:|" * len(COLUMNS)
            for row in self.rows:
                cells = (self._cell(row, count, dimension, count in marked) for dimension in COLUMNS)
                yield f"| {row.title} | {followed(row, count)} | {' | '.join(cells)} |"

    def _cell(self, row: Row, count: Count, dimension: Dimension, may_mark: bool) -> str:
        text = shown(count, self.value(row, count, dimension))
        return f"**{text}**" if may_mark and self.is_excessive(row, count, dimension) else text
