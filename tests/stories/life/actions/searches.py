"""An operator changes an index or copies a topic, and runs go missing or are damaged."""

import contextlib
import time
from collections.abc import Callable

import wire
from bucket_commands import run_keys
from checks import require
from life.actions.damage import flipped
from life.actions.topics import alter
from life.actions.turn import MACHINES, OBJECTS, STORE, TIME, TOPICS, Turn, action
from life.audit import searches
from life.audit.logs import read_whole
from life.clients import reading
from life.clients.protocol import RETRIABLE
from life.mix import ALL_FIELDS, INDEX, INDEX_SETTING
from life.oracle.facts import Content, Place, Topic, View
from life.oracle.searches import judge_copy
from life.waits import Unmet

COPY_S = 4
# A copy ends with these after it has copied the rest.
INCOMPLETE = ("open transaction", "deleted before")


def read(turn: Turn, topic: Topic) -> list[View]:
    return [read_whole(turn.stage, turn.operator.client(), "node", place, time.monotonic(), None) for place in topic.places]


def search_during_fault(turn: Turn, topic: Topic) -> None:
    """Another fault could take records back between the read and the search. The audit then searches alone."""
    if all(other is turn or not other.claims_any(MACHINES, TOPICS, STORE, OBJECTS) for other in turn.episode):
        searches.check(turn.stage, read(turn, topic), turn.site.bootstrap, 3)


@action(TOPICS, weight=2)
def change_index(turn: Turn) -> None:
    """A topic gets an index of some fields, or loses its index."""
    if topic := turn.topic():
        fields = ",".join(field for field in ALL_FIELDS if turn.chance.random() < 0.5)
        turn.did(topic, detail=fields or "none")
        alter(turn, topic, {INDEX_SETTING: fields or None})
        turn.in_effect.set()
        search_during_fault(turn, topic)
        turn.hold()


def damage_runs(turn: Turn, change: Callable[[bytes], bytes | None]) -> None:
    """No operator restores a run. A restart makes the brokers forget what they have read of it."""
    bucket = turn.site.bucket
    if not turn.waits.at_most(10, lambda: run_keys(bucket.snapshot())):
        return
    objects = bucket.snapshot()
    keys = sorted(run_keys(objects), key=lambda key: objects[key].written)
    chosen = turn.chance.sample(keys, turn.chance.choice((1, len(keys), len(keys))))
    turn.did(detail=f"{len(chosen)} of {len(keys)}")
    for key in chosen:
        bucket.damage(key, change(objects[key].data), is_final=True)
    if not turn.episode_claims(MACHINES, STORE, TIME):
        turn.restart(turn.site.brokers)
    turn.in_effect.set()
    if topic := turn.topic(lambda it: it.is_uploading):
        search_during_fault(turn, topic)
    turn.hold()


@action(OBJECTS, needs=INDEX, weight=2)
def missing_run(turn: Turn) -> None:
    damage_runs(turn, lambda _: None)


@action(OBJECTS, needs=INDEX, weight=2)
def flip_in_run(turn: Turn) -> None:
    damage_runs(turn, lambda data: flipped(turn.chance, data))


@action(TOPICS, MACHINES, weight=2)
def copy_topic(turn: Turn) -> None:
    """A paced copy is killed once or twice, and continued. Compaction of the target would hide a gap."""
    if not (topic := turn.topic(lambda it: not it.is_compacted and it.places == it.sample)):
        return
    before = read(turn, topic)
    end_ms = int(time.time() * 1000)
    present = [content for view in before for content in view.committed().values()]
    keys = sorted({content.key or b"" for content in present})[:: turn.chance.choice((1, 2))]
    selects_keys = bool(keys) and turn.chance.random() < 0.5
    span_ms = end_ms - min((content.timestamp_ms for content in present), default=end_ms)
    target = f"copy-{end_ms}"
    words = ["topics", "copy", topic.name, target, "--to", f"@{end_ms}", "--pace", f"{span_ms // (1000 * COPY_S) + 1}x"]
    words += [f"--key={key.decode()}" for key in keys if selects_keys]
    places = [Place(target, place.partition) for place in topic.places]

    def copied() -> int:
        with contextlib.suppress(AssertionError, *RETRIABLE):
            return sum(turn.operator.client().offset(place, wire.LATEST) for place in places)
        return 0

    def kill_after(count: int) -> None:
        turn.operator.execute(words, ["--bootstrap-server", turn.site.bootstrap], kill_if=lambda: copied() > count)

    def reaches_its_end() -> bool:
        """An interrupted run prints no result, but may have named an omission too."""
        done = turn.operator.try_command(*words)
        is_explained = not done.returncode or any(it in done.stderr for it in INCOMPLETE)
        require(done.stdout and is_explained, f"the copy ends with {done.stderr[-400:]}")
        return True

    def matches(content: Content) -> bool:
        return content.timestamp_ms < end_ms and (not selects_keys or content.key in keys)

    def read_target() -> list[View]:
        views = [reading.read(turn.operator.client(), View("the target", place, 0)) for place in places]
        for view in views:
            if view.obstacle:
                raise Unmet(view.obstacle)
        return views

    turn.did(topic, "keys" * selects_keys)
    for _ in range(turn.chance.randint(1, 2)):
        kill_after(copied())
    turn.hold()
    turn.waits.until("command_fails", reaches_its_end)
    for earlier, copy, later in zip(before, turn.waits.until("unreadable", read_target), read(turn, topic), strict=True):
        turn.stage.journal.report(judge_copy(copy.records.values(), matches, earlier, later))
    with turn.stage.metadata:
        turn.operator.delete(target)
