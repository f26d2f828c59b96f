"""An outage of the store, or a partition that cannot upload, spares what does not depend on it (K-7, S-40)."""

import contextlib
import os

import pytest

import load
import messages
import wire
from changelog import EAGER, TOPIC, Changelog
from faulty_store import EXPECTED_WITHOUT_THE_STORE, FaultyStore
from mounts import SmallDisk
from operated import COLD, DAY_MS, LIMIT_S, LOCAL, batch_of, eventually, numbered
from share_queue import Queue, Transactions

pytestmark = pytest.mark.expected_lines("this broker is unhealthy", "watermark", "disk", *EXPECTED_WITHOUT_THE_STORE)


@pytest.fixture
def stack(operate):
    """Closes before the clusters of `operate` do."""
    with contextlib.ExitStack() as opened:
        yield opened


def copies(site, number):
    return [it for it in site.disk(number, "log").glob("compacted-copies/**/*") if it.is_file()]


def has_copies(site, wanted, unwanted):
    contents = [b"".join(it.read_bytes() for it in copies(site, number)) for number in site.nodes]
    return all(wanted in it and unwanted not in it for it in contents)


def test_a_small_compacted_topic_is_readable_without_the_store_after_a_rolling_restart(operate, stack, s3):
    store = stack.enter_context(FaultyStore(s3))
    site = operate(3, store.settings())
    stack.callback(site.kill)
    site.start().create(TOPIC, EAGER | {"delete.retention.ms": DAY_MS})
    site.create("never-uploaded", {"cleanup.policy": "compact"})
    log, fresh = Changelog(site), site.write("never-uploaded", numbered("fresh"))
    for value, replaced in ((b"first value", b"no value"), (b"second value", b"first value")):
        log.write([(b"key", value), (b"key", value), (b"other", b"stays")])
        log.await_clean()
        eventually(lambda it=(value, replaced): has_copies(site, *it), "the copies of the round")
    store.down()
    for number in site.nodes:
        site.stop(number)
        site.start(number).await_whole()
    assert log.check()
    assert site.read("never-uploaded") == fresh
    store.heal()
    site.delete(TOPIC)
    eventually(lambda: has_copies(site, b"", b"second value"), "the removal of the copies")


def test_a_follower_without_the_bucket_sends_cold_readers_to_the_leader(operate, stack, s3):
    site = operate(3)
    paths = {number: stack.enter_context(FaultyStore(s3)) for number in site.nodes}
    for number, path in paths.items():
        site.nodes[number].settings.update(path.settings())
    stack.callback(site.kill)
    written = site.start().history("orders")
    paths[3].down()

    def error_of_follower():
        with wire.Connection(site.nodes[3].bootstrap) as connection:
            return wire.fetch(connection, "orders", 0, rack="rack-3")[0]

    eventually(lambda: error_of_follower() == 6, "NOT_LEADER_OR_FOLLOWER")
    request = {"RackId": "rack-3", "Topics": [{"Topic": "orders", "Partitions": [{"PartitionMaxBytes": 1 << 20}]}]}

    def is_served():
        return site.call("Fetch", 12, request, site.nodes[1].bootstrap)["Responses"][0]["Partitions"][0]["Records"]

    eventually(is_served, "the leader to serve the reader itself")
    assert site.read("orders") == written


def test_an_open_transaction_holds_back_only_its_partition(operate, stack):
    site, disk = operate(1), stack.enter_context(SmallDisk(64))
    site.nodes[1].settings["strandline.data.dir"] = disk.path
    stack.callback(site.kill)
    queue = Queue(site.start(), "events").create({**COLD, "segment.bytes": 1 << 20}, [1])
    site.create("other", LOCAL)
    transactions = Transactions(queue)
    transactions.write(b"open")

    def is_held():
        batch = batch_of([(None, os.urandom(900_000))])
        with wire.Connection(site.bootstrap, timeout=2) as connection:
            try:
                return wire.produce(connection, "events", 0, batch)[0] != 0
            except TimeoutError:
                return True

    eventually(lambda: is_held() and is_held(), "the producer to be held back")
    assert 50 < disk.used_percent() < 97
    assert site.write("other", numbered("other")) == site.read("other")
    site.commit("group", "other", 1)
    assert site.delete_records("other", 1) == set()
    transactions.abort()
    site.write("events", numbered("later"))
    site.await_cold("events")


SMALL_SEGMENTS = {**COLD, "segment.bytes": 1 << 20}
ONE_COORDINATOR = {"transaction.state.log.num.partitions": 1}


def on_small_disks(operate, stack, *sizes):
    disks = [stack.enter_context(SmallDisk(it)) for it in sizes]
    site = operate(len(sizes), ONE_COORDINATOR)
    stack.callback(site.kill)
    for node, disk in zip(site.nodes.values(), disks, strict=True):
        node.settings["strandline.data.dir"] = disk.path
    return site.start(), disks


def begin(site, name):
    producer = load.producer(site.bootstrap, transactional_id=name, transaction_timeout_ms=600_000)
    producer.init_transactions(LIMIT_S)
    producer.begin_transaction()
    return producer


def is_refused(site, topic, size):
    with wire.Connection(site.leader(topic).bootstrap, timeout=LIMIT_S) as connection:
        return wire.produce(connection, topic, 0, batch_of([(None, os.urandom(size))]))[0] != 0


@pytest.mark.long(reason="rare: a runaway transaction, and followers with smaller disks")
def test_a_transaction_cannot_fill_the_smaller_disks_of_followers(operate, stack):
    site, disks = on_small_disks(operate, stack, 256, 64, 64)
    site.create("events", SMALL_SEGMENTS | {"min.insync.replicas": 2})
    site.create("other", {"min.insync.replicas": 2})
    producer = begin(site, "large")
    for _ in range(100):
        producer.produce("events", os.urandom(900_000))
        if producer.flush(5):
            break
    assert len(producer)
    site.write("other", numbered("during"))
    producer.abort_transaction(LIMIT_S)
    eventually(lambda: max(it.used_percent() for it in disks[1:]) < 60, "the disks to empty")
    site.write("events", numbered("after"))


