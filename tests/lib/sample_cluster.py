"""Runs a sample: a stopped cluster of an earlier release, with its bucket, on an ext4 file system in a file. Needs root.

A node treats its directories as a restored backup or as a copy, if their inodes, their times, their path or the host's name have
changed. So a sample keeps the whole file system, and its nodes always get the same path, host name and ports.
"""

import contextlib
import ctypes
import os
import subprocess
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from broker import ROOT
from checks import require
from cluster import Cluster, Node
from operated import Operated
from pytest_strandline import CLONE_NEWNET, enter_own_network
from strandline import binary

SAMPLES = ROOT / "tests/samples"
ARCHIVE = "disk.tar.xz"
EXPECTED = "expected.json"
IMAGE = "disk.img"
HOME = "/run/sample"
"""The path at which the nodes see the file system."""
BUCKET_URL = f"file://{HOME}/bucket"
SETTINGS_FILE = "server.properties"
ENTER = f'mount -t tmpfs tmpfs /run && mkdir {HOME} && mount --bind "$0" {HOME} && hostname sample && exec "$@"'


@contextlib.contextmanager
def own_network() -> Iterator[None]:
    """Gives this thread, and all that it starts, a network in which every port is free."""
    with open("/proc/thread-self/ns/net") as former:
        enter_own_network()
        try:
            yield
        finally:
            if ctypes.CDLL(None, use_errno=True).setns(former.fileno(), CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), "cannot return to the former network namespace")


@contextlib.contextmanager
def mounted(image: Path) -> Iterator[Path]:
    disk = image.with_suffix("")
    disk.mkdir()
    subprocess.run(["mount", "-o", "loop", image, disk], check=True)
    try:
        yield disk
    finally:
        subprocess.run(["umount", "--lazy", disk], check=True)


@contextlib.contextmanager
def new_disk(archive: Path) -> Iterator[Path]:
    """Yields an empty file system, and then packs it."""
    with tempfile.TemporaryDirectory(prefix="strandline-sample-") as folder:
        image = Path(folder, IMAGE)
        # Creation times need inodes of 256 bytes.
        layout = ["-I", "256", "-b", "4096", "-N", "4096", "-O", "^has_journal,^resize_inode"]
        subprocess.run(["mkfs.ext4", "-q", *layout, image, "1G"], check=True, stdout=subprocess.DEVNULL)
        with mounted(image) as disk:
            yield disk
            # fstrim turns the blocks of deleted files into holes. The remount completes the image.
            for command in (["sync", "-f"], ["fstrim"], ["mount", "-o", "remount,ro"]):
                subprocess.run([*command, disk], check=True)
        subprocess.run(["fallocate", "--dig-holes", image], check=True)
        archive.parent.mkdir(exist_ok=True)
        subprocess.run(["tar", "--sparse", "-I", "xz -9e", "-cf", archive, "-C", folder, IMAGE], check=True)


@contextlib.contextmanager
def unpacked_disk(archive: Path) -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="strandline-sample-") as folder:
        subprocess.run(["tar", "-xf", archive, "-C", folder], check=True)
        with mounted(Path(folder, IMAGE)) as disk:
            yield disk


def port_of(address: str) -> int:
    return int(address.rpartition(":")[2])


class SampleNode(Node):
    """A node with the settings file in its folder."""

    inside: Any
    process: Any

    def __init__(self, folder: Path, overrides: Mapping[str, str]) -> None:
        lines = (folder / SETTINGS_FILE).read_text().splitlines()
        super().__init__(dict(line.split("=", 1) for line in lines), data_dir=folder)
        self.overrides = overrides
        self.addresses = dict(listener.split("://") for listener in self.settings["listeners"].split(","))
        self.port = port_of(self.addresses["PLAINTEXT"])
        self.second_port = port_of(self.settings["strandline.http.listener"])
        self.inside = ["unshare", "--mount", "--uts", "sh", "-c", ENTER, str(folder.parent)]
        self.subcommand: Sequence[str] = ["server"]

    def command(self) -> list[str]:
        overrides = [f"--set={name}={value}" for name, value in self.overrides.items()]
        file = f"{HOME}/{self.dir.name}/{SETTINGS_FILE}"
        return [*self.inside, self.program or binary(), *self.subcommand, "--config", file, *overrides]

    def close(self) -> None:
        super().close()
        if not os.environ.get("STRANDLINE_KEEP"):
            self.log_path.unlink(missing_ok=True)


def write_settings(folder: Path, settings: Mapping[str, object]) -> None:
    """Creates a node's folder. The node keeps its data in it."""
    folder.mkdir()
    own = {**settings, "strandline.data.dir": f"{HOME}/{folder.name}/data"}
    (folder / SETTINGS_FILE).write_text("".join(f"{name}={value}\n" for name, value in own.items()))


class SampleNodes(Cluster):
    def __init__(self, bucket: Path, nodes: Sequence[SampleNode]) -> None:
        self.bucket = bucket
        self.brokers = {int(node.settings["node.id"]): node for node in nodes}

    def close(self) -> None:
        for node in self.brokers.values():
            node.close()


class SampleCluster(Operated):
    """The nodes on a sample's disk, not started yet. `overrides` take precedence over their files."""

    def __init__(self, disk: Path, overrides: Mapping[str, str]) -> None:
        self.root = disk
        self.members = [SampleNode(folder, overrides) for folder in sorted(disk.glob("node-*"))]
        self.cluster = SampleNodes(disk / "bucket", self.members)
        self.nodes = self.cluster.brokers

    @property
    def login_address(self) -> str:
        return str(self.members[0].addresses["SASL_PLAINTEXT"])

    def stop_all(self) -> None:
        for node in self.members:
            node.process.terminate()
        for node in self.members:
            require(node.process.wait(120) == 0, f"{node.dir.name} did not stop cleanly:\n{node.log_tail()}")
