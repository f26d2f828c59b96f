"""Formats the results of the matrix as Markdown."""

import statistics
from collections.abc import Callable, Iterator, Sequence

from replay_history import MIB
from replaying.measure import MIN_SPEED_RATIO, Result

Columns = dict[str, Callable[[Result], str]]


def _megabytes(count: float) -> str:
    return f"{count / 1e6:,.0f}" if count >= 1e6 else f"{count / 1e6:.2f}"


def _download_ratio(result: Result) -> str:
    text = f"{result.download_ratio:,.2f}"
    return f"**{text}**" if result.failure else text if result.row.reads_to_the_end else f"({text})"


def _speed(result: Result, seconds: Sequence[float]) -> str:
    return _megabytes(result.row.consumed_bytes / statistics.median(seconds))


def _speed_ratio(result: Result) -> str:
    ratio = result.speed_ratio or 0
    ratios = [local / cold for local, cold in result.seconds]
    text = f"{ratio:.2f}" if ratio >= MIN_SPEED_RATIO else f"**{ratio:.2f}**"
    return f"{text} ({min(ratios):.2f}–{max(ratios):.2f})" if len(ratios) > 1 else text


def _store_share(result: Result) -> str:
    """Returns the part of one core that the store took during the replay."""
    return f"{statistics.median(run.usage.store_cpu_s / run.times.last_record_s for run in result.cold_runs):.2f}"


def _broker_cpu(result: Result) -> str:
    return f"{statistics.median(run.usage.broker_cpu_s for run in result.cold_runs) / result.row.consumed_bytes * 1e9:.1f}"


COUNTS: Columns = {
    "objects": lambda result: f"{result.objects:,}",
    "consumed MB": lambda result: _megabytes(result.row.consumed_bytes),
    "downloaded MB": lambda result: _megabytes(result.worst_run.usage.downloaded_bytes),
    "ratio": _download_ratio,
    "GETs": lambda result: f"{result.worst_run.usage.gets:,}",
    "fetches": lambda result: f"{result.worst_run.usage.fetches:,}",
    "peak MiB": lambda result: f"{max(run.peak_bytes for run in result.cold_runs) // MIB:,}",
}
SPEEDS: Columns = {
    "page cache MB/s": lambda result: _speed(result, [local for local, _ in result.seconds]),
    "store MB/s": lambda result: _speed(result, [cold for _, cold in result.seconds]),
    "ratio": _speed_ratio,
    "fetches from the page cache": lambda result: f"{statistics.median(run.fetches for run in result.local_runs):,.0f}",
    "first record ms": lambda result: f"{statistics.median(run.times.first_record_s for run in result.cold_runs) * 1e3:,.0f}",
    "broker CPU s/GB": _broker_cpu,
    "cores of the store": _store_share,
}


def lines(results: Sequence[Result]) -> Iterator[str]:
    finished = [result for result in results if not result.error]
    yield from _table("Counts", COUNTS, finished)
    if timed := [result for result in finished if result.seconds]:
        yield from _table("Speeds", SPEEDS, timed)
    yield "### Failed counts\n"
    yield from [f"- `{result.row.name}`: {result.failure}" for result in results if result.failure] or ["No count has failed."]


def _table(title: str, columns: Columns, results: Sequence[Result]) -> Iterator[str]:
    yield f"### {title}\n"
    yield f"| row | {' | '.join(columns)} |"
    yield "|---" * (len(columns) + 1) + "|"
    for result in results:
        yield f"| `{result.row.name}` | {' | '.join(cell(result) for cell in columns.values())} |"
    yield ""
