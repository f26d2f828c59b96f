"""Tests that a replica recovers if its disk is damaged, or if records were deleted before it could fetch them."""

import shutil
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster  # noqa: E402
from confluent_kafka import Consumer, ElectionType, TopicPartition  # noqa: E402
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic  # noqa: E402
from replicas import NODES, OFFSETS, SETTINGS, create, in_sync, partition, produce  # noqa: E402

DAMAGE = b"DAMAGED!"
EXPECTED = (
    "the new leader lacks committed records",  # after an unclean election
    r"not a partition folder=\S+-stray",  # these records are set aside
    "the log directories hold partitions that the metadata does not know",
    "damaged",  # the tests damage files
    "load a coordinator",
    "the log cannot be opened",
    "partition cannot be loaded",
    "cannot restart the follower's log yet",
    "cannot apply the leader's fetch response",
    "truncated the log after its last valid batch",
    "the bucket is ahead of the disk",
    "electing the replica with the longest log",  # the damaged disk may also have held another topic's last in-sync replica
)


def follower(cluster, topic):
    """Returns a follower other than node 1. Node 1 must keep running, because the tests send their raw requests to it."""
    return next(node for node in reversed(NODES) if node != partition(cluster, topic).leader)


def admin(cluster):
    return AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})


def configure(cluster, topic, **configs):
    changes = [ConfigEntry(name.replace("_", "."), value, incremental_operation=AlterConfigOpType.SET) for name, value in configs.items()]
    resource = ConfigResource(ConfigResource.Type.TOPIC, topic, incremental_configs=changes)
    client = admin(cluster)
    client.incremental_alter_configs([resource])[resource].result(30)


def large(batch):
    return [(None, f"{batch * 10 + n}".ljust(20000)) for n in range(10)]


def damage(cluster, node, topic):
    """Overwrites a few bytes in the middle of the first segment."""
    with cluster.brokers[node].log_files(topic)[f"{topic}-0"][0].open("r+b") as file:
        file.seek(500_000)
        file.write(DAMAGE)


def cut_by_recovery(cluster):
    create(cluster, "cut", remote_storage_enable="false")
    produce(cluster, "cut", 10, large)
    leader = partition(cluster, "cut").leader
    # Kill the leader last, so that it is still the leader after the restart.
    for node in sorted(NODES, key=lambda node: node == leader):
        cluster.kill(node)
    damage(cluster, leader, "cut")
    cluster.start(leader, next(node for node in NODES if node != leader))
    cluster.start(*(number for number, node in cluster.brokers.items() if not node.running))
    in_sync(cluster, "cut")
    equal(load.read_all(cluster, "cut", row=lambda m: int(m.value())), list(range(100)), "records")


def copied_around_damage(cluster):
    create(cluster, "blocked", remote_storage_enable="false", segment_bytes="1048576")
    produce(cluster, "blocked", 10, large)
    leader, emptied = partition(cluster, "blocked").leader, follower(cluster, "blocked")
    # Restart the leader, so that it serves the batch from the damaged file instead of from memory.
    cluster.brokers[leader].terminate()
    damage(cluster, leader, "blocked")
    cluster.start(leader)
    in_sync(cluster, "blocked")
    elect_preferred(cluster, "blocked")
    cluster.kill(emptied)
    shutil.rmtree(cluster.brokers[emptied].log_dir() / "blocked-0")
    cluster.start(emptied)
    in_sync(cluster, "blocked")
    equal(load.read_all(cluster, "blocked", row=lambda m: int(m.value())), list(range(100)), "records")


def elect_preferred(cluster, topic):
    client = admin(cluster)
    elected = client.elect_leaders(ElectionType.PREFERRED, [TopicPartition(topic, 0)]).result(60)
    equal([error.str() for error in elected.values() if error], [], "failed elections")


def elected_when_it_returns(cluster):
    """R-12: two topics go through the same failures, but only one allows unclean elections."""
    configs = {"strandline.tier.max.delay.ms": "300", "min.insync.replicas": "1"}
    client = admin(cluster)
    topics = [NewTopic(name, 1, replica_assignment=[[3, 2]], config={**configs, "unclean.leader.election.enable": allowed})
              for name, allowed in (("may-lose", "true"), ("must-keep", "false"))]
    for future in client.create_topics(topics).values():
        future.result(30)
    produce(cluster, "may-lose", 1, large)
    cluster.brokers[2].terminate()
    produce(cluster, "may-lose", 5, large)
    wait_until(lambda: wire.list_offset(cluster.bootstrap, "may-lose", 0, wire.LATEST_TIERED) == 59, "all records to be tiered", 60)
    cluster.brokers[3].terminate()
    cluster.start(2)
    produce(cluster, "may-lose", 1, large)
    equal(partition(cluster, "must-keep").leader, -1, "the leader without an unclean election")
    wait_until(lambda: "strandline partitions elect --unclean" in cluster.brokers[2].log_tail(10), "the log to name the command")
    cluster.start(3)
    equal(load.read_all(cluster, "may-lose", row=lambda m: int(m.value())), [*range(10), *range(50), *range(10)], "records")


def damage_is_no_gap(cluster):
    create(cluster, "damaged", remote_log_copy_disable="true", segment_bytes="1048576")
    produce(cluster, "damaged", 20, large)
    leader = partition(cluster, "damaged").leader
    damage(cluster, leader, "damaged")
    configure(cluster, "damaged", remote_log_copy_disable="false", local_retention_bytes="1")
    wait_until(lambda: wire.list_offset(cluster.bootstrap, "damaged", 0, wire.EARLIEST_LOCAL) > 100, "the first segments to be tiered", 60)
    require(cluster.brokers[leader].logged("repaired records", "another replica"), "the leader has not repaired its log")
    equal(load.read_all(cluster, "damaged", row=lambda m: int(m.value())), list(range(200)), "records")


