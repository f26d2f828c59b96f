"""`produce`, `consume` and `topics upload` with a bucket, and while leaders change."""

import os
import re
import signal
import subprocess

from confluent_kafka import Producer

from broker import ROOT, inherited, log_bytes
from client_commands import Commands
from distant_store import DistantStore
from operated import eventually
from strandline import Strandline, binary


def tiered_ends(commands, topic):
    return [each["tiered_end"] for each in commands.result("topics describe", topic)["partitions"]]


def test_the_readmes_tour_works(operate, tmp_path):
    site = operate(1, {"log.retention.check.interval.ms": 300_000}).start()
    [tour] = re.findall(r"```sh\n(strandline topics create.*?)```", (ROOT / "README.md").read_text(), re.DOTALL)

    def run(lines):
        script = f'strandline() {{ "$0" "$@" --bootstrap-server {site.bootstrap}; }}\n{lines}'
        return subprocess.check_output(["bash", "-eo", "pipefail", "-c", script, binary()], cwd=tmp_path, env=inherited())

    assert run(tour).endswith(b"\norder 471\n")
    assert tiered_ends(Commands(site.bootstrap), "tour") == [100_000]
    site.await_cold("tour")
    assert run(tour.splitlines()[-1]) == b"order 471\n"


def test_a_replay_outlasts_the_empty_fetches_of_a_slow_bucket(s3):
    lines = b"".join(b"%d\n" % number for number in range(5000))
    with (
        DistantStore(s3, 0) as store,
        Strandline({**store.settings(), "remote.fetch.max.wait.ms": 10}, s3.environment()) as broker,
    ):
        commands = Commands(broker.bootstrap)
        commands.run("topics create cold --set local.retention.ms=1")
        commands.run("produce cold", stdin=lines)
        commands.run("topics upload cold")
        eventually(lambda: log_bytes(broker, "cold") == 0, "no local copy")
        store.latency_s = 0.7
        assert commands.run("consume cold") == lines
        assert broker.complaints() == []


def test_an_upload_says_why_it_cannot_finish(operate):
    commands = Commands(operate(1).start().bootstrap)
    commands.run("topics create latest --set remote.storage.enable=false")
    assert "is not tiered" in commands.error("topics upload latest")
    commands.run("topics create paid")
    commands.run("topics upload paid")
    producer = Producer({"bootstrap.servers": commands.bootstrap, "transactional.id": "payer"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("paid", "a")
    producer.flush(30)
    assert "a transaction is open" in commands.error("topics upload paid --timeout 0")
    producer.commit_transaction(30)
    commands.run("topics upload paid")
    assert tiered_ends(commands, "paid")[0] >= 1


def test_a_replay_reports_records_that_are_deleted_before_it_reads_them(operate):
    site = operate(1).start()
    commands = Commands(site.bootstrap)
    commands.run("topics create short")
    commands.run("produce short -z none", stdin=(b"x" * 9999 + b"\n") * 1000 + b"last\n")
    with commands.start("consume short") as consumer:
        # The full pipe holds the command in its first response.
        consumer.stdout.readline()
        assert site.delete_records("short", 1000) == set()
        assert consumer.stdout.read().endswith(b"x\nlast\n")
        assert consumer.wait(30) == 1
        assert b"to 999 were deleted" in consumer.stderr.read()


def test_the_commands_outlast_their_only_bootstrap_broker(operate):
    site = operate(3, {"broker.session.timeout.ms": 6000}).start()
    site.cluster.await_voters()
    site.create("orders", replicas=[1, 2, 3])
    first, second = (Commands(site.nodes[number].bootstrap) for number in (1, 2))
    with first.start("produce orders") as producer, first.start("consume orders --follow -n 4") as consumer:
        os.write(producer.stdin.fileno(), b"a\n")
        assert consumer.stdout.readline() == b"a\n"
        # The next leader gets a batch whose acknowledgement never comes, so it must recognise the retry.
        before = log_bytes(site.nodes[2], "orders")
        site.nodes[3].freeze()
        os.write(producer.stdin.fileno(), b"b\n")
        eventually(lambda: log_bytes(site.nodes[2], "orders") > before, "the copy")
        site.kill(1)
        site.nodes[3].process.send_signal(signal.SIGCONT)
        assert producer.communicate(b"c\n", 90)[0] == b"wrote 3 records to topic orders\n"
        site.start(1)
        second.run("topics grow orders -p 2")
        assert [consumer.stdout.readline(), consumer.stdout.readline()] == [b"b\n", b"c\n"]
        second.run("produce orders -p 1", stdin=b"new partition\n")
        assert consumer.stdout.read() == b"new partition\n"
    assert second.values("orders -p 0") == list("abc")

    second.run("topics create wide -p 6 -r 3")
    second.run("produce wide -k :", stdin=b"".join(b"%d:v\n" % number for number in range(600)))
    first.run("groups reset readers --topic wide --to start")
    site.await_whole()
    site.kill(3)
    second.run("topics upload wide")
    assert (
        sum(tiered_ends(second, "wide")) == len(second.values("wide")) == second.result("groups describe readers")["lag"] == 600
    )
    eventually(lambda: second.error("cluster --check"), "under-replicated partitions")
