"""Empty or stale disks are not taken as the truth about the bucket (H-3 to H-5)."""

import re

import pytest

import wire
from operated import COMPACTED, EXPECTED_AFTER_LOST_LOGS, LOCAL, eventually, numbered, succeeded

INSTANCE_DISKS = {"strandline.instance.disks.enable": "true"}
NEW_ID = "AAAAAAAAQACAAAAAAAAAAQ"
WAITING = "partitions are offline, because their logs were on disks that are empty"

pytestmark = pytest.mark.expected_lines(WAITING, *EXPECTED_AFTER_LOST_LOGS)


def fill(site):
    """Stores tiered, un-tiered and compacted records and a group's offset, and takes a cut. Returns the records by topic."""
    written = {"cold": site.history("cold")}
    for topic, settings in (("recent", {}), ("table", COMPACTED | LOCAL)):
        site.create(topic, settings)
        written[topic] = site.write(topic, numbered(topic))
    site.commit("readers", "cold", 7)
    site.cut()
    return written


def assert_complete(site, written):
    site.await_whole()
    for topic, records in written.items():
        for number in site.nodes:
            assert site.read(topic, number) == records
    assert site.committed("readers", "cold") == 7


def await_waiting(site):
    partitions = ("cold-0", "recent-0", "table-0", "__consumer_offsets-0")
    eventually(lambda: all(each in site.command("restore", "--dry-run").stdout for each in partitions), "the partitions to wait")
    site.await_line(WAITING)
    for topic in ("cold", "recent", "table"):
        with pytest.raises(wire.OffsetError):
            wire.list_offset(site.bootstrap, topic, 0, wire.LATEST)


@pytest.mark.parametrize("size", [1, 3])
def test_emptied_logs_wait_until_one_command_restores_them(operate, size):
    site = operate(size).start()
    written = fill(site)
    site.empty(part="log")
    await_waiting(site.start())
    assert "the bucket lacks what was written after 20" in succeeded(site.command("restore"))
    assert_complete(site, written)
    assert min(site.write("recent", numbered("later"))) == max(written["recent"]) + 1


@pytest.mark.long(reason="rare: emptied logs, a kill of all nodes, and the loss of all disks")
def test_a_restart_ends_no_wait_and_the_catalogue_stays_complete(operate):
    site = operate().start()
    written = fill(site)
    site.empty(part="log")
    await_waiting(site.start())
    site.kill()
    await_waiting(site.start())
    site.command("cut")
    site.rebuild()
    assert_complete(site, written)


@pytest.mark.parametrize("returning", [pytest.param((1, 2, 3), marks=pytest.mark.long), (2,)], ids=["all", "one"])
def test_returning_disks_end_the_wait_with_their_unexported_records(operate, returning):
    site = operate().start()
    written = fill(site)
    # Only the disks have the records of a topic without tiering.
    site.create("local", {"remote.storage.enable": "false"})
    written["local"] = site.write("local", numbered("local"))
    site.kill()
    site.save(*returning, part="log")
    site.empty(part="log")
    await_waiting(site.start())
    site.put_back(*returning, part="log")
    assert_complete(site.start(*returning), written)


@pytest.mark.long(reason="rare: emptied logs, and an old disk that returns too late")
@pytest.mark.expected_lines("the new leader lacks committed records: they are set aside")
def test_a_disk_that_returns_after_the_restore_has_its_records_set_aside(operate):
    site = operate().start()
    site.create("local", {"remote.storage.enable": "false"})
    site.write("local", numbered("unique"))
    site.kill()
    site.save(2, part="log")
    site.empty(part="log")
    succeeded(site.start().command("restore"))
    site.await_whole()
    site.write("local", numbered("later"))
    site.put_back(2, part="log")
    site.start(2).await_whole()
    assert any(b"value of unique-0" in path.read_bytes() for path in site.disk(2, "log").rglob("*.log"))
    assert site.read("local", 2) == site.read("local", 1)


def test_stale_logs_continue_from_the_bucket_without_consent(operate):
    site = operate().start()
    written = fill(site)
    site.save(part="log")
    site.start()
    for topic, records in written.items():
        records.update(site.write(topic, numbered("later")))
    site.cut()
    site.put_back(part="log")
    assert_complete(site.start(), written)


def test_a_snapshot_that_is_rolled_back_in_place_after_a_kill_reuses_no_offsets(operate):
    site = operate(1).start()
    written = fill(site)
    segments = [max(site.disk(1, "log").glob(f"{topic}-0/*.log")) for topic in ("recent", "table")]
    snapshot = {path: path.read_bytes() for path in segments}
    for topic in ("recent", "table"):
        written[topic].update(site.write(topic, numbered("later")))
    site.cut()
    site.kill()
    for path, content in snapshot.items():
        path.write_bytes(content)
    assert_complete(site.start(), written)


