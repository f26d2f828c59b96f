"""Histories of an operator's actions on three brokers. After each action, every replica must satisfy `Oracle`.

An action is a function of the `Stage`, a node id and a random number generator. It ends with all nodes running.
"""

import contextlib
import json
import random
import shutil
import time
import traceback
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import wire
from checks import require, wait_until
from histories.oracle import Oracle
from operated import (
    COLD,
    DAY_MS,
    LOCAL,
    QUICKLY_COMPACTED,
    WARM,
    Operated,
    Record,
    Records,
    Settings,
    eventually,
    numbered,
    succeeded,
)

NODES = (1, 2, 3)
ACTIONS_PER_HISTORY = 3
# The first records of each topic are 30 days old: within this retention, but not within the default of seven days.
RETENTION = {"log.retention.hours": 180 * 24}
OLD_MS, LOWERED_MS = 30 * DAY_MS, 7 * DAY_MS
# With small fetches, a new replica starts at the tiered end.
SETTINGS = {**RETENTION, "broker.session.timeout.ms": 2000, "replica.lag.time.max.ms": 3000, "replica.fetch.max.bytes": 512}
TABLE = "t-table"
# The records of t-recent reach the bucket only in cuts.
TOPICS: dict[str, dict[str, Any]] = {"t-cold": COLD, "t-warm": WARM, "t-recent": {}, TABLE: QUICKLY_COMPACTED}
CONFIRM = "remote.log.delete.on.disable"


class Step(NamedTuple):
    kind: str
    node: int
    seed: int


class Stage:
    """The cluster of one history, and what its topics must contain."""

    def __init__(self, site: Operated, seed: int) -> None:
        self.site, self.chance = site, random.Random(seed)
        self.oracles = {topic: Oracle() for topic in TOPICS}
        self.trace: list[str] = []
        self.writes = 0
        # This node's file keeps the long retention, which therefore always applies.
        self.keeper = self.chance.choice(NODES)
        # The topics that have lost all copies on disks since the last check.
        self.destroyed: set[str] = set()

    def note(self, text: str) -> None:
        self.trace.append(f"{time.strftime('%T', time.gmtime())} {text}")

    def set_up(self) -> None:
        self.site.start()
        for topic, settings in TOPICS.items():
            # The confirmation alone must remove nothing, whichever setting of a broker turns tiering off.
            confirmation = {CONFIRM: "true"} if topic != TABLE and self.chance.random() < 0.3 else {}
            # The table is compacted on its disks, or in the bucket with or without local copies.
            place: Settings = self.chance.choice((LOCAL, WARM, COLD)) if topic == TABLE else {}
            self.site.create(topic, {**settings, **confirmation, **place}, self.chance.sample(NODES, 3))
        self.write(OLD_MS)
        for oracle in self.oracles.values():
            oracle.old_end_offset = oracle.end_offset
        self.site.await_cold("t-cold")

    def write(self, age_ms: int = 0) -> None:
        self.writes += 1
        for topic, oracle in self.oracles.items():
            records = numbered(f"{topic}-{self.writes}", 10)
            if topic == TABLE:
                keys = self.chance.sample(range(12), 6)
                updates: list[Record] = [(b"%d" % key, self.chance.choice((None, b"%d" % self.writes))) for key in keys]
                records += updates
            oracle.records.update(self.site.write(topic, records, age_ms))

    def cut(self) -> None:
        """Takes a cut. Exit code 1 names the topics that are not exported completely."""
        done = self.run("cut")
        unexported = [topic for topic in TOPICS if topic in done.stdout + done.stderr] if done.returncode else []
        require(not done.returncode or unexported, "the cut has failed")
        for topic, oracle in self.oracles.items():
            if topic not in unexported:
                oracle.note_in_bucket(oracle.end_offset)

    def run(self, *words: str) -> Any:
        done = self.site.command(*words)
        self.note(f"{' '.join(words)}: exit code {done.returncode}: {(done.stdout + done.stderr).strip()}")
        return done

    def alter(self, topic: str | None, settings: dict[str, Any]) -> bool:
        """Returns whether the broker has accepted the change."""
        refusal = self.site.try_alter(topic, settings)
        self.note(f"{topic or 'all brokers'}: {settings}: {refusal or 'accepted'}")
        require(not refusal or refusal.startswith(("error 40:", "error 42:", "error 44:")), f"the change has failed: {refusal}")
        return not refusal

    def note_uploads(self) -> None:
        for topic, oracle in self.oracles.items():
            if not oracle.has_ended_tiering:
                oracle.note_in_bucket(min(self.site.offset(topic, wire.LATEST_TIERED) + 1, oracle.end_offset))

    def check(self) -> None:
        """Reads each topic from each replica."""
        self.site.await_whole()
        self.site.cluster.await_voters()
        for number, node in self.site.nodes.items():
            require(node.running, f"node {number} has exited:\n{node.log_tail(8)}")
        wire.elect_preferred_leaders(self.site.bootstrap)
        for topic, oracle in self.oracles.items():
            for number in NODES:
                found = self.check_replica(topic, number)
            if topic in self.destroyed:
                oracle.continue_from(found, self.site.offset(topic, wire.LATEST))
        self.destroyed.clear()

    def check_replica(self, topic: str, number: int) -> Records:
        # A read can overlap a compaction, and a follower learns of a change after its leader.
        def attempt() -> list[Records]:
            found = self.site.read_once(topic, self.site.nodes[number])
            self.oracles[topic].check(found, topic in self.destroyed)
            return [found]

        [found] = wait_until(attempt, f"node {number} to serve all records of {topic}", 30, 0.2)
        return dict(found)


