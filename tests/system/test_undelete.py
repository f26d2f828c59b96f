"""A topic's deletion or a lowered retention can be undone for a while, and the log tells where records went."""

import json

import pytest

import access
import messages
import wire
from admin_commands import AdminCommands
from broker import free_ports
from operated import COLD, COMPACTED, DAY_MS, INDEXED, LOCAL, WARM, eventually, numbered, succeeded

WINDOW = "strandline.undo.window.ms"


def listed(site):
    return json.loads(succeeded(site.command("undelete", "--json")))


def await_purge(site):
    eventually(lambda: not site.segment_objects() and not site.runs() and not listed(site), "the purge")


@pytest.mark.parametrize("size", [1, 3])
def test_deleted_topics_return_with_their_offsets_and_settings(operate, size):
    site = operate(size).start()
    written = {"cold": site.indexed_history("cold")}
    assert site.delete_records("cold", 5) == set()
    written["cold"] = {offset: record for offset, record in written["cold"].items() if offset >= 5}
    for topic, settings in (("recent", {}), ("table", COMPACTED | LOCAL)):
        site.create(topic, settings)
        written[topic] = site.write(topic, numbered(topic))
    site.cut()
    for topic in written:
        site.delete(topic)
    site.cut()
    site.edit_files({}, 1)
    offsets = {each["topic"]: each["offsets"] for each in listed(site)}
    assert offsets == {topic: [{"start": min(records), "end": max(records) + 1}] for topic, records in written.items()}
    for topic, records in written.items():
        succeeded(site.command("undelete", topic, "--restore"))
        assert site.read(topic) == records
        later = site.write(topic, numbered("later"))
        assert min(later) == max(records) + 1
        site.await_whole()
        assert [site.read(topic, number) for number in site.nodes] == [records | later] * size
        site.check_search(topic, records | later)
    site.await_cold("cold")
    assert listed(site) == []


def test_a_topic_returns_under_another_name_if_its_own_is_in_use(operate):
    site = operate(1).start()
    history = site.indexed_history("orders")
    site.delete("orders")
    site.create("orders", INDEXED)
    current = site.write("orders", numbered("new", 3))
    refused = site.command("undelete", "orders", "--restore")
    assert refused.returncode == 1
    assert "--as" in refused.stderr
    succeeded(site.command("undelete", "orders", "--restore", "--as", "old-orders"))
    assert (site.read("old-orders"), site.read("orders")) == (history, current)
    site.check_search("old-orders", history)
    site.check_search("orders", current)


def test_the_id_chooses_among_deleted_topics_with_one_name(operate):
    site = operate(1).start()
    first = site.history("orders")
    site.delete("orders")
    [entry] = listed(site)
    site.create("orders")
    site.delete("orders")
    assert site.command("undelete", "orders", "--purge").returncode != 0
    succeeded(site.command("undelete", "orders", "--restore", "--id", entry["topic_id"]))
    assert site.read("orders") == first


def test_a_deleted_topic_can_return_after_a_rebuild(operate):
    site = operate(1).start()
    history = site.indexed_history("orders")
    site.delete("orders")
    site.stop(1)
    site.rebuild()
    succeeded(site.command("undelete", "orders", "--restore"))
    assert site.read("orders") == history
    site.check_search("orders", history)


def test_a_purge_removes_the_records_from_the_bucket(operate):
    site = operate(1).start()
    site.indexed_history("orders")
    site.create("table", COMPACTED)
    site.write("table", numbered("table"))
    site.cut()
    for topic in ("orders", "table"):
        site.delete(topic)
        succeeded(site.command("undelete", topic, "--purge"))
    await_purge(site)
    assert site.command("undelete", "orders", "--restore").returncode == 1
    eventually(lambda: not site.objects_with(b"value of "), "the records to leave the catalogue")


@pytest.mark.parametrize("window_ms", [0, 2000])
def test_the_records_go_when_the_window_ends(operate, window_ms):
    site = operate(1).start()
    site.alter(None, {WINDOW: window_ms})
    site.history("orders")
    site.delete("orders")
    await_purge(site)


def lower_retention(site):
    """Returns the records that the lowered retention has removed."""
    history = site.indexed_history("orders", {"retention.ms": 180 * DAY_MS}, age_ms=60 * DAY_MS)
    site.alter("orders", {"retention.ms": 180 * 86_400})
    eventually(lambda: site.read("orders") == {}, "the expiry")
    site.await_line("INFO", "orders-0", "lowered retention")
    return history


@pytest.mark.parametrize("size", [1, 3])
def test_a_lowered_retention_can_be_undone(operate, size):
    site = operate(size).start()
    history = lower_retention(site)
    site.edit_files({}, 1)
    assert site.read("orders") == {}
    assert [(each["topic"], each["cause"]) for each in listed(site)] == [("orders", "lowered_retention")]
    succeeded(site.command("undelete", "orders", "--restore"))
    eventually(lambda: all(site.read("orders", number) == history for number in site.nodes), "the records to return")
    site.edit_files({}, 1)
    assert site.read("orders") == history
    site.check_search("orders", history)


@pytest.mark.parametrize("switch", ["topic", "broker"])
def test_a_lowered_retention_can_be_undone_while_uploads_are_off(operate, switch):
    site = operate(1).start()
    site.create("orders", {**WARM, "retention.ms": 180 * DAY_MS})
    written = site.write("orders", numbered("old"), 60 * DAY_MS) | site.write("orders", numbered("new"))
    site.await_tiered("orders")
    if switch == "topic":
        site.alter("orders", {"remote.log.copy.disable": "true"})
    else:
        site.edit_files({"strandline.remote.storage.enable": "false"})
    site.alter("orders", {"retention.ms": DAY_MS})
    eventually(lambda: site.offset("orders", wire.EARLIEST) > 0, "the expiry")
    site.await_expiry_rounds()
    succeeded(site.command("undelete", "orders", "--restore"))
    assert site.read("orders") == written