def deleted_while_down(cluster):
    create(cluster, "shorter", strandline_tier_max_delay_ms="500", segment_bytes="1048576")
    produce(cluster, "shorter", 10, large)
    wait_until(lambda: wire.list_offset(cluster.bootstrap, "shorter", 0, wire.LATEST_TIERED) == 99, "all records to be tiered", 60)
    away = follower(cluster, "shorter")
    cluster.kill(away)
    configure(cluster, "shorter", remote_log_copy_disable="true")
    # Move the log start past the last tiered offset twice, so that the bucket does not record the final log start.
    for end in (200, 350):
        produce(cluster, "shorter", 15, large)
        client = admin(cluster)
        for future in client.delete_records([TopicPartition("shorter", 0, end)]).values():
            equal(future.result(30).low_watermark, end, "first offset")
        wait_until(lambda end=end: wire.list_offset(cluster.bootstrap, "shorter", 0, wire.EARLIEST_LOCAL) > end - 60, "local segments to be deleted", 30)
    cluster.start(away)
    in_sync(cluster, "shorter")


def lagging_replica_elected(cluster):
    configs = {"strandline.tier.max.delay.ms": "300", "min.insync.replicas": "1"}
    equal(wire.create_topic(cluster.bootstrap, "unclean", 1, configs, replicas=2)[0], 0, "create unclean")
    cluster.leader("unclean")
    leader, other = partition(cluster, "unclean").replicas
    cluster.kill(other)
    # Only the leader has these records, and it freezes while uploading them.
    produce(cluster, "unclean", 10, large)
    cluster.brokers[leader].freeze()
    cluster.start(other)
    client = admin(cluster)

    def is_elected():
        elected = client.elect_leaders(ElectionType.UNCLEAN, [TopicPartition("unclean", 0)]).result(60)
        return not any(elected.values())

    wait_until(is_elected, "the unclean election to succeed", 60, interval=0.5)
    cluster.brokers[leader].process.send_signal(signal.SIGCONT)
    wait_until(lambda: len(partition(cluster, "unclean").isrs) == 2, "the old leader to follow", 30)
    end = wire.list_offset(cluster.bootstrap, "unclean", 0, wire.LATEST)
    produce(cluster, "unclean", 3, large)
    wait_until(lambda: wire.list_offset(cluster.bootstrap, "unclean", 0, wire.LATEST_TIERED) == end + 29, "the new leader to upload", 60)
    found = load.read_all(cluster, "unclean", row=lambda m: int(m.value()))
    equal(found, [*range(end), *range(30)], "records")


def damaged_coordinator(cluster):
    def committed():
        reader = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "kept", "log_level": 0})
        try:
            return reader.committed([TopicPartition("damaged", 0)], timeout=10)[0].offset
        finally:
            reader.close()

    writer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "kept", "log_level": 0})
    for offset in range(100):
        writer.commit(offsets=[TopicPartition("damaged", 0, offset)], asynchronous=False)
    writer.close()
    in_sync(cluster, OFFSETS)
    preferred = partition(cluster, OFFSETS).replicas[0]
    broker = cluster.brokers[preferred]
    broker.terminate()
    log = broker.log_files(OFFSETS)[f"{OFFSETS}-0"][0]
    with log.open("r+b") as file:
        # Damage the end of a record, because the checksum does not cover the first bytes of a batch.
        file.seek(log.stat().st_size - len(DAMAGE))
        file.write(DAMAGE)
    cluster.start(preferred)
    in_sync(cluster, OFFSETS)
    elect_preferred(cluster, OFFSETS)
    wait_until(lambda: committed() == 99, "the committed offset", 30)
    wait_until(lambda: log.exists() and DAMAGE not in log.read_bytes(), "the damaged log to be copied again", 30)
    in_sync(cluster, OFFSETS)


def unopened(cluster):
    create(cluster, "twice", remote_storage_enable="false")
    produce(cluster, "twice", 1, large)
    broken = follower(cluster, "twice")
    cluster.kill(broken)
    folder = cluster.brokers[broken].log_files("twice")["twice-0"][0].parent
    (folder / "partition.metadata").write_text("damaged")
    cluster.start(broken)
    wait_until(lambda: list(folder.parent.glob("twice-0.*-stray")), "the damaged log to be set aside", 30)
    in_sync(cluster, "twice")
    client = admin(cluster)
    client.delete_topics(["twice"])["twice"].result(30)
    create(cluster, "twice", remote_storage_enable="false")
    produce(cluster, "twice", 1, large)


def main():
    suite = Suite("replica-repairs")
    with suite.story(), Cluster(len(NODES), {**SETTINGS, "leader.imbalance.check.interval.seconds": "300"}) as cluster:
        for what, check in (("a damaged batch on the leader's disk is repaired from another replica, and tiered", damage_is_no_gap),
                            ("a replica catches up after the records that it missed were deleted", deleted_while_down),
                            ("a coordinator loads from another replica if its disk is damaged", damaged_coordinator),
                            ("the old leader resumes as a follower after an operator elects a lagging replica", lagging_replica_elected),
                            ("a leader that truncates a damaged log during recovery gets the records back", cut_by_recovery),
                            ("a new follower gets a batch that is damaged on the leader from another replica", copied_around_damage),
                            ("a stale replica is elected only if unclean elections are enabled, and continues at the tiered end", elected_when_it_returns),
                            ("a topic can be recreated although its old log could not be opened", unopened)):
            with suite.check(what):
                check(cluster)
        brokers.check_log(suite, cluster, (*EXPECTED_AFTER_FAULTS, *EXPECTED))
    suite.finish()


if __name__ == "__main__":
    main()
