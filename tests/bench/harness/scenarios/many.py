"""Measures memory, CPU and startup time with many idle partitions and connections."""

import time

import wire

from .. import accounting, clients, subjects
from .base import Scenario
from .start import is_ready, seconds_until

# Limits the topic size, because one CreateTopics request with 20,000 partitions would be unrealistic.
PARTITIONS_PER_TOPIC = 1000
CONNECTIONS = 1000


def resident(broker):
    return accounting.memory_bytes(broker.process.pid, "VmRSS")


def create_all(broker, name, count):
    topics = []
    for first in range(0, count, PARTITIONS_PER_TOPIC):
        topics.append((f"{name}-{first}", min(PARTITIONS_PER_TOPIC, count - first)))
        code, message = wire.create_topic(broker.bootstrap, *topics[-1], {"remote.storage.enable": "false"})
        if code:
            raise AssertionError(f"create {topics[-1]}: error {code} {message}")
    for topic, partitions in topics:
        clients.wait_partitions_ready(broker, topic, partitions)


def idle_cpu(broker, seconds):
    before, started = accounting.cpu_seconds(broker.process.pid), time.monotonic()
    time.sleep(seconds)
    return (accounting.cpu_seconds(broker.process.pid) - before) / (time.monotonic() - started)


def connected(broker, count):
    """Opens connections that send ApiVersions and then stay idle."""
    found = []
    for _ in range(count):
        connection = wire.Connection(broker.bootstrap, timeout=30)
        connection.ask(18, 0, b"")
        found.append(connection)
    return found


def many(count, kinds):
    def run(bench, kind):
        sizes = bench.sizes
        partitions, connections = count // sizes.partitions_scale, CONNECTIONS // sizes.partitions_scale
        broker = subjects.make(kind, bench.folder)
        opened = []
        try:
            broker.start()
            # Create a few partitions first, to keep one-time allocations out of the measurement.
            create_all(broker, "first", 100 // sizes.partitions_scale)
            time.sleep(sizes.idle_s)
            before, started = resident(broker), time.monotonic()
            create_all(broker, "many", partitions)
            created = time.monotonic() - started
            time.sleep(sizes.idle_s)
            with_partitions = resident(broker)
            opened = connected(broker, connections)
            with_connections = resident(broker)
            # Measure ten times longer than usual, to catch tasks that wake up every few seconds.
            cpu = idle_cpu(broker, 10 * sizes.idle_s)
            for each in opened:
                each.socket.close()
            broker.terminate(timeout=120)
            started = time.monotonic()
            broker.spawn()
            ready = seconds_until(started, lambda: is_ready(broker), "ready", limit=300, broker=broker)
            clients.wait_partitions_ready(broker, "many-0", 1, timeout=300)
            restarted = resident(broker)
        finally:
            subjects.discard(broker)
        return {"create_s": created, "partitions_mib": with_partitions / 2**20,
                "kib_per_partition": max(0, with_partitions - before) / partitions / 1024,
                "kib_per_connection": max(0, with_connections - with_partitions) / connections / 1024,
                "partitions_cpu_share": cpu, "ready_s": ready, "restart_mib": restarted / 2**20}

    return Scenario(f"partitions-{count}", f"{count:,} idle partitions and {CONNECTIONS:,} idle connections: memory, idle CPU, start"
                    + ("" if "kafka" in kinds else " (without Kafka, which keeps a file open per partition)"), run,
                    shares_broker=False, subjects=kinds, by_default=False)


BOTH = ("strandline", "kafka")
SCENARIOS = (many(1000, BOTH), many(10000, BOTH), many(20000, BOTH[:1]))
