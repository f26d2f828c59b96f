"""Lost manifests are restored after a later leader has used their numbers again, and has stopped."""

import pytest

from operated import DAY_MS, INDEXED, QUICKLY_COMPACTED, RUN_AGE_MS, WARM, eventually, numbered, succeeded

pytestmark = pytest.mark.expected_lines("the newest manifest was missing or outdated")
SETTINGS = {"strandline.recovery.interval.ms": None, "strandline.tier.sweep.interval.ms": None}


def manifests(site):
    return {it for it in site.objects("manifest/*") if b"orders" in it.read_bytes()}


def upload(site, name, count, age_ms=0):
    """Each record gets its own manifest."""
    written = {}
    for number in range(count):
        written |= site.write("orders", numbered(f"{name}{number}", 1), age_ms)
        site.await_tiered("orders")
    return written


def stop_and_lose(site, earlier):
    site.stop(1)
    lost = {it: it.read_bytes() for it in sorted(manifests(site) - earlier)}
    for path in lost:
        path.unlink()
    return lost


def restore(lost):
    for path, content in lost.items():
        if not path.exists():
            path.write_bytes(content)


@pytest.mark.parametrize(
    "how",
    [
        "few",
        pytest.param("many", marks=pytest.mark.long(reason="repeats [few] with more manifests")),
        pytest.param("in two steps", marks=pytest.mark.long(reason="rare: lost manifests, and an incomplete restore")),
        pytest.param(
            "and copied", marks=pytest.mark.long(reason="rare: lost manifests that return too late, and a move of the bucket")
        ),
        pytest.param(
            "and rebuilt", marks=pytest.mark.long(reason="rare: lost manifests that return too late, and the loss of all disks")
        ),
    ],
)
def test_the_later_records_stay_readable(operate, how):
    site = operate(1, SETTINGS).start()
    site.create("orders", WARM | {"local.retention.ms": DAY_MS, "retention.ms": -1})
    written = upload(site, "first", 1)
    earlier = manifests(site)
    written |= upload(site, "lost", 14 if how == "many" else 8)
    site.alter("orders", {"strandline.tier.max.delay.ms": DAY_MS})
    written |= site.write("orders", numbered("later"))
    lost = stop_and_lose(site, earlier)
    if how == "in two steps":
        restore({min(lost): lost[min(lost)]})
    site.start().alter("orders", WARM | {"local.retention.ms": 1})
    site.await_cold("orders")
    site.stop(1)
    assert max(manifests(site)) < max(lost)
    restore(lost)
    if how == "and copied":
        settings, target = site.nodes[1].settings, f"file://{site.nodes[1].dir}/moved"
        succeeded(site.command_on(1, "copy-bucket", settings["strandline.store.url"], target))
        settings["strandline.store.url"] = target
    if how == "and rebuilt":
        site.rebuild()
    else:
        site.start()
    written |= upload(site, "last", 1)
    assert site.read("orders") == written
    site.stop(1)
    succeeded(site.command_on(1, "verify", site.nodes[1].settings["strandline.store.url"]))


def test_restored_manifests_repair_a_compacted_topic(operate):
    """The later leader's chain lists objects that the lost manifests had replaced."""
    site = operate(1, SETTINGS).start()
    site.create("orders", WARM | QUICKLY_COMPACTED | {"local.retention.ms": 1, "min.compaction.lag.ms": DAY_MS})
    for _ in range(2):
        site.write("orders", numbered("kept") + numbered("changed"))
        site.await_cold("orders")
    earlier, objects = manifests(site), site.segment_objects()
    site.alter("orders", {"min.compaction.lag.ms": 0, "max.compaction.lag.ms": 500})
    eventually(lambda: not objects & site.segment_objects(), "the compaction")
    site.alter("orders", {"max.compaction.lag.ms": None, "min.compaction.lag.ms": DAY_MS, "local.retention.ms": DAY_MS})
    upload(site, "lost", 3)
    written = site.read("orders")
    lost = stop_and_lose(site, earlier)
    written |= upload(site.start(), "later", 1)
    site.stop(1)
    restore(lost)
    assert site.start().read("orders") == written


@pytest.mark.expected_lines("recording a gap")
def test_restored_manifests_fill_a_gap(operate):
    site = operate(1, SETTINGS).start()
    site.create("orders", WARM | {"local.retention.ms": 1, "retention.ms": -1, "strandline.tier.outage.policy": "drop"})
    written = upload(site, "first", 1, RUN_AGE_MS)
    earlier = manifests(site)
    written |= upload(site, "lost", 6)
    site.await_cold("orders")
    lost = stop_and_lose(site, earlier)
    written |= upload(site.start(), "later", 1)
    site.await_cold("orders")
    # This run covers the gap.
    site.alter("orders", INDEXED)
    eventually(lambda: any(b"key" in path.read_bytes() for path in manifests(site)), "a manifest with a run")
    site.stop(1)
    assert site.cluster.logged("recording a gap")
    restore(lost)
    assert site.start().read("orders") == written
    site.check_search("orders", written)
