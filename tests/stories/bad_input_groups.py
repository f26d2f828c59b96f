"""Tests consumer groups with hostile and excessive requests, with the feature disabled, and across a crash.

compare_admin.py checks the error codes of wrong epochs, unknown members and groups of the wrong kind against Kafka.
"""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import brokers  # noqa: E402
import messages  # noqa: E402
import raw_group  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from kafka_tools import dump  # noqa: E402
from strandline import Strandline  # noqa: E402

MEMBERS, PARTITIONS = 3000, 50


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

    def expressions(self):
        for expression in ("((a{1000}){1000}){1000}", "(" * 15_000 + ")" * 15_000, "(.*){1000}" * 100, "a)|(b"):
            equal(self.join("bombs", SubscribedTopicRegex=expression)["ErrorCode"], 128, f"the error for {expression[:30]}")
        equal(self.describe("bombs")["ErrorCode"], 69, "the error for a group that no member could join")
        equal(self.join("nested", SubscribedTopicRegex="(a*)*(a|aa)+b")["Assignment"], {"TopicPartitions": []}, "the assignment")

    def oversized(self):
        response = self.join("huge", SubscribedTopicNames=[f"{number:0200}" for number in range(10_000)])
        require(response["ErrorCode"] == -1 and "too large" in response["ErrorMessage"], response)
        equal(self.join("mixed", SubscribedTopicNames=["events"])["ErrorCode"], 0, "the error of a join")
        protocols = [{"Name": "range", "Metadata": bytes(2 << 20)}]
        request = {"GroupId": "mixed", "SessionTimeoutMs": 30_000, "ProtocolType": "consumer", "Protocols": protocols}
        equal(self.ask("JoinGroup", 3, request)["ErrorCode"], -1, "the error for 2 MiB of metadata")
        equal(len(self.describe("mixed")["Members"]), 1, "members")

    def crowd(self):
        before = self.broker.memory()[0]
        topics = ["events", *(f"missing-{number:0100}" for number in range(30))]
        members = [raw_group.Member(self.connections[at % 300], "crowd", f"member-{at}", SubscribedTopicNames=topics) for at in range(MEMBERS)]
        raw_group.beat(members)
        raw_group.settle(members, PARTITIONS)
        grown = self.broker.memory()[0] - before
        require(grown < 150 << 20, f"the broker has grown by {grown >> 20} MiB")
        metrics = {(name, *labels.values()): value for name, labels, value in self.broker.metrics("skip=kafka")}
        equal((metrics["strandline_group_members", "crowd"], metrics["strandline_groups_by_protocol", "classic"]), (MEMBERS, 0), "metrics")

    def crash(self):
        before = self.describe("crowd")
        self.broker.kill()
        self.broker.start()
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
    suite = Suite("bad-input-groups")
    with suite.story(), Strandline({"group.consumer.session.timeout.ms": "600000", "group.consumer.max.session.timeout.ms": "600000"}) as broker:
        story = Story(broker)
        for name, body in (("invalid, huge and exponential regular expressions", story.expressions), ("oversized subscriptions", story.oversized),
                           ("DumpLogSegments decodes the records", story.records), (f"{MEMBERS} members join at once", story.crowd),
                           ("the group survives kill -9", story.crash), ("the error for group.version=0 names the remedy", story.disabled)):
            with suite.check(name):
                body()
        brokers.check_log(suite, broker)
    suite.finish()


if __name__ == "__main__":
    main()
