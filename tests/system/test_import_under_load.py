"""Three brokers import from Apache Kafka while leaders fail on both sides, and take more than their disks hold."""

import contextlib
import itertools
import random
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaException

import load
import wire
from broker import end_quietly
from bulk_topic import BulkTopic
from checks import equal, wait_until
from import_source import three_kafkas
from import_steps import (
    ONLY_DEFAULTS,
    STOPPED_LINE,
    UNCOMMITTED,
    WAITING_LINE,
    Import,
    Row,
    assert_same,
    bounds,
    consumer,
    read,
    transactional,
)
from kafka_peer import Kafka
from mounts import SmallDisk
from operated import eventually, numbered
from streams import PARTITIONS, WORDS, Application, check_counts

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]
SLOW_S = 180


class Workload:
    """Producers, a group and an exactly-once word count. Their results add up over both clusters."""

    def __init__(self, folder):
        self.folder, self.numbers, self.stopping = folder, itertools.count(), threading.Event()
        self.acknowledged, self.errors, self.words, self.committed, self.consumed = {}, [], Counter(), [], []

    @contextlib.contextmanager
    def running(self, side, state):
        """`state` numbers the application's state directory."""
        self.stopping.clear()
        application = Application(side, self.folder, state)
        application.start()
        with ThreadPoolExecutor(3) as pool:
            self.clients = [pool.submit(client, side) for client in (self.produce, self.transact, self.consume)]
            try:
                yield
            finally:
                end_quietly(application.process, 60)
                self.stopping.set()
            for client in self.clients:
                client.result()

    def delivered(self, error, message):
        if error:
            self.errors.append(error)
        else:
            self.acknowledged[message.topic(), message.partition(), message.offset()] = message.key(), message.value()

    def produce(self, side):
        producer = load.producer(side.bootstrap, compression_type="lz4", delivery_timeout_ms=SLOW_S * 1000)
        while not self.stopping.wait(0.05):
            for topic in ("plain", "trimmed", "compacted") * 10:
                producer.produce(topic, f"{next(self.numbers):0200}", str(random.randrange(500)), on_delivery=self.delivered)
            words = random.choices(WORDS, k=3)
            self.words.update(words)
            producer.produce("input", " ".join(words), partition=random.randrange(PARTITIONS), on_delivery=self.delivered)
            producer.poll(0)
        assert (producer.flush(SLOW_S), self.errors) == (0, [])

    def leave_backlog(self, side):
        """Writes records that the stopped group and application must read after their next start."""
        producer = load.producer(side.bootstrap)
        for partition in range(PARTITIONS):
            self.words.update(WORDS)
            for topic in ("plain", "input"):
                producer.produce(topic, " ".join(WORDS), partition=partition, on_delivery=self.delivered)
        assert (producer.flush(SLOW_S), self.errors) == (0, [])

    def transact(self, side):
        producer = transactional(side, "payer")
        while not self.stopping.wait(0.05):
            value = str(next(self.numbers)).encode()
            producer.begin_transaction()
            try:
                for partition in range(PARTITIONS):
                    producer.produce("payments", value, partition=partition)
                producer.flush(SLOW_S)
                if random.random() < 0.7:
                    producer.commit_transaction()
                    self.committed.append(value)
                    continue
            except KafkaException as error:
                if not error.args[0].txn_requires_abort():
                    raise
            producer.abort_transaction()

    def consume(self, side):
        with consumer(side, "billing", {"fetch.wait.max.ms": 500}) as member:
            member.subscribe(["plain"])
            while not self.stopping.is_set():
                if found := member.consume(1000, 0.5):
                    self.consumed += map(Row.of, found)
                    eventually(lambda: member.commit(asynchronous=False), "a commit")

    def await_progress(self, side):
        """Waits until every partition has grown on this side, and the group has read more."""
        places = list(itertools.product(("plain", "compacted", "trimmed", "payments"), range(PARTITIONS)))

        def positions():
            output = sum(bounds(side, "output", partition)[1] for partition in range(PARTITIONS))
            return [len(self.consumed), output, *(bounds(side, *place)[1] for place in places)]

        before = positions()
        try:
            wait_until(lambda: all(now > then + 20 for now, then in zip(positions(), before, strict=True)), "progress", SLOW_S, 1)
        finally:
            for client in self.clients:
                if client.done():
                    client.result()

    def assert_stored(self, side):
        """Each cluster compacts on its own schedule, so this compares with the acknowledgements."""
        stored = {row[:3]: (row.key, row.value) for row in read(side, "plain", "compacted", "input")}
        newest = {key: place for place, (key, _) in sorted(self.acknowledged.items()) if place[0] == "compacted"}
        needed = {place for place in self.acknowledged if place[0] in ("plain", "input")} | set(newest.values())
        equal(needed - set(stored), set(), "missing records")
        equal(stored.items() - self.acknowledged.items(), set(), "wrong records")
        equal([row.value for row in read(side, "payments")], self.committed * PARTITIONS, "committed transactions")


