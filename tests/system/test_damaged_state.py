"""Each field of compacted logs, of the recovery catalogue and of the metadata is damaged in turn (H-14)."""

import pytest

import wire
from changelog import Changelog
from operated import LOCAL, QUICKLY_COMPACTED, eventually, numbered
from stored_fields import BATCH, CUT, METADATA_FILE, at, flip, in_batch

pytestmark = pytest.mark.expected_lines("(?i)damaged|corrupt|compaction failed|out of order")

CLEANED = LOCAL | QUICKLY_COMPACTED | {"segment.ms": 600_000, "delete.retention.ms": 3_600_000}


def log_file(site, topic):
    return min(site.disk(1, "log").glob(f"{topic}-0/*.log"))


def roll(site, topic, minutes):
    """Starts a segment with a record from the future."""
    return site.write(topic, [(b"roll-%d" % minutes, b"")], -minutes * 60_000)


def compact(site, topics, gone):
    for topic in topics:
        site.alter(topic, {"cleanup.policy": "compact", "min.compaction.lag.ms": 0})
    for topic in topics:
        eventually(lambda topic=topic: gone not in log_file(site, topic).read_bytes(), f"the compaction of {topic}")


def test_a_compacted_log_heals_from_a_cut_that_is_not_compacted(operate):
    """The damaged batch has lost a record to the cleaner, and has gaps on both sides."""
    site, places = operate(1).start(), {name: in_batch(1, position) for name, position in BATCH.items()}
    places["high-offset"] = in_batch(1, 4)
    batches = [numbered("first", 1), [(b"a", b"old")], [(b"b", b"old"), (b"c", b"kept")], [(b"d", b"old")]]
    for topic in places:
        site.create(topic, CLEANED | {"min.compaction.lag.ms": 3_600_000})
        for records in [*batches, [(b"a", b"new"), (b"b", b"new"), (b"d", b"new")]]:
            site.write(topic, records)
        roll(site, topic, 20)
    site.cut()
    compact(site, places, b"old")
    expected = {topic: site.read(topic) for topic in places}
    site.stop(1)
    site.start().await_whole()
    # A small change of the offset stays within the gaps, and looks valid.
    del places["offset"]
    for topic, place in places.items():
        flip(log_file(site, topic), place)
    for topic in places:
        assert site.read(topic) == expected[topic], topic
    assert site.cluster.logged("repaired records", "partition=record-0 ", "the newest cut")


def test_the_repair_of_a_compacted_log_revives_nothing(operate):
    """The cut has aborted and deleted records, whose markers and tombstones the log has dropped."""
    site = operate(1).start()
    site.create(
        "changes", CLEANED | {"min.compaction.lag.ms": 3_600_000, "delete.retention.ms": 1, "min.cleanable.dirty.ratio": 0}
    )
    log = Changelog(site)
    log.write([(b"first", b"kept")])
    log.write([(b"deleted", b"old"), (b"contested", b"kept")])
    for records, commits in (([(b"aborted", b"old")], False), ([(b"committed", b"old")], True)):
        log.begin(records)
        log.end(commits)
    log.begin([(b"deleted", None), (b"committed", None)])
    log.end(True)
    log.write([(b"middle", b"kept")])
    log.begin([(b"contested", b"old")])
    log.end(False)
    log.write([(b"last", b"kept")])
    log.state.update(roll(site, "changes", 20).values())
    site.cut()
    compact(site, ["changes"], b"old")
    log.state.update(roll(site, "changes", 40).values())
    eventually(lambda: b"deleted" not in log_file(site, "changes").read_bytes(), "the end of the tombstones")
    site.cut()
    site.stop(1)
    site.start().await_whole()
    flip(log_file(site, "changes"), lambda data: data.index(b"contested"))
    # Only the cleaner reads the damaged batch.
    log.state.update(roll(site, "changes", 58).values())
    site.await_line("repaired records", "the newest cut")
    assert b"old" not in log_file(site, "changes").read_bytes()
    log.check()
    site.kill()
    site.start().await_whole()
    log.check()


def test_a_batch_between_gaps_gets_its_offset_back_without_a_copy(operate):
    site = operate(1, {"strandline.recovery.interval.ms": 0}).start()
    site.create("changes", CLEANED)
    for records in ([(b"a", b"old")], [(b"b", b"kept")], [(b"c", b"old")], [(b"a", b"new"), (b"c", b"new")]):
        site.write("changes", records)
    roll(site, "changes", 20)
    compact(site, ["changes"], b"old")
    expected = site.read("changes")
    site.stop(1)
    site.start().await_whole()
    flip(log_file(site, "changes"), in_batch(0, 4))
    assert site.read("changes") == expected


