"""`strandline import` from one Apache Kafka node. The tests share that node, so each uses its own topics and groups."""

import base64
import json
import os
import struct
import threading
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaError
from cryptography import x509
from cryptography.hazmat.primitives.serialization import BestAvailableEncryption, load_pem_private_key, pkcs12

import load
import logfile
import mirror_maker
import wire
from broker import free_ports
from certificates import Authority
from checks import Failed, wait_until
from client_commands import Commands
from import_page import Page
from import_source import AUTHORIZER, SecuredSource, batch_of, password
from import_steps import (
    ONLY_DEFAULTS,
    STOPPED_LINE,
    UNCOMMITTED,
    WAITING_LINE,
    Import,
    Row,
    assert_same,
    bounds,
    commit,
    committed,
    consumer,
    partitions,
    read,
    send,
    settings_of,
    transactional,
    write_properties,
)
from operated import COLD, DAY_MS, LIMIT_S, eventually, numbered, succeeded
from share_group import ShareGroup

# One worker runs the file, so that Kafka starts once.
pytestmark = pytest.mark.xdist_group("kafka")

MONTHS = 90 * DAY_MS
HIGH_OFFSET = (1 << 32) + 1000
BRIEFLY = ("--quiet-period", "200ms", "--timeout", 2)
KEPT_ON_THE_WAY_BACK = {
    "cleanup.policy",
    "retention.ms",
    "retention.bytes",
    "delete.retention.ms",
    "min.compaction.lag.ms",
    "max.message.bytes",
}


@pytest.fixture(scope="module")
def kafka():
    source = SecuredSource()
    with source.node:
        source.await_login()
        source.run("users", "set", "importer", stdin=password("importer"))
        yield source


@pytest.fixture
def site(operate):
    return operate(1, {**ONLY_DEFAULTS, "group.initial.rebalance.delay.ms": 0}).start()


@pytest.fixture
def moving(kafka, site):
    return Import(site, kafka.bootstrap)


def fill(kafka, *topics, **settings):
    """Creates topics with one batch of 20 records."""
    for topic in topics:
        kafka.create(topic, **settings)
        kafka.write(topic, numbered(topic))


def produce_error(site, topic):
    with wire.Connection(site.leader(topic).bootstrap, timeout=LIMIT_S) as connection:
        return wire.produce(connection, topic, 0, batch_of(numbered("local", 1)))[0]


def await_end(side, topic, end, partition=0):
    """Waits without `import status`, which would make the brokers look at the source."""
    eventually(lambda: bounds(side, topic, partition)[1:] == [end, end], f"{topic}-{partition} to be stable up to {end}")


def values(side, topic):
    return [row.value.decode() for row in read(side, topic)]


def open_transaction(kafka, topic):
    """Creates a topic with a committed transaction, an aborted one, and an open one at offsets 12 to 16."""
    kafka.create(topic)
    producer = transactional(kafka, topic)
    for label, end in (("committed", producer.commit_transaction), ("aborted", producer.abort_transaction), ("open", None)):
        producer.begin_transaction()
        send(producer, topic, label)
        if end:
            end(LIMIT_S)
    assert bounds(kafka, topic) == [0, 12, 17]
    return producer


def fill_every_kind(kafka, prefix):
    """Returns the topics, and the producer of an open transaction in the last one."""
    names = ("plain", "stamped", "unused", "compacted", "trimmed", "high", "transactions")
    plain, stamped, unused, compacted, trimmed, high, transactions = topics = [f"{prefix}.{name}" for name in names]
    kafka.create(plain, 2)
    kafka.write(plain, [(None, None), (b"", b""), (b"\xff", bytes(range(256)))], partition=1)
    for codec in logfile.CODEC_NAMES:
        send(load.producer(kafka.bootstrap, compression_type=codec, enable_idempotence=False), plain, codec * 20, 50)
    fill(kafka, stamped, message_timestamp_type="LogAppendTime")
    kafka.create(unused)

    kafka.create(compacted, cleanup_policy="compact")
    first, second = numbered("first"), numbered("second")
    for records in (first, second, first, first, second[::2], [(second[-1][0], None)]):
        kafka.write(compacted, records, age_ms=MONTHS)
    # The newer timestamp rolls the segment.
    kafka.write(compacted, numbered("active", 1))
    survivors = [*range(21, 39, 2), *range(60, 92)]
    eventually(lambda: [row.offset for row in read(kafka, compacted)] == survivors, "Kafka's cleaner")

    kafka.create(trimmed, 3)
    # Between two batches, inside a batch, and at the end.
    for partition, start_offset in enumerate((20, 27, 40)):
        for records in (first, second):
            kafka.write(trimmed, records, partition)
        kafka.trim(trimmed, start_offset, partition)
    kafka.plant(high, {HIGH_OFFSET: b""})
    kafka.write(high, first)
    assert bounds(kafka, high)[0] == HIGH_OFFSET
    return topics, open_transaction(kafka, transactions)


