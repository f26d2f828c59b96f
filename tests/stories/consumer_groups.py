"""Rolls the members of one group per client library from the classic protocol to the consumer protocol and back, under load.

The coordinator's broker is killed in each step of the roll, while the new members join. It is also killed while a static member of each
protocol restarts, and all other groups are stable. A library without the consumer protocol is replaced by librdkafka for those steps, so its
remaining member runs as a classic member of a consumer group.
"""

import argparse
import subprocess
import sys
import tempfile
import threading
from collections import Counter
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "clients"))

from clients import COMMANDS, SARAMA  # noqa: E402  (also makes tests/lib importable)

import load  # noqa: E402
import messages  # noqa: E402
import wire  # noqa: E402
from broker import die_with_parent  # noqa: E402
from checks import Failed, Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster  # noqa: E402
from strandline import DEFAULTS  # noqa: E402

TOPIC, PARTITIONS = "events", 4
SETTINGS = {**DEFAULTS, "offsets.topic.num.partitions": "1", "group.consumer.min.heartbeat.interval.ms": "100",
            "group.consumer.heartbeat.interval.ms": "500"}
STICKY = "partition.assignment.strategy=org.apache.kafka.clients.consumer.CooperativeStickyAssignor"
STATIC = "java-static"
# Each group has a library, and the settings of its classic members.
GROUPS = {
    "java-cooperative": ("java", ["heartbeat.interval.ms=500", STICKY]),
    STATIC: ("java", ["heartbeat.interval.ms=500"]),
    "librdkafka": ("confluent-kafka", ["heartbeat.interval.ms=500", "partition.assignment.strategy=cooperative-sticky"]),
    **{name: (name, []) for name in ("franz-go", "sarama", "kafkajs", "kafka-python", "aiokafka")}}
WITH_BOTH_PROTOCOLS = ("java", "confluent-kafka", "franz-go")


class Member:
    """A running adapter, and the records that it has reported."""

    def __init__(self, command):
        self.errors, self.records = tempfile.TemporaryFile("w+"), {"read": [], "committed": []}
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.errors, text=True, preexec_fn=die_with_parent)
        self.reader = threading.Thread(target=self.collect, daemon=True)
        self.reader.start()

    def collect(self):
        for line in self.process.stdout:
            kind, *place = line.split() or [""]
            if kind in self.records:
                self.records[kind].append(tuple(map(int, place)))

    def complaint(self):
        self.errors.seek(0)
        return f"{self.process.args[-6:]}: exit code {self.process.poll()}\n{self.errors.read()[-2000:]}"

    def await_exit(self):
        require(self.process.wait(120) == 0, self.complaint())
        self.reader.join()


