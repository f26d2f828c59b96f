"""`strandline replay` beside a cluster, and after its end."""

import contextlib
import hashlib
import os
import random
import shutil
import struct
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, KafkaException, Producer

import access
import logfile
import messages
import wire
from admin_commands import AdminCommands
from broker import TOOLS
from cluster import EXPECTED_AFTER_FAULTS
from faulty_store import DENY, HANG, FaultyStore
from kafka_tools import tool
from operated import COLD, COMPACTED, DAY_MS, QUICKLY_COMPACTED, eventually, numbered, succeeded
from releases import last_release
from replay_broker import COMMITTED, OUT_OF_RANGE, UNCOMMITTED, ReplayBroker, await_same, fetch, read, state
from share_group import ShareGroup
from strandline import Strandline

DENIED, EXISTS, POLICY_VIOLATION, STORAGE_ERROR = 29, 36, 44, 56
LOCAL = {"remote.storage.enable": "false"}
TRANSACTIONS = {"transaction.state.log.num.partitions": 1}
NO_CATALOGUE = "serving only the tiered records"
UNREADABLE = ("cannot follow the source", "cannot read a partition from the bucket")


@pytest.fixture
def replay(operate, expected_lines):
    """Creates replay brokers, not started yet. An unexpected line in their logs fails the test."""
    brokers = []
    with contextlib.ExitStack() as stack:

        def create(site, *options, settings=None):
            brokers.append(ReplayBroker(site, *options, settings=settings))
            stack.callback(brokers[-1].close)
            return brokers[-1]

        yield create
        print(*(it.log_tail() for it in brokers), sep="\n---\n")
        assert not [line for it in brokers for line in it.complaints(expected_lines)]


def transactional(site, name):
    producer = Producer({"bootstrap.servers": site.bootstrap, "transactional.id": name, "transaction.timeout.ms": 600_000})
    producer.init_transactions(60)
    return producer


def send(producer, topics, records):
    for topic in topics:
        producer.list_topics(topic, 60)
        for key, value in records:
            producer.produce(topic, value, key)
    assert producer.flush(60) == 0


def consume(broker, topic, count, group="readers", **options):
    """Reads in a group, commits, and returns the records."""
    options = {name.replace("_", "."): value for name, value in options.items()}
    if "group.protocol" not in options:
        # A broker that is killed right afterwards may not have stored that this member has left.
        options["session.timeout.ms"] = 6000
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": group, "auto.offset.reset": "earliest", **options})
    with contextlib.closing(consumer):
        consumer.subscribe([topic])
        found = consumer.consume(count, 60)
        assert not [it.error() for it in found if it.error()]
        consumer.commit(asynchronous=False)
    return {it.offset(): (it.key(), it.value()) for it in found}


def topics_of(broker):
    return {topic for topic, _ in wire.partitions(broker.bootstrap)} - {"__consumer_offsets"}


def error_of(broker, topic, offset=0, user=None):
    with access.log_in(broker.bootstrap, user) if user else wire.Connection(broker.bootstrap) as connection:
        return fetch(connection, topic, offset)["ErrorCode"]


def creation_errors(broker, names, user=None, validate_only=False):
    topics = [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1} for name in names]
    with access.log_in(broker.bootstrap, user) if user else wire.Connection(broker.bootstrap) as connection:
        response = messages.call(connection, "CreateTopics", 7, {"Topics": topics, "validateOnly": validate_only})
    return {it["Name"]: it["ErrorCode"] for it in response["Topics"]}


def files_in(directory):
    return {path: path.stat().st_mtime_ns for path in directory.rglob("*")}


