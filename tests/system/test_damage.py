"""Each field of each kind of stored file and object is damaged in turn, in a topic of its own (H-14, H-15)."""

import contextlib

import pytest

import wire
from console_api import Api
from operated import COLD, eventually
from stored_fields import FILES, MANIFEST, SEGMENT_OBJECT, UPLOADING, at, committed, fill, flip, in_footer

pytestmark = pytest.mark.expected_lines("(?i)damaged|corrupt|rebuil|missing|checksum")

SCRUBBING = {"strandline.tier.scrub.interval.ms": 1000}
NO_CUTS = {"strandline.recovery.interval.ms": 0}
FINDINGS = "strandline_damage_findings"


def damage_files(site):
    for topic, (pattern, place) in FILES.items():
        flip(min(site.disk(1, "log").glob(f"{topic}-0/{pattern}")), place)


def assert_whole(site, topics, written):
    for topic in topics:
        for number in site.nodes:
            assert eventually(lambda it=(topic, number): committed(site, *it), f"{topic} on node {number}") == written, topic


def move_to_bucket(site, topics):
    for topic in topics:
        site.alter(topic, UPLOADING | COLD)
    for topic in topics:
        site.await_cold(topic)


def objects_of(site, topic):
    """Returns the partition's first segment object, and its newest manifest."""
    name = len(topic).to_bytes(2, "big") + topic.encode()
    manifest = max(it for it in site.cluster.bucket.rglob("manifest/*") if name in it.read_bytes())
    return min(manifest.parent.parent.glob("0*")), manifest


def fill_both_tiers(site, topics):
    written = fill(site, topics)
    for topic in topics:
        site.alter(topic, UPLOADING)
    for topic in topics:
        site.await_tiered(topic)
    return written


@pytest.mark.parametrize("state", ["running", "stopped", "killed"])
def test_a_damaged_file_heals_from_the_other_replicas(operate, state):
    site = operate(3, NO_CUTS).start()
    written = fill(site, FILES)
    if state != "running":
        (site.stop if state == "stopped" else site.kill)(1)
    damage_files(site)
    if state != "running":
        site.start(1).await_whole()
        for topic in FILES:
            site.assign(topic, [1, 2, 3])
    assert_whole(site, FILES, written)
    move_to_bucket(site, FILES)
    assert_whole(site, FILES, written)
    eventually(lambda: not site.cluster.metric(FINDINGS), "the end of the findings")


@pytest.mark.parametrize("copy", ["cut", "chain"])
def test_a_damaged_file_of_the_only_replica_heals_from_the_bucket(operate, copy):
    site = operate(1, NO_CUTS if copy == "chain" else {}).start()
    written = (fill_both_tiers if copy == "chain" else fill)(site, FILES)
    site.stop(1)
    damage_files(site)
    site.start().await_whole()
    assert_whole(site, FILES, written)
    move_to_bucket(site, FILES)
    assert_whole(site, FILES, written)


@pytest.mark.expected_lines("upload")
def test_a_damaged_file_without_a_copy_is_named_and_stays_out_of_the_bucket(operate):
    site = operate(1, NO_CUTS).start()
    written = fill(site, FILES)
    intact = {topic: b"".join(it.read_bytes() for it in sorted(site.disk(1, "log").glob(f"{topic}-0/*.log"))) for topic in FILES}
    site.stop(1)
    damage_files(site)
    site.start()
    for topic in FILES:
        site.alter(topic, UPLOADING)

    def outcome(topic):
        with contextlib.suppress(AssertionError):
            if site.offset(topic, wire.LATEST_TIERED) == max(written):
                return committed(site, topic, 1)
        return site.cluster.logged("cannot be read here", f"partition={topic}-0 ", "offsets=")

    lost = [topic for topic in FILES if eventually(lambda topic=topic: outcome(topic), f"the outcome of {topic}") != written]
    assert "batch-record" in lost and all(FILES[topic][0] == "*.log" for topic in lost)
    for topic in lost:
        assert site.cluster.logged("cannot be read here", f"partition={topic}-0 ")
        with pytest.raises(AssertionError):
            committed(site, topic, 1)
    assert site.cluster.metric(FINDINGS, place="disk") >= len(lost)
    for topic in lost:
        assert site.offset(topic, wire.LATEST_TIERED) < 7
    for path in site.segment_objects():
        data = path.read_bytes()
        batches = data[: int.from_bytes(data[in_footer(58)(data) :][:8], "big")]
        assert batches and any(batches in it for it in intact.values())