class Story:
    def __init__(self, cluster, groups, timeout):
        self.cluster, self.groups, self.timeout = cluster, groups, timeout
        self.running, self.all = {}, {group: [] for group in groups}
        self.is_done, self.producer = threading.Event(), threading.Thread(target=self.produce, daemon=True)

    def produce(self):
        producer = load.producer(self.cluster.bootstrap)
        while not self.is_done.wait(0.25):
            for partition in [*range(PARTITIONS)] * 10:
                producer.produce(TOPIC, b"value", partition=partition)
            producer.poll(0)
        producer.flush(120)

    def ask(self, api, version, request):
        with wire.Connection(self.cluster.brokers[self.coordinator()].bootstrap, timeout=60) as connection:
            return messages.call(connection, api, version, request)

    def coordinator(self):
        return self.cluster.leader("__consumer_offsets")

    def stop(self, slot, groups):
        """Stops the member in this slot of each group."""
        old = [self.running.pop((group, slot)) for group in groups]
        for member in old:
            member.process.stdin.close()
        for member in old:
            member.await_exit()

    def start(self, slot, protocol, groups):
        for group in groups:
            library, settings = GROUPS[group]
            if protocol == "consumer":
                library, settings = library if library in WITH_BOTH_PROTOCOLS else "confluent-kafka", ["group.protocol=consumer"]
            instance = [f"group.instance.id=instance-{slot}"] if group == STATIC else []
            command = SARAMA if library == "sarama" else COMMANDS[library]
            self.running[group, slot] = Member([*command, self.cluster.bootstrap, "follow", TOPIC, group, *settings, *instance])
            self.all[group].append(self.running[group, slot])

    def settle(self, kind):
        """Waits until each group is stable and of this kind, and each member reads two partitions and commits."""
        def is_stable():
            listed = {each["GroupId"]: (each["GroupType"], each["GroupState"]) for each in self.ask("ListGroups", 5, {})["Groups"]}
            equal(listed, dict.fromkeys(self.groups, (kind, "Stable")), "the groups")
            return True

        read_before = {key: len(member.records["read"]) for key, member in self.running.items()}
        committed_before = {key: len(member.records["committed"]) for key, member in self.running.items()}
        stuck = [self.groups[0]]

        def all_read():
            for (group, slot), member in self.running.items():
                if member.process.poll() is not None:
                    raise SystemExit(member.complaint())
            for group in self.groups:
                newest = [{partition for partition, _ in self.running[group, slot].records["read"][read_before[group, slot]:][-60:]} for slot in (0, 1)]
                have_committed = all(len(self.running[group, slot].records["committed"]) > committed_before[group, slot] for slot in (0, 1))
                if not len(newest[0]) == len(newest[1]) == 2 or newest[0] & newest[1] or not have_committed:
                    stuck[:] = group, newest
                    return False
            return True

        try:
            wait_until(lambda: all_read() and is_stable(), "all members to read and commit", self.timeout, 0.25)
        except Failed as error:
            group = stuck[0]
            details = [self.ask("ConsumerGroupDescribe", 1, {"GroupIds": [group]}), self.ask("DescribeGroups", 5, {"Groups": [group]}),
                       *(self.running[group, slot].complaint() for slot in (0, 1))]
            raise Failed("\n".join(map(str, (error, f"the last group that did not read or commit, and its partitions: {stuck}", *details)))) from None

    def committed(self):
        topics = [{"Name": TOPIC, "PartitionIndexes": [*range(PARTITIONS)]}]
        response = self.ask("OffsetFetch", 8, {"Groups": [{"GroupId": group, "Topics": topics} for group in self.groups]})
        equal(messages.errors(response), set(), "errors of OffsetFetch")
        return {(group["GroupId"], each["PartitionIndex"]): each["CommittedOffset"] for group in response["Groups"] for each in group["Topics"][0]["Partitions"]}

    def kill_coordinator(self, node):
        """Checks that the next coordinator has each acknowledged commit, and starts the broker again."""
        self.cluster.kill(node)
        acknowledged = {}
        for group, members in self.all.items():
            for partition, offset in (each for member in members for each in member.records["committed"][:]):
                acknowledged[group, partition] = max(offset + 1, acknowledged.get((group, partition), 0))
        stored = wait_until(self.committed, "the next coordinator", self.timeout)
        equal({key: (stored[key], offset) for key, offset in acknowledged.items() if stored[key] < offset}, {}, "lost commits")
        self.cluster.start(node)

    def describe(self, group):
        """Returns a group of either kind."""
        [described] = self.ask("ConsumerGroupDescribe", 1, {"GroupIds": [group]})["Groups"]
        if described["ErrorCode"]:
            [described] = self.ask("DescribeGroups", 6, {"Groups": [group]})["Groups"]
        equal(described["ErrorCode"], 0, f"the error for {group}")
        return described

    def member_ids(self, group):
        return {each["MemberId"] for each in self.describe(group)["Members"]}

    def epoch(self, group):
        """Returns the group epoch, or the generation. No API describes a generation, but a heartbeat must have it."""
        described = self.describe(group)
        if "GroupEpoch" in described:
            return described["GroupEpoch"]
        heartbeat = {"GroupId": group, "MemberId": described["Members"][0]["MemberId"]}
        return next(each for each in range(1, 200) if self.ask("Heartbeat", 4, {**heartbeat, "GenerationId": each})["ErrorCode"] == 0)

    def roll(self, slot, protocol, kind):
        """Replaces one member of each group. Kills the coordinator as soon as it has admitted the new member of the first group."""
        self.cluster.await_in_sync()
        node, known = self.coordinator(), wait_until(lambda: self.member_ids(self.groups[0]), "the members")
        self.stop(slot, self.groups)
        self.start(slot, protocol, self.groups)
        wait_until(lambda: self.member_ids(self.groups[0]) - known, "the new member", self.timeout)
        self.kill_coordinator(node)
        self.settle(kind)

    def restart_static_member(self, kind):
        self.cluster.await_in_sync()
        node, epoch = self.coordinator(), wait_until(lambda: self.epoch(STATIC), "the epoch")
        self.stop(0, [STATIC])
        self.start(0, kind, [STATIC])
        self.kill_coordinator(node)
        self.settle(kind)
        equal(wait_until(lambda: self.epoch(STATIC), "the epoch"), epoch, "the group epoch or the generation")

    def finish(self):
        self.is_done.set()
        self.producer.join()
        ends = [wait_until(lambda: [wire.list_offset(self.cluster.bootstrap, TOPIC, each, wire.LATEST)], "the end")[0] for each in range(PARTITIONS)]
        produced = {(partition, offset) for partition, end in enumerate(ends) for offset in range(end)}
        for group, members in self.all.items():
            wait_until(lambda: produced == {each for member in members for each in member.records["read"]}, f"{group} to read every record", 60, 0.25)
            twice = Counter(each for member in members for each in member.records["committed"]).most_common(1)
            require(all(count == 1 for _, count in twice), f"{group} read and committed a record again after its commit: {twice}")

    def run(self, suite):
        equal(wire.create_topic(self.cluster.bootstrap, TOPIC, PARTITIONS)[0], 0, "the error of CreateTopics")
        self.producer.start()
        with suite.check("two classic members in each group", needed=True):
            self.start(0, "classic", self.groups)
            self.start(1, "classic", self.groups)
            self.settle("classic")
        for name, slot, protocol, kind in (("one member of each protocol", 0, "consumer", "consumer"),
                                           ("only the consumer protocol", 1, "consumer", "consumer"),
                                           ("a classic member joins a consumer group", 0, "classic", "consumer"),
                                           ("the groups are classic again", 1, "classic", "classic")):
            with suite.check(f"{name}, while the coordinator is killed", needed=True):
                self.roll(slot, protocol, kind)
            if slot == 1 and STATIC in self.groups:
                with suite.check(f"a static member of a {kind} group restarts without a rebalance, while the coordinator is killed", needed=True):
                    self.restart_static_member(kind)
        with suite.check("no record is missed, and none is read again after its commit"):
            self.finish()
        with suite.check("the brokers logged no unexpected warning"):
            equal(self.cluster.complaints(EXPECTED_AFTER_FAULTS), [], "log lines")


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--groups", nargs="+", choices=GROUPS, default=list(GROUPS))
    options.add_argument("--timeout", type=int, default=150, help="the seconds that each stage may take")
    chosen, suite = options.parse_args(), Suite("consumer-groups")
    with suite.story(), Cluster(3, SETTINGS) as cluster:
        Story(cluster, chosen.groups, chosen.timeout).run(suite)
    suite.finish()


if __name__ == "__main__":
    main()