def continue_every_kind(kafka, prefix, producer):
    for name, partition in (("plain", 0), ("compacted", 0), ("trimmed", 1), ("trimmed", 2), ("high", 0)):
        kafka.write(f"{prefix}.{name}", numbered("later"), partition)
    producer.commit_transaction(LIMIT_S)
    await_end(kafka, f"{prefix}.transactions", 18)


# The page


def follow_page(kafka, site, folder, topic):
    """Moves two topics, and a group that has read 7 of 20 records."""
    fill(kafka, topic, f"{topic}.paid")
    commit(kafka, f"{topic}-billing", topic, 7)
    page = Page(kafka, site.bootstrap, folder, topic)
    for heading in ("1. Prepare a login", "2. Copy", "3. Cut over"):
        assert password("importer") not in page.run(heading)
    return page


def test_the_page_moves_topics_groups_and_acls_with_a_read_only_login(kafka, operate, tmp_path):
    site = operate(3, ONLY_DEFAULTS | AUTHORIZER).start()
    fill(kafka, "old-orders")
    kafka.allow("shop", "write", "--topic", "ord", "--prefixed")
    kafka.allow("shop", "write", "--topic", "old-orders")
    kafka.allow("shop", "read", "--group", "orders-billing")
    kafka.allow("shop", "write", "--transactional-id", "checkout")
    kafka.allow("shop", "idempotent-write,alter", "--cluster")
    follow_page(kafka, site, tmp_path, "orders")

    assert_same(kafka, site, "orders", "orders.paid")
    assert "old-orders" not in site.partitions()
    assert len(site.partitions()["orders"].replicas) == 3
    anything, read_, write, idempotent_write, allow = 1, 3, 4, 12, 3
    request = dict.fromkeys(("ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType"), anything)
    request |= dict.fromkeys(("ResourceNameFilter", "PrincipalFilter", "HostFilter"))
    acls = [(it["ResourceName"], acl) for it in site.call("DescribeAcls", 2, request)["Resources"] for acl in it["Acls"]]
    assert {acl["PermissionType"] for _, acl in acls} == {allow}
    shops = {(name, acl["Operation"]) for name, acl in acls if acl["Principal"] == "User:shop"}
    assert shops == {("ord", write), ("orders-billing", read_), ("checkout", write), ("kafka-cluster", idempotent_write)}

    with consumer(site, "orders-billing") as member:
        member.subscribe(["orders"])
        assert Row.of(member.poll(LIMIT_S)).offset == 7
        member.commit(asynchronous=False)
    assert min(site.write("orders", numbered("here"))) == 20
    assert (bounds(kafka, "orders"), committed(kafka, "orders-billing", "orders")) == ([0, 20, 20], 7)
    login = {"sasl_mechanism": "PLAIN", "sasl_username": "shop", "sasl_password": password("shop")}
    forgotten = load.producer(kafka.sasl, security_protocol="SASL_SSL", ssl_ca_location=str(kafka.trust_store), **login)
    with pytest.raises(Failed, match="TOPIC_AUTHORIZATION_FAILED"):
        send(forgotten, "orders", "late")


def going_back(page, release=mirror_maker.NEWEST):
    """Runs the way back. The tests share Kafka, so each keeps MirrorMaker's state in its own group and topics."""
    name = f"mirror-maker-{page.folder.name}"
    state = {f"kafka.{kind}.storage.topic": f"{name}-{kind}" for kind in ("config", "offset", "status")}
    settings = {**mirror_maker.ONE_REPLICA, **state, "kafka.group.id": name}
    with (page.folder / "way-back.properties").open("a") as file:
        file.writelines(f"{setting}={value}\n" for setting, value in settings.items())
    return mirror_maker.running(page.command("The way back", release), page.folder, release)


@pytest.mark.long
def test_the_way_back_appends_only_the_new_committed_records(kafka, operate, tmp_path):
    site = operate(1, ONLY_DEFAULTS | AUTHORIZER).start()
    page = follow_page(kafka, site, tmp_path, "returns")
    producer = transactional(site, "returns")
    producer.begin_transaction()
    send(producer, "returns", "aborted")
    producer.abort_transaction(LIMIT_S)
    await_end(site, "returns", 26)
    for topic in ("returns", "returns.paid"):
        site.write(topic, numbered("here"))
    commit(site, "returns-billing", "returns", 46)
    with going_back(page):
        wait_until(lambda: committed(kafka, "returns-billing", "returns") == 40, "the group's offset", 3 * LIMIT_S, 1)
        await_end(kafka, "returns.paid", 40)
    back, here = ([row._replace(offset=0) for row in read(side, "returns", "returns.paid")] for side in (kafka, site))
    assert back == here


