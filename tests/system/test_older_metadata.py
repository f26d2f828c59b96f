"""Older metadata removes no records that later settings have kept (H-1)."""

import pytest

import wire
from operated import COLD, COMPACTED, DAY_MS, LOCAL, eventually, numbered, succeeded
from test_cuts import GOING_BACK, RARE_CUTS, give_up_an_object
from test_undelete import listed, lower_retention

BRIEF, UNLIMITED = {"retention.ms": DAY_MS}, {"retention.ms": -1}
POLICY_OF_UNDONE = {"ResourceType": wire.TOPIC, "ResourceName": "undone", "ConfigurationKeys": ["cleanup.policy"]}
# Each topic's settings in the backup, and their later change.
CHANGES = {
    "raised": (BRIEF, UNLIMITED),
    "compacted": (BRIEF, COMPACTED),
    "tiered": (LOCAL | {"remote.log.delete.on.disable": "true"}, {"remote.storage.enable": "true"} | UNLIMITED),
    "default": ({}, {}),
}


@pytest.fixture
def expected_lines(expected_lines):
    return [*expected_lines, "the metadata is older than", "may lack records", "recovered"]


def write_old_records(site, topic):
    written = site.write(topic, numbered(topic), 3 * DAY_MS)
    site.await_tiered(topic)
    return written


def test_a_backup_keeps_the_records_of_later_settings(operate):
    site = operate(1).start()
    site.alter(None, {"log.retention.ms": DAY_MS})
    written = {"orders": lower_retention(site), "undone": site.history("undone")}
    site.alter("undone", COMPACTED)
    for topic, (first, _) in CHANGES.items():
        site.create(topic, COLD | first)
    site.save(part="metadata")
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
    [result] = site.call("DescribeConfigs", 4, {"Resources": [POLICY_OF_UNDONE]})["Results"]
    assert [it["Value"] for it in result["Configs"]] == ["delete"]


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
    site = operate(3).start()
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
    site = operate(1).start()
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
    site.cut()
    succeeded(site.command("undelete", "orders", "--restore"))
    site.kill()
    # A copy does not wait for the heartbeat to expire.
    site.rebuild("--as-copy")
    site.await_expiry_rounds()
    assert site.read("orders") == written
