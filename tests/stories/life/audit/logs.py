"""Reads the cluster's partitions, groups and queues."""

import time
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial

from kafka.record.default_records import DefaultRecordBatch

import wire
from checks import require
from life.audit import complaints
from life.clients import reading
from life.clients.consumers import Consumer
from life.clients.protocol import RETRIABLE, Client
from life.mix import DEAD_LETTERS
from life.oracle import consumers, records, transactions
from life.oracle.facts import Finding, Place, Transaction, View
from life.stage import Stage
from life.waits import Unmet

Views = dict[Place, View]
Positions = list[tuple[consumers.Consumption, Place, int]]


def together[T](jobs: Iterable[Callable[[], T]]) -> list[T]:
    with ThreadPoolExecutor(12) as threads:
        return list(threads.map(lambda job: job(), jobs))


def read_whole(stage: Stage, client: Client, reader: str, place: Place, as_of_at: float, replica: reading.Replica | None) -> View:
    """Reads and judges a partition. Even a read that fails must not skip or change a record."""
    prefix = "" if reader.startswith("node") else f"{reader.split('-')[0]}_"
    is_repeated = False

    def attempt() -> View | None:
        nonlocal is_repeated
        view = reading.read(client, View(reader, place, as_of_at), replica)
        findings = records.judge(stage.ledger, view)
        # The first part of a read can be from before a compaction, and the rest from after it.
        if findings and stage.ledger.topics[place.topic].is_compacted and not is_repeated:
            stage.journal.note(f"reading again after {findings}")
            is_repeated = True
            return None
        stage.journal.report(each._replace(rule=prefix + each.rule) for each in findings)
        if view.obstacle:
            raise Unmet(view.obstacle, place.topic)
        return view

    return stage.waits.until(f"{prefix}unreadable", attempt)


def check_replicas(stage: Stage, as_of_at: float) -> Views:
    """Judges every replica, and returns the leaders' views."""
    ledger, states, jobs = stage.ledger, stage.operator.partitions(), []
    for place in (place for topic in ledger.existing() for place in topic.places):
        if place not in states:
            stage.journal.report([Finding("lost", place.topic, f"{place} does not exist")])
            continue
        for number in sorted(states[place].replicas, key=lambda each: each == states[place].leader):
            node = stage.site.nodes[number]
            replica = reading.Replica(node.bootstrap, node.settings["broker.rack"])
            jobs.append(partial(read_whole, stage, stage.operator.client(), node.name, place, as_of_at, replica))
    views = {view.place: view for view in together(jobs)}

    @cache
    def was_said(text: str) -> bool:
        return any(text in output for output in (*stage.operator.outputs, *stage.site.errors()))

    for view in views.values():
        stage.journal.report(records.judge_losses(ledger, view, was_said))
    check_power_cuts(stage, views)
    if not was_said("may have lost a part"):
        stage.journal.report(records.judge_transactions(ledger, views.values()))
    stage.journal.end_if_broken()
    records.learn(ledger, list(views.values()), time.monotonic(), was_said)
    return views


def check_power_cuts(stage: Stage, views: Views) -> None:
    """From now on, each part of a torn transaction keeps its own outcome."""
    torn: list[Transaction] = []

    def judge() -> list[Finding]:
        findings, torn[:] = transactions.judge_power_cuts(stage.ledger, views.values(), complaints.listing(stage))
        return findings

    if any(risk.is_power_cut for risk in stage.ledger.risks):
        # The leaders search for torn transactions after they have begun to serve.
        stage.waits.until_right(judge)
        stage.journal.end_if_broken()
    stage.ledger.torn += len(torn)
    for transaction in torn:
        transaction.split()


def check_read_by_time(stage: Stage, view: View) -> None:
    """`consume` skips objects by their timestamps. Raises unless it finds exactly the middle third of the records."""
    committed, place = view.committed(), view.place
    if not (times := sorted(it.timestamp_ms for it in committed.values())):
        return
    start, end = times[len(times) // 3], times[2 * len(times) // 3] + 1
    words = ("consume", place.topic, "-p", place.partition, "--from", f"@{start}", "--to", f"@{end}", "--format", "%o ")
    found = [int(it) for it in stage.operator.try_command(*words).stdout.split()]
    if found != (wanted := [offset for offset, it in committed.items() if start <= it.timestamp_ms < end]):
        raise Unmet(f"consume got {len(found)} of {len(wanted)} records of {place} from {start} to {end}", place.topic)


def probe(stage: Stage, has_healthy_brokers: bool) -> None:
    """Reads during a fault. A read may stop, except at records that a healthy leader has on its disk."""

    def look(place: Place) -> None:
        client = stage.operator.client()
        view = reading.read(client, View("the leader", place, time.monotonic()), stall_s=0.4)
        if records.judge(stage.ledger, view):
            view = reading.read(client, View("the leader", place, time.monotonic()), stall_s=0.4)
            stage.journal.report(records.judge(stage.ledger, view))
        if view.obstacle and has_healthy_brokers and not stage.waits.at_most(4, lambda: serves_local_records(client, place)):
            kind = "compacted" if stage.ledger.topics[place.topic].is_compacted else "plain"
            stage.journal.report([Finding("local_unreadable", place.topic, f"{kind} {view.obstacle}")])

    together(partial(look, place) for topic in stage.ledger.writable() for place in topic.sample)


def serves_local_records(client: Client, place: Place) -> bool:
    try:
        start, end = (client.offset(place, which) for which in (wire.EARLIEST_LOCAL, wire.LATEST))
    except RETRIABLE:
        return True
    return start >= end or bool(reading.fetch(client, place, start, is_committed=False)["Records"])


def position(stage: Stage, consumer: Consumer, place: Place) -> int:
    work, client = consumer.consumption, stage.operator.client()
    ask = client.queue_start if work.is_queue else client.committed
    return stage.waits.until("request_fails", lambda: [ask(work.group, place)])[0]


def note_dead_letters(stage: Stage, data: bytes) -> int:
    """Takes one batch, and returns the offset after it."""
    queues = {each.consumption.group.encode(): each.consumption for each in stage.fleet.consumers}
    for letter in (batch := DefaultRecordBatch(data)):
        group, partition, at = (dict(letter.headers)[f"__dlq.errors.{it}"] for it in ("group", "partition", "offset"))
        queues[group].dead_letters.add((int(partition), int(at)))
    return int(batch.next_offset)


def collect_dead_letters(stage: Stage) -> bool:
    client, place = stage.operator.client(), Place(DEAD_LETTERS, 0)
    offset, end = (client.offset(place, which) for which in (wire.EARLIEST, wire.LATEST))
    while offset < end:
        require(data := reading.fetch(client, place, offset)["Records"], f"no records at offset {offset} of {place}")
        for batch in reading.split(data):
            offset = note_dead_letters(stage, batch)
    return True


def read_positions(stage: Stage) -> Positions:
    return [(it.consumption, place, position(stage, it, place)) for it in stage.fleet.consumers for place in it.places]


def check_consumers(stage: Stage, views: Views, positions: Positions) -> None:
    """While producers run, read the positions first. A view must have the values for which compaction has removed others."""
    if stage.mix.has("queues"):
        stage.waits.until("unreadable", lambda: collect_dead_letters(stage))
    for work, place, offset in positions:
        stage.journal.report(consumers.judge_position(stage.ledger, work, views[place], offset, time.time()))