@pytest.mark.long(reason="needs MirrorMaker")
@pytest.mark.timeout(900)
@pytest.mark.parametrize("release", mirror_maker.RELEASES)
def test_the_way_back_keeps_partitions_retention_and_compaction(kafka, operate, tmp_path, release):
    site = operate(1, {**ONLY_DEFAULTS, **AUTHORIZER, "log.retention.hours": 500 * 24}).start()
    old = f"back{release[0]}"
    page = follow_page(kafka, site, tmp_path, old)
    kafka.run("configs", "set", "--topic", old, "segment.ms=3d")
    site.alter(old, {"retention.ms": 900 * DAY_MS, "strandline.cold.compression": "zstd"})
    site.alter(None, {"log.cleaner.min.compaction.lag.ms": DAY_MS})
    succeeded(site.command("topics", "grow", old, "--partitions", 2))
    refused_by_kafka = {**COLD, "remote.storage.enable": "true"}
    left_to_kafka = {
        "min.insync.replicas": 2,
        "message.timestamp.type": "LogAppendTime",
        "unclean.leader.election.enable": "true",
        "max.decompressed.message.bytes": 1 << 20,
    }
    new_topics = {
        f"{old}.tiered": {"retention.ms": -1, **refused_by_kafka, **left_to_kafka},
        f"{old}.compacted": {"cleanup.policy": "compact", "delete.retention.ms": 300 * DAY_MS, "max.message.bytes": 5_000_000},
        f"{old}.defaults": {},
    }
    for topic, settings in new_topics.items():
        load.create(site, topic, 3, **settings)
    topics = [old, f"{old}.paid", *new_topics]
    producer = load.producer(site.bootstrap)
    for topic, partition in partitions(site, *topics):
        send(producer, topic, "here", partition=partition)
    defaults = settings_of(site, f"{old}.defaults")
    kafka_defaults = settings_of(kafka, f"{old}.paid")
    assert all(defaults[name] != kafka_defaults[name] for name in KEPT_ON_THE_WAY_BACK - {"cleanup.policy"})

    def kept_settings(side):
        return {
            topic: {name: it for name, it in settings_of(side, topic).items() if name in KEPT_ON_THE_WAY_BACK} for topic in topics
        }

    def records(side):
        return [(row.topic, row.partition, row.timestamp[1], row.key, row.value) for row in read(side, *topics)]

    expected = kept_settings(site)
    with going_back(page, release):
        wait_until(lambda: records(kafka) == records(site), "the records in Kafka", 5 * LIMIT_S, 1)
        assert partitions(kafka, *topics) == partitions(site, *topics)
        assert kept_settings(kafka) == kept_settings(site) == expected
        site.alter(f"{old}.paid", {"retention.ms": -1})
        eventually(lambda: settings_of(kafka, f"{old}.paid")["retention.ms"] == "-1", "a later change in Kafka")
    for topic in topics:
        listed = json.loads(kafka.run("configs", "get", "--topic", topic, "--json"))
        others = {it["name"] for it in listed if it["source"] == "topic"} - KEPT_ON_THE_WAY_BACK
        assert others == ({"segment.ms"} if topic == old else set())


# Records and settings


def test_every_kind_of_topic_keeps_its_offsets_across_a_kill(kafka, site, moving):
    topics, producer = fill_every_kind(kafka, "kinds")
    plan = moving.report("plan", "--topics", r"kinds\..*|__.*")
    assert {it["topic"]: it["state"] for it in plan["topics"]} == dict.fromkeys(topics, "new")
    assert not set(topics) & set(site.partitions())
    assert moving.copy(r"kinds\..*")["remaining"] == 0
    assert_same(kafka, site, *topics)
    assert logfile.codecs(site.nodes[1], "kinds.plain") == set(logfile.CODEC_NAMES)
    site.kill()
    continue_every_kind(kafka, "kinds", producer)
    site.start()
    moving.wait()
    assert_same(kafka, site, *topics)
    moving.promote()
    for topic in topics:
        assert min(site.write(topic, numbered("here"))) == bounds(kafka, topic)[2]


def test_a_rebuild_leaves_an_imported_transaction_open(kafka, operate, tmp_path):
    site = operate(1, {"strandline.recovery.secret": "a long secret for the catalogue in the bucket"}).start()
    topics, producer = fill_every_kind(kafka, "rebuilt")
    moving = Import(site, kafka.sasl, write_properties(tmp_path / "login", kafka.login("admin")))
    moving.copy(r"rebuilt\..*")
    for topic in ("rebuilt.high", "rebuilt.trimmed"):
        succeeded(site.command("topics", "upload", topic, "--timeout", LIMIT_S))
    site.cut()
    site.kill()
    assert not site.objects_with(password("admin").encode())
    site.rebuild()
    moving.wait()
    assert_same(kafka, site, *topics)
    continue_every_kind(kafka, "rebuilt", producer)
    moving.wait()
    assert_same(kafka, site, *topics)
    assert values(site, "rebuilt.transactions") == ["committed"] * 5 + ["open"] * 5


