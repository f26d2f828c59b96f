"""Rolls three brokers from the previous release to this version, back, and forward again, and then raises the feature level.

    upgrade.py [--old BINARY]

Without --old, it builds OLD_RELEASE from its commit in docs/releases.md, which takes several minutes.
Idempotent producers, groups and transactions run throughout, with librdkafka and Java. After each restart, a consumer replays the tiered records.
"""

import argparse
import re
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import load  # noqa: E402
import messages  # noqa: E402
import wire  # noqa: E402
from broker import inherited  # noqa: E402
from bucket_commands import BucketCommands  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from flight_topic import FlightTopic  # noqa: E402
from histories.workload import Workload  # noqa: E402
from kafka_tools import tool  # noqa: E402
from releases import build_release, refusal_of, restart_with  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from strandline import binary  # noqa: E402

OLD_RELEASE = "0.2.0"
FEATURE, LEVEL = "strandline.metadata.version", 1
SETTINGS = {"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3", "strandline.cluster.secret": "quiet",
            "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector"}
# Only this version knows these settings. They make it sweep the bucket and delete merged objects during the test.
NEW_SETTINGS = {"strandline.recovery.interval.ms": "1000", "strandline.tier.sweep.interval.ms": "3000", "strandline.tier.delete.delay.ms": "5000"}
NEW_TOPIC_SETTING = "strandline.tier.outage.policy"
INVALID_CONFIG = 40
# The number of small segments that the broker merges.
MERGED = 24


class Story:
    def __init__(self, cluster, s3, old):
        self.cluster, self.s3, self.old = cluster, s3, str(old)
        self.bucket = BucketCommands(s3.settings(), s3.environment())
        self.large = []
        for number, node in cluster.brokers.items():
            node.settings["broker.rack"] = f"rack-{number}"
            self.install(node, self.old)

    def install(self, node, program):
        node.program = program
        node.settings.update(dict.fromkeys(NEW_SETTINGS) if program == self.old else NEW_SETTINGS)

    def start(self):
        self.cluster.start()
        self.workload = Workload(self.cluster, with_java=True)
        self.small = FlightTopic(self.cluster, "small", local_retention_bytes=-1, strandline_tier_max_delay_ms=1)
        self.tier_more()

    def roll(self, program):
        for number, node in self.cluster.brokers.items():
            if node.program != self.old:
                wait_until(lambda: node.get("/may-stop")[0] == 200, f"node {number} to allow its stop", 120)
            self.install(node, program)
            restart_with(self.cluster, number, program)
            self.workload.await_progress()
            self.tier_more()
            # A scrape makes a broker ask the others, which may have another version.
            for each in self.cluster.live():
                each.metrics()
            if number == 2 and program != self.old:
                says(self.raise_level(), "Could not upgrade")
                says(self.raise_level_at(node), "broker 3 supports levels 0 to 0")

    def tier_more(self):
        """Creates and deletes a topic, and tiers a new one with segments that get seek hints. Then replays all earlier ones."""
        name = f"large-{len(self.large)}"
        load.create(self.cluster, f"deleted-{name}")
        wire.delete_topic(self.cluster.bootstrap, f"deleted-{name}")
        self.large.append(FlightTopic(self.cluster, name, segment_bytes=4 << 20).send(6).make_cold())
        for topic in self.large:
            topic.replay()

    def upload_small_segments(self, count):
        for _ in range(count):
            wait_until(lambda: self.small.offer(self.cluster.brokers[self.cluster.leader("small")]) == 0, "the append", 60)
            wait_until(lambda: self.small.offset(wire.LATEST_TIERED) + 1 == self.small.ends[0], "the upload", 60)

    def replay_small_segments(self):
        self.upload_small_segments(1)
        self.small.make_cold().replay()

    def verify_bucket(self):
        """Both versions must find the bucket intact."""
        self.bucket.expect()
        settings = [f"--set={name}={value}" for name, value in self.bucket.settings.items()]
        done = subprocess.run([self.old, "verify", self.bucket.url, *settings], env={**inherited(), **self.bucket.env}, capture_output=True, text=True)
        equal(done.returncode, 0, f"exit code of the old verify\n{done.stdout}{done.stderr}")

    def features(self, *arguments):
        return tool("FeatureCommand", "--bootstrap-server", self.cluster.bootstrap, *arguments, may_fail=True)

    def raise_level(self):
        return self.features("upgrade", "--feature", f"{FEATURE}={LEVEL}")

    def raise_level_at(self, node):
        """Kafka's tool may choose an old broker, which lacks the API. This request reaches the controller."""
        update = {"Feature": FEATURE, "MaxVersionLevel": LEVEL, "UpgradeType": 1}
        with wire.Connection(node.bootstrap, timeout=60) as connection:
            return str(messages.call(connection, "UpdateFeatures", 1, {"timeoutMs": 30_000, "FeatureUpdates": [update]}))

    def add_user(self):
        return tool("ConfigCommand", "--bootstrap-server", self.cluster.bootstrap, "--alter", "--entity-type", "users", "--entity-name", "alice",
                    "--add-config", "SCRAM-SHA-512=[password=secret]", may_fail=True)

    def refuses_rollback(self, number):
        """Returns the error of the old version. The node then returns to this version."""
        node = self.cluster.brokers[number]
        equal(node.terminate(120), 0, "exit code")
        self.install(node, self.old)
        try:
            return refusal_of(node, self.old)
        finally:
            self.install(node, binary())
            self.cluster.start(number)
            self.cluster.await_in_sync()
            self.workload.await_progress()


