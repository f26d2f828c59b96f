"""Runs a suite that is a script. Such a script prints one line for each check; see tests/lib/checks.py."""

import contextlib
import os
import signal
import subprocess
import sys
from collections.abc import Mapping, Sequence


def problems_of(arguments: Sequence[str], env: Mapping[str, str], prints_checks: bool = True) -> list[str]:
    """Runs the script, prints its output, and returns the lines that say why it failed."""
    process = subprocess.Popen(
        [sys.executable, "-u", "-X", "faulthandler", *arguments],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        errors="replace",
        start_new_session=True,
        env={**os.environ, **env},
    )
    lines = []
    try:
        for line in process.stdout or ():
            print(line, end="", flush=True)
            lines.append(line.rstrip())
        code = process.wait()
    finally:
        stop(process)
    if any(line.startswith("FAIL") for line in lines):
        return [line for line in lines if line.startswith(("FAIL", "     | "))]
    passed = sum(line.startswith("ok ") for line in lines)
    return [f"exit code {code} after {passed} checks"] if code or (prints_checks and not passed) else []


def stop(process: subprocess.Popen[str]) -> None:
    """Ends the script and its children. A script that still runs first prints where it hangs."""
    process.send_signal(signal.SIGABRT)
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(5)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    with contextlib.suppress(subprocess.TimeoutExpired):
        print(process.communicate(timeout=5)[0], end="")