def test_a_gap_at_the_end_of_a_log_stays(kafka, site, moving):
    kafka.plant("gap", {0: batch_of(numbered("gap")), 100: b""}, cleanup_policy="compact")
    assert bounds(kafka, "gap") == [0, 100, 100]
    moving.copy("gap")
    assert bounds(site, "gap") == [0, 100, 100]
    site.kill()
    kafka.write("gap", numbered("later"))
    site.start()
    moving.wait()
    assert_same(kafka, site, "gap")


def test_the_broker_defaults_of_the_source_keep_old_and_large_records(kafka, operate):
    site = operate(1).start().without_arrival_grace()
    kafka.create("aged", min_insync_replicas=1, local_retention_ms=12345)
    kafka.write("aged", [*numbered("aged"), (b"large", os.urandom(2_000_000))], age_ms=MONTHS)
    Import(site, kafka.bootstrap).copy("aged")
    site.create("native")
    theirs, copied, native = settings_of(kafka, "aged"), settings_of(site, "aged"), settings_of(site, "native")
    for name in ("retention.ms", "retention.bytes", "max.message.bytes", "delete.retention.ms", "message.timestamp.after.max.ms"):
        assert theirs[name] == copied[name] != native[name], name
    for name in ("remote.storage.enable", "local.retention.ms"):
        assert theirs[name] != copied[name] == native[name], name
    site.alter("aged", COLD)
    site.await_cold("aged")
    site.await_expiry_rounds()
    assert_same(kafka, site, "aged")


def test_additions_at_the_source_follow_and_deletions_do_not(kafka, site, moving):
    fill(kafka, "grow.first", "another")
    moving.copy(r"grow\..*", "--exclude", r".*\.private")
    kafka.trim("grow.first", 10)
    kafka.run("configs", "set", "--topic", "grow.first", "retention.ms=1d", "max.message.bytes=4000000")
    kafka.run("topics", "grow", "grow.first", "--partitions", 2)
    kafka.write("grow.first", numbered("added"), partition=1)
    fill(kafka, "grow.private", "grow.second")
    commit(kafka, "growing", "grow.first", 15)
    await_end(site, "grow.first", 20, partition=1)
    await_end(site, "grow.second", 20)
    eventually(lambda: committed(site, "growing", "grow.first") == 15, "the group's offset")
    eventually(lambda: settings_of(site, "grow.first")["max.message.bytes"] == "4000000", "the new setting")
    assert settings_of(site, "grow.first")["retention.ms"] == str(365 * DAY_MS)
    assert read(site, "grow.first")[10:] == read(kafka, "grow.first")
    moving.copy("another")
    assert moving.states() == dict.fromkeys(("grow.first", "grow.second", "another"), "following")


def test_the_rate_limits_the_whole_cluster_and_can_be_lifted(kafka, operate):
    site = operate(3, ONLY_DEFAULTS).start()
    kafka.create("slow", 3)
    for number in range(600):
        kafka.write("slow", [(None, bytes(100_000))], number % 3)
    commit(kafka, "ahead", "slow", 200)
    moving, began = Import(site, kafka.bootstrap), time.monotonic()
    moving.start("slow", "--rate", "1MB")
    eventually(lambda: site.cluster.metric("strandline_import_bytes_total") > 8e6, "the first 8 MB")
    # Each broker may be one fetch ahead.
    assert time.monotonic() - began > 4
    status = moving.report("status")
    assert [it["state"] for it in status["topics"]] == ["copying"]
    assert 0 < status["remaining"] <= 520
    assert status["seconds_left"] > 0
    assert site.cluster.metric("strandline_import_lag_offsets") > 0
    assert eventually(lambda: committed(site, "ahead", "slow"), "a capped offset") <= bounds(site, "slow")[2] < 200
    moving.start("slow", "--rate", 0)
    moving.wait(30)
    assert sum(bounds(site, "slow", partition)[2] for partition in range(3)) == 600
    eventually(lambda: moving.wait() and committed(site, "ahead", "slow") == 200, "the whole offset")


def test_local_consumers_keep_their_offsets_and_copied_ones_follow_a_reset(kafka, site, moving):
    groups = ("further", "no-epoch", "joined", "copied")
    fill(kafka, "shared")
    moving.copy("shared")
    with consumer(site, "further") as member:
        member.subscribe(["shared"])
        member.commit(member.consume(15, LIMIT_S)[-1], asynchronous=False)
    commit(site, "no-epoch", "shared", 15)
    commit(site, "joined", "shared", 2)
    with consumer(site, "joined") as member:
        member.subscribe(["shared"])
        assert Row.of(member.poll(LIMIT_S)).offset == 2
        for group in groups:
            commit(kafka, group, "shared", 10)
        notes = " ".join(moving.report("status")["notes"])
        assert [committed(site, group, "shared") for group in groups] == [15, 15, 2, 10]
    assert [f"group {group} " in notes for group in groups] == [True, True, True, False]
    site.kill()
    commit(kafka, "copied", "shared", 4)
    site.start()
    eventually(lambda: moving.wait() and committed(site, "copied", "shared") == 4, "the lower offset")
    assert committed(site, "no-epoch", "shared") == 15
    for topics in (None, [{"Name": "shared", "PartitionIndexes": [0]}]):
        [topic] = site.call("OffsetFetch", 7, {"GroupId": "copied", "Topics": topics})["Topics"]
        assert [(it["CommittedOffset"], it["CommittedLeaderEpoch"]) for it in topic["Partitions"]] == [(4, -1)]


