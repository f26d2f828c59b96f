"""Many partitions, producers and processors, skewed traffic, and one slow broker."""

import contextlib
import gzip
import os
import socket
import subprocess
import threading
import time
from collections import Counter
from itertools import cycle
from pathlib import Path

import pytest
from confluent_kafka import Producer

import messages
import wire
from broker import ROOT
from operated import COLD, EXPECTED_AFTER_LOST_LOGS, LIMIT_S, LOCAL, batch_of, eventually, numbered, succeeded
from s3_server import S3Server

DEFAULT_WAITS = {"strandline.recovery.interval.ms": None, "strandline.tier.sweep.interval.ms": None}
LOAD_IN_PROGRESS = 14


class Way:
    """The address that a node advertises. It counts the connections, and delays the requests that have `delayed_text`."""

    def __init__(self, node):
        self.port, self.connections, self.delay_s = node.port, 0, 0
        self.delayed_text = b""
        self.listener = socket.create_server(("127.0.0.1", 0))
        node.settings["advertised.listeners"] = f"PLAINTEXT://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self.serve, args=(self.listener.accept()[0],), daemon=True).start()

    def serve(self, near):
        with contextlib.suppress(OSError), near, socket.create_connection(("127.0.0.1", self.port)) as far:
            self.connections += 1
            threading.Thread(target=self.pump, args=(far, near, False), daemon=True).start()
            self.pump(near, far, True)

    def pump(self, source, target, is_delayed):
        with contextlib.suppress(OSError):
            while data := source.recv(1 << 20):
                if is_delayed and self.delayed_text in data:
                    time.sleep(self.delay_s)
                target.sendall(data)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def relay():
    ways = []
    yield lambda node: ways.append(Way(node)) or ways[-1]
    for way in ways:
        way.listener.shutdown(socket.SHUT_RDWR)
        way.listener.close()


def create(site, topic, partitions, settings, replicas):
    configs = {name: str(value) for name, value in settings.items()}
    assert wire.create_topic(site.bootstrap, topic, partitions, configs, assignment=replicas)[0] == 0
    site.await_whole()


def write_to_all(node, topic, partitions, batch):
    data = [{"Name": topic, "PartitionData": [{"Index": index, "Records": batch} for index in range(partitions)]}]
    with wire.Connection(node.bootstrap, timeout=60) as connection:
        response = messages.call(connection, "Produce", 9, {"Acks": -1, "TimeoutMs": 30_000, "TopicData": data})
    assert not messages.errors(response)
    return True


def written_bytes(node):
    return int(Path(f"/proc/{node.process.pid}/io").read_text().split()[3])


def batch_from(producer_id):
    return wire.batch(wire.record(0, None, b"x"), base_timestamp=int(time.time() * 1000), producer=(producer_id, 0, 0))


@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)
def test_32_processors_check_replicate_and_export_in_parallel(operate, tmp_path):
    subprocess.run(
        ["gcc", "-std=gnu23", "-shared", "-fPIC", "-o", tmp_path / "processors.so", ROOT / "tests/lib/processors.c"], check=True
    )
    site = operate(3, DEFAULT_WAITS, env={**S3Server.environment(), "LD_PRELOAD": str(tmp_path / "processors.so")}).start()
    create(site, "wide", 48, {}, [1, 2])
    # Each partition stays below the size that a cut tiers, and all together need a second lane.
    batch = wire.batch(
        gzip.compress(wire.record(0, None, os.urandom(500_000)), 1), codec=1, base_timestamp=int(time.time() * 1000)
    )
    for _ in range(4):
        eventually(lambda: write_to_all(site.nodes[1], "wide", 48, batch), "the writes")
    ends = [wire.list_offset(site.bootstrap, "wide", index, wire.LATEST) for index in range(48)]
    threads = [path.read_text().strip() for path in Path(f"/proc/{site.nodes[1].process.pid}/task").glob("*/comm")]
    assert "cpu-31" in threads
    assert site.nodes[1].metric("strandline_fetch_sessions") >= 6
    site.cut()
    # A rebuild waits for two intervals of a cluster that was killed.
    site.alter(None, {"strandline.recovery.interval.ms": 500})
    site.cut()
    site.rebuild()
    for index, end in enumerate(ends):
        assert eventually(lambda index=index: wire.list_offset(site.bootstrap, "wide", index, wire.LATEST), "an offset") == end
        with wire.Connection(wire.leader_of(site.bootstrap, "wide", index)) as connection:
            assert wire.fetch(connection, "wide", end - 1, index)[2][21:] == batch[21:]


def test_a_replaced_broker_and_a_purge_cost_what_their_partitions_do(operate, relay):
    site, count = operate(3, DEFAULT_WAITS), 200
    way = relay(site.nodes[1])
    create(site.start(), "many", count, COLD, [1, 3])
    eventually(lambda: write_to_all(site.nodes[1], "many", count, batch_of(numbered("a", 2))), "the writes")
    eventually(lambda: not list(site.disk(1, "log").glob(f"many-*/{0:020}.log")), "the uploads")
    site.stop(3)
    site.empty(3)
    before = way.connections
    site.start(3).await_whole()
    assert way.connections - before < 30
    assert written_bytes(site.nodes[3]) < 4000 * count

    before, partitions = written_bytes(site.nodes[1]), [{"PartitionIndex": index, "Offset": 1} for index in range(count)]
    request = {"Topics": [{"Name": "many", "Partitions": partitions}], "TimeoutMs": 30_000}
    assert not messages.errors(site.call("DeleteRecords", 2, request, site.nodes[1].bootstrap))
    assert written_bytes(site.nodes[1]) - before < 1500 * count


