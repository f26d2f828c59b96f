"""The commands and the import outlast frozen brokers, and follow changed metadata."""

import json
import os
import socket
import time

import pytest

import wire
from client_commands import Commands
from operated import LIMIT_S, eventually, numbered, succeeded

# The session of a frozen broker, the client's probes and a busy machine fit in this. A request's timeout does not.
SOON_S = 25


def test_a_cut_outlasts_a_frozen_exporter_that_is_the_first_bootstrap_server(operate):
    site = operate(3).start()
    site.cluster.await_voters()
    commands = Commands(site.bootstrap)
    site.nodes[1].freeze()
    began = time.monotonic()
    assert b"has everything" in commands.run("cut")
    for line in ("undelete", "restore --dry-run", "balance --plan", "import status"):
        commands.run(line)
    assert time.monotonic() - began < SOON_S
    site.kill(1)


@pytest.mark.parametrize("asked", [1, 2], ids=["directly", "forwarded"])
def test_a_long_call_outlasts_an_exporter_that_freezes_during_it(operate, asked):
    site = operate(3).start()
    site.cluster.await_voters()
    commands = Commands(site.nodes[asked].bootstrap)
    with socket.create_server(("127.0.0.1", 0)) as source:
        source.settimeout(LIMIT_S)
        with commands.start(f"import plan --topics orders --from 127.0.0.1:{source.getsockname()[1]}") as plan:
            # The exporter is executing the call once it connects to the silent source.
            with source.accept()[0]:
                site.nodes[1].freeze()
            source.close()
            assert b"the source is unreachable" in b"".join(plan.communicate(timeout=SOON_S))
    site.kill(1)


def test_produce_and_consume_leave_a_frozen_leader_and_use_added_partitions(operate):
    site = operate(3).start()
    site.cluster.await_voters()
    site.create("users", replicas=[1, 2, 3])
    first, second = (Commands(site.nodes[number].bootstrap) for number in (1, 2))
    with first.start("produce users -k :") as producer, first.start("consume users --follow") as consumer:

        def echo(line):
            os.write(producer.stdin.fileno(), line + b"\n")
            assert line.endswith(consumer.stdout.readline().strip())

        echo(b"probe:before")
        second.run("topics grow users -p 6")
        # No request fails, so only the age of the metadata reveals the new partitions.
        eventually(lambda: echo(b"key:grown") or any(it["partition"] for it in second.records("users")), "a new partition")
        second.run("produce users -k :", stdin=b"key:other\n")
        assert consumer.stdout.readline() == b"other\n"
        keyed = [it for it in second.records("users") if it["partition"]]
        assert len({it["partition"] for it in keyed}) == 1
        assert keyed[-1]["value"] == "other"

        site.nodes[1].freeze()
        began = time.monotonic()
        for number in range(12):
            echo(b"%d:after %d" % (number, number))
        assert time.monotonic() - began < SOON_S
    site.kill(1)


def test_an_import_leaves_a_frozen_broker_of_the_source(operate):
    source, ours = operate(3).start(), operate(1).start()
    source.cluster.await_voters()
    source.create("orders", replicas=[1, 2, 3])
    source.write("orders", numbered("before"))
    succeeded(ours.command("import", "start", "--from", source.nodes[1].bootstrap, "--topics", "orders"))
    eventually(lambda: ours.offset("orders", wire.LATEST) == 20, "the copy")
    source.nodes[1].freeze()
    began = time.monotonic()
    Commands(source.nodes[2].bootstrap).run("produce orders", stdin=b"after\n")
    eventually(lambda: ours.offset("orders", wire.LATEST) == 21, "the copy from the new leader")
    assert time.monotonic() - began < SOON_S
    source.kill(1)


@pytest.mark.expected_lines("connection refused: max.connections")
def test_one_connection_is_enough_for_consume(operate):
    site = operate(1).start()
    site.create("orders")
    site.write("orders", numbered("only", 2))
    site.edit_files({"max.connections.per.ip": 1})
    # The connection that has waited for the start may still be open.
    assert len(eventually(lambda: site.command("consume", "orders").stdout, "the records").splitlines()) == 2


def test_a_refused_deletion_is_audited_with_the_name(operate, tmp_path):
    audit = tmp_path / "audit.log"
    site = operate(1, {"strandline.audit.log.file": audit, "delete.topic.enable": "false"}).start()
    site.create("orders")
    assert site.command("topics", "delete", "orders").returncode == 1
    site.stop(1)
    [line] = [json.loads(it) for it in audit.read_text().splitlines() if "DeleteTopics" in it]
    assert line["target"]["topic"] == "orders"
