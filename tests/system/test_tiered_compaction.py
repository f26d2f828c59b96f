"""Compacted topics in the bucket (K-1 to K-5)."""

import contextlib
import random
import shutil
from collections import Counter

import pytest
from confluent_kafka import Consumer, TopicPartition

import load
import wire
from broker import free_ports
from changelog import EAGER, TOPIC, Changelog
from checks import wait_until
from mounts import SmallDisk
from operated import COLD, COMPACTED, DAY_MS, EXPECTED_AFTER_LOST_LOGS, INDEXED, LOCAL, eventually, numbered, succeeded
from streams import Application

QUICK = {
    "transaction.state.log.num.partitions": 1,
    "remote.log.manager.task.interval.ms": 100,
    "log.cleaner.backoff.ms": 100,
    "broker.session.timeout.ms": 2000,
}


def start_compaction(site, settings):
    """The first round would otherwise wait for the undo window."""
    site.alter(TOPIC, settings)
    succeeded(site.command("undelete", TOPIC, "--purge"))


def deleted(records):
    return [(key, None) for key, _ in records]


def test_no_replica_serves_a_local_copy_that_the_bucket_has_cleaned(operate):
    site = operate(3, QUICK).start()
    site.create(TOPIC, EAGER, [1, 2, 3])
    log = Changelog(site)
    log.write(numbered("gone") + numbered("kept"))
    log.begin(deleted(numbered("kept")))
    site.stop(3)
    log.end(commits=False)
    log.begin(deleted(numbered("gone")) + numbered("later"))
    log.end(commits=True)
    log.await_clean()
    assert site.offset(TOPIC, wire.EARLIEST_LOCAL) == 0
    assert wire.list_offset(site.bootstrap, TOPIC, 0, 1) == 20
    site.start(3).assign(TOPIC, [3, 1, 2])
    assert log.check()


@pytest.mark.expected_lines("bucket", "store", "cold tier", "cut")
def test_a_restart_during_an_outage_serves_no_value_whose_tombstone_has_expired(operate):
    site = operate(1, QUICK).start()
    site.create(TOPIC, EAGER)
    log = Changelog(site)
    log.write(numbered("gone") + deleted(numbered("gone")) + numbered("kept"))
    log.await_clean()
    site.alter(TOPIC, {"delete.retention.ms": DAY_MS})
    site.stop(1)
    closed = {"strandline.store.url": "s3://down", "strandline.store.s3.endpoint": f"http://127.0.0.1:{free_ports(1)[0]}"}
    site.nodes[1].settings.update(closed)
    site.nodes[1].start_degraded()
    eventually(lambda: site.offset(TOPIC, wire.LATEST) == 60, "the leader")
    with wire.Connection(site.bootstrap) as connection:
        assert b"value of gone" not in wire.fetch(connection, TOPIC, 0)[2]


def test_a_mistaken_policy_leaves_the_records_without_a_key(operate):
    site = operate(1, QUICK).start()
    site.create(TOPIC, COLD)
    written = site.write(TOPIC, [(b"k", b"old"), (None, b"event"), (None, None), (b"k", b"new")])
    start_compaction(site, EAGER)
    del written[0]
    eventually(lambda: 0 not in site.read(TOPIC), "the compaction")
    assert site.read(TOPIC) == written


def test_an_erased_value_leaves_the_bucket_and_the_disk(operate):
    site = operate(1, {**QUICK, "strandline.recovery.interval.ms": DAY_MS}).start()
    site.create("other")
    site.create(TOPIC, {**COMPACTED, "min.cleanable.dirty.ratio": 1})
    log = Changelog(site)
    # The other topic keeps the shared object of this cut in use.
    other = site.write("other", numbered("other", 2000))
    log.write([*numbered("kept", 200), (b"erased", b"personal data")])
    site.cut()
    site.alter(TOPIC, {"max.compaction.lag.ms": 1000})
    site.await_tiered(TOPIC)
    assert {"recovery" in path.parts for path in eventually(lambda: site.objects_with(b"personal data"), "both")} == {True, False}
    site.alter(None, {"strandline.recovery.interval.ms": 500})
    log.write([(b"erased", None)])
    site.cut()
    eventually(lambda: not site.objects_with(b"personal data"), "the value to leave the bucket")
    site.await_cold(TOPIC)
    site.stop(1)
    site.rebuild()
    log.check()
    assert site.read("other") == other


