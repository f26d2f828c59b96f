"""Tests replicated partitions: compaction, DeleteRecords, leader changes, and restoring from the bucket after all disks are lost."""

import shutil
import signal
import struct
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
import wire  # noqa: E402
from admin_commands import AdminCommands  # noqa: E402
from broker import log_bytes  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, EXPECTED_IN_A_CLUSTER, Cluster  # noqa: E402
from confluent_kafka import OFFSET_INVALID, Consumer, TopicPartition  # noqa: E402
from confluent_kafka.admin import AdminClient  # noqa: E402
from kafka_tools import tool  # noqa: E402

NODES = (1, 2, 3)
OFFSETS = "__consumer_offsets"
DELETE_GROUPS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR = 42, 15, 16
SETTINGS = {"leader.imbalance.check.interval.seconds": "1", "log.cleaner.backoff.ms": "200", "offsets.topic.num.partitions": "1",
            "log.retention.check.interval.ms": "300", "remote.log.manager.task.interval.ms": "300"}


def create(cluster, topic, **configs):
    configs = {name.replace("_", "."): value for name, value in configs.items()}
    equal(wire.create_topic(cluster.bootstrap, topic, 1, configs, replicas=3)[0], 0, f"create {topic}")
    cluster.leader(topic)
    in_sync(cluster, topic)


def partition(cluster, topic):
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    return admin.list_topics(topic, timeout=5).topics[topic].partitions[0]


def in_sync(cluster, topic):
    wait_until(lambda: sorted(partition(cluster, topic).isrs) == list(NODES), f"all replicas of {topic} to be in sync", 30)


def produce(cluster, topic, batches, records_of, **settings):
    """Sends batches one after the other."""
    producer = load.producer(cluster.bootstrap, **settings)
    for batch in range(batches):
        for key, value in records_of(batch):
            producer.produce(topic, key=key, value=value, partition=0)
        equal(producer.flush(30), 0, "records not acknowledged")


def compacted(cluster):
    create(cluster, "compacted", cleanup_policy="compact", remote_storage_enable="false", segment_bytes="1048576", min_cleanable_dirty_ratio="0.01")
    produce(cluster, "compacted", 100, lambda batch: [(str(key), f"{batch}".ljust(6000)) for key in range(10)])

    def sizes():
        return [log_bytes(node, "compacted") for node in cluster.brokers.values()]

    wait_until(lambda: max(sizes()) < 2_500_000, "every replica to be compacted", 60)


def begins_within_a_batch(cluster):
    create(cluster, "deleted", remote_storage_enable="false")
    away = next(node for node in partition(cluster, "deleted").replicas if node != partition(cluster, "deleted").leader)
    cluster.kill(away)
    produce(cluster, "deleted", 100, lambda batch: [(None, f"{batch}-{n}") for n in range(10)], linger_ms=100)
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
    for future in admin.delete_records([TopicPartition("deleted", 0, 505)]).values():
        equal(future.result(30).low_watermark, 505, "first offset")
    for _ in range(2):
        cluster.start(away)
        in_sync(cluster, "deleted")
        cluster.kill(away)
    cluster.start(away)
    in_sync(cluster, "deleted")
    found = load.read_all(cluster, "deleted", row=lambda m: (m.offset(), m.value().decode()))
    equal(found, [(n, f"{n // 10}-{n % 10}") for n in range(505, 1000)], "records")


def deletion_waits_for_followers(cluster):
    create(cluster, "shortened", remote_storage_enable="false")
    produce(cluster, "shortened", 10, lambda batch: [(None, str(batch))])
    leader = partition(cluster, "shortened").leader
    admin = AdminClient({"bootstrap.servers": cluster.brokers[leader].bootstrap, "log_level": 0})
    for future in admin.delete_records([TopicPartition("shortened", 0, 5)]).values():
        equal(future.result(30).low_watermark, 5, "first offset")
    cluster.kill(leader)
    start = wait_until(lambda: [wire.list_offset(cluster.bootstrap, "shortened", 0, wire.EARLIEST)], "the next leader")
    cluster.start(leader)
    equal(start, [5], "first offset at the next leader")


