"""Share groups on three brokers: backlogs in the bucket, and the state after faults and an operator's commands."""

import os
import signal
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Producer

import wire
from operated import COLD, EXPECTED_AFTER_LOST_LOGS, QUICKLY_COMPACTED, eventually, succeeded
from share_history import ONE_STATE_PARTITION, STATE_TOPIC
from share_queue import READ_COMMITTED, Queue, Transactions
from share_session import REJECT, RELEASE, Ack

POLICY_VIOLATION = 44


@pytest.fixture
def site(operate):
    return operate(3, ONE_STATE_PARTITION).start()


def half_done(site, state_replicas=(2, 3, 1)):
    """Returns a queue that node 1 leads. The offsets 3, 4 and 9 are released, 10 to 14 are new, and the others are finished."""
    queue = Queue(site, "jobs").create(replicas=(1, 2, 3)).subscribe()
    site.assign(STATE_TOPIC, state_replicas)
    queue.write(10)
    session = queue.session()
    session.take(10)
    assert session.close(Ack(0, 2), Ack(3, 4, [RELEASE]), Ack(5, 6, [REJECT]), Ack(7, 8), Ack(9, 9, [RELEASE])) == 0
    queue.write(5)
    return queue


def assert_continues(queue):
    queue.await_progress(3, 8)
    session = queue.session()
    assert session.take(8) == {3: 2, 4: 2, 9: 2} | dict.fromkeys(range(10, 15), 1)
    assert session.acknowledge(Ack(3, 4), Ack(9, 14)) == 0
    queue.await_progress(15, 0)


def test_members_download_a_cold_backlog_once_and_skip_its_aborted_records(site):
    queue, committed = Queue(site, "jobs").create(COLD), {}
    producer = Transactions(queue)
    for number in range(13):
        written = producer.write(*(os.urandom(4000) for _ in range(500)))
        if number % 3 == 1:
            producer.abort()
        else:
            producer.commit()
            committed |= written
    committed |= queue.write(1)
    site.await_cold("jobs")
    site.kill()
    site.start().await_whole()
    queue.subscribe(READ_COMMITTED)

    def work(session):
        received = []
        while (fetched := session.fetch(limit=100)).counts or queue.progress().lag:
            received += fetched.values.items()
            assert (fetched.error, session.acknowledge(*fetched.accepting())) == (0, 0)
        return received

    with ThreadPoolExecutor(6) as pool:
        shares = list(pool.map(work, [queue.session() for _ in range(6)]))
    received = [each for share in shares for each in share]
    assert sorted(offset for offset, _ in received) == sorted(committed)
    assert [offset for offset, value in received if value != committed[offset]] == []
    assert sum(map(bool, shares)) > 1
    assert 4000 * (len(committed) - 1) <= site.cluster.metric("strandline_cold_fetch_bytes_total") <= 1.2 * 13 * 500 * 4000


def test_released_records_return_from_the_bucket(site):
    queue = half_done(site)
    site.alter("jobs", COLD)
    site.await_cold("jobs")
    assert_continues(queue)


@pytest.mark.parametrize("lost", ["leader", "coordinator", pytest.param("both", marks=pytest.mark.long)])
def test_the_state_survives_a_failover(site, lost):
    queue = half_done(site, (1, 3, 2) if lost == "both" else (2, 3, 1))
    site.kill(2 if lost == "coordinator" else 1)
    site.await_whole()
    assert_continues(queue)


def test_a_start_at_the_latest_offset_survives_a_failover_before_any_acknowledgement(site):
    queue = Queue(site, "jobs").create(replicas=(1, 2, 3)).subscribe({"share.auto.offset.reset": "latest"})
    queue.write(5)
    assert queue.session().finds_nothing()
    queue.await_progress(5, 0)
    written = queue.write(5)
    site.kill(1)
    site.await_whole()
    assert queue.drain(9) == written


def test_the_state_survives_a_kill_of_all_brokers(site):
    queue = half_done(site)
    site.kill()
    site.start().await_whole()
    assert_continues(queue)


@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS)
def test_the_state_returns_in_a_rebuild(site):
    queue = half_done(site)
    site.cut()
    site.rebuild()
    assert_continues(queue)


def test_the_state_returns_with_an_undeleted_topic(site):
    queue = half_done(site)
    site.cut()
    site.delete("jobs")
    eventually(lambda: queue.progress() is None, "the offsets to disappear")
    site.cut()
    succeeded(site.command("undelete", "jobs", "--restore"))
    assert_continues(queue.subscribe())


