"""Freezes a sample: runs a release's binary, uses each of its stored features, stops it, and packs its disk. Needs root.

The sample's folder is named after the binary's version. When a release stores something new, add a step to `Author` for it.
"""

import argparse
import base64
import hashlib
import json
import os
import subprocess
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from confluent_kafka import Consumer, TopicPartition

import access
import logfile
import messages
import quota_requests
import rebuilding
import sample_state
import wire
from broker import inherited
from checks import equal, require
from iceberg_catalog import IcebergCatalog
from operated import COLD, COMPACTED, DAY_MS, LIMIT_S, LOCAL, WARM, Operated, Settings, eventually, succeeded
from sample_cluster import ARCHIVE, BUCKET_URL, EXPECTED, SAMPLES, SampleCluster, new_disk, own_network, write_settings
from sample_state import TRANSACTIONAL_ID, UNDECIDED, USERS, Json, Release, Writer, ask
from share_group import ShareGroup
from share_queue import Queue
from share_session import ACCEPT, REJECT, RELEASE, Ack
from strandline import DEFAULTS

CENTURY_MS = 36_500 * DAY_MS
# Nothing in a sample may expire, however late a test opens it.
NO_EXPIRY = {
    "log.retention.ms": -1,
    "log.cleaner.delete.retention.ms": CENTURY_MS,
    "offsets.retention.minutes": CENTURY_MS // 60_000,
}
SMALL = {"offsets.topic.num.partitions": 2, "transaction.state.log.num.partitions": 2, "log.cleaner.backoff.ms": 500}
CLEANED = {**COMPACTED, "segment.ms": 200, "min.cleanable.dirty.ratio": 0.01}
TABLE = {**WARM, "strandline.table.format": "parquet", "strandline.table.value": "json"}


def version_of(program: str) -> str:
    return subprocess.check_output([program, "--version"], env=inherited(), text=True).split()[1]


def node_settings(release: Release, number: int, secret: str | None) -> Settings:
    listeners = [f"PLAINTEXT://127.0.0.1:{9090 + number}"]
    settings: dict[str, object] = {
        "node.id": number,
        "broker.rack": f"rack-{number}",
        "strandline.http.listener": f"127.0.0.1:{9640 + number}",
        "strandline.store.url": BUCKET_URL,
        "auto.create.topics.enable": "false",
        **DEFAULTS,
        **NO_EXPIRY,
        **SMALL,
    }
    if release.has_clusters:
        listeners.append(f"CONTROLLER://127.0.0.1:{9190 + number}")
        settings["process.roles"] = "broker,controller"
        settings["controller.quorum.voters"] = ",".join(f"{voter}@127.0.0.1:{9190 + voter}" for voter in (1, 2, 3))
    if release.has_level_1:
        listeners.append(f"SASL_PLAINTEXT://127.0.0.1:{9290 + number}")
        settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"
        settings["sasl.enabled.mechanisms"] = ",".join(USERS.values())
        settings["strandline.recovery.interval.ms"] = 1000
        settings |= access.authorizer("ANONYMOUS")
    if release.has_level_2:
        settings["strandline.undo.window.ms"] = CENTURY_MS
        settings["share.coordinator.state.topic.num.partitions"] = 1
    if secret:
        settings["strandline.recovery.secret"] = secret
    return settings | {"listeners": ",".join(listeners)}


