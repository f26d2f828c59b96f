"""Tests node roles and quorum changes, mainly with three dedicated controllers and two brokers, as in large Kafka clusters."""

import contextlib
import re
import signal
import socket
import struct
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import kill_loop  # noqa: E402
import load  # noqa: E402
import messages  # noqa: E402
import wire  # noqa: E402
from admin_commands import AdminCommands  # noqa: E402
from broker import free_ports, inherited  # noqa: E402
from bucket_commands import says  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import Cluster, Node  # noqa: E402
from cluster_faults import Creator  # noqa: E402
from confluent_kafka import Consumer, Producer  # noqa: E402
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic  # noqa: E402
from hosts import Hosts  # noqa: E402
from kafka_tools import tool  # noqa: E402

CONTROLLERS, BROKERS = (1, 2, 3), (4, 5)
ROLES = {node: "controller" if node in CONTROLLERS else "broker" for node in (*CONTROLLERS, *BROKERS)}
RECORDS = 100


def create(admin, topic):
    admin.create_topics([NewTopic(topic, 4, 1)], operation_timeout=20)[topic].result(30)


def move_records(bootstrap, topic):
    producer = Producer({"bootstrap.servers": bootstrap})
    for number in range(RECORDS):
        producer.produce(topic, str(number))
    equal(producer.flush(30), 0, "records not acknowledged")
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    found = set()

    def read():
        found.update(record.value() for record in consumer.consume(RECORDS, 1) if not record.error())
        return len(found) == RECORDS

    wait_until(read, f"{RECORDS} records", 30)
    consumer.close()


def leader(cluster, besides=None):
    leaders = [node for node in CONTROLLERS if node != besides and cluster.brokers[node].metric("strandline_active_controller") == 1]
    return leaders[0] if leaders else None


def is_refused(cluster, broker, *reasons):
    """Starts a broker that the controllers must reject. Both sides must log the reason."""
    broker.spawn()
    for reason in reasons:
        wait_until(lambda: reason in broker.log_tail(200), f"the broker to log '{reason}'", 20)
        controllers = [cluster.brokers[node] for node in CONTROLLERS]
        wait_until(lambda: any(reason in node.log_tail(200) for node in controllers), f"a controller to log '{reason}'", 20)
    broker.close()


def replication(bootstrap):
    """Returns the kafka-metadata-quorum report for each voter."""
    lines = tool("MetadataQuorumCommand", "--bootstrap-server", bootstrap, "describe", "--replication").splitlines()
    names = lines[0].split()
    rows = [dict(zip(names, line.split())) for line in lines[1:]]
    return {int(row["NodeId"]): row for row in rows}


def send_raw(controller, greeting):
    """Sends bytes to a controller listener and returns everything received until the connection closes."""
    host, port = controller.settings["listeners"].removeprefix("CONTROLLER://").split(":")
    with socket.create_connection((host, int(port)), timeout=10) as connection:
        connection.sendall(greeting)
        answer = b""
        # The controller closes the connection without reading the remaining bytes.
        with contextlib.suppress(ConnectionResetError):
            while part := connection.recv(4096):
                answer += part
        return answer


def grows(suite):
    """A single node grows into a three-node cluster under load. All acknowledged topics and records survive."""
    with suite.check("a single node under load grows to three"), contextlib.closing(Hosts(3)) as hosts:
        cluster = Cluster(3, hosts=hosts)
        first = cluster.brokers[1]
        all_voters = first.settings["controller.quorum.voters"]
        first.settings["controller.quorum.voters"] = all_voters.split(",")[0]
        try:
            cluster.start(1)
            load.create(first, kill_loop.TOPIC, kill_loop.PARTITIONS)
            writer, creator = kill_loop.Writer(first), Creator({1: first})
            for each in (writer, creator):
                each.start()

            def await_progress():
                creator.await_success()
                count = len(writer.acknowledged)
                wait_until(lambda: len(writer.acknowledged) > count + 5000, "records to be acknowledged", 30)

            await_progress()
            first.settings["controller.quorum.voters"] = all_voters
            equal(first.terminate(), 0, "exit code")
            cluster.start()
            await_progress()
            creator.done.set()
            creator.join(30)
            writer.finish()
            topics = {name for _, name in creator.acknowledged}
            for node in cluster.brokers.values():
                known = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
                wait_until(lambda: topics <= set(known.list_topics(timeout=10).topics), f"{len(topics)} topics on every node", 20)
                wait_until(lambda: len(known.list_topics(timeout=10).brokers) == 3, "three brokers", 20)
            kill_loop.verify(cluster, writer)
            create(AdminClient({"bootstrap.servers": cluster.bootstrap}), "after")
            move_records(cluster.bootstrap, "after")
        finally:
            cluster.close()


