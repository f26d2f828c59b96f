"""Older metadata removes no records that later settings have kept (H-1).

The grace after their arrival would keep these records anyway, so the tests do without it.
"""

import json
import socket

import pytest

import wire
from operated import COLD, COMPACTED, DAY_MS, EXPECTED_AFTER_LOST_LOGS, LOCAL, batch_of, decode, eventually, numbered, succeeded
from test_cuts import GOING_BACK, RARE_CUTS, give_up_an_object
from test_undelete import listed, lower_retention

BRIEF, UNLIMITED = {"retention.ms": DAY_MS}, {"retention.ms": -1}
NO_CUTS = {"strandline.recovery.interval.ms": 0}
# Each topic's settings in the backup, and their later change.
CHANGES = {
    "raised": (BRIEF, UNLIMITED),
    "compacted": (BRIEF, COMPACTED),
    "tiered": (LOCAL | {"remote.log.delete.on.disable": "true"}, {"remote.storage.enable": "true"} | UNLIMITED),
    "default": ({}, {}),
}


@pytest.fixture
def expected_lines(expected_lines):
    return [*expected_lines, "the metadata is older than", "may lack records", "recovered", "object store"]


def write_old_records(site, topic):
    written = site.write(topic, numbered(topic), 3 * DAY_MS)
    site.await_tiered(topic)
    return written


def start_without_store(site, action=lambda: None):
    """Runs the node once with a store that refuses connections."""
    node = site.nodes[1]
    settings = dict(node.settings)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        node.settings["strandline.store.url"] = "s3://strandline/tests"
        node.settings["strandline.store.s3.region"] = "us-east-1"
        node.settings["strandline.store.s3.endpoint"] = f"http://127.0.0.1:{closed.getsockname()[1]}"
        site.start()
        action()
        site.kill()
    node.settings = settings


def forget_a_longer_retention(site, is_deleted=False, has_undo_window=False):
    """Leaves a stopped node with a backup, and returns the records that the backup's retention would delete."""
    site.start().create("orders", COLD | BRIEF)
    if is_deleted:
        site.delete("orders")
    if not has_undo_window:
        site.without_arrival_grace()
    site.save(part="metadata")
    site.start()
    if is_deleted:
        succeeded(site.command("undelete", "orders", "--restore"))
    site.alter("orders", UNLIMITED)
    written = write_old_records(site, "orders")
    site.cut()
    site.put_back(part="metadata")
    return written


def test_a_backup_keeps_the_records_of_later_settings(operate):
    site = operate(1).start()
    site.alter(None, {"log.retention.ms": DAY_MS})
    written = {"orders": lower_retention(site), "undone": site.history("undone")}
    site.alter("undone", COMPACTED)
    for topic, (first, _) in CHANGES.items():
        site.create(topic, COLD | first)
    site.without_arrival_grace().save(part="metadata")
    site.start().alter(None, {"log.retention.ms": -1})
    for topic in written:
        succeeded(site.command("undelete", topic, "--restore"))
    for topic, (_, later) in CHANGES.items():
        site.alter(topic, later)
        written[topic] = write_old_records(site, topic)
    site.cut()
    site.put_back(part="metadata")
    site.start().await_expiry_rounds()
    assert {topic: site.read(topic) for topic in written} == written
    assert "orders" not in [entry["topic"] for entry in listed(site)]
    assert settings_of(site, "undone", ["cleanup.policy"]) == {"cleanup.policy": "delete"}


def settings_of(site, topic, names):
    resource = {"ResourceType": wire.TOPIC, "ResourceName": topic, "ConfigurationKeys": list(names)}
    return {it["Name"]: it["Value"] for it in site.call("DescribeConfigs", 4, {"Resources": [resource]})["Results"][0]["Configs"]}


