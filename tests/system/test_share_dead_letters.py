"""Dead-letter queues of share groups (KIP-1191). These tests also pass with --broker kafka."""

from contextlib import closing

import pytest
from confluent_kafka import Consumer, TopicPartition

import wire
from console_api import Api
from operated import LIMIT_S, eventually
from share_queue import Queue
from share_session import ACCEPT, GAP, REJECT, RELEASE, Ack

SETTINGS = {"errors.deadletterqueue.auto.create.topics.enable": "true"}
EXPECTED_LINES = [r"dead.letter.*unsuitable"]
TOPIC, COPY = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"
ENABLED = {"errors.deadletterqueue.group.enable": "true"}


@pytest.fixture
def letters(queue):
    return Queue(queue.brokers, f"dlq.{queue.name}")


def end_offset(letters):
    return wire.list_offset(letters.leader(), letters.name, 0, wire.LATEST)


def read(letters, count):
    """Returns the key, the value and the headers of each dead letter, ordered by the original offset."""
    eventually(lambda: end_offset(letters) >= count, "the dead letters")
    settings = {"bootstrap.servers": letters.brokers.bootstrap, "group.id": "unused", "enable.auto.commit": False}
    with closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(letters.name, 0, 0)])
        found = [
            (it.key(), it.value(), {name.removeprefix("__dlq.errors."): text.decode() for name, text in it.headers()})
            for it in consumer.consume(end_offset(letters), LIMIT_S)
        ]
    assert all(headers.pop("message") for _, _, headers in found)
    return sorted(found, key=lambda each: int(each[2]["offset"]))


def origin(queue, offset, count):
    return {"topic": queue.name, "partition": "0", "offset": str(offset), "group": queue.name, "delivery.count": str(count)}


@pytest.mark.parametrize("copy", ["true", "false"])
def test_only_rejected_records_become_dead_letters(queue, letters, copy):
    letters.create(ENABLED)
    records = [(b"a", b"accepted"), (b"b", b"rejected"), (b"c", b"gap"), (b"d", b"released"), (None, b"rejected too")]
    queue.create().subscribe({TOPIC: letters.name, COPY: copy}).write(records)
    session = queue.session()
    session.take(5)
    assert session.acknowledge(Ack(0, 4, [ACCEPT, REJECT, GAP, RELEASE, REJECT])) == 0
    assert read(letters, 2) == [(*(records[at] if copy == "true" else (None, None)), origin(queue, at, 1)) for at in (1, 4)]
    assert session.take(1) == {3: 2}


@pytest.mark.parametrize("end", ["release", "expiry", "disconnect"])
def test_a_record_at_the_delivery_limit_becomes_a_dead_letter(queue, letters, end):
    letters.create(ENABLED)
    limits = {"share.delivery.count.limit": 2, "share.record.lock.duration.ms": 1000 if end == "expiry" else 60_000}
    queue.create().subscribe({TOPIC: letters.name, COPY: "true"} | limits).write([(b"key", b"value")])
    for count in (1, 2):
        session = queue.session()
        assert session.take(1) == {0: count}
        if end == "release":
            assert session.acknowledge(Ack(0, 0, [RELEASE])) == 0
        elif end == "disconnect":
            session.disconnect()
    assert read(letters, 1) == [(b"key", b"value", origin(queue, 0, 2))]
    eventually(lambda: queue.progress().lag == 0, "the record to be archived")


def reject_one(queue, letters):
    queue.create().subscribe({TOPIC: letters.name}).write(1)
    session = queue.session()
    session.take(1)
    assert session.acknowledge(Ack(0, 0, [REJECT])) == 0


def test_the_broker_can_create_the_topic(queue, letters):
    reject_one(queue, letters)
    assert read(letters, 1) == [(None, None, origin(queue, 0, 1))]


@pytest.mark.parametrize(
    ("name", "settings"), [("dlq.unsuitable", {}), pytest.param("unsuitable", ENABLED, marks=pytest.mark.long)]
)
def test_a_topic_needs_the_prefix_and_the_setting_to_receive_dead_letters(queue, letters, name, settings):
    unsuitable = Queue(queue.brokers, name).create(settings)
    reject_one(queue, unsuitable)
    if queue.brokers.kind.startswith("kafka"):
        eventually(lambda: queue.progress().lag == 0, "Kafka to drop the record")
    else:
        # Strandline keeps the record until the group has a suitable topic.
        eventually(lambda: any(queue.name in line for line in queue.brokers.complaints()), "an error in the log")
        api = Api(queue.brokers.http)
        eventually(lambda: "dead letters" in str(api("health")["findings"]), "a finding")
        queue.group.configure({TOPIC: letters.create(ENABLED).name})
        assert read(letters, 1) == [(None, None, origin(queue, 0, 1))]
        eventually(lambda: "dead letters" not in str(api("health")["findings"]), "the end of the finding")
    assert end_offset(unsuitable) == 0
