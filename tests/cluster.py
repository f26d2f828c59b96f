"""Runs a cluster of three brokers and an S3 server on this machine; `cargo xtask cluster` calls it.

    cluster.py [--fresh]

Each broker has a directory under target/cluster/ with its settings, its data, its log and its process id. The link target/cluster/controller points
to the controller's directory.
"""

import argparse
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.error
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent / "lib"))

import wire  # noqa: E402
from broker import ROOT, die_with_parent, inherited  # noqa: E402
from checks import Failed, wait_until  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from strandline import binary  # noqa: E402

NODES = (1, 2, 3)
# A killed broker is restarted after this delay, as under a supervisor.
RESTART_SECONDS = 10
S3_PORTS = {"s3.port": 9090, "s3.port.grpc": 9091, "filer.port": 9081, "filer.port.grpc": 9082, "master.port": 9083, "master.port.grpc": 9084,
            "volume.port": 9085, "volume.port.grpc": 9086}


class Stop(BaseException):
    """Ctrl-C or SIGTERM."""


def say(text):
    print(text, flush=True)


class Node:
    def __init__(self, root, number, s3):
        self.number, self.s3, self.dir = number, s3, root / f"node-{number}"
        self.kafka, self.controller, self.http = (9000 + 100 * number + port for port in (92, 93, 94))
        self.log, self.process, self.restart_at = self.dir / "broker.log", None, None

    def write_settings(self, nodes):
        self.dir.mkdir(parents=True, exist_ok=True)
        settings = {
            "node.id": self.number,
            "listeners": f"PLAINTEXT://127.0.0.1:{self.kafka},CONTROLLER://127.0.0.1:{self.controller}",
            "controller.quorum.voters": ",".join(f"{node.number}@127.0.0.1:{node.controller}" for node in nodes),
            "strandline.http.listener": f"127.0.0.1:{self.http}",
            "strandline.data.dir": self.dir / "data",
            # Spread new topics over the brokers, and upload their records within seconds.
            "num.partitions": 6,
            "strandline.tier.max.delay.ms": 5000,
            **self.s3.settings("s3://strandline/cluster"),
        }
        (self.dir / "server.properties").write_text("".join(f"{name}={value}\n" for name, value in settings.items()))

    def start(self):
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(
                [binary(), "server", "--config", str(self.dir / "server.properties")], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                start_new_session=True, preexec_fn=die_with_parent, env={**inherited(), **self.s3.environment()})
        (self.dir / "pid").write_text(f"{self.process.pid}\n")
        self.restart_at = None

    def is_ready(self):
        if self.process.poll() is not None:
            raise Failed(f"node {self.number} exited with code {self.process.returncode}. Last lines of {self.log}:\n{self.log_end()}")
        with contextlib.suppress(urllib.error.URLError, OSError):
            return urllib.request.urlopen(f"http://127.0.0.1:{self.http}/readyz", timeout=5).status == 200
        return False

    def log_end(self):
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-5:])

    def watch(self):
        """Reports when the broker exits, and restarts it if it was killed."""
        if self.restart_at is not None and time.monotonic() >= self.restart_at:
            self.start()
            say(f"restarting node {self.number}")
        elif self.restart_at is None and self.process is not None and self.process.poll() is not None:
            code, self.process = self.process.returncode, None
            if code < 0:
                say(f"node {self.number} was killed by {signal.Signals(-code).name}. It restarts in {RESTART_SECONDS} s")
                self.restart_at = time.monotonic() + RESTART_SECONDS
            else:
                say(f"node {self.number} exited with code {code} and stays down. Fix the cause, then restart the "
                    f"cluster. Last lines of {self.log}:\n{self.log_end()}")