def test_a_backup_takes_each_later_setting_that_keeps_more(operate):
    week = str(7 * DAY_MS)
    changes = {
        "lag": (COMPACTED | {"max.compaction.lag.ms": DAY_MS}, {"min.compaction.lag.ms": week, "max.compaction.lag.ms": week}),
        "table": ({"strandline.table.retention.ms": DAY_MS}, {"strandline.table.retention.ms": "-1"}),
        "snapshots": ({}, {"strandline.table.iceberg.snapshot.retention.ms": week}),
        "local": (LOCAL | COMPACTED, {"cleanup.policy": "delete"}),
        "entered": (LOCAL | COMPACTED, {"remote.storage.enable": "true"}),
        "outage": ({"strandline.tier.outage.policy": "drop"}, {"strandline.tier.outage.policy": "refuse"}),
    }
    site = operate(1).start()
    for topic, (first, _) in changes.items():
        site.create(topic, first)
    site.create("default", {"cleanup.policy": "compact"})
    site.save(part="metadata")
    site.start().alter(None, {"log.cleaner.delete.retention.ms": week})
    for topic, (_, later) in changes.items():
        site.alter(topic, later)
    site.cut()
    site.put_back(part="metadata")
    site.start()
    expected = {topic: later for topic, (_, later) in changes.items()} | {"default": {"delete.retention.ms": week}}
    assert {topic: settings_of(site, topic, later) for topic, later in expected.items()} == expected


def test_without_cuts_a_backup_opens_an_undo_window(operate):
    site = operate(1, NO_CUTS).start()
    site.create("orders", COLD | BRIEF)
    site.save(part="metadata")
    site.start().alter("orders", UNLIMITED)
    written = write_old_records(site, "orders")
    assert listed(site) == []
    site.put_back(part="metadata")
    site.start()
    eventually(lambda: listed(site), "the undo window")
    site.without_arrival_grace().await_expiry_rounds()
    succeeded(site.command("undelete", "orders", "--restore"))
    eventually(lambda: site.read("orders") == written, "the records")


def test_a_restart_keeps_a_retention_that_was_lowered_after_the_last_cut(operate):
    site = operate(1, RARE_CUTS).start()
    site.history("orders", UNLIMITED, 3 * DAY_MS)
    site.cut()
    site.alter("orders", BRIEF)
    site.kill()
    site.start()
    eventually(lambda: site.read("orders") == {}, "the expiry")


@pytest.mark.long
def test_a_recovered_quorum_keeps_a_retention_that_its_voter_has_missed(operate):
    site = operate(3).start().without_arrival_grace()
    site.create("orders", COLD | BRIEF)
    site.stop(3)
    site.alter("orders", UNLIMITED)
    written = write_old_records(site, "orders")
    site.cut()
    site.empty(1, 2, part="metadata")
    succeeded(site.command_on(3, "metadata", "recover"))
    site.start(3).start(1, 2).await_whole()
    site.await_expiry_rounds(site.partitions()["orders"].leader)
    assert site.read("orders") == written


@GOING_BACK
def test_a_kept_cut_brings_back_no_shorter_retention(operate):
    site = operate(1).start().without_arrival_grace()
    site.create("orders", COLD | BRIEF)
    site.stop(1)
    _, number = give_up_an_object(site)
    site.alter("orders", UNLIMITED)
    written = write_old_records(site, "orders")
    site.stop(1)
    site.rebuild("--cut", number)
    site.await_expiry_rounds()
    assert site.read("orders") == written


def test_a_rebuild_right_after_an_undo_has_the_restored_retention(operate):
    site = operate(1, RARE_CUTS).start()
    written = lower_retention(site)
    site.without_arrival_grace().cut()
    succeeded(site.command("undelete", "orders", "--restore"))
    site.kill()
    # A copy does not wait for the heartbeat to expire.
    site.rebuild("--as-copy")
    site.await_expiry_rounds()
    assert site.read("orders") == written


@pytest.mark.long
def test_a_backup_is_corrected_after_starts_without_the_store(operate):
    site = operate(1)
    written = forget_a_longer_retention(site)
    for _ in range(2):
        start_without_store(site)
    site.start().await_expiry_rounds()
    assert site.read("orders") == written


@pytest.mark.long
def test_a_retention_that_was_lowered_without_the_store_stays(operate):
    site = operate(1, {"strandline.undo.window.ms": 0}).start()
    site.history("orders", UNLIMITED, 3 * DAY_MS)
    site.stop(1)
    start_without_store(site, lambda: site.alter("orders", BRIEF))
    site.start()
    eventually(lambda: site.read("orders") == {}, "the expiry")


