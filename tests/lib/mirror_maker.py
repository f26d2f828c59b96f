"""Runs MirrorMaker 2 in its dedicated mode, which opens no port."""

import contextlib
import subprocess
from collections.abc import Sequence
from pathlib import Path

import old_java
import programs
from broker import ROOT, TOOLS

# The replication factors for a target with one broker.
ONE_REPLICA = {
    f"{prefix}replication.factor": 1
    for prefix in ("", "checkpoints.topic.", "offset-syncs.topic.", "offset.storage.", "status.storage.", "config.storage.")
}
# For each release, the option of install.sh and the folder of the jars.
RELEASES = {"3.9": ("--sources", "sources/3.9"), "4.3": ("--connect", "kafka/lib-connect")}
NEWEST = "4.3"
SMALL_JVM = ("-Xmx400m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1")


def command(*jvm_options: str, release: str = NEWEST) -> list[str]:
    """Returns the equivalent of `connect-mirror-maker.sh`."""
    logging = f"-Dlog4j2.configurationFile={ROOT}/tests/kafka/log4j2.properties"
    _, folder = RELEASES[release]
    jars = f"{TOOLS.absolute()}/{folder}/*"
    java = "java" if release == NEWEST else old_java.program()
    return [java, *jvm_options, logging, "-cp", jars, "org.apache.kafka.connect.mirror.MirrorMaker"]


def running(
    line: Sequence[str], folder: Path, release: str = NEWEST
) -> contextlib.AbstractContextManager[subprocess.Popen[bytes]]:
    """Runs a command in `folder` until the block ends. Prints the end of its output after a failure."""
    option, _ = RELEASES[release]
    programs.install(option)
    return programs.running(line, folder / "mirror-maker.log")