class Controller:
    """Keeps the `controller` symlink pointing to the directory of the quorum leader."""

    def __init__(self, root, nodes):
        self.link, self.nodes, self.number = root / "controller", nodes, None

    def watch(self):
        for node in self.nodes:
            if node.process is None:
                continue
            with contextlib.suppress(OSError, AssertionError, wire.Closed):
                number = wire.controller(f"127.0.0.1:{node.kafka}")
                if number is not None:
                    self.update(number)
                    return

    def update(self, number):
        if number != self.number:
            self.number = number
            self.link.unlink(missing_ok=True)
            self.link.symlink_to(f"node-{number}")
            say(f"node {number} is the controller")


def check_ports(nodes):
    ports = {port: f"the S3 server ({name})" for name, port in S3_PORTS.items()}
    for node in nodes:
        ports |= {node.kafka: f"Kafka clients of node {node.number}", node.controller: f"the controller of node {node.number}",
                  node.http: f"HTTP of node {node.number}"}
    for port, what in ports.items():
        with socket.socket() as probe:
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                probe.bind(("127.0.0.1", port))
            except OSError as error:
                raise Failed(f"port {port}, for {what}, cannot be used: {error.strerror}. `ss -ltnp 'sport = :{port}'` shows the process that "
                             "uses it. Stop that process, then start the cluster again") from None


def stop(nodes, s3):
    say("stopping")
    running = [node.process for node in nodes if node.process is not None and node.process.poll() is None]
    for process in running:
        process.terminate()
    for process in running:
        try:
            process.wait(30)
        except subprocess.TimeoutExpired:
            process.kill()
    s3.stop()


def run(root):
    s3 = SeaweedFS(directory=root / "s3", ports=S3_PORTS)
    nodes = [Node(root, number, s3) for number in NODES]
    check_ports(nodes)
    try:
        say("starting the S3 server")
        s3.start()
        say("starting three brokers")
        for node in nodes:
            node.write_settings(nodes)
            node.start()
        wait_until(lambda: all(node.is_ready() for node in nodes), f"the brokers to be ready (their logs are {root}/node-*/broker.log)", 90)
        shown = os.path.relpath(root)
        say(f"""
The cluster is ready.

  bootstrap servers   {",".join(f"127.0.0.1:{node.kafka}" for node in nodes)}
  metrics and health  {", ".join(f"http://127.0.0.1:{node.http}" for node in nodes)}
  bucket              s3://strandline/cluster at {s3.endpoint}
  settings and logs   {shown}/node-*/server.properties, {shown}/node-*/broker.log

  kcat -b 127.0.0.1:{nodes[0].kafka} -L                         shows the brokers and the topics
  kill -9 $(cat {shown}/controller/pid)  kills the controller, which restarts after {RESTART_SECONDS} s

Ctrl-C stops everything. The data is kept for the next start; `cargo xtask cluster --fresh` deletes it.
""")
        controller = Controller(root, nodes)
        while True:
            controller.watch()
            time.sleep(0.5)
            for node in nodes:
                node.watch()
            if s3.process.poll() is not None:
                raise Failed(f"the S3 server exited with code {s3.process.returncode}. Its log is {s3.dir}/weed.log")
    finally:
        # A second Ctrl-C must not interrupt the shutdown.
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        stop(nodes, s3)


def main():
    options = argparse.ArgumentParser(prog="cargo xtask cluster", description="Runs three brokers and an S3 server until Ctrl-C.")
    options.add_argument("--fresh", action="store_true", help="delete the data of the last cluster first")
    fresh = options.parse_args().fresh
    root = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).absolute() / "cluster"

    def end(*_):
        raise Stop

    signal.signal(signal.SIGINT, end)
    signal.signal(signal.SIGTERM, end)
    try:
        if fresh:
            check_ports([Node(root, number, None) for number in NODES])
            shutil.rmtree(root, ignore_errors=True)
        run(root)
    except Stop:
        say(f"stopped. The data is in {os.path.relpath(root)}")
    except Failed as error:
        sys.exit(f"cluster: {error}")


if __name__ == "__main__":
    main()
