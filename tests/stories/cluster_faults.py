"""Kills, pauses, isolates, wipes and rolls back three voters while a client creates topics.

Afterwards, all nodes must know every acknowledged topic. A controller failure may delay the client only briefly.

Usage: cluster_faults.py [--kills 5]
"""

import argparse
import shutil
import signal
import sys
import threading
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import wire  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster  # noqa: E402
from confluent_kafka.admin import AdminClient  # noqa: E402
from hosts import Hosts  # noqa: E402

NODES = (1, 2, 3)
NOT_LEADER_OR_FOLLOWER, OUT_OF_ORDER_SEQUENCE_NUMBER = 6, 45
SESSION_S = 3
SETTINGS = {"broker.session.timeout.ms": str(1000 * SESSION_S), "broker.heartbeat.interval.ms": "500", "strandline.cluster.secret": "quiet"}


def admin(broker, timeout_ms=4000):
    return AdminClient({"bootstrap.servers": broker.bootstrap, "log_level": 0, "socket.timeout.ms": timeout_ms,
                        "reconnect.backoff.max.ms": 100})


class Creator(threading.Thread):
    """Creates topics through each node in turn, and records the acknowledged ones.

    It sends raw requests, because librdkafka keeps using a failed controller for several seconds.
    """

    def __init__(self, nodes):
        super().__init__(daemon=True)
        self.nodes = nodes
        self.avoid = set()
        self.acknowledged = []
        self.done = threading.Event()

    def run(self):
        count = 0
        while not self.done.is_set():
            for number, node in self.nodes.items():
                if number in self.avoid or self.done.is_set():
                    continue
                name = f"topic-{count}"
                count += 1
                try:
                    code, _ = wire.create_topic(node.bootstrap, name, replicas=1, timeout=3)
                except (OSError, wire.Closed):
                    self.done.wait(0.005)
                    continue
                if code != 0:  # not acknowledged: the topic may or may not exist
                    continue
                self.acknowledged.append((time.monotonic(), name))
                # Roughly the pace of an admin script.
                self.done.wait(0.02)

    def successes(self, since):
        return [at for at, _ in list(self.acknowledged) if at > since]

    def await_success(self):
        now = time.monotonic()
        wait_until(lambda: self.successes(now), "a topic to be created again", 30)

    def longest_pause(self, since):
        """Returns the longest gap between successful requests after `since`."""
        moments = [since, *self.successes(since)]
        return max(later - earlier for earlier, later in zip(moments, moments[1:]))


class Story:
    def __init__(self, cluster, hosts):
        self.cluster, self.hosts = cluster, hosts
        self.nodes = cluster.brokers
        self.creator = Creator(self.nodes)
        self.creator.start()

    def controller(self, besides=None):
        """Returns the quorum leader. Skips the node `besides`, which may be frozen."""
        for number, node in self.nodes.items():
            if number != besides and node.running and number not in self.hosts.cut_off and node.metric("strandline_active_controller") == 1:
                return number
        return None

    def find_controller(self):
        return wait_until(self.controller, "a controller", 20)

    def lose_controller(self, lose, restore, limit):
        """Fails the controller with `lose`, then restores it. Returns how long topic creation was unavailable."""
        victim = self.find_controller()
        self.creator.avoid = {victim}
        self.creator.await_success()
        moment = time.monotonic()
        lose(victim)
        wait_until(lambda: self.controller(besides=victim), "another controller", 20)
        self.creator.await_success()
        pause = self.creator.longest_pause(moment)
        restore(victim)
        self.creator.avoid = set()
        require(pause <= limit, f"nothing was created for {pause:.2f} s")
        self.agree()
        return pause

    def agree(self):
        """Waits until every node knows every acknowledged topic, and all brokers."""
        known = {name for _, name in list(self.creator.acknowledged)}

        def all_know_all_topics():
            for number, node in self.nodes.items():
                found = admin(node).list_topics(timeout=5)
                missing = known - set(found.topics)
                if missing or len(found.brokers) != len(NODES):
                    self.last = f"node {number} lacks {len(missing)} topics ({sorted(missing)[:3]}) and knows brokers {sorted(found.brokers)}"
                    return False
            return True

        try:
            wait_until(all_know_all_topics, "all nodes to know all topics", 30)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.last}") from None

    def keeps_controller(self):
        """Isolates a follower for longer than the election timeout. Returns whether the controller stayed the same."""
        controller = self.find_controller()
        voter = next(number for number in NODES if number != controller)
        moment = time.monotonic()
        self.hosts.cut(voter)
        wait_until(lambda: time.monotonic() - moment > 4, "the voter's election timeout", 10)
        self.hosts.join(voter)
        self.agree()
        return self.find_controller() == controller

    def replace_disk(self, number):
        self.cluster.kill(number)
        shutil.rmtree(self.nodes[number].dir / "data")


def print_pause(pause):
    print(f"     nothing could be created for {pause * 1000:.0f} ms", flush=True)


