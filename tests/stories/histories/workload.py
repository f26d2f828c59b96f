"""The clients that run during a fault history, and the checks on their results."""

import json
import os
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import kill_loop
import load
import logfile
import wire
from checks import Failed, equal, require, wait_until
from confluent_kafka import Consumer, KafkaError, TopicPartition
from failover import DEBUG, Committed, JavaPipeline, Mover, Source

from . import paths
from .routes import Routes

TOPIC, PARTITIONS = kill_loop.TOPIC, kill_loop.PARTITIONS
UNFLUSHED = "unflushed"
# Topic configs that tier records and delete them locally within seconds.
QUICKLY_COLD = {"segment_ms": 4000, "strandline_tier_max_delay_ms": 4000, "local_retention_ms": 3000}
STEP_S = 0.15
# Log lines that no fault may cause.
ANOMALIES = ("panicked", "another cluster uses", "metadata is older", "set aside", "invalid ISR",
             "listed in the manifest is missing", "is damaged", "is corrupt", "the state of the producers is lost")


def at_low_priority(make):
    """Calls `make` in a thread with a low priority. The threads that it starts inherit that priority."""
    with ThreadPoolExecutor(1, initializer=os.nice, initargs=(10,)) as thread:
        return thread.submit(make).result()


class Writer(kill_loop.Writer):
    """A writer that is slow enough to run several histories on one machine."""

    def __init__(self, broker, on_statistics=lambda _: None, **settings):
        super().__init__(broker, **settings)
        self.on_statistics = on_statistics

    def statistics(self, text):
        super().statistics(text)
        self.on_statistics(text)

    def run(self):
        while not self.stopping.wait(STEP_S):
            self.send(15)
            self.producer.poll(0)


class Tail(threading.Thread):
    """Reads the writer's records as they arrive. Prefers the replicas of the node `follower`. Starts after the records in `seen`."""

    STATISTICS_S = 5

    def __init__(self, cluster, routes, follower, seen=()):
        super().__init__(daemon=True)
        self.cluster, self.routes, self.follower, self.deadlocks = cluster, routes, follower, 0
        self.consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "tail", "enable.auto.commit": False, "client.rack": f"rack-{follower}",
                                  "auto.offset.reset": "error", "check.crcs": True, "socket.timeout.ms": 3000, **load.RECONNECTS_QUICKLY,
                                  "statistics.interval.ms": 1000 * self.STATISTICS_S, "stats_cb": self.note_statistics, **DEBUG})
        starts = {partition: offset + 1 for partition, offset, _ in seen}
        self.consumer.assign([TopicPartition(TOPIC, partition, starts.get(partition, 0)) for partition in range(PARTITIONS)])
        self.seen, self.resets, self.statistics, self.reported_at = list(seen), [], None, time.monotonic()

    def note_statistics(self, text):
        self.statistics, self.reported_at = text, time.monotonic()
        self.routes.note_statistics(text, self.follower)

    def is_deadlocked(self):
        """Returns whether librdkafka's main thread has stopped reporting. That thread never waits for a broker. See docs/compatibility.md."""
        return self.is_alive() and time.monotonic() > self.reported_at + 5 * self.STATISTICS_S

    def states(self):
        """Returns what the client is doing for each partition."""
        partitions = json.loads(self.statistics)["topics"][TOPIC]["partitions"]
        fields = ("fetch_state", "leader", "broker", "leader_epoch", "next_offset", "hi_offset")
        return [{name: partitions[str(number)][name] for name in fields} for number in range(PARTITIONS)]

    def run(self):
        while not self.routes.done.is_set():
            for record in self.consumer.consume(1000, 0.5):
                if not record.error():
                    self.seen.append((record.partition(), record.offset(), int(record.value()[:10])))
                elif record.error().code() in (KafkaError._AUTO_OFFSET_RESET, KafkaError._LOG_TRUNCATION):
                    self.resets.append(record.error().str())

    def verify(self, writer, may_restart=True):
        try:
            wait_until(lambda: self.resets or len(self.seen) >= writer.sent, "the reader at the tail to see every record", 60)
        except Failed as error:
            if may_restart and self.is_deadlocked():
                self.deadlocks += 1
                successor = Tail(self.cluster, self.routes, self.follower, list(self.seen))
                successor.start()
                return successor.verify(writer, may_restart=False)
            raise Failed(f"{error}; it saw {len(self.seen)} of {writer.sent}: {self.states()}") from None
        equal(self.resets, [], "offset resets of the tailing consumer")
        expected = sorted((*place, number) for number, place in writer.acknowledged.items())
        equal(sorted(self.seen, key=lambda row: row[0]), expected, "records read by the tailing consumer")


class Unflushed(threading.Thread):
    """Writes to a topic that no broker flushes. Idempotence is off, so the producer can continue after a power cut has lost its records."""

    def __init__(self, cluster, routes):
        super().__init__(daemon=True)
        self.producer = load.producer(cluster.bootstrap, enable_idempotence=False, request_timeout_ms=1000, socket_timeout_ms=2000, **routes.settings)
        self.cluster, self.acknowledged, self.done = cluster, set(), threading.Event()

    def run(self):
        while not self.done.wait(2 * STEP_S):
            self.producer.produce(UNFLUSHED, str(time.monotonic()), partition=0,
                                  on_delivery=lambda error, record: error or self.acknowledged.add((record.offset(), record.value())))
            self.producer.poll(0)
        self.producer.flush(60)

    def lost(self):
        self.join()
        return self.acknowledged - set(load.read_all(self.cluster, UNFLUSHED, row=lambda record: (record.offset(), record.value())))


