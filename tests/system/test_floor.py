"""A stopped cluster below the floor of the metadata level, in which one node has not returned. Rule: U-4."""

import json
import shutil

import pytest

import access
import wire
from client_commands import Commands
from operated import eventually
from sample_cluster import ARCHIVE, SAMPLES, SampleCluster, own_network, unpacked_disk

RAISE = "features upgrade strandline.metadata.version=4"
SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"


@pytest.fixture
def site(tmp_path):
    with own_network(), unpacked_disk(SAMPLES / "0.5.0" / ARCHIVE) as disk, SampleCluster(disk, {}) as site:
        site.nodes[1].overrides = {"strandline.audit.log.file": tmp_path / "audit"}
        yield site
        # pytest shows this output only if the test has failed.
        for number, node in site.nodes.items():
            print(f"--- node {number}\n{node.log_tail(40)}")


def files(site):
    folders = [site.root / "bucket", *(site.disk(number, "log") for number in site.nodes)]
    return {path: path.stat().st_mtime_ns for folder in folders for path in folder.rglob("*") if path.is_file()}


def level(commands):
    [found] = [row["level"] for row in commands.result("features list") if row["feature"] == "strandline.metadata.version"]
    return found


def test_the_nodes_wait_for_every_voter_and_broker_and_change_nothing(site, tmp_path):
    node, stored = site.nodes[1], files(site)
    site.spawn(1, 2)
    eventually(lambda: node.logged("only when all voters run it", "3@127.0.0.1"), "the name of the absent voter")

    # Broker 3 keeps the registration of 0.5.0.
    site.nodes[3].overrides = {"process.roles": "controller", "listeners": "CONTROLLER://127.0.0.1:9193"}
    site.spawn(3)
    eventually(lambda: node.logged("this node waits", "brokers 3 do not support", RAISE), "the name of the older broker")
    for each in site.nodes.values():
        eventually(lambda each=each: RAISE in each.get("/readyz")[1], "the command in /readyz")
        assert each.get("/readyz")[0] == 503
    eventually(lambda: node.logged("this node waits") and level(Commands(node.bootstrap)) == 3, "the features")
    assert "broker 3 supports levels 0 to 3" in Commands(node.bootstrap).error(RAISE)
    assert RAISE in Commands(node.bootstrap).error("features upgrade --all")
    with pytest.raises(wire.Closed):
        wire.partitions(node.bootstrap)

    login = tmp_path / "bob"
    login.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
        f'sasl.jaas.config={SCRAM} username="bob" password="{access.PASSWORD}";\n'
    )
    bob = Commands(site.login_address, "--command-config", login)
    for line in (RAISE, "unregister 3"):
        assert "ACLs do not allow" in bob.error(line)

    def audited():
        lines = map(json.loads, (tmp_path / "audit").read_text().splitlines())
        return {(line["api"], line.get("result")) for line in lines if "api" in line}

    expected = {("UpdateFeatures", "InvalidUpdateVersion"), ("UpdateFeatures", "denied"), ("UnregisterBroker", "denied")}
    eventually(lambda: expected <= audited(), "the lines in the audit log")
    assert files(site) == stored

    assert "an empty node with node.id=3" in Commands(node.bootstrap).error("unregister 3")
    site.stop(3)
    site.nodes[3].overrides = {}
    site.start(3)
    for number in (1, 2):
        eventually(site.nodes[number].ready, f"the start of node {number}")
    assert level(Commands(node.bootstrap)) == 4


def test_an_empty_node_replaces_a_lost_one(site):
    shutil.rmtree(site.disk(3))
    site.start().cluster.await_voters()
    assert level(Commands(site.bootstrap)) == 4
    assert not site.cluster.logged("ERROR")
