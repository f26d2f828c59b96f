"""SASL: every client with every mechanism, Kafka's tools, bad input, re-authentication, and clusters whose nodes log in."""

import base64
import contextlib
import hashlib
import hmac
import http.server
import json
import re
import resource
import struct
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

from confluent_kafka import KafkaError
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import padding, rsa

TESTS = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(TESTS / each) for each in ("lib", "clients", "clients/python")]

import access  # noqa: E402
import ledger  # noqa: E402
import load  # noqa: E402
import member_threads  # noqa: E402
import messages  # noqa: E402
import wire  # noqa: E402
from adapter import librdkafka_security  # noqa: E402
from broker import free_ports, inherited  # noqa: E402
from certificates import Authority, replace  # noqa: E402
from checks import Failed, Suite, equal, require, wait_until  # noqa: E402
from clients import COMMANDS, Client  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster  # noqa: E402
from kafka_tools import tool  # noqa: E402
from strandline import Strandline  # noqa: E402
from tls import Load  # noqa: E402

PASSWORD = "never-show-this"
MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]
FAILURES = "strandline_sasl_login_failures_total"
AUTHORITY, KEYS, PUBLISHED = Authority("nodes"), {name: rsa.generate_private_key(65537, 2048) for name in ("old", "new")}, ["old"]


