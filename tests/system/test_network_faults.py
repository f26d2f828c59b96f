"""Nodes that are cut off from their peers (R-16, R-25), and names that lead to the wrong node (R-24)."""

import contextlib
import signal
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import Producer

import wire
from client_commands import Commands
from cluster import FOUR_BROKERS
from histories import ailments
from hosts import Hosts
from operated import LIMIT_S, eventually, numbered, succeeded

DEFAULT_SESSION = dict.fromkeys(("broker.session.timeout.ms", "broker.heartbeat.interval.ms"))
HOUR_MS = 3_600_000
NOT_LEADER_OR_FOLLOWER, TOPIC_ALREADY_EXISTS = 6, 36


@pytest.fixture
def hosts():
    with contextlib.closing(Hosts(4)) as network:
        yield network


@pytest.mark.expected_lines("most voters cannot connect", "this broker is unhealthy")
@pytest.mark.parametrize("how", ["both_ways", "incoming_connections", pytest.param("refusing", marks=pytest.mark.long)])
def test_producers_leave_a_controller_that_is_cut_off_and_no_other_broker_is_fenced(hosts, operate, how, request):
    site = operate(4, DEFAULT_SESSION, hosts=hosts, roles=FOUR_BROKERS).start()
    sick = eventually(lambda: wire.controller(site.bootstrap), "a controller")
    replicas = [sick, sick % 3 + 1, 4]
    site.create("orders", {"min.insync.replicas": 2}, replicas)
    # The client is connected only to the leader, and none of its own timeouts helps it.
    timeouts = {"request.timeout.ms": 300_000, "socket.timeout.ms": 300_000, "topic.metadata.refresh.interval.ms": HOUR_MS}
    producer = Producer({"bootstrap.servers": site.nodes[sick].bootstrap, "enable.idempotence": True, **timeouts})
    # The client must not outlive the network of its brokers.
    request.addfinalizer(producer.close)
    request.addfinalizer(producer.purge)
    producer.produce("orders", b"before")
    assert producer.flush(LIMIT_S) == 0
    with ailments.cut_off(hosts, sick, how):
        producer.produce("orders", b"after")
        assert producer.flush(LIMIT_S) == 0
        cuts = set(site.objects("cuts/*"))
        producer.produce("orders", b"exported")
        eventually(lambda: set(site.objects("cuts/*")) - cuts, "a new cut")
        assert producer.flush(LIMIT_S) == 0
    site.await_whole()
    assert site.read("orders", sick) == {0: (None, b"before"), 1: (None, b"after"), 2: (None, b"exported")}
    assert [line for line in site.cluster.logged("fenced a broker") if f"broker={sick} " not in line] == []


@pytest.mark.long(reason="rare: the loss of all disks, and a network fault during the rebuild")
def test_an_empty_voter_waits_for_the_late_metadata_of_a_rebuilt_quorum(hosts, operate):
    site = operate(3, hosts=hosts).start()
    written = site.history("orders")
    site.cut()
    site.empty()
    succeeded(site.command_on(1, "rebuild", "--from", site.nodes[1].settings["strandline.store.url"]))
    site.start(1)
    with ailments.cut_off(hosts, 2, "incoming_connections"):
        site.spawn(2)
        site.await_line("a node is joining the metadata quorum")
        # The node looks for a newer quorum after 5 s.
        with pytest.raises(subprocess.TimeoutExpired):
            site.nodes[2].process.wait(8)
    eventually(site.nodes[2].ready, "the voter to be ready")
    site.start(3).await_whole()
    assert site.read("orders", 2) == written


@pytest.mark.long(reason="rare: the loss of all disks, a network fault and a frozen leader")
def test_an_empty_voter_that_only_a_follower_has_answered_waits_too(hosts, operate):
    site = operate(3, hosts=hosts).start()
    written = site.history("orders")
    site.cut()
    site.empty()
    succeeded(site.command_on(1, "rebuild", "--from", site.nodes[1].settings["strandline.store.url"]))
    site.start(1).start(2)
    with ailments.cut_off(hosts, 3, "incoming_connections"):
        site.nodes[1].freeze()
        site.spawn(3)
        eventually(lambda: any(Path(site.nodes[3].dir).rglob("meta.properties")), "the cluster id from the follower")
        # The leader stays frozen through the next poll of 500 ms.
        with pytest.raises(subprocess.TimeoutExpired):
            site.nodes[3].process.wait(1)
        site.nodes[1].process.send_signal(signal.SIGCONT)
        with pytest.raises(subprocess.TimeoutExpired):
            site.nodes[3].process.wait(12)
    site.await_whole()
    assert site.read("orders", 3) == written


