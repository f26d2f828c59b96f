"""A copy of a cluster's directories leaves the live cluster alone (H-6)."""

import signal
import subprocess

import pytest

from operated import EXPECTED_AFTER_LOST_LOGS, LIMIT_S, numbered, succeeded

pytestmark = pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)


def copy_node(original, operate):
    """Returns a cluster on the same bucket whose first node has a copy of the original's directories."""
    node = original.nodes[1]
    settings = {"strandline.store.url": node.settings["strandline.store.url"], "strandline.cluster.secret": "the drill"}
    drill = operate(len(original.nodes), settings)
    node.freeze()
    subprocess.run(["cp", "-a", original.disk(1), drill.disk(1)], check=True)
    node.process.send_signal(signal.SIGCONT)
    return drill


def assert_unharmed(site, history):
    history.update(site.write("orders", numbered("later")))
    site.await_cold("orders")
    site.cut()
    assert site.read("orders") == history


def test_metadata_recover_refuses_while_the_cluster_lives(operate):
    site = operate().start()
    history = site.history("orders")
    site.cut()
    done = copy_node(site, operate).command_on(1, "metadata", "recover")
    assert done.returncode == 1
    assert "alive" in done.stderr
    assert_unharmed(site, history)


@pytest.mark.expected_lines("live-twin")
def test_a_copied_node_exits_while_its_original_lives(operate):
    site = operate(1).start()
    history = site.history("orders")
    site.cut()
    drill = copy_node(site, operate)
    drill.nodes[1].refuses(LIMIT_S)
    assert_unharmed(site, history)
    site.stop(1)
    assert "live-twin" in drill.nodes[1].refuses(LIMIT_S)[1]
    [marker] = drill.disk(1).rglob("live-twin")
    marker.unlink()
    assert drill.start().read("orders") == history


@pytest.mark.parametrize("size", [1, 3])
def test_a_copy_takes_over_from_a_dead_cluster(operate, size):
    site = operate(size).start()
    history = site.history("orders")
    site.cut()
    drill = copy_node(site, operate)
    site.kill()
    if size > 1:
        succeeded(drill.command_on(1, "metadata", "recover"))
    drill.start().await_whole()
    assert_unharmed(drill, history)
