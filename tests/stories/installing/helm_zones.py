"""Where Kubernetes' scheduler puts the chart's pods. No pod runs."""

import json
from pathlib import Path
from typing import Any

from broker import ROOT
from checks import Suite, equal, wait_until
from releases import commit_of

from .chart import CHART, LEAST
from .control_plane import CORE, ControlPlane
from .site import run

ZONE = "topology.kubernetes.io/zone"
# The claims have no volumes.
WITHOUT_VOLUMES = [{"name": name} for name in ("VolumeBinding", "VolumeZone", "NodeVolumeLimits", "VolumeRestrictions")]


class Placement:
    """A release on new nodes. Each letter of `zones` is a node's zone, and `-` is a node without one."""

    def __init__(self, api: ControlPlane, name: str, zones: str) -> None:
        self.api, self.name = api, f"strandline-{name}"
        api.run("kubectl", "delete", "nodes", "--all")
        for number, zone in enumerate(zones):
            self.add_node(zone, number)

    def add_node(self, zone: str, number: int, cpus: int = 64) -> None:
        name, room = f"{self.name}-{number}.z{zone}z", {"cpu": str(cpus), "memory": "256Gi", "pods": "100"}
        labels = {"kubernetes.io/hostname": name} | ({} if zone == "-" else {ZONE: zone})
        self.api.call("POST", "/api/v1/nodes", {"metadata": {"name": name, "labels": labels}, "status": {"allocatable": room}})
        self.api.call("PATCH", f"/api/v1/nodes/{name}", {"spec": {"taints": None}})

    def install(self, *flags: str, chart: Path = CHART, **values: object) -> str:
        """Returns the rule of the spread."""
        self.api.run("helm", "upgrade", "--install", self.name, chart, *flags, "--values=-", input=json.dumps(LEAST | values))
        [spread] = self.api.find("StatefulSet", self.name)["spec"]["template"]["spec"]["topologySpreadConstraints"]
        return str(spread["whenUnsatisfiable"])

    def zones(self, count: int) -> str:
        """Returns the zone of each pod, or `?` if the scheduler has found no node."""

        def decided() -> list[Any]:
            pods = [self.api.call("GET", f"{CORE}/pods/{self.name}-{number}") for number in range(count)]
            return pods if all(each["status"].get("conditions") for each in pods) else []

        return "".join(each["spec"].get("nodeName", "?z")[-2] for each in wait_until(decided, "the scheduler", 120))


def check(suite: Suite, api: ControlPlane) -> None:
    config = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "clientConnection": {"kubeconfig": str(api.config)},
        "leaderElection": {"leaderElect": False},
        "profiles": [{"plugins": {"multiPoint": {"disabled": WITHOUT_VOLUMES}}}],
    }
    (api.dir / "scheduler.json").write_text(json.dumps(config))
    api.spawn("kube-scheduler", "--config=scheduler.json", "--secure-port=0")
    with suite.check("a new cluster's third broker waits for room in the third zone"):
        release = Placement(api, "full", "aabb")
        release.add_node("c", 8, cpus=0)
        release.install()
        equal(sorted(release.zones(3)), list("?ab"), "zones")
        release.add_node("c", 9)
        wait_until(lambda: sorted(release.zones(3)) == list("abc"), "the third broker", 120)
        equal(release.install(), "DoNotSchedule", "the rule after an upgrade")
    with suite.check("six brokers spread evenly, and the voters share no zone"):
        release = Placement(api, "six", "aaaabbbcc")
        release.install(replicas=6)
        zones = release.zones(6)
        equal((sorted(zones[:3]), sorted(zones[3:])), (list("abc"), list("abc")), "the zones of the voters and of the others")
    with suite.check("the brokers also start in one zone, and on nodes without one"):
        for number, zones in enumerate(("aaa", "---", "--a")):
            release = Placement(api, f"few{number}", zones)
            release.install()
            equal(sorted(release.zones(3)), list(zones), "zones")
    with suite.check("a cluster of release 0.4.0 keeps its rule, also with its values and after a new installation"):
        run("git", "-C", ROOT, "archive", "--output", api.dir / "old.tar", commit_of("0.4.0"), "deploy/helm")
        run("tar", "-xf", api.dir / "old.tar", "-C", api.dir)
        release = Placement(api, "old", "abc")
        release.install(chart=api.dir / "deploy/helm/strandline")
        rules = [release.install(flag, restart={"byHand": True}) for flag in ("--reuse-values", "--reset-values")]
        api.run("helm", "uninstall", release.name)
        equal([*rules, release.install()], ["ScheduleAnyway"] * 3, "rules")