def followers_get_new_defaults(cluster):
    create(cluster, "defaults", remote_storage_enable="false")
    alter = ("ConfigCommand", "--bootstrap-server", cluster.bootstrap, "--alter", "--broker-defaults")
    tool(*alter, "--add-config", "log.segment.bytes=1048576")
    produce(cluster, "defaults", 10, lambda _: [(None, "x" * 500_000)])
    wait_until(lambda: all(len(node.log_files("defaults")["defaults-0"]) > 2 for node in cluster.brokers.values()), "small segments everywhere", 10)
    listed = tool("LogDirsCommand", "--bootstrap-server", cluster.bootstrap, "--describe", "--topic-list", "defaults")
    equal(listed.count('"defaults-0"'), len(NODES), "replicas that kafka-log-dirs lists")


def inherits_no_offsets(cluster):
    """G-61, R-20: a recreated topic does not inherit committed offsets, even if the coordinator missed the deletion."""
    create(cluster, "again")
    settings = {"group.id": "heir", "log_level": 0}
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, **settings})
    consumer.commit(offsets=[TopicPartition("again", 0, 7), TopicPartition("led", 0, 8)], asynchronous=False)
    consumer.close()
    in_sync(cluster, OFFSETS)
    frozen = partition(cluster, OFFSETS).leader
    others = ",".join(node.bootstrap for number, node in cluster.brokers.items() if number != frozen)
    cluster.brokers[frozen].freeze()
    wait_until(lambda: wire.controller(others) not in (None, frozen), "a running node to be the controller")
    equal(wire.delete_topic(others, "again"), 0, "delete the topic")
    equal(wire.create_topic(others, "again")[0], 0, "create it again")
    cluster.kill(frozen)
    cluster.start(frozen)
    consumer = Consumer({"bootstrap.servers": others, **settings})
    found = wait_until(lambda: consumer.committed([TopicPartition("again", 0), TopicPartition("led", 0)], 10), "the next coordinator")
    consumer.close()
    equal([each.offset for each in found], [OFFSET_INVALID, 8], "committed offsets")


def follower_returns_leader_address(cluster):
    create(cluster, "led", remote_storage_enable="false")
    leader = partition(cluster, "led").leader
    port = struct.pack(">i", cluster.brokers[leader].port)
    other = next(node for node in NODES if node != leader)
    body = wire.produce_body("led", 0, wire.batch(wire.record(0, b"key", b"value")))
    with wire.Connection(cluster.brokers[other].bootstrap) as connection:
        for version in (9, 10):
            equal(port in connection.ask(0, version, body).data, version == 10, f"the leader's address in version {version}")


def leads_again(cluster):
    create(cluster, "balanced", remote_storage_enable="false")
    first = partition(cluster, "balanced").replicas[0]
    cluster.brokers[first].terminate()
    cluster.start(first)
    wait_until(lambda: partition(cluster, "balanced").leader == first, "the preferred replica to lead again", 30)


def overtaking_batch_is_retried(cluster):
    def codes(*sequences):
        with wire.Connection(cluster.brokers[partition(cluster, "overtaken").leader].bootstrap) as connection:
            batches = [wire.batch(wire.record(0, b"key", b"value"), base_timestamp=int(time.time() * 1000), producer=(7, 0, n)) for n in sequences]
            return [wire.produce(connection, "overtaken", 0, batch)[0] for batch in batches]

    create(cluster, "overtaken", remote_storage_enable="false")
    wait_until(lambda: codes(0) == [0], "the first batch", 30)
    first = partition(cluster, "overtaken").leader
    cluster.brokers[first].terminate()
    cluster.start(first)
    # The first request is a duplicate. It shows that the leader is ready.
    wait_until(lambda: codes(0, 2, 3, 2) == [0, 19, 19, 45], "retriable errors, and a sequence error only for the retry", 30)


def comes_back_from_the_bucket(cluster):
    create(cluster, "kept", strandline_tier_max_delay_ms="500")
    produce(cluster, "kept", 30, lambda batch: [(None, f"{batch * 100 + n}") for n in range(100)])
    wait_until(lambda: wire.list_offset(cluster.bootstrap, "kept", 0, wire.LATEST_TIERED) == 2999, "all records to be tiered", 60)
    for number, node in cluster.brokers.items():
        cluster.kill(number)
        shutil.rmtree(node.log_dir())
    cluster.start()
    equal(AdminCommands(cluster).run("restore").returncode, 0, "exit code of restore")
    in_sync(cluster, "kept")
    produce(cluster, "kept", 1, lambda _: [(None, "3000")])
    found = load.read_all(cluster, "kept", row=lambda m: (m.offset(), int(m.value())))
    require(found == [(n, n) for n in range(3001)], f"{len(found)} records, from {found[:2]} to {found[-2:]}")


