"""`strandline import` from slow, expiring or foreign sources, which a relay imitates (I-8 to I-11)."""

import itertools
import json
import threading
import time

import pytest

import wire
from checks import wait_until
from console_api import Api
from import_page import commands_of, run_commands
from import_source import AUTHORIZER
from import_steps import STOPPED_LINE, WAITING_LINE, Import, assert_same, bounds, commit, committed, read, send, transactional
from operated import COMPACTED, DAY_MS, LIMIT_S, LOCAL, QUICKLY_COMPACTED, eventually, numbered, succeeded
from relayed_source import fetched, relayed, with_versions, without_records

pytestmark = pytest.mark.expected_lines(WAITING_LINE)

FETCH, LIST_OFFSETS, METADATA, LIST_GROUPS, DESCRIBE_CONFIGS = 1, 2, 3, 16, 32
LAG = "strandline_import_lag_seconds"
BRIEFLY = ("--quiet-period", "200ms", "--timeout", 3)


@pytest.fixture
def relay(operate):
    with relayed(operate(1, AUTHORIZER)) as running:
        yield running


@pytest.fixture
def source(relay):
    return relay.site


@pytest.fixture
def site(operate):
    return operate(1, AUTHORIZER | {"strandline.console.enable": "true"}).start()


@pytest.fixture
def moving(relay, site):
    return Import(site, relay.address)


def fill(source, topic, settings=None, batches=1):
    source.create(topic, settings)
    return {at: it for number in range(batches) for at, it in source.write(topic, numbered(f"{topic}-{number}")).items()}


def verify(moving, topics, code=0):
    return json.loads(moving.run("verify", *moving.source_options, "--topics", topics, "--json", code=code).stdout)["partitions"]


# Gaps and slow reads


@pytest.mark.parametrize("copied", [0, 1])
def test_empty_responses_prove_no_gap(relay, source, site, moving, copied):
    written = fill(source, "schemas", COMPACTED, copied)
    is_slow = threading.Event()
    # It decides after the broker's response, so that a waiting fetch is slow too.
    relay.change = lambda call: without_records(call) if call.api == "Fetch" and call.forward() and is_slow.is_set() else None
    if copied:
        moving.copy("schemas")
    is_slow.set()
    # No lookup by time finds records that are older than the first ones.
    written |= source.write("schemas", numbered("late"), DAY_MS)
    moving.run("start", "--topics", "schemas", code=None)
    assert "proves no gap" in moving.await_reason("schemas", "waiting")
    assert "has not reached" in moving.refusal("promote", *BRIEFLY)
    assert bounds(site, "schemas")[2] == 20 * copied
    is_slow.clear()
    moving.wait()
    moving.promote()
    assert site.read("schemas") == written


def test_fetches_wait_for_a_slow_source(relay, source, site, moving):
    written = fill(source, "cold", batches=3)
    relay.change = lambda call: without_records(call) if call.api == "Fetch" and call.request["MaxWaitMs"] < 900 else None
    assert moving.report("plan", "--topics", "cold")["bytes"] > 0
    moving.copy("cold")
    assert site.read("cold") == written
    assert len(succeeded(source.command("consume", "cold")).splitlines()) == len(written)
    assert verify(moving, "cold")[0]["equal"] == len(written)


def test_a_partition_whose_reads_fail_holds_up_no_other(relay, source, site, moving):
    def change(call):
        if call.api != "Fetch":
            return None
        is_cold = any(b"cold" in bytes(it["Records"] or b"") for it in fetched(call.forward()))
        return without_records(call) if is_cold or call.request["SessionEpoch"] >= 0 else None

    fill(source, "cold")
    written = fill(source, "schemas", COMPACTED)
    relay.change = change
    moving.run("start", "--topics", "cold|schemas", code=None)
    eventually(lambda: site.read("schemas") == written, "the local topic")
    assert "proves no gap" in moving.await_reason("cold", "waiting")


def test_promote_and_verify_find_records_that_a_copy_lacks(relay, source, moving):
    def drop_second_batch(call):
        if call.api != "Fetch":
            return None
        response = call.forward()
        for it in fetched(response):
            if data := bytes(it["Records"]):
                size = 12 + int.from_bytes(data[8:12])
                it["Records"] = data[:size] + data[2 * size :]
        return response

    fill(source, "schemas", COMPACTED, 3)
    fill(source, "plain", batches=3)
    relay.change = drop_second_batch
    moving.copy("schemas|plain")
    relay.change = lambda _: None
    refusal = moving.refusal("promote", *BRIEFLY)
    for topic in ("schemas", "plain"):
        assert f"partition {topic}-0: 20 records are missing here, from offset 20" in refusal
    moving.promote("--force")
    assert [it["missing"] for it in verify(moving, "schemas|plain", code=1)] == [{"records": 20, "first_offset": 20}] * 2


