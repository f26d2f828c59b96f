"""An import meets compaction, recompression, the undo window and `apply` on either side (I-1 to I-8)."""

import pytest

import load
import wire
from import_source import AUTHORIZER
from import_steps import STOPPED_LINE, Import, assert_same, send, settings_of, transactional
from operated import COLD, COMPACTED, DAY_MS, LIMIT_S, WARM, eventually, numbered, succeeded


@pytest.fixture
def source(operate):
    return operate(1, AUTHORIZER).start()


@pytest.fixture
def ours(operate):
    return operate(1, AUTHORIZER).start()


@pytest.fixture
def moving(source, ours):
    return Import(ours, source.bootstrap)


def test_an_import_resumes_after_the_source_has_emptied_the_last_copied_batch(source, ours):
    source.create("state", COMPACTED)
    producer = load.producer(source.bootstrap, enable_idempotence=True)
    producer.produce("state", None, b"deleted")
    assert producer.flush(LIMIT_S) == 0
    succeeded(ours.command("import", "start", "--from", source.bootstrap, "--topics", "state"))
    eventually(lambda: ours.offset("state", wire.LATEST) == 1, "the copy")
    ours.stop(1)

    source.alter("state", WARM | {"delete.retention.ms": 1})
    eventually(lambda: source.read("state") == {}, "the tombstone to go")
    source.alter("state", {"delete.retention.ms": None, "strandline.tier.max.delay.ms": None})
    later = source.write("state", numbered("later"))
    ours.start()
    eventually(lambda: ours.read("state").items() >= later.items(), "the import to resume")


@pytest.mark.long
def test_an_import_resumes_in_a_batch_that_the_source_has_recompressed(source, ours, moving):
    topics = {"idle": {}, "joined": {}, "state": COMPACTED, "paid": {}}
    for topic, settings in topics.items():
        source.create(topic, settings | {"strandline.cold.compression": "zstd"})
        source.write(topic, numbered("first"))
    producer = transactional(source, "shop")
    producer.begin_transaction()
    send(producer, "paid", "first")
    moving.copy(".*")
    ours.stop(1)
    send(producer, "paid", "later")
    producer.abort_transaction(LIMIT_S)
    for topic in topics:
        if topic != "idle":
            source.write(topic, numbered("later"))
        source.alter(topic, COLD)
    for topic in topics:
        source.await_cold(topic)
    ours.start()
    moving.wait()
    ours.edit_files({})
    moving.promote()
    assert_same(source, ours, *topics)


@pytest.mark.expected_lines(STOPPED_LINE)
def test_a_copy_stops_if_new_settings_have_removed_a_tombstone_during_an_outage(source, ours, moving):
    source.create("state", COMPACTED)
    source.write("state", [(b"deleted", b"value")])
    moving.copy("state")
    ours.stop(1)
    source.write("state", [(b"deleted", None)])
    source.alter("state", COLD | {"delete.retention.ms": 1, "max.compaction.lag.ms": 1})
    eventually(lambda: source.read("state") == {}, "the tombstone to go")
    ours.start()
    # A command would copy the settings first.
    ours.await_line(STOPPED_LINE, "delete.retention.ms")


def test_a_copy_ends_its_compaction_with_the_source(source, ours, moving):
    source.create("orders", COMPACTED)
    written = source.write("orders", numbered("same"))
    moving.copy("orders")
    ours.alter("orders", COLD)
    ours.await_cold("orders")
    source.alter("orders", {"cleanup.policy": "delete"})
    assert "retention.ms is -1 here" in str(moving.wait()["notes"])
    assert settings_of(ours, "orders")["cleanup.policy"] == "delete"
    written |= source.write("orders", numbered("same"))
    moving.promote()
    assert ours.read("orders") == written


def test_a_longer_retention_follows_after_apply_has_reset_the_settings(source, ours, moving, tmp_path):
    source.create("orders")
    moving.copy("orders")
    (tmp_path / "cluster.yaml").write_text("topics: {orders: {}}")
    succeeded(ours.command("apply", tmp_path / "cluster.yaml"))
    source.alter("orders", {"retention.ms": 90 * DAY_MS})
    moving.wait()
    assert settings_of(ours, "orders")["retention.ms"] == str(90 * DAY_MS)


