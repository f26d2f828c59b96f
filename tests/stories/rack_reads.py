"""Tests that consumers read local and tiered records from the replica in their own rack (KIP-392; F-25, F-26)."""

import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
import messages  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, RACK_AWARE, Cluster  # noqa: E402
from kafka_tools import tool  # noqa: E402
from reassignment import create  # noqa: E402
from replica_repairs import large  # noqa: E402
from replicas import produce  # noqa: E402
from strandline import EXPORTING  # noqa: E402

# The long replica fetch wait exposes a follower that learns the high watermark only when its fetch times out.
# The memory cache is off, so that each cold read reaches the bucket. The upload of a transaction waits for the next cut.
SETTINGS = {**RACK_AWARE, **EXPORTING, "replica.fetch.wait.max.ms": "8000", "strandline.cache.memory.bytes": "0"}
COLD = {"segment_bytes": "1048576", "local_retention_bytes": "1"}
FENCED_LEADER_EPOCH = 74


def servers(cluster, topic, read):
    """Returns the nodes that send records of a topic to consumers while `read` runs."""
    def sent():
        return {number: node.metric("strandline_topic_bytes_out_total", topic=topic) for number, node in cluster.brokers.items() if node.running}

    before = sent()
    read()
    return [number for number, count in sent().items() if (count or 0) > (before[number] or 0)]


def read_in(cluster, rack, topic, expected):
    return servers(cluster, topic, lambda: equal(load.read_all(cluster, topic, row=lambda m: int(m.value()), client_rack=rack), expected, "records"))


def fetch(cluster, node, topic, offset, **options):
    with wire.Connection(cluster.brokers[node].bootstrap) as connection:
        return wire.fetch(connection, topic, offset, **{"rack": f"rack-{node}", **options})


def await_cold(cluster, node, topic):
    wait_until(lambda: len(cluster.brokers[node].log_files(topic)[f"{topic}-0"]) == 1, "the follower to delete its tiered segments", 60)


def hot(cluster):
    create(cluster, "hot", [1, 2, 3])
    produce(cluster, "hot", 3, large)
    for rack, node in (("rack-1", 1), ("rack-3", 3), ("elsewhere", 1)):
        equal(read_in(cluster, rack, "hot", list(range(30))), [node], f"nodes that served {rack}")
    java = ("ConsoleConsumer", "--bootstrap-server", cluster.bootstrap, "--topic", "hot", "--partition", "0", "--offset", "0",
            "--max-messages", "30", "--command-property", "client.rack=rack-2")
    equal(servers(cluster, "hot", lambda: tool(*java)), [2], "nodes that served Java's consumer")


def serves_without_delay(cluster):
    with wire.Connection(cluster.brokers[2].bootstrap, timeout=30) as connection:
        correlation_id = connection.send(1, 12, wire.fetch_body("hot", 30, rack="rack-2", max_wait=20_000))
        produce(cluster, "hot", 1, lambda _: [(None, "30")])
        started = time.monotonic()
        connection.answer(1, 12, correlation_id)
        require(time.monotonic() - started < 5, "the reader waited for the end of a long poll")


def never_out_of_range(cluster):
    equal(fetch(cluster, 2, "hot", 1000)[0], wire.NOT_LEADER_OR_FOLLOWER, "error beyond the follower's log")
    equal(fetch(cluster, 2, "hot", 0, rack="")[0], wire.NOT_LEADER_OR_FOLLOWER, "error without a rack")


def cold(cluster):
    """Reads tiered records from a follower twice. The second read needs objects and an aborted transaction that were uploaded after the
    first, so the follower must reload the manifest."""
    create(cluster, "cold", [1, 2, 3], **COLD)
    producer = load.producer(cluster.bootstrap, transactional_id="cold")
    producer.init_transactions(30)
    for end in (100, 200):
        producer.begin_transaction()
        for _ in range(70):
            producer.produce("cold", "-1".ljust(20000))
        producer.flush(30)
        producer.abort_transaction(30)
        produce(cluster, "cold", 10, lambda batch, end=end: large(end // 10 - 10 + batch))
        await_cold(cluster, 3, "cold")
        equal(read_in(cluster, "rack-3", "cold", list(range(end))), [3], "nodes that served the rack")


def follower_becomes_leader(cluster):
    """F-24, with the exception in broker/src/api/records/leader_hints.rs."""
    load.create(cluster, "promoted")
    old = cluster.leader("promoted")
    equal(wire.reassign(cluster.brokers[old].bootstrap, "promoted", 0, [node for node in cluster.brokers if node != old]), 0, "error")
    wait_until(lambda: cluster.leader("promoted") != old, "a new leader")
    new = cluster.leader("promoted")

    def hint(node, rack):
        with wire.Connection(cluster.brokers[node].bootstrap) as connection:
            [topic] = messages.call(connection, "Metadata", 12, {"Topics": [{"Name": "promoted"}]})["Topics"]
            wanted = {"TopicId": topic["TopicId"], "Partitions": [{"CurrentLeaderEpoch": 0, "PartitionMaxBytes": 1000}]}
            [partition] = messages.call(connection, "Fetch", 16, {"RackId": rack, "Topics": [wanted]})["Responses"][0]["Partitions"]
            return partition["ErrorCode"], partition.get("CurrentLeader", {}).get("LeaderId", -1)

    wait_until(lambda: hint(new, "") == (FENCED_LEADER_EPOCH, new), "the new leader to name itself to a consumer without a rack")
    wait_until(lambda: hint(old, f"rack-{new}") == (wire.NOT_LEADER_OR_FOLLOWER, new), "the old leader to name the new one")
    equal(hint(new, f"rack-{new}"), (FENCED_LEADER_EPOCH, -1), "the new leader's response to a consumer in its rack")


def replica_is_lost(cluster):
    cluster.kill(3)
    wait_until(lambda: 3 not in wire.partitions(cluster.bootstrap)["hot", 0].isr, "node 3 to leave the ISR")
    equal(read_in(cluster, "rack-3", "hot", list(range(31))), [1], "nodes that served the rack")


def main():
    suite = Suite("rack-reads")
    cluster = Cluster(3, {**SETTINGS, "transaction.state.log.num.partitions": "1"})
    for number, node in cluster.brokers.items():
        node.settings["broker.rack"] = f"rack-{number}"
    with suite.story(), cluster:
        for what, check in (("K24: librdkafka and Java read from their own rack", hot),
                            ("a follower serves a record as soon as it is committed", serves_without_delay),
                            ("a follower sends readers to the leader instead of resetting their offsets", never_out_of_range),
                            ("a follower serves committed records from the bucket, also after later uploads", cold),
                            ("a follower that becomes the leader gives its readers no leader hint", follower_becomes_leader),
                            ("the leader serves a rack whose replica is lost", replica_is_lost)):
            with suite.check(what):
                check(cluster)
        brokers.check_log(suite, cluster, EXPECTED_AFTER_FAULTS)
    suite.finish()


if __name__ == "__main__":
    main()
