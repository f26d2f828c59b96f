"""Changes TLS and SASL settings of running brokers, including passwords, which must appear in no response, log or object."""

import ssl
import sys
import tempfile
import time
from pathlib import Path

from cryptography.hazmat.primitives import serialization

TESTS = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(TESTS / each) for each in ("lib", "clients", "clients/python")]

import messages  # noqa: E402
import wire  # noqa: E402
from admin_steps import BROKER, DELETE, SET, alter, describe  # noqa: E402
from broker import free_ports  # noqa: E402
from certificates import Authority, replace  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from sasl import bearer, key_set, token  # noqa: E402
from strandline import EXPORTING, Strandline  # noqa: E402

OLD, NEW = Authority("old"), Authority("new")
JAAS = "listener.name.users.plain.sasl.jaas.config"


def asking(address):
    def ask(api, version, request):
        with wire.Connection(address, timeout=60) as connection:
            return messages.call(connection, api, version, request)
    return ask


def change(address, settings, node="1"):
    """Sets the settings, or deletes those whose value is None. Returns the error message, or None."""
    [result] = alter(asking(address), BROKER, node, *((DELETE if value is None else SET, name, value) for name, value in settings.items()))["Responses"]
    require("MARK" not in repr(result), result)
    return result["ErrorMessage"] if result["ErrorCode"] else None


def log_in(connection, password, mechanism="PLAIN"):
    return not (messages.call(connection, "SaslHandshake", 1, {"Mechanism": mechanism})["ErrorCode"]
                or messages.call(connection, "SaslAuthenticate", 1, {"AuthBytes": f"\0alice\0{password}"})["ErrorCode"])


def accepts(address, password):
    with wire.Connection(address, timeout=60) as connection:
        return log_in(connection, password)


def serves(address, authority, newest=ssl.TLSVersion.TLSv1_3):
    trust = ssl.create_default_context(cadata=authority.pem.decode())
    trust.verify_flags &= ~ssl.VERIFY_X509_STRICT
    trust.maximum_version = newest
    try:
        with wire.Connection(address, timeout=60, tls=trust) as connection:
            return bool(messages.call(connection, "ApiVersions", 0, {})["ApiKeys"])
    except (OSError, wire.Closed):
        return False


def encrypted_store(authority):
    store = authority.issue("CN=broker")
    key = serialization.load_pem_private_key(store, None).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.BestAvailableEncryption(b"MARK-key"))
    return key.decode(), store[store.index(b"-----BEGIN CERT"):].decode()


