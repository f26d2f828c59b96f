"""A manifest or an object is away for a while, or a broker runs without the cold tier. That loses nothing (S-31, H-3)."""

import time

import pytest

import wire
from changelog import TOPIC, Changelog
from operated import COLD, EXPECTED_AFTER_LOST_LOGS, eventually, numbered, succeeded
from share_history import ONE_STATE_PARTITION
from share_queue import Queue, Transactions

COLD_TIER, CONFIRM = "remote.log.storage.system.enable", "remote.log.delete.on.disable"
OFFLINE, NO_PRODUCERS = "the partition stays offline", "the state of the producers is lost"
UPLOADS_STOP = {"strandline.tier.max.delay.ms": 0, "remote.copy.lag.ms": 3_600_000, "local.retention.ms": None}

# A sweep may run while an object is away.
REFUSED_SWEEP = "the sweep failed.*is not in the bucket"

pytestmark = pytest.mark.expected_lines("partitions are offline, because their logs", REFUSED_SWEEP, *EXPECTED_AFTER_LOST_LOGS)


def take_away(path):
    """Returns a function that restores the object, unless another one has taken its name."""
    data = path.read_bytes()
    path.unlink()

    def restore():
        with open(path, "xb") as file:
            file.write(data)

    return restore


def abort_across_the_tiered_end(site):
    """Only the bucket has an aborted record, and only the disks and the cut have its marker. Returns the record's object."""
    queue = Queue(site, TOPIC).create({**COLD, "segment.ms": 1}, list(site.nodes))
    first, second = Transactions(queue, "first"), Transactions(queue, "second")
    first.write(b"aborted")
    written = time.time()
    eventually(lambda: time.time() > written + 0.003, "a timestamp that starts the next segment")
    second.write(b"committed")
    first.abort()
    eventually(lambda: site.offset(TOPIC, wire.EARLIEST_LOCAL) == 1, "the upload of the aborted record")
    site.alter(TOPIC, UPLOADS_STOP)
    second.commit()
    eventually(lambda: site.offset(TOPIC, wire.LATEST) == 4, "the markers")
    site.cut()
    [path] = site.segment_objects()
    return path


def assert_hides_the_aborted_record(site):
    site.await_whole()
    for number in site.nodes:
        records, _ = eventually(lambda number=number: Changelog(site).read(number), f"a read from node {number}")
        assert [value for _, value in records.values()] == [b"committed"]


@pytest.mark.expected_lines(OFFLINE, "missing")
@pytest.mark.parametrize("size", [1, pytest.param(3, marks=pytest.mark.long(reason="repeats [1] on three brokers"))])
def test_a_restore_continues_when_a_missing_manifest_returns(operate, size):
    site = operate(size).start()
    written = site.history("orders") | site.write("orders", numbered("later"))
    site.await_cold("orders")
    site.cut()
    site.empty(part="log")
    restore = take_away(max(site.objects("manifest/*")))
    assert "its manifests lack the offsets 20..40" in site.start().command("restore").stdout
    restore()
    site.await_whole()
    assert site.read("orders") == written


@pytest.mark.expected_lines(OFFLINE, "missing")
def test_a_restore_waits_for_the_object_that_lists_the_open_transactions(operate):
    site = operate(1).start()
    restore = take_away(abort_across_the_tiered_end(site))
    site.empty(part="log")
    assert "aborted records may be served" in site.start().command("restore").stdout
    restore()
    assert_hides_the_aborted_record(site)


@pytest.mark.expected_lines("missing")
def test_a_rebuild_waits_for_the_object_that_lists_the_open_transactions(operate):
    site = operate(1).start()
    restore = take_away(abort_across_the_tiered_end(site))
    with pytest.raises(AssertionError, match="(?s)aborted records may be served.*--accept-loss"):
        site.rebuild()
    restore()
    site.rebuild()
    assert_hides_the_aborted_record(site)


@pytest.mark.long(reason="rare: a mistaken deletion, and a missing object")
@pytest.mark.expected_lines(OFFLINE, NO_PRODUCERS, "missing")
def test_an_undeleted_topic_continues_without_that_object_if_the_loss_is_accepted(operate):
    site = operate(1).start()
    abort_across_the_tiered_end(site).unlink()
    site.delete(TOPIC)
    site.edit_files({})
    succeeded(site.command("undelete", TOPIC, "--restore"))
    site.await_line(OFFLINE, "aborted records may be served")
    succeeded(site.command("restore", "--accept-loss"))
    assert site.offset(TOPIC, wire.LATEST) == 4


