"""Runs the commands of `strandline` that use the Kafka protocol."""

import contextlib
import json
import subprocess
from collections.abc import Iterable, Iterator
from typing import Any

from broker import inherited
from checks import require
from strandline import binary


def json_lines(records: Iterable[object]) -> bytes:
    return "".join(f"{json.dumps(each)}\n" for each in records).encode()


class Commands:
    """Each method splits `line` at its spaces, and appends `words` unchanged."""

    def __init__(self, bootstrap: str, *options: object) -> None:
        self.bootstrap, self.options = bootstrap, options

    @contextlib.contextmanager
    def start(self, line: str, *words: object, stdout: int = subprocess.PIPE) -> Iterator[subprocess.Popen[bytes]]:
        command = [str(each) for each in (binary(), *line.split(), *words, "--bootstrap-server", self.bootstrap, *self.options)]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=stdout, stderr=subprocess.PIPE, env=inherited()) as process:
            try:
                yield process
            finally:
                process.kill()

    def run(self, line: str, *words: object, stdin: bytes = b"", code: int = 0) -> bytes:
        """Checks the exit code, and returns the output. That of a failure includes standard error."""
        with self.start(line, *words) as process:
            out, errors = process.communicate(stdin, timeout=90)
        require(process.returncode == code, f"{line}: exit code {process.returncode}: {out[-500:]!r} {errors!r}")
        return out + errors if code else out

    def error(self, line: str, *words: object, stdin: bytes = b"", code: int = 1) -> str:
        return self.run(line, *words, stdin=stdin, code=code).decode()

    def warnings(self, line: str, stdin: bytes = b"") -> str:
        """Returns the standard error of a command that succeeds."""
        with self.start(line) as process:
            errors = process.communicate(stdin, timeout=90)[1]
        require(process.returncode == 0, f"{line}: exit code {process.returncode}: {errors!r}")
        return errors.decode()

    def result(self, line: str, *words: object) -> Any:
        return json.loads(self.run(line, *words, "--json"))

    def values(self, line: str) -> list[str]:
        return self.run(f"consume {line}").decode().splitlines()

    def records(self, topic: str) -> list[Any]:
        found = map(json.loads, self.run(f"consume {topic} --json").splitlines())
        return sorted(found, key=lambda each: (each["partition"], each["offset"]))