def test_a_topic_that_is_deleted_in_the_backup_returns_with_its_later_retention(operate):
    site = operate(1)
    written = forget_a_longer_retention(site, is_deleted=True)
    succeeded(site.start().command("undelete", "orders", "--restore"))
    site.await_expiry_rounds()
    assert site.read("orders") == written


@pytest.mark.parametrize("is_lost", [False, True])
def test_a_backup_needs_the_secret_of_the_newest_cut(operate, expected_lines, is_lost):
    expected_lines.append("cannot decrypt")
    first, second = ({"strandline.recovery.secret": letter * 32} for letter in "ab")
    site = operate(1, first)
    written, node = forget_a_longer_retention(site), site.nodes[1]
    node.settings.update(second)
    assert "cannot decrypt" in node.refuses()[1]
    if is_lost:
        consent = site.disk(1, "metadata") / "accept-older-settings"
        consent.touch()
        site.start()
        assert not consent.exists()
    else:
        node.settings.update(first)
        site.start().edit_files(second)
        site.await_expiry_rounds()
        assert site.read("orders") == written


@pytest.mark.long
def test_a_recovered_quorum_keeps_a_compaction_that_began_after_the_last_cut(operate):
    site = operate(3, RARE_CUTS).start()
    site.create("orders", COLD | BRIEF)
    site.write("orders", numbered("first"))
    site.await_tiered("orders")
    site.cut()
    site.alter("orders", COMPACTED)
    # The exporter stops last, because a new one would take a cut.
    for number in (3, 2, 1):
        site.stop(number)
    succeeded(site.command_on(1, "metadata", "recover"))
    site.start(1).start(2, 3).await_whole()
    assert settings_of(site, "orders", ["cleanup.policy"]) == {"cleanup.policy": "compact"}


@pytest.mark.long
def test_two_recovered_voters_form_one_quorum(operate):
    site = operate(3).start()
    written = site.history("orders")
    # A silent voter makes each poll last, so the two polls overlap.
    site.nodes[3].freeze()
    site.kill(1, 2)
    for number in (1, 2):
        succeeded(site.command_on(number, "metadata", "recover"))
    site.spawn(1, 2)
    # Either one is early enough to lead the other, or both wait.
    line = eventually(lambda: site.cluster.logged("recovered both") or site.cluster.logged("its log aside"), "a decision")[0]
    site.kill(3)
    if "recovered both" in line:
        site.kill(2)
        eventually(site.cluster_id, "the other voter")
        site.start(2)
    site.start(3).await_whole()
    assert site.read("orders") == written


def test_a_backup_keeps_the_cut_of_a_later_topic_with_a_known_name(operate, expected_lines):
    expected_lines += ["that cut is kept", "metadata does not know"]
    site = operate(1).start()
    site.create("orders")
    site.save()
    site.start().delete("orders")
    site.create("orders")
    written = site.write("orders", numbered("later"))
    site.cut()
    site.put_back()
    site.start().cut()
    [kept] = json.loads(succeeded(site.command("cut", "--list", "--json")))
    site.rebuild("--as-copy", "--cut", kept["number"])
    assert site.read("orders") == written


@pytest.mark.parametrize("how", ["backup", "stopped", "deleted", "no cuts", pytest.param("quorum", marks=pytest.mark.long)])
def test_later_partitions_return_with_their_records(operate, expected_lines, how):
    expected_lines += [*EXPECTED_AFTER_LOST_LOGS, "set aside"]
    site = operate(3 if how == "quorum" else 1, NO_CUTS if how == "no cuts" else {}).start()

    def ask(request, *arguments):
        with wire.Connection(site.nodes[wire.partitions(site.bootstrap)["orders", 1].leader].bootstrap) as connection:
            response = request(connection, "orders", *arguments)
        assert not response[0]
        return response

    def grow_and_write(records):
        if how == "deleted":
            succeeded(site.command("undelete", "orders", "--restore"))
        topic = {"Name": "orders", "Count": 2, "Assignments": None}
        site.call("CreatePartitions", 2, {"Topics": [topic], "TimeoutMs": 10_000})
        return eventually(lambda: ask(wire.produce, 1, batch_of(records)), "a write")[1]

    site.create("orders", COLD)
    if how == "deleted":
        site.delete("orders")
    if how in ("stopped", "quorum"):
        site.stop(max(site.nodes))
    if how != "quorum":
        site.save(part="metadata")
        site.start()
    grow_and_write(numbered("first"))
    eventually(lambda: site.cluster.metric("strandline_tiered_bytes"), "the upload")
    if how != "no cuts":
        site.cut()
    if how == "quorum":
        site.empty(1, 2, part="metadata")
        succeeded(site.command_on(3, "metadata", "recover"))
        site.start(3).start(1, 2)
    else:
        site.put_back(part="metadata")
        site.start()
    assert grow_and_write(numbered("second")) == len(numbered("first"))
    site.await_whole()
    fetched = eventually(lambda: ask(wire.fetch, 0, 1)[2], "a read")
    assert dict(decode(fetched))[0] == numbered("first")[0]


