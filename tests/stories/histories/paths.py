"""Changes the replication path of a history's topics, and writes enough for parcels."""

import contextlib
import random
import threading
import time
import zlib
from typing import Any

import load
import wire
from checks import require
from cluster import Cluster

BULK, PARTITIONS = "bulk", 4
# With two followers, such a record fills a parcel. The other topics' records of that round travel with it.
RECORD_BYTES, MAX_RECORDS, STEP_S = 200 << 10, 40, 0.6


class PathSwitcher(threading.Thread):
    def __init__(self, cluster: Cluster, topics: list[str], seed: int, **producer_settings: Any) -> None:
        super().__init__(daemon=True)
        self.cluster, self.topics, self.chance = cluster, [*topics, BULK], random.Random(seed)
        self.producer = load.producer(
            cluster.bootstrap, enable_idempotence=False, request_timeout_ms=1000, socket_timeout_ms=2000, **producer_settings
        )
        self.acknowledged: set[tuple[int, int, int]] = set()
        self.changes, self.done = 0, threading.Event()

    def run(self) -> None:
        writer = threading.Thread(target=self.write, daemon=True)
        writer.start()
        for topic in self.topics:
            self.switch(topic, "bucket")
        while not self.done.wait(STEP_S):
            self.switch(self.chance.choice(self.topics), "bucket" if self.chance.random() < 0.6 else "direct")
        writer.join()

    def switch(self, topic: str, path: str) -> None:
        node = self.chance.choice(list(self.cluster.brokers.values()))
        with contextlib.suppress(OSError, wire.Closed):
            self.changes += not wire.set_topic_config(node.bootstrap, topic, "strandline.replication.path", path)

    def write(self) -> None:
        def note(error: object, record: Any) -> None:
            if not error:
                self.acknowledged.add(row_of(record))

        for number in range(MAX_RECORDS):
            if self.done.is_set():
                break
            self.producer.produce(BULK, random.randbytes(RECORD_BYTES), partition=number % PARTITIONS, on_delivery=note)
            time.sleep(STEP_S)
            self.producer.poll(0)
        self.producer.flush(60)

    def verify(self) -> None:
        self.done.set()
        self.join()
        lost = self.acknowledged - set(load.read_all(self.cluster, BULK, PARTITIONS, row=row_of))
        require(not lost, f"acknowledged records of {BULK} are lost or changed: {sorted(lost)[:5]}")

    def counts(self) -> dict[str, int]:
        """The parcels are those of the brokers' last runs."""
        return {"changes of a path": self.changes, "parcels": int(self.cluster.metric("strandline_parcels_total"))}


def row_of(record: Any) -> tuple[int, int, int]:
    return record.partition(), record.offset(), zlib.crc32(record.value())
