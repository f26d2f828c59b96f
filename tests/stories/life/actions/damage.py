"""Bits flip in files and objects, and objects go missing. Each kind of file is as likely as any other."""

import os
import random
import re
from base64 import urlsafe_b64encode
from collections import defaultdict
from collections.abc import Callable, Iterable
from pathlib import Path

from life.actions.disks import LOST_LOGS, rebuild_from_bucket, restore
from life.actions.turn import MACHINES, OBJECTS, TIME, TOPICS, Turn, action
from life.audit import segments
from life.mix import HOUR
from life.waits import BUCKET_ID, SMALL_LEAP_S
from life.world.site import empty, kill, spawn
from logfile import HEADER

OBJECT_KINDS = {
    "cut": "/cuts/",
    "piece": "/recovery/.*/objects/",
    "manifest": "/manifest/|/sealed/",
    "table": "/tables/",
    "run": "/runs/",
    "segment": r"/\d{20}-\d{10}-",
    "other": "",
}
UPLOADS_S = 30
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


def flipped(chance: random.Random, data: bytes) -> bytes:
    at = chance.randrange(len(data))
    return data[:at] + bytes([data[at] ^ 1 << chance.randrange(8)]) + data[at + 1 :]


def damage_object(turn: Turn, change: Callable[[bytes], bytes | None]) -> None:
    """The operator later restores the object from an earlier version, as the manual says."""
    bucket = turn.site.bucket
    objects = {key: it for key, it in bucket.snapshot().items() if it.data}
    kind, key = choose(turn.chance, sorted(objects, key=lambda key: objects[key].written), object_kind)
    turn.did(variant=kind, detail=key)
    if kind == "cut":
        turn.ledger.forget_last_cut()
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
    damage_object(turn, lambda data: flipped(turn.chance, data))


@action(MACHINES, OBJECTS, weight=2)
def expired_bucket_id(turn: Turn) -> None:
    """A lifecycle rule removes the object that was written only once. A broker must write it again."""
    bucket = turn.site.bucket
    ids = {key: it.data for key, it in bucket.snapshot().items() if key.endswith(BUCKET_ID)}
    turn.did(detail=list(ids))
    for key in ids:
        bucket.remove(key)
    if turn.chance.random() < 0.5:
        turn.restart([turn.node])
    turn.hold()
    turn.operator.cut()
    turn.waits.until("no_bucket_id", lambda: ids.items() <= {key: it.data for key, it in bucket.snapshot().items()}.items())


@action(MACHINES, OBJECTS, TOPICS, TIME, weight=2)
def returning_manifests(turn: Turn) -> None:
    """A topic's newest manifests go missing while no broker runs. They often return after the uploads have passed them."""
    topic, bucket, brokers = turn.topic(lambda it: it.is_uploading), turn.site.bucket, turn.site.brokers
    if not topic:
        return
    topic_id = turn.waits.until("request_fails", lambda: turn.operator.client().topic_id(topic.name))
    pattern = re.compile(f"/{urlsafe_b64encode(topic_id).rstrip(b'=').decode()}/\\d+/manifest/")

    def upload(count: int) -> set[str]:
        """Returns the new manifests, which are about `count` for each partition."""
        earlier = set(bucket.snapshot())

        def written() -> set[str]:
            return set(filter(pattern.search, bucket.snapshot())) - earlier

        turn.operator.alter(topic.name, {"strandline.tier.max.delay.ms": 1})
        turn.waits.at_most(UPLOADS_S, lambda: len(written()) >= count * topic.partitions)
        turn.operator.alter(topic.name, {"strandline.tier.max.delay.ms": None})
        return written()

    variant = turn.chance.choice(("at_once", "passed", "passed_and_stopped", "passed_and_stopped"))
    lost = upload(turn.chance.choice((6, 14)))
    kill(brokers)
    turn.did(topic, variant, f"{len(lost)} manifests")
    for key in lost:
        bucket.damage(key, None)
    spawn(brokers)
    turn.stage.await_whole()
    turn.hold()
    if variant != "at_once":
        upload(1)
        turn.operator.alter(topic.name, {"local.retention.ms": 1})
        turn.site.clock.leap(SMALL_LEAP_S)
        turn.let_clients_work()
        turn.operator.alter(topic.name, {"local.retention.ms": None})
    if variant == "passed_and_stopped":
        kill(brokers)
    bucket.repair()
    spawn(brokers)


