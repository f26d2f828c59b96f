"""Each field of each kind of stored file and object is damaged in turn, in a topic of its own (H-14, H-15)."""

import contextlib
import shutil

import pytest

import wire
from changelog import EAGER, TOPIC, Changelog
from console_api import Api
from operated import COLD, LOCAL, decode, eventually, numbered
from stored_fields import FILES, MANIFEST, ON_DISK, SEGMENT_OBJECT, UPLOADING, at, committed, fill, flip, in_batch, in_footer

pytestmark = pytest.mark.expected_lines(
    "(?i)damaged|corrupt|rebuil|missing|checksum|index does not match|truncated the log", "the search index is paused"
)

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
        site.check_search(topic, written, 5)


def move_to_bucket(site, topics):
    for topic in topics:
        site.alter(topic, UPLOADING | COLD)
    for topic in topics:
        site.await_cold(topic)


def objects_of(site, topic):
    """Returns the partition's first segment object, and its newest manifest."""
    name = len(topic).to_bytes(2, "big") + topic.encode()
    manifest = max(it for it in site.objects("manifest/*") if name in it.read_bytes())
    return min(manifest.parent.parent.glob("0*")), manifest


def fill_both_tiers(site, topics):
    written = fill(site, topics)
    for topic in topics:
        site.alter(topic, UPLOADING)
    for topic in topics:
        site.await_tiered(topic)
    return written


@pytest.mark.parametrize(
    "state",
    [
        "running",
        pytest.param("stopped", marks=pytest.mark.long(reason="repeats [running] across a restart")),
        pytest.param("killed", marks=pytest.mark.long(reason="rare: a kill, and damaged files")),
    ],
)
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
    assert "batch-record" in lost
    assert all(FILES[topic][0] == "*.log" for topic in lost)
    for topic in lost:
        assert site.cluster.logged("cannot be read here", f"partition={topic}-0 ")
        with pytest.raises(AssertionError):
            committed(site, topic, 1)
    eventually(lambda: site.cluster.metric(FINDINGS, place="disk") >= len(lost), "the findings")
    for path in site.segment_objects():
        data = path.read_bytes()
        batches = data[: int.from_bytes(data[in_footer(58)(data) :][:8], "big")]
        assert batches
        assert any(batches in it for it in intact.values())
    move_to_bucket(site, ["batch-record", "marker-type"])
    for topic in ("batch-record", "marker-type"):
        assert eventually(lambda topic=topic: committed(site, topic, 1), f"the rest of {topic}") == written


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
    eventually(lambda: site.cluster.metric("strandline_repairs_total", place="bucket") == len(topics), "the repairs")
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
        eventually(lambda topic=topic, path=path: objects_of(site, topic)[1] > path, f"a new manifest of {topic}")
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
        assert site.read("orders").items() >= {it for it in written.items() if it[0] >= 2}
        assert site.offset("orders", wire.EARLIEST) <= 2
        site.stop(1)


def log_file(site, topic, number=1, suffix="log"):
    return min(site.disk(number, "log").glob(f"{topic}-0/*.{suffix}"))


def write_batches(site, topic, count=4, length=10):
    return {at: it for number in range(count) for at, it in site.write(topic, numbered(f"batch-{number}", length)).items()}


def test_a_lost_abort_index_is_rebuilt_before_a_read(operate):
    site = operate(1, NO_CUTS).start()
    written = fill(site, ["removed", "emptied"])
    site.stop(1)
    log_file(site, "removed", suffix="txnindex").unlink()
    log_file(site, "emptied", suffix="txnindex").write_bytes(b"")
    assert_whole(site.start(), ["removed", "emptied"], written)


def test_an_object_that_has_the_log_start_is_replaced(operate):
    site = operate(1, SCRUBBING | NO_CUTS).start()
    written = fill_both_tiers(site, ["orders"])
    site.delete_records("orders", 1)
    flip(objects_of(site, "orders")[0], in_batch(1, 70))
    site.await_line("repaired an object")
    move_to_bucket(site, ["orders"])
    assert site.read("orders").items() >= {it for it in written.items() if it[0] >= 1}


def test_a_batch_that_has_the_log_start_is_repaired(operate):
    site = operate(3, NO_CUTS).start()
    site.create("orders", ON_DISK)
    written = write_batches(site, "orders")
    site.delete_records("orders", 15)
    flip(log_file(site, "orders"), in_batch(1, 70))
    move_to_bucket(site, ["orders"])
    assert site.read("orders") == {at: it for at, it in written.items() if at >= 15}


