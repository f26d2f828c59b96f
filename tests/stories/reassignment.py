"""Tests reassignment between four brokers under load, with kafka-reassign-partitions and with raw requests (R-18, R-19, S-33)."""

import json
import sys
import tempfile
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import kill_loop  # noqa: E402
import load  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, FOUR_BROKERS, Cluster  # noqa: E402
from confluent_kafka import Consumer, TopicPartition  # noqa: E402
from confluent_kafka.admin import ConfigResource, NewTopic  # noqa: E402
from kafka_tools import tool  # noqa: E402
from replica_repairs import admin, configure, large  # noqa: E402
from replicas import OFFSETS, produce  # noqa: E402

RATE = 1_000_000
SETTINGS = {"offsets.topic.num.partitions": "1", "offsets.topic.replication.factor": "1", "replica.fetch.max.bytes": "250000",
            "leader.replication.throttled.rate": str(RATE), "follower.replication.throttled.rate": str(RATE)}
INVALID_REPLICATION_FACTOR = 38


def create(cluster, topic, *assignment, **configs):
    client = admin(cluster)
    configs = {name.replace("_", "."): value for name, value in configs.items()}
    client.create_topics([NewTopic(topic, len(assignment), replica_assignment=list(assignment), config=configs)])[topic].result(30)


def await_replicas(cluster, topic, replicas, partition=0, timeout=60):
    """Waits until exactly these replicas are in sync, and until the other running brokers have deleted their logs."""
    def is_done():
        found = wire.partitions(cluster.bootstrap)[topic, partition]
        holders = [number for number, node in cluster.brokers.items() if node.running and (node.log_dir() / f"{topic}-{partition}").exists()]
        return found.replicas == replicas and sorted(found.isr) == sorted(replicas) == holders

    wait_until(is_done, f"{topic}-{partition} to be on {replicas}", timeout)


def move(cluster, topic, replicas, partition=0, timeout=60):
    equal(wire.reassign(cluster.bootstrap, topic, partition, replicas), 0, "error code")
    await_replicas(cluster, topic, replicas, partition, timeout)


def numbers(cluster, topic):
    return load.read_all(cluster, topic, row=lambda m: int(m.value()))


def copied_bytes(cluster):
    return sum(node.metric("strandline_replication_bytes_out_total") for node in cluster.brokers.values() if node.running)


def under_load(cluster):
    create(cluster, kill_loop.TOPIC, [1], [2], [3], segment_bytes="1048576", local_retention_ms="1000")
    writer = kill_loop.Writer(cluster)
    writer.start()
    for targets in (([4], [4, 1], [4, 2, 3]), ([1, 2, 3], [2], [3, 1]), ([4, 3, 2], [1, 4, 3], [2, 4])):
        count = len(writer.acknowledged)
        wait_until(lambda: len(writer.acknowledged) > count + 4000, "records to be acknowledged")
        for partition, replicas in enumerate(targets):
            move(cluster, kill_loop.TOPIC, replicas, partition)
    writer.finish()
    kill_loop.verify(cluster, writer)
    equal(wire.reassign(cluster.bootstrap, kill_loop.TOPIC, 0, [1], may_change_factor=False), INVALID_REPLICATION_FACTOR, "error code")


def only_the_tail(cluster):
    create(cluster, "long", [1], segment_bytes="1048576")
    produce(cluster, "long", 52, large)
    wait_until(lambda: wire.list_offset(cluster.bootstrap, "long", 0, wire.LATEST_TIERED) >= 470, "the full segments to be tiered", 60)
    equal(wire.list_offset(cluster.bootstrap, "long", 0, wire.EARLIEST_LOCAL), 0, "first offset on the leader's disk")
    before = copied_bytes(cluster)
    move(cluster, "long", [4])
    require(0 < copied_bytes(cluster) - before < 2_000_000, f"{copied_bytes(cluster) - before} of 10 million bytes were copied")
    equal(numbers(cluster, "long"), list(range(520)), "records")


def throttled_replicas(cluster, topic):
    client, resource = admin(cluster), ConfigResource(ConfigResource.Type.TOPIC, topic)
    found = client.describe_configs([resource])[resource].result(30)
    return "".join(found[f"{side}.replication.throttled.replicas"].value for side in ("leader", "follower"))


