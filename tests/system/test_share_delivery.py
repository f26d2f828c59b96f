"""Which records a share group delivers, and what each acknowledgement does. These tests also pass with --broker kafka."""

import time

import pytest

import messages
import wire
from operated import DAY_MS, LOCAL, QUICKLY_COMPACTED, decode, eventually
from share_group import ShareGroup, call
from share_queue import READ_COMMITTED, Transactions
from share_session import ACCEPT, GAP, INVALID_RECORD_STATE, REJECT, RELEASE, RENEW, Ack, acks

SETTINGS = {"log.cleaner.backoff.ms": 200}
LOCK = "share.record.lock.duration.ms"


@pytest.mark.parametrize("version", [1, 2])
def test_a_record_goes_to_one_member_and_its_acceptance_ends_it(queue, version):
    written = queue.create().subscribe().write(10)
    one, other = queue.session(), queue.session()
    one.version = version
    fetched = one.await_records()
    assert (fetched.values, fetched.counts) == (written, dict.fromkeys(written, 1))
    assert fetched.response["AcquisitionLockTimeoutMs"] == 30_000
    assert other.finds_nothing()
    assert one.acknowledge(Ack(0, 9)) == 0
    assert one.close() == 0
    assert other.finds_nothing()
    assert queue.progress().lag == 0


def test_each_group_gets_every_record(queue):
    written = queue.create().subscribe().write(5)
    assert queue.drain(4) == written
    queue.group = ShareGroup(queue.brokers, f"{queue.name}:second")
    assert queue.subscribe().drain(4) == written


def test_only_released_records_return(queue):
    queue.create().subscribe().write(6)
    one, other = queue.session(), queue.session()
    one.take(6)
    assert one.acknowledge(Ack(0, 5, [ACCEPT, RELEASE, REJECT, GAP, RELEASE, ACCEPT])) == 0
    assert queue.progress().lag == 2
    assert other.take(2) == {1: 2, 4: 2}
    assert one.finds_nothing()


def test_a_fetch_carries_acknowledgements(queue):
    queue.create().subscribe().write(3)
    session = queue.session()
    session.take(3)
    later = queue.write(2)
    fetched = session.fetch(Ack(0, 2), MaxWaitMs=10_000)
    assert (fetched.ack_error, fetched.values) == (0, later)
    assert queue.progress().lag == 2


@pytest.mark.parametrize("cause", ["write", "release", "disconnect", "expiry"])
def test_a_waiting_fetch_returns_when_a_record_is_available(queue, cause):
    queue.create().subscribe({LOCK: 1000 if cause == "expiry" else 60_000}).write(1)
    one, other = queue.session(), queue.session()
    one.take(1)
    began, receive = time.monotonic(), other.send_fetch(MaxWaitMs=25_000)
    if cause != "expiry":
        assert one.finds_nothing()
    if cause == "write":
        queue.write(1)
    elif cause == "release":
        assert one.acknowledge(Ack(0, 0, [RELEASE])) == 0
    elif cause == "disconnect":
        one.disconnect()
    assert list(receive().values) == [1 if cause == "write" else 0]
    # After a release, Kafka can wait for the timeout.
    assert time.monotonic() - began < 20 or queue.brokers.kind.startswith("kafka")


def test_an_expired_lock_passes_the_record_to_another_member(queue):
    queue.create().subscribe({LOCK: 1000}).write(3)
    one, other, began = queue.session(), queue.session(), time.monotonic()
    assert one.await_records().response["AcquisitionLockTimeoutMs"] == 1000
    assert other.take(3) == {0: 2, 1: 2, 2: 2}
    assert time.monotonic() - began >= 0.99
    assert one.acknowledge(Ack(0, 2)) == INVALID_RECORD_STATE


