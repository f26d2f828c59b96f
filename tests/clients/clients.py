"""Lists the client adapters. Each adapter is a program that gives one Kafka client library a common command line."""

import json
import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "lib"))

from broker import TOOLS  # noqa: E402
from checks import Failed  # noqa: E402

PYTHON = str(TOOLS / "venv/bin/python")
KAFKA_LIB = os.environ.get("STRANDLINE_KAFKA_LIB", str(TOOLS / "kafka/lib"))
JAVA = ["java", "-Xmx256m", f"@{HERE.parent / 'kafka/client.options'}", f"-XX:SharedArchiveFile={KAFKA_LIB}.jsa",
        "-cp", f"{KAFKA_LIB}/*:{TOOLS / 'java'}"]

COMMANDS = {
    "kcat": [PYTHON, str(HERE / "kcat/kcat_client.py")],
    "confluent-kafka": [PYTHON, str(HERE / "python/confluent_client.py")],
    "kafka-python": [PYTHON, str(HERE / "python/kafka_python_client.py")],
    "aiokafka": [PYTHON, str(HERE / "python/aiokafka_client.py")],
    "java": [*JAVA, "Client"],
    "franz-go": [str(TOOLS / "bin/franz-go-client")],
    "kafkajs": ["node", str(HERE / "node/client.js")],
}
# This adapter has only the command `follow`.
SARAMA = [str(TOOLS / "bin/sarama-client")]


class Client:
    """Runs one adapter. If the adapter fails, the error includes its stderr. python/adapter.py describes `security`."""

    def __init__(self, name, bootstrap, timeout=120, security=None):
        self.name, self.bootstrap, self.timeout = name, bootstrap, timeout
        self.environment = {**os.environ, "CLIENT_SECURITY": json.dumps(security or {})}
        # kcat can only auto-create topics, uses the same headers for all records, and cannot set timestamps.
        self.plain = name == "kcat"

    def run(self, verb, *arguments):
        command = [*COMMANDS[self.name], self.bootstrap, verb, *map(str, arguments)]
        try:
            done = subprocess.run(command, capture_output=True, timeout=self.timeout, stdin=subprocess.DEVNULL, env=self.environment)
        except subprocess.TimeoutExpired as error:
            raise Failed(f"{self.name} {verb} {arguments}: timed out after {self.timeout} s\n{(error.stderr or b'').decode()[-3000:]}") from None
        if done.returncode:
            raise Failed(f"{self.name} {verb} {arguments}: exit {done.returncode}\n{done.stderr.decode()[-3000:]}")
        return done.stdout.decode()

    def create(self, topic, partitions, **configs):
        self.run("create", topic, partitions, *(f"{name.replace('_', '.')}={value}" for name, value in configs.items()))

    def produce(self, topic, codec, path):
        self.run("produce", topic, codec, path)

    def consume(self, topic, group, path, count, fetch_bytes=None, partition_bytes=None):
        self.run("consume", topic, group, path, count, fetch_bytes or 0, partition_bytes or 0)

    def offsets(self, topic, partition, *timestamps):
        return json.loads(self.run("offsets", topic, partition, *timestamps))
