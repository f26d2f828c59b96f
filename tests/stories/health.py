"""Tests /readyz and /may-stop in a cluster, and a rolling restart that relies on them."""

import contextlib
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import kill_loop  # noqa: E402
import wire  # noqa: E402
from broker import free_ports  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster, Node  # noqa: E402
from reassignment import create  # noqa: E402
from replica_repairs import large  # noqa: E402
from replicas import produce  # noqa: E402

# At this rate, a throttled replica needs hours for the records that it has missed.
SETTINGS = {"replica.fetch.max.bytes": "250000", "follower.replication.throttled.rate": "100"}
THROTTLED = "follower.replication.throttled.replicas"
READY, YES = (200, "ready\n"), (200, "yes\n")


def await_response(node, path, expected):
    wait_until(lambda: equal(node.get(path), expected, path) or True, f"{path} of node {node.settings['node.id']}", 60)


def await_ready(cluster):
    for node in cluster.live():
        await_response(node, "/readyz", READY)


def in_sync(cluster, topic):
    return sorted(wire.partitions(cluster.brokers[1].bootstrap)[topic, 0].isr)


def without_quorum(cluster):
    first = cluster.brokers[1]
    first.spawn()
    await_response(first, "/readyz", (503, "starting\nopening the metadata and joining its quorum\n"))
    equal([first.get(path)[0] for path in ("/livez", "/may-stop", "/may-stop?wait=soon")], [200, 503, 400], "statuses")
    equal(first.metric("strandline_ready"), 0, "strandline_ready")
    cluster.start(2, 3)
    await_ready(cluster)


def lagging_replica(cluster):
    create(cluster, "slow", [1, 2, 3])
    equal(wire.set_topic_config(cluster.brokers[1].bootstrap, "slow", THROTTLED, "*"), 0, "error code")
    equal(cluster.brokers[3].terminate(), 0, "exit code")
    produce(cluster, "slow", 10, large)
    await_response(cluster.brokers[1], "/may-stop", (503, "no\nthe metadata quorum would lose its majority, waiting for node 3\n"
                                                          "too few replicas would stay in sync, waiting for node 3: 1 partition (slow-0)\n"))
    cluster.start(3)
    await_response(cluster.brokers[3], "/readyz", (503, "catching up\nnot in sync with broker 1: 1 partition (slow-0)\n"))
    equal([cluster.brokers[node].get("/readyz") for node in (1, 2)], [READY, READY], "the other nodes")


def short_isr(cluster):
    """Node 2 has a login, so it does not name the partition."""
    refusal = (503, "no\ntoo few replicas would stay in sync, waiting for node 3: 1 partition\n")
    await_response(cluster.brokers[2], "/may-stop", refusal)
    await_response(cluster.brokers[3], "/may-stop", YES)
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(cluster.brokers[2].get, "/may-stop?wait=50")
        equal(cluster.brokers[2].get("/may-stop?wait=1"), refusal, "the response after the wait")
        equal(wire.set_topic_config(cluster.brokers[1].bootstrap, "slow", THROTTLED, ""), 0, "error code")
        equal(waiting.result(), YES, "the response once node 3 is in sync")
    await_ready(cluster)
    wait_until(lambda: in_sync(cluster, "slow") == [1, 2, 3], "node 1 to report the full ISR", 5)


def delayed_stop(cluster):
    """Node 1 has strandline.stop.max.wait.ms."""
    first = cluster.brokers[1]
    for end_wait in (lambda: cluster.start(3), lambda: first.process.send_signal(signal.SIGTERM)):
        equal(cluster.brokers[3].terminate(), 0, "exit code")
        first.process.send_signal(signal.SIGTERM)
        wait_until(lambda: first.get("/readyz")[1].startswith("stopping\nthe metadata quorum would lose its majority"), "node 1 to wait")
        produce(cluster, "slow", 1, large)
        equal(first.logged("stopping although"), [], "warnings")
        end_wait()
        equal(first.process.wait(60), 0, "exit code")
        cluster.start(*(number for number, node in cluster.brokers.items() if not node.running))
        await_ready(cluster)
    equal(len(first.logged("stopping although", "waiting for node 3")), 1, "warnings after the second signal")


def roll(cluster):
    create(cluster, kill_loop.TOPIC, [1, 2, 3], [2, 3, 1], [3, 1, 2])
    writer = kill_loop.Writer(cluster)
    writer.start()
    for number, node in cluster.brokers.items():
        count = len(writer.acknowledged)
        wait_until(lambda: len(writer.acknowledged) > count + 500, "records to be acknowledged")
        equal(node.get("/may-stop?wait=50"), YES, f"/may-stop of node {number}")
        equal(node.terminate(), 0, "exit code")
        cluster.start(number)
        await_response(node, "/readyz", READY)
        equal([name for name, each in wire.partitions(node.bootstrap).items() if number not in each.isr], [], "replicas out of sync")
    writer.finish()
    kill_loop.verify(cluster, writer)