@pytest.mark.parametrize("api", ["ShareAcknowledge", "ShareFetch"])
def test_a_renewed_lock_outlasts_the_others(queue, api):
    queue.create().subscribe({LOCK: 2000}).write(2)
    one, other = queue.session(), queue.session()
    one.take(2)
    while not (expired := other.fetch().counts):
        if api == "ShareFetch":
            renewed = one.fetch(Ack(0, 0, [RENEW]), MaxWaitMs=0, MinBytes=0, MaxBytes=0, MaxRecords=0)
            assert (renewed.error, renewed.ack_error, renewed.counts) == (0, 0, {})
        else:
            assert one.acknowledge(Ack(0, 0, [RENEW])) == 0
    assert expired == {1: 2}
    assert one.acknowledge(Ack(0, 0)) == 0


def test_a_group_can_forbid_renewals(queue):
    queue.create().subscribe({"share.renew.acknowledge.enable": "false"}).write(1)
    session = queue.session()
    session.take(1)
    assert session.acknowledge(Ack(0, 0, [RENEW])) == INVALID_RECORD_STATE
    assert session.acknowledge(Ack(0, 0)) == 0


@pytest.mark.parametrize(("settings", "limit"), [({}, 5), ({"share.delivery.count.limit": 2}, 2)])
def test_releases_end_at_the_delivery_limit(queue, settings, limit):
    queue.create().subscribe(settings).write(1)
    session = queue.session()
    for count in range(1, limit + 1):
        assert session.take(1) == {0: count}
        assert session.acknowledge(Ack(0, 0, [RELEASE])) == 0
    queue.write(1)
    assert session.take(1) == {1: 1}


def test_expiries_end_at_the_delivery_limit(queue):
    queue.create().subscribe({LOCK: 1000, "share.delivery.count.limit": 2}).write(1)
    session = queue.session()
    assert [session.take(1), session.take(1)] == [{0: 1}, {0: 2}]
    eventually(lambda: queue.progress().lag == 0, "the second expiry")
    assert session.finds_nothing()


def test_a_record_that_fails_its_whole_fetch_does_not_take_its_neighbours_to_the_limit(queue):
    written = queue.create().subscribe().write(8)
    session, accepted = queue.session(), set()
    while queue.progress().lag:
        if offsets := set(session.fetch().counts):
            assert session.acknowledge(*acks(offsets, RELEASE if 3 in offsets else ACCEPT)) == 0
            accepted |= set() if 3 in offsets else offsets
    assert accepted == set(written) - {3}


def test_the_oldest_unfinished_record_holds_the_window(queue):
    queue.create().subscribe({"share.partition.max.record.locks": 100})
    for _ in range(15):
        queue.write(10)
    one, other = queue.session(), queue.session()
    assert list(one.take(100)) == list(range(100))
    assert other.finds_nothing()
    assert one.acknowledge(Ack(1, 99)) == 0
    assert other.finds_nothing()
    assert one.acknowledge(Ack(0, 0, [RELEASE])) == 0
    assert other.take(1) == {0: 2}
    assert other.acknowledge(Ack(0, 0)) == 0
    assert list(other.take(50)) == list(range(100, 150))


def test_a_member_that_fills_the_window_does_not_wait_for_itself(queue):
    if queue.brokers.kind.startswith("kafka"):
        pytest.skip("Kafka 4.4 waits for the fetch's timeout")
    queue.create().subscribe({"share.partition.max.record.locks": 100}).write(100)
    session = queue.session()
    session.take(100)
    # A fetch that waited would return these records again, after their locks had expired.
    assert session.fetch(MaxWaitMs=600_000).counts == {}


def test_the_default_mode_acquires_whole_batches(queue):
    queue.create().subscribe()
    first, second, third = (queue.write(10) for _ in range(3))
    assert queue.session().await_records(MaxRecords=15).values == first | second
    assert queue.session().await_records(MaxRecords=1).values == third


def test_the_record_limit_splits_a_batch(queue):
    queue.create().subscribe().write(10)
    assert [list(queue.session().await_records(limit=4).values) for _ in range(3)] == [[0, 1, 2, 3], [4, 5, 6, 7], [8, 9]]


def test_a_batch_above_the_byte_limit_is_delivered_alone(queue):
    first = queue.create().subscribe().write(10)
    queue.write(10)
    assert queue.session().await_records(MaxBytes=10).values == first


