"""Clusters of Strandline or Apache Kafka with the same settings. Their ports are fixed, because some foreign suites cannot change them."""

import wire
from cluster import RACK_AWARE, Cluster
from kafka_peer import Kafka
from strandline import DEFAULTS, Strandline

# kafka-go's tests log in as `adminplain`.
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="n" user_node="n" user_adminplain="admin-secret";'
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
LISTENERS = {"CLIENTS": 0, "LOGINS": 1, "BROKERS": 2, "CONTROLLER": 3}


def port(node, listener="CLIENTS"):
    """Node 1 serves clients on port 9092, and on 9093 with SASL."""
    return 9082 + 10 * node + LISTENERS[listener]


def settings_of(node, nodes, client_port):
    ports = {name: port(node, name) for name in LISTENERS}
    advertised = {**ports, "CLIENTS": client_port}
    return {
        "node.id": node, "process.roles": "broker,controller",
        "controller.quorum.voters": ",".join(f"{each}@127.0.0.1:{port(each, 'CONTROLLER')}" for each in nodes),
        "listeners": ",".join(f"{name}://127.0.0.1:{number}" for name, number in ports.items()),
        "advertised.listeners": ",".join(f"{name}://localhost:{number}" for name, number in advertised.items() if name != "CONTROLLER"),
        "listener.security.protocol.map": "CLIENTS:PLAINTEXT,LOGINS:SASL_PLAINTEXT,BROKERS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "inter.broker.listener.name": "BROKERS", "controller.listener.names": "CONTROLLER",
        # The nodes log in, so that an authorizer can tell them from the anonymous clients.
        "super.users": "User:node", "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
        "sasl.enabled.mechanisms": "PLAIN", "listener.name.logins.sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        **{f"listener.name.{name}.plain.sasl.jaas.config": PLAIN for name in ("brokers", "controller", "logins")},
        "listener.name.logins.scram-sha-256.sasl.jaas.config": SCRAM, "listener.name.logins.scram-sha-512.sasl.jaas.config": SCRAM,
        "num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
        "offsets.topic.num.partitions": 4, "transaction.state.log.num.partitions": 4,
        **{f"{name}.replication.factor": min(len(nodes), 3) for name in ("default", "offsets.topic", "transaction.state.log")},
    }


class KafkaNode(Kafka):
    def ready(self):
        return 3 in wire.api_versions(self.bootstrap)


class FixedCluster(Cluster):
    """Nodes of one kind. They keep their data and their logs in `folder`."""

    def __init__(self, kind, nodes, settings, folder, client_port=port, has_racks=False):
        self.bucket, self.brokers = folder / "bucket", {}
        for node in nodes:
            both = {**settings_of(node, nodes, client_port(node)), **settings}
            if has_racks:
                both |= {"broker.rack": node, **RACK_AWARE}
            if kind == "kafka":
                broker = KafkaNode(both, {"KAFKA_CLUSTER_ID": "c3RyYW5kbGluZS1zdWl0ZQ", "KAFKA_HEAP": "1g"}, folder / f"node-{node}")
            else:
                # Use the broker's real defaults instead of the short intervals of our own suites.
                own = {**dict.fromkeys(DEFAULTS), "strandline.store.url": f"file://{self.bucket}"}
                broker = Strandline({**own, **both}, None, folder / f"node-{node}")
            broker.port, broker.second_port = port(node), port(node) + len(LISTENERS)
            broker.log_path.unlink()
            broker.log_path = folder / f"node-{node}.log"
            self.brokers[node] = broker
