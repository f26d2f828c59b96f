"""Tests transactions whose partitions, groups and coordinators are on different brokers.

Covers commits, aborts, fencing, offsets, delayed markers, and brokers that are killed or frozen before the markers are written.
"""

import contextlib
import os
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "clients"))

import wire  # noqa: E402
from checks import Failed, Suite, equal, require, wait_until  # noqa: E402
from clients import Client  # noqa: E402
from cluster import Cluster  # noqa: E402
from confluent_kafka import Consumer, ElectionType, KafkaException, Producer, TopicPartition  # noqa: E402
from confluent_kafka.admin import AdminClient  # noqa: E402
from hosts import Hosts  # noqa: E402
from transactions import TIMEOUT, code, make, producer, read, send  # noqa: E402

PARTITIONS = 6
SETTINGS = {
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "200",
    "transaction.state.log.num.partitions": "6",
    "offsets.topic.num.partitions": "6",
}
# These coordinators send markers while another node is cut off, instead of waiting for its replica.
UNREPLICATED_COORDINATORS = {
    **SETTINGS, "transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1",
    "broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "500", "strandline.cluster.secret": "quiet",
}
# Warnings that are expected when nodes are killed.
ALLOWED = (
    r"transaction markers cannot be written",
    r"the controller's process is gone: electing a new controller",
    # Two of the three nodes are down.
    r"could not store a transaction .*error=not enough replicas in sync",
)


