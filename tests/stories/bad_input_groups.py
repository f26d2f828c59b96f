"""Tests consumer groups with hostile and excessive requests, with the feature disabled, and across a crash.

compare_admin.py checks the error codes of wrong epochs, unknown members and groups of the wrong kind against Kafka.
"""

import contextlib
import random
import resource
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
import messages  # noqa: E402
import raw_group  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from confluent_kafka import Consumer  # noqa: E402
from kafka_tools import dump  # noqa: E402
from strandline import Strandline  # noqa: E402

MEMBERS, PARTITIONS, SLOW_TOPICS = 3000, 50, 1500
PROTOCOLS = "group.coordinator.rebalance.protocols"
# Takes about 4 ms for each name from `create_varied_topics`.
SLOW_EXPRESSION = "(.*a.{20})?" * 130


class Story:
    def __init__(self, broker):
        self.broker, self.connections = broker, raw_group.connect(broker.bootstrap, 300)
        raw_group.prepare(self.connections[0], **{"events": PARTITIONS, "a" * 200: 1})

    def ask(self, api, version, request):
        with wire.Connection(self.broker.bootstrap, timeout=120) as connection:
            return messages.call(connection, api, version, request)

    def join(self, group, **fields):
        return self.ask("ConsumerGroupHeartbeat", 1, raw_group.joining(group, "member", **fields))

    def describe(self, group):
        return self.ask("ConsumerGroupDescribe", 1, {"GroupIds": [group]})["Groups"][0]

    @contextlib.contextmanager
    def bounded_memory(self):
        """Requires that the peak memory stays within 150 MiB of the memory before the block."""
        Path(f"/proc/{self.broker.process.pid}/clear_refs").write_text("5")  # resets the peak
        before = self.broker.memory()[0]
        yield
        grown = self.broker.memory()[1] - before
        print(f"     the peak was {grown >> 20} MiB higher")
        require(grown < 150 << 20, f"the broker has grown by {grown >> 20} MiB")

    def real_client(self):
        raw_group.prepare(self.connections[0], **{"shop-a": 2, "workshop": 1})
        settings = {"bootstrap.servers": self.broker.bootstrap, "group.id": "shops", "group.protocol": "consumer", "group.remote.assignor": "range"}
        with contextlib.closing(Consumer(settings)) as consumer:
            def owned():
                consumer.poll(0.05)
                return sorted(each.topic for each in consumer.assignment())

            consumer.subscribe(["^shop-.*"])
            wait_until(lambda: owned() == ["shop-a"] * 2, "the partitions of the first topic")
            load.create(self.broker, "shop-b", 1)
            wait_until(lambda: owned() == ["shop-a", "shop-a", "shop-b"], "the partition of the new topic")
            group = self.describe("shops")
            equal((group["AssignorName"], "shop-.*" in group["Members"][0]["SubscribedTopicRegex"]), ("range", True), "the group")

    def expressions(self):
        for expression in ("((a{1000}){1000}){1000}", "(" * 15_000 + ")" * 15_000, "(.*){1000}" * 100, "a)|(b"):
            equal(self.join("bombs", SubscribedTopicRegex=expression)["ErrorCode"], 128, f"the error for {expression[:30]}")
        equal(self.describe("bombs")["ErrorCode"], 69, "the error for a group that no member could join")
        equal(self.join("nested", SubscribedTopicRegex="(a*)*(a|aa)+b")["Assignment"], {"TopicPartitions": []}, "the assignment")

    def create_varied_topics(self, seeds):
        """The names are so varied that the matcher cannot cache its states."""
        names = ["".join(random.Random(seed).choices("ab", k=240)) for seed in seeds]
        raw_group.prepare(self.connections[0], **dict.fromkeys(names, 1))

    def many_expressions(self):
        """The expressions together need about a minute of CPU time, so the broker must tell most members to retry."""
        self.create_varied_topics(range(4))
        resident = raw_group.Member(self.connections[0], "resident", "member", SubscribedTopicRegex="ev.*")
        raw_group.settle([resident], PARTITIONS)
        connections = raw_group.connect(self.broker.bootstrap, MEMBERS)
        requests = [raw_group.joining("expressions", f"member-{at}", SubscribedTopicRegex=f"{SLOW_EXPRESSION}[c-z]{at}") for at in range(MEMBERS)]
        waiting = [messages.send(connection, "ConsumerGroupHeartbeat", 1, request) for connection, request in zip(connections, requests)]
        # The new topic makes the resident's expression out of date. Its heartbeat must succeed nevertheless.
        equal(wire.create_topic(self.broker.bootstrap, "later", 1)[0], 0, "the error of CreateTopics")
        raw_group.beat([resident])
        codes = [receive()["ErrorCode"] for receive in waiting]
        equal(set(codes), {0, 14}, "the errors of the joins")
        equal(len(self.describe("expressions")["Members"]), codes.count(0), "members")
        equal(self.ask("ConsumerGroupHeartbeat", 1, requests[codes.index(14)])["ErrorCode"], 0, "the error of a retry")
        for connection in connections:
            connection.socket.close()

    def slow_expression(self):
        self.create_varied_topics(range(4, SLOW_TOPICS))
        response = self.join("slow", SubscribedTopicRegex=f"{SLOW_EXPRESSION}[c-z]")
        require(response["ErrorCode"] == 128 and "to search the topics" in response["ErrorMessage"], response)

    def classic_crowd(self):
        connections = raw_group.connect(self.broker.bootstrap, MEMBERS)
        protocols = [{"Name": "range", "Metadata": bytes(1000)}]
        request = {"GroupId": "classic-crowd", "SessionTimeoutMs": 600_000, "RebalanceTimeoutMs": 600_000, "ProtocolType": "other", "Protocols": protocols}

        def join(ids):
            waiting = [messages.send(connection, "JoinGroup", 5, {**request, "MemberId": id}) for connection, id in zip(connections, ids)]
            return [receive() for receive in waiting]

        # The rebalance waits for each member that has got its id.
        joined = join([each["MemberId"] for each in join([""] * MEMBERS)])
        equal({(each["ErrorCode"], each["GenerationId"]) for each in joined}, {(0, 1)}, "the errors and generations")
        [leader] = [each for each in joined if each["Members"]]
        equal(len(leader["Members"]), MEMBERS, "members")
        sync = {"GroupId": "classic-crowd", "MemberId": leader["MemberId"], "GenerationId": 1}
        equal(self.ask("SyncGroup", 3, sync)["ErrorCode"], -1, "the error for 3 MB of metadata, which the log refuses")  # G-70
        for connection in connections:
            connection.socket.close()

    def oversized(self):
        response = self.join("huge", SubscribedTopicNames=[f"{number:0200}" for number in range(10_000)])
        require(response["ErrorCode"] == -1 and "too large" in response["ErrorMessage"], response)
        equal(self.join("mixed", SubscribedTopicNames=["events"])["ErrorCode"], 0, "the error of a join")
        protocols = [{"Name": "range", "Metadata": bytes(2 << 20)}]
        request = {"GroupId": "mixed", "SessionTimeoutMs": 30_000, "ProtocolType": "consumer", "Protocols": protocols}
        equal(self.ask("JoinGroup", 3, request)["ErrorCode"], -1, "the error for 2 MiB of metadata")
        equal(len(self.describe("mixed")["Members"]), 1, "members")

    def crowd(self):
        topics = ["events", *(f"missing-{number:0100}" for number in range(30))]
        members = [raw_group.Member(self.connections[at % 300], "crowd", f"member-{at}", SubscribedTopicNames=topics) for at in range(MEMBERS)]
        raw_group.beat(members)
        raw_group.settle(members, PARTITIONS)
        metrics = {(name, *labels.values()): value for name, labels, value in self.broker.metrics("skip=kafka")}
        equal((metrics["strandline_group_members", "crowd"], metrics["strandline_groups_by_protocol", "classic"]), (MEMBERS, 0), "metrics")

    def crash(self):
        before = self.describe("crowd")
        self.broker.kill()
        self.broker.start()
        self.connections = raw_group.connect(self.broker.bootstrap, 1)
        wait_until(lambda: self.describe("crowd") == before, "the same group")

    def records(self):
        """Kafka's tool decodes the records with Kafka's own classes."""
        equal(self.join("a", SubscribedTopicRegex="ev.*")["ErrorCode"], 0, "the error of a join")
        files = [path for paths in self.broker.log_files("__consumer_offsets").values() for path in paths if path.stat().st_size]
        text = "\n".join(dump(files, "--offsets-decoder", gaps=True))
        for field in ("metadataHash", '"topics":["events"]', '"subscribedTopicRegex":"ev.*"', "assignmentTimestamp", "assignmentEpochs"):
            require(field in text, f"{field} is missing from\n{text[-2000:]}")

    def disabled(self):
        update = {"FeatureUpdates": [{"Feature": "group.version", "MaxVersionLevel": 0, "UpgradeType": 2}]}
        equal(self.ask("UpdateFeatures", 1, update)["ErrorCode"], 0, "the error of UpdateFeatures")
        response = self.join("late", SubscribedTopicNames=["events"])
        require(response["ErrorCode"] == 35 and "group.version=1" in response["ErrorMessage"], response)


