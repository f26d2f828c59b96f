"""A sweep whose listing hangs delays no cut and no upload, and deletes nothing that is in use when it continues."""

import re
import threading

import pytest

from faulty_store import HANG, FaultyStore
from operated import COLD, COMPACTED, EXPECTED_AFTER_LOST_LOGS, eventually, numbered

# Without a delay, only the sweep's own rules protect an object.
NO_DELAY = {"strandline.tier.delete.delay.ms": 0}
CUTS_PER_SWEEP = 20
LIST_TIMEOUT_S = 30
pytestmark = pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)


class HoldingStore(FaultyStore):
    """Holds the listings whose prefix matches `pattern`, until `released` is set."""

    def __init__(self, store):
        super().__init__(store)
        self.pattern, self.held, self.released = None, [], threading.Event()

    def admit(self, request):
        if request.operation == "list" and self.pattern and re.search(self.pattern, request.query.get("prefix", "")):
            self.held.append(request)
            self.released.wait()
        return super().admit(request)


@pytest.fixture
def store(s3):
    with HoldingStore(s3) as holding:
        yield holding
        holding.released.set()


def test_cuts_continue_while_the_sweep_of_the_catalogue_hangs(s3, store, operate):
    site = operate(1, {**store.settings(), **NO_DELAY}).start()
    site.create("t", COMPACTED)
    records = {}

    def write_and_cut():
        records.update(site.write("t", numbered(str(len(records)))))
        site.cut()

    def objects():
        return {key for key in s3.keys() if "/objects/" in key}

    write_and_cut()
    eventually(lambda: any(it.query.get("prefix", "").endswith("/objects/") for it in store.seen()), "the first sweep")
    store.pattern = "/objects/$"
    eventually(lambda: write_and_cut() or store.held, "the second sweep")
    for _ in range(CUTS_PER_SWEEP + 2):
        write_and_cut()
    assert len(store.held) == 1, "a cut has waited for the listing's timeout, or a second sweep has begun"
    before = objects()
    store.released.set()
    eventually(lambda: before - objects() and len(store.held) > 1, "the deletions, and the next sweep")
    commits = [
        it for it in store.seen(operation="list") if it.query.get("prefix", "").endswith("/cuts/") and "start-after" in it.query
    ]
    assert len(commits) > CUTS_PER_SWEEP, "a commit lists the markers of the deleted cuts"
    site.rebuild()
    assert site.read("t") == records


def test_uploads_continue_while_the_sweep_of_their_partition_hangs(store, operate):
    site = operate(1, {**store.settings(), **NO_DELAY, "remote.log.manager.copier.thread.pool.size": 1}).start()
    site.create("t", COLD)
    records = site.write("t", numbered("first"))
    site.await_tiered("t")
    partition = store.seen(operation="upload")[0].key.rpartition("/")[0]
    store.pattern = re.escape(partition) + "/$"
    eventually(lambda: store.held, "a sweep")
    since = len(store.requests)
    for number in range(3):
        records |= site.write("t", numbered(str(number)))
        site.await_cold("t")
    assert len(store.held) == 1, "an upload has waited for the listing's timeout, or a second sweep has begun"
    commits = [it for it in store.seen(since, operation="list") if it.query.get("prefix") == f"{partition}/manifest/"]
    assert any("start-after" in it.query for it in commits), "a commit lists the markers of the pruned manifests"
    sweeps = site.cluster.metric("strandline_sweeps_total")
    store.released.set()
    eventually(lambda: site.cluster.metric("strandline_sweeps_total") > sweeps + 1, "two sweeps")
    assert site.read("t") == records


def test_a_hanging_sweep_does_not_delay_a_stop(store, operate):
    store.pattern = "/objects/$"
    site = operate(1, store.settings()).start()
    eventually(lambda: store.held, "a sweep")
    site.cut()
    site.stop(1)
    assert len(store.held) == 1


@pytest.mark.long(reason="rare: a hanging listing, and kills that move the export")
def test_a_sweep_stops_when_another_broker_becomes_the_exporter(store, operate):
    site = operate(3, store.settings()).start()
    site.stop(1)
    # A new process sweeps after its first cut.
    site.kill(2, 3)
    connections = []

    def hang_once(request):
        if connections or not request.query.get("prefix", "").endswith("/objects/"):
            return None
        # The proxy's thread ends when the broker closes the connection.
        connections.append(threading.current_thread())
        return HANG

    store.hook = hang_once
    site.start(2, 3)
    [connection] = eventually(lambda: connections, "a sweep")
    site.start(1)
    connection.join(LIST_TIMEOUT_S / 2)
    assert not connection.is_alive()
