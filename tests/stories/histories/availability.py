"""The last round of a fault history: only one broker is unhealthy, and its partitions must stay writable (R-22)."""

import contextlib
import random
import time
from collections.abc import Callable

import load
import wire
from checks import require, wait_until

from . import ailments, faults
from .world import World

TOPIC, PARTITIONS = "available", 4
MIN_IN_SYNC = 2
# The fault lasts until the check has passed. This limit only ends a failed history, even on a busy machine.
LIMIT_S = 60
# A record needs a new block of the file system, so that a full disk shows.
VALUE_BYTES = 5000

Ailment = Callable[[World, int], contextlib.AbstractContextManager[object]]
AILMENTS: dict[str, Ailment] = {
    "disk_full": lambda world, node: faults.KINDS["full_disk"](world, node, None),
    "disk_hanging": lambda world, node: ailments.hanging(world.machines[node].disk),
    "no_bucket": lambda world, node: faults.firewall(
        world, node, f"OUTPUT -p tcp -d {world.store.host} --dport {world.store.port} -j REJECT --reject-with tcp-reset"
    ),
    "unreachable": lambda world, node: ailments.cut_off(world.hosts, node, "incoming_connections"),
}


class Availability:
    """Writes to a topic of its own, and checks the leaders and ISRs of all topics."""

    def __init__(self, world: World) -> None:
        self.world, self.nodes = world, world.cluster.brokers
        self.acknowledged: set[tuple[int, int, bytes]] = set()
        load.create(world.cluster, TOPIC, PARTITIONS, min_insync_replicas=MIN_IN_SYNC)

    def check(self, seed: int) -> None:
        """Makes one broker of a recovered cluster unhealthy, and waits until it has handed over and returned."""
        reason, node = list(AILMENTS)[seed % len(AILMENTS)], random.Random(seed).choice(faults.NODES)
        self.world.cluster.await_voters()
        self.await_health()
        print(f"{time.strftime('%T', time.gmtime())} {reason} begins (node {node})", flush=True)
        with AILMENTS[reason](self.world, node):
            wait_until(lambda: self.is_available(node, reason), f"writes while node {node} has {reason}", LIMIT_S, 0.3)
        self.world.counts[f"hand-overs for {reason}"] += 1
        self.await_health()
        found = load.read_all(self.world.cluster, TOPIC, PARTITIONS, row=lambda it: (it.partition(), it.offset(), it.value()))
        lost = sorted(place[:2] for place in self.acknowledged - set(found))
        require(not lost, f"acknowledged records of {TOPIC} are lost: {lost}")

    def await_health(self) -> None:
        # A fault that returns again and again stays on for a minute.
        wait_until(lambda: not self.world.cluster.metric("strandline_broker_unhealthy"), "healthy brokers", 2 * LIMIT_S, 0.5)
        self.world.await_recovery()

    def is_available(self, sick: int, reason: str) -> bool:
        self.world.supervise()
        states = wire.partitions(self.nodes[sick % len(self.nodes) + 1].bootstrap)
        wanted = {key: it for key, it in states.items() if len(set(it.replicas) - {sick}) >= MIN_IN_SYNC}
        errors = {index: self.write(index, it.leader) for (topic, index), it in wanted.items() if topic == TOPIC}
        for key, it in wanted.items():
            require(it.leader not in (sick, -1) and len(set(it.isr) - {sick}) >= MIN_IN_SYNC, f"{key}: {it}")
            require(not reason.startswith("disk") or sick not in it.isr, f"{key}: {it}")
        require(not any(errors.values()), f"error codes by partition: {errors}")
        return True

    def write(self, index: int, leader: int) -> int:
        value = random.randbytes(VALUE_BYTES)
        batch = wire.batch(wire.record(0, None, value), base_timestamp=int(time.time() * 1000))
        with wire.Connection(self.nodes[leader].bootstrap) as connection:
            error, offset, _ = wire.produce_answer(connection.ask(0, 9, wire.produce_body(TOPIC, index, batch, timeout_ms=1000)))
        if not error:
            self.acknowledged.add((index, offset, value))
        return int(error)
