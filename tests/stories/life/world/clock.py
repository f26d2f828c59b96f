"""The clock that the brokers, the clients and the store share, through tests/lib/clock.c.

A history's own process has the clients and the store. Its `time.time` leaps, and its `time.monotonic` stays real.
"""

import mmap
import os
import threading
import time
from pathlib import Path

from broker import TOOLS

MAX_LEAPS = 65_535


def create(path: Path) -> dict[str, str]:
    """Creates a clock, and returns the environment of a process that uses it."""
    path.write_bytes(bytes(16 + 16 * MAX_LEAPS))
    return {"LD_PRELOAD": str(TOOLS / "bin/shifted-clock.so"), "CLOCK_SHIFT_FILE": str(path)}


class Clock:
    """The clock of this process."""

    def __init__(self) -> None:
        self.environment = {name: os.environ[name] for name in ("LD_PRELOAD", "CLOCK_SHIFT_FILE")}
        with open(self.environment["CLOCK_SHIFT_FILE"], "r+b") as file:
            self._fields = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        self._lock = threading.Lock()

    def leap(self, seconds: float) -> None:
        with self._lock:
            shift, count = self._fields[:2]
            self._fields[2 + 2 * count] = time.time_ns() - shift * 10**9
            self._fields[3 + 2 * count] = shift + int(seconds)
            self._fields[1], self._fields[0] = count + 1, shift + int(seconds)
