"""Flink's exactly-once sink, while Flink and the brokers are killed."""

import contextlib
import subprocess

import pytest

import wire
from broker import ROOT, TOOLS, die_with_parent
from checks import wait_until
from client_commands import Commands
from failover import Source
from import_steps import UNCOMMITTED, read
from operated import COLD

pytestmark = [pytest.mark.long, pytest.mark.timeout(1200)]

ADDRESSES = ("jobmanager.bind-host", "taskmanager.bind-host", "taskmanager.host", "rest.bind-address")


@contextlib.contextmanager
def flink(site, naming, folder):
    """Runs the job from its newest checkpoint, and kills it at the end."""
    settings = {
        **dict.fromkeys(ADDRESSES, "127.0.0.1"),
        "execution.checkpointing.interval": "3s",
        "execution.checkpointing.dir": folder.as_uri(),
        "execution.checkpointing.externalized-checkpoint-retention": "RETAIN_ON_CANCELLATION",
    }
    if saved := list(folder.glob("*/chk-*/_metadata")):
        settings["execution.state-recovery.path"] = max(saved, key=lambda it: int(it.parent.name[4:])).as_uri()
    options = [
        "-Xmx600m",
        "-XX:TieredStopAtLevel=1",
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
        f"-Djava.io.tmpdir={folder}",
    ]
    arguments = [site.bootstrap, naming, *(f"{key}={value}" for key, value in settings.items())]
    line = ["java", *options, "-cp", f"{TOOLS}/flink:{TOOLS}/flink/*", "ExactCopy", *arguments]
    with subprocess.Popen(line, preexec_fn=die_with_parent) as process:
        try:
            yield
        finally:
            process.kill()


@pytest.mark.parametrize("naming", ["INCREMENTING", "POOLING"])
def test_each_record_is_copied_once(operate, naming, tmp_path):
    subprocess.run(["bash", ROOT / "tests/install.sh", "--flink"], check=True)
    site = operate().start()
    commands = Commands(site.bootstrap)
    site.create("input", COLD)
    site.create("output", COLD)
    source = Source(site.cluster, "input", 0.1, str)
    source.start()

    def await_commit(count):
        wait_until(lambda: str(count - 1) in commands.values("output"), f"the commit of {count} records", 240, 1)

    for number in site.nodes:
        with flink(site, naming, tmp_path):
            await_commit(source.count + 1)
            site.kill(number)
            await_commit(source.count + 1)
            site.start(number).await_whole()
            end = site.offset("output", wire.LATEST)
            wait_until(lambda end=end: site.offset("output", wire.LATEST) > end + 4, "an open transaction", 60)
    count = source.finish()
    with flink(site, naming, tmp_path):
        await_commit(count)
        site.await_cold("output")
    assert sorted(int(row.value) for row in read(site, "output")) == list(range(count))
    assert len(read(site, "output", isolation=UNCOMMITTED)) > count, "no transaction was aborted"
