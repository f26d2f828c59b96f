"""Apache Kafka as the source of an import: one node with logins and ACLs, or a cluster of three."""

import contextlib
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient

import load
import wire
from broker import free_ports, inherited
from certificates import Authority
from checks import require, wait_until
from kafka_peer import Kafka
from operated import DAY_MS, LIMIT_S, Record, eventually, succeeded
from strandline import binary

AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS;User:admin",
}
# No topic sets these, and all differ from Strandline's defaults.
BROKER_DEFAULTS = {
    "log.retention.hours": 365 * 24,
    "log.retention.bytes": 1 << 40,
    "message.max.bytes": 3_000_000,
    "log.cleaner.delete.retention.ms": 200 * DAY_MS,
    "log.message.timestamp.after.max.ms": 2 * DAY_MS,
}
SETTINGS = {**BROKER_DEFAULTS, "log.cleaner.backoff.ms": 200, "log.cleaner.dedupe.buffer.size": 8 << 20}
CLUSTER_ID = {"KAFKA_CLUSTER_ID": "c291cmNlLW9mLWltcG9ydA"}
PLAIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
PLAIN_USERS = ("admin", "limited", "hidden", "shop")


def password(user: str) -> str:
    return f"{user}-secret"


def batch_of(records: Sequence[Record], age_ms: int = 0) -> bytes:
    encoded = b"".join(wire.record(delta, *record) for delta, record in enumerate(records))
    return bytes(wire.batch(encoded, count=len(records), base_timestamp=int(time.time() * 1000) - age_ms))


class Source:
    """Running Kafka nodes. Clients of `bootstrap` may do everything."""

    def __init__(self, nodes: Sequence[Kafka]) -> None:
        self.nodes = dict(enumerate(nodes, 1))

    @property
    def bootstrap(self) -> str:
        return ",".join(node.bootstrap for node in self.nodes.values() if node.running)

    def run(self, *words: object, stdin: str = "") -> str:
        """Runs an administrative command of `strandline` against Kafka."""
        line = [binary(), *map(str, words), "--bootstrap-server", self.bootstrap]
        return succeeded(subprocess.run(line, env=inherited(), input=stdin, text=True, capture_output=True, timeout=2 * LIMIT_S))

    def create(self, topic: str, partitions: int = 1, **settings: object) -> None:
        """Underscores in the names of settings stand for dots."""
        load.create(self, topic, partitions, **settings)

    def delete(self, topic: str) -> None:
        require(wire.delete_topic(self.bootstrap, topic) == 0, f"cannot delete {topic}")
        eventually(lambda: (topic, 0) not in wire.partitions(self.bootstrap), f"{topic} to disappear")

    def write(self, topic: str, records: Sequence[Record], partition: int = 0, age_ms: int = 0) -> None:
        """Produces one batch without a producer id."""
        leader = eventually(lambda: wire.leader_of(self.bootstrap, topic, partition), f"a leader of {topic}")
        with wire.Connection(leader, timeout=LIMIT_S) as connection:
            error, _, message = wire.produce(connection, topic, partition, batch_of(records, age_ms))
        require(not error, f"error {error} from {topic}: {message}")

    def trim(self, topic: str, start_offset: int, partition: int = 0) -> None:
        admin = AdminClient({"bootstrap.servers": self.bootstrap})
        for future in admin.delete_records([TopicPartition(topic, partition, start_offset)]).values():
            future.result(LIMIT_S)


class SecuredSource(Source):
    """One node, not started yet. It also has a listener for SASL over TLS, and one for client certificates."""

    def __init__(self) -> None:
        self.node, self.authority = Kafka(SETTINGS | AUTHORIZER, CLUSTER_ID), Authority("source")
        super().__init__([self.node])
        self.sasl, self.mutual = (f"127.0.0.1:{port}" for port in free_ports(2))
        self.trust_store, key_store = self.node.dir / "ca.pem", self.node.dir / "node.pem"
        self.trust_store.write_bytes(self.authority.pem)
        key_store.write_bytes(self.authority.issue("CN=kafka"))
        listeners = f"PLAINTEXT://{self.node.bootstrap},SASL_SSL://{self.sasl},SSL://{self.mutual}"
        users = " ".join(f'user_{user}="{password(user)}"' for user in PLAIN_USERS)
        self.node.settings |= {
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{self.node.second_port}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": key_store,
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.trust_store,
            "listener.name.ssl.ssl.client.auth": "required",
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512",
            "listener.name.sasl_ssl.plain.sasl.jaas.config": f"{PLAIN} {users};",
            "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": f"{SCRAM};",
        }

    def login(self, user: str, secret: str | None = None) -> dict[str, Any]:
        """Returns the client settings of one of `PLAIN_USERS`."""
        return {
            "security.protocol": "SASL_SSL",
            "ssl.truststore.type": "PEM",
            "ssl.truststore.location": self.trust_store,
            "sasl.mechanism": "PLAIN",
            "sasl.jaas.config": f'{PLAIN} username="{user}" password="{secret or password(user)}";',
        }

    def await_login(self) -> None:
        """Waits for the first login over TLS, which takes a busy JVM longer than a command waits."""
        user = next(iter(PLAIN_USERS))
        tls = {"bootstrap.servers": self.sasl, "security.protocol": "SASL_SSL", "ssl.ca.location": str(self.trust_store)}
        login = {"sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": password(user)}
        AdminClient({**tls, **login}).list_topics(timeout=LIMIT_S)

    def allow(self, user: str, operations: str, *resource: str) -> None:
        """Adds ACLs, and waits until the broker has them."""
        before = self.run("acls", "list")
        self.run("acls", "add", "--principal", user, "--operation", operations, *resource)
        eventually(lambda: self.run("acls", "list") != before, "the new ACLs")

    def allow_import(self, user: str, topic: str) -> None:
        self.run("acls", "add", "--principal", user, "--operation", "describe", "--group", "*")
        self.run("acls", "add", "--principal", user, "--operation", "describe", "--cluster")
        self.allow(user, "read,describe-configs", "--topic", topic)

    def segment(self, topic: str, base_offset: int = 0) -> Path:
        return Path(self.node.log_dir(), f"{topic}-0", f"{base_offset:020}.log")

    def plant(self, topic: str, segments: dict[int, bytes], **settings: object) -> None:
        """Creates a topic from segments by base offset. Kafka loads the files that it finds in a new partition's directory."""
        self.segment(topic).parent.mkdir()
        for base_offset, data in segments.items():
            self.segment(topic, base_offset).write_bytes(data)
        self.create(topic, 1, **settings)


@contextlib.contextmanager
def three_kafkas() -> Iterator[Source]:
    """Runs a cluster whose topics have three replicas."""
    replicas = {f"{name}.replication.factor": 3 for name in ("default", "offsets.topic", "transaction.state.log")}
    settings = {**SETTINGS, **replicas, "min.insync.replicas": 2, "transaction.state.log.min.isr": 2}
    with contextlib.ExitStack() as stack:
        source = Source([stack.enter_context(contextlib.closing(Kafka(settings, CLUSTER_ID))) for _ in range(3)])
        voters = ",".join(f"{number}@127.0.0.1:{node.second_port}" for number, node in source.nodes.items())
        for number, node in source.nodes.items():
            node.settings |= {"node.id": number, "controller.quorum.voters": voters}
            node.spawn()
        for node in source.nodes.values():
            wait_until(node.ready, "Kafka to be ready", 3 * LIMIT_S, 0.5)
        yield source
