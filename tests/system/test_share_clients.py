"""Kafka's share consumer and tools on three brokers. These tests also pass with --broker kafka."""

import subprocess
from functools import partial

import pytest
from clients import JAVA

from kafka_tools import tool
from operated import succeeded
from share_group import ShareGroup

NEEDS_CLUSTER = True


def test_java_share_consumer_and_admin(share_brokers):
    ShareGroup(share_brokers, "renew").configure({"share.record.lock.duration.ms": 3000})
    done = subprocess.run([*JAVA, "ShareSuite", share_brokers.bootstrap], capture_output=True, text=True, timeout=280)
    assert "4 passed" in succeeded(done)


def only_row(output):
    header, row = (line.split() for line in output[output.index("GROUP") :].splitlines()[:2])
    return dict(zip(header, row, strict=True))


@pytest.mark.long(reason="costly; CI has the Java client that these tools use")
def test_kafka_share_groups_and_the_console_consumer(queue):
    written = queue.create().subscribe().write(10)
    server, topic = ("--bootstrap-server", queue.brokers.bootstrap), ("--topic", queue.name)
    command = partial(tool, "ShareGroupCommand", *server, "--group", queue.name)
    assert queue.name in tool("ShareGroupCommand", *server, "--list").split()
    printed = tool("ConsoleShareConsumer", *server, *topic, "--group", queue.name, "--max-messages", 10)
    assert printed.encode().splitlines()[:10] == list(written.values())
    queue.write(3)
    assert only_row(command("--describe"))["LAG"] == "3"

    queue.group.join("member", queue.name)
    assert only_row(command("--describe", "--members"))["ASSIGNMENT"] == f"{queue.name}:0"
    queue.group.leave("member")
    assert "Empty" in command("--describe", "--state").split()

    command("--reset-offsets", *topic, "--to-earliest", "--execute")
    assert list(queue.drain(12)) == list(range(13))
    command("--delete-offsets", *topic)
    assert queue.progress() is None
    assert "successful" in command("--delete")
    assert queue.name not in [each["GroupId"] for each in queue.group.ask("ListGroups", 5, {})["Groups"]]
