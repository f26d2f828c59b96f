"""The base class for brokers under test: a process with a data directory, a bootstrap address and a log file."""

import collections
import contextlib
import ctypes
import os
import random
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

import wire
from checks import Failed, wait_until

ROOT = Path(__file__).resolve().parents[2]
TOOLS = Path(os.environ.get("STRANDLINE_TOOLS", ROOT / ".tools"))
# A port that was handed out may not be bound yet, or its broker may be restarting.
RECENT_PORTS = collections.deque(maxlen=2_000)
# No program that a test or benchmark starts may get the machine's identity in AWS. The port is closed.
NO_AWS_IDENTITY = dict.fromkeys(["AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_ENDPOINT_URL_STS"], "http://127.0.0.1:9")
os.environ.update(NO_AWS_IDENTITY)
os.environ.pop("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", None)
os.environ.pop("AWS_CONTAINER_CREDENTIALS_FULL_URI", None)


def cpu_seconds(pid):
    """Returns the user and system CPU seconds of a process, including threads that have exited.

    Uses the process's CPU clock, which has nanosecond resolution. /proc/<pid>/stat reports the same time in 10 ms ticks.
    """
    return time.clock_gettime(~pid << 3 | 2)


def log_bytes(broker, topic):
    """Returns the total size of a topic's .log files."""
    return sum(path.stat().st_size for files in broker.log_files(topic).values() for path in files)


def free_ports(count):
    """Returns unused ports below the kernel's ephemeral range.

    Parallel suites use separate ranges (STRANDLINE_TEST_LANE), so a broker's port is still free when it restarts.
    """
    lane = 12_000 + 4_000 * (int(os.environ.get("STRANDLINE_TEST_LANE", "0")) % 5)
    found, unused = [], sorted(set(range(lane, lane + 4_000)) - set(RECENT_PORTS))
    for port in random.sample(unused, len(unused)):
        if len(found) == count:
            return found
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            found.append(port)
            RECENT_PORTS.append(port)
    raise Failed(f"cannot find {count} free ports starting at {lane}")


def die_with_parent():
    """Makes the kernel kill this process when its parent exits (PR_SET_PDEATHSIG). Call it in the child before exec."""
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)


def inherited():
    """Returns the environment without the harness's STRANDLINE_ variables, which the broker would read as settings."""
    return {name: value for name, value in os.environ.items() if not name.startswith("STRANDLINE_")}


