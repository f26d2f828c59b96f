"""Controls the producers and consumers of the ordinary day. OrdinaryDay.java describes the commands."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from broker import ROOT, TOOLS, die_with_parent
from checks import Failed

# Without the optimising compiler, the clients are warm within seconds, and then take no processor from the brokers to compile.
JVM = (
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-Xms768m",
    "-Xmx768m",
    "-XX:+AlwaysPreTouch",
    f"-Dlog4j2.configurationFile={ROOT}/tests/kafka/log4j2.properties",
)


@dataclass
class JavaClients:
    process: subprocess.Popen[str]
    log: Path

    def ask(self, *words: object) -> Any:
        assert self.process.stdin
        assert self.process.stdout
        if self.process.poll() is None:
            print(*words, file=self.process.stdin, flush=True)
        if not (reply := self.process.stdout.readline()):
            raise Failed(f"the Java clients exited at {words[0]}: {self.log.read_text()[-3000:]}")
        return json.loads(reply)


@contextmanager
def started(client_file: Path, topic: str) -> Iterator[JavaClients]:
    log = client_file.with_name("clients.log")
    command = ["java", *JVM, "-cp", f"{TOOLS}/kafka/lib/*", f"{ROOT}/tests/bench/OrdinaryDay.java", str(client_file), topic]
    with (
        log.open("w") as errors,
        subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True, preexec_fn=die_with_parent
        ) as process,
    ):
        try:
            yield JavaClients(process, log)
        finally:
            process.kill()