def flip(chance: random.Random, path: Path) -> str:
    with open(path, "r+b", buffering=0) as file:
        # The zeros at the end of a preallocated file mean nothing.
        data = file.read(1 << 20)
        at, bit = int(chance.random() * len(data.rstrip(b"\0"))), chance.randrange(8)
        os.pwrite(file.fileno(), bytes([data[at] ^ 1 << bit]), at)
    return f"bit {bit} of byte {at} of {len(data)}"


def flip_on_disk(turn: Turn) -> tuple[str, Path]:
    """Returns the kind and the path of the damaged file. The node must be stopped or frozen."""
    node = turn.node
    found = {path: path.stat() for path in node.disk().rglob("*") if path.is_file() and path.suffix != ".deleted"}
    files = sorted((path for path, it in found.items() if it.st_size), key=lambda path: found[path].st_mtime)
    kind, name = choose(turn.chance, (str(path.relative_to(node.disk())) for path in files), file_kind)
    topic = turn.ledger.topics.get(Path(name).parent.name.rpartition("-")[0])
    turn.did(topic, kind, f"{flip(turn.chance, node.disk(name))} in {name} of {node.name}")
    return kind, node.disk(name)


def flip_header_bit(turn: Turn) -> tuple[str, Path]:
    """Damages one of the newest batches, which no upload has checked yet. In a compacted log, a wrong offset can look valid."""
    node, topics = turn.node, {str(place): it for it in turn.ledger.writable() if not it.is_compacted for place in it.places}
    newest = {path.parent: (path, it) for path, it in segments.read(node).items() if it and path.parent.name in topics}
    if not newest:
        return flip_on_disk(turn)
    path, batches = turn.chance.choice(list(newest.values()))
    index, at, bit = turn.chance.randrange(len(batches)), turn.chance.randrange(HEADER.size), turn.chance.randrange(8)
    with open(path, "r+b", buffering=0) as file:
        os.pwrite(file.fileno(), bytes([batches[index][at] ^ 1 << bit]), sum(map(len, batches[:index])) + at)
    turn.did(topics[path.parent.name], "log", f"bit {bit} of byte {at} of batch {index} of {len(batches)} in {path}")
    return "log", path


@action(MACHINES, weight=5)
def flip_in_file(turn: Turn) -> None:
    damage_disk(turn, flip_on_disk)


@action(MACHINES, weight=2)
def flip_in_header(turn: Turn) -> None:
    damage_disk(turn, flip_header_bit)


def damage_disk(turn: Turn, damage: Callable[[Turn], tuple[str, Path]]) -> None:
    """The node keeps running, or restarts. Other replicas or the bucket have intact copies of all but the newest records."""
    node, mode = turn.node, turn.chance.choice(("running", "running", "killed", "stopped"))
    with turn.stage.metadata:
        if unreplicated := turn.only_on([node]):
            turn.operator.cut()
        with turn.destroying(unreplicated, reports=("corrupt", "damaged", "truncated", "recovery point", *LOST_LOGS)):
            if mode == "stopped":
                turn.stop(node)
            else:
                node.freeze()
            kind, path = damage(turn)
            if mode == "running" and kind not in ("metadata", "checkpoint") and not unreplicated:
                return node.thaw()
            kill([node])
    if unreplicated and kind in ("log", "internal"):
        turn.did(variant="only_log")
    # A node may refuse to start if it names the damaged file's directory. The operator then replaces the disk.
    node.refusal = str(path.parent)
    spawn([node])
    turn.waits.until("not_whole", lambda: node.has_refused or node.ready())
    if has_refused := node.has_refused:
        turn.did(variant="only_copy" if unreplicated else "refused", detail=node.last_words(1))
        empty([node])
        if not turn.others:
            rebuild_from_bucket(turn)
        spawn([node])
    if has_refused or unreplicated:
        restore(turn)
    node.refusal = None