def reassignment(cluster):
    create(cluster, "moving", [1])
    produce(cluster, "moving", 10, large)
    equal(wire.set_topic_config(cluster.brokers[1].bootstrap, "moving", THROTTLED, "*"), 0, "error code")
    equal(wire.reassign(cluster.brokers[1].bootstrap, "moving", 0, [1, 2]), 0, "error code")
    cluster.brokers[2].restart()
    await_ready(cluster)
    equal(in_sync(cluster, "moving"), [1], "the ISR")


def cold_start(cluster):
    """Node 2 is out of sync in "lonely", whose only in-sync replica is on node 1. That node stays down."""
    create(cluster, "lonely", [1, 2], min_insync_replicas="1")
    equal(cluster.brokers[2].terminate(), 0, "exit code")
    wait_until(lambda: in_sync(cluster, "lonely") == [1], "node 2 to leave the ISR")
    for number in cluster.brokers:
        cluster.kill(number)
    cluster.start(2, 3)
    await_ready(cluster)
    wait_until(lambda: cluster.brokers[2].metric("strandline_offline_partitions") == 2, "both partitions of node 1 to be offline")


def stays_ready(cluster):
    cluster.kill(3)
    survivor = cluster.brokers[2]
    wait_until(lambda: "the controller does not respond" in survivor.get("/may-stop")[1], "the refusal", 60)
    equal(survivor.get("/readyz"), READY, "/readyz")


def dedicated_controllers(cluster):
    await_ready(cluster)
    await_response(cluster.brokers[1], "/may-stop", YES)
    cluster.brokers[3].freeze()
    await_response(cluster.brokers[1], "/may-stop", (503, "no\nthe metadata quorum would lose its majority, waiting for node 3\n"))
    cluster.kill(3)
    cluster.start(3)
    await_ready(cluster)
    await_response(cluster.brokers[1], "/may-stop", YES)


def replaced_while_stopping(cluster):
    """Node 2 has strandline.stop.max.wait.ms."""
    create(cluster, "needed", [2, 3])
    equal(cluster.brokers[3].terminate(), 0, "exit code")
    old = cluster.brokers[2]
    wait_until(lambda: "waiting for node 3" in old.get("/may-stop")[1], "node 2 to be needed")
    old.process.send_signal(signal.SIGTERM)
    wait_until(lambda: old.logged("delaying the stop"), "node 2 to wait")
    old.freeze()
    successor = Node({**old.settings, "listeners": f"PLAINTEXT://127.0.0.1:{free_ports(1)[0]}"})
    # It can register only after the session of the frozen process has expired.
    successor.start_timeout = 60
    with successor:
        old.process.send_signal(signal.SIGCONT)
        # The process exits without an error if it sees that it was fenced before it sees its successor.
        is_clean = old.process.wait(30) == 0
        require(is_clean or old.logged("another process has registered with node.id=2"), f"the log does not give the reason:\n{old.log_tail()}")


def main():
    suite = Suite("health")
    cluster = Cluster(3, SETTINGS)
    cluster.brokers[1].settings["strandline.stop.max.wait.ms"] = "300000"
    cluster.brokers[2].settings |= {"strandline.http.token": "token", "strandline.http.metrics.public": "true"}
    with suite.story(), contextlib.closing(cluster):
        for what, check in (("a node says that it waits for the quorum", without_quorum),
                            ("a restarted broker is not ready while a replica is out of sync", lagging_replica),
                            ("a stop is refused while an ISR is short, and allowed once it has recovered", short_isr),
                            ("SIGTERM waits for a short ISR if configured, and a second signal ends the wait", delayed_stop),
                            ("a roll that follows the health checks fails no produce and loses no record", roll),
                            ("readiness does not wait for a reassignment", reassignment),
                            ("after a cold start, brokers become ready although a partition has no leader", cold_start)):
            with suite.check(what, needed=True):
                check(cluster)
        brokers.check_log(suite, cluster, EXPECTED_AFTER_FAULTS)
        with suite.check("a broker without a controller stays ready, and refuses to stop"):
            stays_ready(cluster)
    with suite.story(), Cluster(3, roles=dict.fromkeys((1, 2, 3), "controller")) as cluster:
        with suite.check("dedicated controllers become ready without brokers, and protect their majority"):
            dedicated_controllers(cluster)
        brokers.check_log(suite, cluster, EXPECTED_AFTER_FAULTS)
    cluster = Cluster(3, roles={1: "broker,controller", 2: "broker", 3: "broker"})
    cluster.brokers[2].settings["strandline.stop.max.wait.ms"] = "300000"
    with suite.story(), cluster:
        with suite.check("a broker that is replaced while it waits to stop exits at once"):
            replaced_while_stopping(cluster)
    suite.finish()


if __name__ == "__main__":
    main()
