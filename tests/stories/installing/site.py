"""The place where the tests install a release: simulated hosts, a private podman, and the S3 store of the Compose file."""

import json
import os
import resource
import shutil
import subprocess
import tempfile
import urllib.request
from pathlib import Path

import boto3
from broker import NO_AWS_IDENTITY, ROOT, TOOLS, die_with_parent, end_quietly, inherited
from checks import Failed, equal, require, wait_until
from cluster import EXPECTED_IN_A_CLUSTER
from hosts import Hosts
from strandline import Strandline, binary

DEPLOY = ROOT / "deploy"
IMAGE = "localhost/strandline"
# Brokers use the hosts before these two.
STORE_HOST, CLIENT_HOST = 5, 6
# A container ends after this time, even if the suite was killed.
LIFETIME_S = 1800
# The store can be slow while several brokers start.
EXPECTED = (*EXPECTED_IN_A_CLUSTER, "starting without the object store")


def run(*command, input=None, env=None, may_fail=False, timeout=300):
    """Runs a command and returns its standard output. With `may_fail`, returns the completed process."""
    done = subprocess.run(list(map(str, command)), input=input or "", capture_output=True, text=True, timeout=timeout,
                          env={**inherited(), **(env or {})})
    if may_fail:
        return done
    require(done.returncode == 0, f"{' '.join(map(str, command))}: exit code {done.returncode}\n{done.stdout[-1500:]}{done.stderr[-2500:]}")
    return done.stdout


def tool(name):
    """Returns the path of a program from install.sh, or from the PATH."""
    found = shutil.which(name, path=os.pathsep.join([str(TOOLS / "deploy/bin"), str(TOOLS / "kubernetes/bin"), os.environ["PATH"]]))
    require(found, f"{name} is missing: see CONTRIBUTING.md")
    return found


def compose_services():
    return json.loads(run(tool("docker-compose"), "--file", DEPLOY / "compose/compose.yaml", "config", "--format", "json"))["services"]


class Container(Strandline):
    """A container of the image. It has a read-only root and no capabilities."""

    def __init__(self, site, host, arguments, env, mounts, names):
        super().__init__()
        self.site, self.host, self.arguments, self.name = site, host, arguments, self.dir.name
        self.options = [*(f"--env={key}={value}" for key, value in (NO_AWS_IDENTITY | env).items()), *(f"--volume={each}" for each in mounts),
                        *(f"--add-host={name}:{site.hosts.address(number)}" for name, number in names.items())]

    def command(self):
        # By default, podman raises these limits, which the test's own container may forbid.
        limits = [f"--ulimit={name}={min(resource.getrlimit(kind)[1] % 2**63, 20_000)}"
                  for name, kind in (("nofile", resource.RLIMIT_NOFILE), ("nproc", resource.RLIMIT_NPROC))]
        return [*self.site.podman, "run", "--replace", f"--name={self.name}", f"--timeout={LIFETIME_S}", "--read-only", "--read-only-tmpfs=false",
                "--cap-drop=all", "--security-opt=no-new-privileges", "--http-proxy=false", "--log-driver=none", *limits,
                f"--network=ns:/run/netns/{self.site.hosts.host(self.host)}", *self.options, IMAGE, *self.arguments]

    @property
    def http(self):
        return f"{self.site.hosts.address(self.host)}:9644"

    def await_ready(self):
        def ready():
            if not self.running:
                raise SystemExit(f"the container exited:\n{self.log_tail()}")
            return self.ready()

        try:
            wait_until(ready, "the container to be ready", 120)
        except Failed as error:
            raise Failed(f"{error}\n{self.log_tail()}") from None

    def status(self):
        """Returns the fields of /proc/<pid>/status of the container's process, and its mounts."""
        pid = run(*self.site.podman, "inspect", "--format", "{{.State.Pid}}", self.name).strip()
        fields = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
        return {key: value.split() for key, value in fields.items()}, [line.split() for line in Path(f"/proc/{pid}/mounts").read_text().splitlines()]


class Site:
    def __init__(self):
        self.dir = Path(tempfile.mkdtemp(prefix="sl-site-"))
        self.hosts, self.containers, self.store = Hosts(CLIENT_HOST), [], None
        self.arch = run("dpkg", "--print-architecture").strip()
        self.files = self.dir / "dist" / self.arch
        self.podman = ["podman", f"--root={self.dir}/root", f"--runroot={self.dir}/run", f"--tmpdir={self.dir}/tmp", "--storage-driver=vfs",
                       "--runtime=runc", "--cgroup-manager=cgroupfs", "--events-backend=none"]

    def build(self):
        run(DEPLOY / "release.sh", "--binary", binary(), "--out", self.files.parent, env={"DPKG_DEB_COMPRESSOR_TYPE": "none"})
        run(*self.podman, "build", "--layers=false", f"--platform=linux/{self.arch}", f"--tag={IMAGE}", "--file", DEPLOY / "container/Dockerfile",
            self.files.parent)

    def start(self, host, arguments=(), env=None, mounts=(), names=None):
        """Starts a container without waiting for it. `names` maps the host names that it can resolve to hosts."""
        container = Container(self, host, arguments, env or {}, mounts, names or {})
        self.containers.append(container)
        container.spawn()
        return container

    def start_store(self):
        """Starts SeaweedFS with the arguments of the Compose file, once. Returns the credentials as environment variables."""
        service = compose_services()["s3"]
        if not self.store:
            (self.dir / "s3").mkdir()
            arguments = [each.replace("=/data", f"={self.dir}/s3") for each in service["command"]]
            with open(self.dir / "s3.log", "wb") as log:
                self.store = subprocess.Popen([*self.hosts.inside(STORE_HOST), TOOLS / "venv/bin/weed", *arguments], stdout=log, stderr=log,
                                              env={**os.environ, **service["environment"]}, preexec_fn=die_with_parent)
            health = service["healthcheck"]["test"][-1].replace("127.0.0.1", self.hosts.address(STORE_HOST))
            wait_until(lambda: urllib.request.urlopen(health, timeout=5).status == 200, "SeaweedFS to be healthy", 120, 0.2)
            # The first write creates the bucket and its volumes. On a busy machine, a broker's probe would time out.
            keys = {name.lower(): value for name, value in service["environment"].items()}
            s3 = boto3.client("s3", "us-east-1", endpoint_url=health.removesuffix("/healthz"), **keys)
            wait_until(lambda: s3.put_object(Bucket="strandline", Key="first", Body=b"x"), "the first write", 120, 0.2)
        return service["environment"]

    def kcat(self, host, *arguments, input=None):
        return run(*self.hosts.inside(host), "kcat", *arguments, input=input, timeout=120)

    def produce(self, host, bootstrap):
        self.kcat(host, "-b", bootstrap, "-t", "installed", "-P", "-X", "enable.idempotence=true", input="one\ntwo\nthree\n")

    def consume(self, host, bootstrap):
        equal(sorted(self.kcat(host, "-b", bootstrap, "-t", "installed", "-C", "-e").split()), ["one", "three", "two"], "records")

    def remove_containers(self):
        if self.containers:
            run(*self.podman, "rm", "--all", "--force", "--time=0", may_fail=True)
        while self.containers:
            self.containers.pop().close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.remove_containers()
        end_quietly(self.store, timeout=0)
        self.hosts.close()
        shutil.rmtree(self.dir, ignore_errors=True)
