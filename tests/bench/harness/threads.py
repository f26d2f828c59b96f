"""Reads the kernel's counters for the threads of some processes."""

import re
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

# An idle thread of a pool ends after 10 s or more, so its last sample has all its work.
SAMPLE_INTERVAL_S = 5
# The kernel cuts a thread's name at 15 characters.
COMPILER = re.compile(r"Name:\tC[12] CompilerThre")


def statuses(pids: list[int]) -> Iterator[tuple[Path, str]]:
    for task in (task for pid in pids for task in Path(f"/proc/{pid}/task").iterdir()):
        with suppress(FileNotFoundError, ProcessLookupError):
            yield task, (task / "status").read_text()


def compiler_cpu_s(pids: list[int]) -> float:
    """Returns the time of the JVMs' compiler threads, from counters of nanoseconds. `KAFKA_JVM` keeps these threads alive."""
    compilers = (task for task, status in statuses(pids) if COMPILER.match(status))
    return sum(int((task / "schedstat").read_text().split()[0]) for task in compilers) / 1e9


def count_switches(pids: list[int], seconds: float) -> int:
    """Waits, and returns the context switches in that time, except the compilers'. A thread that ends keeps its last sample."""

    def sample() -> dict[Path, int]:
        return {
            task: sum(map(int, re.findall(r"voluntary_ctxt_switches:\s+(\d+)", status)))
            for task, status in statuses(pids)
            if not COMPILER.match(status)
        }

    deadline = time.monotonic() + seconds
    first = sample()
    last = dict(first)
    while (left_s := deadline - time.monotonic()) > 0:
        time.sleep(min(left_s, SAMPLE_INTERVAL_S))
        last |= sample()
    return sum(last.values()) - sum(first.values())