def test_verify_accepts_compaction_and_later_records_here(source, site, moving):
    source.create("state", COMPACTED | LOCAL)
    for _ in range(3):
        source.write("state", numbered("key"))
    moving.copy("state")
    moving.promote()
    site.alter("state", QUICKLY_COMPACTED | {"strandline.tier.max.delay.ms": 100})
    site.write("state", numbered("key", 5))
    eventually(lambda: len(site.read("state")) == 20, "the compaction")
    assert verify(moving, "state")[0]["equal"] == 15
    source.write("state", numbered("forgotten"))
    assert "different here" in str(verify(moving, "state", code=1))


def test_the_plan_predicts_bytes_and_time_and_names_an_unreadable_topic(relay, source, moving):
    source.create("large")
    for _ in range(40):
        source.write("large", [(None, bytes(10_000))] * 10)
    plan = moving.report("plan", "--topics", "large", "--rate", "100kB")
    assert plan["bytes"] == pytest.approx(4_000_000, rel=0.05)
    assert plan["seconds_left"] == pytest.approx(40, rel=0.1)

    def damage(call):
        response = call.forward()
        for it in fetched(response):
            it["Records"] = bytes(it["Records"][:80]) + b"x" + bytes(it["Records"][81:])
        return response

    relay.change = lambda call: damage(call) if call.api == "Fetch" else None
    assert "topic large: the source sends a damaged batch" in moving.refusal("plan", "--topics", "large")


def test_promote_compares_the_records_since_its_last_attempt(relay, source, site, moving):
    def without_second_batch(call):
        response = call.forward()
        for it in fetched(response):
            data = bytes(it["Records"])
            if int.from_bytes(data[:8]) == 20 and is_lossy.is_set():
                it["Records"] = data[12 + int.from_bytes(data[8:12]) :]
        return response

    is_lossy, relay.change = threading.Event(), lambda call: without_second_batch(call) if call.api == "Fetch" else None
    fill(source, "schemas", COMPACTED)
    moving.copy("schemas")
    moving.refusal("promote", "--quiet-period", "60s", "--timeout", 2)
    is_lossy.set()
    for label in "bc":
        source.write("schemas", numbered(label))
    moving.wait()
    is_lossy.clear()
    assert "20 records are missing here" in moving.refusal("promote", *BRIEFLY)


def test_promote_compares_under_a_quota(relay, source, moving):
    def throttle(call):
        if call.api == "Fetch" and call.request["IsolationLevel"] and next(turns) % 2:
            return call.forward() | {"Responses": [], "ThrottleTimeMs": 50}
        return None

    source.create("state", COMPACTED | LOCAL)
    for number in range(6):
        source.write("state", [(f"{number}".encode(), bytes(900_000))])
    moving.copy("state")
    turns, relay.change = itertools.count(), throttle
    moving.promote()
    assert next(turns) > 6


def test_promote_accepts_compaction_that_only_runs_here(source, site, moving):
    def is_compacted():
        source.write("state", numbered("key"))
        moving.wait()
        return len(site.read("state")) < bounds(site, "state")[2]

    fill(source, "state", LOCAL)
    moving.copy("state")
    site.alter("state", QUICKLY_COMPACTED | {"remote.storage.enable": "true", "max.compaction.lag.ms": 500})
    eventually(is_compacted, "a compaction")
    moving.promote()


def test_slow_partitions_have_their_own_fetches(relay, source, site, moving):
    """The relay holds each long fetch of the cold topic until the hot one has arrived."""

    def change(call):
        response = call.forward()
        for it in fetched(response):
            if b"cold" in bytes(it["Records"] or b""):
                it["Records"] = b""
        if call.request["MaxWaitMs"] > 500:
            is_held.set()
            may_go.wait(LIMIT_S)
        return response

    fill(source, "cold")
    source.create("hot")
    is_held, may_go = threading.Event(), threading.Event()
    relay.change = lambda call: change(call) if call.api == "Fetch" else None
    moving.run("start", "--topics", "cold|hot", code=None)
    assert is_held.wait(LIMIT_S)
    written = source.write("hot", numbered("hot"))
    wait_until(lambda: site.read("hot") == written, "the hot topic", 15, 0.1)
    may_go.set()