Action = Callable[[Stage, int, random.Random], None]
ACTIONS: dict[str, Action] = {}


def action(function: Action) -> Action:
    ACTIONS[function.__name__] = function
    return function


# Settings of topics


@action
def end_tiering(stage: Stage, _: int, chance: random.Random) -> None:
    topic, is_confirmed = chance.choice(list(TOPICS)), chance.random() < 0.4
    change = chance.choice((LOCAL, {**LOCAL, "cleanup.policy": "compact"}))
    if stage.alter(topic, {**change, CONFIRM: str(is_confirmed).lower()}):
        oracle = stage.oracles[topic]
        # The disks now have the only copy, until a cut exports the topic as a compacted one.
        oracle.has_ended_tiering, oracle.bucket_end_offset = True, 0
        if is_confirmed:
            oracle.allow_removal(oracle.end_offset)


@action
def resume_tiering(stage: Stage, _: int, chance: random.Random) -> None:
    ended = [topic for topic, oracle in stage.oracles.items() if oracle.has_ended_tiering]
    topic = chance.choice(ended or [TABLE])
    # `has_ended_tiering` stays set, because the old chain may still be deleted.
    stage.alter(topic, dict.fromkeys(("remote.storage.enable", "cleanup.policy", CONFIRM)))


@action
def compact_in_bucket(stage: Stage, _: int, chance: random.Random) -> None:
    stage.alter(chance.choice(list(TOPICS)), {"cleanup.policy": "compact", "remote.storage.enable": "true"})


@action
def pause_uploads(stage: Stage, _: int, chance: random.Random) -> None:
    stage.alter(chance.choice(("t-cold", "t-warm")), {"remote.log.copy.disable": "true", "local.retention.ms": None})


@action
def delete_records(stage: Stage, _: int, chance: random.Random) -> None:
    topic = chance.choice(list(TOPICS))
    offset = chance.randint(0, stage.oracles[topic].end_offset)
    errors = stage.site.delete_records(topic, offset)
    stage.note(f"DeleteRecords of {topic} below {offset}: errors {errors}")
    stage.oracles[topic].allow_removal(offset)


