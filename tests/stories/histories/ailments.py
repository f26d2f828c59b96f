"""Faults of one node that keeps running. Each lasts for a `with` block. They need root."""

import contextlib
import tempfile
from collections.abc import Iterator
from pathlib import Path

from hosts import Hosts

from .machine import FREEZE, THAW, Disk, run

LISTENING = "1024:32767"
# Firewall rules between a node and its peers. Clients still reach the node.
CUTS = {
    "both_ways": ("INPUT -s {} -j DROP", "OUTPUT -d {} -j DROP"),
    "incoming_packets": ("INPUT -s {} -j DROP",),
    "outgoing_packets": ("OUTPUT -d {} -j DROP",),
    "incoming_connections": (f"INPUT -s {{}} -p tcp --dport {LISTENING} -j DROP",),
    "outgoing_connections": (f"OUTPUT -d {{}} -p tcp --dport {LISTENING} -j DROP",),
    "refusing": ("INPUT -s {} -j DROP", "OUTPUT -d {} -p tcp -j REJECT --reject-with tcp-reset"),
}


@contextlib.contextmanager
def own_disk(path: Path) -> Iterator[Disk]:
    """Mounts a small file system at a new directory."""
    with tempfile.NamedTemporaryFile(prefix="strandline-disk-", dir="/dev/shm") as image:
        disk = Disk(Path(image.name), path)
        try:
            yield disk
        finally:
            run("umount", "--lazy", path)


@contextlib.contextmanager
def hanging(disk: Disk) -> Iterator[None]:
    disk.request(FREEZE)
    try:
        yield
    finally:
        disk.request(THAW)


@contextlib.contextmanager
def full(disk: Disk) -> Iterator[None]:
    disk.fill()
    yield
    disk.free()


@contextlib.contextmanager
def cut_off(hosts: Hosts, node: int, how: str) -> Iterator[None]:
    peers = ",".join(hosts.address(other) for other in hosts.numbers if other != node)
    rules = [rule.format(peers).split() for rule in CUTS[how]]
    for rule in rules:
        hosts.run(node, "iptables", "-w", "-A", *rule)
    yield
    for rule in rules:
        hosts.run(node, "iptables", "-w", "-D", *rule)
