"""Moves logs between the log directories of a broker: with Kafka's tool, under load, and with kills. `--kills` sets the number of kills."""

import argparse
import itertools
import json
import random
import re
import shutil
import sys
import tempfile
import threading
import time
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import messages  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from kafka_tools import tool  # noqa: E402
from strandline import Strandline  # noqa: E402

RATE = "replica.alter.log.dirs.io.max.bytes.per.second"
REPLICA_NOT_AVAILABLE, INVALID_REPLICA_ASSIGNMENT, KAFKA_STORAGE_ERROR = 9, 39, 56
TOPIC = {"segment.bytes": "1048576", "file.delete.delay.ms": "0"}


def add_dirs(broker):
    broker.dirs = [str(broker.dir / name) for name in "ab"]
    broker.settings["log.dirs"] = ",".join(broker.dirs)
    return broker


def call(broker, api, version, request):
    with wire.Connection(broker.bootstrap, timeout=60) as connection:
        return messages.call(connection, api, version, request)


def move(broker, topic, path):
    response = call(broker, "AlterReplicaLogDirs", 2, {"Dirs": [{"Path": path, "Topics": [{"Name": topic, "Partitions": [0]}]}]})
    return response["Results"][0]["Partitions"][0]["ErrorCode"]


def places(broker, topic):
    """Returns the directories of partition 0, as {is_future: path}."""
    results = call(broker, "DescribeLogDirs", 4, {"Topics": [{"Topic": topic, "Partitions": [0]}]})["Results"]
    return {each["IsFutureKey"]: result["LogDir"] for result in results for found in result["Topics"] for each in found["Partitions"]}


def other_dir(broker, topic):
    current = wait_until(lambda: places(broker, topic)[False], f"a log of {topic}")
    return broker.dirs[1 - broker.dirs.index(current)]


def await_place(broker, topic, path):
    """Waits until the log is in `path`, and no other copy is left."""
    wait_until(lambda: places(broker, topic) == {False: path}, f"{topic} in {path}", 60)
    wait_until(lambda: [*broker.dir.glob(f"[ab]/{topic}-0*")] == [Path(path, f"{topic}-0")], "a single directory", 60)


class Load(threading.Thread):
    """Produces numbered records until the block ends. Then checks that the topic has each one exactly once."""

    def __init__(self, bootstrap, topic):
        super().__init__(daemon=True)
        self.settings, self.topic = {"bootstrap.servers": bootstrap, "log_level": 0, "reconnect.backoff.max.ms": 100}, topic
        self.is_done, self.sent, self.results = False, 0, []

    def run(self):
        producer = Producer({**self.settings, "enable.idempotence": True, "linger.ms": 0})
        while not self.is_done:
            if len(producer) < 20:
                producer.produce(self.topic, f"{self.sent:01000}", on_delivery=lambda error, _: self.results.append(error))
                self.sent += 1
            producer.poll(0.001)
        producer.flush(60)

    def advance(self, count=50):
        goal = len(self.results) + count
        wait_until(lambda: len(self.results) >= goal, "more acknowledgements", 60, 0.005)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, error, *_):
        self.is_done = True
        self.join()
        if error:
            return
        equal(self.results, [None] * self.sent, "results of the producer")
        consumer, read = Consumer({**self.settings, "group.id": "unused", "enable.auto.commit": False, "check.crcs": True}), []
        consumer.assign([TopicPartition(self.topic, 0, 0)])
        wait_until(lambda: read.extend(int(each.value()) for each in consumer.consume(10_000, 0.1) if not each.error()) or len(read) >= self.sent, "all records", 60)
        consumer.close()
        equal(read, [*range(self.sent)], "records")


def with_kafkas_tool(broker, folder):
    def run(plan, *arguments):
        Path(folder, "plan.json").write_text(plan)
        return tool("ReassignPartitionsCommand", "--bootstrap-server", broker.bootstrap, "--reassignment-json-file", Path(folder, "plan.json"), *arguments)

    equal(wire.create_topic(broker.bootstrap, "tool", configs=TOPIC)[0], 0, "error code")
    with Load(broker.bootstrap, "tool") as load:
        load.advance()
        target, home = other_dir(broker, "tool"), places(broker, "tool")[False]
        plan = json.dumps({"version": 1, "partitions": [{"topic": "tool", "partition": 0, "replicas": [1], "log_dirs": [target]}]})
        said = run(plan, "--execute", "--replica-alter-log-dirs-throttle", 100)
        equal(places(broker, "tool"), {False: home, True: target}, "directories during a throttled move")
        run(plan, "--cancel", "--preserve-throttles")
        await_place(broker, "tool", home)
        equal(move(broker, "tool", target), 0, "error code")
        equal(wire.set_config(broker.bootstrap, wire.BROKER, "1", RATE, "100000000"), 0, "error code")
        await_place(broker, "tool", target)
        require("completed successfully" in (verified := run(plan, "--verify")), verified)
        run(re.search(r"^\{.*", said, re.MULTILINE)[0], "--execute")
        await_place(broker, "tool", home)


