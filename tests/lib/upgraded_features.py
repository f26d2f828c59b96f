"""Features whose state must survive each restart of an upgrade. `advance` checks the state, and adds to it."""

import subprocess

import rebuilding
import wire
from broker import inherited
from checks import equal, wait_until
from operated import COLD, DAY_MS, LIMIT_S, LOCAL, QUICKLY_COMPACTED, Operated, Record, Records, eventually, numbered, succeeded
from share_queue import Queue


def command(site: Operated, *words: str) -> None:
    """Runs a command with the binary of node 1."""
    line = [site.nodes[1].command()[0], *words, "--bootstrap-server", site.bootstrap]
    succeeded(subprocess.run(line, env=inherited(), text=True, capture_output=True, timeout=3 * LIMIT_S))


class Compacted:
    """One topic that is compacted in the bucket, and one on the disks."""

    def __init__(self, site: Operated) -> None:
        self.site, self.round = site, 0
        self.state: dict[bytes | None, bytes | None] = {}
        site.create("state-cold", {**QUICKLY_COMPACTED, **COLD, "max.compaction.lag.ms": 1000}, [2, 3, 1])
        site.create("state-local", {**QUICKLY_COMPACTED, **LOCAL}, [3, 1, 2])

    def advance(self) -> None:
        self.round += 1
        changes: list[Record] = [
            *numbered(f"r{self.round}", 3),
            (b"round", b"%d" % self.round),
            (b"r%d-0" % (self.round - 1), None),
        ]
        self.state = {key: value for key, value in (self.state | dict(changes)).items() if value}
        for topic in ("state-cold", "state-local"):
            self.site.write(topic, changes)
            for number in self.site.nodes:
                found = dict(self.site.read(topic, number).values())
                equal({key: value for key, value in found.items() if value}, self.state, f"{topic} on node {number}")
        old = (b"round", b"%d" % (self.round - 2))
        wait_until(lambda: old not in self.site.read("state-cold").values(), "the compaction", 2 * LIMIT_S, 0.5)


class Jobs:
    """A queue with a backlog in the bucket. Each job must arrive once."""

    def __init__(self, site: Operated) -> None:
        self.site, self.queue = site, Queue(site, "jobs").create(COLD).subscribe()
        self.backlog = site.write("jobs", numbered("job"))

    def advance(self) -> None:
        equal(self.queue.drain(max(self.backlog)), {offset: value for offset, (_, value) in self.backlog.items()}, "jobs")
        self.backlog = self.site.write("jobs", numbered(f"after-{max(self.backlog)}"))


class Imported:
    """A topic and a group's offset that follow another cluster."""

    def __init__(self, site: Operated, source: Operated) -> None:
        self.site, self.source = site, source
        source.create("imported")
        self.records = source.write("imported", numbered("first"))
        command(site, "import", "start", "--from", source.bootstrap, "--topics", "imported")

    def advance(self) -> None:
        self.records |= self.source.write("imported", numbered(f"after-{max(self.records)}"))
        self.source.commit("billing", "imported", max(self.records))
        eventually(lambda: self.site.read("imported") == self.records, "the copy")
        eventually(lambda: self.site.committed("billing", "imported") == max(self.records), "the copied offset")

    def promote(self) -> None:
        command(self.site, "import", "promote")
        self.source = self.site


class UndoWindow:
    def __init__(self, site: Operated) -> None:
        self.site, self.count = site, 0
        self.removals: list[dict[str, Records]] = []

    def remove(self) -> None:
        """Deletes a topic with records in both tiers, and lowers the retention of another."""
        site, self.count = self.site, self.count + 1
        deleted, lowered = f"deleted-{self.count}", f"lowered-{self.count}"
        records = {topic: site.history(topic, age_ms=2 * DAY_MS) for topic in (deleted, lowered)}
        site.alter(deleted, dict.fromkeys(COLD))
        records[deleted] |= site.write(deleted, numbered("newest"))
        rebuilding.await_cut(site.nodes[1])
        site.delete(deleted)
        site.alter(lowered, {"retention.ms": DAY_MS})
        eventually(lambda: site.offset(lowered, wire.EARLIEST) > max(records[lowered]), "the lowered retention")
        self.removals.append(records)

    def restore_newest(self) -> None:
        for topic, records in self.removals.pop().items():
            command(self.site, "undelete", topic, "--restore")
            wait_until(lambda topic=topic, records=records: self.site.read(topic) == records, f"the return of {topic}", LIMIT_S)