def await_in_sync(side):
    wait_until(lambda: all(len(it.isr) == 3 for it in wire.partitions(side.bootstrap).values()), "full ISRs", SLOW_S, 0.5)


# The application deletes the records of its repartition topic, which can overtake the import.
@pytest.mark.expected_lines(WAITING_LINE, f"{STOPPED_LINE}.*-repartition")
def test_clients_continue_exactly_after_an_import_with_killed_leaders(operate, tmp_path):
    work = Workload(tmp_path)
    with three_kafkas() as kafka:
        for topic in ("plain", "trimmed", "payments", "input", "output"):
            kafka.create(topic, PARTITIONS)
        kafka.create("compacted", PARTITIONS, cleanup_policy="compact", segment_ms=2000, min_cleanable_dirty_ratio=0.01)
        for partition in range(PARTITIONS):
            kafka.write("trimmed", numbered("early", 5000), partition)
            kafka.trim("trimmed", 1000, partition)
        site = operate(3, ONLY_DEFAULTS).start()
        moving = Import(site, kafka.bootstrap)
        with work.running(kafka, state=1):
            work.await_progress(kafka)
            eventually(lambda: read(kafka, "compacted")[0].offset > 0, "Kafka's cleaner")
            moving.start(".*")
            work.await_progress(site)
            for topic, sides in (("plain", [site]), ("compacted", [kafka]), ("payments", [kafka, site])):
                leaders = [side.nodes[wire.partitions(side.bootstrap)[topic, 0].leader] for side in sides]
                for node in leaders:
                    node.kill()
                work.await_progress(site)
                for node in leaders:
                    node.start()
                for side in sides:
                    await_in_sync(side)
        work.leave_backlog(kafka)
        moving.run("promote")
        assert_same(kafka, site, "plain", "trimmed", "payments", "input", "output", "words-counts-changelog")
        assert len(read(site, "payments", isolation=UNCOMMITTED)) > len(read(site, "payments")) > 0
        for partition in range(PARTITIONS):
            assert bounds(site, "compacted", partition)[1:] == bounds(kafka, "compacted", partition)[1:]
        work.assert_stored(site)

    # First with the state from Kafka, and then with a state that is restored from the imported changelog.
    with work.running(site, state=1):
        work.await_progress(site)
    work.assert_stored(site)
    work.leave_backlog(site)
    application = Application(site, tmp_path, 2)
    application.start()
    try:
        wait_until(lambda: len(read(site, "output")) >= work.words.total(), "the last counts", SLOW_S, 1)
    finally:
        application.stop()
    check_counts([(row.key.decode(), int.from_bytes(row.value)) for row in read(site, "output")], work.words)
    plain = read(site, "plain")
    with consumer(site, "billing") as member:
        member.subscribe(["plain"])
        work.consumed += map(Row.of, member.consume(max(1, len(plain) - len(work.consumed)), SLOW_S))
    equal(sorted(work.consumed), plain, "the group's records")


def test_a_topic_of_five_times_all_disks_arrives_whole(s3, operate):
    disk_mib = 192
    with Kafka() as kafka, contextlib.ExitStack() as stack:
        topic = BulkTopic.create(kafka, "history", 12)
        topic.send(5 * 3 * disk_mib)
        site = operate(3, {**ONLY_DEFAULTS, **s3.settings(), "strandline.memory.bytes": 1 << 30})
        for node in site.nodes.values():
            node.settings["strandline.data.dir"] = stack.enter_context(SmallDisk(disk_mib)).path
        stack.callback(site.kill)
        moving = Import(site.start(), kafka.bootstrap)
        moving.start("history")
        moving.wait(540)
        moving.promote()
        kafka.kill()
        topic.brokers = site
        assert topic.replay() == topic.acknowledged
        await_in_sync(site)
