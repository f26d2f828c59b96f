"""Measures what brokers and commands use: the store, the disks, connections, memory and CPU."""

import os
import re
import subprocess
import tempfile
import time
from collections.abc import Collection, Mapping, Sequence
from enum import Enum
from pathlib import Path

from broker import cpu_seconds, die_with_parent
from checks import require
from cluster import Node
from growing.store import CountingStore

KIB, MIB = 1 << 10, 1 << 20
BLOCK_BYTES = 512
MIN_SAMPLE_INTERVAL_S = 0.005


class Count(Enum):
    REQUESTS = "Store requests"
    STORE_BYTES = "Store bytes"
    DISK_BYTES = "Bytes written to the local disks"
    CONNECTIONS = "New connections"
    MEMORY_BYTES = "Memory"
    CPU_S = "CPU"


Counts = dict[Count, float]


def process_field(pid: int, file: str, name: str) -> int:
    """Returns a number from a file in /proc/<pid>. A process that has exited has no memory fields, which gives 0."""
    found = re.search(rf"(?m)^{name}:\s+(\d+)", Path(f"/proc/{pid}/{file}").read_text())
    return int(found[1]) if found else 0


def connections_to(ports: Collection[int]) -> set[tuple[str, ...]]:
    """Returns the TCP connections to these local ports.

    Linux has no such counter per process. It lists a closed connection for a minute, unless a reset has ended it.
    """
    suffixes = tuple(f":{port:04X}" for port in ports)
    pairs = (line.split()[1:3] for line in Path("/proc/net/tcp").read_text().splitlines()[1:])
    return {tuple(sorted(pair)) for pair in pairs if any(end.endswith(suffixes) for end in pair) and pair[1][-4:] != "0000"}


class Meter:
    """Counts from its creation on. A broker that starts later counts from its start, and one that has stopped does not count."""

    def __init__(self, store: CountingStore, nodes: Sequence[Node]) -> None:
        self.store, self.nodes, self.first_exchange = store, nodes, len(store.exchanges)
        addresses = ",".join([str(store.endpoint), *(node.settings["listeners"] for node in nodes)])
        self.ports = {int(port) for port in re.findall(r":(\d+)", addresses)}
        self.connections = connections_to(self.ports)
        self.disk_bytes = {pid: process_field(pid, "io", "write_bytes") for pid in self._pids()}
        self.cpu_s = {pid: cpu_seconds(pid) for pid in self._pids()}

    def _pids(self) -> list[int]:
        return [node.process.pid for node in self.nodes if node.process and node.running]

    def read(self, with_catalogue: bool = False, without_repeats: bool = False) -> Counts:
        """Brokers export the recovery catalogue at any time, so its requests count only on demand."""
        exchanges = [each for each in self.store.exchanges[self.first_exchange :] if with_catalogue or not each.is_catalogue]
        if without_repeats:
            exchanges = list({(each.operation, each.target): each for each in exchanges}.values())
        pids = self._pids()
        return {
            Count.REQUESTS: len(exchanges),
            Count.STORE_BYTES: sum(each.size for each in exchanges),
            Count.DISK_BYTES: sum(process_field(pid, "io", "write_bytes") - self.disk_bytes.get(pid, 0) for pid in pids),
            Count.CPU_S: sum(cpu_seconds(pid) - self.cpu_s.get(pid, 0) for pid in pids),
            Count.MEMORY_BYTES: max((KIB * process_field(pid, "status", "RssAnon") for pid in pids), default=0),
            Count.CONNECTIONS: len(connections_to(self.ports) - self.connections),
        }


def run_command(line: Sequence[str], env: Mapping[str, str], directory: Path) -> Counts:
    """Runs a command that must succeed. Returns its disk writes, its CPU and its peak memory."""
    with tempfile.TemporaryFile("w+") as output:
        process = subprocess.Popen(line, env=env, cwd=directory, stdout=output, stderr=output, preexec_fn=die_with_parent)
        # The kernel's own peak, ru_maxrss, would include this process's memory before the exec.
        peak_kib, began = 0, time.monotonic()
        while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
            peak_kib = max(peak_kib, process_field(process.pid, "status", "VmHWM"))
            time.sleep(max(MIN_SAMPLE_INTERVAL_S, (time.monotonic() - began) / 100))
        _, status, usage = ended
        process.returncode = os.waitstatus_to_exitcode(status)
        output.seek(0)
        require(process.returncode == 0, f"exit code {process.returncode} of {line[1]}:\n{output.read()[-2000:]}")
    return {
        Count.DISK_BYTES: BLOCK_BYTES * usage.ru_oublock,
        Count.CPU_S: usage.ru_utime + usage.ru_stime,
        Count.MEMORY_BYTES: KIB * peak_kib,
    }