def test_transactions_and_seeks_across_the_tiered_end(operate, replay):
    site = operate(1, TRANSACTIONS).start()
    site.create("orders", COLD)
    site.create("keys", {**COMPACTED, **LOCAL})
    topics, early, late = ("orders", "keys"), transactional(site, "early"), transactional(site, "late")
    site.write("orders", numbered("old"), age_ms=DAY_MS)
    early.begin_transaction()
    send(early, topics, numbered("aborted"))
    # Otherwise the piece with the marker would have these records too.
    site.cut()
    late.begin_transaction()
    send(late, topics, numbered("open"))
    early.abort_transaction(60)
    site.write("orders", numbered("future"), age_ms=-600_000)
    # The aborted records are now in the chain, and only the cut has their marker.
    eventually(lambda: site.offset("orders", wire.LATEST_TIERED) == 39, "the upload of the stable records")
    broker = replay(site).start()
    await_same(site, broker, *topics)
    log = read(broker.bootstrap, "orders", COMMITTED)
    assert (list(log.records), log.last_stable, log.high_watermark) == (list(range(20)), 40, 81)
    now = int(time.time() * 1000)
    for wanted in (0, now - 3_600_000, now, now + DAY_MS, wire.MAX_TIMESTAMP, wire.LATEST):
        for isolation in (UNCOMMITTED, COMMITTED):
            for topic in topics:
                found = [
                    wire.list_offset(it.bootstrap, topic, 0, wanted, isolation, want_timestamp=True) for it in (site, broker)
                ]
                assert found[0] == found[1], (topic, wanted, isolation)
    late.commit_transaction(60)
    assert not site.delete_records("orders", 7)
    await_same(site, broker, *topics)
    assert [error_of(broker, "orders", offset) for offset in (6, 7, 1000)] == [OUT_OF_RANGE, 0, OUT_OF_RANGE]
    assert broker.metric("strandline_replay_lag_seconds") < 10.5
    assert not broker.metrics_problems()


def test_two_brokers_with_their_own_offsets_after_the_cluster_is_gone(operate, replay):
    site = operate(1).start()
    records = site.history("orders")
    site.commit("readers", "orders", 15)
    site.create("scratch", LOCAL)
    site.stop(1)
    before = files_in(site.cluster.bucket)
    first, second = replay(site).start(), replay(site).start()
    assert topics_of(first) == {"orders"}
    assert list(consume(first, "orders", 5)) == list(range(5))
    first.kill()
    assert list(consume(first.start(), "orders", 15)) == list(range(5, 20))
    assert consume(second, "orders", 20, group_protocol="consumer") == records

    with wire.Connection(first.bootstrap) as connection:
        error, _, message = wire.produce(connection, "orders", 0, wire.batch(wire.record(0, b"k", b"v")))
    assert (error, "read-only replay broker" in message) == (POLICY_VIOLATION, True)
    with pytest.raises(KafkaException, match="TRANSACTIONAL_ID_AUTHORIZATION_FAILED"):
        transactional(first, "writer")
    for validate_only in (False, True):
        found = creation_errors(first, ["new", "orders", "scratch"], validate_only=validate_only)
        assert found == {"new": POLICY_VIOLATION, "orders": EXISTS, "scratch": POLICY_VIOLATION}
    assert "read-only replay broker" in str(wire.create_topic(first.bootstrap, "new")[1])
    assert wire.delete_topic(first.bootstrap, "orders") == POLICY_VIOLATION
    assert wire.set_topic_config(first.bootstrap, "orders", "retention.ms", "1") == POLICY_VIOLATION
    assert "read-only replay broker" in AdminCommands(first).run("cut").stderr
    refusal = ShareGroup(first, "workers").heartbeat("one", 0, ["orders"])
    assert (refusal["ErrorCode"], "has no share groups" in refusal["ErrorMessage"]) == (POLICY_VIOLATION, True)
    assert "does not exist" in AdminCommands(first).run("groups", "describe", "workers").stderr
    for words in ("topics describe orders", "groups describe readers"):
        assert "orders" in succeeded(AdminCommands(first).run(*words.split()))
    assert first.terminate() == 0
    assert files_in(site.cluster.bucket) == before


