"""Today's binary opens all that each release has stored. tests/README.md describes the samples."""

import json
import struct
from collections.abc import Iterator
from dataclasses import dataclass

import pytest
from confluent_kafka import Consumer, TopicPartition

import sample_state
import wire
from broker import TOOLS
from iceberg_catalog import IcebergCatalog
from operated import LIMIT_S, eventually, succeeded
from sample_cluster import (
    ARCHIVE,
    BUCKET_URL,
    EXPECTED,
    SAMPLES,
    SampleCluster,
    SampleNode,
    own_network,
    unpacked_disk,
    write_settings,
)
from sample_state import TRANSACTIONAL_ID, UNDECIDED, USERS, Json, Release, Writer
from share_queue import Queue

EXPECTATIONS = {path.parent.name: json.loads(path.read_text()) for path in sorted(SAMPLES.glob(f"*/{EXPECTED}"))}
WITH_CUTS = [name for name, expected in EXPECTATIONS.items() if Release.parse(expected["release"]).has_level_1]
FLOOR_LEVEL = 4
MAY_LACK_RECORDS = "the log directory may lack records"
TEN_YEARS_S = 3653 * 86_400


@dataclass
class Sample:
    site: SampleCluster
    catalog: IcebergCatalog
    release: Release
    expected: Json


@pytest.fixture(
    params=["today", pytest.param("in-ten-years", marks=pytest.mark.long(reason="repeats the test with a later clock"))]
)
def clock(request, tmp_path):
    """The environment of the brokers and their commands."""
    if request.param == "today":
        return {}
    (tmp_path / "shift").write_bytes(struct.pack("q", TEN_YEARS_S))
    return {"LD_PRELOAD": f"{TOOLS}/bin/shifted-clock.so", "CLOCK_SHIFT_FILE": str(tmp_path / "shift")}


@pytest.fixture
def sample(name, clock, expected_lines) -> Iterator[Sample]:
    expected = json.loads((SAMPLES / name / EXPECTED).read_text())
    with own_network(), unpacked_disk(SAMPLES / name / ARCHIVE) as disk, IcebergCatalog() as catalog:
        sample_state.load_catalog(catalog, disk)
        with SampleCluster(disk, catalog.settings()) as site:
            for node in site.nodes.values():
                node.env = clock
            yield Sample(site, catalog, Release.parse(expected["release"]), expected)
            # pytest shows this output only if the test has failed.
            for number, node in site.nodes.items():
                print(f"--- node {number}\n{node.log_tail(40)}")
            if lines := site.cluster.complaints(expected_lines):
                pytest.fail("\n".join(["unexpected log lines:", *lines]))


def differences(found, expected, path=""):
    if isinstance(found, dict) and isinstance(expected, dict):
        for key in sorted(found.keys() | expected.keys()):
            yield from differences(found.get(key), expected.get(key), f"{path}/{key}")
    elif found != expected:
        yield f"{path}: found {found}, expected {expected}"


def assert_same(found, expected):
    if lines := list(differences(found, expected)):
        pytest.fail("\n".join(lines))


def is_in_bucket(topic):
    return topic["settings"]["remote.storage.enable"] == "true" or "compact" in topic["settings"]["cleanup.policy"]


def logs_of(state, is_wanted):
    return {name: log for name, log in state["logs"].items() if is_wanted(state["topics"][name.rpartition("-")[0]])}


def check_tables(sample, new_rows=0):
    """The rows of a merge are briefly absent."""

    def are_whole():
        found = sample_state.tables(sample.site, sample.catalog)
        assert found.keys() == sample.expected["tables"].keys()
        for name, rows in sample.expected["tables"].items():
            assert found[name][: len(rows)] == rows, name
            assert len(found[name]) == len(rows) + new_rows, name
        return True

    eventually(are_whole, "the rows of the tables")


def check_queues(sample):
    """Only the released records arrive again, with their delivery counts."""
    for name, counts in sample.expected["deliveries"].items():
        queue = Queue(sample.site, name)
        assert queue.session().take(len(counts)) == {int(offset): count for offset, count in counts.items()}
        queue.disconnect()


def check_undo(sample):
    undone = sample.expected["undone"]
    for topic in undone["topics"]:
        succeeded(sample.site.command("undelete", topic, "--restore"))
    sample.site.await_whole()
    topics = sample_state.topics(sample.site.bootstrap)
    restored = {topic: topics[topic] for topic in undone["topics"]}
    assert_same(restored, undone["topics"])
    assert_same(sample_state.logs(sample.site.bootstrap, restored), undone["logs"])
    for group, offsets in undone["offsets"].items():
        assert {topic: sample.site.committed(group, topic) for topic in offsets} == offsets


def check_new_records(sample):
    """Commits one transaction with all partitions and an offset. Its producer aborts the sample's open transaction."""
    site = sample.site
    if sample.release.has_level_2:
        succeeded(site.command("import", "promote", "--force"))
    old = sample.expected["state"]["logs"] | sample.expected["undone"]["logs"]
    partitions = [(topic, int(index)) for topic, _, index in (name.rpartition("-") for name in old)]
    writer = Writer(site.bootstrap, {"transactional.id": TRANSACTIONAL_ID})
    writer.producer.init_transactions(LIMIT_S)
    writer.producer.list_topics(timeout=LIMIT_S)
    writer.producer.begin_transaction()
    for topic, index in partitions:
        writer.send(topic, index, b"new", b'{"id": 0}')
    writer.flush()
    group = Consumer({"bootstrap.servers": site.bootstrap, "group.id": "classic"})
    writer.producer.send_offsets_to_transaction([TopicPartition("cold", 0, 7)], group.consumer_group_metadata(), LIMIT_S)
    writer.producer.commit_transaction(LIMIT_S)
    group.close()

    def is_visible():
        found = sample_state.consume(site.bootstrap, partitions, "read_committed")
        return all(records and records[-1].key() == b"new" for records in found.values())

    eventually(is_visible, "the commit's markers")
    found = sample_state.logs(site.bootstrap, sample_state.topics(site.bootstrap))
    for name, log in old.items():
        assert found[name]["records"] == log["records"] + writer.written[name], name
        assert found[name]["uncommitted"] == log["uncommitted"], name
        if not name.startswith(UNDECIDED):
            assert int(writer.written[name][0].split()[0]) == log["end"], name
    eventually(lambda: site.committed("classic", "cold") == 7, "the new offset")


