"""No change of settings removes tiered records without a confirmation (H-1), and no short replica leads (H-7)."""

import pytest

import load
import rebuilding
import wire
from operated import COMPACTED, LIMIT_S, LOCAL, QUICKLY_COMPACTED, WARM, eventually, numbered

DEFAULT_TIERING = "strandline.remote.storage.enable"
COLD_TIER = "remote.log.storage.system.enable"
CONFIRMED = {"remote.log.delete.on.disable": "true"}


@pytest.mark.long(reason="rare: a mistaken default, an emptied disk, and the loss of all disks")
def test_history_outlives_the_default_tiering_a_disk_and_the_cluster(operate):
    site = operate().start()
    history = site.history("orders", CONFIRMED)
    objects = site.segment_objects()
    site.edit_files({DEFAULT_TIERING: "false"})
    later = site.write("orders", numbered("later"))
    assert site.read("orders") == history | later
    site.empty(1)
    site.start(1).assign("orders", [1, 2, 3])
    assert site.read("orders") == history | later
    site.command("cut")
    site.rebuild()
    assert site.read("orders").items() >= history.items()
    site.cluster.await_voters()
    site.edit_files({DEFAULT_TIERING: None})
    latest = site.write("orders", numbered("latest"))
    site.await_cold("orders")
    assert site.read("orders").items() >= (history | latest).items()
    assert site.segment_objects() >= objects


@pytest.mark.parametrize("local_ms", [1, -2], ids=["cold", "warm"])
def test_objects_follow_the_log_start_with_the_default_tiering_off(operate, local_ms):
    site = operate(1).start()
    site.create("orders", {"strandline.tier.max.delay.ms": 200, "local.retention.ms": local_ms})
    for name in ("first", "second"):
        last = site.write("orders", numbered(name))
        site.await_cold("orders") if local_ms > 0 else site.await_tiered("orders")
    site.edit_files({DEFAULT_TIERING: "false"})
    site.delete_records("orders", 20)
    eventually(lambda: len(site.segment_objects()) == 1, "the first object to go")
    assert site.read("orders") == last
    site.delete_records("orders", 40)
    site.edit_files({})
    eventually(lambda: not site.segment_objects(), "the last object to go")


def test_exported_records_stay_when_compaction_ends_with_the_default_tiering_off(operate):
    site = operate(1, {DEFAULT_TIERING: "false"}).start()
    site.create("table", COMPACTED)
    written = site.write("table", numbered("key"))
    site.cut()
    site.alter("table", {"cleanup.policy": None})
    site.cut()
    site.rebuild()
    assert site.read("table") == written


@pytest.mark.long(reason="rare: a mistaken setting, and an emptied disk")
def test_history_outlives_brokers_without_a_cold_tier(operate):
    site = operate().start()
    history = site.history("orders", CONFIRMED)
    site.edit_files({COLD_TIER: "false"})
    site.empty(1)
    site.start(1).assign("orders", [1, 2, 3])
    history.update(site.write("orders", numbered("later")))
    site.cluster.await_voters()
    site.edit_files({COLD_TIER: None})
    site.await_cold("orders")
    assert [site.read("orders", number) for number in site.nodes] == [history] * 3


def test_the_end_of_tiering_is_refused_if_records_would_go(operate):
    # The topic has no settings of its own.
    site = operate(1, {**WARM, "log.local.retention.ms": 1}).start()
    site.create("orders")
    history = site.write("orders", numbered("orders"))
    site.await_cold("orders")
    assert "remote.log.delete.on.disable" in site.try_alter("orders", LOCAL)
    site.edit_files({})
    assert site.read("orders") == history
    site.alter("orders", {**LOCAL, **CONFIRMED})
    eventually(lambda: not site.segment_objects(), "the deletion of the objects")
    site.await_line("removed records from the bucket", "orders-0", "tiering has ended")


def test_the_end_of_tiering_is_accepted_if_the_disks_have_all_records(operate):
    site = operate().start()
    site.create("empty", {"retention.ms": -1})
    site.alter("empty", LOCAL)
    site.create("warm", WARM)
    written = site.write("warm", numbered("warm"))
    site.await_tiered("warm")
    site.alter("warm", LOCAL)
    site.edit_files({}, 1)
    assert [site.read("warm", number) for number in site.nodes] == [written] * 3


@pytest.mark.parametrize("is_one_down", [False, True], ids=["all-up", "one-down"])
def test_a_replica_that_started_at_the_tiered_end_truncates_no_other(operate, is_one_down):
    # A follower skips the tiered records only if its first fetch does not return them all.
    site = operate(3, {"replica.fetch.max.bytes": 512}).start()
    site.create("orders", WARM, [1, 2])
    written = {}
    for batch in range(5):
        written.update(site.write("orders", numbered(f"orders-{batch}")))
    site.await_tiered("orders")
    site.assign("orders", [1, 3, 2])
    assert min(int(path.stem) for path in site.nodes[3].log_files("orders")["orders-0"]) > 0
    if is_one_down:
        site.stop(2)
    site.alter("orders", {**COMPACTED, **LOCAL, **CONFIRMED})
    eventually(lambda: not site.segment_objects(), "the deletion of the objects")
    if is_one_down:
        site.start(2).await_whole()
    site.edit_files({}, 1)
    site.assign("orders", [3, 1, 2])
    assert [site.read("orders", number) for number in site.nodes] == [written] * 3


def test_an_absent_follower_revives_no_deleted_key(operate):
    site = operate().start()
    site.create("table", QUICKLY_COMPACTED | LOCAL, [3, 1, 2])
    deleted = numbered("deleted")
    site.write("table", deleted)
    site.stop(3)
    site.write("table", [(key, None) for key, _ in deleted])

    def keys():
        return {key for key, _ in site.read("table").values()}

    eventually(lambda: site.write("table", [(b"other", b"value")]) and keys() == {b"other"}, "the removal of the tombstones")
    site.start(3).assign("table", [3, 1, 2])
    assert keys() == {b"other"}
    assert site.offset("table", wire.EARLIEST) == 0


def test_an_absent_follower_revives_no_aborted_record(operate):
    site = operate(3, {"transaction.state.log.num.partitions": 1}).start()
    site.create("table", QUICKLY_COMPACTED | LOCAL, [3, 1, 2])
    producer = load.producer(site.bootstrap, transactional_id="writer")
    producer.init_transactions(LIMIT_S)
    producer.begin_transaction()
    producer.produce("table", b"value", b"aborted")
    assert producer.flush(LIMIT_S) == 0
    site.stop(3)
    producer.abort_transaction(LIMIT_S)

    def has_lost_marker():
        # A later transaction of the same producer would commit the aborted record on a replica without the marker.
        producer.begin_transaction()
        producer.produce("table", b"value", b"committed")
        producer.commit_transaction(LIMIT_S)
        return min(site.read("table")) > 1

    eventually(has_lost_marker, "the removal of the marker")
    site.start(3).assign("table", [3, 1, 2])
    assert {key for key, _ in rebuilding.records(site, "table").values()} == {b"committed"}
