"""The audit after an action, the days that follow it, and the audit at the end of a history."""

import contextlib
import time
from functools import partial

import wire
from life.audit import complaints, copies, logs, searches, stored, tables
from life.audit.logs import Views
from life.clients import fleet, librdkafka, reading
from life.clients.protocol import RETRIABLE
from life.mix import CHANGES, DAY, HOUR, INDEX, ROWS
from life.oracle import records
from life.oracle.facts import NEVER, Finding, Place, View
from life.stage import Stage
from life.waits import Unmet

# Less than a day, after which brokers forget a producer, and an import fears for its tombstones.
LEAP_S = 22 * HOUR
UPLOADS_S = 15
# A quiet partition waits a day for its upload, and a day for its run.
INDEXED_AFTER_S = 3 * DAY
SWEEP_DAYS, MAX_EXTRA_DAYS = 7, 12


def audit(stage: Stage) -> Views:
    """Waits until the cluster works without help, and judges all that it serves."""
    stage.await_whole()
    stage.await_clients()
    as_of_at = time.monotonic()
    copies.await_import(stage)
    tiered = stage.waits.until("request_fails", lambda: [tiered_ends(stage)])[0]
    positions = logs.read_positions(stage)
    views = logs.check_replicas(stage, as_of_at)
    for place, end in tiered.items():
        for write in stage.ledger.below(place, end):
            write.is_tiered = True
        if place.topic in (ROWS, CHANGES):
            tables.check_table(stage, views[place], end)
    logs.check_consumers(stage, views, positions)
    searches.check(stage, views.values(), stage.site.bootstrap, 3 if stage.mix.has(INDEX) else 1)
    # The searches have shown the leaders which runs are missing.
    searches.await_runs(stage, views.values(), INDEXED_AFTER_S)
    for node in stage.site.brokers:
        copies.check_access(stage, node)
    if stage.mix.has("replay"):
        copies.check_replay(stage, views)
    stage.journal.report(Finding("panic", None, line) for line in stage.site.logged("panicked"))
    stage.journal.report(Finding("halted", None, line) for line in stage.site.logged("breaks an invariant"))
    complaints.check_repairs(stage)
    stage.journal.note("audited " + ", ".join(f"{it.place} {it.start}..{it.end}" for it in views.values()))
    stage.journal.end_if_broken()
    return views


def tiered_ends(stage: Stage) -> dict[Place, int]:
    client, topics = stage.operator.client(), stage.ledger.existing()
    return {it: client.offset(it, wire.LATEST_TIERED) + 1 for topic in topics if topic.is_uploading for it in topic.places}


def pass_day(stage: Stage) -> None:
    stage.site.clock.leap(LEAP_S)
    leapt_at = time.monotonic()
    stage.operator.cut()
    stage.await_clients(leapt_at, stage.fleet.steady.values())


def pass_day_with_uploads(stage: Stage) -> None:
    """With many partitions, a round of uploads takes longer than such a day. That must not delay the erasure of values."""
    client = stage.operator.client()
    erasing = [
        place for topic in stage.ledger.existing() if topic.is_uploading and topic.max_lag_s < NEVER for place in topic.places
    ]
    ends = {}
    with contextlib.suppress(AssertionError, *RETRIABLE):
        ends = {it: reading.fetch(client, it, client.offset(it, wire.LATEST))["LastStableOffset"] for it in erasing}
    pass_day(stage)
    for _ in stage.waits.attempts(UPLOADS_S, leap_s=0):
        with contextlib.suppress(AssertionError, *RETRIABLE):
            if all(client.offset(place, wire.LATEST_TIERED) + 1 >= end for place, end in ends.items()):
                return


def sweeps(stage: Stage) -> float:
    return float(sum(node.metric("strandline_sweeps_total") or 0 for node in stage.site.brokers))


def age(stage: Stage, views: Views) -> None:
    """Lets days pass until the brokers have uploaded, compacted and swept what the views have."""
    swept, due = sweeps(stage), time.time() + SWEEP_DAYS * DAY

    def is_done() -> bool:
        client, tiered = stage.operator.client(), tiered_ends(stage)
        for place, before in views.items():
            topic = stage.ledger.topics[place.topic]
            stable = reading.fetch(client, place, client.offset(place, wire.LATEST))["LastStableOffset"]
            if stable < before.end:
                raise Unmet(f"a transaction stays open at {stable} of {place}", place.topic)
            if place in tiered and max(tiered[place], client.offset(place, wire.EARLIEST)) < before.end:
                raise Unmet(f"{place} is uploaded up to {tiered[place]}, not {before.end}", place.topic)
            # A quiet topic may never reach min.cleanable.dirty.ratio, nor one that keeps the records of a burst.
            gets_dirty = not stage.mix.has("quiet_topics") and not topic.has_large_records
            must_compact = topic.max_lag_s < NEVER or (topic.is_compacted and gets_dirty)
            if must_compact and not topic.pauses and (old := records.superseded(before)):
                if old <= reading.read(client, View("the leader", place, 0)).records.keys():
                    raise Unmet(f"{place} is not compacted", place.topic)
        if (count := sweeps(stage) - swept) < len(tiered):
            raise Unmet(f"{count} sweeps of {len(tiered)} partitions")
        return True

    while time.time() < due + MAX_EXTRA_DAYS * DAY:
        if stage.mix.has("many_partitions"):
            pass_day_with_uploads(stage)
        else:
            pass_day(stage)
        copies.await_import(stage)
        try:
            if time.time() > due and is_done():
                return
        except (Unmet, *RETRIABLE) as why:
            stage.journal.note(f"another day: {why}")
    stage.waits.until("work_stalls", is_done)


def audit_twice(stage: Stage) -> None:
    age(stage, audit(stage))
    audit(stage)
    copies.use_kept_cuts(stage)
    stored.check_bucket(stage)
    stage.journal.end_if_broken()


def conclude(stage: Stage) -> int:
    """Stops the producers, lets the consumers catch up, and replays everything. Returns the number of replayed records."""
    fleet.stop(stage.fleet.producers)
    stage.shared.catching_up.set()
    # The transactions that were left open time out.
    stage.site.clock.leap(HOUR)
    stage.operator.cut()
    views = audit(stage)

    def have_caught_up() -> bool:
        for consumer in stage.fleet.consumers:
            for place in consumer.places:
                last = max(views[place].committed().items(), default=None)
                if (
                    last
                    and last[1].number not in consumer.consumption.done
                    and (at := logs.position(stage, consumer, place)) <= last[0]
                ):
                    raise Unmet(f"{consumer.name} is at {at} of {last[0]} in {place}: {consumer.last_error}", place.topic)
        return True

    def replay_exactly(place: Place) -> list[int]:
        # Retention and compaction continue, so the two reads may have to be repeated.
        view = logs.read_whole(stage, stage.operator.client(), "node", place, views[place].as_of_at, None)
        found = librdkafka.replay(stage.shared, place, 10)
        if view.stable_end < view.end or found != list(view.committed().items()):
            raise Unmet(f"librdkafka got {len(found)} of {len(view.committed())} records of {place}", place.topic)
        logs.check_read_by_time(stage, view)
        return [len(found)]

    stage.waits.until("client_stalls", have_caught_up)
    logs.check_consumers(stage, views, logs.read_positions(stage))
    sample = [place for topic in stage.ledger.existing() for place in topic.sample]
    counts = logs.together(partial(stage.waits.until, "inexact_replay", partial(replay_exactly, place)) for place in sample)
    copies.check_drill(stage, views)
    stored.check_verify(stage)
    complaints.check_repairs(stage)
    return sum(count for [count] in counts)