@action
def lower_retention(stage: Stage, _: int, chance: random.Random) -> None:
    """Lowers the retention of one topic or of all, and then undoes that or makes it final."""
    topic, is_undone = chance.choice((None, "t-cold", "t-warm")), chance.random() < 0.6
    name = "retention.ms" if topic else "log.retention.ms"
    stage.cut()
    if not stage.alter(topic, {name: LOWERED_MS}):
        return
    # Whether records expire depends on the earlier actions, so the wait may end without that.
    with contextlib.suppress(AssertionError):
        wait_until(lambda: stage.site.offset(topic or "t-cold", wire.EARLIEST) > 0, "the expiry", 2.5, 0.2)
    affected = [topic] if topic else list(TOPICS)
    for each in affected:
        oracle = stage.oracles[each]
        # The end of a topic's compaction has an entry of its own.
        for entry in json.loads(succeeded(stage.site.command("undelete", each, "--json"))):
            if entry["cause"] == "lowered_retention":
                stage.run("undelete", each, "--id", entry["topic_id"], "--restore" if is_undone else "--purge")
        if not is_undone or oracle.has_ended_tiering or oracle.bucket_end_offset < oracle.old_end_offset:
            oracle.allow_removal(oracle.old_end_offset)
    stage.alter(topic, {name: None})
    for each in affected if is_undone and not topic else ():
        stage.alter(each, {"retention.ms": None})


@action
def delete_and_undelete(stage: Stage, _: int, chance: random.Random) -> None:
    topic = chance.choice(list(TOPICS))
    stage.note(f"deleting {topic}")
    stage.site.delete(topic)
    succeeded(stage.run("undelete", topic, "--restore"))
    stage.destroyed.add(topic)


# Settings of brokers


@action
def switch_default_tiering(stage: Stage, node: int, chance: random.Random) -> None:
    name = "strandline.remote.storage.enable"
    value = None if stage.site.nodes[node].settings.get(name) else "false"
    nodes = chance.choice(([node], NODES))
    stage.note(f"{name}={value} on {nodes}")
    stage.site.edit_files({name: value}, *nodes)


@action
def without_cold_tier(stage: Stage, node: int, chance: random.Random) -> None:
    """Brokers run without the bucket for a while, and one of them may lead with a new disk."""
    name, nodes = "remote.log.storage.system.enable", chance.choice(([node], NODES))
    stage.note(f"{name}=false on {nodes}")
    stage.site.edit_files({name: "false"}, *nodes)
    if chance.random() < 0.5:
        stage.note(f"node {node} loses its logs")
        stage.site.empty(node, part="log")
        stage.site.start(node).await_whole()
    wire.elect_preferred_leaders(stage.site.bootstrap)
    stage.write()
    stage.site.edit_files({name: None}, *nodes)


@action
def differing_file(stage: Stage, node: int, chance: random.Random) -> None:
    """One node gets a file that would remove the old records, and then leads a topic."""
    node = node if node != stage.keeper else node % 3 + 1
    change = chance.choice((dict.fromkeys(RETENTION), {"log.retention.bytes": 1}, {"log.retention.ms": 1000}))
    stage.note(f"{change} on node {node}")
    stage.site.edit_files(change, node)
    stage.site.assign(chance.choice(("t-cold", "t-warm")), led_by(node))


def led_by(node: int) -> list[int]:
    return sorted(NODES, key=lambda each: each != node)


# Disks and machines


@action
def emptied_disk(stage: Stage, node: int, chance: random.Random) -> None:
    stage.site.empty(node, part=chance.choice(("", "log")))
    stage.site.start(node).assign(chance.choice(list(TOPICS)), led_by(node))


@action
def returning_disk(stage: Stage, node: int, chance: random.Random) -> None:
    """A node runs without its log disk for a while, and then gets it back."""
    site = stage.site
    site.save(node, part="log")
    site.empty(node, part="log")
    site.start(node).await_whole()
    stage.write()
    site.put_back(node, part="log")
    site.start(node).assign(chance.choice(list(TOPICS)), led_by(node))


