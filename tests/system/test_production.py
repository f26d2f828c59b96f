"""`strandline init` with the Debian package, and with MinIO under the generated policy.

The first test runs every command of docs/operations/production.md unchanged. Between the page's steps, it only waits,
checks, and keeps a producer running.
"""

import contextlib
import json
import re
import shutil
import socket
import ssl
import urllib.parse
import urllib.request

import pytest
from cryptography import x509

from certificates import Authority
from checks import wait_until
from cluster import EXPECTED_AFTER_FAULTS, EXPECTED_IN_A_CLUSTER
from production_site import NODES, OPERATOR_HOST, Site, page_blocks
from strandline import COMPLAINT, EXPECTED_LINES

ADMIN = "--command-config prod/admin.properties"
FIRST_ORDERS = [str(number) for number in range(1, 1001)]
# On a busy machine, the check of a rebuilt node can take so long that it reports itself as unhealthy.
SLOW_CHECK = "this broker is unhealthy.*the check of the bucket at the start has not passed yet"
EXPECTED = (*EXPECTED_LINES, *EXPECTED_IN_A_CLUSTER, *EXPECTED_AFTER_FAULTS, SLOW_CHECK)


@pytest.fixture
def site(tmp_path):
    with contextlib.ExitStack() as stack:
        site = Site(stack, tmp_path)
        site.create_machines()
        yield site
        # pytest shows them after a failure.
        print("\n".join(site.logs()))


def await_ready(site):
    for node in site.initialised_nodes():
        check = f"curl --fail --cacert prod/ca.pem https://{node}:9644/readyz"
        wait_until(lambda check=check: site.operator.run(check), f"{node} to be ready", 120, 0.2)


def query(site, expression):
    url = f"http://{site.hosts.address(OPERATOR_HOST)}:9090/api/v1/query?{urllib.parse.urlencode({'query': expression})}"
    with urllib.request.urlopen(url, timeout=30) as response:
        return [float(each["value"][1]) for each in json.load(response)["data"]["result"]]


def served_certificate(site, node, port):
    """Python's strict mode rejects a certificate that bends RFC 5280."""
    context = ssl.create_default_context(cafile=site.operator.home / "prod/ca.pem")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    address = (site.hosts.address(NODES.index(node) + 1), port)
    with socket.create_connection(address, 30) as plain, context.wrap_socket(plain, server_hostname=node) as secured:
        return ssl.DER_cert_to_PEM_cert(secured.getpeercert(binary_form=True))


def serves_its_file(site, node):
    stored = (site.operator.home / "prod/nodes" / node / "node.pem").read_text()
    ports = (9092, 9094, 9644) if node == NODES[3] else (9092, 9093, 9094, 9644)
    return all(served_certificate(site, node, port) in stored for port in ports)


def check_denials(site):
    operator = site.operator
    denied = operator.attempt("strandline produce greetings --command-config shop.properties <<<intruder")
    assert "TopicAuthorizationFailed" in denied.stderr, denied
    for port in (9093, 9094):
        assert operator.attempt(f"strandline topics list {ADMIN} --bootstrap-server {NODES[0]}:{port}").returncode == 1
    status = f"curl --silent --output /dev/null --write-out '%{{http_code}}' --cacert prod/ca.pem https://{NODES[0]}:9644"
    token = '--header "Authorization: Bearer $(cat prod/prometheus/token)"'
    assert operator.run(f"{status}/metrics") == "401"
    assert operator.run(f"{status}/api/v1/topics {token}") == "401"
    password = "$(sed -n 's/^admin.password=//p' prod/nodes/kafka-1.example.org/secrets.properties)"
    assert operator.run(f'{status}/api/v1/topics --user "admin:{password}"') == "200"


def local_starts(site):
    described = json.loads(site.operator.run("strandline topics describe orders --json"))
    return sum(partition["local_start"] for partition in described["partitions"])


class Load:
    """Java's producer with the application's settings. It writes 0.0, 0.1 and so on."""

    def __init__(self, site):
        self.output = site.directory / "load.jsonl"
        options = f"--bootstrap-server {NODES[0]}:9092 --topic orders --throughput 100 --value-prefix 0"
        # Unlike the client itself, this tool turns retries off.
        site.operator.run("(cat shop.properties && echo retries=2147483647) >load.properties")
        command = f"kafka-verifiable-producer.sh {options} --command-config load.properties"
        self.process = site.operator.start(command, self.output)
        self.await_progress()

    def values(self, event):
        return re.findall(rf'"name":"producer_send_{event}".*"value":"([\d.]+)"', self.output.read_text())

    def await_progress(self):
        before = len(self.values("success"))
        wait_until(lambda: len(self.values("success")) > before, "the producer to write", 120)

    def finish(self):
        self.await_progress()
        self.process.terminate()
        self.process.wait(120)
        errors = [line for line in self.output.read_text().splitlines() if "producer_send_error" in line]
        # The tool's shutdown hook closes the producer while its main thread may begin one more record.
        assert [line for line in errors if not re.search("Producer closed while|producer has been closed", line)] == []
        return self.values("success")


