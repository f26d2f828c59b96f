"""Reads the CPU time, memory use and disk I/O of a process from the kernel."""

import contextlib
import os
import re
import threading
import time
from pathlib import Path

from broker import cpu_seconds

TICK = os.sysconf("SC_CLK_TCK")


def system_seconds(pid):
    """Returns the CPU seconds spent in the kernel, at tick resolution."""
    return int(Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[12]) / TICK


def memory_bytes(pid, key):
    """Returns VmRSS (current resident size) or VmHWM (peak since the start or the last `reset_peak`)."""
    return int(re.search(rf"^{key}:\s+(\d+) kB", Path(f"/proc/{pid}/status").read_text(), re.M)[1]) * 1024


def reset_peak(pid):
    """Resets VmHWM to the current resident size."""
    Path(f"/proc/{pid}/clear_refs").write_text("5")


def written_bytes(pid):
    """Returns the bytes that the process has written to disk. A page counts when it becomes dirty."""
    return int(re.search(r"^write_bytes: (\d+)", Path(f"/proc/{pid}/io").read_text(), re.M)[1])


def read_bytes(pid):
    """Returns the bytes that the process has read from disk."""
    return int(re.search(r"^read_bytes: (\d+)", Path(f"/proc/{pid}/io").read_text(), re.M)[1])


def machine_busy_seconds():
    """Returns the CPU seconds used by all processes on the machine."""
    user, nice, system, _, _, irq, softirq, steal = map(int, Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:9])
    return (user + nice + system + irq + softirq + steal) / TICK


class Span:
    """The total resource use of a broker and the `others` of its cluster during a measurement."""

    def __init__(self, pid, helpers=(), others=()):
        self.pids, self.helpers = (pid, *others), tuple(helpers)
        self.cpu_s = self.system_s = self.seconds = self.helpers_cpu_s = self.machine_s = self.compiler_cpu_s = 0.0
        self.peak_bytes = self.written_bytes = self.read_bytes = 0

    def _now(self):
        return {"cpu_s": sum(map(cpu_seconds, self.pids)), "system_s": sum(map(system_seconds, self.pids)), "seconds": time.monotonic(),
                "helpers_cpu_s": sum(map(cpu_seconds, self.helpers)), "machine_s": machine_busy_seconds(),
                "written_bytes": sum(map(written_bytes, self.pids)), "read_bytes": sum(map(read_bytes, self.pids))}

    def begin(self):
        for pid in self.pids:
            reset_peak(pid)
        self.before = self._now()
        return self

    def end(self):
        after = self._now()
        for name, value in after.items():
            setattr(self, name, value - self.before[name])
        self.peak_bytes = sum(memory_bytes(pid, "VmHWM") for pid in self.pids)
        return self

    def exclude_compilers(self, cpu_s):
        """Moves the time of a JVM's compiler threads out of `cpu_s`."""
        self.cpu_s -= cpu_s
        self.compiler_cpu_s = cpu_s

    def foreign_share(self, client_cpu_s=0.0):
        """Returns the share of the machine's CPU time that unrelated processes used."""
        foreign = self.machine_s - self.cpu_s - self.compiler_cpu_s - self.helpers_cpu_s - client_cpu_s
        return max(0.0, foreign / (self.seconds * os.cpu_count())) if self.seconds else 0.0


@contextlib.contextmanager
def measured(pid, helpers=(), others=()):
    """Measures a `with` block. The yielded Span holds the results after the block ends."""
    span = Span(pid, helpers, others).begin()
    yield span
    span.end()


def limit_run(seconds):
    """Exits the harness after this timeout, which also kills its child processes."""
    def late():
        os.write(2, f"bench: timed out after {seconds} s\n".encode())
        os._exit(3)

    timer = threading.Timer(seconds, late)
    timer.daemon = True
    timer.start()
