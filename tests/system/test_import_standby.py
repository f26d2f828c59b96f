"""An import that runs for long meets outages, purges and new denials at its source (I-4, I-8, I-11)."""

import shlex
import threading

import pytest

from import_page import run_commands
from import_source import AUTHORIZER
from import_steps import STOPPED_LINE, Import, assert_same, bounds, read, send, transactional
from operated import COLD, COMPACTED, DAY_MS, LIMIT_S, eventually, numbered, succeeded
from relayed_source import relayed
from strandline import binary

AT_ONCE = COLD | {"max.compaction.lag.ms": 1}
PURGED = ("app-counts-repartition", "app-join-subscription-response-topic", "app-FK-SUBSCRIPTION-REGISTRATION-0000000006-topic")


@pytest.fixture
def source(operate):
    return operate(1, AUTHORIZER).start()


@pytest.fixture
def ours(operate):
    return operate(1, AUTHORIZER).start()


@pytest.fixture
def moving(source, ours):
    return Import(ours, source.bootstrap)


def acl(side, action, user, operation, *resource):
    succeeded(side.command("acls", action, "--principal", user, "--operation", operation, *resource))


def acls(side):
    return succeeded(side.command("acls", "list"))


@pytest.mark.expected_lines(STOPPED_LINE)
@pytest.mark.parametrize("missed", ["tombstone", *(pytest.param(it, marks=pytest.mark.long) for it in ("last abort", "abort"))])
def test_a_copy_stops_if_a_passing_setting_has_removed_what_it_needs(source, ours, moving, missed):
    source.create("state", COMPACTED)
    kept = source.write("state", numbered("kept"))
    if missed == "tombstone":
        source.write("state", [(b"deleted", b"value")])
    else:
        producer = transactional(source, "shop")
        producer.begin_transaction()
        send(producer, "state", "aborted")
    moving.copy("state")
    ours.stop(1)
    if missed != "tombstone":
        producer.abort_transaction(LIMIT_S)
    source.write("state", [(b"deleted", None)])
    source.alter("state", AT_ONCE | {"delete.retention.ms": 1})
    eventually(lambda: source.read("state") == kept, "the compaction")
    source.alter("state", {"delete.retention.ms": None})
    if missed == "abort":
        # This marker would also commit the aborted records.
        producer.begin_transaction()
        send(producer, "state", "committed")
        producer.commit_transaction(LIMIT_S)
    ours.start()
    assert not moving.report("promote", "--quiet-period", "200ms", "--timeout", 10, code=None)["is_applied"]
    assert "delete.retention.ms" in moving.await_reason("state", "stopped")


@pytest.mark.long
def test_compaction_during_an_outage_stops_no_copy(source, ours, moving):
    source.create("state", COMPACTED)
    source.write("state", [*numbered("replaced"), (b"deleted", b"value")])
    producer = transactional(source, "shop")
    producer.begin_transaction()
    send(producer, "state", "aborted")
    moving.copy("state")
    ours.stop(1)
    producer.abort_transaction(LIMIT_S)
    for _ in range(2):
        source.write("state", [*numbered("replaced"), (b"deleted", None)])
    source.alter("state", AT_ONCE)
    eventually(lambda: len(read(source, "state")) == 21, "the compaction")
    ours.start()
    ours.await_line("has missed no tombstone")
    assert [it for it in moving.promote()["notes"] if "tombstones" in it] == []


@pytest.mark.long
@pytest.mark.expected_lines(STOPPED_LINE)
def test_the_next_leader_completes_the_check_for_missed_tombstones(operate, ours):
    is_comparing = threading.Event()

    def refuse_comparison(call):
        if call.api == "Fetch" and call.request["IsolationLevel"]:
            is_comparing.set()
            raise OSError

    with relayed(operate(1)) as relay:
        source, moving = relay.site, Import(ours, relay.address)
        source.create("state", COMPACTED)
        kept = source.write("state", numbered("kept"))
        source.write("state", [(b"deleted", b"value")])
        moving.copy("state")
        ours.stop(1)
        source.write("state", [(b"deleted", None)])
        source.alter("state", AT_ONCE | {"delete.retention.ms": 1})
        eventually(lambda: source.read("state") == kept, "the compaction")
        source.alter("state", {"delete.retention.ms": None})
        relay.change = refuse_comparison
        ours.start()
        assert is_comparing.wait(LIMIT_S)
        notes = moving.wait()["notes"]
        ours.stop(1)
        relay.change = lambda _: None
        ours.start()
        assert not moving.report("promote", "--quiet-period", "200ms", "--timeout", 10, code=None)["is_applied"]
        assert "missed the tombstone" in moving.await_reason("state", "stopped")
        assert "missed tombstones" in " ".join(notes)