def copy_of(node, topic, partition):
    """Returns all batches of a partition as one replica serves them, from its disk and from the bucket."""
    data, offset = b"", 0
    with wire.Connection(node.bootstrap) as connection:
        while True:
            error, end, records = wire.fetch(connection, topic, offset, partition, max_wait=0, rack=node.settings["broker.rack"])
            require(not error and (records or offset >= end), f"error {error} at offset {offset} of node {node.settings['node.id']}")
            if not records:
                return data
            data += records
            offset = list(logfile.batches_in(records))[-1][1] + 1


class Workload:
    def __init__(self, cluster, with_java, paths_seed=None):
        """With `paths_seed`, the topics' replication paths keep changing."""
        self.cluster, self.routes = cluster, Routes(cluster)
        load.create(cluster, TOPIC, PARTITIONS, **QUICKLY_COLD)
        load.create(cluster, UNFLUSHED, flush_messages=2**62, **QUICKLY_COLD)
        load.create(cluster, "output", **QUICKLY_COLD)
        for topic in ("input", *(("java-input", "java-output") if with_java else ())):
            load.create(cluster, topic, remote_storage_enable="false")
        self.java = JavaPipeline(cluster) if with_java else None
        # librdkafka's idempotent producers spin while they wait for a slow broker. They must not take the CPU from other histories.
        self.writer = at_low_priority(lambda: Writer(cluster, self.routes.note_statistics, request_timeout_ms=1000))
        self.source = at_low_priority(lambda: Source(cluster, "input", 2 * STEP_S, **self.routes.settings))
        self.tail, self.unflushed = Tail(cluster, self.routes, 2), Unflushed(cluster, self.routes)
        self.mover = Mover(cluster, **self.routes.settings)
        self.committed = Committed(cluster, "mover", "input", STEP_S)
        for each in (self.writer, self.tail, self.unflushed, self.source, self.mover, self.committed):
            each.start()
        wait_until(lambda: self.committed.highest > 0 and self.tail.seen, "the clients to work", 60)
        self.paths = None
        if paths_seed is not None:
            load.create(cluster, paths.BULK, paths.PARTITIONS, **QUICKLY_COLD)
            topics = [TOPIC, UNFLUSHED, "input", "output", *(("java-input", "java-output") if with_java else ())]
            self.paths = paths.PathSwitcher(cluster, topics, paths_seed, **self.routes.settings)
            self.paths.start()

    def await_progress(self):
        before = len(self.tail.seen), self.committed.highest
        wait_until(lambda: len(self.tail.seen) > before[0] and self.committed.highest > before[1], "the clients to make progress", 120)

    def verify(self, all_lost_power_at):
        """Verifies all clients and returns the record count. If all brokers lost power, earlier unflushed records may be missing."""
        cluster, mover = self.cluster, self.mover
        self.routes.start()
        self.unflushed.done.set()
        self.writer.finish()
        count = self.source.finish()
        kill_loop.verify(cluster, self.writer)
        self.tail.verify(self.writer)
        mover.verify(count)
        self.committed.verify()
        lost = [offset for offset, sent_at in self.unflushed.lost() if float(sent_at) > all_lost_power_at]
        require(not lost, f"acknowledged records of {UNFLUSHED} are lost: {sorted(lost)[:5]}")
        if self.java:
            self.java.verify()
        if self.paths:
            self.paths.verify()
        for (topic, partition), state in wire.partitions(cluster.bootstrap).items():
            if topic in (TOPIC, UNFLUSHED, "output"):
                self.verify_copies(topic, partition, state.replicas)
        # After a power cut or a lost disk, a replica also sets uncommitted records aside. The checks above cover the acknowledged ones.
        lines = [line for line in cluster.complaints() if any(text in line for text in ANOMALIES) and "is_certain=false" not in line
                 and not ("lacks committed records" in line and all_lost_power_at and UNFLUSHED in line)]
        require(not lines, "\n".join(lines[:10]))
        return self.writer.sent + mover.count + len(self.unflushed.acknowledged)

    def stop(self):
        """Ends the clients' threads, for a process that continues with other tests."""
        for event in (self.writer.stopping, *(each.done for each in (self.routes, self.unflushed, self.source, self.mover, self.committed))):
            event.set()
        if self.java:
            self.java.process.kill()

    def client_faults(self):
        """Returns the counts of the known faults of librdkafka."""
        return {"raised producer epochs": self.writer.epoch, "deadlocks of librdkafka": self.tail.deadlocks,
                "stalls with a former leader": self.routes.corrections}

    def verify_copies(self, topic, partition, replicas):
        def offset(which):
            return wire.list_offset(self.cluster.bootstrap, topic, partition, which)

        wait_until(lambda: offset(wire.LATEST_TIERED) + 1 == offset(wire.LATEST), f"{topic}-{partition} to be tiered", 90, interval=0.5)
        wait_until(lambda: len({copy_of(self.cluster.brokers[node], topic, partition) for node in replicas}) == 1,
                   f"all replicas of {topic}-{partition} to serve the same bytes", 60, interval=0.5)
