"""Rolls, drains, removes, adds and balances brokers under load. No produce may fail, and no record may be lost.

    operations.py [--rolls 2] [--partitions 9] [--rest 0] [--max-pause 30]

An idempotent producer and two consumer groups run throughout. Each phase prints the longest time in which a partition acknowledged
nothing. That includes the producer's own interval of about 25 ms. Measure it with a release binary on an idle machine.
"""

import argparse
import contextlib
import gc
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import kill_loop  # noqa: E402
import load  # noqa: E402
import messages  # noqa: E402
import wire  # noqa: E402
from admin_commands import AdminCommands, spread  # noqa: E402
from bucket_commands import says  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import FOUR_BROKERS, Cluster  # noqa: E402
from confluent_kafka import Consumer, TopicPartition  # noqa: E402
from failover import PARTITIONS, TOPIC, Writer  # noqa: E402

SETTINGS = {"log.segment.bytes": "1048576", "log.local.retention.ms": "2000", "offsets.topic.num.partitions": "3"}
RESTING_OFFSETS = [TopicPartition(TOPIC, at, 100 + at) for at in range(PARTITIONS)]


class Member(threading.Thread):
    """A member of a consumer group, which notes the numbers that it reads."""

    def __init__(self, cluster, group):
        super().__init__(daemon=True)
        self.settings = {"bootstrap.servers": cluster.bootstrap, "group.id": group, "auto.offset.reset": "earliest",
                         "auto.commit.interval.ms": 200, "heartbeat.interval.ms": 500, **load.RECONNECTS_QUICKLY}
        self.seen, self.done = set(), threading.Event()

    def run(self):
        while not self.done.is_set():
            with contextlib.closing(Consumer(self.settings)) as consumer:
                consumer.subscribe([TOPIC])
                self.read(consumer)

    def read(self, consumer):
        while not self.done.is_set():
            for record in consumer.consume(1000, 0.1):
                if not record.error():
                    self.seen.add(int(record.value()[:10]))
                # If the coordinator moves just after a rebalance, librdkafka never fetches the partitions.
                elif "Failed to fetch committed offsets" in record.error().str():
                    return