@pytest.mark.parametrize("length", [10, 11])
def test_a_read_that_starts_in_a_shifted_batch_gets_no_wrong_offset(operate, length):
    """The flip raises the second batch's offset from 10, or lowers it from 11."""
    site = operate(1).start()
    offsets = (length, length + 1, length + 5)
    for offset in offsets:
        site.create(f"from-{offset}", LOCAL)
        written = write_batches(site, f"from-{offset}", length=length)
    site.stop(1)
    site.start().await_whole()
    for offset in offsets:
        flip(log_file(site, f"from-{offset}"), in_batch(1, 7))
        with wire.Connection(site.bootstrap) as connection:
            assert dict(decode(wire.fetch(connection, f"from-{offset}", offset)[2])).items() <= written.items()
        assert site.read(f"from-{offset}") == written


@pytest.mark.parametrize(
    "state",
    [
        pytest.param("running", marks=pytest.mark.long(reason="costly; CI has damaged_headers.rs in `log`")),
        pytest.param("stopped", marks=pytest.mark.long(reason="repeats [running] across a restart")),
        pytest.param("killed", marks=pytest.mark.long(reason="rare: a kill, and damaged files")),
    ],
)
@pytest.mark.expected_lines("may lack records", "set aside.*batch-2-byte-15-0")
def test_each_byte_of_a_header_heals_before_its_upload(operate, state):
    """No reader meets the damage first. The batches are the first, a middle and the last one of their segment."""
    site = operate(3, NO_CUTS).start()
    places = {f"batch-{number}-byte-{byte}": in_batch(number, byte) for number in range(3) for byte in range(61)}
    for topic in places:
        site.create(topic, {"strandline.tier.max.delay.ms": 0, "remote.copy.lag.ms": 3_600_000})
    written = {topic: write_batches(site, topic, count=3) for topic in places}
    intact = {topic: log_file(site, topic, 2).read_bytes() for topic in places}
    if state != "running":
        (site.stop if state == "stopped" else site.kill)(1)
    for topic, place in places.items():
        flip(log_file(site, topic), place)
    if state != "running":
        site.start(1).await_whole()
        site.assign(topic, [1, 2, 3])
    for topic in places:
        site.alter(topic, UPLOADING)
    for topic in places:
        site.await_tiered(topic)
        assert site.read(topic, 1) == written[topic], topic
    for topic in places:
        site.alter(topic, COLD)
    for topic in places:
        site.await_cold(topic)
        assert site.read(topic) == written[topic], topic
    stored = b"".join(it.read_bytes() for it in site.segment_objects() if it.is_file())
    # After a kill, the last batch may be the first of an epoch that the metadata has assigned.
    assert {topic for topic in places if intact[topic] not in stored} <= ({"batch-2-byte-15"} if state == "killed" else set())
    eventually(lambda: not site.cluster.metric(FINDINGS), "the end of the findings")


def test_a_batch_with_the_epoch_of_its_neighbour_changes_no_history(operate):
    site = operate(3, NO_CUTS).start()
    site.create("orders", ON_DISK)
    write_batches(site, "orders")
    site.assign("orders", [2, 1, 3])
    write_batches(site, "orders")
    intact = log_file(site, "orders", 2).read_bytes().rstrip(b"\0")
    with open(log_file(site, "orders", 2), "r+b") as file:
        file.seek(in_batch(4, 15)(intact))
        file.write(b"\0")
    move_to_bucket(site, ["orders"])
    assert objects_of(site, "orders")[0].read_bytes().startswith(intact)


def test_a_finding_ends_with_its_records(operate):
    site = operate(1, NO_CUTS).start()
    site.create("orders", LOCAL)
    write_batches(site, "orders")
    site.stop(1)
    flip(log_file(site, "orders"), in_batch(1, 70))
    site.start().await_whole()
    with pytest.raises(AssertionError, match="error 56"):
        site.read_once("orders", site.nodes[1])
    site.await_line("cannot be read here", "offsets=10..20")
    site.delete_records("orders", 20)
    eventually(lambda: not site.cluster.metric(FINDINGS), "the end of the finding")
    assert min(site.read("orders")) == 20


@pytest.mark.expected_lines("below its recovery point", "the bucket is ahead")
def test_a_compacted_copy_does_not_complete_a_log(operate):
    """The log would have a value without its tombstone, and a later repair would upload that."""
    site = operate(1, SCRUBBING).start()
    site.create(TOPIC, EAGER | {"local.retention.ms": 3_600_000})
    log = Changelog(site)
    for record in [(b"gone", b"old"), (b"gone", None), (b"stays", b"new")]:
        log.write([record])
    log.await_clean()
    site.stop(1)
    data = log_file(site, TOPIC).read_bytes()
    log_file(site, TOPIC).write_bytes(data[: in_batch(1, 0)(data)].ljust(len(data), b"\0"))
    shutil.rmtree(site.disk(1, "log") / "compacted-copies", ignore_errors=True)
    site.start().await_line("the bucket is ahead of the disk")
    assert not site.cluster.logged("repaired records")
    assert log.check()
