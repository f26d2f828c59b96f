"""The chart's file of topics, its rebuild and its replay brokers, on the running cluster of helm_upgrades.py."""

import json
from typing import Any

from checks import Suite, equal, require, wait_until

from .control_plane import CORE, Kubelet
from .helm_release import Release
from .pods import NAMES, PASSWORD, RELEASE, REPLAY_NAME
from .site import CLIENT_HOST, run

FILE = """topics:
  orders: {partitions: 4, replication_factor: 3, settings: {retention.ms: 7776000000}}
  private: {}
acls:
  - {principal: bob, topic: private, allow: read}
"""
ORDERS = [f"order-{number:03}" for number in range(100)]


def command(kubelet: Kubelet, *words: object, stdin: str = "") -> str:
    """Runs a command in the pod of broker 0."""
    site, broker = kubelet.pods.site, next(each for each in kubelet.brokers[::-1] if each.host == 1)
    connect = ["--bootstrap-server", f"{site.hosts.address(1)}:9094", "--command-config", "/config/client.properties"]
    return str(run(*site.podman, "exec", "--interactive", broker.name, "strandline", *words, *connect, input=stdin))


def definition(kubelet: Kubelet) -> Any:
    return json.loads(command(kubelet, "dump", "--json"))


def check_apply(suite: Suite, release: Release, kubelet: Kubelet) -> None:
    with suite.check("the installation has applied the file"):
        require("nothing to change" in command(kubelet, "apply", "-", "--check", stdin=FILE), "the cluster differs")
    with suite.check("a mistake in the file fails the upgrade at once, and a changed file restarts no broker"):
        uids, pods = release.uids(), len(kubelet.running)
        done = release.helm({"apply": {"file": FILE.replace("partitions", "partitons")}}, may_fail=True)
        require(done.returncode and "cluster.yaml, line 2" in kubelet.newest["apply"].log_tail(), done.stderr)
        equal(len(kubelet.running), pods + 1, "pods")
        release.upgrade(apply={"file": FILE.replace("partitions: 4", "partitions: 5")})
        equal((definition(kubelet)["topics"]["orders"]["partitions"], release.uids()), (5, uids), "partitions and pods")
    with suite.check("an unchanged file removes no later topic"):
        file = command(kubelet, "dump")
        release.upgrade(apply={"file": file, "options": ["--prune", "--allow-removal"]})
        command(kubelet, "topics", "create", "later")
        release.upgrade()
        require("later" in definition(kubelet)["topics"], "the topic is gone")
        release.upgrade(apply={})


def replayed(kubelet: Kubelet, topic: str) -> tuple[int, str]:
    """Reads a topic from the replay broker as alice. Returns the exit code and the output."""
    site = kubelet.pods.site
    settings = {
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": "/ca.crt",
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": "/client.pem",
        "sasl.mechanism": "PLAIN",
        "sasl.username": "alice",
        "sasl.password": PASSWORD,
    }
    (site.dir / "alice").write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
    mounts = [f"{site.dir / name}:/{name}:ro" for name in ("alice", "ca.crt", "client.pem")]
    arguments = ["consume", topic, "--bootstrap-server", f"{REPLAY_NAME}:9092", "--command-config", "/alice"]
    reader = site.start(CLIENT_HOST, arguments, {}, mounts, NAMES)
    return reader.process.wait(120), reader.log_path.read_text()


def lose_volumes(release: Release, kubelet: Kubelet) -> None:
    site, brokers = kubelet.pods.site, [each for each in kubelet.brokers if each.running]
    run(*site.podman, "kill", "--signal=STOP", *(each.name for each in brokers))
    for number in range(len(brokers)):
        (site.dir / f"data-{RELEASE}-{number}").rename(site.dir / f"lost-{number}")
    count = len(kubelet.brokers)
    run(*site.podman, "kill", *(each.name for each in brokers))
    wait_until(lambda: any("no sign of life" in each.log_tail() for each in kubelet.brokers[count:]), "the pods to wait", 120)
    wait_until(lambda: not release.api.find("StatefulSet", RELEASE)["status"].get("readyReplicas"), "no ready pod", 120)


def check_rebuild_and_replay(suite: Suite, release: Release, kubelet: Kubelet) -> None:
    api = release.api
    with suite.check("a rebuild cannot stop a running cluster", needed=True):
        release.refuses_upgrade("would stop brokers that are ready", rebuild={"enabled": True})
    with suite.check("a replay broker serves the records with the cluster's logins and ACLs, and restarts no broker"):
        command(kubelet, "produce", "orders", stdin="\n".join(ORDERS))
        command(kubelet, "cut")
        uids = release.uids()
        release.upgrade(replay={"replicas": 1})
        wait_until(lambda: kubelet.newest.get("replay"), "the replay broker's pod", 60).await_ready()
        code, output = replayed(kubelet, "orders")
        equal((code, sorted(output.split()), release.uids()), (0, ORDERS, uids), "exit code, records and pods")
        code, output = replayed(kubelet, "private")
        require(code and "ACLs" in output, output)
    with suite.check("after the loss of all volumes, the manual's steps bring back the records and the ACLs", needed=True):
        before = definition(kubelet)
        lose_volumes(release, kubelet)
        release.helm({"rebuild": {"enabled": True}})
        selector = "--selector=app.kubernetes.io/component=rebuild"
        done = api.run("kubectl", "wait", "--for=condition=complete", "job", selector, "--timeout=280s", may_fail=True)
        require(not done.returncode, kubelet.newest["rebuild"].log_tail())
        equal(api.call("GET", f"{CORE}/pods?labelSelector=app.kubernetes.io/component=broker")["items"], [], "brokers")
        revision = json.loads(api.run("helm", "history", RELEASE, "--output=json", may_fail=True).stdout)[-1]["revision"]
        release.upgrade(apply={"file": "topics: {private: {}}", "options": ["--prune", "--allow-removal"]})
        release.upgrade()
        release.values["apply"] = {}
        equal(sorted(command(kubelet, "consume", "orders").split()), ORDERS, "records")
        wait_until(lambda: definition(kubelet) == before, "the topics, their replicas and the ACLs", 120, 1)
    with suite.check("the replay broker follows the rebuilt cluster"):
        command(kubelet, "produce", "orders", stdin="later")
        command(kubelet, "cut")
        wait_until(lambda: sorted(replayed(kubelet, "orders")[1].split()) == ["later", *ORDERS], "the new record", 120, 1)
        release.upgrade(replay={})
        wait_until(lambda: not kubelet.newest["replay"].running, "the replay broker to stop", 120)
    with suite.check("a rollback to the rebuild cannot stop the cluster"):
        done = api.run("helm", "rollback", RELEASE, revision, "--force-conflicts", may_fail=True)
        require(done.returncode and "would stop brokers that are ready" in done.stderr, done.stderr)
        equal(api.find("StatefulSet", RELEASE)["spec"]["replicas"], release.values["replicas"], "brokers")
        release.upgrade()