def test_mistaken_starts_are_refused(operate, replay, tmp_path):
    site, other = operate(1).start(), operate(1).start()
    for each in (site, other):
        each.create("orders")
        each.stop(1)
    before = files_in(site.disk(1)), files_in(site.cluster.bucket)
    for settings, why in (
        ({"strandline.data.dir": site.disk(1)}, "not a replay broker's"),
        ({"log.dirs": site.disk(1, "log")}, "not a replay broker's"),
        ({"strandline.data.dir": site.cluster.bucket}, "inside the bucket"),
        ({"process.roles": "broker", "controller.quorum.voters": f"9@{site.nodes[1].bootstrap}"}, "runs alone"),
    ):
        assert why in replay(site, settings=settings).refuses()[1]
    assert "does not hold cluster nope" in replay(site, "--cluster", "nope").refuses()[1]

    broker = replay(site).start()
    assert broker.terminate() == 0
    broker.settings["log.dirs"] = site.disk(1, "log")
    assert "cluster" in broker.refuses()[1]
    del broker.settings["log.dirs"]
    for directory, why in (
        (other.cluster.bucket, "has group offsets for"),
        (tmp_path, "no cluster"),
        (tmp_path / "no", "No such"),
    ):
        broker.url = f"file://{directory}"
        assert why in broker.refuses()[1]
    with contextlib.closing(Strandline(data_dir=broker.dir)) as server:
        assert "belongs to a replay broker" in server.refuses()[1]
    assert (files_in(site.disk(1)), files_in(site.cluster.bucket)) == before


def test_other_machines_need_logins_or_an_opt_out(operate, replay):
    site = operate(1).start()
    site.cut()
    settings = {"listeners": "PLAINTEXT://0.0.0.0:9092", "advertised.listeners": "PLAINTEXT://localhost:9092"}
    broker = replay(site, settings={**settings, "strandline.http.listener": "0.0.0.0:9644"})
    # No client can reach its network namespace.
    broker.command = lambda: ["unshare", "--net", *ReplayBroker.command(broker)]
    assert "--allow-anonymous" in broker.refuses()[1]
    broker.options = ["--allow-anonymous"]
    broker.spawn()
    eventually(lambda: broker.logged("strandline is ready"), "the start")


@pytest.mark.expected_lines("the source has no ACLs")
def test_the_users_and_acls_of_the_source_apply(operate, replay):
    site = operate(1, access.authorizer("ANONYMOUS")).start()
    site.create("orders")
    site.create("wages")
    records = site.write("orders", numbered("orders"))
    site.cut()
    plain, broker = replay(site).start(), replay(site)
    broker.settings["listeners"] = f"SASL_PLAINTEXT://{broker.bootstrap}"
    broker.settings["sasl.enabled.mechanisms"] = "PLAIN,SCRAM-SHA-256"
    broker.settings["listener.name.sasl_plaintext.plain.sasl.jaas.config"] = access.jaas(["alice", "bob"])
    broker.start()
    assert (error_of(plain, "orders"), error_of(broker, "orders", user="alice")) == (0, DENIED)

    salted = hashlib.pbkdf2_hmac("sha256", b"secret", b"salt", 4096)
    user = {"Name": "alice", "Mechanism": 1, "Iterations": 4096, "Salt": b"salt", "SaltedPassword": salted}
    assert not messages.errors(site.call("AlterUserScramCredentials", 0, {"Upsertions": [user]}))
    access.grant(site.bootstrap, "alice", "Create Topic ord*", "Read Topic ord*", "Read Group readers")
    eventually(lambda: error_of(broker, "orders", user="alice") == 0, "the permission")
    assert (error_of(broker, "wages", user="alice"), error_of(broker, "orders", user="bob")) == (DENIED, DENIED)
    created = creation_errors(broker, ["orders", "ordinary", "wages", "new"], user="alice")
    assert created == {"orders": EXISTS, "ordinary": POLICY_VIOLATION, "wages": DENIED, "new": DENIED}
    login = {"sasl_mechanism": "SCRAM-SHA-256", "sasl_username": "alice", "sasl_password": "secret"}
    assert consume(broker, "orders", 20, security_protocol="SASL_PLAINTEXT", **login) == records
    eventually(lambda: not topics_of(plain), "the ACLs to apply without logins")

    access.revoke(site.bootstrap, "alice")
    eventually(lambda: error_of(broker, "orders", user="alice") == DENIED, "the revocation")
    plain.kill()
    assert error_of(plain.start(), "orders") == DENIED