@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)
def test_a_cold_topic_changes_its_policy_and_returns_after_mistakes(operate):
    site = operate(1, QUICK).start()
    site.create(TOPIC, {**COLD, "retention.ms": -1})
    log = Changelog(site)
    site.write(TOPIC, numbered("key") * 3, 3 * DAY_MS)
    log.state.update(numbered("key"))
    site.await_cold(TOPIC)
    assert "needs its uploads" in site.try_alter(TOPIC, {**EAGER, "remote.log.copy.disable": "true"})
    start_compaction(site, EAGER)
    log.await_clean()
    site.alter(TOPIC, {"cleanup.policy": "compact,delete", "retention.ms": DAY_MS})
    eventually(lambda: site.offset(TOPIC, wire.EARLIEST) == 60, "the expiry")
    succeeded(site.command("undelete", TOPIC, "--restore"))
    assert log.check()
    site.delete(TOPIC)
    succeeded(site.command("undelete", TOPIC, "--restore"))
    log.write(numbered("key", 5))
    log.await_clean()
    site.alter(TOPIC, {"cleanup.policy": "delete", "retention.ms": -1})
    site.write(TOPIC, [(None, b"no key")])
    written = site.write(TOPIC, numbered("key") * 2)
    site.await_cold(TOPIC)
    assert site.read(TOPIC).items() > written.items()
    succeeded(site.command_on(1, "verify", site.nodes[1].settings["strandline.store.url"]))


def test_tiering_ends_only_if_no_key_changes_its_value(operate):
    site = operate(1, QUICK).start()
    end = {**LOCAL, "remote.log.delete.on.disable": "true"}
    site.history("cold", {**COMPACTED, "min.cleanable.dirty.ratio": 1})
    assert "lose the keys" in site.try_alter("cold", end)
    objects = site.segment_objects()
    site.create("untouched", {**EAGER, "min.cleanable.dirty.ratio": 1})
    written = site.write("untouched", numbered("untouched"))
    site.await_tiered("untouched")
    site.alter("untouched", end)
    eventually(lambda: site.segment_objects() == objects, "the deletion of the objects")
    assert site.read("untouched") == written

    site.create(TOPIC, EAGER)
    log = Changelog(site)
    log.write(numbered("key") * 2)
    log.await_clean()
    for change in (LOCAL, end, {**end, "cleanup.policy": "delete"}, {**end, "cleanup.policy": None}):
        assert "bring back old values" in site.try_alter(TOPIC, change)
    site.alter(TOPIC, {"cleanup.policy": "delete"})
    site.edit_files({"strandline.remote.storage.enable": "false"})
    assert min(site.read(TOPIC)) == 20
    assert "up to offset 40" in site.try_alter(TOPIC, end)
    site.delete_records(TOPIC, 40)
    site.alter(TOPIC, end)


def test_a_copy_of_the_cluster_outlives_the_compaction_of_the_original(operate):
    site = operate(1, QUICK).start()
    site.create(TOPIC, {**EAGER, **COLD})
    log = Changelog(site)
    log.write(numbered("key") * 2)
    log.await_clean()
    objects, written = site.segment_objects(), site.read(TOPIC)
    site.cut()
    copy = operate(1, {"strandline.store.url": site.nodes[1].settings["strandline.store.url"]})
    copy.rebuild("--as-copy")
    log.write(deleted(numbered("key")))
    eventually(lambda: not objects & site.segment_objects(), "the replacement of the objects")
    assert copy.read(TOPIC) == written


