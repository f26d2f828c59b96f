"""`top` and `clients`, compared with what the clients have done."""

import contextlib
import json
import os
import pty
import select
import ssl
import subprocess
import termios

import pytest
from confluent_kafka import Producer, libversion

import access
import messages
import wire
from broker import free_ports, inherited
from certificates import Authority, replace
from client_commands import Commands
from console_api import Api, basic
from operated import COLD, batch_of, eventually, numbered
from replay_broker import ReplayBroker, await_same
from share_queue import Queue
from strandline import binary

SECURED = {
    **access.authorizer("ANONYMOUS"),
    "strandline.audit.log.file": "audit.log",
    "sasl.enabled.mechanisms": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config": access.jaas(["alice", "bob"]),
}
BATCH = batch_of(numbered("a", 500))
PRODUCE, API_VERSIONS = 0, 18


def send(connection, topic, client_id, acks=-1):
    """Returns the error code of a batch."""
    return wire.produce_answer(connection.ask(PRODUCE, 9, wire.produce_body(topic, 0, BATCH, acks), client_id))[0]


def greeted(address, client_id, source=None):
    connection = wire.Connection(address, timeout=60, source=source)
    connection.ask(API_VERSIONS, 3, wire.compact("loader") + wire.compact("1.2") + b"\0", client_id)
    return connection


def rows(commands, by, *words):
    return {row[by]: row for row in commands.result("top --by", by, *words)["rows"]}


def test_the_load_on_all_brokers_adds_up_and_a_disconnect_spares_the_brokers(operate):
    site = operate().start()
    admin = Commands(site.bootstrap)
    site.create("first", replicas=[1, 2, 3])
    site.create("second", replicas=[2, 3, 1])
    for topic in ("first", "second"):
        site.write(topic, numbered("ready", 1))
    # This producer reconnects for each batch, and has left. Its id is that of a broker.
    for topic in ("first", "second", "second"):
        with greeted(site.leader(topic).bootstrap, "strandline-2", "127.0.0.9") as connection:
            assert send(connection, topic, "strandline-2") == 0
    [rogue] = admin.result("top --host 127.0.0.9")["rows"]
    assert (rogue["user"], rogue["client_id"], rogue["software"]) == ("ANONYMOUS", "strandline-2", ["loader 1.2"])
    assert (rogue["requests"], rogue["new_connections"]) == (6, 3)
    topics = rows(admin, "topic", "--host", "127.0.0.9")
    assert (topics["first"]["bytes_in"], topics["second"]["bytes_in"]) == (len(BATCH), 2 * len(BATCH))
    assert sum(row["bytes_in"] for row in topics.values()) == rogue["bytes_in"] < 3 * len(BATCH) + 500
    view = Api(site.nodes[3].http)("clients", sort="bytes_in", limit=1)
    assert view["rows"][0]["bytes_in"] == rogue["bytes_in"]
    assert view["total"]["bytes_in"] == rogue["bytes_in"] + view["others"]["bytes_in"]
    assert view["brokers"]["bytes_out"] > 0
    assert "127.0.0.9" in admin.run("top --sort bytes-in").decode().splitlines()[1]

    targets = [greeted(node.bootstrap, "loader") for node in site.nodes.values()]
    with greeted(site.bootstrap, "loader", "127.0.0.8") as bystander:
        assert "--user, --client-id or --host" in admin.error("clients disconnect", code=2)
        assert admin.result("clients disconnect --client-id loader --dry-run")["count"] == 4
        closed = admin.result("clients disconnect --host 127.0.0.1")["connections"]
        assert [each["broker"] for each in closed if each["client_id"] == "loader"] == [1, 2, 3]
        assert {each["client_id"] for each in closed} <= {"loader", "strandline-admin", "tests"}
        for connection in targets:
            with connection:
                assert connection.closed()
        assert "reconnect" in admin.run("clients disconnect --client-id loader").decode()
        assert bystander.closed()
    assert "no open connection" in admin.error("clients disconnect --client-id absent")

    site.stop(3)
    survivor = Commands(site.nodes[1].bootstrap)
    eventually(lambda: survivor.result("cluster")["down"] == [3], "the fencing")
    for line in ("top", "clients list"):
        assert "broker 3 did not report" in survivor.error(line)