@pytest.mark.expected_lines("cannot read the source's metadata", NO_CATALOGUE)
@pytest.mark.parametrize(
    "settings",
    [{"strandline.recovery.interval.ms": 0}, pytest.param({"strandline.recovery.secret": "s"}, marks=pytest.mark.long)],
)
def test_unreadable_acls_need_rules(operate, replay, tmp_path, settings):
    site = operate(1, settings).start()
    site.create("wages", COLD)
    site.write("wages", numbered("wages"))
    records = site.history("orders")
    if "strandline.recovery.secret" in settings:
        site.cut()
        await_same(site, replay(site, settings=settings).start(), "orders", "wages")
    assert "--acls FILE" in replay(site).refuses()[1]
    (tmp_path / "acls").write_text("allow read topic * User:*\ndeny read topic wag* User:ANONYMOUS\nallow read group * User:*\n")
    broker = replay(site, "--acls", tmp_path / "acls").start()
    assert consume(broker, "orders", 20) == records
    assert error_of(broker, "wages") == DENIED


@pytest.mark.long
def test_a_broker_stops_when_it_can_no_longer_read_the_acls(operate, replay):
    site = operate(1).start()
    site.cut()
    broker = replay(site).start()
    site.edit_files({"strandline.recovery.secret": "new"})
    assert broker.process.wait(60) == 1
    assert broker.logged("set strandline.recovery.secret")


@pytest.mark.long
@pytest.mark.expected_lines(NO_CATALOGUE)
def test_credentials_that_exclude_the_catalogue_need_rules(operate, replay, s3, tmp_path):
    site = operate(1, s3.settings()).start()
    site.history("orders")
    (tmp_path / "acls").write_text("allow read topic * User:*")
    with FaultyStore(s3) as proxy:
        proxy.hook = lambda it: DENY if "recovery" in it.key + it.query.get("prefix", "") else None
        assert "--acls FILE" in replay(site, settings=proxy.settings()).refuses()[1]
        broker = replay(site, "--acls", tmp_path / "acls", settings=proxy.settings()).start()
        await_same(site, broker, "orders")
        broker.kill()


@pytest.mark.long
@pytest.mark.expected_lines(NO_CATALOGUE)
def test_a_source_without_a_catalogue_is_followed(operate, replay, tmp_path):
    site = operate(1, {"strandline.recovery.interval.ms": 0}).start()
    site.history("orders")
    (tmp_path / "acls").write_text("allow read topic * User:*")
    broker = replay(site, "--acls", tmp_path / "acls").start()
    await_same(site, broker, "orders")
    site.write("orders", numbered("later"))
    site.history("new")
    await_same(site, broker, "orders", "new")


@pytest.mark.long
def test_topics_are_created_grown_trimmed_deleted_and_recreated(operate, replay):
    site = operate(1).start()
    site.cut()
    broker = replay(site).start()
    site.history("orders", age_ms=2 * DAY_MS)
    await_same(site, broker, "orders")
    consume(broker, "orders", 10)
    # The bucket keeps these records in the undo window.
    site.alter("orders", {"retention.ms": DAY_MS})
    eventually(lambda: site.offset("orders", wire.EARLIEST) == 20, "the lowered retention")
    await_same(site, broker, "orders")
    grown = {"Topics": [{"Name": "orders", "Count": 2, "Assignments": None}], "TimeoutMs": 10_000}
    assert not messages.errors(site.call("CreatePartitions", 3, grown))
    eventually(lambda: wire.list_offset(broker.bootstrap, "orders", 1, wire.LATEST) == 0, "the new partition")
    for is_running in (True, False):
        if not is_running:
            broker.kill()
        site.delete("orders")
        site.create("orders")
        records = site.write("orders", numbered(str(is_running)))
        site.cut()
        await_same(site, broker if is_running else broker.start(), "orders")
        assert consume(broker, "orders", 20) == records
    site.history("wages")
    await_same(site, broker, "wages")
    site.delete("wages")
    eventually(lambda: topics_of(broker) == {"orders"}, "the deletion")
    succeeded(site.command("undelete", "wages", "--restore", "--as", "salaries"))
    await_same(site, broker, "salaries")