def one_broker(check, folder):
    ports = free_ports(5)
    admin, users, apps, added = (f"127.0.0.1:{port}" for port in ports[1:])
    listeners, protocols = f"PLAINTEXT://{admin},USERS://{users},APPS://{apps}", "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,APPS:SSL"
    broker = Strandline({**EXPORTING, "listeners": listeners, "listener.security.protocol.map": protocols, "strandline.log.level": "trace",
                         "sasl.enabled.mechanisms": "PLAIN", JAAS: 'Plain required user_alice="first";', "connections.max.reauth.ms": "600000",
                         "ssl.keystore.location": replace(folder / "old.pem", OLD.issue("CN=broker"))})
    broker.second_port, broker.port = ports[:2]
    key, chain = encrypted_store(NEW)

    def store(listener, password="MARK-key"):
        values = {"keystore.location": "", "keystore.key": key, "keystore.certificate.chain": chain, "key.password": password}
        return {f"listener.name.{listener}.ssl.{name}": value for name, value in values.items()}

    with broker:
        with check("a new PLAIN password replaces the old one, also for open connections"), wire.Connection(users, timeout=60) as earlier:
            require(log_in(earlier, "first"), "the first password fails")
            equal(change(admin, {JAAS: 'Plain required user_alice="MARK-second";'}), None, "error")
            equal([accepts(users, "first"), accepts(users, "MARK-second"), earlier.closed()], [False, True, True], "logins")
        with check("mechanisms can be enabled"), wire.Connection(users, timeout=60) as earlier:
            equal(change(admin, {"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512"}), None, "error")
            equal(messages.call(earlier, "SaslHandshake", 1, {"Mechanism": "SCRAM-SHA-512"})["ErrorCode"], 0, "error code")
        with check("OAUTHBEARER is enabled, and keeps its keys over a later change"):
            prefix, keys = "listener.name.users.oauthbearer.sasl.oauthbearer", replace(folder / "keys.json", key_set(["old"]))
            settings = {f"{prefix}.jwks.endpoint.url": f"file://{keys}", f"{prefix}.expected.audience": "kafka", f"{prefix}.expected.issuer": "idp"}
            equal((change(admin, {**settings, "sasl.enabled.mechanisms": "PLAIN,OAUTHBEARER"}), bearer(users, token())), (None, True), "error and login")
            Path(keys).unlink()
            equal(change(admin, {f"{prefix}.expected.issuer": "other"}), None, "error")
            equal([bearer(users, token()), bearer(users, token(iss="other"))], [False, True], "logins")
        with check("a key store changes together with its password"):
            require(change(admin, store("apps", "MARK-wrong")) and serves(apps, OLD), "a wrong password was accepted")
            equal(change(admin, store("apps")), None, "error")
            equal([serves(apps, OLD), serves(apps, NEW)], [False, True], "handshakes")
        with check("TLS versions and client authentication change"):
            require(serves(apps, NEW, ssl.TLSVersion.TLSv1_2), "TLS 1.2 fails")
            equal(change(admin, {"ssl.enabled.protocols": "TLSv1.3"}), None, "error")
            require(not serves(apps, NEW, ssl.TLSVersion.TLSv1_2), "TLS 1.2 still works")
            required = {"listener.name.apps.ssl.client.auth": "required", "listener.name.apps.ssl.truststore.certificates": OLD.pem.decode()}
            equal((change(admin, required), serves(apps, NEW)), (None, False), "error and handshake")
            equal((change(admin, dict.fromkeys(required)), serves(apps, NEW)), (None, True), "error and handshake")
        with check("a TLS listener is added with its own store"):
            listener = {"listeners": f"{listeners},ADDED://{added}", "listener.security.protocol.map": f"{protocols},ADDED:SSL"}
            require(change(admin, {**listener, **store("added", "MARK-wrong")}), "a wrong password was accepted")
            equal((change(admin, {**listener, **store("added")}), serves(added, NEW)), (None, True), "error and handshake")
        with check("unusable and ineffective security settings are refused with a reason"):
            for name, value, reason in (
                    (JAAS, "MARK", "must have the form"), (JAAS, 'Plain required user_alice="${file:MARK:a}";', "reference"),
                    ("sasl.enabled.mechanisms", "GSSAPI", "GSSAPI"), ("ssl.cipher.suites", "TLS_AES_128_GCM_SHA256,RC4", "not supported"),
                    ("ssl.key.password", "MARK", "needs the prefix"), ("listener.name.typo.ssl.key.password", "MARK", "no TLS listener"),
                    ("listener.name.apps.plain.sasl.jaas.config", "MARK", "no SASL listener"), ("principal.builder.class", "a.B", "does not have"),
                    ("listener.name.users.plain.sasl.server.callback.handler.class", "a.B", "does not have"),
                    ("delegation.token.secret.key", "MARK", "does not have")):
                require(reason in (said := change(admin, {name: value}) or ""), f"{name}: {said!r}")
            require("per broker" in change(admin, {JAAS: "MARK"}, ""), "a cluster-wide password")
        with check("the changes survive a restart"):
            broker.restart()
            equal([accepts(users, "first"), accepts(users, "MARK-second"), serves(apps, NEW), serves(added, NEW)], [False, True, True, True], "results")
        with check("DescribeConfigs, the log and the bucket contain no password"):
            described = describe(asking(admin), BROKER, "1")
            [entry] = [each for each in described["Results"][0]["Configs"] if each["Name"] == JAAS]
            equal((entry["Value"], entry["IsSensitive"], entry["ConfigSource"]), (None, True, 2), JAAS)

            def exported():
                objects = b"".join(each.read_bytes() for each in broker.bucket_dir().rglob("*") if each.is_file())
                return b"listener.name.added.ssl.key.password" in objects and objects
            shown = repr(described).encode() + wait_until(exported, "the export") + broker.log_path.read_bytes()
            require(not any(each.encode() in shown for each in ("MARK", key.splitlines()[1])), "a password is visible")
    with check("a broker does not start with delegation.token.secret.key"):
        broker = Strandline({"delegation.token.secret.key": "MARK"})
        said = broker.refuses()[1]
        broker.close()
        require("no delegation tokens" in said and "MARK" not in said, said)


