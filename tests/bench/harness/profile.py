"""Profiles the broker with perf during the measured part of a scenario."""

import contextlib
import os
import select
import signal
import subprocess
import tempfile
from pathlib import Path

from checks import Failed

RESPONSE_TIMEOUT_S = 30


class Sampling:
    """Runs perf record on some processes. Writes FOLDER/NAME.perf, and FOLDER/NAME.txt with reports by thread and by symbol."""

    def __init__(self, folder, name, pids):
        folder.mkdir(parents=True, exist_ok=True)
        self.data, self.text = folder / f"{name}.perf", folder / f"{name}.txt"
        self.stack = contextlib.ExitStack()
        try:
            self._begin(pids)
        except BaseException:
            self.stack.close()
            raise

    def _begin(self, pids):
        place = Path(self.stack.enter_context(tempfile.TemporaryDirectory(prefix="bench-perf-")))
        commands, responses = place / "orders", place / "answers"
        handles = []
        for fifo in (commands, responses):
            os.mkfifo(fifo)
            # Open the FIFO read-write, so that open() does not block until the other process has opened it.
            handles.append(os.open(fifo, os.O_RDWR | os.O_CLOEXEC))
            self.stack.callback(os.close, handles[-1])
        self.commands, self.responses = handles
        # The software clock also works in VMs without hardware counters. Sampling starts with the "enable" command.
        self.process = subprocess.Popen(["perf", "record", "-q", "-e", "cpu-clock", "-F", "997", "-g", "-p", ",".join(map(str, pids)), "-o", str(self.data),
                                         "--delay=-1", f"--control=fifo:{commands},{responses}"],
                                        stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.stack.callback(self._end_perf)
        self._send_command("enable")

    def _send_command(self, word):
        """Sends a command to perf and waits for its acknowledgement."""
        os.write(self.commands, f"{word}\n".encode())
        if not select.select([self.responses], [], [], RESPONSE_TIMEOUT_S)[0]:
            raise Failed(f"perf did not respond to {word}; exit code: {self.process.poll()}")
        response = os.read(self.responses, 64)
        if not response.startswith(b"ack"):
            raise Failed(f"unexpected perf response {response!r} to {word}")

    def _end_perf(self):
        if self.process.poll() is None:
            self.process.send_signal(signal.SIGINT)
        self.process.wait(timeout=60)

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        with self.stack:
            if failure is None:
                self._send_command("disable")
        if failure is None:
            self._report()

    def _report(self):
        with open(self.text, "w") as out:
            for key in ("comm", "symbol"):
                subprocess.run(["perf", "report", "--stdio", "-i", str(self.data), "-g", "none", "--no-children", "--percent-limit", "0.3",
                                "--sort", key, "--column-widths", "8,160"], stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.DEVNULL, timeout=300)
