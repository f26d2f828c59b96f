"""Older releases of Apache Kafka with ZooKeeper, as sources for the long tests of the import."""

import contextlib
import socket
import subprocess
from collections.abc import Iterator, Sequence

from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

import load
import old_java
from broker import ROOT, TOOLS, Broker
from checks import require
from import_source import Source
from import_steps import write_properties
from operated import LIMIT_S, Record, Settings

# ZooKeeper's admin server would listen on all interfaces.
JVM = ["-Xmx512m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-Dzookeeper.admin.enableServer=false"]
ONE_REPLICA = {
    **{f"{name}.replication.factor": 1 for name in ("offsets.topic", "transaction.state.log")},
    **{f"{name}.num.partitions": 2 for name in ("offsets.topic", "transaction.state.log")},
    "transaction.state.log.min.isr": 1,
    "group.initial.rebalance.delay.ms": 0,
    "log.cleaner.backoff.ms": 200,
    "log.cleaner.dedupe.buffer.size": 8 << 20,
}


class ZooKeeper(Broker):
    kind, start_timeout, main = "zookeeper", 200, "org.apache.zookeeper.server.ZooKeeperServerMain"

    def __init__(self, version: str) -> None:
        super().__init__()
        self.jars = TOOLS.absolute() / "sources" / version

    def properties(self) -> Settings:
        return {"dataDir": self.dir, "clientPortAddress": "127.0.0.1", "clientPort": self.port}

    def command(self) -> list[str]:
        file = write_properties(self.dir / "server.properties", self.properties())
        return [old_java.program(), *JVM, "-cp", f"{self.jars}:{self.jars}/*", self.main, str(file)]

    def ready(self) -> bool:
        with socket.create_connection(("127.0.0.1", self.port), 5):
            return True


class OldKafka(ZooKeeper):
    kind, main = "kafka", "kafka.Kafka"

    def properties(self) -> Settings:
        own = {"broker.id": 1, "listeners": f"PLAINTEXT://{self.bootstrap}", "log.dirs": self.dir / "logs"}
        given = {name: str(it).replace("@DIR@", str(self.dir)).replace("@SASL@", self.sasl) for name, it in self.settings.items()}
        return {**own, **ONE_REPLICA, **{name: it.replace("@PLAIN@", self.bootstrap) for name, it in given.items()}}

    @property
    def sasl(self) -> str:
        return f"127.0.0.1:{self.second_port}"

    def ready(self) -> bool:
        return super().ready() and bool(AdminClient({"bootstrap.servers": self.bootstrap}).list_topics(timeout=5).brokers)


class OldSource(Source):
    """Uses librdkafka, because the tests' own requests are too new."""

    def create(self, topic: str, partitions: int = 1, **settings: object) -> None:
        admin = AdminClient({"bootstrap.servers": self.bootstrap})
        config = {name.replace("_", "."): str(it) for name, it in settings.items()}
        admin.create_topics([NewTopic(topic, partitions, 1, config=config)])[topic].result(LIMIT_S)

    def write(self, topic: str, records: Sequence[Record], partition: int = 0, age_ms: int = 0) -> None:
        require(not age_ms, "an old source takes no age")
        producer = load.producer(self.bootstrap, enable_idempotence=False)
        for key, value in records:
            producer.produce(topic, value, key, partition)
        require(not producer.flush(LIMIT_S), f"cannot write to {topic}")


@contextlib.contextmanager
def old_kafka(version: str, settings: Settings) -> Iterator[OldKafka]:
    """Runs one broker. In its settings, @DIR@ stands for its directory, and @PLAIN@ and @SASL@ for two addresses."""
    subprocess.run(["bash", ROOT / "tests/install.sh", "--sources"], check=True)
    with ZooKeeper(version) as keeper, contextlib.closing(OldKafka(version)) as node:
        node.settings = {**settings, "zookeeper.connect": keeper.bootstrap}
        yield node.start()
