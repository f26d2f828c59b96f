"""Runs `strandline rebuild` for a node, and reads its report."""

import datetime
import re
import shutil
import subprocess
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

from broker import inherited
from checks import require, wait_until

LIMIT_S = 120


def command(node, *options):
    program, _, *settings = node.command()
    return [program, "rebuild", "--from", node.settings["strandline.store.url"], *options, *settings]


def rebuild(node, *options, timeout=300):
    """Runs the command with the node's settings, and returns the finished process."""
    return subprocess.run(command(node, *options), env={**inherited(), **node.env}, text=True, capture_output=True, timeout=timeout)


def wipe(*nodes):
    """Kills the nodes and deletes their disks. A bucket in a directory must be elsewhere."""
    for node in nodes:
        node.kill()
        shutil.rmtree(node.dir / "data", ignore_errors=True)


def await_cut(node):
    """Waits until the recovery catalogue has everything that was acknowledged before the call."""
    since = time.time()
    # Release 0.6.0 has only the second metric.
    name = next(it for it in ("strandline_recovery_cut_age_seconds", "strandline_recovery_point_age_seconds") if node.metric(it) is not None)
    wait_until(lambda: time.time() - since > node.metric(name) + 0.002, "the next cut", LIMIT_S, 0.1)


class Report:
    """The output of a successful rebuild. `partitions` maps (topic, index) to (start, end, recovery point, missing)."""

    def __init__(self, done):
        self.text = done.stdout
        require(done.returncode == 0, f"exit code {done.returncode}:\n{done.stdout[-3000:]}{done.stderr}")
        self.point = _seconds(re.search(r"recovery point (\S+)", self.text)[1])
        self.cluster_id = re.search(r"now holds cluster (\S+),", self.text)[1]
        rows = re.findall(r"^(\S+)-(\d+) +(\d+) +(\d+) +(\S+) +(.*)$", self.text, re.MULTILINE)
        self.partitions = {(topic, int(index)): (int(start), int(end), _seconds(point), missing) for topic, index, start, end, point, missing in rows}

    def incomplete(self):
        return {key: row[3] for key, row in self.partitions.items() if row[3] != "-"}


def _seconds(text):
    return None if text == "unknown" else datetime.datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp()


def records(broker, topic, partitions=1, isolation="read_committed"):
    """Returns {(partition, offset): (key, value)}. With read_committed, it ends at the last stable offset."""
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "judge", "isolation.level": isolation, "log_level": 0, "check.crcs": True,
                         "enable.partition.eof": True, "enable.auto.commit": False, "fetch.wait.max.ms": 20})
    consumer.assign([TopicPartition(topic, index, -2) for index in range(partitions)])
    found, waiting, deadline = {}, set(range(partitions)), time.monotonic() + LIMIT_S
    while waiting:
        require(time.monotonic() < deadline, f"{topic}: partitions {waiting} did not reach their end")
        for message in consumer.consume(10000, 0.05):
            if not message.error():
                found[message.partition(), message.offset()] = (message.key(), message.value())
            elif message.error().code() == KafkaError._PARTITION_EOF:
                waiting.discard(message.partition())
            else:
                raise KafkaException(message.error())
    consumer.close()
    return found


def committed(broker, group, topic, partitions=1):
    """Returns the group's offset in each partition."""
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": group, "isolation.level": "read_committed", "log_level": 0})
    try:
        return [each.offset for each in consumer.committed([TopicPartition(topic, index) for index in range(partitions)], LIMIT_S)]
    finally:
        consumer.close()
