"""Detects a known stall of librdkafka, and ends it. See "Clients" in docs/compatibility.md.

If a partition's leader changes from A to B and back while the client is still leaving A, the client stays with B. It knows that A leads,
and reports both brokers in its statistics. Only another leader change moves it.
"""

import contextlib
import json
import time

import wire

STALL_S = 5


class Routes:
    """Watches clients that use only leaders."""

    def __init__(self, cluster):
        self.cluster, self.wrong_since, self.corrections = cluster, {}, 0
        self.settings = {"statistics.interval.ms": 1000, "stats_cb": self.note_statistics}

    def note_statistics(self, text):
        statistics, now = json.loads(text), time.monotonic()
        for topic, described in statistics["topics"].items():
            for each in described["partitions"].values():
                key = statistics["name"], topic, each["partition"]
                if each["broker"] == each["leader"] or min(each["broker"], each["leader"]) < 0:
                    self.wrong_since.pop(key, None)
                elif now > self.wrong_since.setdefault(key, now) + STALL_S:
                    del self.wrong_since[key]
                    # A fault may be in progress. The client then stays wrong, which causes another attempt.
                    with contextlib.suppress(OSError, wire.Closed, KeyError):
                        self.change_leader(topic, each["partition"], each["leader"])

    def change_leader(self, topic, partition, leader):
        address = self.cluster.brokers[leader].bootstrap
        state = wire.partitions(address)[topic, partition]
        if state.leader == leader:
            wire.reassign(address, topic, partition, sorted(state.replicas, key=lambda node: node == leader))
            wire.elect_preferred_leaders(address)
            self.corrections += 1