def test_a_group_keeps_its_offset_while_the_source_can_undelete_the_topic(operate, replay):
    site = operate(1).start()
    records = site.history("orders")
    site.cut()
    broker = replay(site).start()
    await_same(site, broker, "orders")
    consume(broker, "orders", 10)
    site.delete("orders")
    eventually(lambda: topics_of(broker) == set(), "the deletion")
    succeeded(site.command("undelete", "orders", "--restore"))
    await_same(site, broker, "orders")
    assert consume(broker, "orders", 10) == {offset: records[offset] for offset in range(10, 20)}


def committed(broker, topic):
    """Returns the offset of the group that has the topic's name."""
    request = {"GroupId": topic, "Topics": [{"Name": topic, "PartitionIndexes": [0]}]}
    with wire.Connection(broker.bootstrap) as connection:
        response = messages.call(connection, "OffsetFetch", 5, request)
    assert not messages.errors(response)
    return response["Topics"][0]["Partitions"][0]["CommittedOffset"]


@pytest.mark.parametrize("origin", ["new", pytest.param("upgraded", marks=pytest.mark.long(reason="needs the last release"))])
def test_an_idle_group_keeps_its_offset_while_the_records_can_return(operate, replay, tmp_path, origin):
    site = operate(1).start()
    retentions = {"kept": 90 * DAY_MS, "lowered": 90 * DAY_MS, "short": DAY_MS}
    for topic, retention_ms in retentions.items():
        site.history(topic, {"retention.ms": retention_ms})
    site.alter("lowered", {"retention.ms": DAY_MS})
    site.cut()
    broker = replay(site, settings={"offsets.retention.check.interval.ms": 200})
    if origin == "upgraded":
        broker.program = last_release()
        broker.start().terminate()
        broker.program = None
    shift = tmp_path / "shift"
    shift.write_bytes(bytes(8))
    broker.env.update(LD_PRELOAD=f"{TOOLS}/bin/shifted-clock.so", CLOCK_SHIFT_FILE=str(shift))
    broker.start()
    for topic in retentions:
        await_same(site, broker, topic)
        consume(broker, topic, 10, group=topic)

    with shift.open("r+b") as file:
        file.write(struct.pack("q", 10 * 86_400))
    eventually(lambda: committed(broker, "short") == -1, "the expiry")
    assert (committed(broker, "kept"), committed(broker, "lowered")) == (10, 10)


class Workload:
    """Overlapping transactions with few keys. A value says whether its transaction will commit."""

    def __init__(self, site, topics):
        self.topics, self.chance, self.outcomes = topics, random.Random(1), {}
        self.producers = [transactional(site, f"writer-{number}") for number in range(3)]

    def step(self):
        chance, producer = self.chance, self.chance.choice(self.producers)
        if producer not in self.outcomes:
            producer.begin_transaction()
            self.outcomes[producer] = chance.choice([b"commit", b"commit", b"abort"])
        values = [None] + [self.outcomes[producer] + chance.randbytes(20) for _ in range(9)]
        send(producer, self.topics, [(b"key-%d" % chance.randrange(60), value) for value in values])
        if chance.random() < 0.5:
            self.end(producer)

    def end(self, producer):
        (producer.commit_transaction if self.outcomes.pop(producer) == b"commit" else producer.abort_transaction)(60)