@pytest.mark.long
def test_records_arrive_during_the_checks_for_missed_tombstones(operate, ours):
    topics, compared = [f"state-{it}" for it in range(4)], []

    def note_comparison(call):
        if call.api == "Fetch" and call.request["IsolationLevel"]:
            compared.append(call)

    with relayed(operate(1)) as relay:
        source, moving = relay.site, Import(ours, relay.address)
        source.create("orders")
        for topic in topics:
            source.create(topic, COMPACTED)
            for key, _ in numbered("large", 8):
                source.write(topic, [(key, bytes(600_000))])
        moving.copy(".*")
        moving.start(".*", "--rate", "2MB")
        ours.stop(1)
        for topic in topics:
            source.write(topic, 2 * [(b"replaced", b"value")])
            source.alter(topic, AT_ONCE)
        eventually(lambda: all(len(source.read(it)) == 9 for it in topics), "the compaction")
        relay.change = note_comparison
        ours.start()
        eventually(lambda: compared, "the comparisons")
        while len(ours.cluster.logged("has missed no tombstone")) < len(topics):
            end = max(source.write("orders", numbered("order"))) + 1
            compared.clear()
            eventually(lambda end=end: bounds(ours, "orders")[2] == end, "the new records")
            assert len(compared) < 12
        moving.promote()


@pytest.mark.long
def test_a_standby_lags_if_it_has_expired_records_that_the_source_now_keeps(operate):
    source = operate(1, {"log.retention.check.interval.ms": DAY_MS}).start()
    ours = operate(1).start().without_arrival_grace()
    moving = Import(ours, source.bootstrap)
    source.create("orders", {"retention.ms": DAY_MS, "remote.storage.enable": "false"})
    source.write("orders", numbered("old"), 2 * DAY_MS)
    moving.copy("orders")
    ours.alter("orders", COLD)
    eventually(lambda: bounds(ours, "orders")[0] == 20, "the expiry")
    assert (bounds(source, "orders")[0], moving.wait()["problems"]) == (0, [])
    source.alter("orders", {"retention.ms": 30 * DAY_MS})
    assert "offsets 0 to 19" in moving.refusal("status")
    eventually(lambda: ours.nodes[1].metric("strandline_import_lag_seconds") > 3, "the lag")
    succeeded(ours.command("topics", "delete", "orders"))
    moving.wait()
    assert_same(source, ours, "orders")


@pytest.mark.long
def test_a_copy_follows_the_purges_of_streams_up_to_its_offsets(source, ours, moving):
    for topic in (*PURGED, "app-history"):
        source.create(topic, {"retention.ms": -1})
        source.write(topic, numbered("read"))
        source.write(topic, numbered("unread"))
    moving.copy(".*")
    ours.stop(1)
    for topic, offset in zip((*PURGED, "app-history"), (40, 20, 10, 20), strict=True):
        source.commit("app", topic, offset)
        assert source.delete_records(topic, max(offset, 20)) == set()
    ours.start()
    eventually(lambda: moving.wait() and [bounds(ours, it)[0] for it in PURGED] == [40, 20, 10], "the purges")
    source.write(PURGED[0], numbered("later"))
    assert [note for note in moving.promote()["notes"] if not note.startswith("no ACL allows")] == []
    assert bounds(ours, "app-history") == [0, 40, 40]
    assert_same(source, ours, *PURGED[:2])


@pytest.mark.long
@pytest.mark.expected_lines(STOPPED_LINE)
def test_a_topic_of_a_join_is_copied_again_after_a_purge(source, ours, moving):
    topic = PURGED[1]
    source.create(topic, {"retention.ms": -1})
    moving.copy(".*")
    ours.stop(1)
    source.write(topic, numbered("read"))
    assert source.delete_records(topic, 20) == set()
    ours.start()
    eventually(lambda: moving.states() == {topic: "following"}, "the new copy")


def test_a_later_denial_of_write_follows_unless_it_is_the_fence(source, ours, moving):
    source.create("orders")
    acl(source, "add", "User:*", "write", "--topic", "*")
    moving.copy(".*", "--acls")
    denied = {"ann": ("--topic", "orders"), "bob": ("--topic", "future"), "eve": ("--transactional-id", "shop")}
    for user, resource in denied.items():
        acl(source, "add", user, "write", "--deny", *resource)
    acl(source, "add", "User:*", "write", "--deny", "--topic", "ord", "--prefixed")
    moving.wait()
    assert [user for user in denied if f"User:{user}" not in acls(ours)] == []
    assert "ord" not in acls(ours).replace("orders", "")
    source.kill()
    notes = moving.promote("--force")["notes"]
    assert [it for it in notes if "is not copied" in it and "ord*" in it]
    assert [it for it in notes if "applies here too" in it and "User:ann" in it]