@pytest.mark.timeout(900)
@pytest.mark.long(reason="costly; CI has the suite `install`, and the tests of init")
def test_the_page_leads_from_the_package_to_a_rebuilt_cluster(site):
    site.follow("Write the files")
    site.attach_policy()
    site.follow("Start the nodes", blocks=2)
    await_ready(site)
    site.follow("Start the nodes")

    findings = site.follow("Check the cluster")
    # MinIO cannot list unfinished uploads by prefix, and a busy machine is slow.
    warnings = set(re.findall(r"^(?:warning|skipped) +(\w+)", findings, re.MULTILINE))
    assert warnings <= {"unfinished", "latency", "throughput"}, findings
    site.follow("Connect an application")
    check_denials(site)
    site.operator.start(site.next_block("Scrape the nodes").script.splitlines()[1], site.directory / "prometheus.log")

    site.follow("Replay from the bucket", blocks=1)
    wait_until(lambda: local_starts(site) == len(FIRST_ORDERS), "the records to leave the disks", 120, 0.2)
    assert sorted(re.findall(r"^\d+$", site.follow("Replay from the bucket"), re.MULTILINE)) == sorted(FIRST_ORDERS)

    load = Load(site)
    site.follow("Add a node", blocks=2)
    await_ready(site)
    site.follow("Add a node")
    assert site.operator.attempt("strandline drain 4 --check").returncode == 1
    old = served_certificate(site, NODES[0], 9092)
    site.follow("Renew the certificates")
    wait_until(lambda: all(serves_its_file(site, node) for node in NODES), "the nodes to load their certificates", 60, 0.2)
    assert served_certificate(site, NODES[0], 9092) != old
    wait_until(lambda: query(site, "sum(up)") == [4], "Prometheus to scrape all nodes", 120, 0.2)
    wait_until(lambda: query(site, "sum(strandline_cold_reads_total) > 0"), "Prometheus to see the replay", 120, 0.2)
    site.operator.run("cp prod/admin.properties old.properties")
    site.follow("Change the administrator's password")
    assert "password is wrong" in site.operator.attempt("strandline topics list --command-config old.properties").stderr
    site.follow("Restart the nodes")
    assert [line.split()[-1] for line in site.logs() if "the service exited" in line] == ["0"] * 4
    expected = sorted(FIRST_ORDERS + load.finish())
    assert sorted(site.operator.run("strandline consume orders").split()) == expected

    site.operator.run("strandline cut")
    backup = shutil.copytree(site.operator.home / "prod", site.directory / "backup")
    application = (site.operator.home / "shop.properties").read_text()
    site.destroy_machines()
    site.create_machines()
    shutil.copytree(backup, site.operator.home / "prod")
    site.attach_policy()
    site.follow("Rebuild after the loss of all machines", blocks=3)
    await_ready(site)
    site.follow("Rebuild after the loss of all machines")
    assert sorted(site.operator.run(f"strandline consume orders {ADMIN}").split()) == expected
    assert site.operator.run(f"strandline consume greetings {ADMIN}") == "hello\n"
    (site.operator.home / "shop.properties").write_text(application)
    site.operator.run("strandline produce orders --command-config shop.properties <<<again")

    assert site.unused == {}
    complaints = [line for line in site.logs() if COMPLAINT.search(line)]
    assert [line for line in complaints if not any(re.search(pattern, line) for pattern in EXPECTED)] == []


@pytest.mark.long(reason="the tests of init cover these inputs, and the page's test a renewal in time")
def test_a_mixed_cluster_with_own_certificates_recovers_after_they_expire(site):
    operator = site.operator
    hosts = dict(zip(NODES, (NODES[0], site.hosts.address(2), "fd00::3"), strict=False))
    for number in (1, 2, 3, OPERATOR_HOST):
        site.hosts.run(number, "ip", "address", "add", f"fd00::{number}/64", "dev", "eth0", "nodad")
    authority = Authority("company")
    (operator.home / "issued").mkdir()
    (operator.home / "issued/ca.pem").write_bytes(authority.pem)

    def issue(days):
        for host in hosts.values():
            only_servers = x509.ExtendedKeyUsage([x509.ExtendedKeyUsageOID.SERVER_AUTH])
            store = authority.issue("CN=any", host, days, extensions=[only_servers])
            (operator.home / f"issued/{host}.pem").write_bytes(store)

    issue(days=30 / 86400)
    nodes = ",".join(f"{host}=zone-{number}" for number, host in enumerate(hosts.values()))
    operator.run(f"strandline init prod --bucket s3://my-bucket/strandline --certificates issued --node {nodes}")
    site.attach_policy()
    for name, host in hosts.items():
        operator.run(f"scp prod/nodes/{host}/* root@{name}:/etc/strandline/")
        site.machines[name].run("chown -R strandline: /etc/strandline && systemctl enable --now strandline")
    operator.run(f"strandline cluster --wait-for 3 {ADMIN}")
    wait_until(lambda: "expired" in operator.attempt(f"strandline cluster {ADMIN}").stderr, "the certificates to expire", 90, 0.5)

    issue(days=30)
    operator.run("strandline init renew prod --certificates issued")
    for name, host in hosts.items():
        operator.run(f"scp prod/nodes/{host}/*.pem root@{name}:/etc/strandline/")
    operator.run(f"strandline cluster --wait-for 3 {ADMIN}")
    operator.run(f"strandline topics create numbers --partitions 3 --set min.insync.replicas=3 {ADMIN}")
    operator.run(f"seq 1000 | strandline produce numbers {ADMIN}")
    assert sorted(operator.run(f"strandline consume numbers {ADMIN}").split()) == sorted(FIRST_ORDERS)


def test_the_first_record_takes_at_most_five_commands():
    blocks = page_blocks()
    assert list(blocks)[:2] == ["Write the files", "Start the nodes"]
    scripts = [block.script for heading in list(blocks)[:2] for block in blocks[heading]]
    assert "strandline produce" in scripts[-1]
    statements = re.split(r"[\n;|&]|\$\(", "".join(scripts).replace("\\\n", ""))
    commands = {match[0] for each in statements if (match := re.match(r"strandline \w+|\w\S*", each.strip()))}
    assert len(commands - {"for", "do", "done"}) <= 5, commands