def test_errors_throttling_and_reads_from_the_bucket_have_their_client(operate):
    site = operate(1).start()
    admin = Commands(site.bootstrap)
    site.create("old", COLD)
    producer = Producer({"bootstrap.servers": site.bootstrap, "client.id": "real"})
    producer.produce("old", b"x" * 100_000)
    assert producer.flush(60) == 0
    assert rows(admin, "client_id")["real"]["software"][0].endswith(libversion()[0])

    def bucket_bytes():
        with wire.Connection(site.bootstrap) as connection:
            wire.fetch_many(connection, [("old", 0, 0)], "replay")
        return rows(admin, "topic", "--client-id", "replay")["old"]["bucket_bytes"]

    assert eventually(bucket_bytes, "a read from the bucket") >= 100_000

    admin.run("quotas set --client-id slow producer_byte_rate=100")

    def quota():
        with wire.Connection(site.bootstrap) as connection:
            send(connection, "old", "slow")
        return rows(admin, "client_id", "--topic", "old")["slow"]["quota"]

    assert eventually(quota, "the throttle") == "producer_byte_rate"
    with wire.Connection(site.bootstrap) as connection:
        wire.fetch_many(connection, [("old", 0, 999)], "lost")
        connection.send(PRODUCE, 9, wire.produce_body("typo", 0, BATCH, 0), "lost")
        assert connection.closed()
    errors = {topic: row["errors_by_name"] for topic, row in rows(admin, "topic", "--client-id", "lost").items()}
    assert errors == {"old": {"OFFSET_OUT_OF_RANGE": 1}, "typo": {"UNKNOWN_TOPIC_OR_PARTITION": 1}, None: {}}

    with greeted(site.bootstrap, "\x1b[2J" + "x" * 30_000):
        text = admin.run("top") + admin.run("clients list")
    assert b"\x1b" not in text
    assert len(text) < 8000


@pytest.mark.expected_lines("login", "authentication")
def test_the_log_names_a_throttled_client_that_closes(operate):
    site = operate(1).start()
    site.create("readings")
    Commands(site.bootstrap).run("quotas set --client-id sensor producer_byte_rate=10")

    def logged():
        with greeted(site.bootstrap, "sensor") as connection:
            send(connection, "readings", "sensor")
        return site.cluster.logged("a throttled client closed", 'user="ANONYMOUS" client_id="sensor"')

    eventually(logged, "the line")


def test_failed_logins_are_named_and_the_views_follow_the_acls(operate, tmp_path):
    site = operate(1, {**SECURED, "strandline.console.enable": "true", "strandline.console.listener.name": "SASL_PLAINTEXT"})
    address = f"127.0.0.1:{free_ports(1)[0]}"
    site.nodes[1].settings["listeners"] += f",SASL_PLAINTEXT://{address}"
    site.start().create("secret")
    login = f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={access.jaas([], 'alice')}"
    (tmp_path / "alice").write_text(login)
    alice = Commands(address, "--command-config", tmp_path / "alice")
    for line in ("top", "clients list"):
        assert "not authorized" in alice.error(line)
    access.grant(site.bootstrap, "alice", "Describe Cluster")

    for user in ("bob", "a-mistyped-password"):
        with greeted(address, "tests", "127.0.0.7") as connection:
            messages.call(connection, "SaslHandshake", 1, {"Mechanism": "PLAIN"})
            assert messages.call(connection, "SaslAuthenticate", 1, {"AuthBytes": f"\0{user}\0old"})["ErrorCode"]
    failed = rows(alice, "user", "--host", "127.0.0.7")
    assert {user: (row["failed_logins"], row["error"], row["software"]) for user, row in failed.items()} == dict.fromkeys(
        ("bob", None), (1, "SASL_AUTHENTICATION_FAILED", ["loader 1.2"])
    )

    assert Api(site.nodes[1].http, basic("bob", "old")).refusal("topics").startswith("401")
    assert rows(alice, "user", "--client-id", "strandline-console")["bob"]["failed_logins"] == 1

    with access.log_in(address, "bob") as bob:
        assert send(bob, "secret", "denied") != 0
        assert rows(alice, "client_id")["denied"]["error"] == "TOPIC_AUTHORIZATION_FAILED"
        view = alice.result("top --by user,topic")
        assert "secret" not in json.dumps(view)
        assert (view["has_hidden_topics"], view["others"]["bytes_in"]) == (True, len(BATCH))
        assert "DESCRIBE" in alice.error("top --topic secret")
        assert "not authorized" in alice.error("clients disconnect --user bob")
        assert alice.result("clients list --user User:bob")["count"] == 1
        access.grant(site.bootstrap, "alice", "Alter Cluster", "Describe Topic secret")
        assert rows(alice, "user", "--topic", "secret")["bob"]["errors"] == 1
        assert alice.result("clients disconnect --user bob")["count"] == 1
        assert bob.closed()
    eventually(lambda: '"disconnect":{' in (site.nodes[1].dir / "audit.log").read_text(), "the audit line")