class Author:
    """Uses the features of a running release, and notes what it must serve."""

    def __init__(self, site: SampleCluster, release: Release, catalog: IcebergCatalog) -> None:
        self.site = site
        self.release = release
        self.catalog = catalog
        self.count = 0
        self.written: dict[str, list[str]] = {}
        """The records that a consumer must get, by partition."""
        self.writer = self.new_writer()
        self.undone: Json = {"topics": {}, "logs": {}, "offsets": {}}
        self.deliveries: Json = {}

    def use_features(self, has_snapshot: bool) -> None:
        steps = [self.metadata_snapshot] if has_snapshot else []
        if self.release.has_level_1:
            steps.append(self.drain)
        steps += [self.tiers, self.codecs, self.compaction, self.trims, self.deletion]
        steps += [self.transactions, self.classic_groups, self.settings]
        if self.release.has_clusters:
            steps.append(self.reassignment)
        if self.release.has_level_1:
            steps += [self.consumer_group, self.security, self.tables]
        if self.release.has_level_2:
            steps += [self.compaction_in_bucket, self.recompression, self.queue, self.undo_window, self.imports]
        if self.release.has_level_3:
            steps += [self.rewind, self.undo_of_compaction, self.replication_through_bucket, self.compacted_table]
        for step in steps:
            print(step.__name__, flush=True)
            step()

    # Tools

    def command(self, *words: str) -> None:
        line = [str(self.site.nodes[1].program), *words, "--bootstrap-server", self.site.bootstrap]
        succeeded(subprocess.run(line, env=inherited(), text=True, capture_output=True, timeout=3 * LIMIT_S))

    def create(self, topic: str, settings: Settings | None = None, partitions: int = 1) -> None:
        configs = {name: str(value) for name, value in (settings or {}).items()}
        code, message = wire.create_topic(self.site.bootstrap, topic, partitions, configs)
        require(not code, f"cannot create {topic}: {message}")
        self.site.await_whole()
        self.site.offset(topic, wire.LATEST)

    def new_writer(self, settings: Settings | None = None) -> Writer:
        writer = Writer(self.site.bootstrap, settings)
        writer.written = self.written
        return writer

    def write(self, topic: str, index: int = 0, writer: Writer | None = None, count: int = 3, age_ms: int = 0) -> None:
        """Writes one batch of records with new keys."""
        writer = writer or self.writer
        writer.producer.list_topics(topic, LIMIT_S)
        for _ in range(count):
            self.count += 1
            value = json.dumps({"id": self.count, "city": "Oslo", "price": self.count / 4}).encode()
            writer.send(topic, index, b"key-%d" % self.count, value, timestamp=int(time.time() * 1000) - age_ms + self.count % 3)
        writer.flush()

    def forget(self, topic: str) -> None:
        del self.written[f"{topic}-0"]

    def commit(self, group: str, topic: str, offset: int) -> None:
        partition = {"CommittedOffset": offset, "CommittedMetadata": f"by {group}"}
        request = {"GroupId": group, "Topics": [{"Name": topic, "Partitions": [partition]}]}
        response = ShareGroup(self.site, group).ask("OffsetCommit", 8, request)
        equal(response["Topics"][0]["Partitions"][0]["ErrorCode"], 0, f"the error of a commit of {group}")

    def join_and_commit(self, group: str, protocol: str) -> None:
        settings = {"group.id": group, "group.protocol": protocol, "auto.offset.reset": "earliest", "enable.auto.commit": False}
        member = Consumer({"bootstrap.servers": self.site.bootstrap, **settings})
        member.subscribe(["cold"])
        record = eventually(lambda: member.poll(1), f"a record for {group}")
        member.commit(message=record, asynchronous=False)
        member.close()

    def compact(self, topic: str, settings: Settings) -> None:
        """Leaves a topic with gaps, a tombstone and a key that is not compacted yet."""
        self.create(topic, {**CLEANED, **settings})
        for key, value in (
            (b"changed", b"old"),
            (b"kept", b"only"),
            (b"deleted", b"old"),
            (b"changed", b"new"),
            (b"deleted", None),
        ):
            self.writer.send(topic, 0, key, value)
        self.writer.flush()

        def is_compacted() -> bool:
            self.writer.send(topic, 0, b"roll", b"%d" % time.time_ns())
            self.writer.flush()
            [records] = sample_state.consume(self.site.bootstrap, [(topic, 0)], "read_committed").values()
            return all(record.value() != b"old" for record in records)

        eventually(is_compacted, f"the compaction of {topic}")
        newest = {line.split()[2]: line for line in self.written[f"{topic}-0"]}
        self.written[f"{topic}-0"] = [line for line in self.written[f"{topic}-0"] if line in newest.values()]

    # Every release

    def metadata_snapshot(self) -> None:
        """A node writes a snapshot after 5,000 entries. The later steps are only in its log."""
        for topic in ("early", "removed"):
            self.site.create(topic, WARM, [1])
        self.write("early")
        self.site.delete("removed")
        if self.release.has_level_2:
            self.command("undelete", "removed", "--purge")
        with wire.Connection(self.site.bootstrap, timeout=LIMIT_S) as connection:
            for number in range(5000):
                setting = {"Name": "index.interval.bytes", "Value": str(4096 + number % 2)}
                resource = {"ResourceType": wire.TOPIC, "ResourceName": "early", "Configs": [setting]}
                response = messages.call(connection, "IncrementalAlterConfigs", 1, {"Resources": [resource]})
                equal(messages.errors(response), set(), "the errors of a change")
        folders = [self.site.disk(number, "metadata/snapshots") for number in self.site.nodes]
        eventually(lambda: all(any(folder.glob("*.snapshot")) for folder in folders), "the snapshots of the metadata")

    def tiers(self) -> None:
        self.create("cold", COLD)
        for _ in range(3):
            self.write("cold")
            self.site.await_cold("cold")
        self.create("both-tiers", COLD)
        self.write("both-tiers")
        self.site.await_cold("both-tiers")
        self.site.alter("both-tiers", dict.fromkeys(COLD))
        self.write("both-tiers")
        self.create("local", LOCAL)
        self.write("local")
        self.create("defaults", partitions=2)
        ask(
            self.site.bootstrap,
            "CreatePartitions",
            3,
            {"Topics": [{"Name": "defaults", "Count": 3, "Assignments": None}], "TimeoutMs": 30_000},
        )
        self.site.await_whole()
        # The third partition stays empty.
        self.write("defaults", 0)
        self.write("defaults", 1)

    def codecs(self) -> None:
        self.create("codecs-cold", COLD)
        self.create("codecs-local", {**LOCAL, "message.timestamp.type": "LogAppendTime"})
        for codec in logfile.CODEC_NAMES:
            writer = self.new_writer({"compression.type": codec, "linger.ms": 100})
            for topic in ("codecs-cold", "codecs-local"):
                headers = [("codec", codec.encode()), ("twice", b"\x00\xff"), ("twice", None)]
                writer.send(topic, 0, None, codec.encode() + b"." * 100, headers=headers)
                writer.send(topic, 0, b"", None)
            writer.flush()
        equal(logfile.codecs(self.site.leader("codecs-local"), "codecs-local"), set(logfile.CODEC_NAMES), "the stored codecs")
        self.site.await_cold("codecs-cold")

    def compaction(self) -> None:
        # The default decides whether the first one is tiered.
        self.create("compacted-default", COMPACTED)
        self.write("compacted-default")
        self.compact("compacted-local", LOCAL)

    def trims(self) -> None:
        for topic, settings in (("trimmed-cold", COLD), ("trimmed-local", LOCAL)):
            self.create(topic, settings)
            self.write(topic, count=5)
            if settings is COLD:
                self.site.await_cold(topic)
            equal(self.site.delete_records(topic, 2), set(), "the errors of DeleteRecords")
            del self.written[f"{topic}-0"][:2]

    def deletion(self) -> None:
        """Leaves the remains of a deleted topic beside a new one with its name."""
        self.create("recreated", COLD)
        self.write("recreated")
        self.site.await_cold("recreated")
        self.site.delete("recreated")
        self.forget("recreated")
        if self.release.has_level_2:
            self.command("undelete", "recreated", "--purge")
        self.create("recreated", WARM)
        self.writer = self.new_writer()
        self.write("recreated", count=1)

    def transactions(self) -> None:
        topics = {"payments-cold": COLD, "payments": {}}
        for topic, settings in topics.items():
            self.create(topic, settings)
        writer = Writer(self.site.bootstrap, {"transactional.id": TRANSACTIONAL_ID})
        writer.producer.init_transactions(LIMIT_S)
        group = Consumer({"bootstrap.servers": self.site.bootstrap, "group.id": "transactional"})
        for offset, is_committed in enumerate((True, False, True, False), 1):
            writer.written = self.written if is_committed else {}
            writer.producer.begin_transaction()
            for topic in topics:
                self.write(topic, writer=writer, count=2)
            writer.producer.send_offsets_to_transaction(
                [TopicPartition("cold", 0, offset)], group.consumer_group_metadata(), LIMIT_S
            )
            (writer.producer.commit_transaction if is_committed else writer.producer.abort_transaction)(LIMIT_S)
        group.close()
        eventually(lambda: self.site.committed("transactional", "cold") == 3, "the offset of the last commit")
        eventually(lambda: self.site.offset("payments-cold", wire.LATEST) == 12, "the last marker")
        self.site.await_cold("payments-cold")

    def classic_groups(self) -> None:
        self.join_and_commit("classic", "classic")
        self.commit("without-members", "both-tiers", 4)
        self.commit("without-members", "local", 2)

    def settings(self) -> None:
        self.site.alter("defaults", {"max.message.bytes": 500_000, "retention.bytes": 1 << 40})
        self.site.alter(None, {"message.max.bytes": 2_000_000})
        equal(wire.set_config(self.site.nodes[1].bootstrap, wire.BROKER, "1", "log.index.interval.bytes", 2048), 0, "the error")

    def open_transaction(self) -> None:
        self.create(UNDECIDED)
        self.write(UNDECIDED)
        writer = Writer(self.site.bootstrap, {"transactional.id": TRANSACTIONAL_ID, "transaction.timeout.ms": 900_000})
        writer.producer.init_transactions(LIMIT_S)
        writer.producer.begin_transaction()
        self.write(UNDECIDED, writer=writer)

    def after_restart(self) -> None:
        """Adds records with later leader epochs."""
        for topic in ("cold", "both-tiers", "local", "compacted-default", "payments-cold"):
            self.write(topic)
        self.site.await_cold("cold")
        self.commit("without-members", "local", 5)
        if self.release.has_level_1:
            self.add_rows("sales")

    # From 0.2.0

    def reassignment(self) -> None:
        self.site.create("moved", WARM, [1])
        self.write("moved")
        self.site.assign("moved", [3, 2, 1])
        self.write("moved")

    # From level 1

    def drain(self) -> None:
        """Runs before any topic needs all three brokers."""
        self.command("drain", "3")
        self.command("undrain", "3")
        self.command("balance")

    def consumer_group(self) -> None:
        ShareGroup(self.site, "consumer").configure({"consumer.session.timeout.ms": 50_000})
        self.join_and_commit("consumer", "consumer")

    def security(self) -> None:
        address = self.site.bootstrap
        for user, mechanism in USERS.items():
            digest = mechanism.removeprefix("SCRAM-").replace("-", "")
            salt = base64.b64encode(os.urandom(18))
            credential = {
                "Name": user,
                "Mechanism": {"SHA256": 1, "SHA512": 2}[digest],
                "Iterations": 4096,
                "Salt": salt,
                "SaltedPassword": hashlib.pbkdf2_hmac(digest, access.PASSWORD.encode(), salt, 4096),
            }
            ask(address, "AlterUserScramCredentials", 0, {"Upsertions": [credential]})
        access.grant(address, "alice", "Read Topic co*", "-All Topic codecs-cold", "Read Group classic", "Describe Cluster")
        access.grant(address, "bob", "Write Topic payments", "Write TransactionalId pay*", host="127.0.0.1")
        access.grant(address, "revoked", "Read Topic *")
        access.revoke(address, "revoked")
        quota_requests.set_quotas(address, [("user", "alice")], consumer_byte_rate=5e6, request_percentage=150.5)
        quota_requests.set_quotas(address, [("user", "bob"), ("client-id", None)], producer_byte_rate=7e6)
        quota_requests.set_quotas(address, [("ip", "192.0.2.1")], connection_creation_rate=10)

    def add_rows(self, topic: str) -> None:
        self.write(topic)
        self.await_rows(topic)

    def await_rows(self, topic: str) -> None:
        names = [topic, "kafka.sales"] if topic == "sales" else [topic]
        count = len(self.written[f"{topic}-0"])

        def has_rows() -> bool:
            found = sample_state.tables(self.site, self.catalog)
            return all(len(found[name]) == count for name in names)

        eventually(has_rows, f"the rows of {topic}")

    def tables(self) -> None:
        declared = {"strandline.table.columns": "price decimal(12,2), at timestamp"} if self.release.has_level_2 else {}
        self.create("sales", {**TABLE, **declared, "strandline.table.iceberg.enable": "true"})
        self.add_rows("sales")
        self.writer.send("sales", 0, b"new-field", b'{"at": "2026-03-01T12:00:00.123456789Z", "tags": ["a"]}')
        self.writer.send("sales", 0, b"misfit", b"not JSON", headers=[("via", b"web")])
        self.writer.flush()
        self.await_rows("sales")

    # From level 2

    def compaction_in_bucket(self) -> None:
        self.compact("compacted-cold", {**COLD, "remote.storage.enable": "true", "max.compaction.lag.ms": 1000})
        self.site.await_cold("compacted-cold")

    def recompression(self) -> None:
        self.create("recompressed", {**COLD, "strandline.cold.compression": "zstd"})
        self.write("recompressed", count=10)
        self.site.await_cold("recompressed")
        with wire.Connection(self.site.leader("recompressed").bootstrap) as connection:
            data = eventually(lambda: wire.fetch(connection, "recompressed")[2], "records from the bucket")
        require("zstd" in {codec for _, _, codec, _ in logfile.batches_in(data)}, "the upload has not recompressed the records")

    def queue(self) -> None:
        self.create("jobs", WARM)
        self.create("dlq.jobs", {"errors.deadletterqueue.group.enable": "true"})
        queue = Queue(self.site, "jobs").subscribe({"errors.deadletterqueue.topic.name": "dlq.jobs"})
        self.write("jobs", count=6)
        session = queue.session()
        session.take(6)
        outcomes = [ACCEPT, ACCEPT, RELEASE, ACCEPT, REJECT, RELEASE]
        equal(session.close(Ack(0, 5, outcomes)), 0, "the error of the acknowledgement")
        letters = eventually(
            lambda: sample_state.consume(self.site.bootstrap, [("dlq.jobs", 0)], "read_committed")["dlq.jobs-0"], "a dead letter"
        )
        self.written["dlq.jobs-0"] = list(map(sample_state.line_of, letters))
        self.deliveries["jobs"] = {str(offset): 2 for offset, outcome in enumerate(outcomes) if outcome == RELEASE}

    def note_for_undo(self, topic: str) -> None:
        about = {topic: sample_state.topics(self.site.bootstrap)[topic]}
        self.undone["topics"] |= about
        self.undone["logs"] |= sample_state.logs(self.site.bootstrap, about)
        equal(self.undone["logs"][f"{topic}-0"]["records"], self.written[f"{topic}-0"], f"the records of {topic}")

    def undo_window(self) -> None:
        for topic in ("deleted", "lowered"):
            self.create(topic, {**COLD, "retention.ms": CENTURY_MS})
            self.write(topic, age_ms=2 * DAY_MS)
            self.site.await_cold(topic)
        self.site.alter("deleted", dict.fromkeys(COLD))
        self.write("deleted")
        self.create("deleted-compacted", {**COMPACTED, **LOCAL})
        self.write("deleted-compacted")
        if self.release.has_level_3:
            self.commit("without-members", "deleted", 4)
            self.undone["offsets"]["without-members"] = {"deleted": 4}
        rebuilding.await_cut(self.site.nodes[1])
        for topic in ("deleted", "deleted-compacted", "lowered"):
            self.note_for_undo(topic)
            self.forget(topic)
        self.site.delete("deleted")
        self.site.delete("deleted-compacted")
        self.site.alter("lowered", {"retention.ms": 1000})
        eventually(lambda: self.site.offset("lowered", wire.EARLIEST) == 3, "the lowered retention")

    def imports(self) -> None:
        """Leaves a promoted copy, and one whose source is gone."""
        with Operated(1, {"log.retention.ms": -1}) as source:
            source.nodes[1].program = self.site.nodes[1].program
            source.start()
            writer = self.new_writer({"bootstrap.servers": source.bootstrap})
            for topic in ("promoted", "importing"):
                source.create(topic)
                self.write(topic, writer=writer)
                source.commit(f"reader-of-{topic}", topic, 2)
                self.command("import", "start", "--from", source.bootstrap, "--topics", topic)
                self.await_copy(topic)
                if topic == "promoted":
                    self.command("import", "promote")
                    self.write(topic)

    def await_copy(self, topic: str) -> None:
        eventually(lambda: self.site.offset(topic, wire.LATEST) == 3, f"the copy of {topic}")
        eventually(lambda: self.site.committed(f"reader-of-{topic}", topic) == 2, "the copied offset")

    # From level 3

    def rewind(self) -> None:
        self.create("undeleted")
        self.write("undeleted")
        self.commit("without-members", "undeleted", 2)
        self.site.delete("undeleted")
        self.command("undelete", "undeleted", "--restore")
        self.writer = self.new_writer()
        self.write("undeleted")

    def undo_of_compaction(self) -> None:
        self.create("turned-compact", {**COLD, "cleanup.policy": "delete"})
        for value in (b"old", b"new"):
            self.writer.send("turned-compact", 0, b"key", value)
        self.writer.flush()
        self.site.await_cold("turned-compact")
        self.note_for_undo("turned-compact")
        self.site.alter("turned-compact", COMPACTED)
        del self.written["turned-compact-0"][0]

    def replication_through_bucket(self) -> None:
        self.create("through-bucket", {"strandline.replication.path": "bucket"})
        self.write("through-bucket")

    def compacted_table(self) -> None:
        self.create("customers", {**TABLE, **COMPACTED})
        self.add_rows("customers")

    # The result

    def expected(self) -> Json:
        """Returns what the release serves, after checking it against what was written."""
        state = sample_state.state(self.site, self.release)
        for name, log in state["logs"].items():
            equal(log["records"], self.written.get(name, []), f"the records of {name}")
        require(self.written.keys() <= state["logs"].keys(), "a partition with records is missing")
        tables = sample_state.tables(self.site, self.catalog)
        return {"state": state, "tables": tables, "deliveries": self.deliveries, "undone": self.undone}


