"""A quorum in which some nodes run the last release."""

import shutil

import pytest

import wire
from checks import wait_until
from cluster import EXPECTED_AFTER_FAULTS
from flight_topic import FlightTopic
from releases import last_release
from strandline import binary

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

# With this many entries, the voters take a snapshot and purge their logs.
SNAPSHOT_ENTRIES = 5200


@pytest.fixture(scope="module")
def programs():
    return {"old": last_release(), "new": binary()}


def controller(cluster):
    def find():
        return [
            number for number, node in cluster.brokers.items() if node.running and node.metric("strandline_active_controller")
        ]

    return wait_until(find, "a controller", 60)[0]


@pytest.mark.expected_lines(*EXPECTED_AFTER_FAULTS)
@pytest.mark.parametrize(("before", "after"), [("old", "new"), ("new", "old")])
def test_two_versions_elect_replicate_and_send_snapshots(cluster, programs, before, after):
    # The old version forms the cluster, because it may be unable to read a new cluster's feature level.
    for node in cluster.brokers.values():
        node.program = programs["old"]
    for node in cluster.start().brokers.values():
        assert node.terminate(120) == 0
        node.program = programs[before]
    history = FlightTopic(cluster.start(), "history", 3).send(2).make_cold()
    for change in range(SNAPSHOT_ENTRIES):
        history.set("delete.retention.ms", change)

    def restart(number):
        cluster.start(number).await_voters()
        cluster.await_in_sync()
        history.send(0.25)

    for number, node in cluster.brokers.items():
        assert node.terminate(120) == 0
        node.program = programs[after]
        # The first node gets a snapshot from the other version. The others open that version's files.
        if number == 1:
            shutil.rmtree(node.dir / "data")
        restart(number)
        assert list((node.dir / "data/metadata").rglob("*snapshot*"))
        # The two survivors need each other to elect and to commit, whichever node is lost.
        for turn, lost in enumerate([controller(cluster), *cluster.brokers]):
            cluster.kill(lost)
            for index, survivor in enumerate(cluster.live()):
                assert wire.create_topic(survivor.bootstrap, f"topic-{number}-{turn}-{index}", replicas=2)[0] == 0
            restart(lost)

    assert history.replay() == history.acknowledged
    for node in cluster.live():
        assert sum(name.startswith("topic-") for name, _ in wire.partitions(node.bootstrap)) == 3 * 4 * 2


def test_a_failed_upgrade_does_not_make_the_metadata_look_older(operate, programs, tmp_path, expected_lines):
    expected_lines.append(str(tmp_path))
    site = operate(2, {"strandline.recovery.interval.ms": 0}, roles={1: "broker,controller", 2: "broker"})
    for node in site.nodes.values():
        node.program = programs["old"]
    site.start().create("orders")
    site.stop(2)
    node = site.nodes[2]
    url = node.settings["strandline.store.url"]
    node.program, node.settings["strandline.store.url"] = programs["new"], f"file://{tmp_path}"
    node.refuses()
    node.program, node.settings["strandline.store.url"] = programs["old"], url
    site.start(2).stop(2)
    node.program = programs["new"]
    assert not site.start(2).cluster.logged("metadata is older")
