"""After a power cut of all machines, no producer continues, and the commits that may be torn are listed. Rules: H-10."""

import json
import os
import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import KafkaError, KafkaException, Producer

import wire
from faulty_store import EXPECTED_WITHOUT_THE_STORE, RESET, FaultyStore
from operated import COLD, EXPECTED_AFTER_LOST_LOGS, LIMIT_S, eventually, numbered, succeeded

NO_CUTS = {"strandline.recovery.interval.ms": 0, "transaction.state.log.num.partitions": 2}
ONE_COORDINATOR = NO_CUTS | {"transaction.state.log.num.partitions": 1}
ONE_VOTER = {1: "broker,controller", 2: "broker", 3: "broker"}
TORN = "transactions are possibly torn"


@pytest.fixture
def expected_lines(expected_lines):
    after_a_cut = ["truncat", "ends below its recovery point", "that its coordinator has lost"]
    return [*expected_lines, *EXPECTED_AFTER_LOST_LOGS, *after_a_cut]


def producer_of(site, name="payer"):
    producer = Producer({"bootstrap.servers": site.bootstrap, "transactional.id": name, "log_level": 0})
    producer.init_transactions(LIMIT_S)
    return producer


def send(producer, *topics):
    producer.begin_transaction()
    for topic in topics:
        producer.produce(topic, b"payment")
    assert producer.flush(LIMIT_S) == 0


def commit(site, producer, *topics):
    """Also waits until the coordinator has completed the transaction."""
    send(producer, *topics)
    producer.commit_transaction(LIMIT_S)
    unfinished = ("Ongoing", "PrepareCommit")
    eventually(lambda: not any(site.cluster.metric("strandline_transactional_ids", state=it) for it in unfinished), "the markers")


def segments(site):
    return [path for number in site.nodes for path in site.disk(number, "log").glob("*/*.log")]


def flushed(site):
    return {path: path.stat().st_size for path in segments(site)}


def change_boot_id(site, *numbers):
    boot_id = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    for number in numbers:
        for path in [*site.disk(number).glob("*/boot-id"), *site.disk(number).glob("*/last-run")]:
            path.write_text(path.read_text().replace(boot_id, os.urandom(18).hex()))


def cut_power(site, sizes, *spared):
    """Restarts all nodes as after a reboot. Only the spared topics keep what they have got since `sizes`."""
    site.kill()
    for path in segments(site):
        if not path.parent.name.startswith(spared):
            os.truncate(path, min(sizes.get(path, 0), path.stat().st_size))
    change_boot_id(site, *site.nodes)
    site.start().await_whole()


def listed(site):
    torn = json.loads(succeeded(site.command("restore", "--dry-run", "--json"))).get("torn", [])
    fields = ("transactional_id", "count", "first_offset", "last_offset")
    return {(it["topic"], *(commits[field] for field in fields)) for it in torn for commits in it["commits"]}


@pytest.mark.parametrize("size", [1, 3])
def test_a_power_cut_fences_the_producers_and_a_kill_does_not(operate, size):
    site = operate(size, NO_CUTS).start()
    site.create("payments")
    for _ in range(2):
        producer = producer_of(site)
        send(producer, "payments")
        site.kill()
        site.start().await_whole()
        producer.commit_transaction(LIMIT_S)
        commit(site, producer, "payments")
        sizes = flushed(site)
        send(producer, "payments")
        cut_power(site, sizes)
        with pytest.raises(KafkaException) as raised:
            producer.commit_transaction(LIMIT_S)
        assert raised.value.args[0].code() == KafkaError._FENCED
    site.await_line("fenced a producer", "payer")
    commit(site, producer_of(site), "payments")
    assert not site.cluster.logged(TORN)


@pytest.mark.expected_lines(*EXPECTED_WITHOUT_THE_STORE)
def test_replicas_that_are_added_after_a_power_cut_spare_no_producer(operate, s3):
    with FaultyStore(s3) as store:
        site = operate(3, store.settings() | {"transaction.state.log.num.partitions": 1}, roles=ONE_VOTER).start()
        site.create("payments", replicas=[1])
        producer = producer_of(site)
        site.assign("__transaction_state", [2])
        send(producer, "payments")
        site.kill(2)
        change_boot_id(site, 2)
        # The outage keeps the coordinator's partition waiting for its restore.
        store.hook = lambda _: RESET
        site.spawn(2)
        site.await_line("not restored from the bucket yet", "__transaction_state-0")
        assert wire.reassign(site.bootstrap, "__transaction_state", 0, [2, 3]) == 0
        eventually(lambda: list(site.disk(3, "log").glob("__transaction_state-0")), "the new replica")
        store.hook = None
        with pytest.raises(KafkaException) as raised:
            producer.commit_transaction(LIMIT_S)
        assert raised.value.args[0].code() == KafkaError._FENCED


