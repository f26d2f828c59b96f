"""Installs the Helm chart on a real Kubernetes API server, and then rolls, grows, shrinks and rebuilds the cluster.

Run it by hand, after `tests/install.sh --kubernetes`. Needs root.
"""

import json
import sys
from pathlib import Path
from types import SimpleNamespace

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import kill_loop  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from confluent_kafka import Consumer, TopicPartition  # noqa: E402
from confluent_kafka.admin import AdminClient, NewTopic  # noqa: E402
from histories.workload import Writer  # noqa: E402
from installing import helm_jobs, helm_zones  # noqa: E402
from installing.control_plane import CORE, ControlPlane, Kubelet  # noqa: E402
from installing.helm_release import Release  # noqa: E402
from installing.pods import RELEASE, VALUES  # noqa: E402
from installing.site import EXPECTED, Site, run  # noqa: E402


def check(suite, site, api, kubelet):
    release, pods = Release(api), kubelet.pods
    client = {"bootstrap.servers": pods.bootstrap, "log_level": 0, **pods.client}
    with suite.check("helm install forms a cluster, whose racks are the nodes' zones", needed=True):
        for secret in pods.secrets():
            api.call("POST", f"{CORE}/secrets", secret)
        release.upgrade(apply={"file": helm_jobs.FILE, "options": ["--allow-removal"]})
        admin = AdminClient(client)
        equal({each.id: each.rack for each in admin.describe_cluster().result(30).nodes}, {n: f"zone-{n + 1}" for n in range(4)}, "racks")
        topic = NewTopic(kill_loop.TOPIC, kill_loop.PARTITIONS, replica_assignment=[[3, 0, 1], [1, 2, 3], [2, 3, 0]])
        admin.create_topics([topic])[kill_loop.TOPIC].result(60)
        writer = Writer(SimpleNamespace(bootstrap=pods.bootstrap), **pods.client)
        writer.start()
    helm_jobs.check_apply(suite, release, kubelet)
    with suite.check("a changed setting restarts one broker at a time"):
        kubelet.most_down = 0
        release.upgrade(config={**VALUES["config"], "num.partitions": 3})
        equal((len(kubelet.brokers), kubelet.most_down), (8, 1), "containers, and brokers that were down together")
    with suite.check("volumes grow without a restart, and cannot shrink"):
        release.upgrade(persistence={"size": "1Ti", "storageClass": "disks"})
        equal((list(release.claims().values()), len(kubelet.brokers)), (["1Ti"] * 4, 8), "sizes and containers")
        release.refuses_upgrade("volumes can only grow", persistence={"size": "1000Gi", "storageClass": "disks"})
    with suite.check("the voters and the protocol of the nodes cannot change"):
        release.refuses_upgrade("voters cannot change", voters=1)
        release.refuses_upgrade("tls.enabled cannot change", tls={}, sasl={}, acls={}, external={})
    with suite.check("Helm and kubectl cannot remove a broker that holds replicas"):
        release.refuses_upgrade(f"{RELEASE}-scale-down", replicas=3)
        require("replica" in site.containers[-1].log_tail(), site.containers[-1].log_tail())
        release.refuses_scale(3)
    with suite.check("kubectl cannot add a broker, which would have no settings"):
        release.refuses_scale(5)
    with suite.check("a drained broker can be removed, and its claim stays", needed=True):
        run(*site.podman, "exec", next(each for each in kubelet.brokers[::-1] if each.host == 1).name, "strandline", "drain", "3",
            "--bootstrap-server", f"{site.hosts.address(1)}:9094", "--command-config", "/config/client.properties")
        release.upgrade(replicas=3)
        equal(len(release.claims()), 4, "claims")
        without_check = json.loads(api.run("helm", "status", RELEASE, "--output=json"))["version"] + 1
        release.upgrade()
    with suite.check("a scale-up restarts no broker, and a rollback cannot undo it unchecked"):
        release.upgrade(replicas=4)
        equal(len(kubelet.brokers), 9, "containers")
        release.refuses_rollback(without_check)
        helm_jobs.command(kubelet, "undrain", 3)
    with suite.check("no roll starts while a broker is not ready, but the pods can be replaced by hand", needed=True):
        uids, config = release.uids(), {**VALUES["config"], "num.partitions": 5}
        kubelet.broken.add(uids[0])
        wait_until(lambda: api.find("StatefulSet", RELEASE)["status"]["readyReplicas"] == 3, "the pod to be not ready", 60)
        release.refuses_upgrade("only 3 of 4 brokers are ready", config=config)
        # An upgrade that restarts no pod is allowed.
        release.helm({})
        release.helm({"config": config, "restart": {"byHand": True}})
        wait_until(lambda: not api.find("StatefulSet", RELEASE)["status"].get("updatedReplicas"), "the new revision", 60)
        release.refuses_upgrade("only 3 of 4 brokers are ready", config=config)
        equal(release.uids(), uids, "pods")
        kubelet.most_down = 0
        api.run("kubectl", "delete", "pod", f"{RELEASE}-0")
        wait_until(lambda: api.find("StatefulSet", RELEASE)["status"]["readyReplicas"] == 4, "the new pod", 120)
        release.upgrade(config=config)
        equal((set(release.uids()) & set(uids), kubelet.most_down), (set(), 1), "old pods, and brokers that were down together")
    with suite.check("no produce failed, and no record is lost"):
        writer.finish()
        equal(writer.failures, [], "failures")
        consumer, found = Consumer({**client, "group.id": "reader"}), []
        consumer.assign([TopicPartition(kill_loop.TOPIC, partition, 0) for partition in range(kill_loop.PARTITIONS)])
        wait_until(lambda: found.extend(int(each.value()[:10]) for each in consumer.consume(5000, 1) if not each.error()) or len(found) >= writer.sent,
                   "all records", 120)
        equal(sorted(found), list(range(writer.sent)), "records")
        equal([line for broker in kubelet.brokers for line in broker.complaints(EXPECTED)], [], "log lines")
    helm_jobs.check_rebuild_and_replay(suite, release, kubelet)
    with suite.check("a stopped cluster resumes only with all its brokers"):
        kubelet.done.set()
        kubelet.join()
        release.scale(0)
        release.refuses_scale(3)
        release.refuses_rollback(without_check)
        release.helm({}, "--force-conflicts")
        equal(api.find("StatefulSet", RELEASE)["spec"]["replicas"], 4, "replicas")
    with suite.check("helm uninstall keeps the claims and the cluster's secret, and a new installation needs the same members"):
        claims = release.claims()
        api.run("helm", "uninstall", RELEASE)
        equal(release.claims(), claims, "claims")
        api.find("Secret", f"{RELEASE}-cluster")
        for changes, text in (({"replicas": 3}, "a cluster of 4 brokers"), ({"voters": 1}, "voters cannot change")):
            require(text in (errors := release.helm(changes, may_fail=True).stderr), f"expected '{text}', got: {errors}")
        release.helm({})


def main():
    suite = Suite("helm-upgrades")
    with suite.story(), Site() as site, ControlPlane(site) as api:
        site.build()
        kubelet = Kubelet(site, api)
        kubelet.start()
        with suite.story():
            check(suite, site, api, kubelet)
        kubelet.done.set()
        kubelet.join()
        with suite.check("the stand-in for the kubelets had no errors"):
            require(not kubelet.problems, "".join(kubelet.problems[:1]))
        site.remove_containers()
        helm_zones.check(suite, api)
    suite.finish()


if __name__ == "__main__":
    main()