def throttled(cluster):
    create(cluster, "slow", [1], remote_storage_enable="false")
    produce(cluster, "slow", 12, large)
    for side, listed, target in (("leader", 1, 2), ("follower", 3, 3)):
        configure(cluster, "slow", **{f"{side}_replication_throttled_replicas": f"0:{listed}"})
        started = time.monotonic()
        move(cluster, "slow", [target])
        require(time.monotonic() - started > 1.8, f"the {side} copied 2.4 MB at 1 MB/s in {time.monotonic() - started:.1f} s")
        wait_until(lambda: not throttled_replicas(cluster, "slow"), "the throttle to be removed")


def with_kafkas_tool(cluster):
    create(cluster, "tool", [1], remote_storage_enable="false")
    produce(cluster, "tool", 10, large)
    with tempfile.NamedTemporaryFile("w", suffix=".json") as plan:
        json.dump({"version": 1, "partitions": [{"topic": "tool", "partition": 0, "replicas": [3, 4]}]}, plan)
        plan.flush()
        command = ("ReassignPartitionsCommand", "--bootstrap-server", cluster.bootstrap)
        planned = (*command, "--reassignment-json-file", plan.name)
        with tempfile.NamedTemporaryFile("w", suffix=".json") as topics:
            json.dump({"version": 1, "topics": [{"topic": "tool"}]}, topics)
            topics.flush()
            proposed = tool(*command, "--generate", "--topics-to-move-json-file", topics.name, "--broker-list", "4")
        require('"replicas":[4]' in proposed, proposed)
        tool(*planned, "--execute", "--throttle", "1000")
        said = tool(*planned, "--execute", "--additional", "--throttle", "1001")
        require("throttle limit was set to 1001" in said, said)
        listed = tool(*command, "--list")
        require("tool-0: replicas: 3,4,1. adding: 3,4. removing: 1." in listed, listed)
        # This succeeds with one in-sync replica although min.insync.replicas is 2, because the replicas being added do not count yet.
        produce(cluster, "tool", 1, lambda _: large(10))
        tool(*planned, "--cancel")
        await_replicas(cluster, "tool", [1])
        tool(*planned, "--execute", "--throttle", "50000000")
        await_replicas(cluster, "tool", [3, 4])
        said = tool(*planned, "--verify")
        require("is completed" in said and "Clearing broker-level throttles" in said, said)
    equal(numbers(cluster, "tool"), list(range(110)), "records")


def more_replicas_for_offsets(cluster):
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "moved", "log_level": 0})
    consumer.commit(offsets=[TopicPartition("long", 0, 7)], asynchronous=False)
    (only,) = wire.partitions(cluster.bootstrap)[OFFSETS, 0].replicas
    move(cluster, OFFSETS, [node for node in cluster.brokers if node != only])
    wait_until(lambda: consumer.committed([TopicPartition("long", 0)], 10)[0].offset == 7, "the committed offset")
    consumer.close()


def move_off_dead_broker(cluster):
    create(cluster, "left", [4, 1, 2], remote_storage_enable="false")
    produce(cluster, "left", 2, large)
    cluster.kill(4)
    move(cluster, "left", [3, 1, 2])
    cluster.start(4)
    await_replicas(cluster, "left", [3, 1, 2])
    equal(cluster.brokers[4].metric("strandline_stray_partitions"), 0, "folders that were set aside")
    equal(numbers(cluster, "left"), list(range(20)), "records")


def main():
    suite = Suite("reassignment")
    with suite.story(), Cluster(4, SETTINGS, roles=FOUR_BROKERS) as cluster:
        for what, check in (("replica sets move, grow and shrink under load without losing records", under_load),
                            ("K24, C1: a new replica copies only the records that are not tiered", only_the_tail),
                            ("C1: leader and follower throttles apply, and are removed after the reassignment", throttled),
                            ("kafka-reassign-partitions executes, lists, cancels and verifies", with_kafkas_tool),
                            ("__consumer_offsets goes from one replica to three others", more_replicas_for_offsets),
                            ("a broker that was down deletes the replica that moved", move_off_dead_broker)):
            with suite.check(what):
                check(cluster)
        brokers.check_log(suite, cluster, EXPECTED_AFTER_FAULTS)
    suite.finish()


if __name__ == "__main__":
    main()
