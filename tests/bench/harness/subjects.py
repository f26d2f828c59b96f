"""The brokers under measurement, each in its standard setup: Strandline with its defaults, and Kafka with its usual JVM options."""

import os
import shutil

import wire
from broker import TOOLS, end_quietly, free_ports
from cluster import Cluster
from kafka_peer import Kafka
from strandline import Strandline, binary

# The JVM options of Kafka's start script, including its 1 GiB heap. The last one keeps the compiler threads alive, so that their time can be read.
KAFKA_JVM = ("-server -Xms1g -XX:+UseG1GC -XX:MaxGCPauseMillis=20 -XX:InitiatingHeapOccupancyPercent=35 "
             "-XX:+ExplicitGCInvokesConcurrent -XX:MaxInlineLevel=15 -Djava.awt.headless=true -XX:-UseDynamicNumberOfCompilerThreads")
# The settings of Kafka's sample server.properties, plus two that remove a deleted topic's files quickly. By default the deletion task first
# runs after 30 s, so the files' pages would affect the next scenario.
KAFKA_SETTINGS = {"num.network.threads": "3", "num.io.threads": "8", "socket.send.buffer.bytes": "102400",
                  "socket.receive.buffer.bytes": "102400", "log.segment.delete.delay.ms": "200",
                  "log.initial.task.delay.ms": "500"}


# The usual settings for three brokers. By default Kafka keeps one replica.
KAFKA_IN_A_CLUSTER = {"default.replication.factor": "3", "min.insync.replicas": "2", "offsets.topic.replication.factor": "3",
                      "transaction.state.log.replication.factor": "3", "transaction.state.log.min.isr": "2"}
NODES = (1, 2, 3)


class StrandlineSubject(Strandline):
    """Strandline with its default settings plus the `--set` overrides. It does not use the test suites' short intervals."""

    overrides: dict = {}

    def command(self):
        settings = {"listeners": f"PLAINTEXT://127.0.0.1:{self.port}", "strandline.http.listener": self.http,
                    "strandline.data.dir": str(self.dir / "data"), **self.settings, **self.overrides}
        return [binary(), "server", *(part for name, value in settings.items() for part in ("--set", f"{name}={value}"))]


class KafkaSubject(Kafka):
    def environment(self):
        return {**super().environment(), "KAFKA_HEAP": "1g", "KAFKA_JVM": KAFKA_JVM}

    def __init__(self, settings=None, env=None, data_dir=None):
        super().__init__({**KAFKA_SETTINGS, **(settings or {})}, env, data_dir)

    def ready(self):
        """The base class asks without TLS. Only a new cluster has TLS here, and it has no partitions to wait for."""
        return bool(wire.api_versions(self.bootstrap)) if self.bootstrap in wire.TLS else super().ready()


class TieredKafkaSubject(KafkaSubject):
    """Kafka with the plug-in from its tests that tiers to a directory. See tests/kafka/pom.xml for its version."""

    tiered = True


class ThreeBrokers(Cluster):
    """A cluster of three Strandline or three Kafka brokers. Each broker is a quorum voter and has a replica of every topic."""

    def __init__(self, kind, folder, shared=None, env=None, tls=None):
        shutil.rmtree(folder, ignore_errors=True)
        self.bucket, self.brokers = folder, {}
        ports = free_ports(9)
        voters = ",".join(f"{node}@127.0.0.1:{port}" for node, port in zip(NODES, ports[6:]))
        for node, port, second, controller in zip(NODES, ports, ports[3:], ports[6:]):
            settings = {"node.id": str(node), "controller.quorum.voters": voters, "process.roles": "broker,controller"}
            if kind == "strandline":
                settings |= {"listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller}",
                             "strandline.store.url": f"file://{folder}/bucket"}
            else:
                settings |= KAFKA_IN_A_CLUSTER
            if tls:
                settings |= tls.broker_settings(port, controller)
                wire.TLS[f"127.0.0.1:{port}"] = tls.context
            broker = SUBJECTS[kind]({**settings, **(shared or {})}, {"KAFKA_CLUSTER_ID": "c3RyYW5kbGluZS1iZW5jaA", **(env or {})}, folder / str(node))
            broker.port, broker.second_port = port, second if kind == "strandline" else controller
            self.brokers[node] = broker
        if tls:
            tls.write_client_file(self.bootstrap)

    def close(self):
        super().close()
        for broker in self.brokers.values():
            wire.TLS.pop(broker.bootstrap, None)
            broker.log_path.unlink(missing_ok=True)


SUBJECTS = {"strandline": StrandlineSubject, "kafka": KafkaSubject, "kafka-tiered": TieredKafkaSubject}


def make(kind, folder, settings=None, env=None):
    """Creates a broker with an empty data directory under `folder`, without starting it."""
    place = folder / kind
    shutil.rmtree(place, ignore_errors=True)
    return SUBJECTS[kind](settings=settings, env=env, data_dir=place)


def discard(broker):
    """Stops the broker and deletes its files."""
    if broker.running:
        end_quietly(broker.process, timeout=20)
    broker.close()
    shutil.rmtree(broker.dir, ignore_errors=True)
    broker.log_path.unlink(missing_ok=True)


def versions():
    """Returns the versions of the brokers and tools."""
    def kafka(folder):
        return next((jar.stem.removeprefix("kafka_2.13-") for jar in (TOOLS / "kafka" / folder).glob("kafka_2.13-*.jar")), None)

    return {"strandline": os.popen(f"{binary()} --version").read().strip(),
            "kafka": kafka("lib"), "kafka in cold replays": kafka("lib-tiered"),
            "java": os.popen("java -version 2>&1").readline().strip(),
            "librdkafka": os.popen(f"{TOOLS}/bin/bench-load version 2>&1").read().strip()}
