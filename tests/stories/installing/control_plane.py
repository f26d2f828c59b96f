"""A real Kubernetes API server with its controllers. A thread takes the place of the kubelets, and runs the pods with podman."""

import json
import signal
import ssl
import subprocess
import threading
import time
import traceback
import urllib.request

from broker import die_with_parent, end_quietly, free_ports
from certificates import Authority
from checks import wait_until

from .pods import BROKER_HOSTS, NAMESPACE, Pods
from .site import CLIENT_HOST, run, tool

TOKEN = "the-tests-token"
CONTROLLERS = "statefulset,job,disruption,garbagecollector,serviceaccount,root-ca-cert-publisher"
CORE = f"/api/v1/namespaces/{NAMESPACE}"


class ControlPlane:
    def __init__(self, site):
        self.dir, self.processes = site.dir / "kubernetes", []
        self.dir.mkdir()
        self.port, etcd, peers = free_ports(3)
        self.authority = Authority("kubernetes")
        for name, contents in {"ca.crt": self.authority.pem, "server.pem": self.authority.issue("CN=api"),
                               "tokens.csv": f"{TOKEN},admin,admin,system:masters\n".encode()}.items():
            (self.dir / name).write_bytes(contents)
        self.url, self.config = f"https://127.0.0.1:{self.port}", self.dir / "config"
        self.tls = ssl.create_default_context(cafile=self.dir / "ca.crt")
        self.config.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "it", "users": [{"name": "it", "user": {"token": TOKEN}}],
            "clusters": [{"name": "it", "cluster": {"server": self.url, "certificate-authority": "ca.crt"}}],
            "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it", "namespace": NAMESPACE}}]}))
        self.config.chmod(0o600)
        self.spawn("etcd", "--data-dir=etcd", f"--listen-client-urls=http://127.0.0.1:{etcd}", f"--advertise-client-urls=http://127.0.0.1:{etcd}",
                   f"--listen-peer-urls=http://127.0.0.1:{peers}")
        self.spawn("kube-apiserver", f"--etcd-servers=http://127.0.0.1:{etcd}", "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                   f"--secure-port={self.port}", "--endpoint-reconciler-type=none", "--tls-cert-file=server.pem", "--tls-private-key-file=server.pem",
                   "--token-auth-file=tokens.csv", "--authorization-mode=RBAC", "--service-account-key-file=server.pem",
                   "--service-account-signing-key-file=server.pem", "--service-account-issuer=tests", "--service-cluster-ip-range=10.0.0.0/24")

    def __enter__(self):
        # The controller manager exits if the server is not healthy soon.
        wait_until(lambda: self.run("kubectl", "get", "--raw=/readyz"), "the API server", 180, 1)
        self.spawn("kube-controller-manager", "--kubeconfig=config", f"--controllers={CONTROLLERS}", "--leader-elect=false", "--secure-port=0",
                   "--root-ca-file=ca.crt")
        # The pods must meet the strictest of Kubernetes' security standards.
        self.call("POST", "/api/v1/namespaces", {"metadata": {"name": NAMESPACE, "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
        self.call("POST", "/apis/storage.k8s.io/v1/storageclasses", {"metadata": {"name": "disks"}, "provisioner": "tests", "allowVolumeExpansion": True})
        for host in range(1, CLIENT_HOST + 1):
            self.call("POST", "/api/v1/nodes", {"metadata": {"name": f"node-{host}", "labels": {"topology.kubernetes.io/zone": f"zone-{host}", "z": "z"}}})
        return self

    def __exit__(self, *_):
        for process in self.processes:
            end_quietly(process, timeout=0)

    def spawn(self, name, *arguments):
        with open(self.dir / f"{name}.log", "wb") as log:
            self.processes.append(subprocess.Popen([tool(name), *arguments], cwd=self.dir, stdout=log, stderr=log, preexec_fn=die_with_parent))

    def call(self, method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        request = urllib.request.Request(self.url + path, body and json.dumps(body).encode(), method=method,
                                         headers={"Authorization": f"Bearer {TOKEN}", "Content-Type": kind})
        with urllib.request.urlopen(request, timeout=60, context=self.tls) as response:
            return json.load(response)

    def find(self, kind, name):
        return self.call("GET", f"{'/apis/apps/v1/namespaces/' + NAMESPACE if kind == 'StatefulSet' else CORE}/{kind.lower()}s/{name}")

    def run(self, program, *arguments, **options):
        return run(tool(program), *arguments, env={"KUBECONFIG": str(self.config), "HOME": str(self.dir), "HELM_MAX_HISTORY": "0"}, **options)


class Kubelet(threading.Thread):
    """Binds claims, starts and stops pods, and reports their state."""

    def __init__(self, site, api):
        super().__init__(daemon=True)
        self.api, self.pods = api, Pods(site, api.find, self.initialize)
        self.running, self.stopping, self.done = {}, set(), threading.Event()
        self.brokers, self.problems = [], []
        # The uids of pods whose init container runs, and the newest container of each component.
        self.initializing, self.newest = set(), {}
        # The highest number of brokers that were missing or not ready at one time. Tests reset it.
        self.most_down = 0
        # The uids of pods that count as not ready.
        self.broken = set()

    def run(self):
        while not self.done.wait(0.3):
            try:
                self.bind_claims()
                ready = [self.sync(pod) for pod in self.api.call("GET", f"{CORE}/pods")["items"]]
                self.most_down = max(self.most_down, len(BROKER_HOSTS) - sum(ready))
            except Exception:
                self.problems.append(traceback.format_exc())

    def bind_claims(self):
        for claim in self.api.call("GET", f"{CORE}/persistentvolumeclaims")["items"]:
            if claim["status"].get("capacity") != (size := claim["spec"]["resources"]["requests"]):
                self.api.call("PATCH", f"{CORE}/persistentvolumeclaims/{claim['metadata']['name']}/status", {"status": {"phase": "Bound", "capacity": size}})

    def sync(self, pod):
        """Takes the pod's next step. Returns whether it is a ready broker."""
        name, uid = pod["metadata"]["name"], pod["metadata"]["uid"]
        path, is_broker = f"{CORE}/pods/{name}", name in BROKER_HOSTS
        component = pod["metadata"]["labels"]["app.kubernetes.io/component"]
        if uid not in self.running:
            self.api.call("POST", f"{path}/binding", {"metadata": {"name": name}, "target": {"name": f"node-{BROKER_HOSTS.get(name, CLIENT_HOST)}"}})
            if first := [each for each in pod["spec"].get("initContainers", []) if "args" in each]:
                self.initializing.add(uid)
            self.running[uid] = self.pods.start(pod, first)
            self.brokers += self.running[uid] * is_broker
            self.newest[component] = self.running[uid][0]
        if uid in self.initializing and self.running[uid][0].process.poll() == 0:
            self.initializing.remove(uid)
            self.running[uid] = self.pods.start(pod)
            self.newest[component] = self.running[uid][0]
        containers = self.running[uid]
        has_ended = not any(each.running for each in containers)
        if has_ended and uid in self.initializing and not containers[0].process.returncode:
            return False
        if "deletionTimestamp" in pod["metadata"] and component in ("broker", "replay"):
            if has_ended:
                self.api.call("DELETE", path, {"gracePeriodSeconds": 0})
            elif uid not in self.stopping:
                self.stopping.add(uid)
                containers[0].process.send_signal(signal.SIGTERM)
            return False
        try:
            is_ready = is_broker and uid not in self.broken and containers[0].get("/readyz")[0] == 200
        except OSError:
            is_ready = False
        phase = "Running" if not has_ended else "Failed" if any(each.process.returncode for each in containers) else "Succeeded"
        was_ready = any(each["type"] == "Ready" and each["status"] == "True" for each in pod["status"].get("conditions", []))
        if (phase, is_ready) != (pod["status"]["phase"], was_ready):
            exits = [{"name": spec["name"], "state": {"terminated": {"exitCode": each.process.returncode}}}
                     for spec, each in zip(pod["spec"]["containers"], containers) if has_ended]
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            self.api.call("PATCH", f"{path}/status", {"status": {"phase": phase, "containerStatuses": exits, "conditions": [
                {"type": "Ready", "status": str(is_ready), "lastTransitionTime": now}]}})
        return is_ready

    def initialize(self, pod, container, env, mounts):
        """Runs the init container's script on this machine, with a token of the pod's service account."""
        token = self.api.call("POST", f"{CORE}/serviceaccounts/{pod['spec']['serviceAccountName']}/token", {"spec": {}})["status"]["token"]
        (mounts["/account"] / "token").write_text(token)
        (mounts["/account"] / "ca.crt").write_text(self.api.find("ConfigMap", "kube-root-ca.crt")["data"]["ca.crt"])
        for place, directory in mounts.items():
            env = {key: str(directory) + value.removeprefix(place) if value.startswith(place) else value for key, value in env.items()}
        run(*container["command"], env={**env, "KUBERNETES_SERVICE_HOST": "127.0.0.1", "KUBERNETES_SERVICE_PORT": str(self.api.port)})