@pytest.mark.expected_lines(*EXPECTED_AFTER_LOST_LOGS, "partitions are offline")
def test_new_records_at_accepted_offsets_are_delivered_after_the_log_has_lost_its_end(operate):
    # An export after the test's own would save the end of the log.
    site = operate(3, ONE_STATE_PARTITION | {"strandline.recovery.interval.ms": 3_600_000}).start()
    queue = Queue(site, "jobs").create(replicas=[1]).subscribe()
    queue.write(5)
    site.cut()
    queue.write(10)
    queue.drain(14)
    site.empty(1, part="log")
    site.start(1)
    eventually(lambda: "jobs-0" in site.command("restore", "--dry-run").stdout, "the partition to wait")
    succeeded(site.command("restore"))
    written = queue.write(20)
    assert min(written) == 5
    assert queue.drain(24) == written


def test_a_former_leader_names_the_new_one_and_reloads_the_state_when_it_returns(site):
    queue = half_done(site)
    former = queue.session()
    former.take(8)
    site.assign("jobs", (3, 2, 1))
    assert former.acknowledge(Ack(3, 4)) == wire.NOT_LEADER_OR_FOLLOWER
    refused = former.fetch()
    assert refused.error == wire.NOT_LEADER_OR_FOLLOWER
    assert refused.response["Responses"][0]["Partitions"][0]["CurrentLeader"]["LeaderId"] == 3
    assert [each["Port"] for each in refused.response["NodeEndpoints"]] == [site.nodes[3].port]
    assert_continues(queue)
    site.assign("jobs", (1, 2, 3))
    assert former.close() == 0
    written = queue.write(1)
    assert queue.drain(15) == written


@pytest.mark.parametrize("state_replicas", [(1, 2, 3), (2, 3, 1)], ids=["own state", "remote state"])
def test_a_deposed_leader_that_wakes_delivers_no_accepted_record(site, state_replicas):
    queue = half_done(site, state_replicas)
    holder, *fetchers = (queue.session() for _ in range(6))
    assert holder.await_records(limit=1).counts == {3: 2}
    site.nodes[1].freeze()
    others = site.nodes[2], site.nodes[3]
    eventually(lambda: all(1 not in it.isr for node in others for it in wire.partitions(node.bootstrap).values()), "a failover")
    assert_continues(Queue(site.nodes[wire.partitions(others[0].bootstrap)["jobs", 0].leader], "jobs"))

    waiting = [holder.send_fetch(Ack(3, 3, [RELEASE])), *(each.send_fetch(limit=1) for each in fetchers)]
    site.nodes[1].process.send_signal(signal.SIGCONT)
    responses = [receive() for receive in waiting]
    assert [each.counts for each in responses] == [{}] * 6
    assert responses[0].error or responses[0].ack_error
    site.await_whole()
    assert queue.progress() == (15, 0)


def test_no_command_deletes_the_state(site):
    queue = half_done(site)
    assert wire.delete_topic(site.bootstrap, STATE_TOPIC) == POLICY_VIOLATION
    site.alter(STATE_TOPIC, {"cleanup.policy": "delete", "retention.ms": 1, "segment.ms": 1})
    assert site.delete_records(STATE_TOPIC, -1) != set()
    site.await_expiry_rounds(leader=2)
    site.kill()
    site.start().await_whole()
    assert_continues(queue)


def test_the_state_survives_the_compaction_of_its_topic(site):
    queue, busy = half_done(site), Queue(site, "busy").create().subscribe()
    site.alter(STATE_TOPIC, QUICKLY_COMPACTED)

    def is_compacted():
        for _ in range(20):
            busy.drain(max(busy.write(1)))
        busy.disconnect()
        return all(len(site.read(STATE_TOPIC, number)) < site.offset(STATE_TOPIC, wire.LATEST) - 10 for number in site.nodes)

    eventually(is_compacted, "compaction")
    site.kill()
    site.start().await_whole()
    assert_continues(queue)
    busy.await_progress(site.offset("busy", wire.LATEST), 0)


@pytest.mark.expected_lines("cannot write dead letters")
def test_the_next_leader_copies_a_pending_dead_letter_from_the_bucket(site):
    settings = {"errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true"}
    queue = Queue(site, "jobs").create(COLD, (1, 2, 3)).subscribe(settings)
    producer = Producer({"bootstrap.servers": site.bootstrap, "compression.type": "zstd"})
    for value in (b"a", b"b", b"c"):
        producer.produce("jobs", 1000 * value, value)
    assert producer.flush(60) == 0
    site.await_cold("jobs")
    session = queue.session()
    session.take(3)
    assert session.acknowledge(Ack(0, 0), Ack(1, 1, [REJECT]), Ack(2, 2)) == 0
    site.await_line("cannot write dead letters")
    site.kill(1)
    site.await_whole()
    site.create("dlq.jobs", {"errors.deadletterqueue.group.enable": "true"}, (3, 2))
    assert queue.session().finds_nothing()
    queue.await_progress(3, 0)
    assert site.read("dlq.jobs") == {0: (b"b", 1000 * b"b")}