def test_a_confirmed_trim_is_on_the_disks_of_the_followers(operate):
    site = operate(3).start()
    site.create("payments", replicas=[1, 2, 3])
    site.write("payments", numbered("first"))
    assert not site.delete_records("payments", 10)
    site.kill()
    site.start(2, 3)
    eventually(lambda: site.partitions()["payments"].leader in (2, 3), "a new leader")
    assert site.offset("payments", wire.EARLIEST) == 10


def test_a_trim_does_not_wait_for_an_idle_fetch(operate):
    site = operate(3, {"replica.fetch.wait.max.ms": 15_000}).start()
    site.create("payments", replicas=[1, 2, 3])
    site.write("payments", numbered("first"))
    # A request has 10 s. Fetches are brief anyway for two seconds after a follower gets a partition.
    until = time.monotonic() + 4
    while time.monotonic() < until:
        site.write("payments", numbered("next"))
        assert not site.delete_records("payments", -1)


@pytest.mark.expected_lines("ends below its start offset")
def test_a_trim_after_the_cut_outlasts_the_loss_of_its_segment(operate, s3):
    with FaultyStore(s3) as store:
        site = operate(1, store.settings() | {"strandline.recovery.interval.ms": 30_000}).start()
        site.create("payments")
        site.write("payments", numbered("first"))
        site.write("payments", numbered("second"))
        site.cut()
        assert not site.delete_records("payments", 30)
        site.kill()
        for path in (site.disk(1, "log") / "payments-0").glob("*.log"):
            path.write_bytes(path.read_bytes()[:-1])
        change_boot_id(site, 1)
        # Any download can fail, so the trim must be on the disk during each.
        checkpoint = site.disk(1, "log") / "log-start-offset-checkpoint"
        saved = []
        store.hook = lambda request: saved.append(checkpoint.read_text()) if request.method == "GET" else None
        site.start().await_whole()
        assert [site.offset("payments", it) for it in (wire.EARLIEST, wire.LATEST)] == [30, 40]
        assert {"payments 0 30" in it for it in saved} == {True}
        site.kill()


@pytest.mark.parametrize(("trimmed", "is_flushed"), [(10, True), (40, True), (40, False)])
def test_a_trim_in_the_cut_outlasts_a_power_cut(operate, trimmed, is_flushed):
    """The log is put back as a replica would have it that has missed the trim."""
    site = operate(1).start()
    site.create("payments")
    site.write("payments", numbered("first"))
    site.write("payments", numbered("second"))
    site.stop(1)
    folder = site.disk(1, "log")
    files = [folder / "log-start-offset-checkpoint", *(folder / "payments-0").iterdir()]
    before = {path: path.read_bytes() for path in files}
    site.start().await_whole()
    assert not site.delete_records("payments", trimmed)
    site.cut()
    site.kill()
    for path in (folder / "payments-0").iterdir():
        path.unlink()
    for path, content in before.items():
        path.write_bytes(content if is_flushed or path.suffix != ".log" else content[:-1])
    change_boot_id(site, 1)
    site.start().await_whole()
    assert [site.offset("payments", it) for it in (wire.EARLIEST, wire.LATEST)] == [trimmed, 40]


def test_a_remount_aborts_transactions_and_a_new_container_or_owner_does_not(operate, tmp_path):
    site = operate(1, NO_CUTS)
    image, disk = tmp_path / "image", site.disk(1)
    disk.mkdir(exist_ok=True)
    subprocess.run(["mkfs.ext4", "-q", "-I", "256", "-b", "4096", image, "256M"], check=True)
    subprocess.run(["mount", "-o", "loop", image, disk], check=True)
    # As in a container, each run has its own mounts.
    site.nodes[1].inside = ["unshare", "--mount"]
    try:
        site.start().create("payments")
        producer = producer_of(site)
        send(producer, "payments")
        site.kill()
        site.start().stop(1)
        subprocess.run(["chown", "-R", "10001", disk], check=True)
        site.start()
        producer.commit_transaction(LIMIT_S)
        assert not site.cluster.logged("may lack records")

        send(producer, "payments")
        site.kill()
        # The namespace of another test may keep the file system mounted, so a copy of its device returns.
        remount = 'sync -f "$1" && umount "$1" && cp --sparse=always "$0" "$0.2" && mount -o loop "$0.2" "$1"'
        subprocess.run(["sh", "-c", remount, image, disk], check=True)
        site.start().await_line("may lack records")
        with pytest.raises(KafkaException):
            producer.commit_transaction(LIMIT_S)
    finally:
        site.kill()
        subprocess.run(["umount", "--lazy", disk], check=False)