def check_cluster(sample):
    features = sample.site.call("ApiVersions", 3, {"ClientSoftwareName": "tests", "ClientSoftwareVersion": "1"})
    levels = {feature["Name"]: feature["MaxVersionLevel"] for feature in features["FinalizedFeatures"]}
    assert levels["strandline.metadata.version"] >= FLOOR_LEVEL
    assert_same(sample_state.state(sample.site, sample.release), sample.expected["state"])
    check_tables(sample)
    check_queues(sample)
    check_undo(sample)
    check_new_records(sample)
    check_tables(sample, new_rows=1)


def test_every_release_has_a_sample():
    assert {"0.1.0", "0.2.0", "0.3.3", "0.4.0", "0.5.0", "0.6.0", "0.6.0-from-0.3.3"} <= EXPECTATIONS.keys()


# The broker that stopped last had no quorum to tell, so the level rises only when its session has expired.
@pytest.mark.expected_lines("this node waits, because the cluster has metadata level")
@pytest.mark.parametrize("name", EXPECTATIONS)
def test_a_stopped_cluster_starts_with_all_its_data(sample, expected_lines):
    if not sample.release.has_clusters:
        # 0.1.0 wrote no `last-run`, so its log directory could be a restored backup. The partitions rewind to their ends.
        expected_lines += [MAY_LACK_RECORDS, "partition continues from an earlier end"]
    succeeded(sample.site.command_on(1, "verify", BUCKET_URL))
    sample.site.start().await_whole()
    check_cluster(sample)


@pytest.mark.expected_lines(MAY_LACK_RECORDS)
@pytest.mark.parametrize("name", WITH_CUTS)
def test_a_bucket_rebuilds_its_cluster(sample):
    state = sample.expected["state"]
    for log in logs_of(state, lambda topic: not is_in_bucket(topic)).values():
        log.pop("offset_by_time", None)
        log.update(records=[], start=log["end"])
    sample.site.rebuild()
    check_cluster(sample)


@pytest.mark.parametrize("name", WITH_CUTS)
def test_a_replay_broker_serves_a_bucket(sample, clock):
    state, source = sample.expected["state"], sample.site.nodes[1].settings
    kept = ("super.users", "sasl.enabled.mechanisms", "strandline.http.listener", "strandline.recovery.secret", "node.id")
    listeners = "PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://127.0.0.1:9292"
    settings = {name: source[name] for name in kept if name in source} | {
        "listeners": listeners,
        "offsets.topic.num.partitions": 1,
    }
    write_settings(sample.site.root / "replay", settings)
    replay = SampleNode(sample.site.root / "replay", {})
    replay.subcommand, replay.env = ["replay", "--from", BUCKET_URL], clock
    with replay:
        topics = sample_state.topics(replay.bootstrap)
        served = {name: topic for name, topic in state["topics"].items() if is_in_bucket(topic)}
        logs = logs_of(state, is_in_bucket)
        # A replay broker tiers nothing itself.
        for topic in (*topics.values(), *served.values()):
            del topic["settings"]["remote.storage.enable"]
        assert_same(topics, served)
        assert_same(sample_state.logs(replay.bootstrap, topics), logs)
        for user in USERS:
            visible = sample_state.visible_topics(replay.addresses["SASL_PLAINTEXT"], user)
            assert visible == [name for name in state["logins"][user] if name in topics]
        assert replay.complaints() == []


@pytest.mark.expected_lines(MAY_LACK_RECORDS)
@pytest.mark.parametrize("name", ["0.6.0-from-0.3.3"])
def test_a_cluster_with_the_oldest_defaults_refuses_an_ignored_variable_until_level_5(sample, clock):
    site, node = sample.site, sample.site.nodes[1]
    variable = "KAFKA_NUM_PARTITIONS"

    def assert_refused():
        node.env = clock | {variable: "7"}
        code, output = node.refuses(LIMIT_S)
        assert (code, variable in output) == (2, True), output
        node.log_path.write_text("")

    assert_refused()
    site.empty()
    done = site.command_on(1, "rebuild", "--from", BUCKET_URL)
    assert (done.returncode, variable in done.stderr) == (2, True), done.stderr
    node.env = clock
    site.rebuild()
    site.stop(1)
    assert_refused()
    node.env = clock
    site.start(1).await_whole()

    succeeded(site.command("features", "upgrade", "--all"))
    stored = sample.expected["state"]["settings"]["cluster"] | {"strandline.console.auto.enable": "false"}
    assert sample_state.settings(site.bootstrap, wire.BROKER, "", sample_state.OF_CLUSTER) == stored
    eventually(site.disk(1, "metadata/kafka-settings").exists, "the marker")
    node.env = clock | {variable: "7"}
    site.edit_files({}, 1)
    assert_same(sample_state.topics(site.bootstrap), sample.expected["state"]["topics"])
