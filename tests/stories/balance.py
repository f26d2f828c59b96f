"""Tests drains, cordons and the balancer with bad input, on four brokers that use TLS, SASL and ACLs. Needs root to mount a tmpfs."""

import contextlib
import json
import os
import shutil
import sys
import tempfile
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import access  # noqa: E402
import brokers  # noqa: E402
import load  # noqa: E402
import wire  # noqa: E402
from admin_commands import AdminCommands, spread  # noqa: E402
from broker import free_ports  # noqa: E402
from bucket_commands import parsed, says  # noqa: E402
from certificates import Authority, replace  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, FOUR_BROKERS, Cluster  # noqa: E402
from mounts import SmallDisk  # noqa: E402
from reassignment import await_replicas, create, numbers, throttled_replicas  # noqa: E402
from replica_repairs import large  # noqa: E402
from replicas import produce  # noqa: E402

AUTHORITY = Authority("nodes")
INVALID_REPLICA_ASSIGNMENT = 39


class Story(AdminCommands):
    """Brokers reach each other through SASL_SSL, with no permission besides ClusterAction. The plain listener only serves the checks."""

    def __init__(self, folder, disk):
        self.folder, self.disk, self.trust = folder, disk, replace(folder / "trust.pem", AUTHORITY.pem)
        super().__init__(Cluster(4, roles=FOUR_BROKERS, settings={
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_SSL,CONTROLLER:PLAINTEXT", "inter.broker.listener.name": "INTERNAL",
            "ssl.keystore.location": replace(folder / "node.pem", AUTHORITY.issue("CN=node")), "ssl.truststore.location": self.trust,
            "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN",
            "sasl.jaas.config": access.jaas(["node", "alice"], own="node"), **access.authorizer("ANONYMOUS"),
            # With few replicas, the balancer's tolerance is a single one.
            "offsets.topic.num.partitions": "4", "replica.fetch.max.bytes": "250000"}))
        nodes = self.cluster.brokers
        self.with_login, self.with_certificate = [f"127.0.0.1:{port}" for port in free_ports(2)]
        for number, node in nodes.items():
            node.settings["listeners"] += f",INTERNAL://{self.with_login if number == 1 else '127.0.0.1:0'}"
        nodes[1].settings["listeners"] += f",MUTUAL://{self.with_certificate}"
        nodes[1].settings["listener.security.protocol.map"] += ",MUTUAL:SSL"
        nodes[1].settings |= {"listener.name.mutual.ssl.client.auth": "required", "strandline.audit.log.file": str(folder / "audit.log")}
        nodes[4].settings["log.dirs"] = str(disk.path / "log")

    def running(self):
        return ",".join(node.bootstrap for node in self.cluster.live())

    def holders(self, topic):
        """Returns the brokers that hold the topic's partitions."""
        found = wait_until(lambda: [each for (name, _), each in wire.partitions(self.running()).items() if name == topic], topic)
        return {node for each in found for node in each.replicas}

    def await_output(self, arguments, code, text):
        wait_until(lambda: says(self.run(*arguments), code, text) or True, f"'{text}'", 60, 0.2)

    def drain_and_undrain(self):
        create(self.cluster, "pairs", *[[1, 2], [2, 3], [3, 1]] * 2)
        produce(self.cluster, "pairs", 1, large)
        says(self.run("drain", 3, "--check"), 1, "broker 3 still holds 4 replicas and is not draining")
        require("still holds 4 replicas" in self.unregister(3), "the broker was unregistered")
        says(self.run("drain", 3), 0, "broker 3 is drained")
        equal(self.holders("pairs"), {1, 2}, "brokers with replicas")
        equal(parsed(self.run("drain", 3, "--check", "--json"))["replicas"], 0, "replicas")
        says(self.run("drain", 9), 1, "broker 9 is not registered")
        says(self.run("drain", 9, "--check"), 0, "holds no replicas")

    def two_of_three(self):
        says(self.run("drain", 2), 1, "topic 'pairs' needs 2 brokers, but only 1 would remain: add a broker, or undrain broker 3")

    def cordons(self):
        def avoids_broker_3(topic):
            equal(wire.create_topic(self.running(), topic, 3, replicas=1)[0], 0, "error code")
            equal(self.holders(topic), {1, 2}, "brokers with replicas")
            require("not counting 1 cordoned or draining" in wire.create_topic(self.running(), "never", replicas=3)[1], "no reason")
            equal(wire.create_topic(self.running(), "never", assignment=[3])[0], INVALID_REPLICA_ASSIGNMENT, "error code")
            equal(wire.reassign(self.running(), topic, 0, [3]), INVALID_REPLICA_ASSIGNMENT, "error code")

        avoids_broker_3("while-draining")
        says(self.run("undrain", 3), 0, "broker 3 is not draining")
        self.configure(3, cordoned_log_dirs="*")
        avoids_broker_3("while-cordoned")
        self.configure(3, cordoned_log_dirs=None)

    def last_replica(self):
        create(self.cluster, "single", [3])
        produce(self.cluster, "single", 1, large)
        equal(self.cluster.brokers[3].terminate(), 0, "exit code")
        self.await_output(("drain", 3, "--timeout", 0), 1, "the last in-sync replica is on broker 3, which is down (single-0)")
        require("it has the last in-sync replica of single-0" in self.unregister(3), "the broker was unregistered")
        self.cluster.start(3)
        self.await_output(("drain", 3, "--check"), 0, "broker 3 is drained")
        equal(numbers(self.cluster, "single"), list(range(10)), "records")
        says(self.run("undrain", 3), 0, "")

    def full_disk(self):
        create(self.cluster, "wide", [1, 2, 3], remote_storage_enable="false")
        produce(self.cluster, "wide", 15, large)
        self.cluster.start(4)
        with (self.disk.path / "filler").open("wb") as filler:
            os.posix_fallocate(filler.fileno(), 0, shutil.disk_usage(self.disk.path).free - 2_000_000)
        says(self.run("drain", 3, "--no-wait"), 0, "still holds")
        self.await_output(("drain", 3, "--check"), 1, "waiting: broker 4 has too little free disk space")
        request = {"TimeoutMs": 30000, "Topics": [{"Name": "wide", "Partitions": [{"PartitionIndex": 0, "Replicas": [1, 2, 4]}]}]}
        refusal = str(self.call("AlterPartitionReassignments", 0, request))
        require("broker 4 has too little free disk space" in refusal, refusal)

    def lost_controller(self):
        watcher = self.spawn("drain", 3)
        require("using cluster" in (line := watcher.stdout.readline()), line)
        require("still holds" in (line := watcher.stdout.readline()), line)
        controller = wait_until(lambda: next(number for number in (1, 2, 3) if self.cluster.brokers[number].metric("strandline_active_controller")),
                                "a controller")
        self.cluster.kill(controller)
        self.cluster.start(controller)
        (self.disk.path / "filler").unlink()
        said, _ = watcher.communicate(timeout=120)
        require(watcher.returncode == 0 and "broker 3 is drained" in said, said)
        await_replicas(self.cluster, "wide", [1, 2, 4])
        equal(numbers(self.cluster, "wide"), list(range(150)), "records")

    def plan(self):
        create(self.cluster, "long", [4], segment_bytes="1048576")
        produce(self.cluster, "long", 22, large)
        wait_until(lambda: wire.list_offset(self.cluster.brokers[4].bootstrap, "long", 0, wire.LATEST_TIERED) >= 199, "tiered segments", 60)
        says(self.run("undrain", 3), 0, "")
        # The drain of broker 4 cannot start while all other brokers are cordoned.
        for node in (1, 2, 3):
            self.configure(node, cordoned_log_dirs="*")
        self.cluster.await_in_sync()
        self.await_output(("drain", 4, "--no-wait"), 0, "every other broker already has a replica, or is cordoned or draining")
        # The broker has 3 MB of the topic "wide", which is not tiered, and 4.4 MB of this topic.
        wait_until(lambda: 3_000_000 < parsed(self.run("drain", 4, "--check", "--json"), 1)["copy_bytes"] < 4_000_000, "a cost of 3.4 MB")
        says(self.run("undrain", 4), 0, "")
        for node in (1, 2, 3):
            self.configure(node, cordoned_log_dirs=None)
        before = wire.partitions(self.running())
        self.await_output(("balance", "--plan"), 0, "replicas  copies")
        equal(wire.partitions(self.running()), before, "partitions after --plan")

    def interrupted(self):
        create(self.cluster, "slow", *[[1, 2]] * 8, remote_storage_enable="false")
        producer = load.producer(self.running())
        for number in range(400):
            producer.produce("slow", f"{number}".ljust(20000), partition=number % 8)
        equal(producer.flush(60), 0, "records not acknowledged")
        self.configure(follower_replication_throttled_rate=1, strandline_balancer_max_moves=2)
        command = self.spawn("balance")
        wait_until(lambda: any(each["topic"] == "slow" for each in self.report()["plan"]["running"]), "a throttled move", 60, 0.2)
        command.kill()
        command.communicate()
        self.cluster.kill(1)
        self.await_output(("balance", "--plan"), 0, "balancing pauses")
        report = self.report()
        require(report["is_requested"] and 0 < len(report["plan"]["running"]) <= 2, report)
        self.cluster.start(1)
        self.configure(follower_replication_throttled_rate=None, strandline_balancer_max_moves=None)
        report = wait_until(lambda: not (found := self.report())["is_requested"] and found, "the balancer to finish", 120, 0.2)
        require(spread(report, "replicas") <= 1, report)
        wait_until(lambda: not throttled_replicas(self.cluster, "slow"), "the throttles to be removed")
        equal(sorted(load.read_all(self.cluster, "slow", 8, row=lambda m: int(m.value()))), list(range(400)), "records")

    def security(self):
        def run(address, settings, *arguments):
            text = "".join(f"{name}={value}\n" for name, value in {"ssl.truststore.location": self.trust, **settings}.items())
            return self.run(*arguments, "--command-config", replace(self.folder / "client.properties", text.encode()), bootstrap=address)

        alice = {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.jaas.config": access.jaas([], own="alice"),
                 "compression.type": "none"}
        wrong = {**alice, "sasl.jaas.config": alice["sasl.jaas.config"].replace(access.PASSWORD, "wrong")}
        says(run(self.with_login, wrong, "balance", "--plan"), 1, "does not accept the name and password")
        says(run(self.with_login, {**alice, "sasl.mechanism": "GSSAPI"}, "balance", "--plan"), 2, "sasl.mechanism must be")
        stranger = replace(self.folder / "stranger.pem", Authority("other").pem)
        says(run(self.with_login, {**alice, "ssl.truststore.location": stranger}, "balance", "--plan"), 1, "certificate")
        says(run(self.with_login, alice, "balance", "--plan"), 1, "not authorized")
        access.grant(self.running(), "alice", "Describe Cluster")
        says(run(self.with_login, alice, "balance", "--plan"), 0, "local bytes")
        says(run(self.with_login, alice, "drain", 4), 1, "not authorized")
        access.grant(self.running(), "CN=bob", "Alter Cluster")
        bob = {"security.protocol": "SSL", "ssl.keystore.location": replace(self.folder / "bob.pem", AUTHORITY.issue("CN=bob"))}
        says(run(self.with_certificate, bob, "balance", "--cancel"), 0, "local bytes")
        says(run(self.with_certificate, bob, "drain", 4), 0, "broker 4 is drained")
        wait_until(lambda: any("CN=bob" in line and json.loads(line).get("target") == {"command": {"drain": 4}}
                               for line in (self.folder / "audit.log").read_text().splitlines()), "the line in the audit log")

    def store_down(self):
        says(self.run("undrain", 4), 0, "")
        # A file in place of this directory makes the brokers' test of the store fail, but no upload.
        probes = self.cluster.bucket / "probe"
        shutil.rmtree(probes)
        probes.touch()
        self.await_output(("balance", "--plan"), 0, "balancing pauses: the object store fails")

    def removal(self):
        equal(self.cluster.brokers[4].terminate(), 0, "exit code")
        equal(self.unregister(4), None, "error")
        equal([each["id"] for each in self.report()["plan"]["brokers"]], [1, 2, 3], "brokers")