@pytest.mark.expected_lines("a cut is damaged|the newest cut lacks objects")
def test_damaged_objects_of_the_catalogue_are_exported_again(operate):
    # A periodic cut during the writes would leave a second object with the same records.
    settings = {"strandline.tier.scrub.interval.ms": 1000, "strandline.recovery.interval.ms": 3_600_000}
    site, written = operate(1, settings).start(), {}
    places = {name: at(position) for name, position in BATCH.items()} | {"shortened": None}
    for topic in places:
        site.create(topic, CLEANED)
        # Such an object is too large to be repacked.
        written[topic] = site.write(topic, [(topic.encode(), b"<%s>" % topic.encode())])
        for number in range(5):
            written[topic] |= site.write(topic, [(b"%d" % number, bytes(1_000_000))])
        site.cut()
    damaged = set()
    for topic, place in places.items():
        [path] = eventually(lambda topic=topic: site.objects_with(b"<%s>" % topic.encode()), "the export")
        flip(path, place) if place else path.write_bytes(path.read_bytes()[:-1])
        damaged.add(path)
    site.create("busy", CLEANED)

    def are_replaced():
        site.write("busy", numbered("busy", 1))
        site.cut()
        return not any(it.exists() for it in damaged)

    eventually(are_replaced, "new objects")
    site.stop(1)
    site.rebuild()
    for topic in places:
        assert site.read(topic) == written[topic], topic


@pytest.mark.expected_lines("cut")
def test_a_damaged_cut_is_replaced(operate):
    site, written = operate(1).start(), {}
    site.create("changes", CLEANED)
    for name, place in CUT.items():
        written |= site.write("changes", numbered(name, 1))
        site.stop(1)
        flip(newest := max(site.objects("cuts/*")), place)
        site.start().cut()
        assert max(site.objects("cuts/*")) > newest, name
    site.rebuild()
    assert site.read("changes") == written


def test_a_voter_copies_damaged_metadata_from_the_quorum(operate):
    site = operate(3).start()
    for count, (name, place) in enumerate(METADATA_FILE.items(), 1):
        site.create(name, LOCAL)
        site.await_whole()
        site.stop(3)
        flip(min(site.disk(3, "metadata").glob("log/*.log")), place)
        site.start(3).await_whole()
        site.cluster.await_voters()
        assert len(list(site.disk(3, "metadata").glob("replaced-*"))) == count, name
    # It votes again.
    site.kill(1)
    eventually(lambda: wire.create_topic(site.bootstrap, "later", 1, {}, assignment=[2, 3])[0] == 0, "a new topic")


def test_damaged_metadata_without_a_quorum_is_named_and_kept(operate):
    site = operate(1).start()
    written = site.history("orders")
    site.stop(1)
    site.rebuild()
    site.stop(1)
    for pattern in ("log/*.log", "snapshots/*.snapshot"):
        path = min(site.disk(1, "metadata").glob(pattern))
        intact = path.read_bytes()
        for name, place in METADATA_FILE.items():
            flip(path, place)
            done = site.command_on(1)
            assert done.returncode == 1, name
            assert f"{path.name} is corrupted at byte" in done.stderr + done.stdout, name
            path.write_bytes(intact)
    assert site.start().read("orders") == written


@pytest.mark.expected_lines("belongs to", "is a copy", "meta.properties")
def test_a_damaged_identity_is_named(operate):
    site = operate(3).start()
    site.stop(3)
    for part in ("metadata", "log"):
        path = site.disk(3, part) / "meta.properties"
        intact = path.read_bytes()
        for field in (b"version=", b"cluster.id=", b"node.id="):
            flip(path, at(intact.index(field) + len(field)))
            done = site.command_on(3)
            assert done.returncode == 1, field
            assert str(path.parent) in done.stderr, field
            path.write_bytes(intact)
    site.start(3).await_whole()


def test_a_controller_ignores_its_unused_log_directory(operate):
    site = operate(2, roles={1: "controller", 2: "broker"}).start()
    site.stop(1)
    site.disk(1, "log").mkdir(exist_ok=True)
    (site.disk(1, "log") / "meta.properties").write_text("version=1\nnode.id=1\ncluster.id=another\n")
    assert site.start(1).nodes[1].running
