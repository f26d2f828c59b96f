"""Brokers with small disks work without the store, apply each topic's outage policy, and catch up afterwards. Needs root.

    store_outage.py [--only refuse|drop|stuck|slow|turned_off|order|lookups|stop]
"""

import argparse
import contextlib
import select
import shutil
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
import wire  # noqa: E402
from bucket_commands import BucketCommands, parsed, says  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster  # noqa: E402
from confluent_kafka import Consumer, TopicPartition  # noqa: E402
from faulty_store import DENY, EXPECTED_WITHOUT_THE_STORE, HANG, RESET, THROTTLE, FaultyStore  # noqa: E402
from flight_topic import LIMIT_S, RECORDS_PER_MIB, SWEEPING, FlightTopic  # noqa: E402
from mounts import SmallDisk  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from strandline import EXPORTING, Strandline  # noqa: E402

DISK_MIB, WATERMARK = 64, 40
# Leader balancing is off, because the checks follow one leader and its disk.
SETTINGS = {**EXPORTING, **SWEEPING, "strandline.disk.watermark.percent": str(WATERMARK), "broker.heartbeat.interval.ms": "500",
            "offsets.topic.num.partitions": "1", "auto.leader.rebalance.enable": "false"}
# Only the watermark frees disk space in a topic with these settings.
KEEPS_LOCAL_COPIES = {"local_retention_bytes": -2, "file_delete_delay_ms": 60_000}
EXPECTED = (*EXPECTED_AFTER_FAULTS, *EXPECTED_WITHOUT_THE_STORE)


@contextlib.contextmanager
def small_cluster(proxy, url):
    """Runs three brokers that have their logs on a small `disk` each."""
    with contextlib.ExitStack() as stack:
        cluster = Cluster(3, {**proxy.settings(url), **SETTINGS}, env=proxy.environment())
        cluster.assignment = (1, 2, 3)
        for broker in cluster.brokers.values():
            broker.disk = stack.enter_context(SmallDisk(DISK_MIB))
            broker.settings["log.dirs"] = str(broker.disk.path / "log")
        yield stack.enter_context(cluster)


def send_past_watermark(cluster, topic, mib):
    """Produces in steps that cannot fill the disks. After each step, the brokers must free space."""
    for _ in range(mib // 16):
        topic.send(16)
        wait_until(lambda: all(each.disk.used_percent() <= WATERMARK + 1 for each in cluster.live()), "free disk space", LIMIT_S)


def await_produce_error(cluster, topic, code):
    wait_until(lambda: equal(topic.offer(cluster.brokers[cluster.leader(topic.name)]), code, "error code") or True,
               "the response to a produce", LIMIT_S, 0.25)


def make_leader(cluster, topic, node):
    def leads():
        wire.reassign(cluster.bootstrap, topic.name, 0, sorted(cluster.brokers, key=lambda each: each != node))
        wire.elect_preferred_leaders(cluster.bootstrap)
        return cluster.leader(topic.name) == node

    cluster.await_in_sync()
    wait_until(leads, f"node {node} to lead", LIMIT_S, 0.2)


def kill_and_start_all(cluster):
    for node in cluster.brokers:
        cluster.kill(node)
    cluster.start()
    cluster.await_in_sync()


def commit_offset(cluster, topic):
    consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "outage", **load.RECONNECTS_QUICKLY})
    with contextlib.closing(consumer):
        wait_until(lambda: not consumer.commit(offsets=[TopicPartition(topic.name, 0, 1)], asynchronous=False)[0].error, "a commit", LIMIT_S)