def leaders(cluster, topic):
    """Returns {partition: leader's node id}."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})

    def led():
        found = {number: each.leader for number, each in admin.list_topics(topic, TIMEOUT).topics[topic].partitions.items()}
        return found if found and all(leader > 0 for leader in found.values()) else None

    return wait_until(led, f"all partitions of {topic} to have a leader", TIMEOUT)


def elect_preferred_leaders(cluster, topic):
    """Elects the preferred leaders. After kills, one node may lead all partitions."""
    admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})

    def balanced():
        found = admin.list_topics(topic, TIMEOUT).topics[topic].partitions
        moved = [TopicPartition(topic, number) for number, each in found.items() if each.leader != each.replicas[0]]
        if moved:
            admin.elect_leaders(ElectionType.PREFERRED, moved).result(TIMEOUT)
        return not moved

    wait_until(balanced, f"the preferred replicas to lead {topic}", TIMEOUT)


def coordinated_by(cluster, topic, node, prefix):
    """Returns a transactional id or group whose coordinator is on this node."""
    led = leaders(cluster, topic)
    for number in range(1000):
        key, value = f"{prefix}-{number}", 0
        for character in key:
            value = (31 * value + ord(character)) & 0xFFFFFFFF
        # Kafka takes the absolute value of the signed hash.
        if led[min(value, (1 << 32) - value) % len(led)] == node:
            return key
    raise Failed(f"node {node} coordinates nothing: {led}")


def on_node(cluster, topic, node):
    """Returns a partition of the topic that this node leads."""
    return next(number for number, leader in leaders(cluster, topic).items() if leader == node)


def write(target, topic, label):
    """Writes one record to each partition."""
    for partition in range(PARTITIONS):
        send(target, topic, [f"{label}/{partition}"], partition)


def expect(cluster, topic, labels, partitions=range(PARTITIONS), timeout=30.0):
    """Asserts that read_committed returns exactly one record per label from each partition, in this order."""
    for partition in partitions:
        expected = [f"{label}/{partition}" for label in labels]
        equal(read(cluster, topic, len(expected), partition=partition, timeout=timeout), expected, f"partition {partition}")
        equal(read(cluster, topic, None, partition=partition), expected, f"partition {partition}, to its end")


def spread(suite, cluster):
    make(cluster, "spread", PARTITIONS)
    with suite.check("every node leads at least one partition", needed=True):
        producer(cluster, "first")
        for topic in ("spread", "__transaction_state"):
            equal(set(leaders(cluster, topic).values()), set(cluster.brokers), f"the leaders of {topic}")
    committed = []
    for node in cluster.brokers:
        with suite.check(f"transactions over all nodes, coordinated by node {node}: commit, abort, commit"):
            mine = producer(cluster, coordinated_by(cluster, "__transaction_state", node, "spread"))
            for label, ends in ((f"{node}a", "commit"), (f"{node}b", "abort"), (f"{node}c", "commit")):
                mine.begin_transaction()
                write(mine, "spread", label)
                getattr(mine, f"{ends}_transaction")(TIMEOUT)
                committed += [label] if ends == "commit" else []
            expect(cluster, "spread", committed)


def fencing(suite, cluster):
    make(cluster, "fencing", PARTITIONS)
    for node in cluster.brokers:
        with suite.check(f"a newer producer fences the older one on all nodes, coordinated by node {node}"):
            name = coordinated_by(cluster, "__transaction_state", node, "zombie")
            old = producer(cluster, name)
            old.begin_transaction()
            write(old, "fencing", f"old{node}")
            new = producer(cluster, name)
            try:
                write(old, "fencing", f"zombie{node}")
                old.commit_transaction(TIMEOUT)
                raise Failed("the zombie could commit")
            except KafkaException as error:
                require(error.args[0].fatal(), f"the zombie got {code(error)}, which is not fatal")
            new.begin_transaction()
            write(new, "fencing", f"new{node}")
            new.commit_transaction(TIMEOUT)
            expect(cluster, "fencing", [f"new{each}" for each in range(1, node + 1)])


def offsets(suite, cluster):
    make(cluster, "input", PARTITIONS)
    reader = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "first", "log_level": 0})
    reader.committed([TopicPartition("input", 0)], TIMEOUT)
    reader.close()
    nodes = list(cluster.brokers)
    for node, other in zip(nodes, nodes[1:] + nodes[:1]):
        with suite.check(f"offsets of a group on node {other} in a transaction that node {node} coordinates"):
            group = coordinated_by(cluster, "__consumer_offsets", other, "group")
            consumer = Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": group, "log_level": 0})
            mover = producer(cluster, coordinated_by(cluster, "__transaction_state", node, "mover"))

            def committed():
                return consumer.committed([TopicPartition("input", 3)], TIMEOUT)[0].offset

            for offset, ends, visible in ((5, "abort", -1001), (7, "commit", 7), (9, "abort", 7)):
                mover.begin_transaction()
                mover.send_offsets_to_transaction([TopicPartition("input", 3, offset)], consumer.consumer_group_metadata(), TIMEOUT)
                getattr(mover, f"{ends}_transaction")(TIMEOUT)
                wait_until(lambda: committed() == visible, f"offset {visible} after the {ends} of {offset}")
            consumer.close()


def other_clients(suite, cluster):
    """franz-go uses version 2 of the transaction protocol (KIP-890), and kafkajs uses version 1."""
    for name in ("franz-go", "kafkajs"):
        with suite.check(f"{name} moves records exactly once, with the offsets of its group"):
            source, target, group = (f"{name}-{each}" for each in ("from", "to", "group"))
            make(cluster, source), make(cluster, target)
            values = [str(each) for each in range(300)]
            send(Producer({"bootstrap.servers": cluster.bootstrap, "log_level": 0}), source, values)
            # The adapters take one address.
            Client(name, cluster.brokers[1].bootstrap).run("move", source, target, group, len(values))
            # The client's last commit returns before its markers are written.
            read(cluster, target, len(values), timeout=30)
            equal(read(cluster, target, None), values, "the target, read_committed")


def interleaved(suite, cluster):
    """Every producer writes to every partition. Only the order within each producer is checked."""
    make(cluster, "interleaved", PARTITIONS)
    with suite.check("ten producers at once: readers see exactly the committed records"):
        failures = []

        def work(name):
            try:
                mine = producer(cluster, name)
                for number in range(20):
                    mine.begin_transaction()
                    for partition in range(PARTITIONS):
                        mine.produce("interleaved", f"{name}/{number}", partition=partition)
                    if number % 3 == 2:
                        mine.flush(TIMEOUT)
                        mine.abort_transaction(TIMEOUT)
                    else:
                        mine.commit_transaction(TIMEOUT)
            except Exception as error:  # reported below
                failures.append(error)

        names = [f"many-{each}" for each in range(10)]
        threads = [threading.Thread(target=work, args=(name,)) for name in names]
        [each.start() for each in threads]
        [each.join() for each in threads]
        require(not failures, f"{failures[:3]}")
        committed = [number for number in range(20) if number % 3 != 2]
        for partition in range(PARTITIONS):
            values = read(cluster, "interleaved", 10 * len(committed), partition=partition, timeout=30)
            for name in names:
                mine = [int(value.split("/")[1]) for value in values if value.startswith(f"{name}/")]
                equal(mine, committed, f"{name} in partition {partition}")


def finish(target, ends):
    """Commits or aborts a transaction, with retries. Returns whether it was committed."""
    deadline = time.monotonic() + 2 * TIMEOUT
    while True:
        try:
            getattr(target, f"{ends}_transaction")(TIMEOUT)
            return ends == "commit"
        except KafkaException as error:
            if error.args[0].txn_requires_abort():
                ends = "abort"
            elif not error.args[0].retriable() or time.monotonic() > deadline:
                raise


def kills(suite, cluster):
    """Kills and restarts each node in turn while producers write to all nodes."""
    make(cluster, "kills", PARTITIONS)
    with suite.check("kill -9 of each node under load: readers see exactly the committed records"):
        names = [coordinated_by(cluster, "__transaction_state", node, f"killed{copy}") for node in cluster.brokers for copy in range(2)]
        committed, failures, over = {name: [] for name in names}, [], threading.Event()

        def work(name):
            try:
                mine, number = producer(cluster, name, **{"transaction.timeout.ms": 60000}), 0
                while not over.is_set():
                    mine.begin_transaction()
                    for partition in range(PARTITIONS):
                        mine.produce("kills", f"{name}/{number}", partition=partition)
                    # Otherwise librdkafka can abort a transaction whose AddPartitionsToTxn was lost, and gets INVALID_TXN_STATE.
                    mine.flush(TIMEOUT)
                    if finish(mine, "abort" if number % 4 == 3 else "commit"):
                        committed[name].append(number)
                    number += 1
            except Exception as error:  # reported below
                failures.append((name, error))

        threads = [threading.Thread(target=work, args=(name,)) for name in names]
        [each.start() for each in threads]
        for node in cluster.brokers:
            before = sum(map(len, committed.values()))
            wait_until(lambda before=before: failures or sum(map(len, committed.values())) > before + 50, "the producers to make progress", 60)
            cluster.kill(node)
            cluster.start(node)
        wait_until(lambda before=before: failures or sum(map(len, committed.values())) > before + 100, "the producers to make progress", 60)
        over.set()
        [each.join() for each in threads]
        require(not failures, f"{failures[:3]}")
        for partition in range(PARTITIONS):
            values = read(cluster, "kills", sum(map(len, committed.values())), partition=partition, timeout=30)
            for name in names:
                mine = [int(value.split("/")[1]) for value in values if value.startswith(f"{name}/")]
                equal(mine, committed[name], f"{name} in partition {partition}")
            equal(len(read(cluster, "kills", None, partition=partition, timeout=30)), len(values), f"records in partition {partition}")


def lost_coordinator(suite, cluster):
    """Kills the coordinator before it has written all markers. One marker is delayed because its partition's leader is down."""
    make(cluster, "lost", PARTITIONS)
    elsewhere = on_node(cluster, "lost", 3)
    expected = []
    for away in ("killed", "frozen"):
        for ends in ("commit", "abort"):
            with suite.check(f"the coordinator is killed after the {ends} and before a marker, whose broker is {away}", needed=True):
                elect_preferred_leaders(cluster, "__transaction_state")
                mine = producer(cluster, coordinated_by(cluster, "__transaction_state", 1, f"lost-{away}-{ends}"))
                mine.begin_transaction()
                write(mine, "lost", f"{away} {ends}")
                if away == "killed":
                    cluster.kill(2)
                else:
                    cluster.brokers[2].freeze()
                getattr(mine, f"{ends}_transaction")(TIMEOUT)
                expected += [f"{away} {ends}"] if ends == "commit" else []
                # The unavailable node does not delay the markers for other nodes.
                expect(cluster, "lost", expected, [elsewhere])
                cluster.kill(1)
                if away == "killed":
                    cluster.start(1, 2)
                else:
                    os.kill(cluster.brokers[2].process.pid, signal.SIGCONT)
                    cluster.start(1)
                expect(cluster, "lost", expected)
                # The same producer can continue.
                mine.begin_transaction()
                write(mine, "lost", f"{away} after {ends}")
                mine.commit_transaction(TIMEOUT)
                expected.append(f"{away} after {ends}")
                expect(cluster, "lost", expected)