def test_a_wide_grant_comes_with_its_denial_of_internal_topics(source, ours, moving):
    source.create("orders")
    source.commit("billing", "orders", 0)
    moving.copy(".*", "--acls")
    acl(source, "add", "bob", "read", "--topic", "__consumer", "--prefixed", "--deny")
    acl(source, "add", "bob", "read", "--topic", "*")
    moving.wait()
    assert "__consumer" in acls(ours)


def test_a_grant_that_outlives_a_cleanup_keeps_its_denials(source, ours, moving):
    def change(action):
        for kind in ("topic", "group"):
            acl(source, action, "bob", "read", f"--{kind}", "orders", "--prefixed")
            acl(source, action, "bob", "read", f"--{kind}", f"orders.private-{kind}", "--deny")
        acl(source, action, "bob", "read", "--group", "unrelated", "--deny")

    for topic in ("orders", "payments"):
        source.create(topic)
    change("add")
    moving.copy("orders|payments", "--acls")
    moving.promote("--topics", "orders")
    before = acls(ours)
    change("delete")
    moving.wait()
    names = ("private-topic", "private-group", "unrelated")
    assert [[it in listed for it in names] for listed in (before, acls(ours))] == [[True] * 3, [True, True, False]]


def left_acls(report):
    return {(it["acl"]["entry"]["principal"], it["reason"]) for it in report["left_acls"]}


def test_each_step_names_the_acls_that_are_left_with_commands_that_add_them(source, ours, moving, tmp_path):
    odd = "User:it's $(odd)\n\x1b"
    source.create("orders")
    acl(source, "add", "shop", "write", "--topic", "orders")
    acl(source, "add", "connect", "create", "--cluster")
    acl(source, "add", odd, "read", "--topic=-later", "--prefixed", "--deny", "--host", "10.0.0.1")
    expected = {("User:connect", "administrative"), (odd, "other_topics")}
    assert left_acls(moving.report("plan", "--topics", ".*")) == {*expected, ("User:shop", "not_requested")}
    for report in (moving.report("plan", "--topics", ".*", "--acls"), moving.start(".*", "--acls"), moving.wait()):
        assert left_acls(report) == expected
    theirs = acls(source)
    acl(source, "add", "User:*", "write", "--deny", "--topic", "orders")
    assert left_acls(moving.wait()) == {*expected, ("User:*", "fence")}
    source.kill()
    printed = moving.run("promote", "--force").stdout
    assert "not checked: ACLs: the source does not respond" in printed
    commands = [line for line in printed.splitlines() if line.startswith("  ")]
    program = f'strandline() {{ {shlex.quote(binary())} "$@"; }}'
    run_commands(["bash", "-euc", "\n".join([program, *commands])], tmp_path)
    assert acls(ours) == theirs


def test_a_restart_without_the_source_keeps_the_acls_on_the_cluster(source, ours, moving):
    source.create("orders")
    for user in ("connect", "revoked"):
        acl(source, "add", user, "create", "--cluster")
    moving.copy(".*", "--acls")
    acl(source, "delete", "revoked", "create", "--cluster")
    moving.wait()
    source.kill()
    ours.edit_files({})
    report = moving.promote("--force")
    assert left_acls(report) == {("User:connect", "administrative")}
    assert "no broker has listed them" in str(report["not_checked"])


@pytest.mark.long(reason="needs the loss of the source and of the managing broker")
@pytest.mark.parametrize("options", [(), ("--acls",)])
def test_the_brokers_share_the_last_list_of_acls(source, operate, options):
    ours = operate(3, AUTHORIZER).start()
    moving = Import(ours, source.bootstrap)
    source.create("orders")
    acl(source, "add", "billing", "read", "--topic", "later")
    moving.copy(".*", *options)

    def questions():
        """Broker 1 manages the import, and gets these calls only from brokers that want its list."""
        return ours.nodes[1].metric("strandline_calls_total", call="import_progress", result="success") or 0

    earlier = questions()
    eventually(lambda: questions() >= earlier + 2, "both brokers to ask for the list")
    source.kill()
    ours.stop(1)
    expected = {("User:billing", "other_topics")}
    eventually(lambda: left_acls(moving.report("status", code=1)) == expected, "the list of the next manager")
    ours.start(1).await_whole()
    assert left_acls(moving.promote("--force")) == expected