@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)
@pytest.mark.parametrize(
    "event", ["rebuild", *(pytest.param(it, marks=pytest.mark.long) for it in ("nothing", "restore", "move"))]
)
def test_a_log_that_was_cleaned_on_its_disk_replaces_an_old_chain(operate, tmp_path, event):
    """The event comes before the log's upload."""
    site = operate(3 if event == "move" else 1, {**QUICK, "replica.fetch.max.bytes": 1}).start()
    site.create(TOPIC, {**EAGER, "segment.ms": 100, "delete.retention.ms": 0, "min.cleanable.dirty.ratio": 1}, [1])
    log = Changelog(site)
    # A new replica skips to the tiered end if its first fetch ends far below it.
    for records in (numbered("first", 1), numbered("gone"), numbered("kept")):
        log.write(records)
    site.await_tiered(TOPIC)
    # The chain outlives the end of tiering, as if the brokers had stopped before they could remove it.
    [chain] = {path.parent for path in site.segment_objects()}
    shutil.copytree(chain, tmp_path / "chain")
    site.alter(TOPIC, {**LOCAL, "min.cleanable.dirty.ratio": 0})
    eventually(lambda: not site.segment_objects(), "the deletion of the objects")
    site.edit_files({"remote.log.storage.system.enable": "false"})
    shutil.rmtree(chain)
    shutil.copytree(tmp_path / "chain", chain)
    log.write(deleted(numbered("gone")))
    eventually(
        lambda: log.write(numbered("more", 1)) or not any(b"gone" in key for key, _ in site.read(TOPIC).values()),
        "the local cleaner",
    )
    site.alter(TOPIC, {"remote.storage.enable": None, "remote.copy.lag.ms": 600_000, "strandline.tier.max.delay.ms": 0})
    assert site.objects_with(b"value of gone")
    site.edit_files({"remote.log.storage.system.enable": None})
    site.cut()
    if event == "move":
        site.assign(TOPIC, [2])
    elif event == "rebuild":
        site.rebuild()
    elif event == "restore":
        site.empty(part="log")
        succeeded(site.start().command("restore"))
    assert site.objects_with(b"value of gone")
    assert not any(b"gone" in key for key, _ in site.read(TOPIC).values())
    site.alter(TOPIC, {**EAGER, "remote.copy.lag.ms": None, "local.retention.ms": 1})
    site.await_cold(TOPIC)
    log.await_clean()


@pytest.mark.expected_lines("compaction cannot remove all old values")
def test_the_files_of_a_former_table_rule_out_a_deadline(operate):
    site = operate(1, QUICK).start()
    site.history(TOPIC, {"strandline.table.format": "parquet"})
    eventually(lambda: list(site.cluster.bucket.glob("tables/**/*.parquet")), "the table")
    change = {**COMPACTED, "strandline.table.format": None}
    assert "would keep erased values" in site.try_alter(TOPIC, {**change, "max.compaction.lag.ms": DAY_MS})
    start_compaction(site, change)
    site.await_line("table still have them")


def disturb(site, chance):
    """Causes one fault. At most one node is down afterwards."""
    down, number = [it for it, node in site.nodes.items() if not node.running], chance.choice(list(site.nodes))
    kind = "return" if down else chance.choice(("kill", "kill leader", "stop", "empty", "move", "policy"))
    print(kind, down or number)
    if kind == "return":
        site.start(*down).assign(TOPIC, sorted(site.nodes, key=lambda it: it not in down))
        site.cluster.await_voters()
    elif kind == "kill leader":
        site.kill(site.partitions()[TOPIC].leader)
    elif kind == "move":
        site.assign(TOPIC, chance.sample(list(site.nodes), 3))
    elif kind == "policy":
        site.alter(TOPIC, {"cleanup.policy": chance.choice(("delete", "compact", "compact,delete"))})
    else:
        {"kill": site.kill, "stop": site.stop, "empty": site.empty}[kind](number)
    site.await_whole()


