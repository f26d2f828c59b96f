"""The source of an import changes its settings and ACLs. Each action has its own topic, which the ledger lacks."""

import contextlib
import json
from collections.abc import Iterator
from typing import Any

import access
import wire
from checks import equal, require
from life.actions.turn import MACHINES, OBJECTS, OVERLAP_S, SOURCE, TOPICS, Turn, action
from life.clients.protocol import Client
from life.mix import COMPACT, DAY
from life.operator import UNKNOWN_TOPIC
from life.oracle.facts import Place
from operated import COLD, Record, Settings, batch_of, decode, numbered

CLAIMS = (SOURCE, TOPICS, MACHINES, OBJECTS, "import_history")
RULE = "import_diverged"


class Original:
    """A topic at the source, with one partition."""

    def __init__(self, turn: Turn, name: str) -> None:
        self.turn, self.name, self.place, self.address = turn, name, Place(name, 0), turn.site.source.bootstrap

    def ask(self, api: str, version: int, **fields: object) -> None:
        self.turn.operator.request(self.address, api, version, fields)

    def alter(self, settings: Settings) -> None:
        configs = [{"Name": name, "Value": str(value)} for name, value in settings.items()]
        self.ask("IncrementalAlterConfigs", 1, Resources=[{**self.resource(), "Configs": configs}])

    def resource(self) -> dict[str, object]:
        return {"ResourceType": wire.TOPIC, "ResourceName": self.name}

    def write(self, records: list[Record]) -> None:
        data = [{"Name": self.name, "PartitionData": [{"Records": batch_of(records)}]}]
        self.ask("Produce", 9, Acks=-1, TimeoutMs=10_000, TopicData=data)

    def start_import(self) -> None:
        acls = ["--acls"] if self.turn.stage.mix.has("acls") else []
        self.turn.operator.command("import", "start", "--from", self.address, "--topics", self.name, *acls)

    def has_same_offset(self, which: int) -> bool:
        """Returns whether the copy has the same start or end."""
        return Client([self.address]).offset(self.place, which) == self.turn.operator.client().offset(self.place, which)

    def await_offset(self, which: int) -> None:
        self.turn.waits.until(RULE, lambda: self.has_same_offset(which))

    def await_setting(self, name: str, value: object) -> None:
        def has_followed() -> bool:
            request = {"Resources": [{**self.resource(), "ConfigurationKeys": [name]}]}
            [result] = self.turn.operator.client().ask(None, "DescribeConfigs", 4, request)["Results"]
            equal(result["Configs"][0]["Value"], str(value), f"{name} of the copy")
            return True

        self.turn.waits.until(RULE, has_followed)

    def delete(self) -> None:
        # Otherwise a round that is in progress could create the copy again.
        self.turn.operator.command("import", "cancel", "--topics", self.name)
        for side in (self.address, None):
            self.turn.operator.request(side, "DeleteTopics", 5, {"TopicNames": [self.name], "TimeoutMs": 10_000}, [UNKNOWN_TOPIC])


@contextlib.contextmanager
def copied(turn: Turn, suffix: str, settings: Settings) -> Iterator[Original]:
    topic = Original(turn, f"app-{turn.chance.randrange(10**6)}-{suffix}")
    turn.did(detail=topic.name)
    turn.operator.create(topic.name, 1, 1, settings, topic.address)
    topic.write(numbered("key"))
    topic.start_import()
    topic.await_offset(wire.LATEST)
    turn.hold()
    yield topic
    topic.delete()


@action(*CLAIMS, needs="import")
def source_keeps_more(turn: Turn) -> None:
    """The source ends its compaction, and raises a retention that is a default here."""
    with copied(turn, "kept", COMPACT) as topic:
        topic.alter({"cleanup.policy": "delete"})
        topic.await_setting("cleanup.policy", "delete")
        turn.operator.alter(topic.name, {"retention.ms": None})
        topic.alter({"retention.ms": 900_000 * DAY})
        topic.await_setting("retention.ms", 900_000 * DAY)


@action(*CLAIMS, needs="import")
def source_purges(turn: Turn) -> None:
    """Kafka Streams deletes the records that it has processed."""
    with copied(turn, "repartition", {"retention.ms": -1}) as topic:
        topic.ask("DeleteRecords", 2, Topics=[{"Name": topic.name, "Partitions": [{"Offset": 10}]}], TimeoutMs=10_000)
        topic.await_offset(wire.EARLIEST)


@action(*CLAIMS, needs="import")
def source_drops_tombstones(turn: Turn) -> None:
    """Tombstones come and go while a copy is cancelled, so it must stop."""

    def is_empty() -> bool:
        with wire.Connection(topic.address) as connection:
            for offset in (0, Client([topic.address]).offset(topic.place, wire.LATEST) - 1):
                error, _, data = wire.fetch(connection, topic.name, offset)
                require(data and not error and not list(decode(data)), f"{topic.name} is not compacted")
        return True

    def has_stopped() -> bool:
        status: Any = json.loads(turn.operator.try_command("import", "status", "--json").stdout or "{}")
        return any((it["topic"], it["state"]) == (topic.name, "stopped") for it in status.get("partitions", []))

    with copied(turn, "state", COMPACT) as topic:
        turn.operator.command("import", "cancel", "--topics", topic.name)
        topic.write([(key, None) for key, _ in numbered("key")])
        topic.alter({**COLD, "delete.retention.ms": 1, "min.compaction.lag.ms": 0, "max.compaction.lag.ms": 1})
        turn.waits.until("work_stalls", is_empty)
        topic.alter({"delete.retention.ms": 30_000 * DAY})
        topic.start_import()
        if turn.chance.random() < 0.5:
            # As after a change of leader, the copy continues beyond the gap with only what the metadata knows.
            turn.did(variant="interrupted")
            turn.waits.at_most(OVERLAP_S, lambda: topic.has_same_offset(wire.LATEST))
            turn.operator.command("import", "cancel", "--topics", topic.name)
            topic.start_import()
        turn.waits.until(RULE, has_stopped)


@action(*CLAIMS, needs="import")
def source_changes_acls(turn: Turn) -> None:
    """A user gets a wide grant and then denials, and loses all after its topic is deleted."""

    def await_same() -> None:
        def is_same() -> bool:
            ours, theirs = (access.stored(it, PrincipalFilter="User:partner") for it in (turn.node.bootstrap, topic.address))
            equal(sorted(map(str, ours)), sorted(map(str, theirs)), "the copied ACLs")
            return True

        turn.waits.until("wrong_access", is_same)

    if not turn.stage.mix.has("acls"):
        return
    with copied(turn, "guarded", {}) as topic:
        for acl in (f"All Topic {topic.name}*", f"-Read Topic {topic.name}.private", f"-Write Topic {topic.name}"):
            topic.ask("CreateAcls", 3, Creations=[access.creation("partner", acl)])
            await_same()
    topic.ask("DeleteAcls", 3, Filters=[{**access.ANY_ACL, "PrincipalFilter": "User:partner"}])
    await_same()
