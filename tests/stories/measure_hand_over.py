"""Measures the longest pause of a producer after a fault of one broker. Brokers and clients have their default timeouts.

measure_hand_over.py [--rounds 3] [--java] [FAULT ...]
"""

import argparse
import contextlib
import re
import statistics
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from confluent_kafka import Producer

import wire
from checks import require
from cluster import FOUR_BROKERS
from histories import ailments
from hosts import Hosts
from kafka_tools import tool
from operated import SHORT_WAITS, Operated, eventually

DISK_FAULTS = {"disk_full": ailments.full, "disk_hanging": ailments.hanging}
ROLES = ("controller", "voter", "broker")
RECORDS, PER_SECOND, RECORD_BYTES = 200, 50, 10_000


def with_librdkafka(bootstrap: str, topic: str) -> float:
    """Returns the highest latency in seconds."""
    producer = Producer({"bootstrap.servers": bootstrap, "log_level": 0})
    latencies: list[float] = []

    def delivered(error: object, sent_at: float) -> None:
        require(not error, str(error))
        latencies.append(time.monotonic() - sent_at)

    def send(sent_at: float) -> None:
        producer.produce(topic, bytes(RECORD_BYTES), on_delivery=lambda error, _: delivered(error, sent_at))

    for _ in range(RECORDS):
        send(time.monotonic())
        time.sleep(1 / PER_SECOND)
        producer.poll(0)
    return float("inf") if producer.flush(60) else max(latencies)


def with_java(bootstrap: str, topic: str) -> float:
    options = f"--topic {topic} --num-records {RECORDS} --throughput {PER_SECOND} --record-size {RECORD_BYTES}"
    output = tool("ProducerPerformance", *options.split(), "--producer-props", f"bootstrap.servers={bootstrap}", timeout=200)
    require(f"{RECORDS} records sent" in output, output[-1000:])
    return float(re.findall(r"([\d.]+) ms max latency", output)[-1]) / 1000


def pause(fault: str, role: str, uses_java: bool) -> float:
    """Returns the longer pause of two producers. The faulty node leads one's partition, and follows the other's."""
    with contextlib.ExitStack() as stack:
        hosts = stack.enter_context(contextlib.closing(Hosts(4)))
        site = stack.enter_context(Operated(4, dict.fromkeys(SHORT_WAITS), hosts=hosts, roles=FOUR_BROKERS))
        disks = {number: stack.enter_context(ailments.own_disk(site.disk(number))) for number in site.nodes}
        stack.callback(site.kill)
        controller = wire.controller(site.start().bootstrap)
        sick = {"controller": controller, "voter": controller % 3 + 1, "broker": 4}[role]
        others = [number for number in site.nodes if number != sick][-2:]
        topics = {"led": [sick, *others], "followed": [*others, sick]}
        for topic, replicas in topics.items():
            site.create(topic, {"min.insync.replicas": 2}, replicas)
        site.await_whole()
        threads = stack.enter_context(ThreadPoolExecutor())
        producers = [threads.submit(with_java if uses_java else with_librdkafka, site.bootstrap, topic) for topic in topics]
        eventually(lambda: all(site.offset(topic, wire.LATEST) > PER_SECOND for topic in topics), "the first records")
        with DISK_FAULTS[fault](disks[sick]) if fault in DISK_FAULTS else ailments.cut_off(hosts, sick, fault):
            return max(producer.result() for producer in producers)


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("faults", nargs="*", default=[*DISK_FAULTS, *ailments.CUTS])
    options.add_argument("--rounds", type=int, default=3)
    options.add_argument("--java", action="store_true", help="use the Java producer instead of librdkafka")
    chosen = options.parse_args()
    for fault in chosen.faults:
        rounds = [[pause(fault, role, chosen.java) for role in ROLES] for _ in range(chosen.rounds)]
        for role, *pauses in zip(ROLES, *rounds, strict=True):
            print(f"{fault} of a {role}: median {statistics.median(pauses):.1f} s, longest {max(pauses):.1f} s", flush=True)


if __name__ == "__main__":
    main()