def test_local_members_keep_only_the_offsets_of_their_topics(kafka, site, moving):
    fill(kafka, "steps.first", "steps.second")
    moving.copy("steps.*")
    with consumer(site, "stepwise") as member:
        member.subscribe(["steps.first"])
        assert Row.of(member.poll(LIMIT_S)).offset == 0
        for topic in ("steps.first", "steps.second"):
            commit(kafka, "stepwise", topic, 10)
        moving.promote()
        assert [committed(site, "stepwise", it) for it in ("steps.first", "steps.second")] == [None, 10]


def test_groups_can_be_left_out(kafka, site, moving):
    fill(kafka, "groupless")
    commit(kafka, "left-out", "groupless", 10)
    moving.copy("groupless", "--no-groups")
    moving.promote()
    assert committed(site, "left-out", "groupless") is None


# Credentials


@pytest.mark.expected_lines(WAITING_LINE)
def test_credentials_stay_out_of_the_output_the_logs_and_the_bucket(kafka, operate, tmp_path):
    audit = tmp_path / "audit.log"
    site = operate(1, {"strandline.audit.log.file": audit}).start()
    fill(kafka, "secret")
    kafka.allow_import("hidden", "secret")
    moving = Import(site, kafka.sasl, write_properties(tmp_path / "login", kafka.login("hidden")))
    moving.run("plan", "--topics", "secret")
    moving.copy("secret")
    moving.run("status")
    shown = [succeeded(site.command("configs", "get", *it)) for it in (["--topic", "secret"], ["--broker", 1], ["--cluster"])]
    shown.append(site.nodes[1].get("/metrics")[1])
    site.cut()
    eventually(lambda: "import" in audit.read_text().lower(), "an audit line")
    site.kill()
    assert not site.objects_with(password("hidden").encode())
    shown.append(site.rebuild())
    kafka.write("secret", numbered("later"))
    assert "start" in moving.refusal("status")
    assert bounds(site, "secret")[2] == 20
    moving.copy("secret")
    assert_same(kafka, site, "secret")
    for text in (*shown, moving.output, audit.read_text(), site.nodes[1].log_path.read_text()):
        assert password("hidden") not in text
        assert base64.b64encode(password("hidden").encode()).decode() not in text


@pytest.mark.parametrize("kind", ["PEM", "PKCS12"])
def test_a_client_certificate_works_without_its_file(kafka, site, tmp_path, kind):
    topic, store, pem = f"certified-{kind}", tmp_path / "store", kafka.authority.issue("CN=mover")
    fill(kafka, topic)
    kafka.allow_import("User:CN=mover", topic)
    settings = {"security.protocol": "SSL", "ssl.truststore.type": "PEM", "ssl.truststore.location": kafka.trust_store}
    settings |= {"ssl.keystore.type": kind, "ssl.keystore.location": store}
    if kind == "PEM":
        store.write_bytes(pem)
    else:
        pair = load_pem_private_key(pem, None), x509.load_pem_x509_certificate(pem)
        store.write_bytes(pkcs12.serialize_key_and_certificates(b"mover", *pair, None, BestAvailableEncryption(b"store-secret")))
        settings["ssl.keystore.password"] = "store-secret"
    moving = Import(site, kafka.mutual, write_properties(tmp_path / "login", settings))
    moving.copy(topic)
    store.unlink()
    site.stop(1)
    kafka.write(topic, numbered("later"))
    site.start()
    moving.wait()
    assert_same(kafka, site, topic)


# Bad input


def test_a_start_with_a_problem_starts_nothing(kafka, site, moving, tmp_path):
    fill(kafka, "bad.free", "bad.taken")
    site.create("bad.taken")
    own = site.write("bad.taken", numbered("own", 3))
    closed = f"127.0.0.1:{free_ports(1)[0]}"
    (tmp_path / "other.pem").write_bytes(Authority("other").pem)
    untrusted = kafka.login("admin") | {"ssl.truststore.location": tmp_path / "other.pem"}
    mistyped = kafka.login("admin", "mistyped-secret")
    for attempt, pattern, reason in (
        (moving, "bad.*", "exists"),
        (moving, "ba[d]", "match"),
        (moving, "bad", "does not exist"),
        (Import(site, closed), "bad.free", "refused"),
        (Import(site, site.bootstrap), "bad.*", "this cluster"),
        (Import(site, kafka.sasl, write_properties(tmp_path / "mistyped", mistyped)), "bad.free", "password"),
        (Import(site, kafka.sasl, write_properties(tmp_path / "untrusted", untrusted)), "bad.free", "certificate"),
    ):
        for action in ("plan", "start"):
            assert reason in attempt.refusal(action, "--topics", pattern)
        assert "-secret" not in attempt.output
    assert moving.run("start", "--topics", "bad.(", code=None).returncode in (1, 2)
    assert "bad.free" not in site.partitions()
    assert site.read("bad.taken") == own


