"""No command changes the directories of a real Apache Kafka node."""

import subprocess

import pytest

from broker import inherited
from kafka_peer import Kafka
from strandline import binary

FREE_PORTS = {"listeners": "PLAINTEXT://127.0.0.1:0", "strandline.http.listener": ""}


def contents(folder):
    return {path: (path.stat().st_mtime_ns, path.stat().st_size) for path in [folder, *folder.rglob("*")]}


def assert_refused(folder, own, reason):
    rebuild = ["rebuild", "--from", f"file://{own}/bucket"]
    for command in (["server"], ["format", "--add-scram", "SCRAM-SHA-256=[name=a,password=b]"], ["metadata", "recover"], rebuild):
        for name in ("log.dirs", "metadata.log.dir", "strandline.data.dir"):
            settings = {**FREE_PORTS, "strandline.data.dir": own, name: folder}
            words = [binary(), *command, *(f"--set={key}={value}" for key, value in settings.items())]
            done = subprocess.run(words, env=inherited(), capture_output=True, text=True, timeout=60, check=False)
            assert done.returncode == 1, done.stderr
            assert f"{folder} {reason}" in done.stderr
    assert list(own.iterdir()) == []


@pytest.mark.long(reason="starts a Kafka of its own")
def test_the_directory_of_a_running_or_killed_kafka_is_refused(tmp_path):
    with Kafka() as kafka:
        assert_refused(kafka.log_dir(), tmp_path, "is in use by another process")
        kafka.kill()
        before = contents(kafka.log_dir())
        assert_refused(kafka.log_dir(), tmp_path, "has data of Apache Kafka")
        assert contents(kafka.log_dir()) == before