class Story(AdminCommands):
    def __init__(self, cluster, suite, chosen):
        super().__init__(cluster)
        self.suite, self.rest, self.max_pause, self.writer = suite, chosen.rest, chosen.max_pause, Writer(cluster)
        self.with_resting_group(lambda group: group.commit(offsets=RESTING_OFFSETS, asynchronous=False))

    def with_resting_group(self, action):
        """The active groups would hide a lost offset with their next commit, so a third group commits only once."""
        def attempt():
            with contextlib.closing(Consumer({"bootstrap.servers": self.cluster.bootstrap, "group.id": "resting", "log_level": 0})) as group:
                return action(group)

        return wait_until(attempt, "the resting group's coordinator", 60)

    def progress(self):
        time.sleep(self.rest)
        for partition in range(PARTITIONS):
            self.writer.await_progress(partition)

    @contextlib.contextmanager
    def phase(self, name):
        with self.suite.check(name, needed=True):
            self.progress()
            started = time.monotonic()
            yield
            self.progress()
            pause = max(self.writer.pause(partition, started) for partition in range(PARTITIONS))
            print(f"     longest pause {pause * 1000:.0f} ms: {name}", flush=True)
            equal(self.writer.failures, [], "failed produces")
            committed = self.with_resting_group(lambda group: group.committed([TopicPartition(TOPIC, at) for at in range(PARTITIONS)], 30))
            equal([each.offset for each in committed], [each.offset for each in RESTING_OFFSETS], "committed offsets")
            require(pause <= self.max_pause, f"nothing was acknowledged for {pause:.2f} s")

    def roll(self):
        """Waits only for /readyz between the restarts, as a StatefulSet does."""
        for node in (1, 2, 3):
            equal(self.cluster.brokers[node].terminate(), 0, "exit code")
            log = self.cluster.brokers[node].log_tail(500).rpartition(" stopping")[2]
            require("moved leadership to other brokers still_led=0" in log, log)
            self.cluster.start(node)
            time.sleep(self.rest)

    def remove(self, node):
        equal(self.cluster.brokers[node].terminate(), 0, "exit code")
        quorum = self.call("DescribeQuorum", 2, {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{}]}]})
        [voter] = [each for each in quorum["Topics"][0]["Partitions"][0]["CurrentVoters"] if each["ReplicaId"] == node]
        removed = self.call("RemoveRaftVoter", 0, {"ClusterId": None, "VoterId": node, "VoterDirectoryId": voter["ReplicaDirectoryId"]})
        equal(messages.errors(removed), set(), f"errors in {removed}")
        equal(self.unregister(node), None, "error")

    def move_all(self, replicas):
        address = self.cluster.live()[0].bootstrap
        for topic, partition in wire.partitions(address):
            equal(wire.reassign(address, topic, partition, replicas, timeout=60), 0, f"error code for {topic}-{partition}")
        wait_until(lambda: all(each.replicas == replicas for each in wire.partitions(address).values()), "the moves to finish", 300, 0.2)

    def balance(self):
        def is_balanced():
            plan = (report := self.report())["plan"]
            return not (plan["moves"] or plan["running"] or plan["pause"]) and report

        self.configure(strandline_balancer_enable="true", strandline_balancer_interval_ms=500, strandline_balancer_tolerance_percent=0)
        report = wait_until(is_balanced, "the balancer to finish", 300, 0.3)
        require(spread(report, "replicas") <= 1 and spread(report, "leaders") <= 2, report)


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--rolls", type=int, default=2)
    options.add_argument("--partitions", type=int, default=9, help="idle partitions that move with the others")
    options.add_argument("--rest", type=float, default=0, help="seconds of undisturbed load around each phase and after each restart")
    options.add_argument("--max-pause", type=float, default=30, help="a phase fails if it has a longer pause, in seconds")
    chosen = options.parse_args()
    # Garbage collection would pause the producer, which would look like a broker outage.
    gc.disable()
    suite = Suite("operations")
    with suite.story(), contextlib.closing(Cluster(5, SETTINGS, roles={**FOUR_BROKERS, 5: "broker"})) as cluster:
        cluster.start(1, 2, 3)
        load.create(cluster, TOPIC, PARTITIONS, retention_ms=-1)
        load.create(cluster, "idle", chosen.partitions)
        story = Story(cluster, suite, chosen)
        groups = {"pair": [Member(cluster, "pair"), Member(cluster, "pair")], "alone": [Member(cluster, "alone")]}
        members = [member for group in groups.values() for member in group]
        for client in (story.writer, *members):
            client.start()
        wait_until(lambda: all(member.seen for member in members), "all consumers to read", 120)
        for roll in range(1, chosen.rolls + 1):
            with story.phase(f"roll {roll} of three brokers"):
                story.roll()
        with story.phase("add broker 4, and drain broker 3"):
            cluster.start(4)
            says(story.run("drain", 3), 0, "broker 3 is drained")
        with story.phase("remove broker 3"):
            story.remove(3)
        with story.phase("add broker 5, and move every partition to it"):
            cluster.start(5)
            story.move_all([5, 4, 2])
        with story.phase("the balancer works by itself"):
            story.balance()
        with suite.check("every record is acknowledged, and appears once and in order", needed=True):
            story.writer.finish()
            kill_loop.verify(cluster, story.writer)
            print(f"     {story.writer.sent} records", flush=True)
        with suite.check("each group has read every record"):
            for name, group in groups.items():
                wait_until(lambda: len(set().union(*(member.seen.copy() for member in group))) == story.writer.sent, f"group {name}", 120, 0.2)
        for member in members:
            member.done.set()
        brokers.check_log(suite, cluster)
    suite.finish()


if __name__ == "__main__":
    main()