def test_queues_searches_the_console_and_a_replay_broker_count(operate):
    site = operate(1).start()
    admin = Commands(site.bootstrap)
    queue = Queue(site.nodes[1], "jobs").create().subscribe()
    queue.write(10)
    queue.session().take(10)
    queue.disconnect()
    assert rows(admin, "topic")["jobs"]["bytes_out"] > 0

    site.create("old", COLD)
    site.write("old", numbered("a"))
    assert len(admin.values("old --key a-7")) == 1
    assert len(Api(site.nodes[1].http).messages("old")) == 20
    readers = rows(admin, "client_id", "--topic", "old")
    assert 0 < readers["strandline-admin"]["bytes_out"] <= readers["strandline-console"]["bytes_out"]

    site.cut()
    with contextlib.closing(ReplayBroker(site)) as replay:
        await_same(site, replay.start(), "old")
        on_replay = Commands(replay.bootstrap)
        assert rows(on_replay, "topic")["old"]["bucket_bytes"] > 0
        with greeted(replay.bootstrap, "reader") as connection:
            assert on_replay.result("clients disconnect --client-id reader")["count"] == 1
            assert connection.closed()


@pytest.mark.expected_lines("handshake")
def test_a_certificate_names_its_user_and_a_failed_handshake_its_host(operate, tmp_path):
    authority = Authority("ours")
    trusted = replace(tmp_path / "trusted", authority.pem)
    stores = {"ssl.keystore.location": replace(tmp_path / "node", authority.issue("CN=node")), "ssl.truststore.location": trusted}
    site = operate(1, {**stores, "ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM", "ssl.client.auth": "required"})
    address = f"127.0.0.1:{free_ports(1)[0]}"
    site.nodes[1].settings["listeners"] += f",SSL://{address}"
    site.start().create("t")
    admin = Commands(site.bootstrap)
    context = ssl.create_default_context(cafile=trusted)
    with contextlib.suppress(OSError), wire.Connection(address, tls=context, source="127.0.0.6") as connection:
        connection.closed()
    assert eventually(lambda: rows(admin, "host")["127.0.0.6"], "the failure")["error"] == "SSL_HANDSHAKE_FAILED"
    context.load_cert_chain(replace(tmp_path / "app", authority.issue("CN=app")))
    with wire.Connection(address, tls=context) as connection:
        assert send(connection, "t", "app") == 0
        assert rows(admin, "user", "--topic", "t")["CN=app"]["bytes_in"] == len(BATCH)


@pytest.mark.parametrize("key", [b"q", b"\x03"])
def test_top_refreshes_in_a_terminal_and_restores_it(broker, key):
    screen, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (12, 70))
    modes = termios.tcgetattr(terminal)
    shown = bytearray()

    def shows(text):
        while select.select([screen], [], [], 0)[0]:
            shown.extend(os.read(screen, 1 << 16))
        return text in shown

    line = [binary(), "top", "--bootstrap-server", broker.bootstrap]
    with subprocess.Popen(line, stdin=terminal, stdout=terminal, env={**inherited(), "TERM": "xterm"}) as top:
        try:
            eventually(lambda: shows(b"(total)"), "the first view")
            with greeted(broker.bootstrap, "newcomer"):
                eventually(lambda: shows(b"newcomer"), "a refresh")
            os.write(screen, b"s")
            eventually(lambda: shows(b"sorted by bytes in"), "another order")
            os.write(screen, key)
            eventually(lambda: shows(b"\x1b[?1049l"), "the original screen")
            assert top.wait(60) == 0
        finally:
            top.kill()
    assert termios.tcgetattr(terminal) == modes
    assert max(len(part.split("\r")[0].split("\x1b")[0]) for part in shown.decode().split("\x1b[K")) <= 70
    os.close(screen)
    os.close(terminal)
