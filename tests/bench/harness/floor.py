"""Measures the floor: the cost of moving the same bytes without a broker (tests/bench/load/floor.c)."""

import json
import subprocess

from broker import TOOLS, die_with_parent
from checks import Failed

# The arguments of each mode. Modes that need a file create it on the same device as the brokers' data.
MODES = {
    "receive": ("receive", "--prealloc", "1"),
    "receive-growing": ("receive",),
    "memory": ("memory",),
    "sendfile": ("sendfile",),
}


def run(folder, total):
    """Runs every mode and returns {mode: metrics}."""
    return {name: measure(name, folder, total) for name in MODES}


def measure(name, folder, total):
    """Runs one mode with 128 KiB buffers and returns its metrics."""
    mode, *more = MODES[name]
    file = [] if mode == "memory" else ["--file", str(folder / "floor")]
    done = subprocess.run([str(TOOLS / "bin/bench-floor"), mode, "--bytes", str(total), "--piece", str(128 << 10), *file, *more],
                          capture_output=True, text=True, timeout=150, stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)
    if done.returncode:
        raise Failed(f"floor {mode}: {done.stderr.strip()}")
    return json.loads(done.stdout)
