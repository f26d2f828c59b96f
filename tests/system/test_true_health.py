"""Health names an unusable bucket and bad addresses, and no command takes one broker for another (OC-20 to OC-24)."""

import re
import signal

import pytest

import access
from broker import free_ports
from client_commands import Commands
from console_api import Api
from faulty_store import DENY, EXPECTED_WITHOUT_THE_STORE, HANG, FaultyStore
from operated import eventually
from replay_broker import ReplayBroker

SHARED = "several brokers advertise the same address"
pytestmark = pytest.mark.expected_lines(*EXPECTED_WITHOUT_THE_STORE, "this broker is unhealthy", SHARED)

LISTENERS = {
    "inter.broker.listener.name": "PLAINTEXT",
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUTER:PLAINTEXT",
}
NO_CUTS = {"strandline.recovery.interval.ms": 0}
LONG = pytest.mark.long(reason="it waits for real time, and the tests in crates/bucket/src/watch.rs cover it")


def critical(commands):
    return [it["summary"] for it in commands.result("cluster")["findings"] if it["severity"] == "critical"]


def unusable(node):
    return [node.metric("strandline_store_unusable", access=each) for each in ("read", "write")]


def with_outer_listener(operate, advertised):
    """`advertised` turns the listener's ports into the brokers' addresses. Returns the commands of an outer client too."""
    site, ports = operate(3, LISTENERS), free_ports(3)
    for node, port, address in zip(site.nodes.values(), ports, advertised(ports), strict=True):
        node.settings["listeners"] += f",OUTER://127.0.0.1:{port}"
        node.settings["advertised.listeners"] = f"PLAINTEXT://{node.bootstrap},OUTER://{address}"
    site.start()
    outer = Commands(f"127.0.0.1:{ports[0]}")
    outer.run("cluster --wait-for 3")
    return site, outer, ports


def test_a_single_broker_names_its_denied_bucket_to_those_with_describe(operate, s3, tmp_path):
    [port] = free_ports(1)
    logins = {"sasl.enabled.mechanisms": "PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config": access.jaas(["alice"])}
    login = tmp_path / "alice"
    login.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={access.jaas([], 'alice')}")
    with FaultyStore(s3) as store:
        site = operate(1, {**store.settings(), **access.authorizer("ANONYMOUS"), **logins})
        node = site.nodes[1]
        node.settings["listeners"] += f",SASL_PLAINTEXT://127.0.0.1:{port}"
        site.start()
        access.grant(site.bootstrap, "alice", "Describe Topic *")
        admin, alice = Commands(site.bootstrap), Commands(f"127.0.0.1:{port}", "--command-config", login)
        eventually(lambda: alice.run("cluster --check"), "a passed check")

        store.deny()
        eventually(lambda: unusable(node)[0], "the metric")
        [summary] = critical(admin)
        assert summary.startswith(f"The bucket s3://strandline/tests at {store.endpoint} is unusable on broker 1, where reads")
        assert "AccessDenied" in summary
        assert "is unusable on broker 1" in admin.error("cluster --check")
        hidden = alice.error("cluster --check --json")
        assert "need Describe on the cluster" in hidden
        assert not any(word in hidden for word in ("s3://", "AccessDenied"))
        status, text = node.get("/readyz")
        assert (status, text.splitlines()[0]) == (200, "ready")
        assert "the bucket is unusable (denied)" in text

        store.heal()
        eventually(lambda: admin.run("cluster --check"), "the end of the fault")
        assert unusable(node) == [0, 0]


@LONG
@pytest.mark.parametrize("fault", [DENY, HANG])
def test_an_idle_broker_whose_writes_fail_is_named_within_a_minute(operate, s3, fault):
    with FaultyStore(s3) as store:
        site = operate(3, {**s3.settings(), **NO_CUTS})
        site.nodes[3].settings.update(store.settings())
        site.start()
        store.hook = lambda request: fault if request.method == "PUT" else None
        [summary] = eventually(lambda: critical(Commands(site.bootstrap)), "the finding")
        assert "is unusable on broker 3, where writes fail" in summary
        health = Api(site.nodes[1].http)("health")
        assert health["findings"][0]["summary"] == summary
        assert [bool(it["store_fault"]) for it in health["brokers"]] == [False, False, True]
        store.heal()
        eventually(lambda: Commands(site.bootstrap).run("cluster --check"), "the end of the fault")


@LONG
@pytest.mark.parametrize("fault", [DENY, HANG])
def test_failing_downloads_are_named_although_other_requests_work(operate, s3, fault):
    with FaultyStore(s3) as store:
        site = operate(1, store.settings()).start()
        site.history("orders")
        store.hook = lambda request: fault if request.operation == "download" else None
        commands = Commands(site.bootstrap)
        with commands.start("consume orders"):
            [summary] = eventually(lambda: critical(commands), "the finding")
        assert "is unusable on broker 1, where reads fail" in summary
        store.heal()
        site.read("orders")
        eventually(lambda: commands.run("cluster --check"), "the end of the fault")


