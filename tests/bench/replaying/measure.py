"""Runs the rows of the matrix, and judges their results."""

import contextlib
import statistics
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass, field

from harness import machine, runner

from checks import Failed, equal
from replay_history import History
from replaying.consumers import Client, Consumers, Times
from replaying.rows import Row
from replaying.site import Site, Usage, cold_site, fetches, local_broker
from strandline import Strandline

MAX_DOWNLOAD_RATIO = 1.2
MIN_SPEED_RATIO = 0.8
PRIME_MIB = 1024
WARM_UP_REPLAYS = 3


@dataclass(frozen=True)
class ColdRun:
    times: Times
    usage: Usage
    peak_bytes: int


@dataclass(frozen=True)
class LocalRun:
    times: Times
    fetches: int


@dataclass
class Result:
    row: Row
    objects: int
    cold_runs: list[ColdRun] = field(default_factory=list)
    local_runs: list[LocalRun] = field(default_factory=list)
    error: str | None = None

    @property
    def worst_run(self) -> ColdRun:
        return max(self.cold_runs, key=lambda run: run.usage.downloaded_bytes)

    @property
    def download_ratio(self) -> float:
        return self.worst_run.usage.downloaded_bytes / self.row.consumed_bytes

    @property
    def seconds(self) -> list[tuple[float, float]]:
        """Returns each round's seconds from the page cache and from the store, without the client's start.

        That start is the time to the first record from the page cache. So the wait for the first download counts.
        """
        return [
            (local.times.last_record_s - local.times.first_record_s, cold.times.last_record_s - local.times.first_record_s)
            for local, cold in zip(self.local_runs, self.cold_runs, strict=False)
        ]

    @property
    def speed_ratio(self) -> float | None:
        return statistics.median(local / cold for local, cold in self.seconds) if self.seconds else None

    @property
    def failure(self) -> str | None:
        """Returns the failed count, if there is one. Speeds vary too much to fail a run."""
        if self.error:
            return self.error
        if self.row.reads_to_the_end and self.download_ratio > MAX_DOWNLOAD_RATIO:
            return f"downloads {self.download_ratio:.2f} times what is consumed, instead of at most {MAX_DOWNLOAD_RATIO}"
        return None


class Bench:
    """With no rounds, it runs each row once and measures only the counts."""

    def __init__(self, rounds: int) -> None:
        self.rounds = rounds
        self.consumers = Consumers(is_timed=rounds > 0)
        self.is_java_warm = False

    def close(self) -> None:
        self.consumers.close()

    def run(self, rows: Sequence[Row]) -> list[Result]:
        results: dict[str, Result] = {}
        for history in dict.fromkeys(row.history for row in rows):
            results |= self._run_on(history, [row for row in rows if row.history == history])
        return [results[row.name] for row in rows]

    def _run_on(self, history: History, rows: Sequence[Row]) -> dict[str, Result]:
        results = {}
        with contextlib.ExitStack() as stack:
            began = time.monotonic()
            site = stack.enter_context(cold_site(history))
            timed = [row for row in rows if self.rounds and row.has_speed_goal]
            local = stack.enter_context(local_broker(history, timed[0].memory_bytes)) if timed else None
            _report_progress(f"the history of {rows[0].name}", began)
            for row in rows:
                began = time.monotonic()
                result = results[row.name] = Result(row, len(site.link.copies))
                try:
                    if local and row in timed:
                        self._alternate(result, site, local)
                    else:
                        result.cold_runs.append(self._read_cold(row, site))
                except Failed as error:
                    result.error = str(error)
                _report_progress(row.name, began)
        return results

    def _alternate(self, result: Result, site: Site, local: Strandline) -> None:
        row = result.row
        if row.client is Client.JAVA and not self.is_java_warm:
            for _ in range(WARM_UP_REPLAYS):
                self.consumers.read(row.client, local, row.history, row.plan)
            self.is_java_warm = True
        for _ in range(self.rounds):
            # What the JVM compiles for a new plan must not slow the page cache, because that would raise the ratio.
            result.cold_runs.append(self._read_cold(row, site))
            result.local_runs.append(self._read_local(row, local))

    def _read_cold(self, row: Row, site: Site) -> ColdRun:
        with site.cold_broker(row.memory_bytes) as broker:
            if row.prelude:
                self.consumers.read(Client.JAVA, broker, row.history, row.prelude)
                site.await_quiet()
            self._prime(row)
            before = site.usage()
            times = self.consumers.read(row.client, broker, row.history, row.plan)
            site.await_quiet()
            run = ColdRun(times, site.usage().since(before), broker.memory()[1])
            complaints = broker.complaints()
            broker.log_path.write_text("")
            equal(complaints[:3], [], "unexpected log lines")
            return run

    def _read_local(self, row: Row, broker: Strandline) -> LocalRun:
        self._prime(row)
        before = fetches(broker)
        times = self.consumers.read(row.client, broker, row.history, row.plan)
        return LocalRun(times, fetches(broker) - before)

    def _prime(self, row: Row) -> None:
        if self.rounds and row.has_speed_goal and machine.gives_memory_back():
            runner.prime(PRIME_MIB)


def _report_progress(step: str, began: float) -> None:
    print(f"{step}: {time.monotonic() - began:.1f} s", file=sys.stderr, flush=True)
