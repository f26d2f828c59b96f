"""Checks that Kafka's unmodified command-line tools work with the broker."""

import argparse
import json
import re
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from kafka_tools import tool  # noqa: E402
from raw_group import Member, settle  # noqa: E402
from remote import Remote  # noqa: E402

TOPIC_ID = r"TopicId: (\S+)"


class Tools:
    def __init__(self, suite, broker, folder):
        self.suite, self.server, self.folder = suite, ("--bootstrap-server", broker.bootstrap), folder
        self.broker = broker

    def topics(self, *arguments, **options):
        return tool("TopicCommand", *self.server, *arguments, **options)

    def configs(self, *arguments, **options):
        return tool("ConfigCommand", *self.server, *arguments, **options)

    def groups(self, *arguments, **options):
        return tool("ConsumerGroupCommand", *self.server, *arguments, **options)

    def get_offsets(self, when, topic="tools"):
        lines = tool("GetOffsetShell", *self.server, "--topic", topic, "--time", when).split()
        return [int(each.rsplit(":", 1)[1]) for each in sorted(lines) if each.startswith(f"{topic}:") and each.rsplit(":", 1)[1]]

    def consume(self, *arguments):
        return tool("ConsoleConsumer", *self.server, "--timeout-ms", 20000, *arguments)

    def run(self):
        check = self.suite.check
        for name, body in (
                ("kafka-topics: create, list, describe", self.create),
                ("kafka-topics: alter partitions, delete", self.alter),
                ("kafka-topics: invalid requests are rejected", self.refused),
                ("kafka-console-producer and -consumer", self.console),
                ("kafka-console-consumer: group, formatter properties", self.console_group),
                ("kafka-get-offsets", self.offsets),
                ("kafka-consumer-groups: list, describe", self.describe_groups),
                ("kafka-consumer-groups: a consumer group", self.consumer_group),
                ("kafka-consumer-groups: reset by offset and time, export, import", self.export_offsets),
                ("kafka-consumer-groups and kafka-get-offsets: a time in the middle of a partition", self.offsets_by_time),
                ("kafka-consumer-groups: reset-offsets, delete-offsets, delete", self.reset_groups),
                ("kafka-configs: topic", self.topic_configs),
                ("kafka-configs: broker", self.broker_configs),
                ("kafka-configs: group, client metrics, logger", self.other_configs),
                ("kafka-features", self.features),
                ("kafka-delete-records", self.delete_records),
                ("kafka-log-dirs", self.log_dirs),
                ("R24: kafka-log-dirs shows the tiered bytes, and kafka-get-offsets their end", self.tiered_bytes),
                ("kafka-broker-api-versions", self.api_versions)):
            with check(name):
                body()

    def create(self):
        output = self.topics("--create", "--topic", "tools", "--partitions", 3, "--replication-factor", 1, "--config", "retention.ms=-1")
        require("Created topic tools" in output, output)
        wait_until(lambda: "tools" in self.topics("--list").split(), "the topic in the list", 20)
        output = self.topics("--describe", "--topic", "tools")
        require("PartitionCount: 3" in output and "ReplicationFactor: 1" in output and "retention.ms=-1" in output, output)
        equal(len(re.findall(r"Partition: \d+\s+Leader: \d+\s+Replicas: \d+\s+Isr: \d+", output)), 3, "partitions with a leader")
        equal(self.topics("--describe", "--unavailable-partitions").strip(), "", "unavailable partitions")
        equal(self.topics("--describe", "--under-replicated-partitions").strip(), "", "under-replicated partitions")
        equal(self.topics("--describe", "--topic", "tools", "--under-min-isr-partitions").strip(), "", "partitions below the minimum")
        equal(self.topics("--describe", "--topic", "tools", "--at-min-isr-partitions").count("Partition:"), 3, "partitions at the minimum")
        require("Topic: tools" in (found := self.topics("--describe", f"--topic-id={re.search(TOPIC_ID, output)[1]}", "--topics-with-overrides")), found)

    def alter(self):
        self.topics("--create", "--topic", "altered")
        self.topics("--alter", "--topic", "altered", "--partitions", 6)
        wait_until(lambda: "PartitionCount: 6" in self.topics("--describe", "--topic", "altered"), "six partitions", 20)
        self.topics("--delete", "--topic", "altered")
        wait_until(lambda: "altered" not in self.topics("--list").split(), "the topic to be gone", 20)
        require("already exists" not in self.topics("--create", "--if-not-exists", "--topic", "tools"), "--if-not-exists complained")

    def refused(self):
        output = self.topics("--create", "--topic", "tools", may_fail=True)
        require("already exists" in output, output)
        output = self.topics("--create", "--topic", "bad", "--config", "foo=bar", may_fail=True)
        require("InvalidConfiguration" in output or "nknown topic config" in output, output)
        output = self.topics("--create", "--topic", "bad", "--replication-factor", 9, may_fail=True)
        require("ReplicationFactor" in output or "eplication factor" in output, output)
        require("bad" not in self.topics("--list").split(), "a rejected topic exists")

    def console(self):
        lines = [f"key{n}\tvalue {n}" for n in range(300)]
        tool("ConsoleProducer", *self.server, "--topic", "tools", "--reader-property", "parse.key=true", "--compression-codec", "snappy",
             input="\n".join(lines) + "\n")
        output = self.consume("--topic", "tools", "--from-beginning", "--max-messages", 300, "--formatter-property", "print.key=true")
        equal(sorted(line for line in output.splitlines() if line.startswith("key")), sorted(lines), "lines read back")

    def console_group(self):
        output = self.consume("--topic", "tools", "--group", "shell", "--from-beginning", "--max-messages", 300,
                            "--formatter-property", "print.partition=true", "--formatter-property", "print.offset=true",
                            "--formatter-property", "print.timestamp=true", "--formatter-property", "print.headers=true")
        rows = [line for line in output.splitlines() if line.startswith("CreateTime:")]
        equal(len(rows), 300, "records with their metadata")
        require(all(re.match(r"CreateTime:\d{13}\tPartition:[0-2]\tOffset:\d+\tNO_HEADERS\tvalue \d+$", row) for row in rows), rows[0])

    def offsets(self):
        equal(self.get_offsets(-2), [0, 0, 0], "earliest")
        equal(sum(self.get_offsets(-1)), 300, "records by the latest offsets")
        equal(self.get_offsets("earliest"), [0, 0, 0], "earliest by name")
        equal(self.get_offsets("0"), [0, 0, 0], "by time")
        equal(self.get_offsets("earliest-local"), [0, 0, 0], "earliest local")
        require(max(self.get_offsets("max-timestamp")) >= 0, "maximum timestamp")
        # The tool omits partitions whose offset is -1. Nothing is tiered yet. `tiered_bytes` checks a tiered topic.
        equal(self.get_offsets("latest-tiered"), [], "latest tiered")
        is_tiered = "remote.storage.enable=true" in self.configs("--describe", "--all", "--topic", "tools")
        equal(self.get_offsets("earliest-pending-upload"), [0, 0, 0] if is_tiered else [], "earliest pending upload")

    def describe_groups(self):
        require("shell" in self.groups("--list").split(), "the group in the list")
        output = self.groups("--describe", "--group", "shell")
        rows = re.findall(r"^shell\s+tools\s+(\d)\s+(\d+)\s+(\d+)\s+(\d+)", output, re.MULTILINE)
        equal(sum(int(row[1]) for row in rows), 300, f"committed offsets in\n{output}\n")
        equal(sum(int(row[3]) for row in rows), 0, "lag")
        output = self.groups("--describe", "--group", "shell", "--state")
        require(re.search(r"^shell\s+.*Empty\s+0", output, re.MULTILINE), output)
        self.groups("--describe", "--group", "shell", "--members")
        output = self.groups("--list", "--state")
        require(re.search(r"^shell\s+.*Empty", output, re.MULTILINE), output)

    def consumer_group(self):
        output = self.consume("--include", "too.s", "--group", "modern", "--from-beginning", "--max-messages", 300, "--command-property", "group.protocol=consumer")
        equal(output.count("value "), 300, "records")
        coordinator = re.search(r"^modern\s+(\S+:\d+) ", self.groups("--describe", "--group", "modern", "--state"), re.MULTILINE)[1]
        with wire.Connection(coordinator, timeout=60) as connection:
            member = Member(connection, "modern", "one", SubscribedTopicNames=["tools"])
            settle([member], 3)
            output = self.groups("--describe", "--group", "modern", "--members", "--verbose")
            require(re.search(r"^modern\s+one\s.*tools:0,1,2\s.*tools:0,1,2", output, re.MULTILINE), output)
            require(re.search(r"^modern\s+Consumer\s+Stable", output := self.groups("--list", "--type", "consumer", "--state"), re.MULTILINE), output)
            require("inactive" in (output := self.groups("--reset-offsets", "--group", "modern", "--all-topics", "--to-earliest", "--execute", may_fail=True)), output)
            member.leave()
        require(re.search(r"^modern\s+Consumer\s+consumer", output := tool("GroupsCommand", *self.server, "--list"), re.MULTILINE), output)

    def export_offsets(self):
        def reset(*arguments):
            rows = re.findall(r"^tools,(\d),(\d+)$", self.groups("--reset-offsets", "--group", "modern", "--export", *arguments), re.MULTILINE)
            return [int(offset) for _, offset in sorted(rows)]

        topic, ends, path = ("--topic", "tools"), self.get_offsets(-1), Path(self.folder) / "offsets.csv"
        equal(reset(*topic, "--to-offset", 7, "--execute"), [7, 7, 7], "offsets")
        equal(reset(*topic, "--shift-by", -2, "--dry-run"), [5, 5, 5], "shifted offsets")
        equal(reset(*topic, "--by-duration", "PT1H", "--dry-run"), [0, 0, 0], "offsets of an hour ago")
        equal(reset("--all-topics", "--to-latest", "--dry-run"), ends, "latest offsets")
        path.write_text("tools,0,1\ntools,1,2\ntools,2,3\n")
        reset("--from-file", path, "--execute")
        equal(reset(*topic, "--to-current", "--dry-run"), [1, 2, 3], "imported offsets")
        require("success" in (output := self.groups("--delete", "--group", "modern")), output)

    def offsets_by_time(self):
        def reset(*arguments):
            output = self.groups("--reset-offsets", "--group", "timed", "--topic", "timed", "--export", *arguments)
            return int(re.search(r"^timed,0,(\d+)$", output, re.MULTILINE)[1])

        now, hour = int(time.time()), 3600
        load.create(self.broker, "timed", 1)
        load.send(self.broker, "timed", [{"partition": 0, "key": None, "value": "x", "headers": [], "timestamp": (now - age * hour) * 1000} for age in (8, 6, 4, 2)])
        equal(self.get_offsets((now - 7 * hour) * 1000, "timed"), [1], "the offset of seven hours ago")
        equal(reset("--by-duration", "PT3H", "--dry-run"), 3, "the offset of three hours ago")
        equal(reset("--to-datetime", time.strftime("%Y-%m-%dT%H:%M:%S.000Z", time.gmtime(now - 5 * hour)), "--execute"), 2, "the offset of five hours ago")
        require(re.search(r"^timed\s+timed\s+0\s+2\s+4\s+2", output := self.groups("--describe", "--all-groups"), re.MULTILINE), output)

    def reset_groups(self):
        self.groups("--reset-offsets", "--group", "shell", "--topic", "tools", "--to-earliest", "--execute")
        rows = re.findall(r"^shell\s+tools\s+\d\s+(\d+)\s+\d+\s+(\d+)", self.groups("--describe", "--group", "shell"), re.MULTILINE)
        equal((sum(int(row[0]) for row in rows), sum(int(row[1]) for row in rows)), (0, 300), "offsets and lag after the reset")
        require("Successful" in self.groups("--delete-offsets", "--group", "shell", "--topic", "tools:2"), "delete-offsets")
        output = self.groups("--delete", "--group", "shell")
        require("success" in output, output)
        require("shell" not in self.groups("--list").split(), "the deleted group is in the list")

    def topic_configs(self):
        entity = ("--entity-type", "topics", "--entity-name", "tools")
        path = Path(self.folder) / "topic.properties"
        path.write_text("max.message.bytes=123456\nsegment.bytes=2097152\n")
        self.configs("--alter", *entity, "--add-config-file", path)
        output = wait_until(lambda: (lambda text: text if "max.message.bytes=123456" in text else None)(self.configs("--describe", *entity)), "the new values", 20)
        require("segment.bytes=2097152" in output and "DYNAMIC_TOPIC_CONFIG" in output, output)
        self.configs("--alter", *entity, "--delete-config", "segment.bytes")
        wait_until(lambda: "segment.bytes=2097152" not in self.configs("--describe", *entity), "the default again", 20)
        output = self.configs("--alter", *entity, "--add-config", "cleanup.policy=banana", may_fail=True)
        require("banana" in output and "Completed" not in output, output)
        require("retention.bytes=-1" in self.configs("--describe", "--all", *entity), "describe --all")

    def broker_configs(self):
        broker_id = re.search(r"\(id: (\d+) ", tool("BrokerApiVersionsCommand", *self.server))[1]
        output = self.configs("--describe", "--all", "--entity-type", "brokers", "--entity-name", broker_id)
        require("num.partitions=4" in output and "STATIC_BROKER_CONFIG" in output, output[-3000:])

    def other_configs(self):
        broker_id = re.search(r"\(id: (\d+) ", tool("BrokerApiVersionsCommand", *self.server))[1]
        for kind, name, setting in (("groups", "tuned", "consumer.session.timeout.ms=50000"), ("client-metrics", "all", "interval.ms=60000")):
            self.configs("--alter", "--entity-type", kind, "--entity-name", name, "--add-config", setting)
            # Without a name, the tool finds the resource with ListConfigResources.
            wait_until(lambda: setting in self.configs("--describe", "--entity-type", kind), setting, 20)
        tool("ClientMetricsCommand", *self.server, "--delete", "--name", "all")
        logger = ("--broker-logger", broker_id)
        self.configs("--alter", *logger, "--add-config", "root=INFO")
        require("root=INFO" in (output := self.configs("--describe", *logger)), output)

    def features(self):
        def features(*arguments):
            return tool("FeatureCommand", *self.server, *arguments)

        def has_level(level):
            wait_until(lambda: re.search(rf"Feature: group.version\s.*FinalizedVersionLevel: {level}", features("describe")), f"level {level}", 20)

        require("can be downgraded" in (output := features("downgrade", "--feature", "group.version=0", "--dry-run")), output)
        has_level(1)
        features("disable", "--feature", "group.version")
        has_level(0)
        features("upgrade", "--feature", "group.version=1")
        has_level(1)
        if self.broker.kind in ("strandline", "cluster"):
            output = tool("FeatureCommand", *self.server, "upgrade", "--release-version", "4.0", may_fail=True)
            require("metadata.version" in output and "was upgraded" not in output, output)

    def delete_records(self):
        ends = self.get_offsets(-1)
        partition = max(range(3), key=lambda each: ends[each])
        path = Path(self.folder) / "delete.json"
        path.write_text(f'{{"partitions": [{{"topic": "tools", "partition": {partition}, "offset": {ends[partition] // 2}}}], "version": 1}}')
        output = tool("DeleteRecordsCommand", *self.server, "--offset-json-file", path)
        require(f"low_watermark: {ends[partition] // 2}" in output, output)
        equal(self.get_offsets(-2)[partition], ends[partition] // 2, "earliest")
        output = self.consume("--topic", "tools", "--from-beginning", "--max-messages", 300 - ends[partition] // 2)
        equal(len([line for line in output.splitlines() if line.startswith("value")]), 300 - ends[partition] // 2, "records left")

    def log_dirs(self):
        output = tool("LogDirsCommand", *self.server, "--describe", "--topic-list", "tools")
        require('"partition":"tools-0"' in output and '"error":null' in output, output)

    def tiered_bytes(self):
        if self.broker.kind not in ("strandline", "cluster"):
            return
        load.create(self.broker, "delayed", segment_bytes=1048576, remote_copy_lag_ms=-1, retention_ms=-1, remote_copy_lag_bytes=1_000_000)
        load.create(self.broker, "tiered", segment_bytes=1048576, local_retention_ms=1)
        for topic in ("delayed", "tiered"):
            load.send(self.broker, topic, [{"partition": 0, "key": None, "value": "x" * 700_000, "headers": [], "timestamp": 0}] * 4)
        self.broker.wait_cold("tiered")
        # Less than `remote.copy.lag.bytes` follows the third record.
        wait_until(lambda: self.get_offsets("earliest-pending-upload", "delayed") == [2], "two tiered records")
        output = tool("LogDirsCommand", *self.server, "--describe", "--topic-list", "tiered")
        dirs = [each for broker in json.loads(output.splitlines()[-1])["brokers"] for each in broker["logDirs"]]
        [size] = [partition["size"] for each in dirs if each["logDir"] == "remote://bucket" for partition in each["partitions"]]
        require(700_000 < size < 2_900_000, output)
        wait_until(lambda: self.get_offsets("latest-tiered", "tiered") == [3], "all records to be tiered")
        equal(self.get_offsets("earliest-pending-upload", "tiered"), [4], "the end of the tiered records")
        equal(self.get_offsets("earliest-pending-upload", "delayed"), [2], "the end of the delayed uploads")

    def api_versions(self):
        output = tool("BrokerApiVersionsCommand", *self.server)
        require(re.search(r"Produce\(0\): 0 to \d+", output) and re.search(r"Fetch\(1\): \d+ to \d+", output), output)


def main():
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--bootstrap")
    chosen = options.parse_args()
    suite = Suite("kafka-tools")
    broker = Remote(chosen.bootstrap) if chosen.bootstrap else brokers.make({"num.partitions": "4"})
    with suite.story(), broker, tempfile.TemporaryDirectory() as folder:
        Tools(suite, broker, folder).run()
        brokers.check_log(suite, broker)
    suite.finish()


if __name__ == "__main__":
    main()
