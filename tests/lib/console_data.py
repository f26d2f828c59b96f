"""Sample topics and groups for the console's browser tests."""

import contextlib
import json
import time
from collections.abc import Iterator

from confluent_kafka import Consumer, TopicPartition

import wire
from client_commands import Commands, json_lines
from operated import DAY_MS, eventually

NOW_MS = int(time.time()) * 1000
DAYS = 100


def order_ms(offset: int) -> int:
    return NOW_MS - (DAYS - offset) * DAY_MS + DAY_MS // 2


def order(offset: int, partition: int) -> dict[str, object]:
    number = 3 * offset + partition
    return {
        "partition": partition,
        "timestamp": order_ms(offset) + partition,
        "key": f"order-{number:03}",
        "value": json.dumps({"id": number, "status": "refunded" if number % 100 == 7 else "paid", "items": [{"sku": "A17"}]}),
        "headers": [{"key": "via", "value": "web"}],
    }


class Samples(Commands):
    def write(self, topic: str, records: list[dict[str, object]]) -> None:
        self.run(f"produce {topic} --json", stdin=json_lines(records))

    def orders(self, topic: str) -> None:
        """Three partitions get a record a day. Offsets below 60 are only in the bucket, and those from 95 only on disk."""
        self.run(f"topics create {topic} --partitions 3 --set retention.ms=365d --set local.retention.ms=40d")
        for start, end in ((0, 60), (60, 95), (95, DAYS)):
            self.write(topic, [order(offset, partition) for offset in range(start, end) for partition in range(3)])
            if end < DAYS:
                self.run(f"topics upload {topic}")
        eventually(
            lambda: all(wire.list_offset(self.bootstrap, topic, each, wire.EARLIEST_LOCAL) == 60 for each in range(3)),
            f"the old records of {topic} to leave the disks",
        )

    @contextlib.contextmanager
    def consumer(self, group: str, client: str = "worker") -> Iterator[Consumer]:
        settings = {"bootstrap.servers": self.bootstrap, "group.id": group, "client.id": client, "enable.auto.commit": "false"}
        with contextlib.closing(Consumer(settings)) as consumer:
            yield consumer

    def commit(self, group: str, topic: str, offsets: list[int]) -> None:
        positions = [TopicPartition(topic, partition, offset) for partition, offset in enumerate(offsets)]
        with self.consumer(group) as consumer:
            eventually(lambda: not any(each.error for each in consumer.commit(offsets=positions, asynchronous=False)), "a commit")

    def committed(self, group: str, topic: str) -> list[int]:
        with self.consumer(group) as consumer:
            return [each.offset for each in consumer.committed([TopicPartition(topic, each) for each in range(3)], timeout=60)]