def test_instance_disks_restore_emptied_logs_without_a_command(operate):
    site = operate(3, INSTANCE_DISKS).start()
    written = fill(site)
    site.empty(part="log")
    assert_complete(site.start(), written)


@pytest.mark.expected_lines("the partition stays offline", "as --accept-loss allows", "so that cut is kept")
def test_instance_disks_never_accept_a_loss(operate):
    site = operate(1, INSTANCE_DISKS).start()
    site.create("table", COMPACTED)
    site.write("table", numbered("table"))
    site.cut()
    site.empty(part="log")
    for path in site.objects_with(b"value of table-0"):
        path.unlink()
    site.start().await_line("the partition stays offline", "table-0")
    assert site.command("restore").returncode == 1
    succeeded(site.command("restore", "--accept-loss"))
    assert site.read("table") == {}


@pytest.mark.expected_lines("strandline rebuild")
@pytest.mark.parametrize("size", [1, 3])
def test_empty_nodes_on_an_old_bucket_wait_for_a_rebuild(operate, size):
    site = operate(size).start()
    written, cluster_id = fill(site), site.cluster_id()
    site.empty()
    site.spawn()
    site.await_line("strandline rebuild", "strandline.cluster.id", cluster_id)
    assert not site.nodes[1].ready()
    site.kill()
    # The wait has left the directories usable for a rebuild.
    succeeded(site.command_on(1, "rebuild", "--from", site.nodes[1].settings["strandline.store.url"]))
    assert_complete(site.start(), written)
    assert site.cluster_id() == cluster_id


def test_empty_nodes_with_a_new_cluster_id_form_a_new_cluster(operate):
    site = operate().start()
    site.history("cold")
    site.cut()
    objects = site.segment_objects()
    site.empty()
    for node in site.nodes.values():
        node.settings["strandline.cluster.id"] = NEW_ID
    assert site.start().cluster_id() == NEW_ID
    assert site.partitions() == {}
    assert site.segment_objects() == objects


@pytest.mark.parametrize("settings", [{}, INSTANCE_DISKS], ids=["volumes", "instance-disks"])
def test_a_new_cluster_forms_beside_a_live_one(operate, settings):
    first = operate(1).start()
    written = first.history("cold")
    first.cut()
    second = operate(3, {**settings, "strandline.store.url": first.nodes[1].settings["strandline.store.url"]}).start()
    assert second.cluster_id() != first.cluster_id()
    written.update(first.write("cold", numbered("later")))
    first.await_cold("cold")
    assert first.read("cold") == written


@pytest.mark.expected_lines("waiting to be sure that cluster .* has stopped", "rebuilding the cluster from the bucket")
@pytest.mark.parametrize("size", [1, 3])
def test_instance_disks_rebuild_the_cluster_without_a_command(operate, size):
    site = operate(size, INSTANCE_DISKS).start()
    written, cluster_id = fill(site), site.cluster_id()
    site.empty()
    assert_complete(site.start(), written)
    assert site.cluster_id() == cluster_id


@pytest.mark.expected_lines(
    "waiting to be sure that cluster .* has stopped", "rebuilding the cluster from the bucket", ": waiting for"
)
@pytest.mark.parametrize("has_ids", [True, pytest.param(False, marks=pytest.mark.long(reason="repeats the test with ids"))])
def test_the_automatic_rebuild_does_not_wait_for_a_removed_voter(operate, has_ids):
    site = operate(3, INSTANCE_DISKS)
    for node in [] if has_ids else site.nodes.values():
        node.settings["controller.quorum.bootstrap.servers"] = re.sub(r"\d+@", "", node.settings.pop("controller.quorum.voters"))
    site.start().create("orders", replicas=[2, 3])
    written = site.write("orders", numbered("orders"))
    site.stop(1)
    eventually(lambda: not site.command("quorum", "remove", 1).returncode, "the removal")
    succeeded(site.command("unregister", 1))
    site.cut()
    site.empty()
    assert site.start(2, 3).read("orders", 2) == written


@pytest.mark.long(reason="rare: the loss of all disks, and a stale backup")
def test_recovered_metadata_with_stale_logs_loses_nothing_of_the_bucket(operate):
    site = operate().start()
    written = fill(site)
    site.await_whole()
    site.save(1)
    site.start(1)
    for topic, records in written.items():
        records.update(site.write(topic, numbered("later")))
    site.cut()
    site.empty()
    site.put_back(1)
    succeeded(site.command_on(1, "metadata", "recover"))
    assert_complete(site.start(), written)