def test_a_later_topic_does_not_replace_one_that_exists_here(kafka, site, moving):
    fill(kafka, "clash.first")
    moving.copy("clash.*")
    site.create("clash.second")
    fill(kafka, "clash.second")
    assert "clash.second" in " ".join(moving.report("status", code=1)["problems"])
    assert min(site.write("clash.second", numbered("own"))) == 0


@pytest.mark.expected_lines(WAITING_LINE)
def test_missing_rights_refuse_a_start_and_pause_a_running_import(kafka, site, tmp_path):
    fill(kafka, "guarded")
    kafka.allow_import("limited", "guarded")
    moving = Import(site, kafka.sasl, write_properties(tmp_path / "login", kafka.login("limited")))

    def deny(action, operation):
        kafka.run("acls", action, "--deny", "--principal", "limited", "--topic", "guarded", "--operation", operation)

    for operation, named in (("read", "read"), ("describe-configs", "configs")):
        deny("add", operation)
        [problem] = eventually(lambda: moving.report("plan", "--topics", "guarded", code=1), "the denial")["problems"]
        assert named in problem.lower()
        assert "guarded" in moving.refusal("start", "--topics", "guarded")
        assert "guarded" not in site.partitions()
        deny("delete", operation)
        eventually(lambda: moving.run("plan", "--topics", "guarded"), "the end of the denial")
    moving.copy("guarded")
    deny("add", "read")
    assert "read" in moving.await_reason("guarded", "waiting").lower()
    kafka.write("guarded", numbered("later"))
    deny("delete", "read")
    await_end(site, "guarded", 40)
    assert_same(kafka, site, "guarded")


@pytest.mark.expected_lines(WAITING_LINE, STOPPED_LINE)
def test_a_recreated_topic_stays_stopped_until_its_copy_is_deleted(kafka, site, moving):
    fill(kafka, "twice")
    moving.copy("twice")
    before = read(kafka, "twice")
    kafka.delete("twice")
    moving.await_reason("twice", "waiting")
    # Kafka creates topics on request, so this fails if the import has made such a request.
    fill(kafka, "twice")
    kafka.write("twice", numbered("later"))
    assert "recreated" in moving.await_reason("twice", "stopped")
    site.kill()
    site.start()
    assert "recreated" in moving.refusal("status", "--wait")
    assert "recreated" in moving.refusal("promote", *BRIEFLY)
    eventually(lambda: site.cluster.metric("strandline_import_stopped_partitions") == 1, "the metric")
    assert read(site, "twice") == before
    succeeded(site.command("topics", "delete", "twice"))
    moving.wait()
    assert_same(kafka, site, "twice")


@pytest.mark.long(reason="rare: a crash of the source, and its loss of acknowledged records")
@pytest.mark.expected_lines(WAITING_LINE, STOPPED_LINE)
def test_a_source_that_returns_without_its_last_records_stops_those_partitions(kafka, site, moving):
    topics = ("crash.whole", "crash.shorter", "crash.rewritten")
    fill(kafka, *topics)
    sizes = {topic: kafka.segment(topic).stat().st_size for topic in topics[1:]}
    for topic in topics:
        kafka.write(topic, numbered("lost"))
    moving.copy("crash.*")
    before = read(kafka, *sizes)
    moving.run("cancel", "--topics", "crash.rewritten")
    kafka.node.kill()
    try:
        moving.await_reason("crash.whole", "waiting")
        moving.refusal("promote", "--topics", "crash.whole", *BRIEFLY)
        for topic, size in sizes.items():
            os.truncate(kafka.segment(topic), size)
    finally:
        kafka.node.start()
    for topic in ("crash.whole", "crash.rewritten", "crash.rewritten"):
        kafka.write(topic, numbered("else"))
    await_end(site, "crash.whole", 60)
    assert "truncated" in moving.await_reason("crash.shorter", "stopped")
    moving.run("start", "--topics", "crash.*", code=None)
    assert "differs" in moving.await_reason("crash.rewritten", "stopped")
    assert read(site, *sizes) == before
    assert_same(kafka, site, "crash.whole")