def faults(suite, story, kills):
    cluster, hosts, nodes = story.cluster, story.hosts, story.nodes
    with suite.check(f"the controller is killed, {kills} times"):
        pauses = sorted(story.lose_controller(cluster.kill, cluster.start, 3) for _ in range(kills))
        median, most = pauses[kills // 2], pauses[(99 * kills - 1) // 100]
        print(f"     nothing could be created for {median * 1000:.0f} ms (median), {most * 1000:.0f} ms (p99), "
              f"{pauses[-1] * 1000:.0f} ms (longest)", flush=True)
        # Check the median, because an occasional failover needs a second election.
        require(median <= 1, f"the median pause in topic creation was {median:.2f} s")
    with suite.check("the controller is stopped and hands over"):
        print_pause(story.lose_controller(lambda number: nodes[number].terminate(), cluster.start, 3))
    freeze = lambda number: nodes[number].freeze()  # noqa: E731
    thaw = lambda number: nodes[number].process.send_signal(signal.SIGCONT)  # noqa: E731
    with suite.check("the controller freezes and resumes as a stale leader"):
        print_pause(story.lose_controller(freeze, thaw, 15))
    with suite.check("the controller is cut off"):
        print_pause(story.lose_controller(hosts.cut, hosts.join, 15))
    with suite.check("a voter that was cut off does not depose the controller"):
        # Try three times, because a one-second stall of the machine also changes the controller.
        require(any(story.keeps_controller() for _ in range(3)), "the controller changed in every attempt")
    for what, lose, restore in (("killed", cluster.kill, cluster.start), ("frozen", freeze, thaw), ("cut off", hosts.cut, hosts.join)):
        with suite.check(f"two of three nodes are {what}: nothing is acknowledged, and nothing is lost"):
            lost = [number for number in NODES if number != story.find_controller()]
            for number in lost:
                lose(number)
            moment = time.monotonic()
            # Wait until the controller's lease expires and the client's requests time out.
            wait_until(lambda: time.monotonic() - moment > SESSION_S + 2, "the requests to time out", 30)
            equal(story.creator.successes(moment + SESSION_S), [], "times of topics created without a majority")
            for number in lost:
                restore(number)
            story.creator.await_success()
            story.agree()
    with suite.check("a node whose disk was emptied joins again"):
        victim = next(number for number in NODES if number != story.find_controller())
        story.replace_disk(victim)
        cluster.start(victim).await_voters()
        story.agree()
    with suite.check("a voter restored from an old backup rejoins the quorum"):
        victim = next(number for number in NODES if number != story.find_controller())
        nodes[victim].terminate()
        metadata = nodes[victim].dir / "data" / "metadata"
        shutil.copytree(metadata, metadata.with_name("backup"))
        cluster.start(victim)
        story.agree()
        nodes[victim].terminate()
        shutil.rmtree(metadata)
        metadata.with_name("backup").rename(metadata)
        cluster.start(victim).await_voters()
        story.agree()


def deposed_leader(cluster, hosts):
    """The leader is cut off from the other nodes, and lacks a batch that its successor has acknowledged."""
    def codes(node, *sequences, timeout_ms=10_000):
        """Sends the batches on one connection. The broker tolerates a gap only once for each connection."""
        with wire.Connection(cluster.brokers[node].bootstrap, timeout=30) as connection:
            batches = (wire.batch(wire.record(0, None, b"value"), base_timestamp=int(time.time() * 1000), producer=(7, 0, n)) for n in sequences)
            return [wire.produce_answer(connection.ask(0, 9, wire.produce_body("deposed", 0, batch, timeout_ms=timeout_ms)))[0] for batch in batches]

    def is_stored(nodes, sequence):
        return any(codes(node, sequence) == [0] for node in nodes)

    equal(wire.create_topic(cluster.bootstrap, "deposed", assignment=NODES)[0], 0, "error code")
    wait_until(lambda: is_stored(NODES, 0), "the first batch")
    wait_until(lambda: codes(cluster.leader("deposed"), 5, 5)[1] == OUT_OF_ORDER_SEQUENCE_NUMBER, "a sequence error from the true leader", 60)
    cluster.await_in_sync()
    old = cluster.leader("deposed")
    others = [node for node in NODES if node != old]
    rule = ("INPUT", "-s", ",".join(map(hosts.address, others)), "-j", "DROP")
    hosts.run(old, "iptables", "-w", "-A", *rule)
    try:
        wait_until(lambda: is_stored(others, 1), "the successor to acknowledge a batch", 60)
        started = time.monotonic()
        equal(codes(old, *[2] * 20, timeout_ms=2000)[1:], [NOT_LEADER_OR_FOLLOWER] * 19, "error codes of the deposed leader")
        require(time.monotonic() < started + 30, "each request waited for the controller")
    finally:
        hosts.run(old, "iptables", "-w", "-D", *rule)
    wait_until(lambda: is_stored(NODES, 2), "the retry to succeed", 60)


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--kills", type=int, default=5)
    chosen = options.parse_args()
    suite = Suite("cluster-faults")
    hosts = Hosts(len(NODES))
    cluster = Cluster(len(NODES), SETTINGS, hosts=hosts)
    try:
        with suite.story(), cluster:
            story = Story(cluster, hosts)
            faults(suite, story, chosen.kills)
            story.creator.done.set()
            story.creator.join(20)
            with suite.check("every acknowledged topic is known to all nodes"):
                story.agree()
                print(f"     {len(story.creator.acknowledged)} topics were created", flush=True)
            with suite.check("a deposed leader returns a retriable error instead of a sequence error"):
                deposed_leader(cluster, hosts)
            brokers.check_log(suite, cluster, (*EXPECTED_AFTER_FAULTS, "disks that are empty or not mounted"))
    finally:
        hosts.close()
    suite.finish()


if __name__ == "__main__":
    main()