@pytest.mark.long
@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)
@pytest.mark.parametrize("seed", range(12))
def test_random_histories_keep_the_state_on_every_replica(operate, seed):
    site, chance = operate(3, {**QUICK, "strandline.undo.window.ms": 0}).start(), random.Random(seed)
    settings = {**INDEXED, "segment.ms": 300, "local.retention.ms": (1, 2000, DAY_MS)[seed % 3]}
    settings["strandline.cold.compression"] = chance.choice(("none", "zstd"))
    # Every second topic is first compacted on its disks.
    site.create(TOPIC, {**EAGER, **settings, **(LOCAL if seed % 2 else {})})
    log = Changelog(site)

    def rows():
        return [(b"%d" % key, chance.choice((None, chance.randbytes(8) * 5))) for key in chance.sample(range(60), 8)]

    for step in range(10):
        for _ in range(3):
            log.write(rows())
            log.begin(rows())
            log.end(commits=chance.random() < 0.6)
        if step == 4:
            site.alter(TOPIC, {**COMPACTED, "remote.storage.enable": "true"})
        log.begin(rows())
        disturb(site, chance)
        log.end(commits=chance.random() < 0.5)
        log.check()
        if step == 7:
            site.alter(TOPIC, COMPACTED)
            log.await_clean()
    site.alter(TOPIC, COMPACTED)
    log.producer = None
    site.cut()
    if seed % 4 < 2:
        site.rebuild()
    else:
        if down := [it for it, node in site.nodes.items() if not node.running]:
            site.start(*down)
        site.cluster.await_voters()
        site.empty(part="log")
        succeeded(site.start().command("restore"))
        site.await_whole()
    log.await_clean()
    site.check_search(TOPIC, log.read_in_time(1)[0])
    succeeded(site.command_on(1, "verify", site.nodes[1].settings["strandline.store.url"]))


@pytest.mark.long
@pytest.mark.timeout(1500)
def test_streams_restores_from_a_changelog_of_five_times_the_disk(operate, tmp_path):
    disk_mib, word_bytes, words, changelog = 64, 16 << 10, 21_000, "words-counts-changelog"
    site, expected = operate(1, {"transaction.state.log.num.partitions": 1}), Counter()

    def count(numbers):
        """Sends long words, and waits until the application has counted them."""
        producer = load.producer(site.bootstrap, delivery_timeout_ms=600_000)
        for number in numbers:
            producer.produce("input", f"{number}-".ljust(word_bytes, "x"))
            expected[number] += 1
            if number % 200 == 0:
                assert producer.flush(600) == 0
        assert producer.flush(600) == 0

        def has_counted():
            for message in output.consume(5000, 0.5):
                counted[int(message.key().partition(b"-")[0])] = int.from_bytes(message.value(), "big")
                updates.append(message.offset())
            return len(updates) >= expected.total()

        wait_until(has_counted, "the counts", 600)
        assert counted == expected

    with SmallDisk(disk_mib) as disk, contextlib.ExitStack() as stack:
        site.nodes[1].settings["strandline.data.dir"] = disk.path
        stack.callback(site.start().kill)
        for topic in ("input", "output"):
            site.create(topic)
        output, counted, updates = Consumer({"bootstrap.servers": site.bootstrap, "group.id": "judge"}), {}, []
        stack.callback(output.close)
        output.assign([TopicPartition("output", 0, 0)])
        application = Application(site, tmp_path, 1)
        application.start()
        stack.callback(application.kill)
        count([*range(0, words, 3), *range(words)])
        succeeded(site.command("topics", "upload", changelog))
        site.alter(changelog, {"min.cleanable.dirty.ratio": 0})

        def tiered_bytes():
            return site.cluster.metric("strandline_tiered_bytes", topic=changelog)

        wait_until(lambda: tiered_bytes() < 1.05 * words * word_bytes, "the compaction", 300)
        print(f"the compacted changelog has {tiered_bytes() / (disk_mib << 20):.2f} times the size of the disk")
        assert tiered_bytes() > 5 * disk_mib << 20
        site.alter(changelog, {"min.cleanable.dirty.ratio": None})
        application.kill()
        shutil.rmtree(application.state)
        application.start()
        # Each count continues from its restored value.
        count(range(words))