def main():
    suite = Suite("balance")
    with suite.story(), tempfile.TemporaryDirectory() as folder, SmallDisk(128) as disk:
        story = Story(Path(folder), disk)
        with contextlib.closing(story.cluster) as cluster:
            cluster.start(1, 2, 3)
            access.grant(story.running(), "node", "ClusterAction Cluster")
            for what, check in (("a drain empties a broker, which cannot be unregistered before", story.drain_and_undrain),
                                ("draining two of three brokers is refused", story.two_of_three),
                                ("draining and cordoned brokers get no new partitions", story.cordons),
                                ("the last in-sync replica is not removed, and the drain resumes when its broker returns", story.last_replica),
                                ("C1: a move to a full disk is refused, and a drain waits", story.full_disk),
                                ("a drain outlasts the controller, and resumes when the disk has space", story.lost_controller),
                                ("tiered bytes do not count as a cost, and a plan changes nothing", story.plan),
                                ("a balancer that is killed half-way resumes, and leaves no throttle", story.interrupted),
                                ("the commands use TLS, SASL and ACLs, and are audited", story.security),
                                ("balancing pauses while the object store fails", story.store_down),
                                ("a drained broker is unregistered", story.removal)):
                with suite.check(what, needed=True):
                    check()
            brokers.check_log(suite, cluster, [*EXPECTED_AFTER_FAULTS, "the disk is full"])
    suite.finish()


if __name__ == "__main__":
    main()
