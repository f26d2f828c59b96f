"""Runs MirrorMaker 2 in its dedicated mode, which opens no port."""

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

from broker import ROOT, TOOLS, die_with_parent, inherited

# The replication factors for a target with one broker.
ONE_REPLICA = {
    f"{prefix}replication.factor": 1
    for prefix in ("", "checkpoints.topic.", "offset-syncs.topic.", "offset.storage.", "status.storage.", "config.storage.")
}


def command(*jvm_options: str) -> list[str]:
    """Returns the equivalent of `connect-mirror-maker.sh`."""
    logging = f"-Dlog4j2.configurationFile={ROOT}/tests/kafka/log4j2.properties"
    jars = f"{TOOLS.absolute()}/kafka/lib-connect/*"
    return ["java", *jvm_options, logging, "-cp", jars, "org.apache.kafka.connect.mirror.MirrorMaker"]


@contextlib.contextmanager
def running(line: Sequence[str], folder: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Runs a command in `folder` until the block ends. Prints the end of its output after a failure."""
    subprocess.run(["bash", ROOT / "tests/install.sh", "--connect"], check=True)
    path = folder / "mirror-maker.log"
    with path.open("wb") as log:
        process = subprocess.Popen(
            line, cwd=folder, env=inherited(), stdout=log, stderr=log, start_new_session=True, preexec_fn=die_with_parent
        )
    try:
        yield process
    except Exception:
        print(path.read_text(errors="replace")[-6000:])
        raise
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()
