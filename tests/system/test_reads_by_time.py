"""A read by time finds late records, and downloads only the objects that may have them."""

import gzip
import os
import time

import pytest

import wire
from client_commands import Commands
from console_api import Api
from operated import COLD, Operated, succeeded
from replay_broker import ReplayBroker

HOUR_MS, HOURS, RECORDS, VALUE_BYTES = 3_600_000, 16, 10, 80_000
START_MS = int(time.time() * 1000) - 2 * HOURS * HOUR_MS
RANGE = {"from": f"@{START_MS + HOUR_MS}", "to": f"@{START_MS + 2 * HOUR_MS}"}
# The batches of these hours have a record of hour 1 in their middle. The second one is compressed.
LATE_HOURS, LATE_AT = (7, 12), 4
WANTED = [*range(RECORDS, 2 * RECORDS), *(hour * RECORDS + LATE_AT for hour in LATE_HOURS)]
GZIP = 1


def batch_at(hour):
    deltas = [(1 - hour) * HOUR_MS if hour in LATE_HOURS and at == LATE_AT else 0 for at in range(RECORDS)]
    records = b"".join(wire.record(at, None, os.urandom(VALUE_BYTES), delta) for at, delta in enumerate(deltas))
    codec = GZIP * (hour == LATE_HOURS[1])
    return wire.batch(gzip.compress(records) if codec else records, codec, RECORDS, base_timestamp=START_MS + hour * HOUR_MS)


@pytest.fixture(scope="module")
def site():
    with Operated(1) as site:
        site.start().create("hours", {**COLD, "segment.bytes": 1 << 20, "segment.ms": 1, "retention.ms": 1000 * HOUR_MS})
        with wire.Connection(site.bootstrap, timeout=15) as connection:
            for hour in range(HOURS):
                assert not wire.produce(connection, "hours", 0, batch_at(hour))[0]
        succeeded(site.command("topics", "upload", "hours"))
        site.await_cold("hours")
        yield site


def consumed(broker, options=""):
    line = f"consume hours --from {RANGE['from']} --to {RANGE['to']} {options}"
    return [int(it) for it in Commands(broker.bootstrap).run(line, "--format", "%o ").split()]


def test_the_console_counts_and_reads_only_the_objects_with_wanted_records(site):
    api = Api(site.nodes[1].http)
    with api.open("topics/hours/export", **RANGE) as response:
        assert (len(response.read().splitlines()), response.getheader("Strandline-Incomplete")) == (len(WANTED), None)
    progress = [it["progress"] for it in api("topics/hours/messages", None, **RANGE) if "progress" in it]
    assert (progress[-1]["total_offsets"], progress[-1]["scanned_offsets"]) == (3 * RECORDS, 3 * RECORDS)
    for newest_first, wanted in (("false", WANTED), ("true", WANTED[::-1])):
        assert [it["offset"] for it in api.messages("hours", **RANGE, limit=1, newest_first=newest_first)] == wanted


def test_consume_finds_the_late_records(site):
    assert consumed(site) == WANTED
    assert consumed(site, "--last 3") == WANTED[-3:]


def test_a_replay_broker_lets_consume_skip_the_other_objects(site):
    site.cut()
    broker = ReplayBroker(site)
    try:
        broker.start()
        assert consumed(broker) == WANTED
        assert broker.metric("strandline_store_bytes_total") < 0.9 * HOURS * RECORDS * VALUE_BYTES
    finally:
        broker.close()
