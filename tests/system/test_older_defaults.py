"""A cluster that 0.3.3 has created gets today's defaults, but none that moves its data or opens access (U-1)."""

import re

import pytest

from cluster import EXPECTED_AFTER_FAULTS
from operated import COMPACTED, EXPECTED_AFTER_LOST_LOGS, eventually, numbered, succeeded
from releases import last_release, release
from strandline import binary
from test_older_metadata import settings_of
from test_undelete import listed

pytestmark = [
    pytest.mark.long(reason="needs the binaries of two releases; test_samples.py covers a stopped cluster"),
    pytest.mark.timeout(3600),
]

VOTER, OBSERVER = 1, 4
VARIABLE = "KAFKA_LOG_RETENTION_MS"
AT_LEVEL_4 = {"Feature": "strandline.metadata.version", "MaxVersionLevel": 4, "UpgradeType": 1}
AT_LEVEL_5 = AT_LEVEL_4 | {"MaxVersionLevel": 5}


@pytest.fixture
def expected_lines(expected_lines):
    return [*expected_lines, *EXPECTED_AFTER_FAULTS, *EXPECTED_AFTER_LOST_LOGS, "has stopped", "rebuilding the cluster"]


def try_raise(site, update):
    """Asks the last node, which is a broker. Returns the reason of a refusal."""
    response = site.call(
        "UpdateFeatures", 2, {"timeoutMs": 30_000, "FeatureUpdates": [update]}, site.nodes[max(site.nodes)].bootstrap
    )
    return response["ErrorMessage"] if response["ErrorCode"] else None


def run_with(site, program, *numbers):
    for number in numbers or site.nodes:
        site.nodes[number].program = program
        site.edit_files({}, number)


def upgraded_to_last_release(site):
    """Leaves the three retired features at level 0."""
    for node in site.nodes.values():
        node.program = release("0.3.3")
    site.start().create("changelog", COMPACTED)
    run_with(site, last_release())
    assert try_raise(site, AT_LEVEL_4) is None
    return site


def refusal(node, variables=None, settings=None):
    """Starts a stopped node with these additions, and removes them again."""
    own_variables, own_settings = node.env, node.settings
    node.env, node.settings = own_variables | (variables or {}), own_settings | (settings or {})
    code, output = node.refuses(120)
    node.env, node.settings = own_variables, own_settings
    node.log_path.write_text("")
    assert code == 2, output
    return output


def markers(site):
    return [number for number in site.nodes if site.disk(number, "metadata/kafka-settings").exists()]


def assert_as_before(site, written):
    assert site.read("cold") == written
    assert settings_of(site, "changelog", ["remote.storage.enable"]) == {"remote.storage.enable": "false"}
    assert {node.get("/")[0] for node in site.nodes.values()} == {404}


def test_a_cluster_rolls_forward_and_back_and_keeps_what_was_closed(operate):
    site = upgraded_to_last_release(operate(4, roles={**dict.fromkeys((1, 2, 3), "broker,controller"), OBSERVER: "broker"}))
    written = site.history("cold")
    for number in (VOTER, OBSERVER):
        node = site.nodes[number]
        site.stop(number)
        node.program = binary()
        assert VARIABLE in refusal(node, {VARIABLE: "1"})
        site.empty(number)
        assert VARIABLE in refusal(node, {VARIABLE: "1"})
        # With this variable, the node would never meet its cluster.
        assert "KAFKA_CLUSTER_ID" in refusal(node, {"KAFKA_CLUSTER_ID": "another"})
        moved = {"strandline.data.dir": None, "log.dirs": site.disk(number, "log")}
        assert "the data directory would move" in refusal(node, settings=moved)
        site.start(number).cluster.await_voters()
        site.await_whole()
    assert_as_before(site, written)
    assert not re.search("(console|defaults|settings).version", succeeded(site.command("features", "list")))
    run_with(site, binary(), 2, 3)
    site.create("deleted")
    site.write("deleted", numbered("deleted"))
    site.delete("deleted")
    assert markers(site) == []

    # An empty node of the last release learns its reading of the settings from the others.
    site.empty(OBSERVER)
    site.nodes[OBSERVER].program = last_release()
    site.start(OBSERVER).await_whole()
    run_with(site, last_release(), 1, 2, 3)
    assert_as_before(site, written)
    assert markers(site) == []

    run_with(site, binary())
    assert [entry["topic"] for entry in listed(site)] == ["deleted"]
    succeeded(site.command("features", "upgrade", "--all"))
    eventually(lambda: markers(site) == list(site.nodes), "the markers")
    site.empty(VOTER)
    site.nodes[VOTER].env |= {"KAFKA_NUM_PARTITIONS": "2"}
    site.start(VOTER).await_whole()
    assert_as_before(site, written)


def test_a_lost_cluster_returns_only_with_the_settings_that_it_had(operate):
    site = upgraded_to_last_release(operate(1))
    node, written, cluster_id = site.nodes[1], site.history("cold"), site.cluster_id()
    site.cut()
    site.empty()
    node.program = binary()
    node.settings["strandline.instance.disks.enable"] = "true"
    assert "KAFKA_CLUSTER_ID" in refusal(node, {"KAFKA_CLUSTER_ID": "another"})
    moved = {"strandline.data.dir": None, "log.dirs": site.disk(1, "log")}
    assert "the data directory would move" in refusal(node, settings=moved)
    assert site.start().cluster_id() == cluster_id
    assert_as_before(site, written)
    assert markers(site) == []


def test_a_controller_of_the_last_release_prevents_level_5(operate):
    site = operate(2, roles={1: "controller", 2: "broker"})
    for node in site.nodes.values():
        node.program = last_release()
    site.start().stop(2)
    site.nodes[2].program = binary()
    site.start(2)
    assert "controller 1 does not support level 5" in try_raise(site, AT_LEVEL_5)
    site.stop(1)
    site.nodes[1].program = binary()
    site.start(1)
    eventually(lambda: try_raise(site, AT_LEVEL_5) is None, "level 5")