@action
def long_absence(stage: Stage, node: int, chance: random.Random) -> None:
    """A node is away while the others tier, delete and compact."""
    stage.site.stop(node)
    stage.write()
    tombstones = {offset for offset, (_, value) in stage.oracles[TABLE].records.items() if value is None}

    def are_removed() -> bool:
        stage.write()
        return not tombstones & set(stage.site.read(TABLE))

    # An earlier action may have ended the table's compaction.
    with contextlib.suppress(AssertionError):
        wait_until(are_removed, "the compaction", 4, 0.4)
    stage.site.start(node).assign(chance.choice((TABLE, "t-cold")), led_by(node))


@action
def all_logs_emptied(stage: Stage, _: int, __: random.Random) -> None:
    stage.site.empty(part="log")
    stage.site.start()
    succeeded(stage.run("restore"))
    stage.destroyed.update(TOPICS)


@action
def all_logs_return(stage: Stage, _: int, __: random.Random) -> None:
    """All nodes start once without their log disks. That must lose nothing."""
    site = stage.site
    site.save(part="log")
    site.empty(part="log")
    site.start()
    eventually(lambda: "t-cold-0" in site.command("restore", "--dry-run").stdout, "the partitions to wait")
    site.put_back(part="log")
    site.start()


@action
def all_logs_stale(stage: Stage, _: int, __: random.Random) -> None:
    """All log disks are replaced by older snapshots."""
    site = stage.site
    site.save(part="log")
    site.start().await_whole()
    stage.write()
    stage.cut()
    site.put_back(part="log")
    site.start()
    stage.destroyed.update(TOPICS)


@action
def recover_metadata(stage: Stage, node: int, _: random.Random) -> None:
    """Two nodes lose their disks, and the third recovers the quorum."""
    site, lost = stage.site, [each for each in NODES if each != node]
    site.kill()
    site.empty(*lost)
    stage.note(succeeded(site.command_on(node, "metadata", "recover")))
    site.start()
    stage.destroyed.update(TOPICS)


@action
def rebuild(stage: Stage, _: int, __: random.Random) -> None:
    # The cut has the current settings, which the oracles depend on.
    stage.cut()
    stage.write()
    stage.note_uploads()
    stage.note(stage.site.rebuild(on=stage.keeper))
    stage.destroyed.update(TOPICS)


SETTING_ACTIONS = list(ACTIONS)[: list(ACTIONS).index("emptied_disk")]
DISK_ACTIONS = [kind for kind in ACTIONS if kind not in SETTING_ACTIONS]


def draw(seed: int) -> list[Step]:
    """Starts with a change of settings and ends with a fault of disks, because most losses need both."""
    chance = random.Random(seed)
    between = chance.choices(list(ACTIONS), k=ACTIONS_PER_HISTORY - 2)
    kinds = [chance.choice(SETTING_ACTIONS), *between, chance.choice(DISK_ACTIONS)]
    return [Step(kind, chance.choice(NODES), chance.randrange(1000)) for kind in kinds]


def play(stage: Stage, history: Sequence[Step]) -> None:
    stage.set_up()
    for step in history:
        chance = random.Random(step.seed)
        stage.write()
        if chance.random() < 0.7:
            stage.cut()
        stage.note_uploads()
        stage.note(f"{step.kind} (node {step.node})")
        ACTIONS[step.kind](stage, step.node, chance)
        stage.check()
    stage.note("the last write")
    stage.write()
    stage.check()
    panics = stage.site.cluster.logged("panicked")
    require(not panics, "\n".join(panics))


def attempt(seed: int, history: Sequence[Sequence[Any]], keep: str | None) -> tuple[dict[str, int] | None, str]:
    """Runs one history. Returns its statistics or None on failure, and its trace."""
    with Operated(len(NODES), SETTINGS) as site:
        stage = Stage(site, seed)
        try:
            play(stage, [Step(*each) for each in history])
        except (Exception, SystemExit):
            if keep:
                for number, node in site.nodes.items():
                    shutil.copy(node.log_path, Path(keep) / f"seed-{seed}-node-{number}.log")
            return None, "\n".join([*stage.trace, traceback.format_exc(limit=-3)])
    return {"actions": len(history), "records": sum(len(each.records) for each in stage.oracles.values())}, "\n".join(stage.trace)
