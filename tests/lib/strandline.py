"""Controls a Strandline process under test, reads its metrics and checks its log."""

import os
import re
import shutil
import subprocess
import tempfile
import urllib.error
import urllib.request
from collections import Counter
from pathlib import Path

from broker import ROOT, Broker
from checks import Failed

# WARN and ERROR lines that are expected in all suites.
EXPECTED_LINES = [
    # Kafka and Strandline get the same settings, and Strandline warns about unsupported ones.
    r"not supported yet|(api key -?\d+|version -?\d+ of \w+) is not supported|is ignored|has no effect",
    # Many tests stop a second broker, or all of them.
    r"stopping although the cluster needs this node",
    # A busy machine can be slow to read a chunk. The client retries.
    r"the bucket is slow or unreachable: a fetch returned no records",
    # On such a machine, the check of the bucket can also outlast the start, and all work with the bucket waits for it.
    r"starting without the object store.*no response within",
    r"error=the object store has not passed its check since this broker started",
]
# A kill can interrupt a write and leave partial, unacknowledged data at the end of a log.
TORN_BY_A_KILL = (
    r"truncated the log after its last valid batch .*(the batch is longer than the file|less than a batch header is left).* deleted_segments=0",
    r"truncated an incomplete write at the end of the metadata log",
)
COMPLAINT = re.compile(r"\b(WARN|ERROR)\b|panicked at|\"level\":\"(WARN|ERROR)\"")
ANSI = re.compile(r"\x1b\[[0-9;]*m")

# Tests run with the production defaults, except for these shorter waits. A suite that turns a feature off says why.
DEFAULTS = {
    "group.initial.rebalance.delay.ms": "0",
    "log.retention.check.interval.ms": "500",
    "remote.log.manager.task.interval.ms": "500",
}
# The disk can fill further while a broker runs, so this is well below the default watermark.
CROWDED_SHARE = 0.75
# Exports the recovery catalogue often, so that it meets the faults of a suite.
EXPORTING = {"strandline.recovery.interval.ms": "1000"}


def binary():
    path = Path(os.environ.get("STRANDLINE_BIN", ROOT / "target/release/strandline"))
    if not path.exists():
        raise SystemExit(f"no broker at {path}: build it or set STRANDLINE_BIN")
    return str(path)


class Strandline(Broker):
    kind = "strandline"
    # Another binary than the one under test, such as an older release.
    program: str | None = None

    def command(self):
        settings = {
            "listeners": f"PLAINTEXT://127.0.0.1:{self.port}",
            "strandline.http.listener": self.http,
            "strandline.data.dir": str(self.dir / "data"),
            **DEFAULTS, **self.room_on_shared_disk(), **self.settings,
        }
        # The value None removes a default.
        return [self.program or binary(), "server",
                *(part for name, value in settings.items() if value is not None for part in ("--set", f"{name}={value}"))]

    def room_on_shared_disk(self):
        """Raises the watermark if other data crowds the machine's disk. A test with its own small disk keeps the default."""
        shared, paths = tempfile.gettempdir(), [self.dir, *str(self.settings.get("log.dirs", self.dir)).split(",")]
        existing = (next(each for each in (Path(path), *Path(path).parents) if os.path.exists(each)) for path in paths)
        is_shared = all(os.stat(each).st_dev == os.stat(shared).st_dev for each in existing)
        usage = shutil.disk_usage(shared)
        is_crowded = usage.used > CROWDED_SHARE * (usage.used + usage.free)
        return {"strandline.disk.watermark.percent": "99"} if is_shared and is_crowded else {}

    @property
    def http(self):
        return f"127.0.0.1:{self.second_port}"

    def ready(self):
        """Returns whether the node serves clients. It may still be catching up, because many tests keep its replicas from doing so."""
        status, text = self.get("/readyz")
        return status == 200 or text.startswith("catching up")

    def refuses(self, timeout=20):
        """Starts a broker that is expected to exit with an error. Returns (exit code, output)."""
        self.log_path.write_text("")
        self.spawn()
        try:
            code = self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            self.kill()
            raise Failed(f"the broker did not exit within {timeout} s:\n{self.log_tail()}") from None
        said = ANSI.sub("", self.log_path.read_text(errors="replace"))
        if code == 0 or code < 0 or "panicked" in said:
            raise Failed(f"exit code {code}:\n{said[-2000:]}")
        return code, said

    def get(self, path):
        """Returns (status, text) of a page of the HTTP listener."""
        try:
            with urllib.request.urlopen(f"http://{self.http}{path}", timeout=60 if path.startswith(("/metrics", "/may-stop")) else 5) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode(errors="replace")

    def log_dir(self):
        return Path(self.settings.get("log.dirs", self.dir / "data" / "log"))

    def bucket_dir(self):
        return self.dir / "data" / "bucket"

    def metrics(self, query="skip=kafka&skip=groups"):
        """Returns samples as [(name, labels, value)]. By default, the scrape is short and sends no requests to other brokers."""
        status, text = self.get(f"/metrics?{query}")
        if status != 200:
            raise Failed(f"/metrics returned {status}")
        return parse_metrics(text)

    def metric(self, name, **labels):
        """Returns the sum of the samples of `name` with these labels, or None if there are none."""
        found = {tuple(sorted(have.items())): value for each, have, value in self.metrics()
                 if each == name and all(have.get(key) == want for key, want in labels.items())}
        return sum(found.values()) if found else None

    def metrics_problems(self):
        """Returns format errors of the metrics page: duplicate samples or TYPE lines, missing TYPE lines and empty labels."""
        status, text = self.get("/metrics")
        samples = [line.rsplit(" ", 1)[0] for line in text.splitlines() if line and not line.startswith("#")]
        types = [line.split()[2] for line in text.splitlines() if line.startswith("# TYPE")]
        problems = [] if status == 200 else [f"/metrics returned {status}"]
        problems += [f"duplicate: {each}" for found in (samples, types) for each, count in Counter(found).items() if count > 1]
        known = re.compile(r"(_total|_bucket|_sum|_count|_created|_info)?$")
        problems += sorted({f"no TYPE: {name}" for name in (each.split("{")[0] for each in samples)
                            if name not in types and known.sub("", name, count=1) not in types})
        return problems + [f"an empty label: {each}" for each in samples if '=""' in each]

    def logged(self, *parts):
        """Returns the log lines that contain all of these texts."""
        lines = ANSI.sub("", self.log_path.read_text(errors="replace")).splitlines()
        return [line for line in lines if all(part in line for part in parts)]

    def complaints(self, allow=()):
        """Returns the WARN, ERROR and panic lines that match no allowed pattern."""
        torn = TORN_BY_A_KILL if self.was_killed else ()
        patterns = [re.compile(each) for each in (*EXPECTED_LINES, *torn, *allow)]
        assert not any(each.search("") for each in patterns), "an expected line matches every line, even a panic"
        lines = (ANSI.sub("", line) for line in self.log_path.read_text(errors="replace").splitlines())
        return [line for line in lines if COMPLAINT.search(line) and not any(each.search(line) for each in patterns)]


_SAMPLE = re.compile(r"^([a-zA-Z_:][\w:]*)(?:\{(.*)\})?\s+(\S+)")
_LABEL = re.compile(r'(\w+)="((?:[^"\\]|\\.)*)"')


def parse_metrics(text):
    samples = []
    for line in text.splitlines():
        if line and not line.startswith("#"):
            match = _SAMPLE.match(line)
            if not match:
                raise Failed(f"not a Prometheus sample: {line!r}")
            samples.append((match[1], dict(_LABEL.findall(match[2] or "")), float(match[3])))
    return samples