def test_a_controller_that_returns_to_its_quorum_fences_no_broker(hosts, operate):
    site = operate(4, DEFAULT_SESSION, hosts=hosts, roles=FOUR_BROKERS).start()
    site.create("orders", {}, [4, 1, 2])
    written = site.write("orders", numbered("before"))
    with contextlib.ExitStack() as cuts:
        for number in site.nodes:
            cuts.enter_context(ailments.cut_off(hosts, number, "refusing"))
        # The leader responds when its session has expired. It still serves consumers.
        with wire.Connection(site.nodes[4].bootstrap, timeout=LIMIT_S) as connection:
            request = wire.produce_body("orders", 0, wire.batch(wire.record(0, None, b"cut off")), timeout_ms=HOUR_MS)
            assert wire.produce_answer(connection.ask(0, 9, request))[0] == NOT_LEADER_OR_FOLLOWER
        assert wire.partitions(site.nodes[4].bootstrap)["orders", 0].leader == 4
        assert site.read("orders") == written
    eventually(lambda: wire.create_topic(site.bootstrap, "later")[0] in (0, TOPIC_ALREADY_EXISTS), "a working quorum")
    site.write("orders", numbered("after"))
    assert site.cluster.logged("fenced a broker") == []


@pytest.mark.expected_lines("this broker is unhealthy")
def test_an_import_leaves_a_leader_of_the_source_that_is_cut_off(hosts, operate):
    source, ours = operate(4, hosts=hosts, roles=FOUR_BROKERS).start(), operate(1).start()
    source.create("orders", {}, [4, 1, 2])
    source.write("orders", numbered("before"))
    succeeded(ours.command("import", "start", "--from", source.nodes[4].bootstrap, "--topics", "orders"))
    eventually(lambda: ours.offset("orders", wire.LATEST) == 20, "the copy")
    # The old leader still responds to the import's fetches and requests for metadata, without an error.
    with ailments.cut_off(hosts, 4, "both_ways"):
        eventually(lambda: wire.partitions(source.nodes[1].bootstrap)["orders", 0].leader != 4, "a new leader")
        Commands(source.nodes[1].bootstrap).run("produce orders", stdin=b"after\n")
        eventually(lambda: ours.offset("orders", wire.LATEST) == 21, "the copy from the new leader")


@pytest.mark.expected_lines("instead of node", "this broker is unhealthy", "most voters cannot connect")
def test_nodes_that_swap_their_addresses_heal_when_the_names_follow(operate, tmp_path):
    site, names = operate(4, roles=FOUR_BROKERS), tmp_path / "hosts"
    port, controller_port = site.nodes[1].port, site.nodes[2].port

    def place(number, host):
        node = site.nodes[number]
        node.address, node.port = f"127.0.1.{host}", port
        node.inside = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(names)]
        controller = f",CONTROLLER://{node.address}:{controller_port}" if number < 4 else ""
        node.settings["listeners"] = f"PLAINTEXT://{node.bootstrap}{controller}"
        node.settings["advertised.listeners"] = f"PLAINTEXT://pod{number}.test:{port}"
        node.settings["controller.quorum.voters"] = ",".join(f"{it}@pod{it}.test:{controller_port}" for it in (1, 2, 3))

    def publish_names():
        # The length never changes, so no lookup sees an empty file.
        with names.open("r+") as file:
            file.write("".join(f"{node.address} pod{number}.test\n" for number, node in site.nodes.items()))

    for number in site.nodes:
        place(number, number)
    names.touch()
    publish_names()
    site.start().create("orders")
    written = site.write("orders", numbered("before"))
    site.kill(1, 2)
    place(1, 2)
    place(2, 1)
    site.spawn(1, 2)
    site.await_line("found node 1 instead of node 2")
    eventually(lambda: site.nodes[4].logged("resolving the name again"), "the observer to notice the wrong node")
    publish_names()
    for replicas in ([2, 1, 3, 4], [1, 2, 3, 4]):
        site.assign("orders", replicas)
        written |= site.write("orders", numbered("after"))
    assert site.read("orders", 4).items() >= written.items()


@pytest.mark.expected_lines("the quorum counts on this node's vote")
def test_a_voter_votes_again_after_a_start_with_a_typo_in_its_own_id(operate):
    site = operate(3, {"process.roles": None}).start()
    voters = site.nodes[3].settings["controller.quorum.voters"]
    # The observer's image has the same term as the voter's log.
    number = eventually(lambda: wire.controller(site.bootstrap), "a controller") % 3 + 1
    site.edit_files({"controller.quorum.voters": voters.replace(f"{number}@", "7@")}, number)
    site.await_line("the quorum counts on this node's vote")
    site.create("orders")
    site.edit_files({"controller.quorum.voters": voters}, number)
    eventually(lambda: site.nodes[number].get("/readyz")[0] == 200, "the voter to catch up")