def rotate_between_brokers():
    def jaas(own, *accepted):
        return f'Plain required username="{own}" password="{own}" ' + " ".join(f'user_{each}="{each}"' for each in accepted) + ";"

    name = "listener.name.internal.plain.sasl.jaas.config"
    cluster = Cluster(settings={"sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", name: jaas("old", "old"),
                                "inter.broker.listener.name": "INTERNAL", "connections.max.reauth.ms": "1000"})
    for broker, port in zip(cluster.brokers.values(), free_ports(3)):
        broker.settings["listeners"] += f",INTERNAL://127.0.0.1:{port}"
        broker.settings["listener.security.protocol.map"] = "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,INTERNAL:SASL_PLAINTEXT"
    with cluster:
        equal(wire.create_topic(cluster.bootstrap, "copied", assignment=[1, 2, 3])[0], 0, "error code")
        for step in (jaas("old", "old", "new"), jaas("new", "old", "new"), jaas("new", "new")):
            for node, broker in cluster.brokers.items():
                equal(change(broker.bootstrap, {name: step}, str(node)), None, "error")
        # Write for longer than a session lasts, so that every follower has to log in again.
        end = time.monotonic() + 2
        with wire.Connection(cluster.brokers[1].bootstrap, timeout=60) as connection:
            while time.monotonic() < end:
                batch = wire.batch(wire.record(0, None, b"value"), base_timestamp=int(1000 * time.time()))
                equal(wire.produce(connection, "copied", 0, batch)[0], 0, "error code")


def no_lock_out(folder):
    def stores(keys=None, trusted=None):
        values = {"keystore": keys, "truststore": trusted}
        return {f"listener.name.controller.ssl.{kind}.location": replace(folder / f"{kind}-{hash(it)}.pem", it) for kind, it in values.items() if it}

    cluster = Cluster(settings={"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL", "ssl.client.auth": "required",
                                **stores(OLD.issue("CN=node"), OLD.pem)})
    with cluster:
        for wrong in (stores(keys=NEW.issue("CN=node")), stores(trusted=NEW.pem), stores(NEW.issue("CN=node"), NEW.pem), stores(keys=OLD.issue("CN=node", "10.0.0.1"))):
            require("could not connect" in (said := change(cluster.brokers[1].bootstrap, wrong) or ""), f"{wrong}: {said!r}")
        for step in (stores(trusted=OLD.pem + NEW.pem), stores(keys=NEW.issue("CN=node")), stores(trusted=NEW.pem)):
            for node, broker in cluster.brokers.items():
                equal(change(broker.bootstrap, step, str(node)), None, "error")


def main():
    suite = Suite("security-changes")
    with suite.story(), tempfile.TemporaryDirectory() as folder:
        one_broker(suite.check, Path(folder))
        with suite.check("stores that would lock a node out are refused, and an authority can change in steps"):
            no_lock_out(Path(folder))
    with suite.check("brokers change their own logins while they replicate"):
        rotate_between_brokers()
    suite.finish()


if __name__ == "__main__":
    main()
