"""The lag of share groups in the metrics and in the HTTP API."""

import pytest

from console_api import Api
from operated import DAY_MS, eventually
from share_queue import SHORT_SHARE_WAITS, Queue
from share_session import Ack


def series(site, group):
    """Returns the values of a group that reads one partition, by metric."""
    samples = (each for node in site.nodes.values() for each in node.metrics(""))
    return {name: value for name, labels, value in samples if group in (labels.get("group"), labels.get("consumergroup"))}


def test_the_lag_omits_finished_records_until_a_reset(operate):
    site = operate(3, SHORT_SHARE_WAITS).start()
    api, queue = Api(site.nodes[1].http), Queue(site, "jobs").create().subscribe()
    queue.write(4, age_ms=2 * DAY_MS)
    queue.write(6, age_ms=DAY_MS)
    assert "strandline_group_lag_records" not in series(site, "jobs")
    assert [it["offset"] for it in api("group", name="jobs")["partitions"]] == [None]
    site.commit("plain", "jobs", 4)
    for member in "ab":
        queue.group.join(member, "jobs")
    session = queue.session()
    session.take(10)
    assert session.close(Ack(0, 3), Ack(7, 9)) == 0
    queue.await_progress(4, 3)

    eventually(lambda: "strandline_group_lag_seconds" in series(site, "jobs"), "the lag in time")
    assert series(site, "jobs") == {
        "strandline_group_state": 1,
        "strandline_group_members": 2,
        "strandline_group_committed_offset": 4,
        "strandline_group_lag_records": 3,
        "strandline_group_lag_seconds": pytest.approx(DAY_MS / 1000, rel=0.01),
    }
    assert series(site, "plain")["kafka_consumergroup_lag"] == 6
    assert [line for node in site.nodes.values() for line in node.metrics_problems()] == []

    rows = [("jobs", True, 3), ("plain", False, 6)]
    eventually(
        lambda: [(it["name"], it["is_share"], it["lag"]) for it in api("groups", topic="jobs")["groups"]] == rows, "the list"
    )
    for node in site.nodes.values():
        [found] = Api(node.http)("group", name="jobs")["partitions"]
        assert [found[it] for it in ("offset", "end", "lag", "members", "client_id")] == [4, 10, 3, 2, None]
    reset = {"name": "jobs", "offsets": [{"topic": "jobs", "partition": 0, "offset": 2}]}
    assert "active members" in api.refusal("PUT group/offsets", reset)
    for member in "ab":
        queue.group.leave(member)
    api("PUT group/offsets", reset)
    assert api("group", name="jobs")["group"]["lag"] == series(site, "jobs")["strandline_group_lag_records"] == 8
    queue.disconnect()
