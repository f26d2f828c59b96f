"""Measures a large partition: how long a broker that was down takes to catch up, and how much a reassignment copies. Run manually.

    large_partition.py [--gb 10] [--not-tiered]

The log has ten segments, of which the first nine are tiered. The test needs four times the log's size in free disk space.
"""

import argparse
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "bench"))

import wire  # noqa: E402
from checks import Suite, require, wait_until  # noqa: E402
from cluster import FOUR_BROKERS, Cluster  # noqa: E402
from harness import clients  # noqa: E402
from reassignment import await_replicas, copied_bytes, create, move  # noqa: E402

TOPIC, LIMIT_S = "large", 900


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--gb", type=float, default=10)
    options.add_argument("--not-tiered", action="store_true", help="the returning broker copies everything")
    chosen = options.parse_args()
    size, is_tiered, suite = int(chosen.gb * 1e9), not chosen.not_tiered, Suite("large-partition")
    with suite.story(), Cluster(4, roles=FOUR_BROKERS) as cluster:
        def measure(work):
            before, started = copied_bytes(cluster), time.monotonic()
            work()
            copied = copied_bytes(cluster) - before
            print(f"     {time.monotonic() - started:.1f} s, {copied / 1e9:.2f} GB copied between brokers", flush=True)
            return copied

        with suite.check(f"{chosen.gb} GB are written while a broker is down", needed=True):
            # batch and record headers add about one percent
            create(cluster, TOPIC, [1, 2, 3], segment_bytes=str(int(size * 0.1012)), remote_storage_enable=str(is_tiered).lower())
            await_replicas(cluster, TOPIC, [1, 2, 3])
            cluster.kill(3)
            count = clients.produce(cluster.brokers[1], TOPIC, size)["messages"]
            if is_tiered:
                wait_until(lambda: wire.list_offset(cluster.bootstrap, TOPIC, 0, wire.LATEST_TIERED) > 0.85 * count, "nine segments", LIMIT_S)
        with suite.check("the broker restarts and catches up"):
            measure(lambda: await_replicas(cluster.start(3), TOPIC, [1, 2, 3], timeout=LIMIT_S))
        if is_tiered:
            with suite.check("a replica moves, and copies only the tail"):
                require(measure(lambda: move(cluster, TOPIC, [4, 2, 3], timeout=LIMIT_S)) <= 0.11 * size, "the reassignment copied too many bytes")
    suite.finish()


if __name__ == "__main__":
    main()
