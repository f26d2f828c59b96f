"""Runs `strandline import`, and compares a copy with its source. A `side` is either cluster, and has a `bootstrap`."""

import contextlib
import json
import time
from pathlib import Path
from typing import Any, NamedTuple

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

import load
import messages
import wire
from checks import equal, require
from operated import LIMIT_S, SHORT_WAITS, Done, Operated, Settings, eventually
from strandline import DEFAULTS

ONLY_DEFAULTS = dict.fromkeys([*DEFAULTS, *SHORT_WAITS, "replica.selector.class"])
COMMITTED, UNCOMMITTED = "read_committed", "read_uncommitted"
# The brokers' log lines about partitions that wait or have stopped.
WAITING_LINE, STOPPED_LINE = "a part of the import makes no progress", "an import has stopped"


class Row(NamedTuple):
    topic: str
    partition: int
    offset: int
    timestamp: tuple[int, int]
    key: bytes | None
    value: bytes | None
    headers: object

    @classmethod
    def of(cls, it: Any) -> Row:
        require(not it.error(), f"{it.topic()}-{it.partition()}: {it.error()}")
        return cls(it.topic(), it.partition(), it.offset(), it.timestamp(), it.key(), it.value(), it.headers())


class Import:
    def __init__(self, site: Operated, address: str, config: Path | None = None) -> None:
        self.site = site
        self.source_options = ["--from", address, *(["--source-config", str(config)] if config else [])]
        self.output = ""
        """Everything that the commands have printed."""

    def run(self, action: str, *options: object, code: int | None = 0) -> Done:
        """Checks the exit code, unless `code` is None."""
        done = self.site.command("import", action, *(self.source_options if action in ("plan", "start") else ()), *options)
        self.output += done.stdout + done.stderr
        require(code in (None, done.returncode), f"exit code {done.returncode} of import {action}:\n{done.stdout}{done.stderr}")
        return done

    def report(self, action: str, *options: object, code: int | None = 0) -> Any:
        return json.loads(self.run(action, *options, "--json", code=code).stdout)

    def refusal(self, action: str, *options: object) -> str:
        done = self.run(action, *options, code=1)
        return done.stdout + done.stderr

    def start(self, topics: str, *options: object) -> Any:
        return self.report("start", "--topics", topics, *options)

    def wait(self, timeout_s: int = LIMIT_S) -> Any:
        return self.report("status", "--wait", "--timeout", timeout_s)

    def copy(self, topics: str, *options: object) -> Any:
        self.start(topics, *options)
        return self.wait()

    def promote(self, *options: object) -> Any:
        return self.report("promote", "--quiet-period", "200ms", *options)

    def states(self) -> dict[str, str]:
        return {it["topic"]: it["state"] for it in self.report("status", code=None)["topics"]}

    def await_reason(self, topic: str, state: str) -> str:
        """Waits until a partition of the topic is `waiting` or `stopped`."""

        def reason() -> str:
            troubled = self.report("status", code=1)["partitions"]
            found = [it["reason"] for it in troubled if (it["topic"], it["state"]) == (topic, state)]
            require(found, str(troubled))
            return str(found[0])

        return eventually(reason, f"{topic} to be {state}")


def write_properties(path: Path, settings: Settings) -> Path:
    path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    return path


def partitions(side: Any, *topics: str) -> list[tuple[str, int]]:
    found = sorted(it for it in wire.partitions(side.bootstrap, LIMIT_S) if it[0] in topics)
    equal({topic for topic, _ in found}, set(topics), "topics")
    return found


def bounds(side: Any, topic: str, partition: int = 0) -> list[int]:
    """Returns the log start offset, the last stable offset and the high watermark."""
    asked = ((wire.EARLIEST, 0), (wire.LATEST, 1), (wire.LATEST, 0))
    return eventually(lambda: [wire.list_offset(side.bootstrap, topic, partition, *it) for it in asked], f"offsets of {topic}")


def consumer(side: Any, group: str, settings: Settings | None = None) -> contextlib.closing[Any]:
    own: dict[str, Any] = {"bootstrap.servers": side.bootstrap, "group.id": group, "enable.auto.commit": False}
    own |= {"auto.offset.reset": "earliest", "check.crcs": True, "fetch.wait.max.ms": 20}
    return contextlib.closing(Consumer({**own, **load.RECONNECTS_QUICKLY, **(settings or {})}))


def read(side: Any, *topics: str, isolation: str = COMMITTED, wait_ms: int = 20) -> list[Row]:
    """Returns all records, ordered by topic, partition and offset."""
    rows, unfinished, deadline = [], set(partitions(side, *topics)), time.monotonic() + 2 * LIMIT_S
    with consumer(
        side, "reader", {"isolation.level": isolation, "enable.partition.eof": True, "fetch.wait.max.ms": wait_ms}
    ) as reader:
        reader.assign([TopicPartition(*it, OFFSET_BEGINNING) for it in unfinished])
        while unfinished:
            require(time.monotonic() < deadline, f"cannot read to the end of {unfinished}")
            for message in reader.consume(5000, 0.02):
                if message.error() and message.error().code() == KafkaError._PARTITION_EOF:
                    unfinished.discard((message.topic(), message.partition()))
                else:
                    rows.append(Row.of(message))
    return sorted(rows, key=lambda row: row[:2])


def assert_same(source: Any, site: Any, *topics: str) -> None:
    """Compares the bounds of each partition, and its records at both isolation levels."""
    equal(partitions(site, *topics), partitions(source, *topics), "partitions")
    for each in partitions(source, *topics):
        equal(bounds(site, *each), bounds(source, *each), f"start, last stable offset and end of {each}")
    for level in (COMMITTED, UNCOMMITTED):
        equal(read(site, *topics, isolation=level), read(source, *topics, isolation=level), f"records with {level}")


def commit(side: Any, group: str, topic: str, offset: int) -> None:
    with consumer(side, group) as client:
        eventually(lambda: client.commit(offsets=[TopicPartition(topic, 0, offset)], asynchronous=False), f"a commit of {group}")


def committed(side: Any, group: str, topic: str) -> int | None:
    with consumer(side, group) as client:
        [found] = eventually(lambda: client.committed([TopicPartition(topic, 0)], LIMIT_S), f"the offset of {group}")
    return int(found.offset) if found.offset >= 0 else None


def settings_of(side: Any, topic: str) -> dict[str, str]:
    request = {"Resources": [{"ResourceType": wire.TOPIC, "ResourceName": topic, "ConfigurationKeys": None}]}
    with wire.Connection(side.bootstrap, timeout=LIMIT_S) as connection:
        [result] = messages.call(connection, "DescribeConfigs", 4, request)["Results"]
    return {it["Name"]: it["Value"] for it in result["Configs"]}


def transactional(side: Any, name: str) -> Any:
    """Returns a producer whose transactions do not time out during a test."""
    producer = load.producer(side.bootstrap, transactional_id=name, transaction_timeout_ms=900_000)
    producer.init_transactions(LIMIT_S)
    return producer


def send(producer: Any, topic: str, label: str, count: int = 5, partition: int = 0) -> None:
    """Produces records with the value `label`, and waits for their acknowledgements."""
    errors = []
    # Otherwise librdkafka looks the topic up only after a second.
    producer.list_topics(topic, LIMIT_S)
    for number in range(count):
        headers = [("number", str(number)), ("empty", None)]
        producer.produce(topic, label, f"{label}-{number}", partition, lambda error, _: errors.append(error), headers=headers)
    producer.flush(LIMIT_S)
    equal([error and error.name() for error in errors], [None] * count, f"errors from {topic}")
