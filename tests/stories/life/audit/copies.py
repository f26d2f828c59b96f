"""Reads what follows the cluster or comes from its bucket: the import, the replay broker and rebuilt copies."""

import json
import time
from functools import partial

import wire
from checks import require
from life.audit import searches
from life.audit.logs import Views, read_whole, together
from life.clients import reading
from life.clients.protocol import TOPIC_DENIED, Client, Refused
from life.mix import BRIEF, EVENTS
from life.oracle import records
from life.oracle.facts import Finding, Place, View
from life.stage import Stage
from life.waits import Unmet
from life.world.node import GUEST, Node
from life.world.store import URL

# docs/reference/import.md asks the operator to copy such a topic again.
EXPECTED_STOPS = ("delete.retention.ms", "deleted offsets")


def await_import(stage: Stage) -> None:
    """Waits until each copy has reached the present end of its source."""
    source, ours = Client([stage.site.source.bootstrap]), stage.operator.client()
    ends: dict[Place, int] = {}

    def has_caught_up() -> bool:
        for place in (place for topic in stage.ledger.existing() if topic.is_at_source for place in topic.places):
            if ends.setdefault(place, source.offset(place, wire.LATEST)) > ours.offset(place, wire.LATEST):
                troubles = json.loads(stage.operator.try_command("import", "status", "--json").stdout or "{}").get(
                    "partitions", []
                )
                for each in troubles:
                    if each["state"] == "stopped" and any(text in each["reason"] for text in EXPECTED_STOPS):
                        stage.journal.cause("copied_again", each["topic"], each["reason"])
                        stage.operator.delete(each["topic"])
                raise Unmet(f"{place} lacks records: {troubles}", place.topic)
        return True

    stage.waits.until("import_stalls", has_caught_up)


def check_access(stage: Stage, node: Node) -> None:
    def is_enforced() -> bool:
        for topic in (name for name in (EVENTS, BRIEF) if not stage.ledger.topics[name].pauses):
            try:
                Client([node.app_address], GUEST).offset(Place(topic, 0), wire.LATEST)
            except Refused as error:
                require(error.codes == {TOPIC_DENIED} and topic not in stage.guest_topics, f"{node.name}: {error}")
            else:
                require(topic in stage.guest_topics, f"{node.name} lets the guest use {topic}")
        return True

    if stage.mix.has("acls"):
        stage.waits.until("wrong_access", is_enforced)


def exported(stage: Stage, views: Views) -> list[View]:
    return [view for place, view in views.items() if not stage.ledger.topics[place.topic].pauses]


def check_copy(stage: Stage, node: Node, views: Views) -> list[View]:
    """A cut was taken after the views, so the node must have all their records."""
    check_access(stage, node)
    served = together(
        partial(read_whole, stage, Client([node.bootstrap]), node.name, it.place, it.as_of_at, None)
        for it in exported(stage, views)
    )
    searches.check(stage, served, node.bootstrap, 1)
    return served


def check_replay(stage: Stage, views: Views) -> None:
    replay, cut = stage.site.replay, stage.operator.cut()

    def has_followed() -> bool:
        require((found := replay.metric("strandline_replay_cut") or 0) >= cut, f"the replay broker has cut {found} of {cut}")
        client = Client([replay.bootstrap])
        for view in exported(stage, views):
            start, end = (client.offset(view.place, which) for which in (wire.EARLIEST, wire.LATEST))
            if start < view.start or end < view.end:
                raise Unmet(
                    f"the replay broker has {start}..{end} of {view.place}, not {view.start}..{view.end}", view.place.topic
                )
        return True

    stage.waits.until("replay_stalls", has_followed)
    check_copy(stage, replay, views)
    if replay.path.writes:
        stage.journal.report([Finding("replay_writes", None, f"{replay.path.writes} requests could have changed the bucket")])


def start_copy(stage: Stage, *options: object, node: Node | None = None) -> Node:
    node = node or stage.site.fork()
    stage.operator.command("rebuild", "--from", URL, "--as-copy", *options, on=node)
    node.spawn()
    stage.waits.until("copy_unreadable", node.ready)
    return node


def check_drill(stage: Stage, views: Views) -> None:
    stage.operator.cut()
    node = start_copy(stage)
    report = stage.operator.outputs[-1]
    torn = records.judge_transactions(stage.ledger, check_copy(stage, node, views))
    if "may have lost a part" not in report:
        stage.journal.report(each._replace(rule="copy_torn") for each in torn)
    node.kill()


def use_kept_cuts(stage: Stage) -> None:
    """Looks for the lost records in the kept cuts, and then purges these, as their alert asks."""
    now, topics = time.time(), stage.ledger.topics
    wanted = {it for it in stage.in_kept_cut if it.is_lost and it.time + topics[it.place.topic].retention_s > now}
    stage.in_kept_cut.clear()
    for kept in stage.operator.query("cut", "--list"):
        if wanted:
            node = start_copy(stage, "--cut", kept["number"])
            check_access(stage, node)
            for place in {write.place for write in wanted}:
                found = reading.read(Client([node.bootstrap]), View(node.name, place, 0), stall_s=10).records.values()
                wanted -= {stage.ledger.writes.get(content.number) for content in found}
            node.kill()
        stage.operator.command("cut", "--purge", kept["number"])
    stage.journal.report(Finding("kept_cut_lacks", it.place.topic, f"{len(wanted)} records are in no kept cut") for it in wanted)