@pytest.mark.long
def test_a_later_partition_returns_on_its_own_broker(operate, expected_lines):
    expected_lines += EXPECTED_AFTER_LOST_LOGS
    site = operate(3).start()

    def write():
        with wire.Connection(site.nodes[2].bootstrap) as connection:
            response = wire.produce(connection, "orders", 1, batch_of(numbered("later")))
        return not response[0] and response

    site.create("orders", LOCAL, [1])
    site.stop(3)
    topic = {"Name": "orders", "Count": 2, "Assignments": [{"BrokerIds": [2]}]}
    site.call("CreatePartitions", 2, {"Topics": [topic], "TimeoutMs": 10_000})
    site.command("cut")
    eventually(write, "a write")
    site.empty(1, 2, part="metadata")
    succeeded(site.command_on(3, "metadata", "recover"))
    site.start(3).start(1, 2).await_whole()
    assert eventually(write, "a write")[1] == len(numbered("later"))


@pytest.mark.parametrize(
    "how",
    [
        pytest.param("rebuild", marks=pytest.mark.long(reason="rare: the loss of all disks, and nodes that return late")),
        pytest.param("recover", marks=pytest.mark.long),
    ],
)
def test_a_late_node_reverses_no_change_after_a_recovery(operate, expected_lines, how):
    expected_lines += [*EXPECTED_AFTER_LOST_LOGS, "not enough replicas"]
    site = operate(3).start()
    site.create("orders", UNLIMITED)
    if how == "recover":  # the recovered voter misses a run of node 2
        site.stop(1)
        site.kill(2)
        site.start(2)
    eventually(lambda: site.command("cut").returncode == 0, "a cut")
    site.kill()
    for node in site.nodes.values():
        node.settings.update(RARE_CUTS)
    if how == "rebuild":
        site.empty()
        succeeded(site.command_on(1, "rebuild", "--from", site.nodes[1].settings["strandline.store.url"]))
    else:
        site.empty(2, 3, part="metadata")
        succeeded(site.command_on(1, "metadata", "recover"))
    site.start(1).alter("orders", BRIEF)
    succeeded(site.command("undelete", "orders", "--purge"))
    site.start(2, 3)
    assert settings_of(site, "orders", BRIEF) == {"retention.ms": str(DAY_MS)}


def test_a_backup_keeps_its_records_after_an_interrupted_rebuild(operate):
    site = operate(1)
    written, bucket = forget_a_longer_retention(site, has_undo_window=True), site.cluster.bucket
    site.save()
    site.empty()
    before = {it: it.read_bytes() for it in bucket.rglob("*") if it.is_file()}
    succeeded(site.command_on(1, "rebuild", "--from", site.nodes[1].settings["strandline.store.url"]))
    # Only the rebuild's first write stays, which is its cut.
    for path in [it for it in bucket.rglob("*") if it.is_file() and it not in before]:
        if "cut" not in str(path.relative_to(bucket)):
            path.unlink()
    for path, content in before.items():
        path.write_bytes(content)
    site.put_back()
    site.start()
    eventually(lambda: listed(site), "the undo window")
    site.without_arrival_grace().await_expiry_rounds()
    succeeded(site.command("undelete", "orders", "--restore"))
    eventually(lambda: site.read("orders") == written, "the held records")
