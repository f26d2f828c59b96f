"""Tests leader failover with three brokers and three replicas of every partition.

Leaders are killed, frozen, isolated, stopped and wiped. Idempotent producers, consumer groups and transactional pipelines run throughout,
with librdkafka and Java. No acknowledged record may be lost or duplicated, and producers may pause only briefly.

Usage: failover.py [--kills 5] [--stops 2] [--silences 1] [--seed N] [--acks 1]

With --acks 1 the test must fail, because a killed leader loses its unreplicated records.
"""

import argparse
import bisect
import contextlib
import gc
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "clients"))

import brokers  # noqa: E402
import kill_loop  # noqa: E402
import load  # noqa: E402
import wire  # noqa: E402
from broker import die_with_parent  # noqa: E402
from checks import Failed, Suite, equal, require, wait_until  # noqa: E402
from clients import JAVA  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster  # noqa: E402
from confluent_kafka import OFFSET_INVALID, Consumer, KafkaException, Producer, TopicPartition  # noqa: E402
from confluent_kafka.admin import AdminClient, NewTopic  # noqa: E402
from hosts import Hosts  # noqa: E402
from strandline import EXPORTING  # noqa: E402

# With STRANDLINE_TEST_DEBUG=cgrp,topic,fetch the consumer in `Mover` and the Java clients write debug logs.
DEBUG = {"debug": contexts, "log_level": 7} if (contexts := os.environ.get("STRANDLINE_TEST_DEBUG")) else {}
NODES = (1, 2, 3)
SESSION_S = 3
TOPIC, PARTITIONS = kill_loop.TOPIC, kill_loop.PARTITIONS
SETTINGS = {
    **EXPORTING,
    "broker.session.timeout.ms": str(1000 * SESSION_S), "broker.heartbeat.interval.ms": "500", "strandline.cluster.secret": "quiet",
    "offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3", "log.segment.bytes": "1048576",
    "log.retention.check.interval.ms": "500", "remote.log.manager.task.interval.ms": "500", "log.local.retention.ms": "2000",
}


class Writer(kill_loop.Writer):
    """A writer that also records the time of each acknowledgement, by partition."""

    def __init__(self, broker, **settings):
        # The client detects an unresponsive broker only through its request timeout.
        super().__init__(broker, request_timeout_ms=500, **settings)
        self.moments = {partition: [0.0] for partition in range(PARTITIONS)}

    def note(self, number):
        callback = super().note(number)

        def noted(error, message):
            callback(error, message)
            if not error:
                self.moments[message.partition()].append(time.monotonic())
        return noted

    def pause(self, partition, since):
        """Returns the longest gap between acknowledgements, starting shortly before `since`."""
        moments = self.moments[partition][bisect.bisect(self.moments[partition], since) - 1:]
        return max((later - earlier for earlier, later in zip(moments, moments[1:])), default=0)

    def await_progress(self, partition):
        now = time.monotonic()
        wait_until(lambda: self.moments[partition][-1] > now, f"partition {partition} to accept records", 60)


class Source(threading.Thread):
    """Writes numbers to a topic, one after the other, until it is stopped."""

    def __init__(self, cluster, topic, pause=0.05, encode=str, **settings):
        super().__init__(daemon=True)
        self.producer = load.producer(cluster.bootstrap, delivery_timeout_ms=300_000, request_timeout_ms=3000, socket_timeout_ms=4000, **settings)
        self.topic, self.pause, self.count, self.done = topic, pause, 0, threading.Event()
        self.encode, self.failures = encode, []

    def run(self):
        while not self.done.wait(self.pause):
            for _ in range(5):
                self.producer.produce(self.topic, self.encode(self.count), partition=0, on_delivery=lambda error, _: error and self.failures.append(error))
                self.count += 1
            self.producer.poll(0)

    def finish(self):
        """Stops writing, waits for all acknowledgements and returns the record count."""
        self.done.set()
        self.join()
        equal(self.producer.flush(60), 0, "records not acknowledged")
        equal(self.failures, [], f"failed produces to {self.topic}")
        return self.count


class Committed(threading.Thread):
    """Polls a group's committed offset to check that it never decreases."""

    def __init__(self, cluster, group, topic, pause=0.05):
        super().__init__(daemon=True)
        self.pause = pause
        self.reader = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group, "socket.timeout.ms": 4000, **load.RECONNECTS_QUICKLY})
        self.place, self.highest, self.looks, self.fell, self.done = [TopicPartition(topic, 0)], OFFSET_INVALID, 0, [], threading.Event()

    def run(self):
        while not self.done.wait(self.pause):
            try:
                (found,) = self.reader.committed(self.place, 5)
            except KafkaException:
                continue
            if found.error:
                continue
            offset = found.offset
            self.looks += 1
            if offset < self.highest:
                self.fell.append((self.highest, offset))
            self.highest = max(self.highest, offset)

    def verify(self):
        self.done.set()
        self.join()
        equal(self.fell, [], "committed offsets that decreased")
        require(self.looks > 5 and self.highest > 0, f"{self.looks} polls, highest offset {self.highest}")