def recovers(suite):
    """Three voters grow to five and survive the loss of two. After the majority is lost, one node recovers the quorum."""
    cluster = Cluster(5)
    nodes = cluster.brokers
    all_voters = nodes[1].settings["controller.quorum.voters"]
    with suite.check("three voters grow to five, survive losing two, and recover from losing the majority"), contextlib.closing(cluster):
        for node in (1, 2, 3):
            nodes[node].settings["controller.quorum.voters"] = ",".join(all_voters.split(",")[:3])
        cluster.start(1, 2, 3)
        for node in (1, 2, 3):
            nodes[node].settings["controller.quorum.voters"] = all_voters
            nodes[node].terminate()
            cluster.start(node)
        cluster.start(4, 5).await_voters()
        wait_until(lambda: len(replication(nodes[4].bootstrap)) == 5, "five voters", 30)
        for lost, topic in (((), "with-five"), ((4, 5), "with-three")):
            for node in lost:
                cluster.kill(node)
            create(AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0}), topic)
        for node in (1, 2, 3):
            cluster.kill(node)
        command = nodes[1].command()
        at = command.index("server")
        done = subprocess.run([*command[:at], "metadata", "recover", *command[at + 1:]], capture_output=True, text=True, env=inherited(), timeout=60)
        require(done.returncode == 0 and "node 1 is the only voter now" in done.stdout, f"exit {done.returncode}: {done.stdout}{done.stderr}")
        cluster.start(1)
        cluster.start(2, 3, 4, 5)
        create(AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0}), "after")
        for node in nodes.values():
            known = AdminClient({"bootstrap.servers": node.bootstrap, "log_level": 0})
            wait_until(lambda: set(known.list_topics(timeout=10).topics) == {"with-five", "with-three", "after"}, "all topics on every node", 20)


def one_voter_three_brokers(suite):
    """Each broker has a rack, a client listener with an advertised host name, and an inter-broker listener."""
    protocols = ",".join(f"{name}:PLAINTEXT" for name in ("PLAINTEXT", "CONTROLLER", "INSIDE", "LATER"))
    settings = {"listener.security.protocol.map": protocols, "inter.broker.listener.name": "INSIDE", "broker.heartbeat.interval.ms": "300"}
    cluster = Cluster(3, settings, roles={1: "broker,controller", 2: "broker", 3: "broker"})
    nodes, ports = cluster.brokers, free_ports(6)
    inside, later = dict(zip(nodes, ports)), dict(zip(nodes, ports[3:]))
    for number, node in nodes.items():
        node.settings["listeners"] += f",INSIDE://127.0.0.1:{inside[number]}"
        node.settings |= {"broker.rack": f"rack-{number}", "advertised.listeners": f"PLAINTEXT://localhost:{node.port}"}

    def reported(port):
        client = AdminClient({"bootstrap.servers": f"127.0.0.1:{port}", "log_level": 0})
        return {node.id: (node.host, node.port, node.rack) for node in client.describe_cluster(request_timeout=10).result().nodes}

    def expected(host, ports):
        return {number: (host, port, f"rack-{number}") for number, port in ports.items()}

    with cluster:
        admin = AdminClient({"bootstrap.servers": cluster.bootstrap, "log_level": 0})
        with suite.check("clients receive the racks and the addresses of the listener that they use"):
            outside = expected("localhost", {number: node.port for number, node in nodes.items()})
            for node in nodes.values():
                wait_until(lambda: reported(node.port) == outside, "the advertised addresses", 20)
            equal(reported(inside[2]), expected("127.0.0.1", inside), "the addresses for brokers")
        with suite.check("three brokers with one voter keep three replicas, and need two in sync"):
            resource = ConfigResource(ConfigResource.Type.BROKER, "1")
            wait_until(lambda: admin.describe_configs([resource])[resource].result(30)["min.insync.replicas"].value == "2", "the default", 20)
            load.create(cluster, "default")
            placed = wait_until(lambda: admin.list_topics("default", 10).topics["default"].partitions[0].replicas, "the topic", 20)
            equal(sorted(placed), list(nodes), "replicas")
            move_records(cluster.bootstrap, "default")
        with suite.check("all brokers learn of listeners that are added while they run"):
            for number, node in nodes.items():
                listeners = f"{node.settings['listeners']},LATER://127.0.0.1:{later[number]}"
                change = ConfigEntry("listeners", listeners, incremental_operation=AlterConfigOpType.SET)
                resource = ConfigResource(ConfigResource.Type.BROKER, str(number), incremental_configs=[change])
                admin.incremental_alter_configs([resource])[resource].result(30)
            wait_until(lambda: reported(later[3]) == expected("127.0.0.1", later), "the new addresses", 20)
        with suite.check("a client cannot write a commit marker, and the broker logs the reason"):
            topics = wire.uvarint(2) + wire.compact("default") + wire.uvarint(2) + struct.pack(">i", 0) + b"\0"
            marker = wire.uvarint(2) + struct.pack(">qh?", 77, 0, True) + topics + struct.pack(">i", 0) + b"\0\0"
            for node in nodes.values():
                with wire.Connection(node.bootstrap) as connection:
                    connection.ask(27, 1, marker)
                require("only brokers of this cluster may send" in node.log_tail(200), node.log_tail())
            equal(wire.list_offset(cluster.bootstrap, "default", 0, wire.LATEST), RECORDS, "end of the log")
            require("strandline.cluster.secret is not set" in nodes[1].log_tail(200), "no line about the missing secret")


