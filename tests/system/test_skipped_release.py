"""A running cluster below the floor of the metadata level, in which one node gets this version."""

import pytest

import wire
from client_commands import Commands
from histories.workload import Workload
from operated import SHORT_WAITS, eventually, numbered
from releases import last_release, release, restart_with

pytestmark = [
    pytest.mark.long(reason="it builds two releases; test_floor.py has the stopped clusters"),
    pytest.mark.timeout(3600),
    pytest.mark.expected_lines("this node waits"),
]

RAISE = "features upgrade strandline.metadata.version=4"


@pytest.fixture
def site(operate):
    site = operate(3, dict.fromkeys(SHORT_WAITS) | {"offsets.topic.num.partitions": 3, "transaction.state.log.num.partitions": 3})
    for node in site.nodes.values():
        node.program = release("0.5.0")
    return site.start()


@pytest.fixture
def workload(site):
    running = Workload(site.cluster, with_java=True)
    yield running
    running.stop()


def start_waiting(site, number):
    """Returns the line in which the node explains its wait."""
    node = site.nodes[number]
    node.program = None
    node.spawn()
    line = eventually(lambda: node.logged("this node waits"), "the reason for the wait")[-1]
    status, text = node.get("/readyz")
    assert status == 503
    assert RAISE in text
    return line


def files(folder):
    return {path: (path.stat().st_size, path.stat().st_mtime_ns) for path in folder.rglob("*") if path.is_file()}


def controller(site, *numbers):
    return eventually(
        lambda: [each for each in numbers if site.nodes[each].metric("strandline_active_controller")], "a controller"
    )[0]


def test_a_rolling_upgrade_that_skips_a_release_stops_at_its_first_node(site, workload):
    first, *others = site.nodes
    site.create("alone", replicas=[first])
    written = site.write("alone", numbered("key"))
    workload.await_progress()
    site.stop(first)
    logs = files(site.disk(first, "log"))

    assert "brokers 2, 3 do not support" in start_waiting(site, first)
    workload.await_progress()
    commands = Commands(site.nodes[first].bootstrap)
    assert b"strandline.metadata.version" in commands.run("features list")
    assert "supports levels 0 to 3" in commands.error(RAISE)
    # The waiting node votes, and the leadership passes it by.
    for _ in range(2):
        leader = controller(site, *others)
        site.stop(leader)
        site.start(leader)
        workload.await_progress()
    assert not site.nodes[first].logged("raised strandline.metadata.version")

    site.stop(first)
    assert files(site.disk(first, "log")) == logs
    site.nodes[first].program = release("0.5.0")
    site.start(first).cluster.await_in_sync()
    wire.elect_preferred_leaders(site.nodes[first].bootstrap)
    workload.await_progress()
    workload.verify(0)
    assert site.read("alone") == written
    assert site.cluster.logged("may lack records") == []


def test_a_node_waits_in_a_cluster_of_the_last_release_until_the_level_is_raised(site, workload):
    for number in site.nodes:
        restart_with(site.cluster, number, last_release())
    site.stop(1)
    assert RAISE in start_waiting(site, 1)
    workload.await_progress()
    Commands(site.nodes[1].bootstrap).run(RAISE)
    eventually(site.nodes[1].ready, "the start")
    site.cluster.await_in_sync()
    for number in (2, 3):
        restart_with(site.cluster, number, None)
        workload.await_progress()
    workload.verify(0)
    assert site.cluster.logged("may lack records") == []