def restart(site: SampleCluster, program: str) -> None:
    """Restarts one node at a time."""
    for number, node in site.nodes.items():
        site.stop(number)
        node.program = program
        site.start(number).await_whole()


def freeze(program: str, upgrade: str | None, secret: str | None) -> Path:
    version = version_of(program)
    release = Release.parse(version)
    folder = SAMPLES / (f"{version_of(upgrade)}-from-{version}" if upgrade else version)
    require(not folder.exists(), f"{folder} exists, and a sample never changes")
    with own_network(), new_disk(folder / ARCHIVE) as disk, IcebergCatalog() as catalog:
        (disk / "bucket").mkdir()
        for number in (1, 2, 3) if release.has_clusters else (1,):
            write_settings(disk / f"node-{number}", node_settings(release, number, secret))
        with SampleCluster(disk, catalog.settings() if release.has_level_1 else {}) as site:
            for node in site.nodes.values():
                node.program = program
            try:
                author = Author(site.start(), release, catalog)
                author.use_features(has_snapshot=upgrade is None)
                restart(site, upgrade or program)
                author.after_restart()
                author.open_transaction()
                expected = author.expected()
                if release.has_level_1:
                    rebuilding.await_cut(site.nodes[1])
                site.stop_all()
            finally:
                print("The nodes' warnings:", *site.cluster.complaints(), sep="\n")
        sample_state.save_catalog(catalog, disk)
    (folder / EXPECTED).write_text(json.dumps({"release": version, **expected}, indent=1, sort_keys=True) + "\n")
    return folder


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath, help="the release that creates the cluster")
    parser.add_argument("--upgrade-to", type=os.path.abspath, metavar="BINARY", help="a later release. No level is raised")
    parser.add_argument("--secret", help="encrypts the metadata in the cuts")
    options = parser.parse_args()
    print(f"wrote {freeze(options.binary, options.upgrade_to, options.secret)}")


if __name__ == "__main__":
    main()
