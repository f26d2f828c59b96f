"""Measures many partitions on three brokers: creation, restart and memory. Run manually on an idle machine.

    measure_partitions.py [--partitions 20000] [--replicas 1 3]

The brokers use their default settings. Creation ends when every partition has acknowledged a record with acks=all.
A restart lasts from SIGTERM until the broker is ready and all of its replicas are in sync.
"""

import argparse
import statistics
import sys
import time
from collections import defaultdict
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import messages  # noqa: E402
import strandline  # noqa: E402
import wire  # noqa: E402
from checks import equal, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402

PER_TOPIC = 1000
BATCH = wire.batch(wire.record(0, None, b"record"), base_timestamp=int(1000 * time.time()))
CREATION_GOALS_S = {1: 20, 3: 60}
RESTART_GOAL_S = 10


def write_everywhere(cluster):
    """Sends each leader one request with a record for each of its partitions, until all are acknowledged."""
    def attempt():
        led = defaultdict(lambda: defaultdict(list))
        for (topic, index), partition in wire.partitions(cluster.brokers[1].bootstrap, 60).items():
            led[partition.leader][topic].append({"Index": index, "Records": BATCH})
        for leader, topics in led.items():
            request = {"TransactionalId": None, "Acks": -1, "TimeoutMs": 60_000,
                       "TopicData": [{"Name": name, "PartitionData": data} for name, data in topics.items()]}
            with wire.Connection(cluster.brokers[leader].bootstrap, 70) as connection:
                if messages.errors(messages.call(connection, "Produce", 9, request)):
                    return False
        return True

    wait_until(attempt, "every partition to acknowledge a record", 120)


def produce_latency_ms(cluster, topic):
    """Returns the median of one active partition beside the idle ones."""
    found = []
    with wire.Connection(wire.leader_of(cluster.bootstrap, topic), 30) as connection:
        for _ in range(21):
            began = time.monotonic()
            equal(wire.produce(connection, topic, 0, BATCH)[0], 0, "the error code")
            found.append(time.monotonic() - began)
    return 1000 * statistics.median(found)


def judge(what, seconds, goal_s):
    print(f"{'met   ' if seconds <= goal_s else 'MISSED'} {what} in {seconds:.1f} s (goal {goal_s})", flush=True)


def measure(partitions, replicas):
    with Cluster(3) as cluster:
        def resident():
            return sum(broker.memory()[0] for broker in cluster.live())

        before, topics, began = resident(), [f"many-{at}" for at in range(partitions // PER_TOPIC)], time.monotonic()
        for topic in topics:
            equal(wire.create_topic(cluster.brokers[1].bootstrap, topic, PER_TOPIC, replicas=replicas, timeout=120)[0], 0, "the error code")
        responded_s = time.monotonic() - began
        write_everywhere(cluster)
        judge(f"{partitions} partitions with {replicas} replicas: created in {responded_s:.1f} s, and all written", time.monotonic() - began, CREATION_GOALS_S[replicas])
        cluster.await_in_sync()
        print(f"       {(resident() - before) / partitions / replicas / 1024:.1f} KiB of memory per replica; a produce takes {produce_latency_ms(cluster, topics[0]):.1f} ms", flush=True)
        for node, broker in cluster.brokers.items():
            began = time.monotonic()
            broker.terminate(120)
            stopped_s = time.monotonic() - began
            cluster.start(node).await_in_sync()
            judge(f"broker {node}: stopped in {stopped_s:.1f} s, and in sync again", time.monotonic() - began, RESTART_GOAL_S)
        write_everywhere(cluster)
        equal(cluster.complaints()[:5], [], "unexpected log lines")


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--partitions", type=int, default=20_000)
    options.add_argument("--replicas", type=int, nargs="+", choices=CREATION_GOALS_S, default=[1, 3])
    chosen = options.parse_args()
    strandline.DEFAULTS.clear()
    for replicas in chosen.replicas:
        measure(chosen.partitions, replicas)


if __name__ == "__main__":
    main()
