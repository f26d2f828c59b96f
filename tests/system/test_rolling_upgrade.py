"""A busy cluster of the last release through an upgrade, a rollback, a raised level and a rebuild. Rule: U-2."""

import contextlib
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, KafkaError, KafkaException

import access
import load
import rebuilding
import wire
from broker import free_ports
from bucket_commands import BucketCommands
from checks import wait_until
from client_commands import Commands
from failover import Committed, Source
from flight_topic import FlightTopic
from histories.workload import PARTITIONS, TOPIC, Workload
from operated import EXPECTED_AFTER_LOST_LOGS, SHORT_WAITS, eventually
from releases import last_release, refusal_of, restart_with
from strandline import EXPORTING, binary
from table_services import apache_catalog
from table_topic import TableTopic
from upgraded_features import Compacted, Imported, Jobs, UndoWindow

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600), pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)]

SETTINGS = {
    **dict.fromkeys(SHORT_WAITS),
    **EXPORTING,
    **access.authorizer("ANONYMOUS"),
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "offsets.topic.num.partitions": 3,
    "share.coordinator.state.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "strandline.table.catalog.commit.interval.ms": 3000,
    # Each version sweeps a bucket that has the other's objects.
    "strandline.tier.sweep.interval.ms": 5000,
    "strandline.tier.delete.delay.ms": 10_000,
}


class Users:
    """SCRAM users that may use every topic except `history`."""

    def __init__(self, site):
        self.site, self.names, self.acls = site, [], []
        self.addresses = [f"127.0.0.1:{port}" for port in free_ports(len(site.nodes))]
        for node, address in zip(site.nodes.values(), self.addresses, strict=True):
            node.settings["listeners"] += f",USERS://{address}"

    def login(self, name):
        return {
            "bootstrap.servers": ",".join(self.addresses),
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": "SCRAM-SHA-512",
            "sasl.username": name,
            "sasl.password": access.PASSWORD,
        }

    def add(self):
        """Returns the client settings of a new user."""
        name = f"user-{len(self.names)}"
        acls = [access.creation(name, each) for each in ("All Topic *", "-All Topic history*", "Read Group *")]
        Commands(self.site.bootstrap).run("users set", name, stdin=access.PASSWORD.encode())
        access.create(self.site.bootstrap, acls)
        self.names.append(name)
        self.acls += acls
        return self.login(name)

    def verify(self):
        for node in self.site.nodes.values():
            assert sorted(access.stored(node.bootstrap), key=str) == sorted(self.acls, key=str)
        for name in self.names:
            client = load.producer(None, enable_idempotence=False, **self.login(name))
            errors = [client.list_topics(topic, 60).topics[topic].error for topic in ("orders", "history")]
            assert errors == [None, KafkaError.TOPIC_AUTHORIZATION_FAILED]


class Group:
    """One member that reads `orders` and commits. The group has the name of its protocol."""

    def __init__(self, site, protocol, login):
        self.name, self.seen, self.stopping = protocol, set(), threading.Event()
        self.settings = {"group.id": protocol, "group.protocol": protocol, **login, **load.RECONNECTS_QUICKLY}
        self.committed = Committed(site.cluster, protocol, "orders", 0.3)
        self.committed.start()
        self.reading = ThreadPoolExecutor(1).submit(self.read)

    def read(self):
        # The retry of an automatic commit could overwrite a later one.
        settings = {**self.settings, "auto.offset.reset": "earliest", "enable.auto.commit": False}
        with contextlib.closing(Consumer(settings)) as consumer:
            consumer.subscribe(["orders"])
            while not self.stopping.is_set():
                for record in consumer.consume(1000, 0.3):
                    if record.error():
                        raise KafkaException(record.error())
                    self.seen.add((record.offset(), json.loads(record.value())["n"]))
                with contextlib.suppress(KafkaException):
                    consumer.commit(asynchronous=False)

    def await_commit(self, offset):
        wait_until(lambda: self.reading.done() or self.committed.highest >= offset, f"the group {self.name} to commit", 120)
        assert not self.reading.done(), self.reading.exception()

    def finish(self, count):
        self.await_commit(count)
        self.stopping.set()
        self.reading.result()
        self.committed.verify()
        assert self.seen == set(enumerate(range(count)))


