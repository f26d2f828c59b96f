"""Runs PostgreSQL, and Debezium in a Connect worker, on loopback."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from pathlib import Path

from broker import ROOT, TOOLS, die_with_parent, free_ports
from checks import require, wait_until
from table_services import JAVA

Settings = Mapping[str, object]


@dataclass
class Database:
    port: int

    def run(self, sql: str) -> str:
        command = ["psql", "-XqAt", "-v", "ON_ERROR_STOP=1", f"postgresql://postgres@127.0.0.1:{self.port}"]
        done = subprocess.run(command, input=sql, text=True, capture_output=True, check=False)
        require(done.returncode == 0, done.stderr)
        return done.stdout.strip()


@contextlib.contextmanager
def postgres() -> Iterator[Database]:
    for option in ("--connect", "--debezium"):
        subprocess.run(["bash", ROOT / "tests/install.sh", option], check=True)
    programs, [port] = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent, free_ports(1)
    user = "postgres" if os.geteuid() == 0 else None
    with tempfile.TemporaryDirectory(prefix="strandline-postgres-") as folder:
        if user:
            shutil.chown(folder, user)
        subprocess.run(
            [programs / "initdb", "-NA", "trust", "-U", "postgres", "-E", "UTF8", folder], cwd=folder, user=user, check=True
        )
        options = ["-FD", folder, "-k", folder, "-h", "127.0.0.1", "-p", str(port), "--wal_level=logical", "--timezone=UTC"]
        with subprocess.Popen([programs / "postgres", *options], cwd=folder, user=user, preexec_fn=die_with_parent) as server:
            try:
                wait_until(lambda: Database(port).run("SELECT 1"), "PostgreSQL", 60, 0.2)
                yield Database(port)
            finally:
                server.send_signal(signal.SIGQUIT)


@contextlib.contextmanager
def connectors(database: Database, bootstrap: str, folder: Path, settings: Mapping[str, Settings]) -> Iterator[None]:
    """Runs a connector for each prefix of topics in `settings`, and waits until all have finished their snapshots."""

    def file(name: str, lines: Settings) -> Path:
        (path := folder / f"{name}.properties").write_text("".join(f"{key}={value}\n" for key, value in lines.items()))
        return path

    worker = {
        "bootstrap.servers": bootstrap,
        "listeners": f"http://127.0.0.1:{free_ports(1)[0]}",
        "offset.storage.file.filename": folder / "offsets",
        "plugin.discovery": "only_scan",
        **dict.fromkeys(("key.converter", "value.converter"), "org.apache.kafka.connect.json.JsonConverter"),
    }
    source = {
        "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
        "plugin.name": "pgoutput",
        "database.hostname": "127.0.0.1",
        "database.port": database.port,
        **dict.fromkeys(("database.user", "database.dbname"), "postgres"),
    }
    names = ("name", "topic.prefix", "slot.name", "publication.name")
    files = [file(prefix, {**source, **dict.fromkeys(names, prefix), **own}) for prefix, own in settings.items()]
    java = [*JAVA, "-Xmx600m", f"-Dlog4j2.configurationFile={ROOT}/tests/kafka/log4j2.properties"]
    program = ["-cp", f"{TOOLS}/kafka/lib-connect/*:{TOOLS}/debezium/*", "org.apache.kafka.connect.cli.ConnectStandalone"]
    with subprocess.Popen([*java, *program, file("worker", worker), *files], preexec_fn=die_with_parent) as process:
        try:
            streams = "SELECT count(*) FROM pg_stat_replication WHERE state = 'streaming'"
            wait_until(lambda: process.poll() or int(database.run(streams)) == len(files), "Debezium", 300, 1)
            require(process.returncode is None, "the worker has exited")
            yield
        finally:
            process.kill()