def test_the_scrub_replaces_damaged_objects_from_the_disks(operate):
    site = operate(3, SCRUBBING).start()
    topics = [*SEGMENT_OBJECT, "shortened", "missing"]
    written = fill_both_tiers(site, topics)
    for topic, place in SEGMENT_OBJECT.items():
        flip(objects_of(site, topic)[0], place)
    shortened = objects_of(site, "shortened")[0]
    shortened.write_bytes(shortened.read_bytes()[:-1])
    objects_of(site, "missing")[0].unlink()
    for topic in topics:
        site.await_line("repaired an object", f"partition={topic}-0 ")
    assert site.cluster.metric("strandline_repairs_total", place="bucket") == len(topics)
    move_to_bucket(site, topics)
    assert_whole(site, topics, written)


def test_the_scrub_names_an_object_without_a_copy_until_it_is_restored(operate):
    site = operate(1, SCRUBBING | {"strandline.console.enable": "true"}).start()
    written, api = fill(site, SEGMENT_OBJECT), Api(site.nodes[1].http)
    move_to_bucket(site, SEGMENT_OBJECT)
    eventually(lambda: site.cluster.metric("strandline_scrub_last_full_pass_timestamp_seconds"), "a full pass")
    paths = {topic: objects_of(site, topic)[0] for topic in SEGMENT_OBJECT}
    originals = {topic: path.read_bytes() for topic, path in paths.items()}
    for topic, place in SEGMENT_OBJECT.items():
        flip(paths[topic], place)
    for topic in SEGMENT_OBJECT:
        site.await_line("no running replica has all its records", f"partition={topic}-0 ", "offsets=0..")
        with contextlib.suppress(AssertionError):
            assert committed(site, topic, 1) == written or pytest.fail(f"{topic} serves wrong records")
    site.stop(1)
    site.start()
    eventually(lambda: api("health")["damage_findings"] == len(paths), "the findings after a restart")
    assert "Objects in the bucket are damaged" in api("health")["findings"][0]["summary"]
    for topic, path in paths.items():
        path.write_bytes(originals[topic])
    eventually(lambda: not site.cluster.metric(FINDINGS), "the end of the findings")
    assert_whole(site, SEGMENT_OBJECT, written)


@pytest.mark.expected_lines("manifest")
def test_a_leader_replaces_a_damaged_manifest(operate):
    site = operate(3, SCRUBBING).start()
    written = fill(site, MANIFEST)
    move_to_bucket(site, MANIFEST)
    damaged = {topic: objects_of(site, topic)[1] for topic in MANIFEST}
    for topic, path in damaged.items():
        flip(path, MANIFEST[topic])
    for topic, path in damaged.items():
        eventually(lambda path=path: max(path.parent.iterdir()) > path, f"a new manifest of {topic}")
    site.kill()
    site.start().await_whole()
    assert_whole(site, MANIFEST, written)


@pytest.mark.parametrize("name", ["log-start-offset", "recovery-point-offset", "replication-offset"])
def test_a_damaged_checkpoint_hides_no_record(operate, name):
    site = operate(1).start()
    written = fill(site, ["orders"])
    site.delete_records("orders", 2)
    site.stop(1)
    path = site.disk(1, "log") / f"{name}-checkpoint"
    intact = path.read_bytes()
    line = intact.index(b"orders ")
    for position in (0, 2, line, line + 7, intact.index(b"\n", line) - 1):
        path.write_bytes(intact)
        flip(path, at(position))
        site.start().await_whole()
        assert committed(site, "orders", 1).items() >= {it for it in written.items() if it[0] >= 2}
        assert site.offset("orders", wire.EARLIEST) <= 2
        site.stop(1)