# Deletions at the source


@pytest.mark.expected_lines(STOPPED_LINE)
def test_a_new_leader_skips_no_young_records(source, site, moving):
    """Neither a size limit nor one old batch explains the deletion."""
    limits = {"sized": {"retention.bytes": 10**12}, "aged": {}}
    for topic, limit in limits.items():
        fill(source, topic, LOCAL | {"retention.ms": 100 * DAY_MS} | limit)
    moving.copy("sized|aged")
    site.stop(1)
    for topic, limit in limits.items():
        for days in (0, 0 if limit else 95, 0):
            source.write(topic, numbered("later"), days * DAY_MS)
        assert source.delete_records(topic, 40) == set()
    site.start()
    for topic in limits:
        moving.await_reason(topic, "stopped")
        assert bounds(site, topic) == [0, 20, 20]


@pytest.mark.expected_lines(STOPPED_LINE)
def test_only_the_deletion_of_expired_records_is_skipped(relay, source, site, moving):
    """The copies keep records for 100 days. Each source loses its second and third batch during an outage."""
    ages = {"expired": (99, 98, 97, 1), "young": (99, 98, 50, 1)}
    for topic, days in ages.items():
        source.create(topic, LOCAL | {"retention.ms": 100 * DAY_MS})
        for age in days:
            source.write(topic, numbered(topic), age * DAY_MS)

    def first_batch_only(call):
        response = call.forward()
        for it in fetched(response):
            data = bytes(it["Records"])
            it["Records"] = data[: 12 + int.from_bytes(data[8:12])] if data[:8] == bytes(8) else b""
        return response

    relay.change = lambda call: first_batch_only(call) if call.api == "Fetch" else None
    moving.run("start", "--topics", "expired|young", code=None)
    for topic in ages:
        eventually(lambda topic=topic: bounds(site, topic)[2] == 20, "the first batch")
        assert source.delete_records(topic, 60) == set()
    relay.change = lambda _: None
    assert "deleted offsets 20 to 59" in moving.await_reason("young", "stopped")
    eventually(lambda: bounds(site, "expired") == [60, 80, 80], "the rest")
    assert "topic expired: the source deleted 40 offsets" in str(moving.report("status", code=1)["notes"])
    assert "has not stopped" in moving.refusal("restart", "expired", "--partition", 0)
    moving.run("restart", "young", "--partition", 0, code=None)
    moving.wait()
    site.kill()
    site.start()
    moving.promote()
    assert_same(source, site, *ages)


@pytest.mark.expected_lines(STOPPED_LINE)
@pytest.mark.parametrize("order", [1, -1])
def test_a_restart_ends_a_transaction_whose_marker_the_source_has_deleted(source, site, moving, order):
    source.create("orders", LOCAL)
    producers = [transactional(source, name) for name in "ab"]
    for it in producers:
        it.begin_transaction()
        send(it, "orders", "open")
    moving.copy("orders")
    site.stop(1)
    for end, it in enumerate(producers[::order], 11):
        it.commit_transaction(LIMIT_S)
        eventually(lambda end=end: bounds(source, "orders")[2] == end, "the marker")
    source.write("orders", numbered("later"))
    assert source.delete_records("orders", 11) == set()
    site.start()
    moving.await_reason("orders", "stopped")
    moving.run("restart", "orders", "--partition", 0, code=None)
    moving.wait()
    assert bounds(site, "orders") == [11, 32, 32]
    assert_same(source, site, "orders")


# Other systems


def test_the_versions_and_settings_of_redpanda_work(relay, source, site, moving):
    foreign = {"delete.retention.ms": "-1", "segment.ms": "-1", "retention.bytes": str(2**64 - 1)}

    def change(call):
        if call.api == "ApiVersions":
            return with_versions(call, {FETCH: 11, LIST_OFFSETS: 4, METADATA: 8, LIST_GROUPS: 2, DESCRIBE_CONFIGS: 2})
        if call.api == "DescribeConfigs":
            response = call.forward()
            for it in (it for result in response["Results"] for it in result["Configs"]):
                it["Value"] = foreign.get(it["Name"], it["Value"])
            return response
        return None

    fill(source, "state", COMPACTED)
    commit(source, "readers", "state", 7)
    relay.change = change
    [topic] = moving.copy("state")["topics"]
    assert (topic["settings"]["delete.retention.ms"], topic["settings"]["retention.bytes"]) == (str(2**63 - 1), "-1")
    moving.promote()
    assert_same(source, site, "state")
    assert committed(site, "readers", "state") == 7


