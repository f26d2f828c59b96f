"""Runs Apache Kafka as the broker under test, to validate the suites."""

import wire
from broker import ROOT, TOOLS, Broker
from confluent_kafka.admin import AdminClient


class Kafka(Broker):
    kind = "kafka"
    tiered = False
    start_timeout = 200

    def command(self):
        script = [str(ROOT / "tests/kafka/kafka.sh"), "server", str(self.port), str(self.dir)]
        return script + (["tiered"] if self.tiered else [])

    def environment(self):
        names = {name: value for name, value in self.settings.items() if not name.startswith("strandline.")}
        return {"STRANDLINE_TOOLS": str(TOOLS.absolute()), "CONTROLLER_PORT": str(self.second_port),
                "KAFKA_EXTRA": "\n".join(f"{k}={v}" for k, v in names.items())}

    def ready(self):
        """Returns whether all partitions have a leader.

        Kafka accepts requests before it has elected leaders. The tests' raw requests do not retry, so they would fail during that time.
        """
        if 3 not in wire.api_versions(self.bootstrap):
            return False
        metadata = AdminClient({"bootstrap.servers": self.bootstrap, "log_level": 0}).list_topics(timeout=5)
        # In a cluster, another broker may lead. With tiering, Kafka creates a topic of its own while it starts.
        addresses = ",".join([self.bootstrap, *(f"{broker.host}:{broker.port}" for broker in metadata.brokers.values())])
        for name, topic in metadata.topics.items():
            for partition in topic.partitions:
                wire.list_offset(addresses, name, partition, wire.LATEST)  # raises until it has a leader
        return True

    def log_dir(self):
        return self.dir / "logs"

    def complaints(self, allow=()):
        return []


class TieredKafka(Kafka):
    kind = "kafka-tiered"
    tiered = True


