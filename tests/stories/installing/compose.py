"""Runs the brokers and the S3 store with the settings that Compose reads from the Compose file."""

from pathlib import Path

import yaml
from checks import equal, require, wait_until

from .site import CLIENT_HOST, DEPLOY, EXPECTED, STORE_HOST, compose_services

BROKERS = {"broker-1": 1, "broker-2": 2, "broker-3": 3}


def check(suite, site):
    with suite.check("the Compose file is valid, its files exist, and its ports are local", needed=True):
        services = compose_services()
        for name, service in services.items():
            for volume in service["volumes"]:
                require(volume["type"] == "volume" or Path(volume["source"]).exists(), f"{name} mounts {volume['source']}, which is missing")
            require(all(port["host_ip"] == "127.0.0.1" for port in service.get("ports", [])), f"{name} opens a port to the network")
        [job] = yaml.safe_load((DEPLOY / "compose/prometheus.yml").read_text())["scrape_configs"]
        equal(job["static_configs"], [{"targets": [f"{name}:9644" for name in BROKERS]}], "the targets of Prometheus")
    with suite.check("the brokers of the Compose file form a cluster, and tier to its store"):
        site.start_store()
        brokers = []
        for name, host in BROKERS.items():
            service = services[name]
            volumes = [f"{each['source']}:{each['target']}" for each in service["volumes"]]
            brokers.append(site.start(host, env={**service["environment"], "STRANDLINE_TIER_MAX_DELAY_MS": "1"}, mounts=volumes,
                                      names={**BROKERS, "s3": STORE_HOST}))
            publish(site.hosts, host, service["ports"])
        for broker in brokers:
            broker.await_ready()
        site.produce(CLIENT_HOST, "127.0.0.1:19092")
        site.consume(CLIENT_HOST, "127.0.0.1:39092")
        wait_until(lambda: any(broker.metric("strandline_tiered_bytes") for broker in brokers), "an upload", 120, 0.2)
        equal([line for broker in brokers for line in broker.complaints(EXPECTED)], [], "log lines")


def publish(hosts, host, ports):
    """Forwards ports from the loopback address of the client's host, as Docker does."""
    hosts.run(CLIENT_HOST, "sh", "-c", "echo 1 >/proc/sys/net/ipv4/conf/eth0/route_localnet")
    hosts.run(CLIENT_HOST, "iptables", "-t", "nat", "-A", "POSTROUTING", "-d", hosts.address(host), "-j", "MASQUERADE")
    for port in ports:
        hosts.run(CLIENT_HOST, "iptables", "-t", "nat", "-A", "OUTPUT", "-p", "tcp", "-d", port["host_ip"], "--dport", port["published"],
                  "-j", "DNAT", "--to-destination", f"{hosts.address(host)}:{port['target']}")