def unregisters_a_learner(suite):
    with suite.check("UnregisterController removes a node that waits to become a voter"), contextlib.closing(Cluster(5)) as cluster:
        def call(api, request):
            with wire.Connection(cluster.brokers[1].bootstrap, timeout=60) as connection:
                return messages.call(connection, api, 0, request)

        def observers():
            quorum = call("DescribeQuorum", {"Topics": [{"TopicName": "__cluster_metadata", "Partitions": [{}]}]})
            return [each["ReplicaId"] for each in quorum["Topics"][0]["Partitions"][0]["Observers"]]

        for node in (1, 2, 3):
            settings = cluster.brokers[node].settings
            settings["controller.quorum.voters"] = ",".join(settings["controller.quorum.voters"].split(",")[:3])
        cluster.start(1, 2, 3)
        cluster.brokers[4].spawn()
        wait_until(lambda: observers() == [4], "node 4 to join", 60)
        cluster.kill(4)
        equal([call("UnregisterController", {"ControllerId": node})["ErrorCode"] for node in (2, 4)], [42, 0], "error codes")
        wait_until(lambda: observers() == [], "node 4 to be gone")


def main():
    suite = Suite("cluster-roles")
    with suite.story():
        grows(suite)
        recovers(suite)
        unregisters_a_learner(suite)
        one_voter_three_brokers(suite)
    with suite.story(), Cluster(len(ROLES), {"offsets.topic.replication.factor": "2"}, roles=ROLES) as cluster:
        bootstrap = ",".join(cluster.brokers[node].bootstrap for node in BROKERS)
        admin = AdminClient({"bootstrap.servers": bootstrap})
        with suite.check("clients see only brokers, and only brokers host partitions"):
            create(admin, "first")
            found = wait_until(lambda: "first" in (listed := admin.list_topics(timeout=20)).topics and listed, "the topic", 20)
            equal(set(found.brokers), set(BROKERS), "brokers")
            equal({partition.leader for partition in found.topics["first"].partitions.values()}, set(BROKERS), "leaders")
            require(found.controller_id in BROKERS, "the advertised controller id is not a broker")
            move_records(bootstrap, "first")
        with suite.check("Kafka's tools report controllers and leaders"):
            status = tool("MetadataQuorumCommand", "--bootstrap-server", bootstrap, "describe", "--status")
            equal(int(re.search(r"LeaderId:\s+(\d+)", status)[1]), leader(cluster), "leader")
            equal(sorted(map(int, re.findall(r'"id": (\d+)', status.split("CurrentObservers")[0]))), list(CONTROLLERS), f"voters in {status}")
            wait_until(lambda: {node: row["Lag"] for node, row in replication(bootstrap).items()} == dict.fromkeys(CONTROLLERS, "0"),
                       "all voters without lag", 30)
            require(re.search(r"Cluster ID: \S{22}", tool("ClusterTool", "cluster-id", "--bootstrap-server", bootstrap)), "no cluster id")
            topics = tool("TopicCommand", "--bootstrap-server", bootstrap, "--describe", "--topic", "first")
            equal(set(map(int, re.findall(r"Leader: (\d+)", topics))), set(BROKERS), f"leaders in {topics}")
        with suite.check("each broker's settings can be changed at runtime"):
            # The controller must validate the change for the broker, although the controller's own settings are different.
            for node in BROKERS:
                for threads in ("2", "4"):
                    change = ConfigEntry("log.cleaner.threads", threads, incremental_operation=AlterConfigOpType.SET)
                    resource = ConfigResource(ConfigResource.Type.BROKER, str(node), incremental_configs=[change])
                    admin.incremental_alter_configs([resource])[resource].result(30)
                resource = ConfigResource(ConfigResource.Type.BROKER, str(node))
                wait_until(lambda: admin.describe_configs([resource])[resource].result(30)["log.cleaner.threads"].value == "4", "the new value", 20)
        with suite.check("a second broker with the same id is rejected, and both sides log the reason"):
            other = {**cluster.brokers[5].settings, "listeners": f"PLAINTEXT://127.0.0.1:{free_ports(1)[0]}"}
            is_refused(cluster, Node(other), "node.id=5 belongs to the running node at")
            require(cluster.brokers[5].running, "the first broker exited")
        with suite.check("a broker that was replaced while it was frozen stops when it wakes"):
            old, new = cluster.brokers[5], Node({**other, "listeners": f"PLAINTEXT://127.0.0.1:{free_ports(1)[0]}"})
            old.freeze()
            with new:
                old.process.send_signal(signal.SIGCONT)
                equal(old.process.wait(20), 1, "exit code")
                require("another process has registered with node.id=5" in old.log_tail(), f"the log does not give the reason:\n{old.log_tail()}")
                equal(set(admin.list_topics(timeout=20).brokers), set(BROKERS), "brokers")
            cluster.start(5)
        with suite.check("a broker with the wrong secret or cluster id is rejected, and both sides log the reason"):
            settings = {**cluster.brokers[5].settings, "node.id": "6", "listeners": f"PLAINTEXT://127.0.0.1:{free_ports(1)[0]}"}
            is_refused(cluster, Node({**settings, "strandline.cluster.secret": "other"}), "strandline.cluster.secret")
            stranger = Node({"node.id": "6"})
            stranger.start()
            stranger.terminate()
            stranger.settings = settings
            is_refused(cluster, stranger, "belongs to cluster")
        with suite.check("a controller rejects other protocols and unsupported peer protocol versions"):
            # The hello message of a node that supports versions 7 to 9.
            later = b"SLNDPEER" + struct.pack(">HBHHB32s", 38, 1, 7, 9, 0, bytes(32))
            reported = "the connecting node speaks versions 7 to 9 of the peer protocol"
            require(reported.encode() in send_raw(cluster.brokers[1], later), "the rejection does not explain the version mismatch")
            for greeting, reason in ((later, reported), (b"GET / HTTP/1.1\r\n\r\n", "HTTP")):
                def is_logged(greeting=greeting, reason=reason):
                    # Retry, because the controller does not log every rejection.
                    send_raw(cluster.brokers[1], greeting)
                    return reason in cluster.brokers[1].log_tail(200)

                wait_until(is_logged, f"the controller to log '{reason}'", 20, interval=0.5)
        with suite.check("another controller takes over"):
            lost = leader(cluster)
            cluster.kill(lost)
            create(admin, "second")
            wait_until(lambda: leader(cluster, besides=lost), "another controller", 20)
            move_records(bootstrap, "second")
            require(int(replication(bootstrap)[lost]["Lag"]) > 0, "the lost voter has no lag")
            cluster.start(lost)
        with suite.check("a stopped controller exits without an error"):
            node = leader(cluster)
            equal(cluster.brokers[node].terminate(), 0, "exit code")
            create(admin, "third")
            cluster.start(node)
        with suite.check("Kafka's tools remove a drained broker and a permanently failed voter"):
            gone = next(node for node in CONTROLLERS if node != leader(cluster))
            directory = replication(bootstrap)[gone]["DirectoryId"]
            # One broker will remain, so the topic cannot keep its two replicas.
            there = cluster.brokers[4].bootstrap
            for topic, partition in wire.partitions(there):
                if topic == "__consumer_offsets":
                    equal(wire.reassign(there, topic, partition, [4], timeout=60), 0, "error code")
            says(AdminCommands(cluster).run("drain", 5, bootstrap=bootstrap), 0, "broker 5 is drained")
            for node in (5, gone):
                cluster.kill(node)
            tool("ClusterTool", "unregister", "--bootstrap-server", there, "--id", "5")
            # The id may start with a dash, which the tool would read as an option without the equals sign.
            tool("MetadataQuorumCommand", "--bootstrap-server", there, "remove-controller", "--controller-id", str(gone),
                 f"--controller-directory-id={directory}")
            wait_until(lambda: set(replication(there)) == {*CONTROLLERS} - {gone}, "the voter to be removed", 30)
            create(AdminClient({"bootstrap.servers": there, "log_level": 0}), "fourth")
        # Expected because of the duplicate node id and the rejected brokers.
        brokers.check_log(suite, cluster, ["the log directory may lack records", "rejected a connection from a node", "rejected a broker",
                                            "a heartbeat to the controller failed",
                                            # The controller and the operator can change the voters concurrently, so one of them must wait.
                                            "cannot change the voters of the metadata quorum"])
    suite.finish()


if __name__ == "__main__":
    main()
