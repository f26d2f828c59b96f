"""Judges what groups and queues have received."""

from collections import defaultdict
from dataclasses import dataclass, field
from typing import NamedTuple

from life.mix import DAY
from life.oracle.facts import NEVER, Content, Finding, Place, Topic, View
from life.oracle.ledger import Ledger
from life.oracle.records import compactable

# The clients' batches are no larger, and a fetch may lock the rest of its last batch.
MAX_BATCH_RECORDS = 50
MIN_OFFSET_RETENTION_S = 7 * DAY
MAX_OFFSET_RETENTION_S = 400 * DAY


class Commit(NamedTuple):
    offset: int
    sent_at: float
    time: float
    confirmed_at: float = NEVER


@dataclass
class Consumption:
    """The work of one group or queue."""

    group: str
    is_queue: bool = False
    done: set[int] = field(default_factory=set)
    """The writes that a member has processed, or that an error told it to skip."""
    commits: dict[Place, list[Commit]] = field(default_factory=lambda: defaultdict(list))
    """In the order of their sending."""
    accepted_at: dict[int, float] = field(default_factory=dict)
    """When a broker confirmed that a queue has completed a write."""
    dead_letters: set[tuple[int, int]] = field(default_factory=set)
    """Their partitions and offsets."""


def judge_delivery(
    ledger: Ledger, work: Consumption, place: Place, records: dict[int, Content], asked_at: float
) -> list[Finding]:
    """Judges one response to a read_committed consumer."""
    found = []
    for offset, content in records.items():
        write, what = ledger.writes.get(content.number), f"{work.group} got offset {offset} of {place}"
        accepted_at = work.accepted_at.get(content.number, asked_at)
        if not write or write.content != content:
            found.append(Finding("changed", place.topic, f"{what}, which no client wrote"))
        elif not write.may_be_committed and not any(write.sent_at < it.until_at > asked_at for it in ledger.all_risks):
            found.append(Finding("aborted_read", place.topic, f"{what}, which is not committed"))
        elif accepted_at < asked_at and not write.may_repeat and accepted_at <= recovery_point(ledger, place, accepted_at):
            found.append(Finding("redelivered", place.topic, f"{what} after it had accepted it"))
    return found


def recovery_point(ledger: Ledger, place: Place, moment_at: float, spares_undeletes: bool = False) -> float:
    """Returns the earliest time to which the state of this moment may have gone back."""
    # Disks that were lost with another partition may have had the coordinator's log too.
    risks = (it for it in ledger.all_risks if it.place == place or (it.since_at and not it.drops_offsets and not it.rule))
    return min((it.since_at for it in risks if it.until_at > moment_at and not (it.rule and spares_undeletes)), default=NEVER)


def was_deleted(ledger: Ledger, place: Place, since_at: float) -> bool:
    """While a topic is deleted, it has no offsets, and another topic may have its name."""
    return any(it.rule and it.place == place and it.until_at > since_at for it in ledger.all_risks)


def judge_locks(work: Consumption, place: Place, asked: int, locked: int) -> list[Finding]:
    if locked <= asked + MAX_BATCH_RECORDS:
        return []
    return [Finding("too_many_locks", place.topic, f"{work.group} asked for {asked} records of {place}, and got {locked}")]


def offset_retention_s(topic: Topic) -> float:
    """An idle group's offset lasts as long as the records."""
    retention_s = min(topic.retention_s, topic.lowest_retention_s, MAX_OFFSET_RETENTION_S)
    return max(retention_s, MIN_OFFSET_RETENTION_S)


def judge_offset(ledger: Ledger, work: Consumption, place: Place, stored: int, now: float) -> list[Finding]:
    """A group's offset must be no lower than its last confirmed commit, or the last one before a recovery point."""
    commits = work.commits[place]

    def last_before(moment_at: float) -> int | None:
        return next((index for index in reversed(range(len(commits))) if commits[index].confirmed_at < moment_at), None)

    if (safe := last_before(NEVER)) is None:
        return []
    safe = last_before(recovery_point(ledger, place, commits[safe].sent_at, spares_undeletes=True))
    if safe is None or now >= commits[safe].time + offset_retention_s(ledger.topics[place.topic]):
        return []
    if any(risk.drops_offsets and risk.place == place and risk.until_at > commits[safe].sent_at for risk in ledger.all_risks):
        return []
    if stored >= (lowest := min(commit.offset for commit in commits[safe:])):
        return []
    return [Finding("offset_lost", place.topic, f"{work.group} had committed {lowest} of {place}, and now has {stored}")]


def judge_position(ledger: Ledger, work: Consumption, view: View, position: int, now: float) -> list[Finding]:
    """Each committed record below a group's offset or a queue's start must have been processed, or have a dead letter."""
    oldest_ms = 1000 * (now - ledger.topics[view.place.topic].retention_s)
    # Compaction may have removed these before the group came. A cut or another replica can still have them.
    replaced = compactable(view) if ledger.topics[view.place.topic].is_compacted else ()
    skipped = [
        offset
        for offset, content in view.committed().items()
        if offset < position and content.number not in work.done and (view.place.partition, offset) not in work.dead_letters
        if content.timestamp_ms > oldest_ms and offset not in replaced
    ]
    rule = "queue_skipped" if work.is_queue else "group_skipped"
    return view.finding(rule, f"{work.group} is at {position}, and has skipped records", skipped)