def cordon(broker):
    equal(wire.set_config(broker.bootstrap, wire.BROKER, "1", "cordoned.log.dirs", broker.dirs[0]), 0, "error code")
    equal(wire.create_topic(broker.bootstrap, "placed", 4)[0], 0, "error code")
    equal({str(each.parent) for each in broker.dir.glob("[ab]/placed-*")}, {broker.dirs[1]}, "directories of new partitions")
    equal(move(broker, "placed", broker.dirs[0]), INVALID_REPLICA_ASSIGNMENT, "error code")
    equal([each["IsCordoned"] for each in call(broker, "DescribeLogDirs", 5, {})["Results"]], [True, False], "cordons")
    equal(wire.set_config(broker.bootstrap, wire.BROKER, "1", "cordoned.log.dirs", ""), 0, "error code")


def watermark(broker):
    target, home = other_dir(broker, "tool"), places(broker, "tool")[False]
    equal(wire.set_config(broker.bootstrap, wire.BROKER, "1", RATE, 100), 0, "error code")
    equal(move(broker, "tool", target), 0, "error code")
    equal(wire.set_config(broker.bootstrap, wire.BROKER, "1", "strandline.disk.watermark.percent", 1), 0, "error code")
    await_place(broker, "tool", home)
    equal(move(broker, "tool", target), KAFKA_STORAGE_ERROR, "error code")


def kills(broker, count):
    equal(wire.create_topic(broker.bootstrap, "killed", configs={**TOPIC, "local.retention.ms": "1"})[0], 0, "error code")
    with Load(broker.bootstrap, "killed") as load:
        load.advance(1500)
        for _ in range(count):
            target = other_dir(broker, "killed")
            equal(move(broker, "killed", target), 0, "error code")
            # This only spreads the kills over the steps of a move.
            time.sleep(random.uniform(0, 0.05))
            broker.kill()
            broker.start()
            load.advance()
        await_place(broker, "killed", places(broker, "killed")[False])


def interrupted_switches(broker):
    equal(wire.create_topic(broker.bootstrap, "switch", configs=TOPIC)[0], 0, "error code")
    with Load(broker.bootstrap, "switch") as load:
        for is_copy_renamed in (False, True):
            load.advance()
            target, home = other_dir(broker, "switch"), places(broker, "switch")[False]
            broker.kill()
            shutil.copytree(Path(home, "switch-0"), Path(target, "switch-0" if is_copy_renamed else "switch-0.1-delete"))
            Path(home, "switch-0").rename(Path(home, "switch-0.2-moved"))
            broker.start()
            await_place(broker, "switch", target if is_copy_renamed else home)


def replicas(cluster):
    equal(wire.create_topic(cluster.bootstrap, "copied", configs=TOPIC, assignment=[1, 2])[0], 0, "error code")
    with Load(cluster.bootstrap, "copied") as load:
        load.advance()
        for node in itertools.islice(itertools.cycle((1, 2)), 8):
            broker = cluster.brokers[node]
            equal(move(broker, "copied", target := other_dir(broker, "copied")), 0, "error code")
            await_place(broker, "copied", target)
            load.advance()
        new = cluster.brokers[3]
        wait_until(lambda: move(new, "copied", new.dirs[1]) == REPLICA_NOT_AVAILABLE, "broker 3 to know the topic")
        equal(wire.reassign(cluster.bootstrap, "copied", 0, [2, 3]), 0, "error code")
        await_place(new, "copied", new.dirs[1])
        wait_until(lambda: cluster.leader("copied") == 2, "the moved follower to lead")
        load.advance()


def main():
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--kills", type=int, default=4)
    chosen, suite = options.parse_args(), Suite("log-moves")
    with suite.story(), add_dirs(Strandline()) as broker, tempfile.TemporaryDirectory() as folder:
        with suite.check("kafka-reassign-partitions throttles, cancels, verifies and rolls back a move under load"):
            with_kafkas_tool(broker, folder)
        with suite.check("a cordoned directory gets no new logs"):
            cordon(broker)
        with suite.check("S2: kills during moves lose no record"):
            kills(broker, chosen.kills)
        with suite.check("startup undoes or completes an interrupted switch"):
            interrupted_switches(broker)
        with suite.check("the log has no warnings"):
            equal(broker.complaints(), [], "lines")
        # The check needs a disk that is more than 1 % full.
        if (usage := shutil.disk_usage(broker.dir)).used > usage.total // 50:
            with suite.check("a move does not take its target above the watermark"):
                watermark(broker)
    cluster = Cluster()
    for broker in cluster.brokers.values():
        add_dirs(broker)
    with suite.story(), cluster, suite.check("leaders and followers move, and a new replica starts in its chosen directory"):
        replicas(cluster)
        equal(cluster.complaints(), [], "warnings")
    suite.finish()


if __name__ == "__main__":
    main()
