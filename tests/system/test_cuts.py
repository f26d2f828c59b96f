"""A planned move loses nothing, no cut silently replaces a better one (H-4), and erased values leave the cuts."""

import contextlib
import json
from concurrent.futures import ThreadPoolExecutor

import pytest

import wire
from operated import COMPACTED, EXPECTED_AFTER_LOST_LOGS, QUICKLY_COMPACTED, batch_of, eventually, numbered, succeeded

# No periodic cut falls within a test. A rebuild does not wait for the heartbeat after a clean stop.
RARE_CUTS = {"strandline.recovery.interval.ms": 3_600_000}
UNTIERED = {"remote.storage.enable": "false"}


def fill(site):
    written = {}
    for topic, settings in (("recent", {}), ("table", COMPACTED)):
        site.create(topic, settings)
        written[topic] = site.write(topic, numbered(topic))
    return written


def test_the_command_takes_a_cut_at_once(operate):
    site = operate(3, RARE_CUTS).start()
    written = fill(site)
    site.cut()
    site.kill()
    copy = operate(1, {"strandline.store.url": site.nodes[1].settings["strandline.store.url"]})
    copy.rebuild("--as-copy")
    assert {topic: copy.read(topic) for topic in written} == written


def test_the_command_names_the_topics_that_stay_unexported(operate):
    site = operate(1).start()
    fill(site)
    site.create("local", UNTIERED)
    site.write("local", numbered("local"))
    done = site.command("cut")
    assert done.returncode == 1
    assert "local" in done.stdout + done.stderr
    assert "recent" not in done.stdout + done.stderr


@pytest.mark.expected_lines("only-on-disk")
def test_a_single_node_takes_a_cut_at_a_clean_stop(operate):
    site = operate(1, RARE_CUTS).start()
    written = fill(site)
    site.commit("readers", "recent", 7)
    site.create("only-on-disk", UNTIERED)
    site.write("only-on-disk", numbered("local"))
    before = len(site.cluster.logged("only-on-disk"))
    site.stop(1)
    assert len(site.cluster.logged("only-on-disk")) > before
    site.rebuild()
    assert {topic: site.read(topic) for topic in written} == written
    assert site.committed("readers", "recent") == 7


@pytest.mark.parametrize("layout", [{}, {"roles": {1: "broker,controller"}}], ids=["standalone", "quorum"])
def test_the_final_cut_has_what_a_running_producer_got_acknowledged(operate, layout):
    site = operate(1, RARE_CUTS, **layout).start()
    site.create("recent")
    written = site.write("recent", numbered("first", 1))

    def produce():
        records = numbered("next", 1)
        with contextlib.suppress(wire.Closed, ConnectionError), wire.Connection(site.bootstrap) as connection:
            while True:
                error, offset, _ = wire.produce(connection, "recent", 0, batch_of(records))
                if not error:
                    written[offset] = records[0]

    with ThreadPoolExecutor() as pool:
        producer = pool.submit(produce)
        try:
            eventually(lambda: len(written) > 100, "a running producer")
        finally:
            site.stop(1)
    producer.result()
    site.rebuild()
    assert written.keys() - site.read("recent").keys() == set()


def kept_cuts(site):
    return [each["number"] for each in json.loads(succeeded(site.command("cut", "--list", "--json")))]


def give_up_an_object(site):
    """Returns all records of the topic, and the number of the kept cut that has them."""
    site.start().create("table", COMPACTED)
    written = {}
    for part in ("early", "late"):
        written.update(site.write("table", numbered(part)))
        site.cut()
    site.empty(part="log")
    [path] = site.objects_with(b"value of late-0")
    content = path.read_bytes()
    path.unlink()
    site.spawn()
    eventually(lambda: not site.command("restore", "--accept-loss").returncode, "the restore")
    path.write_bytes(content)
    site.write("table", numbered("other", 3))
    [number] = eventually(lambda: kept_cuts(site), "a kept cut")
    return written, number


GOING_BACK = pytest.mark.expected_lines(
    *EXPECTED_AFTER_LOST_LOGS, "so that cut is kept", "accept-loss", "partitions are offline", "lacks objects"
)


@GOING_BACK
def test_a_rebuild_can_choose_the_cut_from_before_an_accepted_loss(operate):
    site = operate(1)
    written, number = give_up_an_object(site)
    assert site.read("table") != written

    def is_swept():
        return all(int(path.name) > number for path in site.objects("cuts/*"))

    eventually(lambda: site.write("table", numbered("other", 1)) and is_swept(), "the sweep of the older cuts")
    site.rebuild("--cut", number)
    assert site.read("table") == written


@GOING_BACK
def test_a_purged_cut_leaves_the_bucket(operate):
    site = operate(1)
    _, number = give_up_an_object(site)
    assert site.objects_with(b"value of late-0")
    succeeded(site.command("cut", "--purge", number))
    assert kept_cuts(site) == []
    eventually(lambda: site.write("table", numbered("other", 1)) and not site.objects_with(b"value of late-0"), "the sweep")


def test_an_erased_value_leaves_the_catalogue(operate):
    site = operate(1).start()
    site.create("users", {**QUICKLY_COMPACTED, **UNTIERED, "max.compaction.lag.ms": 1000, "delete.retention.ms": 3_600_000})
    # The erased value is a small part of the topic, so its size alone causes no new export.
    kept = site.write("users", numbered("other", 200))
    site.write("users", [(b"erased", b"personal data")])
    site.cut()
    assert site.objects_with(b"personal data")
    site.write("users", [(b"erased", None)])
    eventually(lambda: not site.objects_with(b"personal data"), "the value to leave the bucket")
    site.stop(1)
    site.rebuild()
    assert site.read("users").items() >= kept.items()
