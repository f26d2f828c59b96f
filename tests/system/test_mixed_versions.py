"""A quorum in which some nodes run the last release, and the settings of a cluster that release 0.3.3 has formed."""

import shutil

import pytest

import wire
from changelog import EAGER, TOPIC, Changelog
from checks import wait_until
from cluster import EXPECTED_AFTER_FAULTS
from flight_topic import FlightTopic
from operated import EXPECTED_AFTER_LOST_LOGS, eventually, numbered
from releases import last_release, lower_levels_release
from strandline import binary

pytestmark = [pytest.mark.long, pytest.mark.timeout(3600)]

# With this many entries, the voters take a snapshot and purge their logs.
SNAPSHOT_ENTRIES = 5200


@pytest.fixture(scope="module")
def programs():
    return {"old": last_release(), "new": binary()}


@pytest.fixture(scope="module")
def across_levels():
    return {"old": lower_levels_release(), "new": binary()}


def controller(cluster):
    def find():
        return [
            number for number, node in cluster.brokers.items() if node.running and node.metric("strandline_active_controller")
        ]

    return wait_until(find, "a controller", 60)[0]


@pytest.mark.expected_lines(*EXPECTED_AFTER_FAULTS)
@pytest.mark.parametrize(("before", "after"), [("old", "new"), ("new", "old")])
def test_two_versions_elect_replicate_and_send_snapshots(cluster, programs, before, after):
    # The old version forms the cluster, because it may be unable to read a new cluster's feature level.
    for node in cluster.brokers.values():
        node.program = programs["old"]
    for node in cluster.start().brokers.values():
        assert node.terminate(120) == 0
        node.program = programs[before]
    history = FlightTopic(cluster.start(), "history", 3).send(2).make_cold()
    for change in range(SNAPSHOT_ENTRIES):
        history.set("delete.retention.ms", change)

    def restart(number):
        cluster.start(number).await_voters()
        cluster.await_in_sync()
        history.send(0.25)

    for number, node in cluster.brokers.items():
        assert node.terminate(120) == 0
        node.program = programs[after]
        # The first node gets a snapshot from the other version. The others open that version's files.
        if number == 1:
            shutil.rmtree(node.dir / "data")
        restart(number)
        assert list((node.dir / "data/metadata").rglob("*snapshot*"))
        # The two survivors need each other to elect and to commit, whichever node is lost.
        for turn, lost in enumerate([controller(cluster), *cluster.brokers]):
            cluster.kill(lost)
            for index, survivor in enumerate(cluster.live()):
                assert wire.create_topic(survivor.bootstrap, f"topic-{number}-{turn}-{index}", replicas=2)[0] == 0
            restart(lost)

    assert history.replay() == history.acknowledged
    for node in cluster.live():
        assert sum(name.startswith("topic-") for name, _ in wire.partitions(node.bootstrap)) == 3 * 4 * 2


IGNORED_BY_OLD = {
    "nothing": {},
    "valid": {"KAFKA_LOG_DIRS": "elsewhere", "KAFKA_LOG_RETENTION_MS": "1", "KAFKA_CLUSTER_ID": "AAAAAAAAQACAAAAAAAAAAQ"},
    "refused": {"KAFKA_ZOOKEEPER_CONNECT": "127.0.0.1:1"},
}


@pytest.mark.expected_lines("zookeeper.connect", "has stopped", "rebuilding the cluster", *EXPECTED_AFTER_LOST_LOGS)
@pytest.mark.parametrize("variables", IGNORED_BY_OLD)
def test_an_upgraded_cluster_keeps_its_paths_and_settings_on_empty_disks(operate, across_levels, variables):
    site = operate(4, roles={**dict.fromkeys((1, 2, 3), "broker,controller"), 4: "broker"})
    for number, node in site.nodes.items():
        node.program = across_levels["old"]
        node.env |= IGNORED_BY_OLD[variables]
        if variables != "nothing":
            node.settings |= {"strandline.data.dir": None, "log.dirs": site.disk(number, "log")}
    written, cluster_id = site.start().history("cold"), site.cluster_id()

    def assert_unchanged():
        site.cluster.await_in_sync()
        assert (site.read("cold"), site.cluster_id()) == (written, cluster_id)
        for number, node in site.nodes.items():
            assert site.disk(number, "metadata/meta.properties").exists()
            assert not [*node.dir.rglob("kafka-settings"), *node.dir.rglob("strandline.data")]

    for number, node in site.nodes.items():
        site.stop(number)
        node.program = across_levels["new"]
        node.settings["strandline.instance.disks.enable"] = "true"
        if number in (1, 4):
            site.empty(number)
        site.start(number).cluster.await_voters()
        assert_unchanged()
    for name, level in (("metadata", 2), ("defaults", 1), ("settings", 1)):
        update = {"Feature": f"strandline.{name}.version", "MaxVersionLevel": level, "UpgradeType": 1}
        response = site.call("UpdateFeatures", 2, {"timeoutMs": 10_000, "FeatureUpdates": [update]})
        assert bool(response["ErrorCode"]) == (name == "settings")
    site.cut()
    site.empty()
    site.start()
    assert_unchanged()
    site.empty()
    assert site.command_on(1, "rebuild", "--from", site.nodes[1].settings["strandline.store.url"]).returncode == 0
    site.start()
    assert_unchanged()


def test_a_compacted_topic_of_an_older_release_enters_the_bucket_only_on_request(operate, across_levels):
    site, tiered = operate(), {"remote.storage.enable": "true", "local.retention.ms": 1}
    for node in site.nodes.values():
        node.program = across_levels["old"]
    site.start().create(TOPIC, {**EAGER, "segment.ms": 100})
    log = Changelog(site)
    log.write([*numbered("kept"), (b"gone", b"value"), (b"gone", None)])
    eventually(lambda: log.write(numbered("more", 1)) or 21 not in site.read(TOPIC), "the local cleaner")
    for node in site.nodes.values():
        node.program = across_levels["new"]
    site.edit_files({})
    for settings in (tiered, {"strandline.cold.compression": "zstd"}):
        assert "strandline.metadata.version" in site.try_alter(TOPIC, settings)
    site.set_level("defaults", 1)
    site.create("newer", EAGER)
    site.set_level("metadata", 2)
    site.alter(TOPIC, {"segment.ms": 200})
    for topic in (TOPIC, "newer"):
        assert "is not tiered" in site.command("topics", "upload", topic).stderr
    site.alter(TOPIC, tiered)
    site.await_line("the compacted log is in the bucket")
    site.await_cold(TOPIC)
    log.await_clean()


def test_a_failed_upgrade_does_not_make_the_metadata_look_older(operate, programs, tmp_path, expected_lines):
    expected_lines.append(str(tmp_path))
    site = operate(2, {"strandline.recovery.interval.ms": 0}, roles={1: "broker,controller", 2: "broker"})
    for node in site.nodes.values():
        node.program = programs["old"]
    site.start().create("orders")
    site.stop(2)
    node = site.nodes[2]
    url = node.settings["strandline.store.url"]
    node.program, node.settings["strandline.store.url"] = programs["new"], f"file://{tmp_path}"
    node.refuses()
    node.program, node.settings["strandline.store.url"] = programs["old"], url
    site.start(2).stop(2)
    node.program = programs["new"]
    assert not site.start(2).cluster.logged("metadata is older")