@pytest.mark.long(reason="rare: a cancelled import, and deletions of records that it still needs")
@pytest.mark.expected_lines(STOPPED_LINE)
def test_deletions_that_overtake_the_import_stop_only_their_partitions(kafka, site, moving):
    fill(kafka, "late.plain", partitions=2)
    fill(kafka, "late.exact", "late.app-repartition", retention_ms=-1)
    fill(kafka, "late.keys", cleanup_policy="compact", delete_retention_ms=1000, segment_ms=100, min_cleanable_dirty_ratio=0)
    moving.copy("late.*")
    moving.run("cancel")
    assert set(moving.states().values()) == {"cancelled"}
    # A restart ends the fetches that were in flight.
    site.stop(1)
    for topic, start_offset in (("late.plain", 21), ("late.exact", 20), ("late.app-repartition", 30)):
        kafka.write(topic, numbered("later"))
        kafka.trim(topic, start_offset)
    kafka.write("late.plain", numbered("later"), partition=1)
    kafka.write("late.keys", [(b"late.keys-0", None)])

    def is_tombstone_gone():
        kafka.write("late.keys", numbered("roll", 1))
        return all(row.key != b"late.keys-0" for row in read(kafka, "late.keys"))

    eventually(is_tombstone_gone, "Kafka to remove the tombstone")
    site.start()
    moving.run("start", "--topics", "late.*", code=None)
    assert "deleted offsets" in moving.await_reason("late.plain", "stopped")
    assert "delete.retention.ms" in moving.await_reason("late.keys", "stopped")
    await_end(site, "late.plain", 20, partition=1)
    await_end(site, "late.exact", 40)
    await_end(site, "late.app-repartition", 40)
    assert_same(kafka, site, "late.app-repartition")
    assert bounds(site, "late.plain") == bounds(site, "late.keys") == [0, 20, 20]


def test_an_old_record_format_is_converted(kafka, site, moving):
    message = struct.pack(">bbqii", 1, 0, int(time.time() * 1000), -1, 3) + b"old"
    kafka.plant("ancient", {0: struct.pack(">qiI", 0, len(message) + 4, zlib.crc32(message)) + message})
    assert values(kafka, "ancient") == ["old"]
    moving.copy("ancient")
    site.kill()
    kafka.write("ancient", numbered("later"))
    site.start()
    moving.wait()
    assert_same(kafka, site, "ancient")


# Promotion


def test_local_writers_cannot_shift_the_offsets_of_a_copy(kafka, site, moving):
    fill(kafka, "closed")
    moving.copy("closed")
    assert produce_error(site, "closed") == KafkaError.POLICY_VIOLATION
    grown = site.command("topics", "grow", "closed", "--partitions", 2)
    assert grown.returncode == 1
    assert "import" in grown.stderr
    producer = transactional(site, "early")
    producer.begin_transaction()
    with pytest.raises(Failed):
        send(producer, "closed", "early")
    producer.abort_transaction(LIMIT_S)
    # The next producer starts only after the coordinator has sent the markers.
    transactional(site, "early")
    kafka.write("closed", numbered("later"))
    moving.wait()
    assert_same(kafka, site, "closed")
    moving.run("cancel")
    assert produce_error(site, "closed") == KafkaError.POLICY_VIOLATION
    moving.promote("--force")
    assert produce_error(site, "closed") == 0


def test_a_promotion_waits_for_producers_transactions_and_consumers(kafka, site, moving):
    fill(kafka, "busy.written", "busy.read")
    producer, done = open_transaction(kafka, "busy.open"), threading.Event()
    moving.copy("busy.*")

    def keep_writing():
        while not done.wait(0.2):
            kafka.write("busy.written", numbered("more", 1))

    with ThreadPoolExecutor() as pool, consumer(kafka, "still-reading") as member:
        writer = pool.submit(keep_writing)
        try:
            member.subscribe(["busy.read"])
            member.commit(member.poll(LIMIT_S), asynchronous=False)
            refusal = pool.submit(moving.refusal, "promote", "--topics", "busy.written", "--timeout", 7)
            assert "transaction" in moving.refusal("promote", "--topics", "busy.open", *BRIEFLY)
            assert "still-reading" in moving.refusal("promote", "--topics", "busy.read", *BRIEFLY)
            assert "busy.written" in refusal.result()
        finally:
            done.set()
        writer.result()
        member.commit(member.poll(LIMIT_S), asynchronous=False)
        moving.promote("--topics", "busy.read", "--allow-consumers")
    assert committed(site, "still-reading", "busy.read") == 2
    assert produce_error(site, "busy.read") == 0
    assert produce_error(site, "busy.written") == produce_error(site, "busy.open") == KafkaError.POLICY_VIOLATION
    producer.abort_transaction(LIMIT_S)
    moving.promote()
    assert_same(kafka, site, "busy.written", "busy.open")


@pytest.mark.expected_lines(WAITING_LINE)
def test_a_promotion_waits_for_consumers_that_have_not_committed(kafka, moving):
    fill(kafka, "unread.busy", "unread.idle")
    moving.copy("unread.*")
    with consumer(kafka, "old-kind") as old, consumer(kafka, "new-kind", {"group.protocol": "consumer"}) as new:
        for member in (old, new):
            member.subscribe(["unread.busy"])
            assert Row.of(member.poll(LIMIT_S)).offset == 0
        refusal = moving.refusal("promote", "--timeout", 1)
        assert [f"group {it} has members" in refusal for it in ("old-kind", "new-kind")] == [True, True]
        moving.promote("--topics", "unread.idle")


