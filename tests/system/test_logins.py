"""A connection lasts as long as its password, and passwords change without a restart or a lock-out."""

import contextlib
import subprocess

import pytest

import access
import wire
from broker import free_ports, inherited
from client_commands import Commands
from console_api import Api, basic
from operated import eventually, numbered
from replay_broker import ReplayBroker
from sasl import Login, serves
from strandline import binary

SCRAM = "SCRAM-SHA-256"
FETCH = 1


def start(site):
    """Gives each node a listener with logins. Returns their addresses."""
    addresses = {number: f"127.0.0.1:{port}" for number, port in zip(site.nodes, free_ports(len(site.nodes)), strict=True)}
    for number, node in site.nodes.items():
        node.settings["listeners"] += f",USERS://{addresses[number]}"
        node.settings["listener.security.protocol.map"] = "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT"
    site.start()
    return addresses


@pytest.fixture
def log_in():
    """Returns an open connection, or None if the broker rejects the password."""
    with contextlib.ExitStack() as stack:

        def attempt(address, user, password, mechanism=SCRAM):
            login = stack.enter_context(Login(address, mechanism))
            with contextlib.suppress(KeyError):  # An unknown user gets no salt.
                login.step(login.proof(user, password) if mechanism == SCRAM else f"\0{user}\0{password}")
            return None if login.code else login

        yield attempt


def test_connections_end_with_their_password(operate, log_in):
    site = operate(3, {"sasl.enabled.mechanisms": SCRAM, "strandline.console.enable": "true"})
    addresses = start(site)
    commands = Commands(site.bootstrap)
    site.create("orders", replicas=[1])

    def connect(user, password):
        return [eventually(lambda at=at: log_in(at, user, password), f"the login of {user}") for at in addresses.values()]

    for user in ("kept", "deleted", "changed", "overlapping"):
        commands.run(f"users set {user} --mechanism {SCRAM}", stdin=b"old")
    kept, deleted, changed, old = (connect(user, "old") for user in ("kept", "deleted", "changed", "overlapping"))
    deleted[0].send(FETCH, 12, wire.fetch_body("orders", max_wait=600_000))
    commands.run("users set kept", stdin=b"old")
    commands.run("users set overlapping --overlap 1d", stdin=b"new")
    commands.run("users set changed", stdin=b"new")
    commands.run("users delete deleted")
    assert all(connection.closed() for connection in changed + deleted)
    new = connect("overlapping", "new")
    assert all(serves(connection) for connection in kept + old + new)
    assert [it["user"] for it in commands.result("users list") if "old_password_until" in it] == ["overlapping"]

    console = Api(site.nodes[2].http, basic("overlapping", "old"))
    console("topics")
    commands.run("users set overlapping --overlap 1s", stdin=b"new")
    assert all(connection.closed() for connection in old)
    assert all(serves(connection) for connection in kept + new)
    assert not log_in(addresses[1], "overlapping", "old")
    assert console.refusal("topics").startswith("401")


def test_an_overlap_survives_a_restart_and_a_rebuild(operate, log_in):
    site = operate(1, {"sasl.enabled.mechanisms": SCRAM})
    address = start(site)[1]
    for password in (b"old", b"new"):
        Commands(site.bootstrap).run(f"users set shop --mechanism {SCRAM} --overlap 1d", stdin=password)
    site.kill()
    site.start()
    assert log_in(address, "shop", "old")
    site.cut()
    site.rebuild()
    assert [bool(log_in(address, "shop", password)) for password in ("old", "new", "other")] == [True, True, False]


def test_a_replay_broker_closes_the_connections_of_a_deleted_user(operate, log_in):
    site = operate(1).start()
    Commands(site.bootstrap).run(f"users set shop --mechanism {SCRAM}", stdin=b"secret")
    site.cut()
    broker = ReplayBroker(site, settings={"sasl.enabled.mechanisms": SCRAM})
    broker.settings["listeners"] = f"SASL_PLAINTEXT://{broker.bootstrap}"
    with broker:
        connection = eventually(lambda: log_in(broker.bootstrap, "shop", "secret"), "the login")
        Commands(site.bootstrap).run("users delete shop")
        site.cut()
        eventually(lambda: not serves(connection), "the connection to close")


@pytest.mark.expected_lines("cannot load a changed file of passwords")
def test_the_administrator_gets_a_new_password_node_by_node(operate, log_in, tmp_path):
    site = operate(3, {"sasl.enabled.mechanisms": "PLAIN", "strandline.ssl.reload.interval.ms": 200})
    old_secrets = f"admin.password=old\nnode.password={access.PASSWORD}\n"
    installed = {number: tmp_path / f"{number}-secrets.properties" for number in site.nodes}
    for number, node in site.nodes.items():
        installed[number].write_text(old_secrets)
        admin, own = (f'"${{file:{installed[number]}:{name}.password}}"' for name in ("admin", "node"))
        entry = f"Plain required user_admin={admin} username=node password={own} user_node={own};"
        node.settings |= {"sasl.jaas.config": entry, "inter.broker.listener.name": "USERS"}
        node.settings["sasl.mechanism.inter.broker.protocol"] = "PLAIN"
    addresses = start(site)
    for number, node in site.nodes.items():
        folder = tmp_path / f"prod/nodes/{number}"
        folder.mkdir(parents=True)
        (folder / "secrets.properties").write_text(old_secrets)
        settings = f"node.id={number}\nadvertised.listeners=USERS://{addresses[number]}\n"
        (folder / "server.properties").write_text(f"{settings}sasl.jaas.config={node.settings['sasl.jaas.config']}")
    profile = tmp_path / "prod/admin.properties"
    login = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=admin\nsasl.password=old\n"
    profile.write_text(f"bootstrap.servers={','.join(addresses.values())}\n{login}")

    def run(line):
        env = inherited() | {"XDG_CONFIG_HOME": str(tmp_path)}
        done = subprocess.run([binary(), *line.split()], env=env, cwd=tmp_path, text=True, capture_output=True, timeout=90)
        assert done.returncode == 0, done

    assert "init rotate" in Commands(site.bootstrap).error("users set admin", stdin=b"new")
    run("profile create prod --command-config prod/admin.properties --use")
    run("profile create other --command-config prod/admin.properties --bootstrap-server 127.0.0.1:1")
    for number in site.nodes:
        run("init rotate prod")
        run("topics list")
        assert profile.read_text().endswith(login)
        connection = log_in(addresses[number], "admin", "old", "PLAIN")
        installed[number].write_text((tmp_path / f"prod/nodes/{number}/secrets.properties").read_text())
        assert connection.closed()
    run("init rotate prod --finish")
    run("topics list")
    run("topics list --command-config prod/admin.properties")
    assert "=old" in (tmp_path / "strandline/profiles/other.properties").read_text()

    installed[1].write_text(installed[1].read_text().replace(access.PASSWORD, "only-here"))
    site.await_line("cannot load a changed file of passwords", "logs in to the other brokers")
    site.create("orders", replicas=[1, 2])
    assert site.write("orders", numbered("order"))
    assert log_in(addresses[1], "node", access.PASSWORD, "PLAIN")
