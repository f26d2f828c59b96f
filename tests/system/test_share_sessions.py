"""Share sessions, and the errors of invalid fetches and acknowledgements. These tests also pass with --broker kafka."""

import pytest

from operated import eventually
from share_session import (
    ACCEPT,
    CLOSING_EPOCH,
    INVALID_RECORD_STATE,
    INVALID_REQUEST,
    INVALID_SESSION_EPOCH,
    OPENING_EPOCH,
    RELEASE,
    RENEW,
    SESSION_LIMIT_REACHED,
    SESSION_NOT_FOUND,
    Ack,
)

MAX_SESSIONS = 8
SETTINGS = {"group.share.max.size": MAX_SESSIONS, "group.share.max.share.sessions": MAX_SESSIONS}
UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID = 3, 100


@pytest.fixture
def holder(queue):
    """A session that holds the offsets 0 to 4."""
    queue.create().subscribe({"share.record.lock.duration.ms": 60_000}).write(5)
    session = queue.session()
    session.take(5)
    return session


def assert_holds_all(queue, holder):
    assert holder.acknowledge(Ack(0, 4, [RELEASE])) == 0
    assert queue.session().take(5) == dict.fromkeys(range(5), 2)


def test_only_a_fetch_without_acknowledgements_opens_a_session(queue):
    session = queue.create().subscribe().session()
    assert session.fetch(Ack(0, 0)).error == INVALID_REQUEST
    assert session.acknowledge(Ack(0, 0)) == INVALID_SESSION_EPOCH
    for epoch in (1, CLOSING_EPOCH):
        assert session.fetch(ShareSessionEpoch=epoch).error == SESSION_NOT_FOUND
        assert session.acknowledge(Ack(0, 0), ShareSessionEpoch=epoch) == SESSION_NOT_FOUND


def test_a_wrong_epoch_changes_nothing(queue, holder):
    assert holder.finds_nothing()
    for epoch in (holder.epoch - 1, holder.epoch + 1, -2):
        assert holder.fetch(Ack(0, 4), ShareSessionEpoch=epoch).error == INVALID_SESSION_EPOCH
        assert holder.acknowledge(Ack(0, 4), ShareSessionEpoch=epoch) == INVALID_SESSION_EPOCH
    assert_holds_all(queue, holder)


def test_a_member_can_restart_its_session(holder):
    assert holder.finds_nothing()
    stale = holder.epoch
    assert holder.fetch(ShareSessionEpoch=OPENING_EPOCH).error == 0
    assert holder.fetch(ShareSessionEpoch=stale).error == INVALID_SESSION_EPOCH
    assert holder.acknowledge(Ack(0, 4)) == 0


def test_a_session_remembers_its_partitions_until_it_forgets_them(queue, holder):
    written = queue.write(1)
    assert holder.await_records(Topics=[]).values == written
    written = queue.write(1)
    forgotten = holder.fetch(Topics=[], ForgottenTopicsData=[{"TopicId": holder.topic_id, "Partitions": [0]}])
    assert (forgotten.error, forgotten.counts) == (0, {})
    assert holder.fetch(Topics=[]).counts == {}
    assert written.items() <= holder.await_records().values.items()


@pytest.mark.parametrize("end", ["ShareAcknowledge", "ShareFetch", "disconnect"])
def test_the_end_of_a_session_releases_its_records(queue, holder, end):
    if end == "ShareAcknowledge":
        assert holder.close(Ack(0, 2)) == 0
    elif end == "ShareFetch":
        closed = holder.fetch(Ack(0, 2), ShareSessionEpoch=CLOSING_EPOCH)
        assert (closed.error, closed.ack_error, closed.counts) == (0, 0, {})
    else:
        assert holder.acknowledge(Ack(0, 2)) == 0
        holder.disconnect()
    assert queue.session().fetch(MaxWaitMs=20_000).counts == {3: 2, 4: 2}
    assert queue.session().fetch(MemberId=holder.member, ShareSessionEpoch=2).error == SESSION_NOT_FOUND


