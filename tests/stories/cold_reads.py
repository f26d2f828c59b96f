"""Fetches from a slow store: many partitions at once, and a consumer that moves between the tiers."""

import struct
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from faulty_store import EXPECTED_WITHOUT_THE_STORE, HANG, SLOW, FaultyStore  # noqa: E402
from flight_topic import LIMIT_S, MIB, FlightTopic  # noqa: E402
from moto_s3 import Moto  # noqa: E402
from strandline import Strandline  # noqa: E402

# A fetch that waits this long fails the test, because its connection times out first.
FOREVER_MS = 600_000


def fetch(broker, places):
    """Returns the records of each place. All places must have some."""
    with wire.Connection(broker.bootstrap, timeout=60) as connection:
        top, found = wire.fetch_many(connection, places, max_wait=FOREVER_MS, max_bytes=50 * MIB, partition_bytes=MIB // 2)
    equal((top, [(error, bool(records)) for _, error, _, records in found]), (0, [(0, True)] * len(places)), "error codes and records")
    return [records for *_, records in found]


def read_on(broker, topic, offset):
    """Fetches from `offset`, checks that the complete batches follow each other, and returns the next offset."""
    (records,) = fetch(broker, [(topic.name, 0, offset)])
    while len(records) >= 27:
        base, length, last_delta = struct.unpack_from(">qi11xi", records)
        if len(records) < 12 + length:
            break
        equal(base, offset, "base offset")
        offset, records = base + last_delta + 1, records[12 + length:]
    return offset


def many_partitions(broker, store):
    topic = FlightTopic(broker, "wide", partitions=4).send(0.1).make_cold()
    since, store.hook = len(store.requests), lambda request: HANG if request.operation == "download" else None
    with ThreadPoolExecutor() as pool:
        fetched = pool.submit(fetch, broker, [(topic.name, each, 0) for each in topic.partitions])
        # No download succeeds, so a broker that reads one partition after the other would repeat the first one.
        wait_until(lambda: len(store.seen(since, operation="download")) >= 4, "four downloads", LIMIT_S)
        store.heal()
        equal(len({each.key for each in store.seen(since, operation="download")[:4]}), 4, "different objects")
        fetched.result()


def between_the_tiers(broker, store):
    topic = FlightTopic(broker, "moving", local_retention_bytes=-1).send(3)
    offset = read_on(broker, topic, 0)
    topic.make_cold().send(0.5)
    require(0 < offset < topic.offset(wire.EARLIEST_LOCAL) < topic.ends[0], "the next record is not cold, or no record is local")
    store.hook = lambda request: SLOW if request.operation == "download" else None
    while offset < topic.ends[0]:
        offset = read_on(broker, topic, offset)


def main():
    suite = Suite("cold-reads")
    with suite.story(), Moto() as s3, FaultyStore(s3, hang_s=3) as store:
        with Strandline({**store.settings(), "remote.fetch.max.wait.ms": str(FOREVER_MS)}, s3.environment()) as broker:
            with suite.check("F-62: one fetch reads its cold partitions concurrently"):
                many_partitions(broker, store)
            with suite.check("a consumer falls back to the bucket and catches up; no fetch is empty or waits for its timeout"):
                between_the_tiers(broker, store)
            brokers.check_log(suite, broker, EXPECTED_WITHOUT_THE_STORE)
    suite.finish()


if __name__ == "__main__":
    main()
