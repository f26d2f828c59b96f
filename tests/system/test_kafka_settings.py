"""A node reads Kafka's settings as Kafka does. test_older_defaults.py covers the clusters that used to ignore some."""

import re
import socket
import subprocess
import sys

import pytest

from operated import eventually, numbered
from sample_cluster import own_network

VOTERS = "controller.quorum.voters"


@pytest.mark.expected_lines("controller.quorum.bootstrap.servers: waiting")
def test_bootstrap_servers_and_variables_form_one_cluster_that_survives_losses(operate):
    site = operate(4, roles={**dict.fromkeys((1, 2, 3), "broker,controller"), 4: "broker"})
    for number, node in site.nodes.items():
        servers = re.sub(r"\d+@", "", node.settings.pop(VOTERS))
        node.env["KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"] = servers.split(",")[1] if number == 4 else servers
        node.env["KAFKA_CFG_LOG_DIRS"] = str(site.disk(number, "log"))
        node.settings["strandline.data.dir"] = None
    site.start().create("orders", replicas=[1, 2, 4])
    written = site.write("orders", numbered("order"))
    site.empty(1)
    site.start(1).cluster.await_voters()
    site.cluster.await_in_sync()
    # A majority must restart without the third voter.
    site.kill()
    site.spawn(1, 2, 4)
    assert site.read("orders", 1) == written
    assert [path.name for path in site.disk(1).iterdir()] == ["log"]


def test_a_rebuild_keeps_the_bucket_and_the_metadata_in_the_log_directory(operate):
    site = operate(1)
    logs = site.disk(1, "log")
    site.nodes[1].settings |= {
        "strandline.data.dir": None,
        "strandline.store.url": None,
        "log.dirs": logs,
        "metadata.log.dir": logs,
    }
    written = site.start().history("cold")
    site.stop(1)
    site.save(part="log/strandline.data/bucket")
    site.empty()
    (logs / "strandline.data").mkdir(parents=True)
    site.put_back(part="log/strandline.data/bucket")
    done = site.command_on(1, "rebuild", "--from", f"file://{logs}/strandline.data/bucket")
    assert done.returncode == 0, done.stderr
    assert site.start().read("cold") == written


@pytest.mark.expected_lines("principal.builder.class")
def test_no_cluster_forms_with_a_voter_that_would_ignore_a_security_setting(operate):
    site = operate()
    site.nodes[2].settings["principal.builder.class"] = "example.Builder"
    site.spawn()
    assert site.nodes[2].process.wait(60) == 2
    assert "ssl.principal.mapping.rules" in site.nodes[2].log_tail(1)
    assert not site.nodes[1].ready()
    del site.nodes[2].settings["principal.builder.class"]
    site.start(2)


def test_an_empty_host_accepts_ipv4_and_ipv6(operate):
    node = operate(1).nodes[1]
    node.inside = [
        "unshare",
        "--net",
        "sh",
        "-c",
        'ip link set lo up && echo 1 > /proc/sys/net/ipv6/bindv6only && exec "$@"',
        "-",
    ]
    node.settings |= {"listeners": "PLAINTEXT://:9092", "strandline.http.listener": ":9644"}
    node.spawn()
    eventually(lambda: "strandline is ready" in node.log_tail(40), "the start")
    connect = "import socket; [socket.create_connection((host, port)) for host in ('127.0.0.1', '::1') for port in (9092, 9644)]"
    subprocess.run(["nsenter", "--net", f"--target={node.process.pid}", sys.executable, "-c", connect], check=True)


def test_ipv6_stays_closed_after_a_restart_if_the_clusters_setting_says_so(operate):
    with own_network():
        site = operate(1)
        node = site.nodes[1]
        node.settings |= {"listeners": f"PLAINTEXT://:{node.port}", "advertised.listeners": f"PLAINTEXT://{node.bootstrap}"}
        site.start().alter(None, {"strandline.listeners.ipv6.enable": "false"})
        socket.create_connection(("::1", node.port)).close()
        node.restart()
        assert site.cluster_id()
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection(("::1", node.port))
        site.stop(1)
