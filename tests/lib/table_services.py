"""Runs Apache Iceberg's REST catalogue and Apicurio's schema registry on loopback."""

import contextlib
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from pathlib import Path

from broker import TOOLS, die_with_parent, free_ports
from checks import Failed, wait_until

JAVA = ["java", "-Xmx300m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


@contextlib.contextmanager
def _server(arguments: list[str], base: str, probe: str) -> Iterator[str]:
    [port] = free_ports(1)
    url = f"http://127.0.0.1:{port}{base}"
    with tempfile.TemporaryDirectory(prefix="strandline-java-") as folder, Path(folder, "log").open("w") as log:
        command = [*JAVA, f"-Djava.io.tmpdir={folder}", *(each.format(port=port, folder=folder) for each in arguments)]
        with subprocess.Popen(command, cwd=folder, stdout=log, stderr=log, preexec_fn=die_with_parent) as process:
            try:
                wait_until(lambda: process.poll() or urllib.request.urlopen(url + probe, timeout=30).read(), url, 300, 0.2)
                if process.returncode:
                    raise Failed(Path(log.name).read_text()[-2000:])
                yield url
            finally:
                process.kill()


def apache_catalog() -> contextlib.AbstractContextManager[str]:
    """Yields the URL. The catalogue reaches only a bucket that is a directory."""
    return _server(["-cp", f"{TOOLS}/iceberg:{TOOLS}/iceberg/*", "LoopbackCatalog", "{port}", "{folder}"], "", "/v1/config")


def apicurio() -> contextlib.AbstractContextManager[str]:
    """Yields the URL of the Confluent-compatible API."""
    api = ["-Dquarkus.http.host=127.0.0.1", "-Dquarkus.http.port={port}"]
    # The management interface would listen on port 9000 of all interfaces.
    management = ["-Dquarkus.management.host=127.0.0.1", "-Dquarkus.management.port=0"]
    return _server([*api, *management, "-jar", f"{TOOLS}/registry/quarkus-run.jar"], "/apis/ccompat/v7", "/subjects")