# ACLs and offsets


def acl(side, action, user, *more):
    succeeded(
        side.command("acls", action, "--principal", user, "--topic", "orders", "--prefixed", *(more or ("--operation", "read")))
    )


def users(side):
    return {word.removeprefix("User:") for word in succeeded(side.command("acls", "list")).split() if word.startswith("User:")}


def test_acls_follow_the_source_but_keep_what_was_changed_here(relay, source, site, moving):
    fill(source, "orders")
    for user in ("revoked", "deleted", "both", "stays"):
        acl(source, "add", user)
    acl(site, "add", "both")
    moving.copy("orders.*", "--acls")
    acl(site, "delete", "deleted")
    acl(site, "add", "local")

    relay.change = lambda call: {"ErrorCode": 31, "Resources": []} if call.api == "DescribeAcls" else None
    assert "cannot list the source's ACLs" in moving.refusal("promote", *BRIEFLY)
    relay.change = lambda call: {"ErrorCode": 54, "Resources": []} if call.api == "DescribeAcls" else None
    moving.run("status")
    assert users(site) == {"revoked", "both", "stays", "local"}
    relay.change = lambda _: None

    for user in ("revoked", "both"):
        acl(source, "delete", user)
    acl(source, "add", "granted")
    acl(source, "add", "denied", "--deny", "--operation", "read")
    acl(source, "add", "User:*", "--deny", "--operation", "write")
    fill(source, "orders.refunds")
    site.edit_files({})
    moving.copy("orders.*", "--acls")
    notes = [it for it in moving.promote()["notes"] if it.startswith("ACL")]
    assert users(site) == {"both", "stays", "local", "granted", "denied"}
    sides = {(it.partition("User:")[2].split()[0], it.startswith("ACL only here")) for it in notes}
    assert sides == {("deleted", False), ("*", False), ("both", True), ("local", True)}


@pytest.mark.parametrize("lack", ["refused", "absent"])
def test_only_acls_need_a_source_that_lists_them(relay, source, site, moving, lack):
    optional = {"DescribeAcls": 29, "DescribeClientQuotas": 48, "DescribeUserScramCredentials": 50, "ListConfigResources": 74}

    def change(call):
        if lack == "absent" and call.api == "ApiVersions":
            response = call.forward()
            return response | {"ApiKeys": [it for it in response["ApiKeys"] if it["ApiKey"] not in optional.values()]}
        return {"ErrorCode": 31} if call.api in optional else None

    fill(source, "orders")
    commit(source, "billing", "orders", 7)
    relay.change = change
    assert "only --acls needs them" in moving.refusal("start", "--topics", "orders", "--acls")
    plan = moving.report("plan", "--topics", "orders")
    reason = "login lacks" if lack == "refused" else "does not offer"
    unchecked = {it["subject"] for it in plan["not_checked"] if reason in it["reason"]}
    assert unchecked == {"acls", "users", "quotas", "groups", "group_settings"}
    for report in (plan, moving.start("orders"), moving.wait(), moving.promote()):
        assert str(report["notes"]).count("groups may be hidden") == 1
        assert report["left_acls"] is None
    assert committed(site, "billing", "orders") == 7


def test_a_failed_question_about_hidden_groups_delays_the_promotion(relay, source, moving):
    fill(source, "orders")
    moving.copy("orders")
    relay.change = lambda call: {"ErrorCode": 7} if call.api == "DescribeAcls" else None
    assert "cannot list all groups" in moving.refusal("promote", "--quiet-period", "0s", "--timeout", 1)


def test_a_resumed_import_remembers_its_acls(source, site, moving):
    fill(source, "orders")
    for user in ("revoked", "deleted", "stays"):
        acl(source, "add", user)
    moving.copy("orders", "--acls")
    moving.run("cancel")
    acl(site, "delete", "deleted")
    acl(source, "add", "User:*", "--deny", "--operation", "write")
    site.edit_files({})
    moving.copy("orders", "--acls")
    acl(source, "delete", "revoked")
    moving.promote()
    assert users(site) == {"stays"}


