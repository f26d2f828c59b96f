"""Kills the broker repeatedly during produce. No acknowledged record may be lost or duplicated, and offsets must stay contiguous.

    kill_loop.py [--kills 100] [--seed N]

One idempotent producer runs throughout, so the broker must recover its producer state to deduplicate retries.
Segments are small and are tiered immediately. Every second kill happens just after a segment roll, while
uploads and local deletions run.
"""

import argparse
import json
import random
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402

TOPIC, PARTITIONS = "kills", 3
BURST, PAUSE = 100, 0.025  # at most 4 MB/s
PADDING = "".join(random.Random(7).choices("abcdefghijklmnopqrstuvwxyz", k=4000))


def value(n):
    start = n * 31 % 3000
    return f"{n:010d}{PADDING[start:start + 500 + n % 500]}"


class Writer(threading.Thread):
    """Produces numbered records until stopped, and records the partition and offset of each acknowledgement."""

    def __init__(self, broker, request_timeout_ms=5000, **settings):
        super().__init__(daemon=True)
        self.producer = load.producer(broker.bootstrap, compression_type="lz4", delivery_timeout_ms=300_000,
                                      queue_buffering_max_messages=30_000, retry_backoff_ms=20, retry_backoff_max_ms=100,
                                      request_timeout_ms=request_timeout_ms, socket_timeout_ms=request_timeout_ms + 500, error_cb=self.error,
                                      stats_cb=self.statistics, statistics_interval_ms=1000, **settings)
        self.epoch = 0
        self.stopping = threading.Event()
        self.acknowledged, self.failures, self.sent = {}, [], 0

    def error(self, error):
        if error.fatal():
            self.failures.append(f"fatal: {error}")

    def statistics(self, text):
        """Tracks the producer's epoch. librdkafka raises it after a sequence error, which can cause duplicates."""
        self.epoch = max(self.epoch, json.loads(text)["eos"]["producer_epoch"])

    def note(self, number):
        def callback(error, message):
            if error:
                self.failures.append(f"record {number}: {error}")
            else:
                self.acknowledged[number] = (message.partition(), message.offset())
        return callback

    def run(self):
        while not self.stopping.is_set():
            self.send(BURST)
            self.producer.poll(PAUSE)

    def send(self, count):
        for number in range(self.sent, self.sent + count):
            try:
                self.producer.produce(TOPIC, partition=number % PARTITIONS, value=value(number), on_delivery=self.note(number))
            except BufferError:
                break
            self.sent += 1

    def finish(self):
        self.stopping.set()
        self.join(30)
        equal(self.producer.flush(120), 0, "records not acknowledged")


def rolled(broker):
    return sum(int(path.stem) for paths in broker.log_files(TOPIC).values() for path in paths)


def kill_once(broker, writer, chance, aimed):
    """Waits for another acknowledgement, then kills the broker at a random time, or just after a segment roll if `aimed` is set."""
    before, deadline = len(writer.acknowledged), time.monotonic() + 30
    while len(writer.acknowledged) == before:
        require(time.monotonic() < deadline, f"nothing acknowledged for 30 s; {writer.failures[:2]}\n{broker.log_tail()}")
        time.sleep(0.005)
    if aimed:
        state, deadline = rolled(broker), time.monotonic() + 3
        while rolled(broker) == state and time.monotonic() < deadline:
            time.sleep(0.002)
        time.sleep(chance.uniform(0, 0.06))
    else:
        time.sleep(chance.uniform(0, 0.4))
    broker.kill()


def verify(broker, writer):
    require(not writer.failures, f"{len(writer.failures)} failures: {writer.failures[:3]}")
    equal(len(writer.acknowledged), writer.sent, "acknowledged records")
    found = load.read_all(broker, TOPIC, PARTITIONS, timeout=300, row=lambda m: (m.partition(), m.offset(), m.value()))
    places, following = {}, dict.fromkeys(range(PARTITIONS), 0)
    for partition, offset, data in found:
        equal(offset, following[partition], f"offset in partition {partition}")
        following[partition] += 1
        number = int(data[:10])
        require(number not in places, f"record {number} is at {places.get(number)} and at {(partition, offset)}; producer epoch {writer.epoch}")
        require(data == value(number).encode(), f"record {number} at {(partition, offset)} has another value")
        places[number] = (partition, offset)
    lost = [number for number in writer.acknowledged if number not in places]
    require(not lost, f"{len(lost)} acknowledged records are lost, the first: {lost[0] if lost else ''} at {writer.acknowledged.get(lost[0]) if lost else ''}")
    # When a later batch is acknowledged, librdkafka also reports earlier batches as delivered, but without an offset.
    for number, (partition, offset) in writer.acknowledged.items():
        if offset is None:
            writer.acknowledged[number] = (partition, places[number][1])
    moved = [number for number, place in writer.acknowledged.items() if places[number] != place]
    require(not moved, f"{len(moved)} records are not at their acknowledged offsets: {[(n, writer.acknowledged[n], places[n]) for n in moved[:3]]}")
    for partition in range(PARTITIONS):
        order = [number for number, (where, _) in sorted(places.items(), key=lambda item: item[1]) if where == partition]
        require(order == sorted(order), f"partition {partition} is out of order")


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--kills", type=int, default=100)
    options.add_argument("--seed", type=int, default=int(time.time()))
    chosen = options.parse_args()
    suite = Suite("kill-loop")
    chance = random.Random(chosen.seed)
    print(f"     {chosen.kills} kills, --seed {chosen.seed}", flush=True)
    broker = brokers.make()
    with suite.story(), broker:
        load.create(broker, TOPIC, PARTITIONS, segment_bytes=1048576, retention_ms=-1, local_retention_ms=1000,
                    remote_storage_enable=str(broker.kind != "kafka").lower())
        writer = Writer(broker)
        writer.start()
        longest = 0
        with suite.check(f"{chosen.kills} kills during produce", needed=True):
            for round_ in range(chosen.kills):
                kill_once(broker, writer, chance, aimed=round_ % 2 == 1)
                started = time.monotonic()
                broker.start()
                longest = max(longest, time.monotonic() - started)
                for partition in range(PARTITIONS):
                    start = wait_until(lambda: [wire.list_offset(broker.bootstrap, TOPIC, partition, wire.EARLIEST)], "the partition", 20)
                    equal(start, [0], f"log start in round {round_}")
        with suite.check("every record is eventually acknowledged", needed=True):
            writer.finish()
            print(f"     {writer.sent} records, longest restart {longest:.1f} s", flush=True)
        with suite.check("every acknowledged record appears once, in order, at contiguous offsets"):
            verify(broker, writer)
        if broker.kind != "kafka":
            with suite.check("the records are unchanged when read from the bucket"):
                broker.wait_cold(TOPIC, PARTITIONS, timeout=120)
                verify(broker, writer)
        # A kill can happen after a segment is deleted but before its index is.
        brokers.check_log(suite, broker, allow=["removing an orphaned index"])
    suite.finish()


if __name__ == "__main__":
    main()
