"""Produces at a fixed rate with librdkafka, and measures the time from each record's scheduled send to its acknowledgement.

    steady_load.py BOOTSTRAP TOPIC PARTITIONS BYTES_PER_S SECONDS      uses librdkafka's default batching, and prints JSON
"""

import functools
import json
import sys
import threading
import time
from collections import defaultdict

import load
from checks import equal
from flight_topic import RECORD_BYTES, flights


class SteadyLoad(threading.Thread):
    """Collects the latencies by the phase in which each record was sent."""

    def __init__(self, bootstrap, topic, partitions, bytes_per_s, **settings):
        super().__init__(daemon=True)
        self.producer = load.producer(bootstrap, socket_nagle_disable=True, **settings)
        self.topic, self.partitions, self.pause_s = topic, partitions, RECORD_BYTES / bytes_per_s
        self.phase, self.latencies, self.failures = "warm-up", defaultdict(list), []
        self.value = flights()[:RECORD_BYTES]

    def run(self):
        started, count = time.monotonic(), 0
        while phase := self.phase:
            due = started + count * self.pause_s
            while (left := due - time.monotonic()) > 0:
                self.producer.poll(max(left, 0.001))
            self.producer.produce(self.topic, self.value, partition=count % self.partitions, on_delivery=functools.partial(self.note, phase, due))
            count += 1

    def note(self, phase, due, error, _):
        self.latencies[phase].append(time.monotonic() - due)
        if error:
            self.failures.append(error)

    def hold(self, phase, seconds):
        self.phase = phase
        time.sleep(seconds)

    def finish(self):
        """Stops producing. Returns the number of records and the latencies in ms, by phase."""
        self.phase = None
        self.join()
        equal((self.producer.flush(60), self.failures), (0, []), "unacknowledged and failed records")
        return {phase: summary(latencies) for phase, latencies in self.latencies.items()}


def summary(latencies):
    latencies, shares = sorted(latencies), {"p50": 0.5, "p99": 0.99, "max": 1}
    return {"records": len(latencies), **{name: 1000 * latencies[int(share * (len(latencies) - 1))] for name, share in shares.items()}}


if __name__ == "__main__":
    steady = SteadyLoad(*sys.argv[1:3], int(sys.argv[3]), int(sys.argv[4]), linger_ms=5)
    steady.start()
    steady.hold("warm-up", 2)
    steady.hold("measured", int(sys.argv[5]))
    print(json.dumps(steady.finish()["measured"]))
