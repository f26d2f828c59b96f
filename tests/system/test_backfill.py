"""Records that arrive past their retention stay for the undo window, and the operator hears of them (H-16)."""

import json
import os
import time

import pytest

import wire
from console_api import Api
from operated import COLD, DAY_MS, LOCAL, eventually, numbered, succeeded

MONTH_MS = 30 * DAY_MS


def test_a_backfill_is_named_and_survives_until_the_retention_is_raised(operate):
    site = operate(1).start()
    api, node = Api(site.nodes[1].http), site.nodes[1]
    site.create("local", LOCAL)
    written = {"local": site.write("local", numbered("local"), MONTH_MS), "cold": site.history("cold", age_ms=MONTH_MS)}

    def warned():
        return [it["topics"] for it in api("health")["findings"] if it["severity"] != "ok"]

    eventually(lambda: warned() == [["cold", "local"]], "the finding")
    assert node.metric("strandline_past_retention_age_seconds", topic="cold") >= MONTH_MS // 1000
    assert "topic cold receives records" in succeeded(site.command("cluster", "--check"))
    for topic in written:
        site.alter(topic, {"retention.ms": 3 * MONTH_MS})
    eventually(lambda: not warned(), "the end of the finding")
    assert json.loads(succeeded(site.command("cluster", "--json")))["past_retention"] == []
    assert {topic: site.read(topic) for topic in written} == written


def test_a_cluster_without_an_undo_window_expires_a_backfill_at_once_and_names_it(operate):
    site = operate(1).start().without_arrival_grace()
    site.create("orders", COLD)
    site.write("orders", numbered("old"), MONTH_MS)
    eventually(lambda: site.offset("orders", wire.EARLIEST) == 20, "the expiry")
    assert "topic orders receives records" in succeeded(site.command("cluster"))


def test_a_purge_spares_only_the_records_that_arrived_during_its_window(operate):
    site = operate(1).start()
    site.history("orders", {"retention.ms": 3 * MONTH_MS}, MONTH_MS)
    site.alter("orders", {"retention.ms": DAY_MS})
    later = site.write("orders", numbered("later"), MONTH_MS)
    site.await_cold("orders")
    eventually(lambda: site.read("orders") == later, "the earlier records to be hidden")
    site.await_expiry_rounds()
    succeeded(site.command("undelete", "orders", "--purge"))
    site.await_expiry_rounds()
    assert site.read("orders") == later


def test_a_purge_right_after_the_change_ignores_the_grace(operate):
    site = operate(1).start()
    for topic in ("first", "second", "third"):
        site.history(topic, {"retention.ms": 3 * MONTH_MS}, MONTH_MS)
        site.alter(topic, {"retention.ms": DAY_MS})
        succeeded(site.command("undelete", topic, "--purge"))
        eventually(lambda topic=topic: site.offset(topic, wire.EARLIEST) == 20, "the expiry")


@pytest.mark.parametrize("settings", [{}, LOCAL | {"cleanup.policy": "compact,delete"}], ids=["not-uploaded", "local-compacted"])
def test_a_purge_ignores_the_grace_of_records_on_the_disk(operate, settings):
    site = operate(1).start()
    site.create("orders", settings | {"retention.ms": 3 * MONTH_MS})
    site.write("orders", numbered("old"), MONTH_MS)
    site.cut()
    site.alter("orders", {"retention.ms": DAY_MS})
    eventually(lambda: site.command("undelete", "orders", "--purge").returncode == 0, "the purge")
    eventually(lambda: site.offset("orders", wire.EARLIEST) == 20, "the expiry")


def test_a_lowered_retention_without_an_undo_window_keeps_the_grace(operate):
    site = operate(1).start()
    site.create("orders", LOCAL | {"retention.ms": 3 * MONTH_MS})
    written = site.write("orders", numbered("old"), MONTH_MS)
    site.alter("orders", {"retention.ms": DAY_MS})
    eventually(lambda: "orders" not in site.command("undelete").stdout, "the end of the window")
    site.await_expiry_rounds()
    assert site.read("orders") == written


def test_a_size_limit_does_not_end_the_grace(operate):
    site = operate(1).start()
    written = site.history("orders", age_ms=MONTH_MS)
    site.history("control", {"retention.ms": 3 * MONTH_MS}, MONTH_MS)
    site.alter("orders", {"retention.bytes": 1 << 40})
    site.alter("control", {"retention.ms": DAY_MS})
    eventually(lambda: site.offset("control", wire.EARLIEST) == 20, "the records to be hidden")
    assert site.read("orders") == written


def test_a_move_of_the_replica_does_not_renew_the_arrival(operate):
    site = operate(3).start()
    site.create("orders", LOCAL, [1])
    written = site.write("orders", numbered("old"), MONTH_MS)
    site.stop(1)
    arrival_s = time.time() - 20 * 3600
    [first] = site.disk(1, "log").glob("orders-0/*.log")
    os.utime(first, (arrival_s, arrival_s))
    site.start(1).assign("orders", [2])
    [copy] = site.disk(2, "log").glob("orders-0/*.log")
    eventually(lambda: abs(copy.stat().st_mtime - arrival_s) < 60, "the time of the copy")
    assert site.read("orders") == written
    site.alter(None, {"strandline.undo.window.ms": 19 * 3_600_000})
    eventually(lambda: site.offset("orders", wire.EARLIEST) == 20, "the expiry")