def says(output, text):
    require(text in output, f"expected '{text}' in: {output}")


def check(suite, story):
    with suite.check("the old version serves the clients", needed=True):
        story.start()
        story.upload_small_segments(MERGED // 2)
    with suite.check("the brokers roll to this version, and the level cannot rise before the last one", needed=True):
        story.roll(binary())
    with suite.check("this version merges the segments of both versions, and writes no new kinds of metadata", needed=True):
        story.upload_small_segments(MERGED // 2)
        wait_until(lambda: len(story.bucket.segments("small")) == 1, "the merge", 60, 0.5)
        says(story.add_user(), f"needs level {LEVEL}")
        balance = subprocess.run([binary(), "balance", "--bootstrap-server", story.cluster.bootstrap], env=inherited(), capture_output=True, text=True)
        says(balance.stderr, f"needs level {LEVEL}")
        story.verify_bucket()
    with suite.check("the brokers roll back, and the old version reads everything", needed=True):
        FlightTopic(story.cluster, "configured").set(NEW_TOPIC_SETTING, "drop")
        story.roll(story.old)
        require(story.cluster.logged(NEW_TOPIC_SETTING), "the old version must warn about the setting that it ignores")
        equal(wire.set_topic_config(story.cluster.brokers[1].bootstrap, "configured", "retention.ms", 10**9), INVALID_CONFIG, "error code")
        story.replay_small_segments()
        story.verify_bucket()
    with suite.check("the brokers roll forward again", needed=True):
        story.roll(binary())
        story.replay_small_segments()
        equal(story.cluster.logged("may lack records"), [], "doubts about the disks")
    with suite.check("consumer groups alone prevent a rollback", needed=True):
        says(story.features("upgrade", "--feature", "group.version=1"), "was upgraded to 1")
        says(story.refuses_rollback(1), "does not support level 1 of feature 'group.version'")
        says(story.features("downgrade", "--feature", "group.version=0"), "was downgraded to 0")
    with suite.check("one command raises the level, which cannot be lowered", needed=True):
        says(story.raise_level(), f"was upgraded to {LEVEL}")
        says(story.features("downgrade", "--unsafe", "--feature", f"{FEATURE}=0"), "cannot be downgraded")
    with suite.check("the old version then refuses to start, and says why"):
        reason = story.refuses_rollback(1)
        print(f"     {reason}")
        says(reason, f"does not support level {LEVEL} of feature '{FEATURE}'")
    with suite.check("the old version also refuses metadata of the new level"):
        says(story.add_user(), "Completed updating config")
        says(story.refuses_rollback(2), "is unknown to this version")
    with suite.check("no produce failed, and no record is lost or duplicated"):
        print(f"     {story.workload.verify(0)} records, {story.workload.client_faults()}")
        story.verify_bucket()
    with suite.check("the logs have no unexpected lines"):
        # The refused start of node 1 has opened its log directory, which the next start therefore checks.
        lines = [line for line in story.cluster.complaints() if not re.match("node 1: .*the log directory may lack records", line)]
        lines = [line for line in lines if NEW_TOPIC_SETTING not in line]
        require(not lines, "\n".join(lines[:30]))


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--old", type=Path)
    old = Path(options.parse_args().old or build_release(OLD_RELEASE)).resolve()
    suite = Suite("upgrade")
    with suite.story(), SeaweedFS() as s3:
        cluster = Cluster(settings={**SETTINGS, **s3.settings()}, env=s3.environment())
        try:
            check(suite, Story(cluster, s3, old))
        finally:
            cluster.close()
    suite.finish()


if __name__ == "__main__":
    main()