@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)
def test_idle_producers_bloat_no_object_and_survive_their_records_and_a_rebuild(operate):
    site, producers = operate(1).start(), range(10_000, 13_000)
    site.create("requests", COLD)
    site.write("requests", numbered("first"))
    with wire.Connection(site.bootstrap) as connection:
        offsets = [wire.produce(connection, "requests", 0, batch_from(each))[1] for each in producers]
    site.await_tiered("requests")
    earlier = site.segment_objects()
    end = max(site.write("requests", numbered("later", 2))) + 1
    site.await_cold("requests")
    # The other new objects can be merges of the producers' records.
    assert min(path.stat().st_size for path in site.segment_objects() - earlier) < 20_000
    assert site.nodes[1].metric("strandline_producer_ids", topic="requests") == len(producers)
    assert not site.delete_records("requests", end - 1)
    eventually(lambda: not site.segment_objects() & earlier, "the deletion of the producers' records")
    site.cut()
    site.rebuild()
    site.offset("requests", wire.LATEST)
    with wire.Connection(site.bootstrap) as connection:
        for at in (0, 1500, -1):
            assert wire.produce(connection, "requests", 0, batch_from(producers[at]))[:2] == (0, offsets[at])
    assert "producers/" not in succeeded(site.command_on(1, "verify", f"file://{site.cluster.bucket}"))


@pytest.mark.expected_lines("starts more producers than")
def test_new_producers_wait_at_the_limit(operate):
    site = operate(1).start()

    def start_producer():
        return site.call("InitProducerId", 4, {"TransactionalId": None, "ProducerId": -1, "ProducerEpoch": -1})["ErrorCode"]

    eventually(lambda: start_producer() == 0, "the first producer")
    assert {start_producer() for _ in range(50)} == {0}
    site.alter(None, {"strandline.new.producers.per.second": 1})
    eventually(lambda: LOAD_IN_PROGRESS in {start_producer() for _ in range(20)}, "the limit")
    assert site.nodes[1].metric("strandline_throttled_producers_total") > 0
    eventually(lambda: start_producer() == 0, "the next producer's turn")


@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)
def test_a_slow_broker_fails_no_cut(operate, relay):
    site = operate(3)
    way = relay(site.nodes[3])
    site.start().create("orders", replicas=[3])
    # This creates the transactions' topic, whose commits a cut holds.
    request = {"TransactionalId": "job", "TransactionTimeoutMs": 60_000, "ProducerId": -1, "ProducerEpoch": -1}
    site.call("FindCoordinator", 3, {"Key": "job", "KeyType": 1})
    codes = (site.call("InitProducerId", 4, request, node.bootstrap)["ErrorCode"] for node in cycle(site.nodes.values()))
    eventually(lambda: next(codes) == 0, "a producer")
    way.delay_s = 0.6
    records = site.write("orders", numbered("slow"))
    site.cut()
    way.delay_s = 0
    site.rebuild()
    assert site.read("orders") == records


@pytest.mark.long
@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS, "recovery", "cut", "older state")
def test_a_silent_broker_holds_back_only_transactions(operate, relay):
    site = operate(3)
    way = relay(site.nodes[3])
    site.start()
    for topic, replica in (("plain", 1), ("near", 1), ("far", 3)):
        site.create(topic, replicas=[replica])
    producer = Producer({"bootstrap.servers": site.bootstrap, "transactional.id": "job", "log_level": 0})
    producer.init_transactions(LIMIT_S)
    producer.begin_transaction()
    for topic in ("near", "far"):
        producer.produce(topic, b"first")
    assert producer.flush(LIMIT_S) == 0
    site.cut()
    # Only the steps of cuts wait. If the broker responded to nothing, it would soon count as unreachable, like a dead one.
    way.delayed_text = b'"attempt"'
    way.delay_s = 6
    producer.produce("near", b"second")
    assert producer.flush(LIMIT_S) == 0
    records = site.write("plain", numbered("later"))
    eventually(lambda: site.objects_with(b"value of later-0"), "a cut without the broker")
    assert not site.objects_with(b"second")
    way.delay_s = 0
    site.rebuild()
    assert site.read("plain") == records


def test_an_added_broker_gets_its_share_of_skewed_traffic(operate):
    site = operate(4, {"broker.rack": None}, roles={1: "broker,controller", **dict.fromkeys((2, 3, 4), "broker")})
    for node in site.nodes.values():
        node.settings.pop("broker.rack")
    site.start(1, 2, 3)
    # The numbers of replicas are even, and so are those of leaders.
    create(site, "busy", 12, LOCAL, [1, 2])
    create(site, "quiet-2", 12, LOCAL, [2, 3])
    create(site, "quiet-3", 12, LOCAL, [3, 1])
    site.start(4)
    for _ in range(2):
        eventually(lambda: write_to_all(site.nodes[1], "busy", 12, batch_of([(None, b"x" * 400_000)])), "the writes")
    assert "traffic" in succeeded(site.command("balance", "--plan"))
    succeeded(site.command("balance"))

    def busy():
        return [state for (topic, _), state in wire.partitions(site.bootstrap).items() if topic == "busy"]

    assert Counter(state.leader for state in busy()) == dict.fromkeys(site.nodes, 3)
    assert Counter(each for state in busy() for each in state.replicas) == dict.fromkeys(site.nodes, 6)
    assert " traffic " not in succeeded(site.command("balance", "--plan")).partition("partition")[2]