def main():
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    suite = Suite("bad-input-groups")
    with suite.story(), Strandline({"group.consumer.session.timeout.ms": "600000", "group.consumer.max.session.timeout.ms": "600000"}) as broker:
        story = Story(broker)
        for name, body in (("librdkafka lets the broker match a regular expression and assign ranges", story.real_client),
                           ("invalid, huge and exponential regular expressions", story.expressions), ("oversized subscriptions", story.oversized),
                           ("DumpLogSegments decodes the records", story.records), (f"{MEMBERS} members join at once", story.crowd),
                           ("the group survives kill -9", story.crash),
                           (f"{MEMBERS} classic members join at once", story.classic_crowd),
                           (f"{MEMBERS} members join at once with different expressions", story.many_expressions),
                           ("an expression that needs too much CPU time is refused", story.slow_expression),
                           ("the error for group.version=0 names the remedy", story.disabled)):
            with suite.check(name), contextlib.nullcontext() if body == story.crash else story.bounded_memory():
                body()
        brokers.check_log(suite, broker)
    with suite.check("group.coordinator.rebalance.protocols turns consumer groups off"), Strandline({PROTOCOLS: "classic"}) as broker:
        story = Story(broker)
        response = story.join("late", SubscribedTopicNames=["events"])
        require(response["ErrorCode"] == 35 and PROTOCOLS in response["ErrorMessage"], response)
        equal(story.describe("late")["ErrorCode"], 35, "the error of ConsumerGroupDescribe")
    suite.finish()


if __name__ == "__main__":
    main()