def test_a_member_cannot_acknowledge_the_records_of_another(queue, holder):
    other = queue.session()
    assert other.finds_nothing()
    assert [other.acknowledge(Ack(0, 4, [kind])) for kind in range(5)] == [INVALID_RECORD_STATE] * 5
    fetched = other.fetch(Ack(1, 1))
    assert (fetched.error, fetched.ack_error) == (0, INVALID_RECORD_STATE)
    assert_holds_all(queue, holder)


def test_one_foreign_record_fails_all_acknowledgements_of_the_partition(queue, holder):
    queue.write(1)
    queue.session().take(1)
    assert holder.acknowledge(Ack(0, 4), Ack(5, 5)) == INVALID_RECORD_STATE
    assert_holds_all(queue, holder)


def test_an_accepted_record_cannot_be_released(queue, holder):
    assert holder.acknowledge(Ack(2, 2)) == 0
    assert holder.acknowledge(Ack(2, 2, [RELEASE])) == INVALID_RECORD_STATE
    assert queue.session().finds_nothing()


MALFORMED = {
    "reversed": [Ack(3, 1)],
    "overlapping": [Ack(0, 3), Ack(2, 4)],
    "descending": [Ack(3, 4), Ack(0, 1)],
    "no type": [Ack(0, 4, [])],
    "too few types": [Ack(0, 4, [ACCEPT] * 2)],
    "too many types": [Ack(0, 1, [ACCEPT] * 3)],
    "unknown type": [Ack(0, 4, [5])],
    "negative type": [Ack(0, 4, [-1])],
    "smallest offset": [Ack(-(2**63), 4)],
    "ends after the acquired records": [Ack(0, 5)],
    "begins after the acquired records": [Ack(7, 8)],
    "largest offset": [Ack(0, 2**63 - 1)],
}


def test_malformed_acknowledgements_change_nothing(queue, holder):
    expected = dict.fromkeys(MALFORMED, INVALID_REQUEST)
    assert {name: holder.acknowledge(*batches) for name, batches in MALFORMED.items()} == expected
    assert {name: holder.fetch(*batches, MaxWaitMs=0).ack_error for name, batches in MALFORMED.items()} == expected
    assert_holds_all(queue, holder)


def test_a_renewal_must_be_announced_and_cannot_fetch(holder):
    renewal = Ack(0, 4, [RENEW])
    assert holder.acknowledge(renewal, IsRenewAck=False) == INVALID_REQUEST
    holder.version = 1
    assert holder.acknowledge(renewal) == INVALID_REQUEST
    holder.version = 2
    assert holder.fetch(renewal).error == INVALID_REQUEST


def test_requests_need_a_group_and_a_member(holder):
    for fields in ({"GroupId": None}, {"MemberId": ""}, {"MemberId": "m" * 37}):
        assert holder.fetch(**fields).error == INVALID_REQUEST, fields
        assert holder.acknowledge(Ack(0, 4), **fields) == INVALID_REQUEST, fields


def test_unknown_topics_and_partitions_get_errors(queue):
    one, other = queue.create().subscribe().session(), queue.session()
    one.topic_id, other.partition = b"no such topic id", 7
    for session, code in ((one, UNKNOWN_TOPIC_ID), (other, UNKNOWN_TOPIC_OR_PARTITION)):
        assert (session.fetch().error, session.acknowledge(Ack(0, 0))) == (code, code)


def test_a_full_broker_admits_a_session_when_another_ends(queue):
    queue.create().subscribe()
    *admitted, first, second = (queue.session() for _ in range(MAX_SESSIONS + 2))
    for session in admitted:
        eventually(session.finds_nothing, "a session")
    for session, end in ((first, admitted[0].close), (second, admitted[1].disconnect)):
        assert session.fetch().error == SESSION_LIMIT_REACHED
        end()
        eventually(session.finds_nothing, "the free session")