class Mover(threading.Thread):
    """Copies numbers from one topic to another. Each transaction also commits the consumer group's offsets."""

    # This limit is at least as long as the timeout of each librdkafka call, so a call that exceeds it is stuck. Calls got stuck in about
    # one of 50 coordinator failures.
    STUCK_SECONDS = 30

    def __init__(self, cluster, **consumer_settings):
        super().__init__(daemon=True)
        self.cluster, self.trouble, self.state = cluster, Counter(), "never idle"
        self.consumer_settings = {**DEBUG, **consumer_settings}
        # Total number of input records, set when the source stops.
        self.count = None
        self.progress, self.done = time.monotonic(), threading.Event()

    def run(self):
        while not self.done.is_set():
            self.progress = time.monotonic()
            client = threading.Thread(target=self.work, daemon=True)
            client.start()
            while client.is_alive() and time.monotonic() < self.progress + self.STUCK_SECONDS:
                client.join(0.5)
            if client.is_alive():
                # The next producer fences the stuck one, as after an application restart.
                stuck = traceback.extract_stack(sys._current_frames().get(client.ident))[-1].line
                self.trouble[f"stuck in {stuck}"] += 1

    def verify(self, count):
        """Checks that the input has `count` records, and that the transactions moved each of them once."""
        self.count = count
        equal(read_committed(self.cluster, "input"), list(range(count)), "the input of the transactions")
        self.join(120)
        require(not self.is_alive(), f"the mover has not moved all {count} records: {self.state}, errors {dict(self.trouble)}")
        equal(read_committed(self.cluster, "output"), list(range(count)), f"the output of the transactions, after {dict(self.trouble)}")

    def work(self):
        try:
            if self.move():
                self.done.set()
        except KafkaException as error:
            self.trouble[error.args[0].name()] += 1

    def move(self):
        common = {"bootstrap.servers": self.cluster.bootstrap, "socket.timeout.ms": 5000, **load.RECONNECTS_QUICKLY}
        producer = Producer({**common, "transactional.id": "mover", "transaction.timeout.ms": 10000})
        consumer = Consumer({**common, "group.id": "mover", "enable.auto.commit": False, "auto.offset.reset": "earliest",
                             "isolation.level": "read_committed", "session.timeout.ms": 6000, "max.poll.interval.ms": 25000, **self.consumer_settings})
        producer.init_transactions(30)
        consumer.subscribe(["input"])
        try:
            while True:
                records = consumer.consume(20, 1.0)
                # If the coordinator moves just after a rebalance, librdkafka reports the failed OffsetFetch and never fetches the partition.
                for error in filter(None, (record.error() for record in records)):
                    if "Failed to fetch committed offsets" in error.str() and (error.code() < 0 or "COORDINATOR" in error.name()):
                        raise KafkaException(error)
                    self.trouble[error.name()] += 1
                records = [record for record in records if not record.error()]
                self.progress = time.monotonic()
                if not records:
                    place = consumer.committed([TopicPartition("input", 0)], 10)[0]
                    self.state = f"committed {place}, position {consumer.position(consumer.assignment())}"
                    if place.offset == self.count:
                        return True
                    continue
                if int(records[0].value()) % 3 == 0:
                    # A read_committed consumer must never see this record.
                    producer.begin_transaction()
                    producer.produce("output", "-1", partition=0)
                    producer.flush(20)
                    producer.abort_transaction(20)
                producer.begin_transaction()
                for record in records:
                    producer.produce("output", record.value(), partition=0)
                places = consumer.position(consumer.assignment())
                offsets, ends = [record.offset() for record in records], [place.offset for place in places]
                if len(ends) != 1 or offsets != list(range(offsets[0], ends[0])):
                    self.trouble[f"the client returned offsets {offsets} with position {ends}"] += 1
                producer.send_offsets_to_transaction(places, consumer.consumer_group_metadata(), 20)
                producer.commit_transaction(20)
        finally:
            consumer.close()