@pytest.mark.long(reason="rare: two full disks")
def test_offsets_are_committed_while_the_disks_of_both_followers_are_full(operate, stack):
    site, disks = on_small_disks(operate, stack, 256, 64, 64)
    site.alter(None, {"min.insync.replicas": 2})
    site.create("local", LOCAL | {"min.insync.replicas": 1})
    site.commit("readers", "local", 0)
    while site.partitions()["local"].isr != [1]:
        site.write("local", [(None, os.urandom(900_000))])
    assert min(it.used_percent() for it in disks[1:]) > 90
    site.commit("readers", "local", 1)


def test_a_fast_producer_takes_little_more_of_a_small_disk_than_its_records(operate, stack):
    site, [disk] = on_small_disks(operate, stack, 64)
    site.create("local", LOCAL)
    batch, before = batch_of([(None, bytes(900_000))]), disk.used_percent()
    site.write("local", numbered("first"))
    with wire.Connection(site.bootstrap, timeout=LIMIT_S) as connection:
        for count in range(1, 55):
            assert not wire.produce(connection, "local", 0, batch)[0]
            assert disk.used_percent() - before < 100 * count * len(batch) / (64 << 20) + 10


@pytest.mark.expected_lines("id is missing or wrong", "is damaged", "last cut", "final cut")
def test_a_damaged_bucket_id_is_not_taken_for_a_rebuild(operate):
    site = operate(1).start()
    written = site.history("orders")
    site.cut()
    [path] = site.objects("bucket-id")
    intact = path.read_text()
    path.write_text(f"{int(intact[0], 16) ^ 1:x}{intact[1:]}")
    requests = site.nodes[1].metric("strandline_store_requests_total", op="get")
    eventually(lambda: site.nodes[1].metric("strandline_store_requests_total", op="get") > requests + 4, "checks of the id")
    assert site.read("orders") == written
    site.kill()
    assert f"replace its first id with {intact}" in site.nodes[1].refuses()[1]
    path.write_text(intact)
    site.start().cut()


@pytest.mark.expected_lines("contradicts its batch")
@pytest.mark.parametrize("days", [-30, 30])
def test_a_damaged_time_index_does_not_change_the_age_of_its_segment(operate, days):
    site = operate(1).start().without_arrival_grace()
    site.create("local", LOCAL | {"index.interval.bytes": 1, "retention.ms": 7 * DAY_MS})
    written = site.write("local", numbered("new")) | site.write("local", numbered("late"), 40 * DAY_MS)
    site.stop(1)
    [index] = site.disk(1, "log").glob("local-0/*.timeindex")
    intact = index.read_bytes()
    index.write_bytes((int.from_bytes(intact[:8]) + days * DAY_MS).to_bytes(8) + intact[8:])
    site.start().await_expiry_rounds()
    assert site.read("local") == written
    assert index.read_bytes() == intact


@pytest.mark.expected_lines("contradicts its batch")
def test_a_shortened_time_index_does_not_expire_new_records(operate):
    site, written = operate(1).start().without_arrival_grace(), {}
    site.create("local", LOCAL | {"retention.ms": -1, "segment.ms": 365 * DAY_MS})
    for age in (40, 40, 0, 41, 41):
        written |= site.write("local", numbered(f"age{age}", 300), age * DAY_MS)
    site.alter("local", {"retention.ms": 7 * DAY_MS})
    site.stop(1)
    [index] = site.disk(1, "log").glob("local-0/*.timeindex")
    index.write_bytes(index.read_bytes()[:-12])
    site.start().await_expiry_rounds()
    assert site.read("local") == written


@pytest.mark.long(reason="rare: two stalled transactions, and a disk that is nearly full")
def test_two_transactions_in_held_partitions_can_both_finish(operate, stack):
    (site, _), producers = on_small_disks(operate, stack, 64), {}
    for topic in "ab":
        site.create(topic, SMALL_SEGMENTS)
        producers[topic] = begin(site, topic)
        producers[topic].produce(topic, b"first")
        assert producers[topic].flush(LIMIT_S) == 0
    eventually(lambda: all([is_refused(site, "a", 500_000), is_refused(site, "b", 500_000)]), "the holds")
    producers["a"].produce("b", b"last")
    producers["b"].produce("a", b"last")
    assert [it.flush(10) for it in producers.values()] == [0, 0]


@pytest.mark.long(reason="rare: a runaway transaction, a full disk and a flood of transactional ids")
@pytest.mark.expected_lines("could not store a transaction")
def test_new_transactions_leave_room_for_an_abort(operate, stack):
    site, [disk] = on_small_disks(operate, stack, 64)
    site.create("events", SMALL_SEGMENTS)
    site.create("local", LOCAL)
    producer = begin(site, "large")
    for _ in range(50):
        producer.produce("events", os.urandom(900_000))
        assert producer.flush(LIMIT_S) == 0
    while not is_refused(site, "local", 100_000):
        pass
    request = {"TransactionalId": "x" * 10_000, "TransactionTimeoutMs": 60_000, "ProducerId": -1, "ProducerEpoch": -1}
    with wire.Connection(site.bootstrap, timeout=LIMIT_S) as connection:
        while not messages.call(connection, "InitProducerId", 4, request)["ErrorCode"]:
            pass
    producer.abort_transaction(LIMIT_S)
    eventually(lambda: disk.used_percent() < 60, "the disk to empty")