def encode(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def key_set(names):
    keys = [{"kty": "RSA", "kid": name, "e": "AQAB", "n": encode(KEYS[name].public_key().public_numbers().n.to_bytes(256))} for name in names]
    return json.dumps({"keys": keys}).encode()


class KeySet(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(key_set(PUBLISHED))

    def log_message(self, *_):
        pass


def token(key="old", algorithm="RS256", **claims):
    claims = {"sub": "alice", "iss": "idp", "aud": "kafka", "scope": "kafka", "iat": int(time.time()), "exp": int(time.time()) + 3600, **claims}
    signed = ".".join(encode(json.dumps(part).encode()) for part in ({"alg": algorithm, "kid": key}, claims)).encode()
    public = KEYS[key].public_key().public_bytes(serialization.Encoding.PEM, serialization.PublicFormat.SubjectPublicKeyInfo)
    signatures = {"RS256": KEYS[key].sign(signed, padding.PKCS1v15(), hashes.SHA256()), "HS256": hmac.digest(public, signed, "sha256"), "none": b""}
    return f"{signed.decode()}.{encode(signatures[algorithm])}"


def credentials(mechanism, user="alice", **more):
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": PASSWORD, **more}


def add_scram(broker, credential):
    program, _, *settings = broker.command()
    subprocess.run([program, "format", "--add-scram", credential, *settings], check=True, env=inherited())


class Login(wire.Connection):
    """A connection that has sent its handshake. `code` is the last error code."""

    def __init__(self, address, mechanism, version=1):
        super().__init__(address, timeout=30)
        self.code = self.ask(17, version, wire.string(mechanism)).int16()

    def step(self, message):
        reader = self.ask(36, 1, struct.pack(">i", len(message)) + message.encode())
        self.code, self.error = reader.int16(), reader.string()
        return reader.take(reader.int32()).decode()

    def proof(self, user, password):
        """Starts SCRAM-SHA-256 and returns the client's final message."""
        first = self.step(f"n,,n={user},r=abc")
        fields = dict(each.split("=", 1) for each in first.split(","))
        salt = base64.b64decode(fields["s"])
        key = hmac.digest(hashlib.pbkdf2_hmac("sha256", password.encode(), salt, int(fields["i"])), b"Client Key", "sha256")
        signature = hmac.digest(hashlib.sha256(key).digest(), f"n={user},r=abc,{first},c=biws,r={fields['r']}".encode(), "sha256")
        return f"c=biws,r={fields['r']},p={base64.b64encode(bytes(a ^ b for a, b in zip(key, signature))).decode()}"

    def rejects(self, message):
        began = time.monotonic()
        self.step(message)
        equal((self.code, self.error), (58, "Authentication failed: invalid credentials"), "the response")
        require(time.monotonic() - began >= 0.09 and self.closed(), "the failure was not delayed, or the connection is open")


def serves(connection):
    try:
        return bool(connection.ask(3, 1, struct.pack(">i", 0)))
    except (wire.Closed, ConnectionError):
        return False


def bearer(address, jwt):
    """Returns whether the listener accepts this token."""
    with Login(address, "OAUTHBEARER") as login:
        if challenge := login.step(f"n,,\1auth=Bearer {jwt}\1\1"):
            login.rejects("\1")
        return not challenge and serves(login)


def clients(check, broker, address, folder):
    def story(name, mechanism):
        security, topic, sent = credentials(mechanism), f"{name}-{mechanism}", ledger.rows(0, 20)
        if mechanism == "OAUTHBEARER":
            security["sasl.password"] = token()
            if name == "java":
                security["sasl.oauthbearer.token.endpoint.url"] = f"file://{replace(folder / 'token', token().encode())}"
        is_encrypted = mechanism in ("PLAIN", "SCRAM-SHA-512")
        if is_encrypted:
            security.update({"security.protocol": "SASL_SSL", "ssl.truststore.location": str(folder / "ca.pem")})
        load.create(broker, topic, retention_ms=-1)
        Client(name, address["SASL_SSL" if is_encrypted else "SASL_PLAINTEXT"], security=security).produce(topic, "none", ledger.write(folder / topic, sent))
        ledger.compare(load.read_all(broker, topic, fetch_wait_max_ms=10), sent, "produced", ("key", "value"))

    # kcat cannot send a signed token.
    cases = [(name, each) for name in COMMANDS for each in MECHANISMS if (name, each) != ("kcat", "OAUTHBEARER")]
    with ThreadPoolExecutor(6) as pool:
        for (name, mechanism), result in [(case, pool.submit(story, *case)) for case in cases]:
            with check(f"{name} logs in with {mechanism}"):
                result.result()


def bad_input(check, broker, address):
    with check("wrong passwords and unknown users get the same delayed error 58"):
        for user in ("alice", "mallory"):
            with Login(address, "PLAIN") as plain, Login(address, "SCRAM-SHA-256") as scram:
                plain.rejects(f"\0{user}\0wrong")
                # As in Kafka, an unknown user gets no salt.
                scram.rejects(scram.proof(user, "wrong") if user == "alice" else f"n,,n={user},r=abc")
        equal(broker.metric(FAILURES, reason="credentials"), 4, "counted failures")
    with check("replayed and truncated SCRAM messages and delegation tokens get error 58"):
        with Login(address, "SCRAM-SHA-256") as login:
            login.step(recorded := login.proof("alice", PASSWORD))
            require(serves(login), "the login failed")
        for change in (lambda _: recorded, lambda proof: proof[:-8], lambda proof: proof[:20]):
            with Login(address, "SCRAM-SHA-256") as login:
                login.rejects(change(login.proof("alice", PASSWORD)))
        for first in ("n,,n=alice", "p=tls-unique,,n=alice,r=a", "n,,n=alice,r=a,tokenauth=true", f"\0alice\0{PASSWORD}"):
            with Login(address, "SCRAM-SHA-256") as login:
                login.rejects(first)
    with check("other mechanisms, other requests and huge frames close the connection"):
        with Login(address, "SCRAM-SHA-1") as login:
            require(login.code == 33 and login.closed(), f"error {login.code}")
        with wire.Connection(address) as new, Login(address, "PLAIN") as started, wire.Connection(address) as huge:
            huge.frame(b"", 524_289)
            require(not serves(new) and huge.closed(), "the broker responded")
            # acls.py checks the responses to small requests.
            started.send(3, 1, struct.pack(">i", 1) + wire.string("t" * 5000))
            require(started.closed(), "the broker responded to a large request")
        with wire.Connection(address) as early, Login(address, "PLAIN") as twice:
            early.send(36, 1, bytes(4))
            require(early.closed(), "the broker responded before the handshake")
            equal(messages.call(twice, "SaslHandshake", 1, {"Mechanism": "PLAIN"}), {"ErrorCode": 34, "Mechanisms": []}, "the second handshake")
    with check("SaslHandshake version 0 is followed by raw frames"):
        for password in (PASSWORD, "wrong"):
            with Login(address, "PLAIN", 0) as login:
                login.frame(f"\0alice\0{password}".encode())
                require(login.closed() if password == "wrong" else login.receive() == b"" and serves(login), password)
    with check("unsigned, forged, expired and foreign tokens are rejected; a new key is found"):
        for jwt in (token(algorithm="none"), token(algorithm="HS256"), token(exp=1), token(aud="x"), token(iss="x"), token(scope="x"), token("new")):
            require(not bearer(address, jwt), f"accepted {jwt}")
        PUBLISHED[:] = ["new"]
        wait_until(lambda: bearer(address, token("new")), "the new key")
        require(not bearer(address, token("old")), "accepted a withdrawn key")


def wrong_passwords(check, address, folder):
    """A client must report the cause. After a mere disconnect, it would retry until its timeout."""
    with check("librdkafka reports a wrong password as an authentication failure"):
        for mechanism in ("PLAIN", "SCRAM-SHA-256"):
            errors, security = [], librdkafka_security(credentials(mechanism, **{"sasl.password": "wrong"}))
            producer = load.producer(address, error_cb=errors.append, **security)
            wait_until(lambda: [producer.poll(0.05)] and any(
                error.code() == KafkaError._AUTHENTICATION and "invalid credentials" in error.str() for error in errors), f"an error of {mechanism}")
            del producer
    with check("java reports a wrong password as an authentication failure"):
        client, said = Client("java", address, security=credentials("SCRAM-SHA-512", **{"sasl.password": "wrong"})), "no error"
        try:
            client.produce("denied", "none", ledger.write(folder / "denied", ledger.rows(0, 1)))
        except Failed as error:
            said = str(error)
        require("SaslAuthenticationException: Authentication failed: invalid credentials" in said, said)


def crowd(broker, address):
    before = broker.memory()[0]
    with contextlib.ExitStack() as stack:
        for n in range(min(10_000, resource.getrlimit(resource.RLIMIT_NOFILE)[0] // 2)):
            connection = stack.enter_context(wire.Connection(address, timeout=30))
            connection.socket.setblocking(False)
            connection.socket.send(struct.pack(">i", 524_288) + bytes(500_000 if n < 500 else 10))
            # This keeps the listener's backlog from overflowing.
            if n % 50 == 0:
                with Login(address, "PLAIN") as login:
                    login.step(f"\0alice\0{PASSWORD}")
                    require(serves(login), "a client was not served")
                # Without the listener's budget, the 500 large frames alone would take 240 MiB.
                grown = broker.memory()[0] - before
                require(grown < (120 << 20) + n * (40 << 10), f"the broker grew by {grown >> 20} MiB with {n} connections")
            if n == 500:
                require(bearer(address, token("new", groups="g" * 10_000)), "a large token was rejected")


def single_broker(suite, folder):
    check, keys = suite.check, http.server.ThreadingHTTPServer(("127.0.0.1", 0), KeySet)
    threading.Thread(target=keys.serve_forever, daemon=True).start()
    *ports, http_port = free_ports(5)
    address = {name: f"127.0.0.1:{port}" for name, port in zip(("PLAINTEXT", "SASL_PLAINTEXT", "SASL_SSL", "SHORT"), ports)}
    replace(folder / "ca.pem", AUTHORITY.pem)
    broker = Strandline({
        "listeners": ",".join(f"{name}://{at}" for name, at in address.items()),
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,SHORT:SASL_PLAINTEXT",
        "ssl.keystore.location": replace(folder / "broker.pem", AUTHORITY.issue("CN=broker")),
        "sasl.enabled.mechanisms": ",".join(MECHANISMS),
        **{f"listener.name.{name.lower()}.plain.sasl.jaas.config": f'Plain required user_alice="{PASSWORD}";' for name in list(address)[1:]},
        "listener.name.short.plain.connections.max.reauth.ms": "300",
        "listener.name.short.strandline.sasl.login.timeout.ms": "3000",
        "listener.name.short.sasl.oauthbearer.jwks.endpoint.url": f"file://{replace(folder / 'keys.json', key_set(['old']))}",
        "strandline.sasl.login.timeout.ms": "60000",
        "sasl.oauthbearer.jwks.endpoint.url": f"http://127.0.0.1:{keys.server_port}/keys",
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": "100",
        "sasl.oauthbearer.expected.audience": "kafka", "sasl.oauthbearer.expected.issuer": "idp", "strandline.sasl.oauthbearer.required.scopes": "kafka"})
    broker.port, broker.second_port = ports[0], http_port
    add_scram(broker, f"SCRAM-SHA-256=[name=alice,password={PASSWORD}]")
    with broker, wire.Connection(address["SHORT"], timeout=30) as silent:
        with check("kafka-configs adds a credential, and kafka-features accepts the metadata version", needed=True):
            server = ("--bootstrap-server", broker.bootstrap)
            tool("ConfigCommand", *server, "--alter", "--add-config", f"SCRAM-SHA-512=[password={PASSWORD}]", "--entity-type", "users", "--entity-name", "alice")
            tool("FeatureCommand", *server, "upgrade", "--feature", "strandline.metadata.version=5")
        clients(check, broker, address, folder)
        bad_input(check, broker, address["SASL_PLAINTEXT"])
        wrong_passwords(check, address["SASL_PLAINTEXT"], folder)
        with check("a key set is read from a file, and again after a change"):
            require(bearer(address["SHORT"], token("old")) and not bearer(address["SHORT"], token("new")), "the listener has other keys")
            replace(folder / "keys.json", key_set(["new"]))
            wait_until(lambda: bearer(address["SHORT"], token("new")), "the new key")
        with check("a silent connection and an expired session are closed"), Login(address["SHORT"], "PLAIN") as login:
            login.step(f"\0alice\0{PASSWORD}")
            wait_until(lambda: not serves(login), "the session to expire")
            require(silent.closed() and broker.metric(FAILURES, reason="timeout"), "no timeout")
            wait_until(lambda: broker.metric("strandline_sasl_expired_connections_total") == 1, "1 expired connection")
        with check("a session also expires if its connection moves between threads"), Login(address["SHORT"], "PLAIN") as login:
            login.step(f"\0alice\0{PASSWORD}")
            with contextlib.suppress(wire.Closed, ConnectionError):
                member_threads.move_back_and_forth(login, rounds=20_000)
            wait_until(lambda: broker.metric("strandline_sasl_expired_connections_total") == 2, "2 expired connections")
        with check("a re-authentication that is never completed times out"), Login(address["SHORT"], "PLAIN") as login:
            login.step(f"\0alice\0{PASSWORD}")
            equal(login.ask(17, 1, wire.string("PLAIN")).int16(), 0, "the second handshake")
            require(login.closed() and broker.metric(FAILURES, reason="timeout") >= 2, "no timeout")
        with check("10,000 connections that never log in use little memory, and clients are served"):
            crowd(broker, address["SASL_PLAINTEXT"])
        with check("the log shows no secret; the log and the metrics are clean"):
            # Each part of a token starts with these letters. So can a random id, which is shorter.
            tokens = [line for line in broker.logged("eyJ") if re.search(r"eyJ[\w-]{22}", line)]
            equal(broker.logged(PASSWORD) + tokens + broker.complaints() + broker.metrics_problems(), [], "problems")


def scram_cluster(suite):
    """The plain listener only serves the checks. Sessions are short, so brokers and the producer must renew theirs."""
    jaas = f'Scram required username="node" password="{PASSWORD}";'
    cluster = Cluster(settings={
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        **access.authorizer("ANONYMOUS", "node"),
        "inter.broker.listener.name": "INTERNAL", "sasl.enabled.mechanisms": "SCRAM-SHA-512", "connections.max.reauth.ms": "2000",
        "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512", "listener.name.internal.scram-sha-512.sasl.jaas.config": jaas,
        "sasl.mechanism.controller.protocol": "SCRAM-SHA-256", "listener.name.controller.scram-sha-256.sasl.jaas.config": jaas})
    internal = [f"127.0.0.1:{port}" for port in free_ports(3)]
    for broker, address in zip(cluster.brokers.values(), internal):
        broker.settings["listeners"] += f",INTERNAL://{address}"
        add_scram(broker, f"SCRAM-SHA-512=[name=node,password={PASSWORD}]")
    with cluster:
        with suite.check("cluster: replicates while a producer re-authenticates", needed=True):
            load.create(cluster, "orders", 3, retention_ms=-1)
            producing = Load(SimpleNamespace(bootstrap=",".join(internal)), "orders", 3, credentials("SCRAM-SHA-512", "node"))
            wait_until(lambda: cluster.metric("strandline_sasl_reauthentications_total") >= 3, "re-authentications")
            require(cluster.metric("strandline_sasl_logins_total", listener="CONTROLLER"), "no login on the controller listener")
        with suite.check("cluster: survives the loss of its controller, and rejects a node with a wrong password", needed=True):
            lost = cluster.brokers[wait_until(lambda: wire.controller(cluster.bootstrap), "a controller")]
            lost.kill()
            producing.progresses()
            setting = "listener.name.controller.scram-sha-256.sasl.jaas.config"
            lost.settings[setting] = jaas.replace(PASSWORD, "wrong")
            lost.spawn()
            wait_until(lambda: cluster.logged("does not accept the name and password"), "a rejection")
            lost.kill()
            lost.settings[setting] = jaas
            lost.start()
            cluster.await_in_sync()
        with suite.check("cluster: every record is stored once, and the logs are clean"):
            producing.target, producing.settings = cluster, {}
            producing.finish()
            equal(cluster.complaints([*EXPECTED_AFTER_FAULTS, "does not accept the name and password"]) + cluster.logged(PASSWORD), [], "log lines")


def encrypted_cluster(suite, folder):
    """The plain listener only serves the checks."""
    cluster = Cluster(settings={
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_SSL,CONTROLLER:SASL_SSL", "inter.broker.listener.name": "INTERNAL",
        "ssl.keystore.location": replace(folder / "node.pem", AUTHORITY.issue("CN=node")),
        "ssl.truststore.location": replace(folder / "nodes.pem", AUTHORITY.pem),
        "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
        **dict.fromkeys(("sasl.jaas.config", "listener.name.controller.plain.sasl.jaas.config"), access.jaas(["node"], own="node"))})
    for broker in cluster.brokers.values():
        broker.settings["listeners"] += ",INTERNAL://127.0.0.1:0"
    with cluster, suite.check("cluster: replicates over SASL_SSL with PLAIN"):
        load.create(cluster, "orders", retention_ms=-1)
        load.send(cluster, "orders", ledger.rows(0, 20))
        for listener in ("INTERNAL", "CONTROLLER"):
            for name in ("strandline_sasl_logins_total", "strandline_tls_handshakes_total"):
                wait_until(lambda: cluster.metric(name, listener=listener), f"{name} of {listener}")
        cluster.await_in_sync()
        equal(cluster.complaints(EXPECTED_AFTER_FAULTS) + cluster.logged(PASSWORD), [], "log lines")


def main():
    suite = Suite("sasl")
    most = min(resource.getrlimit(resource.RLIMIT_NOFILE)[1], 32_768)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with tempfile.TemporaryDirectory() as folder, suite.story():
        single_broker(suite, Path(folder))
    with suite.check("Kafka's default mechanism stops the start with advice"), contextlib.closing(Strandline({"listeners": "SASL_PLAINTEXT://127.0.0.1:0"})) as broker:
        require("list only PLAIN" in broker.refuses()[1], broker.log_tail())
    with suite.story():
        scram_cluster(suite)
    with tempfile.TemporaryDirectory() as folder, suite.story():
        encrypted_cluster(suite, Path(folder))
    suite.finish()


if __name__ == "__main__":
    main()