@pytest.mark.parametrize(("size", "settings"), [(1, COLD), (3, None)], ids=["cold", "local"])
def test_the_commits_that_a_coordinator_has_lost_are_listed_once(operate, size, settings):
    site = operate(size, NO_CUTS).start()
    site.create("debit", settings)
    site.create("credit")
    payer = producer_of(site)
    commit(site, payer, "debit", "credit")
    commit(site, producer_of(site, "idle"), "debit", "credit")
    sizes = flushed(site)
    for producer in (payer, payer, producer_of(site, "forgotten")):
        commit(site, producer, "debit", "credit")
    send(payer, "debit", "credit")
    payer.abort_transaction(LIMIT_S)
    eventually(lambda: site.offset("debit", wire.LATEST) == 12, "the last marker")
    if settings:
        site.await_cold("debit")
    cut_power(site, sizes, "debit")
    successor = producer_of(site)
    commit(site, successor, "debit", "credit")
    expected = {("debit", "payer", 2, 4, 7), ("debit", None, 1, 8, 9)}
    assert eventually(lambda: listed(site), "the list") == expected
    line = 'debit-0: possibly torn: 2 committed transactions of "payer" at offsets 4 to 7'
    assert line in succeeded(site.command("restore", "--dry-run"))
    eventually(lambda: site.cluster.metric("strandline_possibly_torn_transactions_total") == 3, "the count")
    # A later power cut adds only its own losses.
    sizes = flushed(site)
    # The bucket may return the new records of a topic that tiers at once.
    commit(site, successor, *(["credit"] if settings else ["debit", "credit"]))
    cut_power(site, sizes, "credit")
    eventually(lambda: listed(site) == expected | {("credit", "payer", 1, 6, 7)}, "the second list")
    assert len(site.cluster.logged(TORN)) == 2


def test_a_commit_waits_for_the_rewind_of_its_partition(operate):
    site = operate(3, ONE_COORDINATOR, roles=ONE_VOTER).start()
    site.create("payments", {"min.insync.replicas": 1}, replicas=[2, 3])
    producer = producer_of(site)
    site.assign("__transaction_state", [1])
    site.stop(3)
    send(producer, "payments")
    site.kill(2)
    change_boot_id(site, 2)
    site.start(2)
    with pytest.raises(KafkaException) as raised:
        producer.commit_transaction(2)
    assert raised.value.args[0].retriable()
    site.start(3)
    with pytest.raises(KafkaException) as raised:
        producer.commit_transaction(LIMIT_S)
    assert raised.value.args[0].code() == KafkaError._FENCED


def test_a_repeated_marker_does_not_commit_the_next_transaction(operate):
    site = operate(3, ONE_COORDINATOR, roles=ONE_VOTER).start()
    site.create("payments", {"min.insync.replicas": 1}, replicas=[2])
    producer = producer_of(site)
    site.assign("__transaction_state", [3])
    commit(site, producer, "payments")
    [log] = site.disk(3, "log").glob("__transaction_state-0/*.log")
    completed = log.read_bytes()
    send(producer, "payments")
    site.kill(3)
    # The last batch has the completion.
    position = 0
    while (following := position + 12 + int.from_bytes(completed[position + 8 : position + 12])) < len(completed):
        position = following
    os.truncate(log, position)
    change_boot_id(site, 3)
    site.start(3)
    site.await_line("ending a transaction that its coordinator has lost")


@pytest.mark.parametrize("loser", ["__transaction_state", "payments"])
def test_a_late_coordinator_still_gets_its_transactions_listed(operate, loser):
    site = operate(3, ONE_COORDINATOR, roles=ONE_VOTER).start()
    site.create("payments", {"min.insync.replicas": 1}, replicas=[2])
    producer = producer_of(site)
    site.assign("__transaction_state", [3])
    commit(site, producer, "payments")
    sizes = flushed(site)
    commit(site, producer, "payments")
    site.kill()
    for path in segments(site):
        if path.parent.name.startswith(loser):
            os.truncate(path, sizes[path])
    change_boot_id(site, *site.nodes)
    site.start(1, 2).offset("payments", wire.LATEST)
    site.start(3)
    line = 'transactions of "payer" may lack records' if loser == "payments" else '"payer" at offsets 2 to 3'
    eventually(lambda: line in site.command("restore", "--dry-run").stdout, "the line")