def keep_reading(broker, topics, stop):
    """Yields the values of each whole read."""
    while not stop.is_set():
        for topic in topics:
            for isolation in (UNCOMMITTED, COMMITTED):
                values = [value for _, value in read(broker.bootstrap, topic, isolation, size=3000).records.values() if value]
                assert not (isolation and any(value.startswith(b"abort") for value in values)), topic
                yield topic, isolation, values


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.expected_lines(*EXPECTED_AFTER_FAULTS)
@pytest.mark.parametrize("compacted", ["local", "tiered"])
def test_reads_are_exact_while_retention_and_compaction_run(operate, replay, compacted):
    site = operate(3, TRANSACTIONS).start()
    tiering = LOCAL if compacted == "local" else {**COLD, "remote.storage.enable": "true"}
    topics = {"all": COLD, "expiring": {**COLD, "retention.bytes": 20_000}, "keys": {**QUICKLY_COMPACTED, **tiering}}
    for topic, settings in topics.items():
        site.create(topic, settings)
    site.cut()
    broker, workload, stop = replay(site).start(), Workload(site, topics), threading.Event()
    with ThreadPoolExecutor() as pool:
        reads = pool.submit(list, keep_reading(broker, topics, stop))
        try:
            for number in range(12):
                for _ in range(25):
                    workload.step()
                if number % 4 == 1:
                    for topic in topics:
                        site.assign(topic, workload.chance.sample([1, 2, 3], 3))
                await_same(site, broker, "all", "expiring", *(["keys"] if compacted == "tiered" else []))
            for producer in list(workload.outcomes):
                workload.end(producer)
            site.await_tiered("all")
        finally:
            stop.set()
    whole = [read(site.leader("all").bootstrap, "all", isolation).records for isolation in (UNCOMMITTED, COMMITTED)]
    places = [{value: at for at, value in enumerate(value for _, value in it.values() if value)} for it in whole]
    for topic, isolation, values in reads.result():
        found = [places[isolation][value] for value in values]
        assert found == sorted(set(found)), topic
        assert topic == "keys" or not found or found[-1] - found[0] + 1 == len(found), f"{topic} has a gap"
    eventually(lambda: state(read(broker.bootstrap, "keys", COMMITTED).records) == state(whole[COMMITTED]), "the same state")
    assert read(broker.bootstrap, "expiring").start > 1000
    cleaned = broker if compacted == "tiered" else site.leader("keys")
    eventually(lambda: len(read(cleaned.bootstrap, "keys").records) < 1000, "compaction")
    print(f"{len(reads.result())} whole reads")


@pytest.mark.long
@pytest.mark.timeout(600)
def test_the_lag_at_the_default_export_interval(operate, replay):
    site = operate(1, {"strandline.recovery.interval.ms": None}).start()
    site.create("orders")
    site.cut()
    broker = replay(site).start()
    with wire.Connection(broker.bootstrap, timeout=60) as connection:
        # Each write follows a cut closely, which is the worst case.
        for _ in range(3):
            offset, began = min(site.write("orders", numbered("new"))), time.monotonic()
            assert wire.fetch(connection, "orders", offset, max_wait=40_000)[2]
            print(f"lag: {time.monotonic() - began:.1f} s")