def test_a_default_that_is_lowered_while_a_topic_is_deleted_can_be_undone(operate):
    site = operate(1).start()
    written = site.history("orders", age_ms=3 * DAY_MS)
    site.delete("orders")
    site.alter(None, {"log.retention.ms": DAY_MS})
    succeeded(site.command("undelete", "orders", "--restore"))
    eventually(lambda: site.read("orders") == {}, "the expiry")
    succeeded(site.command("undelete", "orders", "--restore"))
    assert site.read("orders") == written


def test_a_lowered_retention_can_be_made_final(operate):
    site = operate(1).start()
    lower_retention(site)
    assert site.segment_objects()
    succeeded(site.command("undelete", "orders", "--purge"))
    await_purge(site)


def test_expiry_and_delete_records_are_not_delayed(operate):
    site = operate(1).start()
    site.history("orders")
    assert site.delete_records("orders", site.offset("orders", wire.LATEST)) == set()
    site.create("backfill", COLD | {"retention.ms": 1})
    site.write("backfill", numbered("backfill"), 90 * DAY_MS)
    site.await_line("INFO", "orders-0", "DeleteRecords")
    site.await_line("INFO", "backfill-0", "retention")
    await_purge(site)


@pytest.fixture
def secured(operate):
    """A node with ACLs, and the address of its listener for alice. Clients of its plain listener are super users."""
    settings = {
        **access.authorizer("ANONYMOUS"),
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.jaas.config": access.jaas(["alice"]),
    }
    site, address = operate(1, settings), f"127.0.0.1:{free_ports(1)[0]}"
    site.nodes[1].settings["listeners"] += f",USERS://{address}"
    return site.start(), address


def test_a_restore_needs_read_and_create_and_a_purge_needs_delete(secured, tmp_path):
    site, address = secured
    login = tmp_path / "alice.properties"
    login.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={access.jaas([], 'alice')}\n")

    def as_alice(*words):
        return AdminCommands(site).run("undelete", *words, "--command-config", login, bootstrap=address)

    history = site.history("orders")
    site.delete("orders")
    assert "orders" not in as_alice().stdout
    restore = ("orders", "--restore", "--as", "copy")
    for acls in (
        ["Read Topic orders", "Create Topic orders"],
        ["Describe Topic orders", "All Topic copy"],
        ["Read Topic orders", "All Topic copy"],
    ):
        access.grant(site.bootstrap, "alice", *acls)
        assert [as_alice(*restore).returncode, as_alice("orders", "--purge").returncode] == [1, 1]
        access.revoke(site.bootstrap, "alice")
    access.grant(site.bootstrap, "alice", "Read Topic orders", "Delete Topic orders", "Create Topic copy")
    succeeded(as_alice(*restore))
    assert site.read("copy") == history
    site.await_line("INFO", "restored", "copy", "User:alice")
    site.delete("copy")
    access.grant(site.bootstrap, "alice", "Delete Topic copy")
    succeeded(as_alice("copy", "--purge"))
    await_purge(site)


def test_the_log_names_the_principal_of_each_change(secured):
    site, address = secured
    access.grant(site.bootstrap, "alice", "All Topic orders")
    config = {"ResourceType": wire.TOPIC, "ResourceName": "orders", "Configs": [{"Name": "retention.ms", "Value": "12345678"}]}
    with access.log_in(address, "alice") as connection:

        def call(api, version, **request):
            assert messages.errors(messages.call(connection, api, version, request)) == set()

        call("CreateTopics", 5, Topics=[{"Name": "orders", "NumPartitions": 1, "ReplicationFactor": 1}])
        call("IncrementalAlterConfigs", 1, Resources=[config])
        site.write("orders", numbered("orders"))
        call("DeleteRecords", 2, Topics=[{"Name": "orders", "Partitions": [{"Offset": 5}]}], TimeoutMs=30_000)
        call("DeleteTopics", 4, TopicNames=["orders"], TimeoutMs=30_000)
    for change in ("created", "12345678", "DeleteRecords", "deleted"):
        site.await_line("INFO", "orders", change, "User:alice")


def test_the_log_sums_up_many_changes(operate):
    site = operate(1).start()
    topics = [{"Name": f"many-{number}", "NumPartitions": 1, "ReplicationFactor": 1} for number in range(300)]
    site.call("CreateTopics", 5, {"Topics": topics})
    site.stop(1)
    site.await_line("INFO", "topics created", "count=")
    assert len(site.cluster.logged("many-", "User:ANONYMOUS")) < len(topics)


def test_a_default_that_is_lowered_while_local_topics_are_deleted(operate):
    site = operate(1, {"log.retention.check.interval.ms": 100}).start()
    topics = {"table": LOCAL | {"cleanup.policy": "compact,delete"}, "plain": LOCAL}
    for topic, settings in topics.items():
        site.create(topic, settings)
        written = site.write(topic, numbered("old"), 3 * DAY_MS)
        site.delete(topic)
    site.alter(None, {"log.retention.ms": DAY_MS})
    site.without_arrival_grace()
    for topic in topics:
        succeeded(site.command("undelete", topic, "--restore"))
    eventually(lambda: not listed(site), "the end of the empty window")
    site.write("plain", numbered("old"), 3 * DAY_MS)
    eventually(lambda: site.read("plain") == {}, "the expiry")
    assert site.read("table") == written
