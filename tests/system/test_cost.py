"""Each topic's share of the bill, `strandline cost`, and rack-aware producers. Rules: OC-40 to OC-44."""

import csv
import io
import json
import os
import signal

import pytest
from clients import Client
from confluent_kafka import Consumer, TopicPartition

import access
import load
import wire
from admin_commands import AdminCommands
from broker import free_ports
from cluster import EXPECTED_AFTER_FAULTS
from console_api import Api, basic
from operated import WARM, eventually, numbered, succeeded
from share_queue import Queue
from zoned import PATH, TUNED, Load, Zoned

pytestmark = pytest.mark.timeout(400)

TRAFFIC = "strandline_zone_traffic_bytes_total"
# The price of a byte between zones. The first ten minutes count as a whole.
PER_BYTE = 0.02 / 2**30 * 30 * 144
LARGE = 900_000


def complete(site, *options):
    """Returns the statement once all partitions have reported."""
    return eventually(lambda: json.loads(succeeded(AdminCommands(site.cluster).run("cost", "--json", *options))), "a whole bill")


def rows_of(statement):
    """Checks that the rows add up, and returns them by name."""
    rows, bill = statement["rows"], statement["bill"]
    assert {name: sum(row["items"][name] for row in rows) for name in bill["items"]} == pytest.approx(bill["items"])
    assert sum(row["total"] for row in rows) == pytest.approx(bill["total"])
    return {row["name"]: row for row in rows}


def send(site, topic, count):
    for _ in range(count):
        site.write(topic, [(None, os.urandom(LARGE))])


def test_a_busy_topic_pays_its_traffic_in_the_command_and_the_console(operate):
    site = operate().start()
    site.create("shop.busy")
    site.create("shop-quiet")
    # It is larger, but has no follower, and its producer is in the leader's zone.
    site.create("-archive", replicas=[1])
    send(site, "shop.busy", 4)
    producer = load.producer(site.bootstrap, client_id="loader,rack=rack-1")
    for _ in range(20):
        producer.produce("-archive", os.urandom(LARGE))
    assert producer.flush(60) == 0
    consumer = Consumer({"bootstrap.servers": site.bootstrap, "group.id": "g"})
    consumer.assign([TopicPartition("shop.busy", 0, 0)])
    assert len(consumer.consume(4, 60)) == 4
    consumer.close()
    assert len(Queue(site, "shop.busy").subscribe().session().take(4)) == 4

    statement = complete(site)
    rows = rows_of(statement)
    assert statement["rows"][0]["name"] == "shop.busy"
    expected = {"replication": 2, "estimated_producers": 2 / 3, "estimated_consumers": 2 / 3, "estimated_queues": 2 / 3}
    moved = {name: rows["shop.busy"]["items"][name] / PER_BYTE / (4 * LARGE) for name in expected}
    assert moved == pytest.approx(expected, rel=0.02)
    assert rows["-archive"]["items"]["disks"] > rows["shop.busy"]["items"]["disks"]
    assert rows["-archive"]["total"] < 0.02
    assert rows["shop-quiet"]["total"] < 0.01
    assert rows["(shared)"]["total"] == statement["bill"]["shared"] > 0
    counted = site.cluster.metric("strandline_topic_zone_traffic_bytes_total", topic="shop.busy")
    assert counted == pytest.approx(sum(moved.values()) * 4 * LARGE, rel=0.01)

    api, total = Api(site.nodes[3].http), pytest.approx(rows["shop.busy"]["total"], rel=0.01)
    assert api("topics/shop.busy")["topic"]["cost"]["total"] == total
    assert api("history", topic="shop.busy")["cost"]["total"] == total
    assert rows_of(api("cost"))["shop.busy"]["total"] == total
    for route in ("topics", "history"):
        first = api(route, sort="cost", descending=True)["topics"][0]
        assert (first["name"], first["cost"]["total"]) == ("shop.busy", total)

    text = succeeded(site.command("cost"))
    assert text.splitlines()[1].startswith("shop.busy ")
    assert all(part in text for part in ("\nTOTAL ", "Period: 20", "list prices of AWS", "0.02 between zones", "provisional"))
    assert rows_of(complete(site, "--by", "prefix"))["shop"]["topics"] == 2
    assert rows_of(complete(site, "--separator", "."))["shop"]["topics"] == 1
    given = rows_of(complete(site, "--prefix", "shop,shop.,absent"))
    assert [given[name]["topics"] for name in ("shop", "shop.", "absent", "(other topics)")] == [1, 1, 0, 1]

    done = site.command("cost", "--csv")
    table = list(csv.DictReader(io.StringIO(succeeded(done)), strict=True))
    assert "'-archive" in [row["name"] for row in table]
    assert float(table[0]["total"]) == total
    assert sum(float(row["disks"]) for row in table) == pytest.approx(statement["bill"]["items"]["disks"], abs=1e-4)
    assert (table[0]["currency"], table[0]["price_list"][:3], "Period:" in done.stderr) == ("USD", "AWS", True)
    for mistake in (
        ("--prefix", "shop*"),
        ("--prefix", ""),
        ("--depth", 0),
        ("--csv", "--json"),
        ("--by", "topic", "--depth", 2),
    ):
        assert site.command("cost", *mistake).returncode == 2, mistake


