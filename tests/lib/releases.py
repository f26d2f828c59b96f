"""The binaries of earlier releases, and a node's change from one binary to another."""

import fcntl
import functools
import os
import re
import subprocess

import wire
from broker import ROOT
from checks import equal
from cluster import Cluster, Node

LAST_RELEASE = "0.6.0"


def commit_of(version: str) -> str:
    [commit] = re.findall(rf"## {version}\s+Commit `(\w+)`", (ROOT / "docs/releases.md").read_text())
    return str(commit)


def build_release(version: str) -> str:
    """Builds the commit that docs/releases.md names, and returns the binary's path."""
    commit = commit_of(version)
    source = ROOT / "target/releases" / commit
    source.parent.mkdir(parents=True, exist_ok=True)
    # Several tests may ask at once. cargo has its own lock.
    with source.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not source.exists():
            archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
            source.mkdir()
            subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)
    subprocess.run(["cargo", "build", "--locked", "--release", "--target-dir", "target"], cwd=source, check=True)
    return str(source / "target/release/strandline")


@functools.cache
def release(version: str) -> str:
    """Returns `strandline-VERSION` in the folder that STRANDLINE_RELEASES names, or builds that release."""
    folder = os.environ.get("STRANDLINE_RELEASES")
    return os.path.abspath(f"{folder}/strandline-{version}") if folder else build_release(version)


def last_release() -> str:
    return release(LAST_RELEASE)


def restart_with(cluster: Cluster, number: int, program: str) -> None:
    """Restarts a node with this binary, and returns its leaderships to it."""
    node = cluster.brokers[number]
    equal(node.terminate(120), 0, "exit code")
    node.program = program
    cluster.start(number).await_in_sync()
    wire.elect_preferred_leaders(node.bootstrap)


def refusal_of(node: Node, program: str) -> str:
    """Returns the error with which this binary exits on a stopped node. The node keeps its own binary and its log."""
    log, own, node.program = node.log_path.read_text(), node.program, program
    try:
        return str(node.refuses(120)[1].strip().splitlines()[-1])
    finally:
        node.log_path.write_text(log)
        node.program = own
