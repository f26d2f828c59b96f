"""Counts the CPU time and the context switches of each thread of some processes."""

import re
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

# An idle thread of a pool ends after 10 s or more, so its last sample has all its work.
SAMPLE_INTERVAL_S = 5
# The kernel cuts a thread's name at 15 characters.
COMPILERS = ("C1 CompilerThre", "C2 CompilerThre")


@dataclass(frozen=True)
class Usage:
    name: str = ""
    cpu_ns: int = 0
    switches: int = 0


def usage_of(task: Path) -> Usage:
    status = (task / "status").read_text()
    return Usage(
        name=status.partition("\n")[0].removeprefix("Name:\t"),
        cpu_ns=int((task / "schedstat").read_text().split()[0]),
        switches=sum(map(int, re.findall(r"voluntary_ctxt_switches:\s+(\d+)", status))),
    )


def sample(pids: list[int]) -> dict[Path, Usage]:
    found = {}
    for task in (task for pid in pids for task in Path(f"/proc/{pid}/task").iterdir()):
        with suppress(FileNotFoundError, ProcessLookupError):
            found[task] = usage_of(task)
    return found


def watch(pids: list[int], seconds: float) -> list[Usage]:
    """Waits, and returns what each thread used in that time. A thread that ends counts until its last sample."""
    deadline = time.monotonic() + seconds
    first = sample(pids)
    last = dict(first)
    while (left_s := deadline - time.monotonic()) > 0:
        time.sleep(min(left_s, SAMPLE_INTERVAL_S))
        last |= sample(pids)
    pairs = ((first.get(task, Usage()), usage) for task, usage in last.items())
    return [Usage(after.name, after.cpu_ns - before.cpu_ns, after.switches - before.switches) for before, after in pairs]


def compiler_cpu_s(threads: list[Usage]) -> float:
    return sum(thread.cpu_ns for thread in threads if thread.name in COMPILERS) / 1e9


def switches_without_compilers(threads: list[Usage]) -> int:
    return sum(thread.switches for thread in threads if thread.name not in COMPILERS)
