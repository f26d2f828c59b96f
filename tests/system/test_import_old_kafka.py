"""`strandline import` from real older releases of Apache Kafka, with ZooKeeper."""

import os

import pytest
from confluent_kafka import TIMESTAMP_CREATE_TIME, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource

import load
from broker import ROOT
from import_source import PLAIN
from import_steps import (
    WAITING_LINE,
    Import,
    commit,
    committed,
    consumer,
    partitions,
    read,
    send,
    transactional,
    write_properties,
)
from old_kafka import OldSource, old_kafka
from operated import LIMIT_S, eventually, numbered, succeeded

pytestmark = [
    pytest.mark.long,
    pytest.mark.timeout(900),
    pytest.mark.filterwarnings("ignore:alter_configs"),
    pytest.mark.expected_lines(WAITING_LINE),
]

WITH_LOGIN = {
    "listeners": "PLAINTEXT://@PLAIN@,SASL_PLAINTEXT://@SASL@",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": f'{PLAIN} user_importer="secret";',
}
LOGIN = {
    "security.protocol": "SASL_PLAINTEXT",
    "sasl.mechanism": "PLAIN",
    "sasl.jaas.config": f'{PLAIN} username="importer" password="secret";',
}
COMPACTING = {"cleanup_policy": "compact", "segment_ms": 100, "min_cleanable_dirty_ratio": 0.01}


def write_transactions(kafka, topic):
    producer = transactional(kafka, topic)
    for label, end in (("committed", producer.commit_transaction), ("aborted", producer.abort_transaction)):
        producer.begin_transaction()
        send(producer, topic, label)
        end(LIMIT_S)


def write_formats(kafka, topic):
    """Each codec in each format, in which the broker stores what it gets."""
    for version in ("0.9.0", "0.10.0", "2.0"):
        admin = AdminClient({"bootstrap.servers": kafka.bootstrap})
        settings = {name.replace("_", "."): str(it) for name, it in COMPACTING.items() if "state" in topic}
        change = ConfigResource("topic", topic, set_config=settings | {"message.format.version": version})
        admin.alter_configs([change])[change].result(LIMIT_S)
        # The broker has the setting for certain after a start.
        kafka.nodes[1].restart()
        for codec in ("none", "gzip", "snappy", "lz4"):
            producer = load.producer(kafka.bootstrap, compression_type=codec, enable_idempotence=False, linger_ms=100)
            for number in range(20):
                producer.produce(topic, codec * 50, f"{version}-{codec}-{number % 7}")
            assert producer.flush(LIMIT_S) == 0


def assert_same(kafka, site, *topics):
    with consumer(kafka, "bounds") as theirs, consumer(site, "bounds") as ours:
        for it in (TopicPartition(*it) for it in partitions(kafka, *topics)):
            assert ours.get_watermark_offsets(it, LIMIT_S) == theirs.get_watermark_offsets(it, LIMIT_S)
    for level in ("read_committed", "read_uncommitted"):
        theirs = read(kafka, *topics, isolation=level, wait_ms=3000)
        # Format 0 has no timestamps, which the current format writes as -1.
        theirs = [it if it.timestamp[0] else it._replace(timestamp=(TIMESTAMP_CREATE_TIME, -1)) for it in theirs]
        assert read(site, *topics, isolation=level) == theirs


def verify(moving, topics):
    assert "problems in 0 partitions" in moving.run("verify", *moving.source_options, "--topics", topics).stdout


@pytest.mark.parametrize("version", ["2.1", "2.6"])
def test_kafka_2_is_copied_exactly(operate, tmp_path, version):
    with old_kafka(version, WITH_LOGIN) as node:
        kafka, site, topics = OldSource([node]), operate(3).start(), ("formats", "state", "transactions")
        for topic in topics:
            kafka.create(topic)
        write_formats(kafka, "formats")
        write_formats(kafka, "state")
        write_transactions(kafka, "transactions")
        assert (node.dir / "logs/formats-0" / f"{0:020}.log").read_bytes()[16] == 0
        eventually(lambda: kafka.write("state", numbered("roll", 1)) or len(read(kafka, "state")) < 90, "Kafka's cleaner")
        commit(kafka, "billing", "formats", 7)
        moving = Import(site, node.sasl, write_properties(tmp_path / "login", LOGIN))
        assert moving.report("plan", "--topics", ".*")["bytes"] > 0
        moving.copy(".*")
        node.restart()
        kafka.write("formats", numbered("later"))
        moving.wait()
        with consumer(kafka, "billing") as member:
            member.subscribe(["formats"])
            assert member.poll(LIMIT_S).offset() == 7
            assert "group billing has members" in moving.refusal("promote", "--timeout", 1)
        moving.promote()
        assert_same(kafka, site, "formats", "transactions")
        assert dict(it[4:6] for it in read(site, "state")) == dict(it[4:6] for it in read(kafka, "state"))
        assert committed(site, "billing", "formats") == 7
        verify(moving, ".*")


def test_kafka_3_7_with_slow_tiered_reads_is_copied_exactly(operate):
    lines = (ROOT / "tests/kafka/tiered.properties").read_text().splitlines()
    tiered = dict(it.split("=", 1) for it in lines if "=" in it) | {"remote.log.storage.manager.class.name": "SlowTieredStorage"}
    with old_kafka("3.7", tiered) as node:
        kafka, site = OldSource([node]), operate(3).start()
        kafka.create("cold", 3, remote_storage_enable="true", local_retention_ms=1, segment_bytes=1 << 20)
        kafka.create("_schemas", cleanup_policy="compact")
        kafka.write("_schemas", numbered("schema", 200))
        write_transactions(kafka, "cold")
        for number in range(18):
            kafka.write("cold", [(None, os.urandom(100_000))] * 4, number % 3)
        eventually(lambda: not list(node.dir.glob(f"logs/cold-*/{0:020}.log")), "Kafka to delete its first local segments")
        moving = Import(site, node.bootstrap)
        moving.run("start", "--topics", "cold|_schemas", code=None)
        moving.wait(3 * LIMIT_S)
        moving.promote()
        assert_same(kafka, site, "cold", "_schemas")
        assert len(kafka.run("consume", "cold", "--json").splitlines()) == len(
            succeeded(site.command("consume", "cold", "--json")).splitlines()
        )
        verify(moving, "cold|_schemas")