def read_committed(cluster, topic):
    """Returns all committed numbers in partition 0."""
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "reader", "isolation.level": "read_committed", "log_level": 0})
    end = load.offset(cluster, topic, 0, wire.LATEST)
    consumer.assign([TopicPartition(topic, 0, 0)])
    found = []

    def read():
        found.extend(int(record.value()) for record in consumer.consume(5000, 0.5) if not record.error())
        return consumer.position([TopicPartition(topic, 0)])[0].offset >= end

    wait_until(read, f"{topic} to be read to its end", 60)
    consumer.close()
    return found


class JavaPipeline:
    """Runs an idempotent producer and the equivalent of `Mover` with Kafka's Java clients."""

    def __init__(self, cluster):
        self.cluster, self.log = cluster, tempfile.TemporaryFile("w+")
        command = [*JAVA, f"-Dlog4j2.simplelogLevel={'DEBUG' if DEBUG else 'INFO'}", "Pipeline", cluster.bootstrap, "java-input", "java-output"]
        # Its own session gives the JVM a share of the processors. Among a suite's busy threads, it can take over 30 s to start.
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log, text=True,
                                        start_new_session=True, preexec_fn=die_with_parent)
        with self.showing_log():
            wait_until(lambda: self.process.poll() is not None or wire.list_offset(cluster.bootstrap, "java-output", 0, wire.LATEST, isolation=1) > 0,
                       "the first transaction", 120)
            equal(self.process.returncode, None, "exit code")

    @contextlib.contextmanager
    def showing_log(self):
        try:
            yield
        except (Failed, subprocess.TimeoutExpired) as error:
            self.log.seek(0)
            raise Failed(f"{self.log.read()}the Java pipeline failed: {error}") from None

    def verify(self):
        with self.showing_log():
            said, _ = self.process.communicate("stop\n", timeout=150)
            equal(self.process.returncode, 0, "exit code")
        count, trouble = said.splitlines()
        for topic in ("java-input", "java-output"):
            equal(read_committed(self.cluster, topic), list(range(int(count))), topic)
        print(f"     {count} records; {trouble}", flush=True)


class Story:
    def __init__(self, cluster, hosts, chance, **settings):
        self.cluster, self.hosts, self.chance, self.nodes = cluster, hosts, chance, cluster.brokers
        self.writer = Writer(cluster, **settings)

    def topic(self, name=TOPIC, besides=None):
        node = next(node for number, node in self.nodes.items() if number != besides and node.running and number not in self.hosts.cut_off)
        admin = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0, "socket.timeout.ms": 3000})
        return admin.list_topics(name, timeout=5).topics[name].partitions

    def in_sync(self):
        """Waits until every node reports that all replicas are in sync."""
        def full():
            first, *rest = (wire.partitions(node.bootstrap) for node in self.nodes.values())
            return all(view == first for view in rest) and all(len(each.isr) == len(NODES) for each in first.values())

        wait_until(full, "all replicas to be in sync", 60)

    def lose_leader(self, lose, restore, limit):
        """Fails and restores the leader of a random partition. Returns how long producers waited."""
        partition = self.chance.randrange(PARTITIONS)
        victim = self.topic()[partition].leader
        self.writer.await_progress(partition)
        time.sleep(self.chance.uniform(0, 0.3))
        moment = time.monotonic()
        lose(victim)
        self.writer.await_progress(partition)
        wait_until(lambda: self.topic(besides=victim)[partition].leader not in (victim, -1), "another leader", 20)
        self.writer.await_progress(partition)
        pause = self.writer.pause(partition, moment)
        restore(victim)
        self.cluster.await_voters()
        self.in_sync()
        print(f"     node {victim}: producers waited {pause * 1000:.0f} ms", flush=True)
        require(pause <= limit, f"nothing was acknowledged for {pause:.2f} s")
        return pause

    def vanish(self, number):
        """Simulates a machine that disappears without closing its connections. A broker with an empty disk then starts at the same address."""
        self.hosts.cut(number)
        self.empty(number)
        node = self.nodes[number]
        node.spawn()
        wait_until(lambda: "not part of the metadata quorum yet" in node.log_tail(5), "the new machine to look for the others", 10)
        self.hosts.join(number)

    def replace(self, number):
        wait_until(self.nodes[number].ready, "the new machine to be ready", 30)

    def empty(self, number):
        self.cluster.kill(number)
        shutil.rmtree(self.nodes[number].dir / "data")


# A failover that takes longer counts as stuck. To measure failover time, run `--kills 100` on an idle machine.
STUCK_S = 15