@pytest.mark.expected_lines(*UNREADABLE, "strandline_bucket")
def test_a_store_that_hangs_delays_no_lookup_of_the_first_offset(operate, replay, s3):
    site = operate(1, s3.settings()).start()
    site.history("orders")
    site.cut()
    with FaultyStore(s3) as proxy:
        broker = replay(site, settings=proxy.settings()).start()
        await_same(site, broker, "orders")
        site.kill()
        before = len(proxy.seen())
        proxy.hook = lambda request: HANG if "manifest" in request.query.get("prefix", "") else None
        answers = []

        def has_tried_a_refresh():
            answers.append(None)
            answers[-1] = wire.list_offset(broker.bootstrap, "orders", 0, wire.EARLIEST)
            return any(proxy.hook(request) for request in proxy.seen(before))

        eventually(has_tried_a_refresh, "a refresh of the manifest")
        assert set(answers) == {0}


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.expected_lines(*UNREADABLE, "waiting for the object store", "strandline_bucket")
def test_read_only_credentials_and_an_outage_of_the_store(operate, replay, s3):
    site = operate(1, s3.settings()).start()
    site.history("orders")
    site.history("idle")
    site.cut()
    with FaultyStore(s3) as proxy:
        broker = replay(site, settings=proxy.settings())
        proxy.down()
        broker.spawn()
        eventually(lambda: broker.logged("waiting for the object store"), "the warning")
        proxy.heal()
        eventually(broker.ready, "the start")
        assert all("recovery" in it.key + it.query.get("prefix", "") for it in proxy.seen())
        await_same(site, broker, "orders")
        proxy.down()
        site.write("orders", numbered("later"))
        eventually(lambda: broker.get("/readyz") == (503, "the source's bucket does not respond\n"), "the end of readiness")
        assert error_of(broker, "idle") == 0
        with pytest.raises(wire.OffsetError) as refusal:
            wire.list_offset(broker.bootstrap, "idle", 0, wire.EARLIEST)
        assert (refusal.value.code, error_of(broker, "idle")) == (STORAGE_ERROR, 0)
        # The manifest of this topic is due for a refresh.
        assert wire.list_offset(broker.bootstrap, "orders", 0, wire.EARLIEST) == 0
        proxy.heal()
        await_same(site, broker, "orders", "idle")
        eventually(broker.ready, "readiness")
        assert len(consume(broker, "orders", 40)) == 40
        sockets = subprocess.run(["ss", "-Htnp"], text=True, capture_output=True, check=True).stdout.splitlines()
        ends = [it.split()[3:5] for it in sockets if f"pid={broker.process.pid}," in it]
        assert {f"http://{peer}" for own, peer in ends if own not in (broker.bootstrap, broker.http)} == {proxy.endpoint}
        assert broker.terminate() == 0
        assert {it.method for it in proxy.seen()} <= {"GET", "HEAD"}


@pytest.mark.long
def test_a_store_that_is_slower_than_a_fetch_may_wait(operate, replay, s3):
    site = operate(1, s3.settings()).start()
    records = site.history("orders")
    site.alter("orders", {"strandline.tier.max.delay.ms": DAY_MS, "local.retention.ms": DAY_MS})
    records |= site.write("orders", numbered("recent"))
    site.cut()
    with FaultyStore(s3) as proxy:
        broker = replay(site, settings=proxy.settings()).start()
        found = consume(broker, "orders", 5)
        broker.kill()
        broker.start()
        proxy.hook = lambda _: time.sleep(0.8)
        # The group has an offset, so a fetch is the first request for the partition.
        assert found | consume(broker, "orders", 35) == records
        broker.kill()


@pytest.mark.long
@pytest.mark.expected_lines(*UNREADABLE)
def test_damage_is_an_error_and_never_a_shorter_log(operate, replay):
    site = operate(1).start()
    site.history("orders")
    site.create("recent")
    records = site.write("recent", numbered("recent"))
    site.cut()
    site.create("newest")
    site.stop(1)
    max(site.objects("cuts/*")).write_bytes(b"damaged")
    for path in list(site.cluster.bucket.rglob("manifest")):
        shutil.rmtree(path)
    broker = replay(site).start()
    assert read(broker.bootstrap, "recent").records == records
    eventually(lambda: error_of(broker, "orders") == STORAGE_ERROR, "an error for the lost chain")
    for path in site.objects_with(b"value of recent"):
        path.write_bytes(path.read_bytes().replace(b"value of recent", b"VALUE of recent"))
    broker.kill()
    broker.start()
    eventually(lambda: error_of(broker, "recent") == STORAGE_ERROR, "an error for the damaged piece")