@pytest.mark.long
def test_a_topic_that_cannot_be_copied_counts_as_lag(source, ours, moving):
    source.create("orders")
    moving.copy(".*")
    for side in (ours, source):
        side.create("taken")
    eventually(lambda: ours.cluster.metric("strandline_import_lag_seconds") >= 3, "the lag")
    assert wire.delete_topic(ours.bootstrap, "taken") == 0
    eventually(lambda: ours.cluster.metric("strandline_import_lag_seconds") == 0, "the end of the lag")


@pytest.mark.expected_lines("the local copy is gone")
@pytest.mark.parametrize("has_ended", [False, pytest.param(True, marks=pytest.mark.long)])
def test_an_undeleted_copy_is_still_a_copy(source, ours, moving, has_ended):
    source.create("orders")
    producer = transactional(source, "shop")
    producer.begin_transaction()
    send(producer, "orders", "open")
    moving.copy("orders")
    assert wire.delete_topic(ours.bootstrap, "orders") == 0
    moving.run("cancel" if has_ended else "status", code=None)
    producer.commit_transaction(LIMIT_S)
    ours.edit_files({})
    succeeded(ours.command("undelete", "orders", "--restore", "--replace"))
    if has_ended:
        assert moving.states() == {"orders": "cancelled"}
        moving.start("orders")
    moving.promote()
    assert_same(source, ours, "orders")


def test_a_promotion_refuses_a_copy_without_the_records_that_the_source_has_restored(source, moving):
    source.history("orders", {"retention.ms": -1}, 2 * DAY_MS)
    source.alter("orders", {"retention.ms": DAY_MS})
    eventually(lambda: source.offset("orders", wire.EARLIEST) == 20, "the records to be hidden")
    moving.copy("orders")
    succeeded(source.command("undelete", "orders", "--restore"))
    eventually(lambda: source.offset("orders", wire.EARLIEST) == 0, "the records to return")
    assert "offsets 0 to 19" in moving.refusal("promote", "--quiet-period", "200ms", "--timeout", 1)


def test_a_wide_grant_comes_with_its_denials(source, ours, moving):
    source.create("orders")
    ours.create("moved")
    for resource in (["*"], ["private.", "--prefixed", "--deny"], ["moved", "--deny"]):
        succeeded(source.command("acls", "add", "--principal", "bob", "--operation", "read", "--topic", *resource))
    moving.copy("orders", "--acls")
    listed = succeeded(ours.command("acls", "list"))
    assert "private." in listed
    assert "moved" not in listed
    succeeded(source.command("acls", "add", "--principal", "bob", "--operation", "read", "--topic", "later", "--deny"))
    eventually(lambda: "later" in succeeded(ours.command("acls", "list")), "the later denial")


def test_a_grant_is_revoked_after_its_topics_are_deleted(source, ours, moving):
    grant = ("--principal", "bob", "--topic", "staff.", "--prefixed", "--operation", "read")
    source.create("orders")
    source.create("staff.pay")
    succeeded(source.command("acls", "add", *grant))
    moving.copy(".*", "--acls")
    assert "bob" in succeeded(ours.command("acls", "list"))
    source.delete("staff.pay")
    ours.delete("staff.pay")
    succeeded(source.command("acls", "delete", *grant))
    moving.promote()
    assert "bob" not in succeeded(ours.command("acls", "list"))


def test_denials_that_match_nothing_prevent_even_a_forced_promotion(source, ours, moving, tmp_path):
    denial = ("--deny", "--topic", "orders", "--operation", "read", "--principal")
    source.create("orders")
    for principal in ("user:bob", "Role:guest"):
        succeeded(source.command("acls", "add", *denial, principal))
    for report in (moving.report("plan", "--topics", ".*", "--acls"), moving.copy(".*", "--acls")):
        assert [acl["entry"]["principal"] for acl in report["void_denials"]] == ["Role:guest", "user:bob"]
    assert "denies no client" in moving.refusal("promote", "--waive", "Role:guest")
    source.kill()
    succeeded(ours.command("acls", "add", *denial, "bob"))
    assert "Role:guest" in moving.refusal("promote", "--force")
    assert moving.states() != {"orders": "cancelled"}
    assert moving.promote("--force", "--waive", "Role:guest")["is_applied"]

    dump = tmp_path / "dump.yaml"
    succeeded(ours.command("dump", dump, "--only", "acls"))
    assert "would match nothing, because a user's principal" in ours.command("apply", dump).stderr
    dump.write_text("acls: [{principal: bob, topic: orders, deny: read}]")
    succeeded(ours.command("apply", dump, "--prune=acls", "--allow-removal"))
    assert "Role:guest" not in succeeded(ours.command("acls", "list"))