def faults(suite, story, kills, stops, silences):
    cluster, hosts, nodes = story.cluster, story.hosts, story.nodes
    send = lambda signal_: lambda number: nodes[number].process.send_signal(signal_)  # noqa: E731
    with suite.check(f"leaders are killed, {kills} times"):
        pauses = sorted(story.lose_leader(cluster.kill, cluster.start, STUCK_S) for _ in range(kills))
        median, most = pauses[kills // 2], pauses[(99 * kills - 1) // 100]
        print(f"     median {median * 1000:.0f} ms, p99 {most * 1000:.0f} ms, longest {pauses[-1] * 1000:.0f} ms", flush=True)
    with suite.check("leaders are stopped and hand over"):
        for _ in range(stops):
            story.lose_leader(lambda number: equal(nodes[number].terminate(), 0, "exit code"), cluster.start, STUCK_S)
    with suite.check("a leader freezes and resumes as a stale leader"):
        for _ in range(silences):
            story.lose_leader(send(signal.SIGSTOP), send(signal.SIGCONT), SESSION_S + STUCK_S)
    with suite.check("a leader is cut off"):
        for _ in range(silences):
            story.lose_leader(hosts.cut, hosts.join, SESSION_S + STUCK_S)
    with suite.check("a leader loses its disk"):
        story.lose_leader(story.empty, cluster.start, STUCK_S)
    with suite.check("a leader's machine is replaced by an empty one before its session expires"):
        for _ in range(silences):
            story.lose_leader(story.vanish, story.replace, SESSION_S + STUCK_S)
    with suite.check("a leader reports an epoch as unknown only if it can confirm its leadership"):  # O-23
        def confirmed_leader():
            return next(number for number in NODES if wire.end_of_epoch(nodes[number].bootstrap, TOPIC, 0, 1 << 30) == (0, -1))

        leader = wait_until(confirmed_leader, "a leader that reports the epoch as unknown")
        followers = [number for number in NODES if number != leader]
        for number in followers:
            nodes[number].freeze()
        try:
            wait_until(lambda: wire.end_of_epoch(nodes[leader].bootstrap, TOPIC, 0, 1 << 30)[0], "an error without a quorum")
        finally:
            for number in followers:
                nodes[number].process.send_signal(signal.SIGCONT)
        story.in_sync()
    with suite.check("all brokers are killed at once"):
        for number in NODES:
            cluster.kill(number)
        cluster.start()
        story.in_sync()


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--kills", type=int, default=5)
    options.add_argument("--stops", type=int, default=2)
    options.add_argument("--silences", type=int, default=1, help="how often a leader is frozen, cut off and replaced")
    options.add_argument("--seed", type=int, default=int(time.time()))
    options.add_argument("--acks", choices=("all", "1"), default="all")
    chosen = options.parse_args()
    acks = {"acks": 1, "enable_idempotence": False} if chosen.acks == "1" else {}
    # Garbage collection over millions of stored acknowledgements would pause the producer, which would look like a broker outage.
    gc.disable()
    suite = Suite("failover")
    hosts = Hosts(len(NODES))
    cluster = Cluster(len(NODES), SETTINGS, hosts=hosts)
    print(f"     --seed {chosen.seed}", flush=True)
    try:
        with suite.story(), cluster:
            story = Story(cluster, hosts, random.Random(chosen.seed), **acks)
            admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
            new = [NewTopic(TOPIC, PARTITIONS), *(NewTopic(name, 1) for name in ("input", "output", "java-input", "java-output"))]
            with suite.check("topics have three replicas by default", needed=True):
                for future in admin.create_topics(new, operation_timeout=20).values():
                    future.result(30)
                for each in story.topic().values():
                    equal(sorted(each.replicas), list(NODES), "replicas")
            source, mover, committed = Source(cluster, "input"), Mover(cluster), Committed(cluster, "mover", "input")
            for each in (source, mover, committed):
                each.start()
            java = JavaPipeline(cluster)
            story.writer.start()
            faults(suite, story, chosen.kills, chosen.stops, chosen.silences)
            with suite.check("every record is eventually acknowledged", needed=True):
                story.writer.finish()
                print(f"     {story.writer.sent} records", flush=True)
            with suite.check("every acknowledged record appears once, in order, at contiguous offsets"):
                kill_loop.verify(cluster, story.writer)
            with suite.check("transactions move each record exactly once despite the faults"):
                mover.verify(source.finish())
                print(f"     {mover.count} records; transaction restarts by cause: {dict(mover.trouble)}", flush=True)
            with suite.check("no committed offset decreased"):
                committed.verify()
            with suite.check("Java clients also move each record exactly once"):
                java.verify()
            brokers.check_log(suite, cluster, EXPECTED_AFTER_FAULTS)
    finally:
        hosts.close()
    suite.finish()


if __name__ == "__main__":
    main()