@pytest.mark.long
@pytest.mark.timeout(600)
def test_a_java_consumer_continues_through_a_rebuild(operate, replay):
    site = operate(1).start()
    records = site.history("orders")
    site.cut()
    broker = replay(site).start()
    target = ("--bootstrap-server", broker.bootstrap, "--topic", "orders")
    with ThreadPoolExecutor() as pool:
        options = ("--from-beginning", "--max-messages", "40", "--group", "java")
        output = pool.submit(tool, "org.apache.kafka.tools.consumer.ConsoleConsumer", *target, *options, timeout=200)
        eventually(lambda: any('"java"' in it and "lag" in it for it in broker.get("/metrics")[1].splitlines()), "a commit")
        site.rebuild()
        records |= site.write("orders", numbered("rebuilt"))
    assert [it.encode() for it in output.result().splitlines() if it.startswith("value of")] == [it[1] for it in records.values()]
    refusal = tool("org.apache.kafka.tools.ConsoleProducer", *target, "--sync", input="x\n", may_fail=True)
    assert "read-only replay broker" in refusal


@pytest.mark.long
@pytest.mark.timeout(600)
def test_many_partitions_with_more_untiered_records_than_the_cache_holds(operate, replay):
    site = operate(1).start()
    assert wire.create_topic(site.bootstrap, "keys", 20, {**COMPACTED, **LOCAL})[0] == 0
    records = {b"%d" % number: os.urandom(10_000) for number in range(10_000)}
    send(Producer({"bootstrap.servers": site.bootstrap}), ["keys"], records.items())
    site.cut()
    broker = replay(site, settings={"strandline.cache.memory.bytes": 0}).start()
    consumer = Consumer({"bootstrap.servers": broker.bootstrap, "group.id": "g", "auto.offset.reset": "earliest"})
    with contextlib.closing(consumer):
        consumer.subscribe(["^k.*"])
        assert {it.key(): it.value() for it in consumer.consume(len(records), 120)} == records


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_the_bucket_of_the_last_release_is_served(operate, replay):
    site = operate(1, TRANSACTIONS)
    site.nodes[1].program = last_release()
    topics = {"cold": COLD, "recent": {}, "keys": COMPACTED}
    site.start()
    for topic, settings in topics.items():
        site.create(topic, settings)
    eventually(lambda: site.objects("cuts/*"), "a cut")
    broker, workload = replay(site).start(), Workload(site, topics)
    for _ in range(3):
        for _ in range(20):
            workload.step()
        await_same(site, broker, *topics)
    assert wire.list_offset(broker.bootstrap, "cold", 0, wire.LATEST_TIERED) > 0


@pytest.mark.long
def test_a_compacted_topic_enters_the_tier_and_another_is_recompressed(operate, replay):
    site = operate(1, TRANSACTIONS).start()
    topics = {"keys": {**QUICKLY_COMPACTED, **LOCAL}, "small": {**COLD, "strandline.cold.compression": "zstd"}}
    for topic, settings in topics.items():
        site.create(topic, settings)
    site.cut()
    broker, workload = replay(site).start(), Workload(site, topics)

    def has_same_state():
        return state(read(broker.bootstrap, "keys", COMMITTED).records) == state(read(site.bootstrap, "keys", COMMITTED).records)

    for number in range(4):
        if number == 2:
            site.alter("keys", {**COLD, "remote.storage.enable": "true"})
        for _ in range(30):
            workload.step()
        eventually(has_same_state, "the same state")
    for producer in list(workload.outcomes):
        workload.end(producer)
    site.await_cold("small")
    site.await_tiered("keys")
    await_same(site, broker, "keys")
    assert wire.list_offset(broker.bootstrap, "keys", 0, wire.LATEST_TIERED) > 0
    with wire.Connection(broker.bootstrap) as connection:
        assert eventually(
            lambda: "zstd" in {it[2] for it in logfile.batches_in(fetch(connection, "small", 0)["Records"])}, "zstd"
        )
    for isolation in ("read_uncommitted", "read_committed"):
        line = ["kcat", "-C", "-e", "-t", "small", "-f", "%o %T %k %s", "-X", f"isolation.level={isolation}", "-b"]
        found = [
            subprocess.run([*line, it.bootstrap], capture_output=True, check=True, timeout=60).stdout for it in (site, broker)
        ]
        assert found[0] == found[1] != b""
