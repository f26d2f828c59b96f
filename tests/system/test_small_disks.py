"""Brokers with the default settings take many times their disks' size, as fast as the bucket allows (S-40)."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import wire
from bulk_topic import BulkTopic
from distant_store import DistantStore
from faulty_store import DENY, EXPECTED_WITHOUT_THE_STORE
from mounts import SmallDisk
from operated import DAY_MS, SHORT_WAITS, eventually
from strandline import DEFAULTS

ONLY_DEFAULTS = dict.fromkeys([*DEFAULTS, *SHORT_WAITS, "replica.selector.class"])
MONTHS = 90 * DAY_MS


@pytest.fixture
def store(s3):
    with DistantStore(s3) as distant:
        yield distant


@pytest.fixture
def start(store, operate):
    """Starts one broker for each disk size in MiB. None stands for a large disk."""
    with contextlib.ExitStack() as stack:

        def started(*sizes):
            site = operate(len(sizes), {**ONLY_DEFAULTS, **store.settings(), "strandline.memory.bytes": 1 << 30})
            site.disks = {number: stack.enter_context(SmallDisk(mib)) for number, mib in enumerate(sizes, 1) if mib}
            for number, disk in site.disks.items():
                site.nodes[number].settings["strandline.data.dir"] = disk.path
            stack.callback(site.kill)
            await_store(site.start())
            return site

        yield started


def await_store(site):
    """On a busy machine, a broker starts before its bucket has passed the check. Until then, nothing frees its disk."""
    logged = site.cluster.logged
    eventually(lambda: len(logged("and passed its check")) >= len(logged("starting without the object store")), "the bucket")


def assert_never_refused(site, topic, members=1):
    assert not site.cluster.metric("strandline_topic_failed_produces_total", topic=topic.name)
    assert not site.cluster.metric("strandline_under_replicated_partitions")
    assert topic.replay(members) == topic.acknowledged


@pytest.mark.long(reason="costly; CI has single small brokers")
@pytest.mark.parametrize(
    ("disk_mib", "mib", "members"), [(192, 600, 5), pytest.param(1024, 10240, 30, marks=pytest.mark.timeout(1800))]
)
def test_three_small_brokers_take_a_long_history_and_a_group_replays_it(start, store, disk_mib, mib, members):
    site = start(disk_mib, disk_mib, disk_mib)
    topic, began = BulkTopic.create(site, "history", 100, retention_ms=MONTHS), time.monotonic()
    assert all(len(it.replicas) == 3 for it in wire.partitions(site.bootstrap).values())
    produced, sent = topic.send(mib), time.monotonic()
    assert_never_refused(site, topic, members)
    downloaded = site.cluster.metric("strandline_store_bytes_total", op="get")
    print(f"produced in {sent - began:.0f} s, waited {topic.longest_wait_s:.1f} s, replayed in {time.monotonic() - sent:.0f} s")
    print(f"uploaded {store.uploaded_bytes() / produced:.2f} times, downloaded {downloaded / produced:.2f} times")
    peaks_mib = [node.memory()[1] >> 20 for node in site.nodes.values()]
    print(f"peak memory in MiB: {peaks_mib}")
    assert max(peaks_mib) < 600
    assert downloaded < 1.2 * produced


@pytest.mark.parametrize("partitions", [pytest.param(1, marks=pytest.mark.long), 40])
def test_producers_that_outrun_the_bucket_are_throttled(start, store, partitions):
    store.bytes_per_s = 12e6
    site = start(96)
    topic = BulkTopic.create(site, "flood", partitions, retention_ms=MONTHS)
    topic.send(180)
    assert site.cluster.metric("strandline_disk_throttle_seconds_total") > 0
    assert_never_refused(site, topic)


@pytest.mark.long(reason="rare: a small disk, and a backlog")
def test_a_cut_does_not_compete_with_a_backlog(start, store):
    site = start(64)
    site.alter(None, {"strandline.recovery.interval.ms": DAY_MS})
    topic = BulkTopic.create(site, "flood", 40)
    store.uploads_flow.clear()

    def rolled():
        return {it.parent for it in site.disks[1].path.glob("log/flood-*/*.log") if int(it.stem)}

    with ThreadPoolExecutor() as pool:
        flood = pool.submit(topic.send, 70)
        # A quarter of the margin is used at 36 MB. No upload ends until the cut has seen that.
        eventually(lambda: site.cluster.metric("strandline_tier_lag_bytes") > 42e6, "a backlog")
        # The producer may starve a few partitions, and a cut exports such small logs.
        large = {it.parent for it in site.disks[1].path.glob("log/flood-*/*.log") if it.stat().st_size > 100_000}
        cut = pool.submit(site.cut)
        eventually(lambda: rolled() >= large, "the cut to roll the logs")
        store.uploads_flow.set()
        cut.result()
        assert site.cluster.metric("strandline_recovery_exported_bytes_total") < 10e6
        flood.result()
    assert_never_refused(site, topic)


@pytest.mark.expected_lines("is too large for its disk")
def test_the_disk_cache_leaves_half_of_the_disk_to_the_logs(start):
    site = start(64)
    site.edit_files({"strandline.cache.disk.bytes": 1 << 30})
    await_store(site)
    topic = BulkTopic.create(site, "history", 1)
    topic.send(70)
    assert_never_refused(site, topic)
    assert 0 < sum(it.stat().st_size for it in site.disks[1].path.glob("cache/*")) <= 32 << 20


@pytest.mark.long(reason="rare: a bucket that is too slow, and a follower with a smaller disk")
def test_a_follower_with_a_small_disk_makes_its_leader_upload_and_throttle(start, store):
    store.bytes_per_s = 12e6
    site = start(None, None, 96)
    site.create("flood", {}, [1, 3])
    topic = BulkTopic(site, "flood", 1)
    topic.send(180)
    assert site.nodes[1].metric("strandline_disk_throttle_seconds_total") > 0
    assert_never_refused(site, topic)


def test_followers_roll_where_their_leader_does(start):
    site = start(96, None, None)
    site.create("orders", {}, [1, 2])
    BulkTopic(site, "orders", 1).send(20, 5e6)
    leader, follower = (sorted(it.name for it in data.glob("log/orders-0/*.log")) for data in (site.disks[1].path, site.disk(2)))
    assert len(leader) > 2
    # A follower that lags by two segments learns only of the last roll.
    assert leader[-1] == follower[-1]


@pytest.mark.long(reason="costly; CI has the throttling of other producers")
def test_transactions_get_early_cuts(start):
    site = start(None, 96, None)
    site.alter(None, {"strandline.recovery.interval.ms": DAY_MS})
    site.create("payments", {}, [2])
    site.cut()
    topic = BulkTopic(site, "payments", 1)
    topic.send(180, transaction_records=200)
    assert site.nodes[1].metric("strandline_recovery_cuts_total") > 2
    assert_never_refused(site, topic)


@pytest.mark.long(reason="rare: an empty cleanup policy, and timestamps months ahead")
def test_records_leave_the_disk_whatever_their_policy_and_timestamps(start):
    site = start(96)
    settings = {"cleanup.policy": "", "message.timestamp.after.max.ms": 2 * MONTHS, "remote.copy.lag.ms": -1}
    topic = BulkTopic.create(site, "odd", 20, **settings)
    topic.send(180, timestamp_ms=int(time.time() * 1000) + MONTHS)
    assert_never_refused(site, topic)


def test_copies_leave_the_disk_after_uploads_were_stopped(start):
    site = start(96)
    frozen = BulkTopic.create(site, "frozen", 1, strandline_tier_max_delay_ms=200)
    frozen.send(30)
    site.await_tiered("frozen")
    site.alter("frozen", {"remote.log.copy.disable": "true"})
    BulkTopic.create(site, "live", 4).send(120)
    assert site.offset("frozen", wire.EARLIEST_LOCAL) > frozen.sent / 2
    assert_never_refused(site, frozen)


@pytest.mark.long(reason="rare: denied uploads, and a follower with a smaller disk")
@pytest.mark.expected_lines(*EXPECTED_WITHOUT_THE_STORE)
def test_a_partition_that_cannot_upload_does_not_stop_the_others(start, store):
    site = start(None, None, 128)
    for name in ("denied", "healthy"):
        site.create(name, {}, [1, 3])
    topic_id = (site.disk(1, "log") / "denied-0/partition.metadata").read_text().split()[-1]
    store.hook = lambda request: DENY if request.operation in ("upload", "begin") and topic_id in request.key else None
    denied, healthy = BulkTopic(site, "denied", 1), BulkTopic(site, "healthy", 1)
    denied.send(70)
    healthy.send(100)
    eventually(lambda: store.seen(fault=DENY), "a denied upload")
    store.heal()
    denied.send(20)
    for topic in (denied, healthy):
        assert_never_refused(site, topic)


@pytest.mark.expected_lines("disk.* is full", "No space", "this broker is unhealthy", "cannot write its metadata log")
@pytest.mark.parametrize("sizes", [pytest.param((128,), marks=pytest.mark.long), (None, None, 128)], ids=["leader", "follower"])
def test_a_disk_that_something_else_has_filled_frees_its_active_segments(start, sizes):
    site = start(*sizes)
    [(number, disk)] = site.disks.items()
    topic = BulkTopic.create(site, "quiet", 8)
    topic.send(40)
    node = site.nodes[number]
    with contextlib.suppress(OSError):
        (disk.path / "filler").write_bytes(bytes(128 << 20))
    eventually(lambda: disk.used_percent() < 90 and not node.metric("strandline_full_log_directories"), "free space")
    site.await_whole()
    assert topic.replay() == topic.acknowledged


@pytest.mark.expected_lines("disk.* is full", "No space", "this broker is unhealthy")
def test_a_trim_frees_the_full_disk_of_a_follower(operate):
    site = operate(3, {"strandline.disk.watermark.percent": 100, "log.retention.check.interval.ms": 1000})
    with SmallDisk(32) as disk:
        site.nodes[3].settings["log.dirs"] = disk.path / "log"
        site.start().create("local", {"remote.storage.enable": "false", "segment.bytes": 4 << 20}, replicas=[1, 2, 3])
        BulkTopic(site, "local", 1).send(40)
        assert site.nodes[3].metric("strandline_full_log_directories")
        assert not site.delete_records("local", -1)
        eventually(lambda: disk.used_percent() < 50, "free space")
        site.await_whole()
        site.kill()