def test_read_uncommitted_delivers_aborted_and_open_transactions(queue):
    producer = Transactions(queue.create().subscribe())
    written = producer.write(b"aborted")
    producer.abort()
    written |= producer.write(b"open")
    assert queue.drain(2) == written
    assert queue.progress().lag == 0


def test_read_committed_skips_aborted_records_and_waits_for_open_transactions(queue):
    queue.create().subscribe(READ_COMMITTED)
    one, other = Transactions(queue, "one"), Transactions(queue, "other")
    one.write(b"aborted", b"aborted")
    committed = other.write(b"between aborted records")
    one.write(b"aborted")
    one.abort()
    other.commit()
    committed |= one.write(b"after an abort of the same producer")
    one.commit()
    blocked = other.write(b"open") | queue.write(2)
    assert queue.drain(max(committed)) == committed
    session = queue.session()
    assert session.fetch().values == {}
    assert session.close() == 0
    other.commit()
    assert queue.drain(max(blocked)) == blocked


def test_an_aborted_transaction_longer_than_the_window_does_not_block_the_queue(queue):
    if queue.brokers.kind.startswith("kafka"):
        pytest.skip("Kafka 4.4 delivers nothing after this transaction")
    producer = Transactions(queue.create().subscribe(READ_COMMITTED | {"share.partition.max.record.locks": 100}))
    for _ in range(5):
        producer.write(*[b"aborted"] * 60)
    producer.abort()
    written = queue.write(1)
    assert queue.drain(max(written)) == written


def test_a_group_starts_at_the_end_by_default(queue):
    queue.create().write(5)
    queue.group.join("member", queue.name)
    session = queue.session()
    assert session.finds_nothing()
    assert min(eventually(lambda: queue.write(1) and session.fetch().values, "a new record")) >= 5


@pytest.mark.parametrize(("reset", "start"), [("earliest", 0), ("by_duration:P2D", 2), ("by_duration:PT1H", 4)])
def test_the_offset_reset_chooses_the_first_record(queue, reset, start):
    queue.create()
    for days in (3, 1, 0):
        queue.write(2, age_ms=days * DAY_MS)
    assert list(queue.subscribe({"share.auto.offset.reset": reset}).drain(5)) == list(range(start, 6))


def test_offsets_that_compaction_removed_do_not_block_the_queue(queue):
    queue.create(QUICKLY_COMPACTED | LOCAL).subscribe({"share.partition.max.record.locks": 100})
    kept = queue.write([(b"first", b"kept")])
    queue.write([(b"same", b"replaced")] * 150)
    queue.write([(b"same", b"replaced"), (b"middle", b"kept"), (b"same", b"replaced")])
    kept |= {152: b"kept"} | queue.write([(b"same", b"kept")])

    def is_compacted():
        kept.update(queue.write([(f"roll-{len(kept)}".encode(), b"kept")]))
        with wire.Connection(queue.leader()) as connection:
            return all(at in kept for start in (1, 151) for at, _ in decode(wire.fetch(connection, queue.name, start)[2]))

    eventually(is_compacted, "compaction")
    assert queue.drain(max(kept)) == kept
    assert queue.progress().lag == 0


@pytest.mark.parametrize("held", [ACCEPT, RELEASE])
def test_a_group_continues_after_deleted_records(queue, held):
    queue.create().subscribe().write(5)
    session = queue.session()
    session.take(5)
    queue.write(5)
    kept = queue.write(5)
    request = {"Topics": [{"Name": queue.name, "Partitions": [{"Offset": 10}]}], "TimeoutMs": 10_000}
    assert messages.errors(call(queue.leader(), "DeleteRecords", 2, request)) == set()
    assert session.acknowledge(Ack(0, 4, [held])) == 0
    assert queue.drain(14) == kept
    assert queue.progress().lag == 0


def test_deleted_records_at_the_start_of_a_batch_are_not_delivered(queue):
    queue.create().subscribe().write(10)
    request = {"Topics": [{"Name": queue.name, "Partitions": [{"Offset": 7}]}], "TimeoutMs": 10_000}
    assert messages.errors(call(queue.leader(), "DeleteRecords", 2, request)) == set()
    assert list(queue.drain(9)) == [7, 8, 9]
