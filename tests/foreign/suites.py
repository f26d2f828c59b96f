"""The foreign suites: their versions, and the clusters and users that their authors expect."""

import contextlib
import http.server
import json
import os
import subprocess
import threading

from broker import ROOT, TOOLS, die_with_parent, end_quietly
from checks import wait_until
from clusters import FixedCluster, port
from confluent_kafka.admin import AdminClient, NewTopic, ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion
from packages import GoPackage, Librdkafka, PythonPackage

KAFKA_VERSION = {"KAFKA_VERSION": "4.4.0"}
AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true"}


def admin():
    return AdminClient({"bootstrap.servers": f"127.0.0.1:{port(1)}", "log_level": 0})


def add_user(name, password, mechanism=ScramMechanism.SCRAM_SHA_256):
    client = admin()
    user = UserScramCredentialUpsertion(name, ScramCredentialInfo(mechanism, 4096), password.encode())
    client.alter_user_scram_credentials([user])[name].result()
    wait_until(lambda: client.describe_user_scram_credentials([name])[name].result(), f"the user {name}")


class Suite:
    """`packages` have the tests, and `tools` are the Go programs that they need."""

    packages, tools = (), ()

    def fetch(self):
        for package in self.packages:
            package.fetch()
        for tool in self.tools:
            tool.fetch(["build"])

    def cluster(self, kind, folder):
        """Returns a context manager, which yields the running cluster and the environment of the tests."""
        raise NotImplementedError


class FranzGo(Suite):
    packages = [GoPackage("github.com/twmb/franz-go@v1.22.3", "pkg/kgo", files="newTestClient|tmpTopic")]

    @contextlib.contextmanager
    def cluster(self, kind, folder):
        with FixedCluster(kind, (1, 2, 3), {"group.share.delivery.count.limit": 10}, folder) as cluster:
            add_user("testuser", "testpass")
            yield cluster, {"KGO_SEEDS": cluster.bootstrap, "KGO_TEST_RECORDS": "50000", "KGO_TEST_SCRAM": "testuser:testpass",
                            "KGO_TEST_SCRAM_SEEDS": f"127.0.0.1:{port(1, 'LOGINS')}"}


class KafkaGo(Suite):
    """Its tests send most requests to localhost:9092, and expect broker 1 to lead everything. So the cluster has one node."""

    packages = [GoPackage("github.com/segmentio/kafka-go@v0.4.51", folder, files="localhost|newLocalClient") for folder in (".", "sasl", "topics")]

    @contextlib.contextmanager
    def cluster(self, kind, folder):
        with FixedCluster(kind, (1,), {**AUTHORIZER, "message.max.bytes": 200_000_000}, folder) as cluster:
            add_user("adminscram256", "admin-secret-256")
            add_user("adminscram512", "admin-secret-512", ScramMechanism.SCRAM_SHA_512)
            client = admin()
            client.create_topics([NewTopic("test-writer-0", 3)])["test-writer-0"].result()
            yield cluster, {**KAFKA_VERSION, "KAFKA_SKIP_NETTEST": "1"}


class KafkaPython(Suite):
    # The tests of TLS and SASL can only start their own Kafka.
    files = [f"test/integration/test_{part}_integration.py" for part in ("admin", "consumer", "producer")]
    # The archive lacks the module that controls broker processes. Nothing needs to control an external broker.
    missing = {"test/__init__.py": "", "test/service.py": "ExternalService = SpawnedService = lambda *_: None\n"}
    packages = [PythonPackage("kafka-python", "3.0.12", files, missing)]

    @contextlib.contextmanager
    def cluster(self, kind, folder):
        with FixedCluster(kind, (0, 1, 2), {**AUTHORIZER, "num.partitions": 4, "group.min.session.timeout.ms": 1000}, folder) as cluster:
            yield cluster, {**KAFKA_VERSION, "KAFKA_URI": f"kafka://127.0.0.1:{port(1)}", "KAFKA_ROOT": str(folder)}


