"""The parts of one running history, and its set-up."""

import threading
import time
from collections.abc import Collection
from pathlib import Path

import access
import wire
from checks import require
from life.clients.fleet import QUEUES, Fleet
from life.clients.payloads import Payloads
from life.clients.worker import Shared, Worker
from life.journal import Journal
from life.mix import DAY, DEAD_LETTERS, DEFAULT_TIERING, EVENTS, IMPORTED, MIN_LAG, Mix
from life.operator import GROUP_RESOURCE, Operator
from life.oracle.facts import NEVER, Topic, Write
from life.oracle.ledger import Ledger
from life.waits import Unmet, Waits
from life.world.clock import Clock
from life.world.node import APP, GUEST
from life.world.site import Site, spawn
from operated import Settings

QUEUE_SETTINGS = {
    "share.auto.offset.reset": "earliest",
    "share.isolation.level": "read_committed",
    "errors.deadletterqueue.topic.name": DEAD_LETTERS,
}


def rules_of(mix: Mix, name: str) -> Topic:
    settings: Settings = mix.topics()[name]
    is_compacted = "cleanup.policy" in settings

    def seconds(setting: str, default_ms: object) -> float:
        return float(str(settings.get(setting, default_ms))) / 1000

    return Topic(
        name,
        partitions=mix.partitions(name),
        retention_s=NEVER if is_compacted else seconds("retention.ms", 1000 * DAY * mix.retention_days),
        is_compacted=is_compacted,
        min_lag_s=seconds("min.compaction.lag.ms", mix.broker_settings().get(MIN_LAG, 0)),
        max_lag_s=seconds("max.compaction.lag.ms", NEVER),
        is_tiered="remote.storage.enable" not in settings,
        is_at_source=name in IMPORTED,
        has_schemas=settings.get("strandline.table.value") == "registry",
        exists=name not in IMPORTED,
    )


class Stage:
    def __init__(self, home: Path, seed: int, mix: Mix, journal: Journal, limit_s: float) -> None:
        self.mix, self.journal, self.site = mix, journal, Site(home, mix, Clock())
        self.ledger = Ledger({name: rules_of(mix, name) for name in mix.topics()})
        self.waits = Waits(self.site, journal, limit_s)
        self.operator = Operator(self.site, self.ledger, journal, self.waits)
        addresses, user = [node.app_address for node in self.site.brokers], APP if mix.has("acls") else None
        self.shared = Shared(seed, mix, self.ledger, journal, Payloads(self.ledger, seed), addresses, user)
        self.metadata = threading.RLock()
        """Held during a change of the metadata, and by an action that could take such a change back."""
        self.guest_topics = {EVENTS}
        """The topics that the ACLs let the guest read."""
        self.in_kept_cut: list[Write] = []
        """If the cluster loses these writes, a kept cut must have them."""

    def set_up(self) -> None:
        site, mix, operator = self.site, self.mix, self.operator
        spawn([*site.brokers, *([site.source] if mix.has("import") else [])])
        self.await_whole()
        for topic in self.ledger.topics.values():
            self.create(topic)
        if mix.has("acls"):
            rights = ("Read Topic *", "Write Topic *", "Create Topic *", "Read Group *", "Write TransactionalId *")
            acls = [access.creation(GUEST, f"Read Topic {EVENTS}"), *(access.creation(APP, each) for each in rights)]
            operator.request(None, "CreateAcls", 3, {"Creations": acls})
        if mix.has("queues"):
            operator.create(DEAD_LETTERS, 1, -1, {"errors.deadletterqueue.group.enable": "true", "retention.ms": 60_000 * DAY})
            for name in QUEUES:
                require(operator.alter(name, QUEUE_SETTINGS, GROUP_RESOURCE), f"cannot configure {name}")
        if mix.has("import"):
            self.start_import(IMPORTED[0])
        self.fleet = Fleet(self.shared, site.source.bootstrap)
        self.fleet.start()
        self.await_clients()
        operator.cut()
        spawn([site.replay] if mix.has("replay") else [])

    def create(self, topic: Topic) -> None:
        replicas, address = (1, self.site.source.bootstrap) if topic.is_at_source else (self.mix.replicas, None)
        self.operator.create(topic.name, topic.partitions, replicas, self.mix.topics()[topic.name], address)

    def add_topic(self, prefix: str, partitions: int, replicas: int) -> Topic:
        """Creates a topic with the default settings, and starts its producer."""
        topics = self.ledger.topics
        topic = Topic(f"{prefix}-{len(topics)}", partitions, DAY * self.mix.retention_days)
        topic.pauses = topics[EVENTS].pauses & {DEFAULT_TIERING}
        with self.metadata:
            self.operator.create(topic.name, partitions, replicas, {})
            # Other threads may be going through the topics.
            self.ledger.topics = {**topics, topic.name: topic}
        self.fleet.start_producer(topic.name)
        return topic

    def start_import(self, name: str) -> None:
        self.operator.command("import", "start", "--from", self.site.source.bootstrap, "--topics", name)
        self.ledger.topics[name].note_creation()

    def is_whole(self) -> bool:
        """Raises unless all nodes are ready and vote, and all replicas are in sync."""
        for node in self.site.brokers:
            for (topic, index), state in wire.partitions(node.bootstrap, 3).items():
                if state.leader < 0 or set(state.isr) != set(state.replicas):
                    raise Unmet(f"{node.name} has {topic}-{index} as {state}", topic if topic in self.ledger.topics else None)
            status, text = node.get("/readyz")
            require(status == 200, f"{node.name} is not ready: {text}")
        request = {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{}]}]}
        quorum = self.operator.client().ask(None, "DescribeQuorum", 2, request)["Topics"][0]["Partitions"][0]
        voters, observers = (sorted(it["ReplicaId"] for it in quorum[kind]) for kind in ("CurrentVoters", "Observers"))
        require(voters == list(self.site.nodes) and not set(observers) & set(voters), f"voters {voters}, observers {observers}")
        return True

    def await_whole(self) -> None:
        self.waits.until("not_whole", self.is_whole)

    def await_clients(self, since_at: float | None = None, workers: Collection[Worker] | None = None) -> None:
        """Waits until these clients, or all, have completed a new round."""
        began_at = since_at or time.monotonic()

        def all_work() -> bool:
            for worker in self.fleet.idle_since(began_at):
                if workers is None or worker in workers:
                    raise Unmet(f"{worker.name}: {worker.last_error}", worker.topic)
            return True

        self.waits.until("client_stalls", all_work)