class BusyCluster:
    def __init__(self, site, catalog, old):
        self.site, self.cluster, self.users, self.old = site, site.cluster, Users(site), old
        for node in site.nodes.values():
            node.program = old
        self.history = FlightTopic(site.start().cluster, "history", 3).send(2).make_cold()
        self.table = TableTopic(self.cluster, "orders", catalog)
        site.alter("orders", {"strandline.tier.max.delay.ms": 3000, "local.retention.ms": 3000})
        login = self.users.add()
        self.workload = Workload(self.cluster, with_java=True)
        self.source = Source(self.cluster, "orders", 0.3, lambda number: json.dumps({"n": number}), **login)
        self.source.start()
        self.groups = [Group(site, protocol, login) for protocol in ("classic", "consumer")]
        self.features = []

    def await_progress(self):
        """Adds a user and tiered records, and waits until the clients and the table have advanced."""
        count = self.source.count + 1
        self.users.add()
        self.history.send(0.25).make_cold().replay()
        for feature in self.features:
            feature.advance()
        self.workload.await_progress()
        for group in self.groups:
            group.await_commit(count)
        wait_until(lambda: self.table.table().scan().count() >= count, "new rows in the catalogue", 120, 1)

    def roll(self, program, *numbers):
        for number in numbers or self.site.nodes:
            node = self.site.nodes[number]
            wait_until(lambda node=node: node.get("/may-stop")[0] == 200, f"node {number} to allow its stop", 120)
            restart_with(self.cluster, number, program)
            self.await_progress()
        self.users.verify()

    def finish_load(self):
        self.table.count = self.source.finish()
        for group in self.groups:
            group.finish(self.table.count)
        self.workload.verify(0)
        self.stop_clients()

    def stop_clients(self):
        self.workload.stop()
        self.source.done.set()
        for group in self.groups:
            group.stopping.set()
            group.committed.done.set()

    def verify(self):
        self.users.verify()
        assert self.history.replay() == self.history.acknowledged
        for rows in self.table.readings():
            assert [(row["offset"], row["n"]) for row in rows] == list(enumerate(range(self.table.count)))
        BucketCommands.directory(self.cluster.bucket).expect()

    def contents(self):
        topics = {TOPIC: PARTITIONS, "orders": 1, "output": 1}
        records = [rebuilding.records(self.cluster, *each) for each in topics.items()]
        return records, [self.site.committed(group.name, "orders") for group in self.groups], self.site.cluster_id()

    def rebuild(self):
        """Rebuilds the cluster with this version, and checks that it has everything and that the table continues."""
        before = self.contents()
        rebuilding.await_cut(self.site.nodes[1])
        for node in self.site.nodes.values():
            node.program = binary()
        self.site.rebuild()
        assert self.contents() == before
        self.table.send({"n": self.table.count})
        self.verify()


@pytest.fixture
def busy(operate):
    with apache_catalog() as url:
        busy = BusyCluster(operate(3, {**SETTINGS, "strandline.table.catalog.url": url}), url, last_release())
        yield busy
        busy.stop_clients()
        busy.site.kill()


def higher_levels(site):
    """Returns the highest level of each feature that node 1 supports and that the cluster has not reached."""
    response = site.call("ApiVersions", 4, {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"})
    current = {each["Name"]: each["MaxVersionLevel"] for each in response["FinalizedFeatures"]}
    highest = {each["Name"]: each["MaxVersion"] for each in response["SupportedFeatures"]}
    return {name: level for name, level in highest.items() if level > current.get(name, 0)}


def try_raise(site, name, level):
    """Returns the reason of a refusal."""
    update = {"Feature": name, "MaxVersionLevel": level, "UpgradeType": 1}
    response = site.call("UpdateFeatures", 2, {"timeoutMs": 30_000, "FeatureUpdates": [update]})
    return response["ErrorMessage"] if response["ErrorCode"] else None


def raise_levels(busy):
    """Checks that the old release then refuses each node, and harms none."""
    site = busy.site
    for feature in higher_levels(site).items():
        assert try_raise(site, *feature) is None
    eventually(lambda: not higher_levels(site), "the new levels")
    busy.await_progress()
    for number, node in site.nodes.items():
        site.stop(number)
        reason = refusal_of(node, busy.old)
        assert "is unknown to this version" in reason or "does not support level" in reason
        site.start(number).cluster.await_in_sync()
        wire.elect_preferred_leaders(node.bootstrap)
        busy.await_progress()


def test_a_busy_cluster_upgrades_and_rolls_back(busy, operate):
    site, new = busy.site, binary()
    imported, undo = Imported(site, operate(1).start()), UndoWindow(site)
    busy.features = [Compacted(site), Jobs(site), imported]
    # Each version restores what the other has removed. The first removal stays until after the new level.
    undo.remove()
    undo.remove()
    busy.await_progress()
    for program in (new, busy.old, new):
        busy.roll(program, 1, 2)
        assert "supports levels" in try_raise(site, "strandline.metadata.version", 5)
        busy.roll(program, 3)
        undo.restore_newest()
        undo.remove()
        BucketCommands.directory(busy.cluster.bucket).expect()
    assert busy.cluster.logged("may lack records") == []
    assert higher_levels(site) == {"strandline.metadata.version": 5}
    raise_levels(busy)
    undo.restore_newest()
    undo.restore_newest()
    imported.promote()
    busy.finish_load()
    busy.verify()
    busy.rebuild()
    for feature in busy.features:
        feature.advance()