def refuse(suite, proxy, bucket):
    with small_cluster(proxy, bucket.url) as cluster:
        with suite.check("above the watermark, all replicas delete their oldest tiered segments", needed=True):
            topic = FlightTopic(cluster, "refusing", **KEEPS_LOCAL_COPIES)
            send_past_watermark(cluster, topic, 32)
            require(0 < topic.offset(wire.EARLIEST_LOCAL) < topic.ends[0] - 4 * RECORDS_PER_MIB, "the newest segments must stay local")
            history = topic.make_cold().ends[0]
            topic.set("local.retention.ms", 1)
            wait_until(lambda: all(len(each.log_files(topic.name)[f"{topic.name}-0"]) == 1 for each in cluster.live()),
                       "the followers to delete their copies", LIMIT_S)
            topic.set("local.retention.ms", -2)
        with suite.check("without the store, brokers start, elect leaders, create topics and serve local records", needed=True):
            proxy.down()
            topic.send(2)
            kill_and_start_all(cluster)
            cluster.kill(victim := cluster.leader(topic.name))
            topic.send(2).replay(history)
            cluster.start(victim).await_in_sync()
            untiered = FlightTopic(cluster, "untiered", remote_storage_enable="false", local_retention_bytes=-2).send(2)
        with suite.check("K4, X1: refuse: producers continue up to the watermark, and then get KAFKA_STORAGE_ERROR", needed=True):
            leader = cluster.brokers[cluster.leader(topic.name)]
            topic.send(12)
            while topic.ends[0] - history + untiered.ends[0] < DISK_MIB * WATERMARK / 100 * RECORDS_PER_MIB and not topic.offer(leader):
                pass
            await_produce_error(cluster, topic, wire.KAFKA_STORAGE_ERROR)
            leader = cluster.brokers[cluster.leader(topic.name)]
            require(WATERMARK - 1 <= leader.disk.used_percent() < 90, f"the disk is {leader.disk.used_percent():.0f} % full")
            wait_until(lambda: leader.metric("strandline_refusing_partitions") == 1 and leader.logged("ERROR", "refusing records"), "the report")
        with suite.check("refuse: consumers, untiered topics and offset commits continue"):
            topic.replay(history)
            untiered.send(1).replay()
            commit_offset(cluster, topic)
        with suite.check("refuse: producers continue while the disks are larger", needed=True):
            for mib, code in ((4 * DISK_MIB, 0), (DISK_MIB, wire.KAFKA_STORAGE_ERROR)):
                for broker in cluster.live():
                    broker.disk.resize(mib)
                await_produce_error(cluster, topic, code)
        with suite.check("refuse: when the store is back, producers continue and no record is lost"):
            proxy.heal()
            await_produce_error(cluster, topic, 0)
            topic.send(1).make_cold().replay()
            wait_until(lambda: cluster.metric("strandline_refusing_partitions") == 0, "the gauge to fall", LIMIT_S)
            equal(cluster.metric("strandline_dropped_bytes_total"), 0, "dropped bytes")
            bucket.expect()
        brokers.check_log(suite, cluster, (*EXPECTED, "refusing records"))