def coordinator_moves_during_a_deletion(cluster):
    """Node 4 is the only controller. A frozen follower keeps the tombstones from being committed."""
    equal(wire.create_topic(cluster.bootstrap, "read")[0], 0, "create read")
    wait_until(lambda: all(("read", 0) in wire.partitions(cluster.brokers[node].bootstrap) for node in NODES), "all brokers to know the topic")
    consumer = Consumer({"bootstrap.servers": cluster.brokers[1].bootstrap, "group.id": "leaving", "log_level": 0})
    wait_until(lambda: not consumer.commit(offsets=[TopicPartition("read", 0, 7)], asynchronous=False)[0].error, "the commit", 60)
    consumer.close()
    wait_until(lambda: all(len(wire.partitions(cluster.brokers[node].bootstrap)[OFFSETS, 0].isr) == 3 for node in NODES), "a full ISR")
    leader = wire.partitions(cluster.bootstrap)[OFFSETS, 0].leader
    coordinator, followers = cluster.brokers[leader], [node for node in NODES if node != leader]
    frozen, size = cluster.brokers[followers[1]], log_bytes(coordinator, OFFSETS)
    frozen.freeze()
    with wire.Connection(coordinator.bootstrap, timeout=30) as connection:
        connection.send(DELETE_GROUPS, 0, struct.pack(">i", 1) + wire.string("leaving"))
        wait_until(lambda: log_bytes(coordinator, OFFSETS) > size, "the tombstones")
        equal(wire.reassign(coordinator.bootstrap, OFFSETS, 0, followers), 0, "error code of the reassignment")
        # The response ends with the group's error code.
        [code] = struct.unpack(">h", connection.receive()[-2:])
        # The second error means that the log was deleted before the coordinator began to wait for the commit.
        require(code in (NOT_COORDINATOR, COORDINATOR_NOT_AVAILABLE), f"the deletion returned error {code}")
    frozen.process.send_signal(signal.SIGCONT)
    equal(coordinator.complaints(EXPECTED_IN_A_CLUSTER + EXPECTED_AFTER_FAULTS), [], "WARN and ERROR lines")


def main():
    suite = Suite("replicas")
    with suite.story(), Cluster(len(NODES), SETTINGS) as cluster:
        for what, check in (("every replica is compacted", compacted),
                            ("a replica catches up from a log start in the middle of a batch", begins_within_a_batch),
                            ("a follower's Produce response contains the leader's address", follower_returns_leader_address),
                            ("the preferred replica leads again after a restart", leads_again),
                            ("a batch that overtakes a retry after a leader change gets a retriable error", overtaking_batch_is_retried),
                            ("deleted records stay deleted at the next leader", deletion_waits_for_followers),
                            ("followers apply changed defaults, and kafka-log-dirs lists them", followers_get_new_defaults),
                            ("a topic that is created again while the coordinator is frozen has no offsets", inherits_no_offsets),
                            ("tiered records are restored after all replicas lose their logs", comes_back_from_the_bucket)):
            with suite.check(what):
                check(cluster)
        after_lost_logs = ("electing the replica with the longest log", "the bucket is ahead of the disk", "disks that are empty or not mounted")
        brokers.check_log(suite, cluster, (*EXPECTED_AFTER_FAULTS, *after_lost_logs))
    long_timeouts = dict.fromkeys(("offsets.commit.timeout.ms", "broker.session.timeout.ms", "replica.lag.time.max.ms"), "60000")
    settings = {**SETTINGS, **long_timeouts, "offsets.topic.replication.factor": "3"}
    with suite.story(), Cluster(4, settings, roles={**dict.fromkeys(NODES, "broker"), 4: "controller"}) as cluster:
        with suite.check("a coordinator that moves while it deletes a group makes the client retry, without a warning"):
            coordinator_moves_during_a_deletion(cluster)
    suite.finish()


if __name__ == "__main__":
    main()
