"""The nodes of a history, and what can happen to their processes and disks. Nothing here waits for the cluster."""

import re
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

from cluster import RACK_AWARE
from life.mix import POWER, Mix
from life.world.bucket import Bucket
from life.world.catalog import Catalog
from life.world.clock import Clock
from life.world.node import LOGINS, Node, mount_memory
from life.world.power import Machine, write_back_all
from life.world.registry import Registry
from life.world.store import URL
from operated import Settings

SMALL_DISK_MIB, DISK_MIB = 48, 2048
SPARE = 4


class Site:
    def __init__(self, home: Path, mix: Mix, clock: Clock) -> None:
        self.home, self.mix, self.clock, self.bucket = home, mix, clock, Bucket()
        self.catalog, self.registry = Catalog(self.bucket), Registry()
        self.processes: list[Node] = []
        self._forgotten: set[str] = set()
        mount_memory(home / "disks", 16_384)
        self._shared = {**mix.broker_settings(), **(LOGINS if mix.has("acls") else {})}
        self.nodes = {number: self._broker(number) for number in range(1, mix.brokers + 1)}
        self.spare = self._broker(SPARE)
        """A broker that runs only during a drain."""
        if mix.brokers > 1:
            voters = ",".join(f"{number}@127.0.0.1:{node.controller_port}" for number, node in self.nodes.items())
            for node in self.nodes.values():
                node.settings["listeners"] += f",CONTROLLER://127.0.0.1:{node.controller_port}"
            for node in (*self.nodes.values(), self.spare):
                node.settings["controller.quorum.voters"] = voters
        self.source = self._add("source", Bucket(), self._shared)
        self.replay = self._add("replay", self.bucket, {**(LOGINS if mix.has("acls") else {}), "strandline.store.url": None})
        self.replay.mode = ["replay", "--from", URL]

    def _add(self, name: str, bucket: Bucket, settings: Settings) -> Node:
        self.processes.append(Node(self.home, name, self.clock, bucket, settings))
        return self.processes[-1]

    def _broker(self, number: int) -> Node:
        # With racks, the audit can read from each replica.
        own = {"node.id": number, "broker.rack": f"rack-{number}", **RACK_AWARE}
        own |= self.catalog.settings() if self.mix.has("iceberg") else {}
        own |= self.registry.settings() if self.mix.has("registry") else {}
        node = self._add(f"node-{number}", self.bucket, {**self._shared, **own})
        if self.mix.has(POWER):
            node.machine = Machine(node.dir, SMALL_DISK_MIB if self.mix.has("small_disks") else DISK_MIB)
        elif self.mix.has("small_disks"):
            mount_memory(node.dir, SMALL_DISK_MIB)
        return node

    def fork(self) -> Node:
        """Returns an empty node with a copy of the bucket, so that its objects do not count as the cluster's."""
        return self.add_copy(Bucket(self.bucket.snapshot()))

    def add_copy(self, bucket: Bucket) -> Node:
        return self._add(f"copy-{len(self.processes)}", bucket, self._shared)

    @property
    def brokers(self) -> list[Node]:
        return list(self.nodes.values())

    @property
    def bootstrap(self) -> str:
        return ",".join(node.bootstrap for node in self.brokers)

    def run_reads(self) -> int:
        return sum(node.path.run_reads for node in self.processes)

    def logged(self, *parts: str) -> list[str]:
        return [line for node in self.processes if node.process for line in node.logged(*parts)]

    def forget_errors(self) -> None:
        self._forgotten = set(self.logged())

    def recent_lines(self) -> set[str]:
        return set(self.logged()) - self._forgotten

    def errors(self) -> list[str]:
        """Returns the different errors and warnings since `forget_errors`, without their fields."""
        lines = (re.search(r" (?:ERROR|WARN) \S+ (.*?)(?: \w+=|$)", line) for line in self.recent_lines())
        return sorted({f"log: {line[1]}" for line in lines if line})

    def preserve(self) -> None:
        """Kills all processes, and copies the bucket and the disks from memory into the history's folder."""
        kill(self.processes)
        for key, stored in self.bucket.snapshot().items():
            (path := self.home / "bucket" / key).parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(stored.data)
        excluded = (f"--exclude={name}" for name in ("reserved-space", "cache", "*.image"))
        subprocess.run(["tar", "-cSf", "disks.tar", *excluded, "disks"], cwd=self.home, env={})

    def cut_power(self, nodes: list[Node]) -> None:
        """The nodes must be frozen. Their machines boot again, but do not start them."""
        machines = [node.machine for node in nodes if node.machine]
        for machine in machines:
            machine.lose_power()
        kill(nodes)
        for machine in machines:
            machine.reboot()

    def saved(self, node: Node) -> Path:
        return self.home / "disks" / f"{node.name}.saved"

    def save_logs(self, nodes: list[Node]) -> None:
        """Kills the nodes, and takes a snapshot of their log disks."""
        kill(nodes)
        for node in nodes:
            copy(node.disk("log"), self.saved(node))

    def put_back_logs(self, nodes: list[Node]) -> None:
        kill(nodes)
        for node in nodes:
            copy(self.saved(node), node.disk("log"))


def copy(source: Path, target: Path) -> None:
    shutil.rmtree(target, ignore_errors=True)
    subprocess.run(["cp", "-a", source, target], check=True, env={})
    write_back_all(target)


def spawn(nodes: Iterable[Node]) -> None:
    for node in nodes:
        if not node.running:
            node.spawn()


def kill(nodes: list[Node]) -> None:
    """Freezes the nodes first, so that none reacts to the end of another."""
    for node in nodes:
        if node.running:
            node.freeze()
    for node in nodes:
        node.kill()


def empty(nodes: list[Node], part: str = "") -> None:
    kill(nodes)
    for node in nodes:
        shutil.rmtree(node.disk(part), ignore_errors=True)