def delayed_marker(cluster, hosts):
    """Node 1 sends a commit marker to node 2, which is cut off. Node 1 then closes the connection and writes the marker elsewhere.
    Its kernel keeps retransmitting the first request, which arrives when node 2 leads again."""
    first, second = cluster.brokers[1], cluster.brokers[2]

    def closing_ports():
        listed = subprocess.check_output([*hosts.inside(1), "ss", "-Htn", "state", "fin-wait-1", "dst", second.bootstrap], text=True)
        return [line.split()[2].split(":")[1] for line in listed.splitlines()]

    def leader():
        return wire.partitions(first.bootstrap)["delayed", 0].leader

    def leads_again():
        wire.elect_preferred_leaders(first.bootstrap)
        return leader() == 2

    def begin(value):
        mine.begin_transaction()
        send(mine, "delayed", [value])

    equal(wire.create_topic(first.bootstrap, "delayed", assignment=[2, 3, 1])[0], 0, "CreateTopics")
    producer(cluster, "first")
    mine = producer(cluster, coordinated_by(cluster, "__transaction_state", 1, "delayed"), **{"transaction.timeout.ms": 300_000})
    # The first marker opens the connection.
    begin("a")
    mine.commit_transaction(TIMEOUT)
    begin("b")
    hosts.cut(2)
    mine.commit_transaction(TIMEOUT)
    wait_until(lambda: leader() in (1, 3), "another leader", 60)
    equal(read(first, "delayed", 2, timeout=30), ["a", "b"], "the records on the new leader")
    for port in wait_until(closing_ports, "node 1 to close its connection"):
        hosts.run(2, "iptables", "-w", "-A", "INPUT", "-p", "tcp", "-s", first.address, "--sport", port, "-j", "DROP")
    hosts.join(2)
    wait_until(leads_again, "node 2 to lead again", 60)
    begin("aborted")
    hosts.run(2, "iptables", "-w", "-F", "INPUT")
    wait_until(lambda: not closing_ports(), "the delayed request to arrive", 120)
    mine.abort_transaction(TIMEOUT)
    begin("c")
    mine.commit_transaction(TIMEOUT)
    equal(read(cluster, "delayed", 3, timeout=30), ["a", "b", "c"], "the committed records")


def main():
    suite = Suite("cluster-transactions")
    cluster = Cluster(3, SETTINGS)
    with suite.story(), cluster:
        for part in (spread, fencing, offsets, other_clients, interleaved, kills, lost_coordinator):
            with suite.story():
                part(suite, cluster)
        with suite.check("the logs hold no unexpected WARN, ERROR or panic"):
            lines = cluster.complaints(ALLOWED)
            require(not lines, "\n".join(lines[:30]))
    with suite.check("a delayed commit marker does not commit the next transaction after its leader returns"):  # T-41
        with contextlib.closing(Hosts(3)) as hosts, Cluster(3, UNREPLICATED_COORDINATORS, hosts=hosts) as cluster:
            delayed_marker(cluster, hosts)
    suite.finish()


if __name__ == "__main__":
    main()
