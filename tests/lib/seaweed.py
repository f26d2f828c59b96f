"""Runs SeaweedFS on free loopback ports as the tests' S3 server."""

import json
import shutil
import subprocess
import tempfile
from pathlib import Path

from broker import TOOLS, die_with_parent, end_quietly, free_ports
from checks import Failed, wait_until
from s3_server import ACCESS_KEY, SECRET_KEY, S3Server
from store_transport import Transport


class SeaweedFS(S3Server):
    def __init__(self, buckets=("strandline",), directory=None, ports=None, tls=False):
        self.buckets = buckets
        self.dir = Path(directory or tempfile.mkdtemp(prefix="strandline-s3-"))
        self.dir.mkdir(parents=True, exist_ok=True)
        self.process = None
        self.ports = ports or dict(zip(("master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc",
                                        "s3.port", "s3.port.grpc"), free_ports(8)))
        self.port = self.ports["s3.port"]
        self.transport = Transport(tls)
        self.endpoint = f"{self.transport.scheme}://127.0.0.1:{self.port}"

    def environment(self, access_key="writer", secret_key="writer-secret"):
        return S3Server.environment(access_key, secret_key) | self.transport.environment()

    def start(self):
        """Starts the server. Data from earlier starts is kept."""
        (self.dir / "s3.json").write_text(json.dumps({"identities": [
            {"name": "tests", "credentials": [{"accessKey": ACCESS_KEY, "secretKey": SECRET_KEY}],
             "actions": ["Admin", "Read", "Write", "List", "Tagging"]},
            # SeaweedFS creates a missing bucket when an admin writes to it, so the broker gets a non-admin user.
            {"name": "writer", "credentials": [{"accessKey": "writer", "secretKey": "writer-secret"}], "actions": ["Read", "Write", "List"]},
            {"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": "reader-secret"}], "actions": ["Read", "List"]}]}))
        certificate = self.transport.certificate
        log = open(self.dir / "weed.log", "ab")
        self.process = subprocess.Popen(
            [*self.launcher, str(TOOLS / "venv/bin/weed"), "server", "-s3", f"-s3.config={self.dir / 's3.json'}", f"-dir={self.dir}", "-ip=127.0.0.1",
             "-ip.bind=127.0.0.1", "-volume.max=200", "-master.volumeSizeLimitMB=256", "-master.telemetry=false", "-volume.preStopSeconds=0",
             # Disable two unused services, whose fixed ports would conflict between instances.
             "-s3.port.iceberg=0", "-s3.port.lance=0",
             *([f"-s3.cert.file={certificate.chain}", f"-s3.key.file={certificate.key}"] if certificate else []),
             *(f"-{name}={port}" for name, port in self.ports.items())],
            stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        try:
            wait_until(lambda: self.request("GET", "/")[0] == 200, "SeaweedFS to be ready", timeout=90)
        except Failed as error:
            raise Failed(f"{error}\n" + "\n".join((self.dir / "weed.log").read_text(errors="replace").splitlines()[-15:])) from None
        for bucket in self.buckets:
            wait_until(lambda: self.request("PUT", f"/{bucket}")[0] in (200, 409), f"bucket {bucket}", timeout=30)
            wait_until(lambda: self.request("PUT", f"/{bucket}/.probe", b"x")[0] == 200, f"a first object in {bucket}", timeout=60)
            self.request("DELETE", f"/{bucket}/.probe")
        return self

    def stop(self):
        end_quietly(self.process)

    def close(self):
        end_quietly(self.process, timeout=0)
        shutil.rmtree(self.dir, ignore_errors=True)

    __enter__ = start

    def __exit__(self, *_):
        self.close()
