"""Bits flip in files and objects, and objects go missing. Each kind of file is as likely as any other."""

import os
import random
import re
from collections import defaultdict
from collections.abc import Callable, Iterable
from pathlib import Path

from life.actions.turn import MACHINES, OBJECTS, Turn, action
from life.mix import HOUR
from life.world.site import empty, kill, spawn

OBJECT_KINDS = {
    "cut": "/cuts/",
    "piece": "/recovery/.*/objects/",
    "manifest": "/manifest/|/sealed/",
    "table": "/tables/",
    "segment": r"/\d{20}-\d{10}-",
    "other": "",
}
LOG_KINDS = ("log", "txnindex", "index", "timeindex", "snapshot", "leader-epoch-checkpoint")


def choose(chance: random.Random, names: Iterable[str], kind_of: Callable[[str], str]) -> tuple[str, str]:
    """Returns a kind and one of its names. The last names are the likeliest."""
    by_kind = defaultdict(list)
    for name in names:
        by_kind[kind_of(name)].append(name)
    kind = chance.choice(sorted(by_kind))
    return kind, by_kind[kind][-1 - int(chance.random() ** 3 * len(by_kind[kind]))]


def object_kind(key: str) -> str:
    return next(kind for kind, pattern in OBJECT_KINDS.items() if re.search(pattern, key))


def file_kind(name: str) -> str:
    """`name` is relative to the data directory."""
    part, *folders, file = name.split("/") if "/" in name else ("other", name)
    if part != "log" or not folders:
        return "checkpoint" if part == "log" else part
    suffix = file.rpartition(".")[2]
    return "internal" if folders[0].startswith("__") else suffix if suffix in LOG_KINDS else "checkpoint"


def damage_object(turn: Turn, change: Callable[[bytes], bytes | None]) -> None:
    """The operator later restores the object from an earlier version, as the manual says."""
    bucket = turn.site.bucket
    objects = {key: it for key, it in bucket.snapshot().items() if it.data}
    kind, key = choose(turn.chance, sorted(objects, key=lambda key: objects[key].written), object_kind)
    turn.did(variant=kind, detail=key)
    bucket.damage(key, change(objects[key].data))
    for _ in range(2):
        turn.hold()
        turn.site.clock.leap(HOUR)
    turn.let_clients_work()
    bucket.repair()
    turn.stage.journal.note(f"restored {key}")


@action(OBJECTS, weight=3)
def missing_object(turn: Turn) -> None:
    damage_object(turn, lambda _: None)


@action(OBJECTS, weight=2)
def flip_in_object(turn: Turn) -> None:
    def flipped(data: bytes) -> bytes:
        at = turn.chance.randrange(len(data))
        return data[:at] + bytes([data[at] ^ 1 << turn.chance.randrange(8)]) + data[at + 1 :]

    damage_object(turn, flipped)


def flip(chance: random.Random, path: Path) -> str:
    with open(path, "r+b", buffering=0) as file:
        # The zeros at the end of a preallocated file mean nothing.
        data = file.read(1 << 20)
        at, bit = int(chance.random() * len(data.rstrip(b"\0"))), chance.randrange(8)
        os.pwrite(file.fileno(), bytes([data[at] ^ 1 << bit]), at)
    return f"bit {bit} of byte {at} of {len(data)}"


@action(MACHINES, needs="three_replicas", weight=5)
def flip_in_file(turn: Turn) -> None:
    """The other replicas are intact. The node keeps running, or restarts."""
    node, mode = turn.node, turn.chance.choice(("running", "running", "killed", "stopped"))
    if mode == "stopped":
        turn.stop(node)
    else:
        node.freeze()
    sizes = {path: path.stat() for path in node.disk().rglob("*") if path.is_file() and path.suffix != ".deleted"}
    files = sorted((path for path, it in sizes.items() if it.st_size), key=lambda path: sizes[path].st_mtime)
    kind, name = choose(turn.chance, (str(path.relative_to(node.disk())) for path in files), file_kind)
    topic = turn.ledger.topics.get(Path(name).parent.name.rpartition("-")[0])
    turn.did(topic, kind, f"{flip(turn.chance, node.disk(name))} in {name} of {node.name}, {mode}")
    node.thaw()
    if mode == "running" and kind not in ("metadata", "checkpoint"):
        return
    kill([node])
    spawn([node])
    node.is_wanted = False
    turn.waits.until("not_whole", lambda: not node.running or node.ready())
    # A node may refuse to start if it names the damaged file or its directory. The operator then replaces the disk.
    if not node.running and str(node.disk(name).parent) in node.last_words(5):
        turn.did(topic, "refused", node.last_words(1))
        empty([node])
        spawn([node])
    node.is_wanted = True