@pytest.mark.expected_lines(NO_PRODUCERS, "missing")
@pytest.mark.parametrize("has_cut", [True, False])
def test_a_partition_without_transactions_needs_no_segment_object_for_its_restore(operate, has_cut):
    site = operate(1, {} if has_cut else {"strandline.recovery.interval.ms": 0}).start()
    written = site.history("orders")
    if has_cut:
        site.alter("orders", UPLOADS_STOP)
        written |= site.write("orders", numbered("later"))
        site.cut()
    site.empty(part="log")
    restore = take_away(*site.segment_objects())
    succeeded(site.start().command("restore"))
    restore()
    assert site.read("orders") == written


@pytest.mark.expected_lines("missing")
def test_a_new_replica_gets_the_open_transactions_of_a_missing_object_from_its_leader(operate):
    site = operate().start()
    restore = take_away(abort_across_the_tiered_end(site))
    site.empty(3, part="log")
    site.start(3).await_whole()
    restore()
    assert_hides_the_aborted_record(site)


@pytest.mark.long(reason="rare: an emptied disk, and a mistaken setting")
def test_a_new_replica_without_the_cold_tier_gets_the_open_transactions_from_its_leader(operate):
    site = operate().start()
    abort_across_the_tiered_end(site)
    site.nodes[3].settings[COLD_TIER] = "false"
    site.empty(3, part="log")
    site.start(3).await_whole()
    site.edit_files({COLD_TIER: None}, 3)
    assert_hides_the_aborted_record(site)


@pytest.mark.expected_lines("a share group waits for tiered records")
@pytest.mark.parametrize("start", ["earliest", "by_duration:PT1H"])
def test_a_queue_keeps_its_backlog_while_the_leader_lacks_the_cold_tier(operate, start):
    site = operate(1, ONE_STATE_PARTITION).start()
    queue = Queue(site, "jobs").create(COLD | {CONFIRM: "true"}).subscribe({"share.auto.offset.reset": start})
    backlog = queue.write(10)
    site.await_cold("jobs")
    site.edit_files({COLD_TIER: "false"})
    backlog |= queue.write(1)
    session = queue.session()
    eventually(lambda: session.fetch().counts or site.cluster.logged("a share group waits"), "the queue to load")
    site.edit_files({COLD_TIER: None})
    assert queue.drain(10) == backlog


def test_a_queue_does_not_wait_after_a_confirmed_end_of_tiering(operate):
    site = operate(1, ONE_STATE_PARTITION).start()
    queue = Queue(site, "jobs").create(COLD).subscribe()
    queue.write(10)
    site.await_cold("jobs")
    site.edit_files({COLD_TIER: "false"})
    site.alter("jobs", {"remote.storage.enable": "false", CONFIRM: "true", "local.retention.ms": None})
    job = queue.write(1)
    assert queue.drain(10) == job


@pytest.mark.long(reason="rare: a damaged snapshot, an emptied disk and a mistaken setting")
@pytest.mark.expected_lines("it lacks an open transaction")
def test_a_leader_with_a_damaged_snapshot_gives_no_state_to_a_new_replica(operate):
    site = operate().start()
    abort_across_the_tiered_end(site)
    (site.disk(1, "log") / f"{TOPIC}-0/{1:020}.snapshot").write_bytes(b"damaged")
    site.nodes[3].settings[COLD_TIER] = "false"
    site.empty(3, part="log")
    site.start(3).await_line("it lacks an open transaction")
    site.edit_files({COLD_TIER: None}, 3)
    assert_hides_the_aborted_record(site)


@pytest.mark.expected_lines(OFFLINE, "missing")
def test_a_cut_from_before_the_last_upload_does_not_rule_out_transactions(operate):
    site = operate(1).start()
    site.create("orders", COLD)
    site.cut()
    site.edit_files({"strandline.recovery.interval.ms": 0})
    transaction = Transactions(Queue(site, "orders"))
    transaction.write(b"aborted")
    transaction.abort()
    eventually(lambda: site.offset("orders", wire.LATEST) == 2, "the marker")
    site.await_cold("orders")
    site.empty(part="log")
    take_away(max(site.segment_objects()))
    assert "aborted records may be served" in site.start().command("restore").stdout
    site.stop(1)
    with pytest.raises(AssertionError, match="aborted records may be served"):
        site.rebuild()
