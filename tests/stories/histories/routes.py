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
NOT_LEADER_OR_FOLLOWER = 6


class Routes(threading.Thread):
    """Collects the clients' statistics. Start the thread after the last fault. It then changes the leader of each stalled partition."""

    def __init__(self, cluster):
        super().__init__(daemon=True)
        self.cluster, self.corrections, self.done = cluster, 0, threading.Event()
        self.settings = {"statistics.interval.ms": 1000, "stats_cb": self.note_statistics}
        # By (client, topic, partition): the first and the last time that the client used a wrong broker, and that broker if it is its follower.
        self.wrong = {}

    def note_statistics(self, text, follower=None):
        """`follower` is a broker that the client may use instead of the leader, while that broker serves it."""
        statistics, now = json.loads(text), time.monotonic()
        for topic, described in statistics["topics"].items():
            for each in described["partitions"].values():
                key = statistics["name"], topic, each["partition"]
                is_follower = each["broker"] == follower
                # librdkafka has no high watermark after a fetch has failed.
                if each["broker"] == each["leader"] or is_follower and each["hi_offset"] >= 0 or min(each["broker"], each["leader"]) < 0:
                    self.wrong.pop(key, None)
                else:
                    self.wrong[key] = self.wrong.get(key, (now,))[0], now, follower if is_follower else None

    def run(self):
        while not self.done.is_set():
            stalled = [key for key, (first, last, follower) in self.wrong.copy().items()
                       if last > first + STALL_S and (follower is None or self.has_left(follower, *key[1:]))]
            if stalled:
                self.change_leader(*stalled[0][1:])
                self.corrections += 1
                self.wrong.clear()
            time.sleep(1)

    def has_left(self, follower, topic, partition):
        """Returns whether the broker no longer has a replica, and tells consumers so. Any other error of a follower may be the broker's fault."""
        node = self.cluster.brokers[follower]
        with wire.Connection(node.bootstrap) as connection:
            error = wire.fetch(connection, topic, 0, partition, max_wait=0, rack=node.settings["broker.rack"])[0]
        return error == NOT_LEADER_OR_FOLLOWER and follower not in wire.partitions(node.bootstrap)[topic, partition].replicas

    def change_leader(self, topic, partition):
        address = self.cluster.live()[0].bootstrap
        before = wire.partitions(address)[topic, partition]
        leader_last = sorted(before.replicas, key=lambda node: node == before.leader)
        equal(wire.reassign(address, topic, partition, leader_last), 0, "error code of the reassignment")

        def has_changed():
            wire.elect_preferred_leaders(address)
            return wire.partitions(address)[topic, partition].leader == leader_last[0]

        wait_until(has_changed, f"another leader of {topic}-{partition}", interval=0.5)
