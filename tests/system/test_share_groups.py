"""The members, offsets and settings of share groups. These tests also pass with --broker kafka."""

import pytest

import messages
import raw_group
import wire
from operated import eventually
from share_session import INVALID_REQUEST, RELEASE, Ack

SETTINGS = {"group.share.max.size": 3}
UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_MEMBER_ID, INVALID_CONFIG = 3, 25, 40
NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, GROUP_MAX_SIZE_REACHED, FENCED_MEMBER_EPOCH = 68, 69, 81, 110


def test_members_share_a_partition_up_to_the_size_limit(queue):
    group = queue.create().group
    assert group.describe()["ErrorCode"] == GROUP_ID_NOT_FOUND
    for member in "abc":
        group.join(member, queue.name)
    described = group.describe()
    assigned = {it["MemberId"]: it["Assignment"]["TopicPartitions"][0]["Partitions"] for it in described["Members"]}
    assert (described["GroupState"], assigned) == ("Stable", {"a": [0], "b": [0], "c": [0]})
    assert group.heartbeat("d", 0, [queue.name])["ErrorCode"] == GROUP_MAX_SIZE_REACHED
    group.leave("a")
    group.join("d", queue.name)
    for member in "bcd":
        group.leave(member)
    listed = group.ask("ListGroups", 5, {"TypesFilter": ["share"]})["Groups"]
    assert {"GroupId": group.name, "ProtocolType": "share", "GroupState": "Empty", "GroupType": "share"} in listed


def test_invalid_heartbeats_get_errors(queue):
    group = queue.create().group
    stale = epoch = group.join("a", queue.name)
    for member in "bc":
        newest = group.join(member, queue.name)
        while epoch < newest:
            epoch = group.heartbeat("a", epoch)["MemberEpoch"]
    group.leave("c")
    expected = {
        ("a", stale): FENCED_MEMBER_EPOCH,
        ("a", epoch + 1): FENCED_MEMBER_EPOCH,
        ("unknown", epoch): UNKNOWN_MEMBER_ID,
        ("", epoch): INVALID_REQUEST,
        ("a", -2): INVALID_REQUEST,
        ("without topics", 0): INVALID_REQUEST,
        ("a", epoch): 0,
    }
    assert {beat: group.heartbeat(*beat)["ErrorCode"] for beat in expected} == expected


def test_a_consumer_cannot_join_a_share_group(queue):
    request = raw_group.joining(queue.name, "consumer", SubscribedTopicNames=[queue.name])
    assert messages.errors(queue.create().subscribe().group.ask("ConsumerGroupHeartbeat", 1, request)) == {GROUP_ID_NOT_FOUND}


def test_a_group_with_members_keeps_its_offsets(queue):
    queue.create().subscribe().group.join("member", queue.name)
    group = queue.group
    assert [group.reset(queue.name, 0), group.delete_offsets(queue.name), group.delete()] == [{NON_EMPTY_GROUP}] * 3


def test_offsets_of_unknown_groups_and_partitions_get_errors(queue):
    group = queue.create().group
    assert [group.delete_offsets(queue.name), group.delete()] == [{GROUP_ID_NOT_FOUND}] * 2
    queue.subscribe()
    errors = [group.reset("unknown", 0), group.reset(queue.name, 0, partition=7), group.delete_offsets("unknown")]
    assert errors == [{UNKNOWN_TOPIC_OR_PARTITION}] * 3


def test_a_reset_creates_the_group(queue):
    queue.create().write(10)
    assert queue.group.reset(queue.name, 4) == set()
    queue.await_progress(4, 6)
    assert list(queue.drain(9)) == list(range(4, 10))


def work_on(queue):
    """Accepts the offsets 0 to 5, releases 6 to 9, and stops as a client does."""
    queue.create().subscribe().write(10)
    session = queue.session()
    session.take(10)
    assert session.close(Ack(0, 5), Ack(6, 9, [RELEASE])) == 0
    session.disconnect()


@pytest.mark.parametrize("start", [2, 8])
def test_a_reset_moves_the_start_and_clears_the_delivery_counts(queue, start):
    work_on(queue)
    assert queue.group.reset(queue.name, start) == set()
    assert queue.progress() == (start, 10 - start)
    assert queue.session().take(1) == dict.fromkeys(range(start, 10), 1)


def test_an_acknowledgement_from_before_a_reset_does_not_undo_it(queue):
    written = queue.create().subscribe().write(10)
    session = queue.session()
    session.take(10)
    assert queue.group.reset(queue.name, 0) == set()
    assert session.acknowledge(Ack(0, 9)) != 0
    assert queue.drain(9) == written


@pytest.mark.parametrize("deleted", ["offsets", "group"])
def test_a_group_starts_again_after_a_deletion(queue, deleted):
    work_on(queue)
    assert (queue.group.delete() if deleted == "group" else queue.group.delete_offsets(queue.name)) == set()
    assert queue.progress() is None
    assert queue.subscribe().session().take(1) == dict.fromkeys(range(10), 1)


def test_a_recreated_topic_has_no_state(queue):
    work_on(queue)
    assert wire.delete_topic(queue.brokers.bootstrap, queue.name) == 0
    eventually(lambda: queue.progress() is None, "the offsets to disappear")
    written = queue.create().subscribe().write(3)
    assert queue.drain(2) == written


def test_invalid_settings_are_rejected(queue):
    invalid = [
        ("share.auto.offset.reset", "none"),
        ("share.auto.offset.reset", "by_duration:1h"),
        ("share.isolation.level", "serializable"),
        ("share.record.lock.duration.ms", 60_001),
        ("share.delivery.count.limit", 11),
        ("share.partition.max.record.locks", 4001),
        ("errors.deadletterqueue.topic.name", "__consumer_offsets"),
    ]
    assert [each for each in invalid if queue.group.try_configure(dict([each])) != {INVALID_CONFIG}] == []
