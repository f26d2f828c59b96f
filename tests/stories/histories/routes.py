"""Detects a known stall of librdkafka, and ends it. See "Clients" in docs/compatibility.md.

If a partition's leader changes from A to B and back while the client is still leaving A, the client stays with B. It knows that A leads,
and reports both brokers in its statistics. Only another leader change moves it.
"""

import json
import threading
import time

import wire
from checks import equal, wait_until

STALL_S = 5


class Routes(threading.Thread):
    """Collects the clients' statistics. Start the thread after the last fault. It then changes the leader of each stalled partition."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.corrections = cluster, 0
        self.settings = {"statistics.interval.ms": 1000, "stats_cb": self.note_statistics}
        # The first and the last time that a client used a wrong broker, by (client, topic, partition).
        self.wrong = {}

    def note_statistics(self, text, follower=None):
        """`follower` is a broker that the client may use instead of the leader."""
        statistics, now = json.loads(text), time.monotonic()
        for topic, described in statistics["topics"].items():
            for each in described["partitions"].values():
                key = statistics["name"], topic, each["partition"]
                if each["broker"] in (each["leader"], follower) or min(each["broker"], each["leader"]) < 0:
                    self.wrong.pop(key, None)
                else:
                    self.wrong[key] = self.wrong.get(key, (now,))[0], now

    def run(self):
        while True:
            stalled = [key for key, (first, last) in self.wrong.copy().items() if last > first + STALL_S]
            if stalled:
                self.change_leader(*stalled[0][1:])
                self.corrections += 1
                self.wrong.clear()
            time.sleep(1)

    def change_leader(self, topic, partition):
        address = self.cluster.live()[0].bootstrap
        before = wire.partitions(address)[topic, partition]
        leader_last = sorted(before.replicas, key=lambda node: node == before.leader)
        equal(wire.reassign(address, topic, partition, leader_last), 0, "error code of the reassignment")

        def has_changed():
            wire.elect_preferred_leaders(address)
            return wire.partitions(address)[topic, partition].leader == leader_last[0]

        wait_until(has_changed, f"another leader of {topic}-{partition}", interval=0.5)