def drop(suite, proxy, bucket):
    with small_cluster(proxy, bucket.url) as cluster:
        with suite.check("drop: producers write more than a disk holds, and each running replica reports its loss", needed=True):
            topic = FlightTopic(cluster, "dropping", strandline_tier_outage_policy="drop", **KEEPS_LOCAL_COPIES)
            history = topic.send(3).make_cold().ends[0]
            others = FlightTopic(cluster, "untiered", remote_storage_enable="false", local_retention_bytes=-2), FlightTopic(cluster, "refusing")
            proxy.down()
            for each in (*others, topic):
                each.send(2)
            cluster.kill(3)
            send_past_watermark(cluster, topic, DISK_MIB)
            for broker in cluster.live():
                wait_until(lambda: broker.metric("strandline_dropped_bytes_total") and broker.logged("ERROR", "dropped records"), "the report")
        with suite.check("drop: the newest records and other topics stay readable after the leader is killed", needed=True):
            cluster.kill(victim := cluster.leader(topic.name))
            cluster.start(victim).await_in_sync()
            newest = topic.ends[0] - 4 * RECORDS_PER_MIB
            topic.send(0.5).replay(newest)
            for each in others:
                each.replay()
        with suite.check("drop: when the store is back, the log, verify and tier show the gap", needed=True):
            proxy.heal()
            wait_until(lambda: topic.offset(wire.LATEST_TIERED) >= newest, "the uploads", LIMIT_S, 0.2)
            require(cluster.logged("ERROR", "recording a gap"), "no log line about the gap")
            lost = lost_offsets(bucket, topic)
            require(lost and min(lost) == history and max(lost) < newest, f"offsets {history} to {newest} may be lost: {bucket.tier(topic.name).stdout}")
            says(bucket.tier(topic.name), 0, "lost (recorded gap)")

        def replay():
            equal(topic.offset(wire.EARLIEST), 0, "log start offset")
            return topic.replay(may_lack=lost)

        with suite.check("drop: consumers read the older history and skip the gap", needed=True):
            equal(replay(), topic.ends[0] - len(lost), "records")
            topic.replay((min(lost) + max(lost)) // 2, lost)
        with suite.check("drop: each replica serves that history, including the one that was down", needed=True):
            cluster.start(3)
            for node in (3, 2, 1):
                make_leader(cluster, topic, node)
                replay()
        with suite.check("drop: so does a replica that lost its disk", needed=True):
            cluster.kill(2)
            shutil.rmtree(cluster.brokers[2].log_dir())
            shutil.rmtree(cluster.brokers[2].dir / "data")
            cluster.await_in_sync()
            make_leader(cluster.start(2), topic, 2)
            replay()
        with suite.check("drop: after all brokers are killed, uploads continue and the gap is unchanged"):
            kill_and_start_all(cluster)
            topic.send(1).make_cold()
            equal(replay(), topic.ends[0] - len(lost), "records")
            equal(lost_offsets(bucket, topic), lost, "lost offsets")
            for each in others:
                each.replay()
        brokers.check_log(suite, cluster, (*EXPECTED, "refusing records", "dropped records", "recording a gap"))


def lost_offsets(bucket, topic):
    """Returns the offsets in the recorded gaps. Verify must show the same gaps as tier, and no problem."""
    gaps = [[each["first_offset"], each["last_offset"]] for each in bucket.segments(topic.name) if not each["location"]]
    equal(sorted(each["offsets"] for each in parsed(bucket.verify("--json"))["findings"] if each["kind"] == "gap"), gaps, "gaps in verify")
    return {offset for first, last in gaps for offset in range(first, last + 1)}


def refuse_one_partition(suite, proxy, bucket, fault, title):
    with SmallDisk(DISK_MIB) as disk, Strandline({**proxy.settings(bucket.url), **SETTINGS, "log.dirs": str(disk.path / "log")},
                                                 proxy.environment()) as broker:
        with suite.check(f"{title}: only that partition refuses records above the watermark", needed=True):
            faulty, other = (FlightTopic(broker, name).send(0.25).make_cold() for name in ("faulty", "other"))
            prefix = min(bucket.segment_keys("faulty")).rpartition("/")[0]
            proxy.hook = lambda request: fault if prefix in request.key else None
            faulty.send(20)
            while disk.used_percent() <= WATERMARK + 5 and not faulty.offer(broker):
                pass
            wait_until(lambda: broker.metric("strandline_refusing_partitions") == 1, "the report", LIMIT_S)
            equal((faulty.offer(broker), other.offer(broker)), (wire.KAFKA_STORAGE_ERROR, 0), "error codes")
        with suite.check(f"{title}: afterwards the partition continues, and no record is lost"):
            proxy.heal()
            wait_until(lambda: faulty.offer(broker) == 0, "an accepted record", LIMIT_S, 0.25)
            faulty.make_cold().replay()
        brokers.check_log(suite, broker, (*EXPECTED_WITHOUT_THE_STORE, "refusing records"))


def stuck(suite, proxy, bucket):
    refuse_one_partition(suite, proxy, bucket, DENY, "the store denies one partition")


def slow(suite, proxy, bucket):
    refuse_one_partition(suite, proxy, bucket, THROTTLE, "X1: the store throttles one partition")


def turned_off(suite, proxy, bucket):
    def lead_in_turns():
        make_leader(cluster, topic, 1)
        require(topic.send(0.1).offset(wire.EARLIEST) > 0, "node 1 still serves the tiered records")
        for node in (2, 3):
            make_leader(cluster, topic, node)
            equal(topic.send(0.1).offset(wire.EARLIEST), 0, f"log start offset of node {node}")
            topic.replay()

    with small_cluster(proxy, bucket.url) as cluster:
        with suite.check("a leader that runs with tiering turned off does not make its successors delete the tiered records", needed=True):
            topic = FlightTopic(cluster, "history").send(2).make_cold()
            first = cluster.brokers[1]
            wait_until(lambda: len(first.log_files(topic.name)["history-0"]) == 1, "node 1 to delete its copies", LIMIT_S)
            first.terminate()
            first.settings["remote.log.storage.system.enable"] = "false"
            cluster.start(1)
            lead_in_turns()
        with suite.check("nor does it after it has missed records, and has begun a new log"):
            first.terminate()
            topic.send(2).make_cold()
            cluster.start(1).await_in_sync()
            # Node 1 learns the start of the log from its next fetches.
            topic.send(0.1)
            lead_in_turns()
        brokers.check_log(suite, cluster, brokers.ONLY_PANICS)


def order(suite, proxy, bucket):
    oldest_first = (2, 0, 3, 1)
    with Strandline({**proxy.settings(bucket.url), "remote.log.manager.copier.thread.pool.size": "1"}, proxy.environment()) as broker:
        with suite.check("after an outage, the oldest records of all partitions are uploaded first"):
            topic = FlightTopic(broker, "ordered", len(oldest_first)).send(0.25).make_cold()
            proxy.down()
            for partition in oldest_first:
                topic.send(3.5, [partition])
            wait_until(lambda: all(broker.logged("tiering failed", f"ordered-{each}") for each in oldest_first), "failed uploads", LIMIT_S)
            since = len(proxy.requests)
            # The youngest partition finds that the store is back, and must then wait for its turn.
            proxy.hook = lambda request: proxy.heal() if f"/{oldest_first[-1]}/" in request.key else RESET
            wait_until(lambda: all(len(files) == 1 for files in broker.log_files(topic.name).values()), "the uploads", LIMIT_S, 0.2)
            ranks = [oldest_first.index(int(each.key.split("/")[-2])) for each in proxy.seen(since, operation="upload", status=200)]
            equal(ranks[1:], sorted(ranks[1:]), "age ranks of the uploads")
            topic.replay()
        brokers.check_log(suite, broker, EXPECTED_WITHOUT_THE_STORE)


def lookups(suite, proxy, bucket):
    with Strandline(proxy.settings(bucket.url), proxy.environment()) as broker, contextlib.ExitStack() as stack:
        with suite.check("K20: lookups by time that wait for the store do not block other requests"):
            topic = FlightTopic(broker, "searched").send(0.25)
            # The manifest cannot answer a time in the middle of a segment.
            middle_ms = int(time.time() * 1000) + 1
            wait_until(lambda: time.time() * 1000 > middle_ms, "the next millisecond")
            cold_end = topic.send(0.25).make_cold().ends[0]
            proxy.hook = lambda request: HANG if request.operation == "download" else None
            # There are more of them than any thread pool has threads.
            waiting = [stack.enter_context(wire.Connection(broker.bootstrap)) for _ in range(64)]
            for connection in waiting:
                connection.send(2, 9, wire.list_offset_body(topic.name, 0, middle_ms))
            wait_until(lambda: proxy.seen(fault=HANG), "a hanging download", LIMIT_S)
            equal(topic.offer(broker), 0, "error of a produce")
            equal(topic.offset(wire.LATEST), cold_end + 1, "end offset")
            equal(len(select.select([each.socket for each in waiting], [], [], 0)[0]), 0, "lookups that have ended")
            proxy.heal()
        brokers.check_log(suite, broker, EXPECTED_WITHOUT_THE_STORE)


def stop(suite, proxy, bucket):
    with Strandline(proxy.settings(bucket.url), proxy.environment()) as broker:
        with suite.check("R13: SIGTERM stops the broker during a hanging upload and read"):
            topic = FlightTopic(broker, "stopped").send(1).make_cold()
            proxy.hook = lambda _: HANG
            topic.send(2)
            with wire.Connection(broker.bootstrap) as connection:
                connection.send(1, 12, wire.fetch_body(topic.name, max_wait=60_000))
                wait_until(lambda: {each.operation for each in proxy.seen(fault=HANG)} >= {"upload", "download"}, "hanging requests", LIMIT_S)
                # An upload times out only after 30 s.
                equal(broker.terminate(timeout=25), 0, "exit code")
            proxy.heal()
            broker.start()
            topic.make_cold().replay()
        brokers.check_log(suite, broker, EXPECTED_WITHOUT_THE_STORE)


def main():
    parts = {each.__name__: each for each in (refuse, drop, stuck, slow, turned_off, order, lookups, stop)}
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--only", choices=parts, action="append")
    chosen, suite = options.parse_args(), Suite("store-outage")
    with suite.story(), SeaweedFS() as s3:
        for name in chosen.only or parts:
            with suite.story(), FaultyStore(s3) as proxy:
                parts[name](suite, proxy, BucketCommands(s3.settings(f"s3://strandline/{name}"), s3.environment()))
    suite.finish()


if __name__ == "__main__":
    main()