@pytest.mark.expected_lines(*EXPECTED_AFTER_FAULTS)
def test_a_share_survives_a_move_and_a_deletion_and_a_gap_is_named(operate):
    site = operate(settings={"strandline.console.enable": "false"}).start()
    for topic in ("moved", "deleted"):
        site.create(topic, WARM, replicas=[1, 2])
        send(site, topic, 2)
        site.await_tiered(topic)
    before = rows_of(complete(site))
    site.assign("moved", [2, 3])
    site.delete("deleted")
    site.create("deleted")

    statement = complete(site)
    moved = rows_of(statement)["moved"]["items"]
    assert all(moved[name] >= before["moved"]["items"][name] > 0 for name in ("requests", "replication", "estimated_producers"))
    paid = {row["kind"]: row["items"]["estimated_producers"] for row in statement["rows"] if row["name"] == "deleted"}
    assert paid == {"deleted_topic": before["deleted"]["items"]["estimated_producers"], "topic": 0}
    assert "undo window" in str(statement["bill"]["omitted"])
    succeeded(site.command("undelete", "deleted", "--purge"))
    removed = eventually(lambda: rows_of(complete(site))["(removed topics)"], "the end of the purge")
    assert removed["items"]["estimated_producers"] == paid["deleted_topic"]

    def incomplete(note):
        done = AdminCommands(site).run("cost", "--json", bootstrap=site.nodes[2].bootstrap)
        statement = json.loads(done.stdout)
        assert (done.returncode, statement["bill"]["is_complete"], rows_of(statement)["moved"]["is_complete"]) == (
            1,
            False,
            False,
        )
        return any(note in each for each in statement["bill"]["notes"])

    site.nodes[3].freeze()
    eventually(lambda: incomplete("broker 3."), "a note about the frozen broker")
    site.nodes[3].process.send_signal(signal.SIGCONT)
    site.await_whole()
    site.stop(3)
    eventually(lambda: incomplete("No process runs for broker 3."), "a note about the stopped broker")


def test_shared_responses_and_parcels_are_divided_by_what_each_topic_moved():
    with Zoned(latency_s=0.01) as site:
        site.cluster.start()
        for topic, path in (("json", "direct"), ("random", "direct"), ("parcels", "bucket")):
            assert wire.create_topic(site.cluster.bootstrap, topic, 1, {PATH: path}, assignment=[1, 2, 3])[0] == 0
        site.cluster.await_in_sync()
        # Each request has both topics, so each response to a follower has them too.
        producer = load.producer(site.cluster.bootstrap, linger_ms=100)
        for number in range(2000):
            producer.produce("json", json.dumps([{"order": number, "state": "paid", "line": line} for line in range(22)]))
            producer.produce("random", os.urandom(1000))
            assert number % 50 < 49 or producer.flush(60) == 0

        def has_parcels():
            site.run(Load("parcels", 4, 1, settings=TUNED))
            return site.counts().gets >= 4

        eventually(has_parcels, "parcels")
        puts = site.cluster.metric("strandline_parcels_total")
        rows = rows_of(complete(site))
        replicated = {name: rows[name]["items"]["replication"] / PER_BYTE / 2e6 for name in ("json", "random")}
        assert replicated["random"] == pytest.approx(2, rel=0.1)
        assert replicated["json"] < 0.3
        assert rows["parcels"]["items"]["requests"] > puts * 0.005 / 1000 * 30 * 144 > 3 * rows["random"]["items"]["requests"]