class LibrdkafkaSuite(Suite):
    """Its tests also run Kafka's scripts and Java's clients."""

    packages = [Librdkafka("4.11.1")]

    @contextlib.contextmanager
    def cluster(self, kind, folder):
        for script, tool in {"topics": "TopicCommand", "acls": "AclCommand"}.items():
            write_script(folder / f"bin/kafka-{script}.sh", f'"{ROOT}/tests/kafka/kafka.sh" {tool} "$@"')
        write_script(folder / "bin/kafka-run-class.sh", f'java -XX:TieredStopAtLevel=1 -cp "$CLASSPATH:{folder}/libs/*" "$@"')
        (folder / "libs").symlink_to(TOOLS / "kafka/lib")
        settings = {**AUTHORIZER, "num.partitions": 4, "group.initial.rebalance.delay.ms": 3000}
        with FixedCluster(kind, (1, 2, 3), settings, folder) as cluster:
            (folder / "test.conf").write_text(f"bootstrap.servers={cluster.bootstrap}\ntest.timeout.multiplier=3\n")
            yield cluster, {**KAFKA_VERSION, "RDKAFKA_TEST_CONF": str(folder / "test.conf"), "KAFKA_PATH": str(folder), "BROKERS": cluster.bootstrap}


class Sarama(Suite):
    """Its tests reach five brokers through Toxiproxy, and stop and start them with `docker compose`."""

    packages = [GoPackage("github.com/IBM/sarama@v1.62.0", files="^//go:build functional", tags="functional")]
    tools = [GoPackage("github.com/Shopify/toxiproxy/v2@v2.11.0", "cmd/server")]

    @contextlib.contextmanager
    def cluster(self, kind, folder):
        ports = {node: 29090 + node for node in range(1, 6)}
        proxies = [{"name": f"kafka{node}", "listen": f"127.0.0.1:{number}", "upstream": f"127.0.0.1:{port(node)}"} for node, number in ports.items()]
        (folder / "proxies.json").write_text(json.dumps(proxies))
        proxy = subprocess.Popen([self.tools[0].program, "-host", "127.0.0.1", "-config", folder / "proxies.json"],
                                 stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        try:
            with FixedCluster(kind, ports, {"auto.create.topics.enable": "false"}, folder, ports.get, has_racks=True) as cluster:
                replace_docker(cluster, folder)
                yield cluster, {**KAFKA_VERSION, "TOXIPROXY_ADDR": "http://127.0.0.1:8474", "PATH": f"{folder}:{os.environ['PATH']}"}
        finally:
            end_quietly(proxy)


def replace_docker(cluster, folder):
    """Writes a `docker` command into `folder`. It serves `docker compose start|stop|logs ... kafka-N` with the nodes of the cluster."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            _, action, service = self.path.split("/")
            node = int(service.removeprefix("kafka-"))
            broker = cluster.brokers[node]
            if action == "stop" and broker.running:
                broker.terminate(60)
            if action == "start" and not broker.running:
                cluster.start(node)
            self.send_response(200 if action in ("start", "stop", "logs") else 404)
            self.end_headers()
            self.wfile.write(broker.log_path.read_bytes() if action == "logs" else b"")

        def log_message(self, *_):
            pass

    # One lasting thread, because a broker dies with the thread that started it.
    server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    write_script(folder / "docker", f'curl -sSf --noproxy "*" "http://127.0.0.1:{server.server_port}/$2/${{@: -1}}"')


def write_script(path, command):
    path.parent.mkdir(exist_ok=True)
    path.write_text(f"#!/bin/bash\nexec {command}\n")
    path.chmod(0o755)


SUITES = {"franz-go": FranzGo(), "kafka-go": KafkaGo(), "kafka-python": KafkaPython(), "librdkafka": LibrdkafkaSuite(), "sarama": Sarama()}
