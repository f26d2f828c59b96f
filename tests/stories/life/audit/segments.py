"""Reads the segment files of a node, to learn what a power cut has left of them."""

import contextlib
import itertools
from collections.abc import Iterable
from pathlib import Path

from life.clients import reading
from life.oracle.facts import Place
from life.world.node import Node

TOPIC_ID_FILE = "partition.metadata"
Segments = dict[Path, list[bytes]]
"""The whole batches of each file, in the order of the files' names."""


def files_of(node: Node) -> list[Path]:
    return sorted(node.log_dir().glob("*/*.log"))


def read(node: Node) -> Segments:
    """Leaves out the logs whose topic id has not reached the disk. A flush by the broker writes that first."""
    found = {}
    for path in files_of(node):
        with contextlib.suppress(FileNotFoundError):
            if b"topic_id" in path.with_name(TOPIC_ID_FILE).read_bytes():
                found[path] = list(reading.split(path.read_bytes()))
    return found


def flushed(before: Segments, after: Segments) -> Segments:
    """Returns each log up to the first batch that it has lost. A recovery may drop what follows such a hole."""
    kept: Segments = {}
    ended: set[Path] = set()
    for path, batches in before.items():
        if path.parent not in ended:
            left = after.get(path, [])
            count = next((at for at, batch in enumerate(batches) if left[at : at + 1] != [batch]), len(batches))
            kept[path] = batches[:count]
            ended |= {path.parent} if count < len(batches) else set()
    return kept


def count_dropped(before: Segments, after: Segments) -> int:
    return sum(len(set(batches) - set(after.get(path, ()))) for path, batches in before.items())


def writes_in(segments: Segments, places: Iterable[Place]) -> set[int]:
    """Returns the numbers of the writes to these partitions."""
    names, found = set(map(str, places)), set[int]()
    for path, batches in segments.items():
        # An earlier action may have damaged a batch. The later ones then prove nothing.
        for batch in itertools.takewhile(reading.is_intact, batches if path.parent.name in names else ()):
            found.update(content.number for content in reading.decode(batch).records.values())
    return found


def empty_strays(node: Node) -> list[str]:
    folders = node.log_dir().glob("*-stray")
    return [it.name for it in folders if not any(any(path.read_bytes()) for path in it.glob("*.log"))]