def test_a_cleanup_at_the_source_locks_out_no_moved_client(source, site, moving):
    def of_group(action):
        for user in ("moved", "other"):
            succeeded(source.command("acls", action, "--principal", user, "--group", "billing", "--operation", "read"))

    for topic in ("orders", "payments"):
        fill(source, topic)
    acl(source, "add", "moved")
    of_group("add")
    acl(site, "add", "old", "--deny", "--operation", "write")
    assert "a denial here stays" in str(moving.report("plan", "--topics", "orders", "--acls")["notes"])
    moving.copy("orders|payments", "--acls")
    moving.promote("--topics", "orders")
    of_group("delete")
    eventually(lambda: users(site) == {"old", "moved"}, "the revocation")
    assert "billing" in succeeded(site.command("acls", "list"))
    # The last topic ends the import, which removes its credentials.
    assert moving.report("status")["source"]
    moving.promote("--topics", "payments")
    assert moving.report("status", code=None)["source"] is None


def test_no_revocation_opens_a_topic_to_all(operate, relay, source):
    site = operate(1, AUTHORIZER | {"allow.everyone.if.no.acl.found": "true"}).start()
    fill(source, "orders")
    acl(source, "add", "last")
    moving = Import(site, relay.address)
    moving.copy("orders", "--acls")
    acl(source, "delete", "last")
    assert "would be open to all" in str(moving.promote()["notes"])
    assert users(site) == {"last"}


# A standby


def test_idle_partitions_cost_no_bytes_and_a_dead_link_shows(relay, source, site, moving):
    def count(call):
        if call.api == "Fetch":
            sizes.append(call.size)

    def refuse(_):
        raise OSError

    assert wire.create_topic(source.bootstrap, "wide", 100, {})[0] == 0
    moving.copy("wide")
    sizes, relay.change = [], count
    written = source.write("wide", numbered("busy"))
    eventually(lambda: site.read("wide") == written and len(sizes) > 5, "some fetches")
    assert max(sizes[1:]) < 200
    assert Api(site.nodes[1].http)("health")["import"]["topics"] == 1
    eventually(lambda: site.cluster.metric(LAG) == 0, "no lag")
    relay.change, began = refuse, time.monotonic()
    eventually(lambda: site.cluster.metric(LAG) >= 3, "the lag")
    assert site.cluster.metric(LAG) <= time.monotonic() - began + 2
    eventually(lambda: Api(site.nodes[1].http)("health")["import"]["lag_ms"] >= 3000, "the console")
    site.edit_files({})
    eventually(lambda: site.cluster.metric(LAG) > time.monotonic() - began - 1.5, "the lag after a restart")
    relay.change = lambda _: None
    eventually(lambda: site.cluster.metric(LAG) == 0, "the end of the lag")


def test_the_standby_page_fails_over_and_goes_back(operate, tmp_path):
    east, west = operate(1, AUTHORIZER).start(), operate(1, AUTHORIZER).start()
    addresses = {"east:9092": east.bootstrap, "west:9092": west.bootstrap}

    def follow(heading):
        run_commands(commands_of("reference/standby.md", heading, addresses), tmp_path)

    def begin(side, label):
        """The first producer of each cluster gets the same id."""
        producer = transactional(side, "shop")
        producer.begin_transaction()
        send(producer, "orders", label)
        return producer

    east.create("orders")
    begin(east, "first").commit_transaction(LIMIT_S)
    commit(east, "billing", "orders", 3)
    follow("Set up")
    torn = begin(east, "torn")
    eventually(lambda: bounds(west, "orders")[2] == 11, "the open transaction")
    east.empty()
    torn.purge()
    follow("Fail over")
    assert committed(west, "billing", "orders") == 3
    begin(west, "second").commit_transaction(LIMIT_S)

    east = operate(1, AUTHORIZER).start()
    addresses["east:9092"] = east.bootstrap
    follow("Go back")
    assert_same(west, east, "orders")
    assert [row.value for row in read(east, "orders")] == [b"first"] * 5 + [b"second"] * 5
    assert committed(east, "billing", "orders") == 3
    request = {"Topics": [{"Name": "orders", "PartitionIndexes": [0]}]}
    assert len(east.call("DescribeProducers", 0, request)["Topics"][0]["Partitions"][0]["ActiveProducers"]) == 2
