"""A Helm release on the tests' control plane."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

from checks import equal, require, wait_until

from .chart import CHART
from .control_plane import CORE, ControlPlane
from .pods import RELEASE, VALUES


class Release:
    def __init__(self, api: ControlPlane) -> None:
        self.api = api
        self.values: dict[str, Any] = {**VALUES, "persistence": {"size": "10Gi", "storageClass": "disks"}}

    def helm(self, changes: dict[str, Any], *flags: str, chart: Path = CHART, **options: object) -> Any:
        return self.api.run(
            "helm",
            "upgrade",
            "--install",
            RELEASE,
            chart,
            *flags,
            "--values",
            "-",
            input=json.dumps({**self.values, **changes}),
            **options,
        )

    def upgrade(self, **changes: object) -> None:
        self.helm(changes)
        self.values.update(changes)

        def settled() -> object:
            found = self.api.find("StatefulSet", RELEASE)
            counts = {found["status"].get(each) for each in ("replicas", "updatedReplicas", "availableReplicas")}
            return found["status"]["observedGeneration"] == found["metadata"]["generation"] and counts == {
                self.values["replicas"]
            }

        wait_until(settled, "the rollout", 300, 0.5)

    def refuses(self, text: str, command: Callable[..., Any]) -> None:
        """Checks that a command fails, and that it leaves the pods, their settings and the claims unchanged."""
        before = self.state()
        done = command(may_fail=True)
        require(done.returncode and text in done.stderr, f"expected '{text}', got exit code {done.returncode}: {done.stderr}")
        equal(self.state(), before, "the StatefulSet, the ConfigMap and the claims")

    def refuses_upgrade(self, text: str, **changes: object) -> None:
        self.refuses(text, lambda **options: self.helm(changes, **options))

    def refuses_scale(self, replicas: int) -> None:
        self.refuses("only helm upgrade", lambda **options: self.scale(replicas, **options))

    def refuses_rollback(self, revision: int) -> None:
        self.refuses(
            "drain them", lambda **options: self.api.run("helm", "rollback", RELEASE, revision, "--force-conflicts", **options)
        )

    def scale(self, replicas: int, **options: object) -> Any:
        return self.api.run("kubectl", "scale", f"statefulset/{RELEASE}", f"--replicas={replicas}", **options)

    def uids(self) -> list[str]:
        return [self.api.find("Pod", f"{RELEASE}-{number}")["metadata"]["uid"] for number in range(self.values["replicas"])]

    def claims(self) -> dict[str, str]:
        return {
            each["metadata"]["name"]: each["spec"]["resources"]["requests"]["storage"]
            for each in self.api.call("GET", f"{CORE}/persistentvolumeclaims")["items"]
        }

    def state(self) -> object:
        recorded = self.api.find("PersistentVolumeClaim", f"data-{RELEASE}-0")["metadata"]["annotations"]
        return self.api.find("StatefulSet", RELEASE)["spec"], self.api.find("ConfigMap", RELEASE)["data"], self.claims(), recorded