def test_a_user_sees_only_the_topics_that_it_may_describe(operate, tmp_path):
    settings = {
        **access.authorizer("ANONYMOUS"),
        "strandline.console.enable": "true",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config": access.jaas(["bob"]),
    }
    site, [port] = operate(1, settings), free_ports(1)
    site.nodes[1].settings["listeners"] += f",SASL_PLAINTEXT://127.0.0.1:{port}"
    site.start()
    for topic in ("mine", "secret", "secret-old"):
        site.create(topic, WARM)
        site.write(topic, numbered(topic))
        site.await_tiered(topic)
    site.delete("secret-old")
    login = tmp_path / "bob.properties"
    login.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={access.jaas([], 'bob')}\n")

    def cost(*options):
        return AdminCommands(site).run("cost", "-F", login, *options, bootstrap=f"127.0.0.1:{port}")

    api = Api(site.nodes[1].http, basic("bob", access.PASSWORD))
    access.grant(site.bootstrap, "bob", "Describe Topic mine")
    denied = cost()
    assert (denied.returncode, denied.stdout, "lacks DESCRIBE on the cluster" in denied.stderr) == (1, "", True)
    assert api.refusal("cost").startswith("403")
    access.grant(site.bootstrap, "bob", "Describe Cluster")
    for statement in (json.loads(succeeded(cost("--json"))), api("cost")):
        rows = rows_of(statement)
        assert (list(rows), "secret" in str(statement)) == (["mine", "(hidden topics)", "(shared)"], False)
        assert rows["(hidden topics)"]["total"] > rows["mine"]["total"] > 0
    text = succeeded(cost("--prefix", "secret"))
    assert "secret (0 topics)" in text
    assert "may not describe" in text


@pytest.mark.parametrize("name", [pytest.param("java", marks=pytest.mark.long(reason="repeats [franz-go]")), "franz-go"])
def test_a_rack_aware_producer_stays_in_its_zone_and_the_bill_knows_it(operate, name):
    site = operate().start()
    client = Client(name, site.bootstrap)
    for topic in ("aware", "plain"):
        load.create(site.cluster, topic, 6)
    client.run("scatter", "aware", 400, "orders,rack=rack-2", "rack-2")
    client.run("scatter", "plain", 400, "orders,rack=rack-2", "")

    def received(topic):
        return {number: node.metric("strandline_topic_bytes_in_total", topic=topic) or 0 for number, node in site.nodes.items()}

    aware, plain = received("aware"), received("plain")
    assert (aware[1], aware[2] > 4e6, aware[3]) == (0, True, 0)
    assert plain[1] + plain[3] > 0
    statement = complete(site)
    rows = rows_of(statement)
    assert rows["aware"]["items"]["producers"] == statement["bill"]["items"]["estimated_producers"] == 0
    assert rows["plain"]["items"]["producers"] == pytest.approx((plain[1] + plain[3]) * PER_BYTE)
    assert site.cluster.metric(TRAFFIC, traffic="producers", basis="counted") == plain[1] + plain[3]
    assert "rack=ZONE" not in str(statement["bill"]["notes"])

    # The broker cannot know the zone of a producer that does not name it, and says so.
    site.create("unnamed")
    send(site, "unnamed", 1)
    assert "rack=ZONE" in str(complete(site)["bill"]["notes"])