def test_each_step_says_that_share_groups_are_left_out(kafka, site, moving):
    fill(kafka, "queued")
    group = ShareGroup(kafka, "workers")
    assert group.heartbeat("one", 0, ["absent"])["ErrorCode"] == 0
    group.leave("one")
    reports = [moving.report("plan", "--topics", "queued"), moving.start("queued"), moving.wait(), moving.promote()]
    assert group.delete() == set()
    assert [" ".join(it["notes"]).count("leaves out share groups (workers)") for it in reports] == [1] * 4
    assert Commands(site.bootstrap).result("groups list") == []


def test_a_promotion_refuses_a_copy_that_was_trimmed_here(kafka, site, moving):
    fill(kafka, "clipped")
    moving.copy("clipped")
    commit(site, "overtaken", "clipped", 2)
    assert site.delete_records("clipped", 5) == set()
    assert Commands(site.bootstrap).result("groups describe overtaken")["partitions"][0]["deleted_unread"] == 3
    assert "offsets 0 to 4 were deleted here" in moving.refusal("promote", "--timeout", 1)
    succeeded(site.command("configs", "set", "--topic", "clipped", "retention.ms=200d"))
    assert "offsets 0 to 4 were deleted here" in " ".join(moving.promote()["notes"])


def test_a_cold_copy_that_becomes_compacted_is_compacted_in_the_bucket(kafka, site, moving):
    kafka.create("turned")
    for _ in range(3):
        kafka.write("turned", numbered("turned"))
    moving.copy("turned")
    succeeded(site.command("configs", "set", "--topic", "turned", "local.retention.ms=0", "strandline.cold.compression=zstd"))
    succeeded(site.command("topics", "upload", "turned"))
    eventually(lambda: wire.list_offset(site.bootstrap, "turned", 0, wire.EARLIEST_LOCAL) > 0, "the local retention")
    kafka.run("configs", "set", "--topic", "turned", "cleanup.policy=compact")
    eventually(lambda: not site.command("undelete", "turned", "--purge").returncode, "the end of the undo window")
    eventually(lambda: [row.offset for row in read(site, "turned")] == list(range(40, 60)), "the compaction")
    assert "is not compacted here" not in " ".join(moving.report("status")["notes"])
    # The next leader compares the rewritten last batch with the source's.
    site.edit_files({}, site.partitions()["turned"].leader)
    kafka.write("turned", numbered("later", 1))
    eventually(lambda: read(site, "turned")[-1].offset == 60, "the copy to continue")


def test_a_forced_promotion_needs_no_source_and_aborts_open_transactions(kafka, site, moving):
    open_transaction(kafka, "forced")
    moving.copy("forced")
    kafka.node.kill()
    try:
        aborted = moving.promote("--force")["aborted"]
    finally:
        kafka.node.start()
    assert [(it["topic"], it["partition"], it["first_offset"]) for it in aborted] == [("forced", 0, 12)]
    producer = transactional(site, "forced")
    producer.begin_transaction()
    send(producer, "forced", "here")
    producer.commit_transaction(LIMIT_S)
    site.kill()
    site.start()
    eventually(lambda: values(site, "forced") == ["committed"] * 5 + ["here"] * 5, "only the committed records")
    assert read(site, "forced", isolation=UNCOMMITTED)[:15] == read(kafka, "forced", isolation=UNCOMMITTED)


def test_new_producers_are_not_mistaken_for_those_of_the_source(kafka, site, moving):
    def new_producer_id():
        error, producer_id, _ = wire.init_producer_id(site.bootstrap, None)
        return not error and [producer_id]

    def produce(side):
        with wire.Connection(side.bootstrap, timeout=LIMIT_S) as connection:
            return wire.produce(connection, "ids", 0, first_batch)[:2]

    [producer_id] = eventually(new_producer_id, "a producer id")
    first_batch = wire.batch(wire.record(0, None, b"raw"), producer=(producer_id, 0, 0), base_timestamp=int(time.time() * 1000))
    kafka.create("ids")
    assert produce(kafka) == (0, 0)
    moving.copy("ids")
    moving.promote()
    assert produce(site) == (0, 1)
    assert produce(site) == (0, 1), "a retry is a duplicate"
    send(load.producer(site.bootstrap), "ids", "idempotent")
    producer = transactional(site, "ids")
    for label, end in (("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)):
        producer.begin_transaction()
        send(producer, "ids", label)
        end(LIMIT_S)
    await_end(site, "ids", 19)
    assert values(site, "ids") == ["raw"] * 2 + ["idempotent"] * 5 + ["committed"] * 5