@LONG
def test_a_directory_that_has_vanished_is_named(operate):
    site = operate(1, NO_CUTS).start()
    bucket = site.cluster.bucket
    moved = bucket.rename(bucket.with_name(f"{bucket.name}-moved"))
    [summary] = eventually(lambda: critical(Commands(site.bootstrap)), "the finding")
    assert f"file://{bucket} is unusable" in summary
    assert "unmounted" in summary
    assert not bucket.exists()
    moved.rename(bucket)
    eventually(lambda: Commands(site.bootstrap).run("cluster --check"), "the end of the fault")


@LONG
def test_a_replay_broker_names_its_unusable_source(operate, s3):
    site = operate(1, s3.settings()).start()
    site.history("orders")
    site.cut()
    with FaultyStore(s3) as store, ReplayBroker(site, settings=store.settings()) as broker:
        commands = Commands(broker.bootstrap)
        commands.run("cluster --check")
        store.deny()
        eventually(lambda: "AccessDenied" in commands.error("cluster --check"), "a failed check")
        assert unusable(broker) == [1, 0]
        store.heal()
        eventually(lambda: commands.run("cluster --check"), "the end of the fault")


def test_a_shared_address_is_a_fault_and_fails_each_list(operate):
    site, outer, ports = with_outer_listener(operate, lambda ports: [f"127.0.0.1:{ports[0]}", *[f"localhost:{ports[0]}"] * 2])
    site.create("orders")
    site.commit("readers", "orders", 0)
    inner = Commands(site.bootstrap)
    summary = f"The brokers 1, 2, 3 advertise the same address 127.0.0.1:{ports[0]} for listener OUTER"
    assert summary in inner.error("cluster --check")
    assert summary in Api(site.nodes[2].http)("health")["findings"][0]["summary"]
    site.await_line(SHARED, f":{ports[0]}")
    for line in ("groups list", "transactions list", "partitions dirs", "features list", "unregister 2"):
        assert "advertises the same address" in outer.error(line), line
    assert [it["group"] for it in inner.result("groups list")] == ["readers"]


@pytest.mark.expected_lines("cannot fetch from a leader", "is not broker 3")
def test_a_name_that_leads_to_another_broker_is_noticed_by_the_commands_and_the_brokers(operate):
    site = operate(3, LISTENERS)
    # The resolver reads this spelling as 127.0.0.1.
    wrong = site.nodes[2].bootstrap.replace("127.0.0.1", "127.0.0.01")
    site.nodes[3].settings["advertised.listeners"] = f"PLAINTEXT://{wrong}"
    site.spawn()
    commands = Commands(site.nodes[1].bootstrap)
    found = commands.error("cluster --check --wait-for 3")
    assert f"{wrong} leads to another broker than 3" in found
    assert "Broker 3 does not report" in found


def test_the_check_names_a_closed_address_and_a_silent_broker(operate):
    [closed] = free_ports(1)
    site, outer, _ = with_outer_listener(operate, lambda ports: [f"127.0.0.1:{port}" for port in (*ports[:2], closed)])
    assert f"cannot use broker 3 at 127.0.0.1:{closed}: Connection refused" in outer.error("cluster --check")
    eventually(lambda: outer.run("cluster --check --skip-addresses"), "a passed check without the addresses")
    Commands(site.bootstrap).run("cluster --check")
    site.nodes[3].process.send_signal(signal.SIGSTOP)
    # The controller may fence it before the report times out.
    eventually(lambda: re.search(b"Broker 3 (does not report|is down)", outer.run("cluster --skip-addresses")), "the finding")
    site.kill(3)


@pytest.mark.expected_lines("the log cannot be opened")
def test_logs_that_cannot_be_opened_are_offline_and_the_log_names_each(operate):
    site = operate(1).start()
    commands = Commands(site.bootstrap)
    commands.run("topics create lost --partitions 25")
    for index in range(25):
        commands.run(f"produce lost --partition {index}", stdin=b"x\n")
    site.stop(1)
    # Root ignores permissions, but cannot open a link to itself.
    for segment in site.disk(1, "log").glob("lost-*/*.log"):
        segment.unlink()
        segment.symlink_to(segment)
    site.start()
    assert "25 offline" in commands.error("cluster --check")
    assert critical(commands)[0] == "Logs have failed or cannot be opened on broker 1."
    health = Api(site.nodes[1].http)("health")
    assert (health["offline_partitions"], health["findings"][1]["topics"]) == (25, ["lost"])
    assert len(site.cluster.logged("the log cannot be opened")) == 25