class Broker:
    """A broker process that listens on free loopback ports. Its data directory is kept across restarts."""

    kind = "broker"

    def __init__(self, settings=None, env=None, data_dir=None):
        self.settings = dict(settings or {})
        self.env = dict(env or {})
        self.owns_dir = data_dir is None
        self.dir = Path(data_dir or tempfile.mkdtemp(prefix=f"strandline-{self.kind}-"))
        self.dir.mkdir(parents=True, exist_ok=True)
        self.log_path = Path(tempfile.mkstemp(prefix=f"{self.kind}-", suffix=".log")[1])
        self.process = None
        self.was_killed = False
        self.run_starts_at = 0
        self.port, self.second_port = free_ports(2)

    # Implemented by subclasses
    def command(self):
        raise NotImplementedError

    def ready(self):
        raise NotImplementedError

    def log_dir(self):
        """Returns the directory that contains the partition directories."""
        raise NotImplementedError

    def change_leaders(self):
        """Moves the leaderships to other brokers and back. A single broker does nothing."""

    def await_leadership(self, only=None):
        """Waits until the broker leads all its partitions, or the (topic, index) pairs in `only`. Returns at once for a single broker."""

    def start_degraded(self):
        """Starts the broker without waiting for it to lead its partitions. Use it if a disk is full or missing."""
        self.start()

    # In a cluster, `assignment` lists the replicas for new topics and `followers` lists the other nodes. See leading_node.py.
    assignment, followers = None, ()
    http = None
    start_timeout = 20
    # Linux may share the processors equally among sessions. Priorities then count only within a session.
    has_own_session = True
    # A suite holds this lock to keep pytest --restless from stopping nodes.
    changing = contextlib.nullcontext()

    @property
    def bootstrap(self):
        return f"127.0.0.1:{self.port}"

    def spawn(self):
        """Starts the process and does not wait for it."""
        with open(self.log_path, "ab") as log:
            self.run_starts_at = log.tell()
            self.process = subprocess.Popen(
                self.command(), stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=self.has_own_session,
                process_group=None if self.has_own_session else 0,
                preexec_fn=die_with_parent, env={**inherited(), **self.environment(), **self.env}, cwd=self.dir)

    def start(self):
        """Starts the process and waits until it is ready. Raises with the last log lines if it exits early."""
        self.spawn()

        def ready():
            if self.process.poll() is not None:
                raise SystemExit(f"{self.kind} exited during startup with {self.last_words()}")
            return self.ready()

        try:
            wait_until(ready, f"{self.kind} to be ready", self.start_timeout)
        except Failed as error:
            self.kill()
            raise Failed(f"{error}\n{self.log_tail()}") from None
        return self

    def environment(self):
        return {}

    @property
    def running(self):
        return self.process is not None and self.process.poll() is None

    def kill(self):
        """Sends SIGKILL to the process group."""
        if self.process is None:
            return
        if self.running:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.was_killed = True
        self.process.wait(timeout=30)

    def freeze(self):
        """Sends SIGSTOP and waits until all threads have stopped. On a busy machine, they can serve a few more requests before that."""
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def terminate(self, timeout=30):
        """Sends SIGTERM and returns the exit code."""
        self.process.send_signal(signal.SIGTERM)
        try:
            return self.process.wait(timeout=timeout)
        except subprocess.TimeoutExpired:
            self.kill()
            raise Failed(f"{self.kind} did not stop within {timeout} s of SIGTERM:\n{self.log_tail()}") from None

    def restart(self):
        if self.running:
            self.terminate()
        return self.start()

    def close(self):
        """Stops the broker and deletes its files."""
        self.kill()
        if self.owns_dir and not os.environ.get("STRANDLINE_KEEP"):
            shutil.rmtree(self.dir, ignore_errors=True)
            self.log_path.unlink(missing_ok=True)
        elif self.owns_dir:
            print(f"kept {self.dir} and {self.log_path}", flush=True)

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.close()

    def memory(self):
        """Returns (resident bytes now, highest resident bytes) of the process."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return tuple(int(re.search(rf"{key}:\s+(\d+)", status)[1]) * 1024 for key in ("VmRSS", "VmHWM"))

    def log_tail(self, lines=25):
        return "\n".join(self.log_path.read_text(errors="replace").splitlines()[-lines:])

    def last_words(self, lines=25):
        """Returns the exit code and the end of the last run's log. The final line comes first, because CI may cut long output."""
        written = self.log_path.read_bytes()[self.run_starts_at:].decode(errors="replace").splitlines()[-lines:]
        return "\n".join([f"exit code {self.process.returncode}, last line: {written[-1] if written else 'none'}", *written[:-1]])

    # cold data

    def log_files(self, topic):
        """Returns a topic's live .log files by partition directory."""
        return {folder.name: sorted(folder.glob("*.log")) for folder in sorted(self.log_dir().glob(f"{topic}-*"))
                if re.fullmatch(re.escape(topic) + r"-\d+", folder.name)}

    def wait_cold(self, topic, partitions=1, timeout=90):
        """Waits until all segments except the active ones are tiered and deleted locally. Returns [(local start, end)]."""

        def cold():
            found = []
            files = self.log_files(topic)
            for partition in range(partitions):
                local = wire.list_offset(self.bootstrap, topic, partition, wire.EARLIEST_LOCAL)
                tiered = wire.list_offset(self.bootstrap, topic, partition, wire.LATEST_TIERED)
                end = wire.list_offset(self.bootstrap, topic, partition, wire.LATEST)
                segments = files.get(f"{topic}-{partition}", [])
                found.append((local, tiered, end, len(segments)))
            self.cold_state = found
            return [(local, end) for local, _, end, _ in found] if all(
                0 < local == tiered + 1 <= end and segments == 1 for local, tiered, end, segments in found) else None

        try:
            return wait_until(cold, f"{topic} to be tiered and deleted locally", timeout, interval=0.2)
        except Failed as error:
            state = getattr(self, "cold_state", None)
            raise Failed(f"{error}; (local start, latest tiered, end, local segments) = {state}") from None


def end_quietly(process, timeout=10):
    """Stops a helper process if it is still running."""
    if process is not None and process.poll() is None:
        process.terminate()
        deadline = time.monotonic() + timeout
        while process.poll() is None and time.monotonic() < deadline:
            time.sleep(0.05)
        if process.poll() is None:
            process.kill()
        process.wait()
