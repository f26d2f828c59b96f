"""A cut tiers a busy partition's records instead of uploading them a second time, and still has them all (S-41)."""

import pytest

from bulk_topic import BulkTopic
from distant_store import DistantStore
from faulty_store import DENY, EXPECTED_WITHOUT_THE_STORE
from operated import EXPECTED_AFTER_LOST_LOGS, SHORT_WAITS, eventually

INTERVAL = "strandline.recovery.interval.ms"
pytestmark = pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)


@pytest.fixture
def store(s3):
    with DistantStore(s3) as distant:
        yield distant


@pytest.mark.long(reason="costly; CI has test_send_ahead.py")
@pytest.mark.parametrize(
    ("interval_ms", "mib", "partitions"),
    # A partition is busy from 500 kB/s. A slow machine reaches that only with one.
    [(2000, 120, 1), pytest.param(None, 2000, 3, marks=pytest.mark.timeout(1800))],
)
def test_busy_partitions_are_uploaded_once_and_a_rebuild_has_them(store, operate, interval_ms, mib, partitions):
    site = operate(3, {**dict.fromkeys(SHORT_WAITS), **store.settings(), INTERVAL: interval_ms}).start()
    topic = BulkTopic.create(site, "busy", partitions)
    # Later records must not wait for cuts because of this transaction.
    produced = topic.send(1, transaction_records=1000)
    eventually(lambda: not site.cluster.metric("strandline_open_transactions"), "the markers")
    site.cut()
    produced += topic.send(mib, 3 * 5e6)
    site.cut()
    waiting = site.cluster.metric("strandline_tier_lag_bytes", topic="busy")
    print(f"uploaded {(store.uploaded_bytes() + waiting) / produced:.3f} times")
    # A slow machine lowers the rate, so some records pass through a cut. Without the rule, all of them do.
    assert store.uploaded_bytes() + waiting < 1.4 * produced
    site.rebuild()
    assert topic.replay() == topic.acknowledged


@pytest.mark.long(reason="rare: denied uploads, and the loss of all disks")
@pytest.mark.expected_lines(*EXPECTED_WITHOUT_THE_STORE)
def test_the_cut_has_the_records_that_tiering_fails_to_upload(store, operate):
    site = operate(1, {**store.settings(), INTERVAL: 1000}).start()
    topic = BulkTopic.create(site, "busy", 1)
    store.hook = lambda request: DENY if request.operation == "upload" else None
    topic.send(20)
    site.cut()
    assert store.seen(fault=DENY)
    site.kill()
    store.heal()
    site.rebuild()
    assert topic.replay() == topic.acknowledged
