"""A scripted conversation about groups, for stories/compare_admin.py. Each function yields the name and the response of its steps."""

import struct

import wire
from checks import wait_until
from raw_group import joining


def subscription(*topics):
    """Version 1 of the classic consumer protocol, without owned partitions."""
    return struct.pack(">hi", 1, len(topics)) + b"".join(map(wire.string, topics)) + struct.pack(">ii", -1, 0)


class Group:
    """Builds and sends the requests of one group that reads the topic `events`."""

    def __init__(self, ask, ids, name):
        self.ask, self.topic_id, self.name = ask, ids["events"], name

    def join(self, member, version=1, **fields):
        # The two assignors `uniform` may choose different partitions, but `range` has only one result.
        return self.ask("ConsumerGroupHeartbeat", version, {**joining(self.name, member, SubscribedTopicNames=["events"], ServerAssignor="range"), **fields})

    def beat(self, member, epoch, owned=None, **fields):
        owned = None if owned is None else [{"TopicId": self.topic_id, "Partitions": owned}]
        return self.ask("ConsumerGroupHeartbeat", 1, {"GroupId": self.name, "MemberId": member, "MemberEpoch": epoch, "TopicPartitions": owned, **fields})

    def describe(self, version=1):
        return self.ask("ConsumerGroupDescribe", version, {"GroupIds": [self.name], "IncludeAuthorizedOperations": True})

    def commit(self, member, epoch, partition=0, version=9, metadata=""):
        topics = [{"Name": "events", "Partitions": [{"PartitionIndex": partition, "CommittedOffset": 7, "CommittedMetadata": metadata}]}]
        return self.ask("OffsetCommit", version, {"GroupId": self.name, "MemberId": member, "GenerationIdOrMemberEpoch": epoch, "Topics": topics})

    def fetch(self, member=None, epoch=-1):
        return self.ask("OffsetFetch", 9, {"Groups": [{"GroupId": self.name, "MemberId": member, "MemberEpoch": epoch, "Topics": None}]})

    def classic(self, api, version, member, **fields):
        return self.ask(api, version, {"GroupId": self.name, "MemberId": member, **fields})

    def classic_join(self, member="", kind="consumer", protocol="range", version=3, **fields):
        return self.classic("JoinGroup", version, member, SessionTimeoutMs=60_000, RebalanceTimeoutMs=60_000, ProtocolType=kind,
                            Protocols=[{"Name": protocol, "Metadata": subscription("events")}], **fields)

    def administer(self, when):
        yield f"{when}: describe", self.describe()
        for version in (5, 6):
            yield f"{when}: DescribeGroups {version}", self.ask("DescribeGroups", version, {"Groups": [self.name]})
        for filters in ({}, {"TypesFilter": ["Consumer"]}, {"TypesFilter": ["classic"]}, {"StatesFilter": ["reconciling", "Empty"]}):
            response = self.ask("ListGroups", 5, filters)
            yield f"{when}: list {filters}", {**response, "Groups": [each for each in response["Groups"] if each["GroupId"] == self.name]}
        yield f"{when}: offsets", self.fetch()
        yield f"{when}: OffsetDelete", self.ask("OffsetDelete", 0, {"GroupId": self.name, "Topics": [{"Name": "events", "Partitions": [{"PartitionIndex": 3}]}]})
        yield f"{when}: commit of an administrator", self.commit("", -1)
        yield f"{when}: DeleteGroups", self.ask("DeleteGroups", 2, {"GroupsNames": [self.name]})


def invalid(group):
    for fields in ({"GroupId": ""}, {"GroupId": " "}, {"MemberId": ""}, {"InstanceId": ""}, {"RackId": ""}, {"MemberEpoch": -2}, {"MemberEpoch": -3},
                   {"MemberEpoch": 1}, {"MemberEpoch": -1}, {"RebalanceTimeoutMs": -1}, {"TopicPartitions": None}, {"SubscribedTopicNames": None},
                   {"TopicPartitions": [{"Partitions": [0]}]}, {"ServerAssignor": "sticky"},
                   *({"SubscribedTopicRegex": each} for each in ("[", "a**", "(?=a)", r"(a)\1", "a{1001}", "a)|(b", r"\y", "(?x)a"))):
        yield f"join with {fields}", group.join("a", **fields)
    yield "describe", group.describe()
    yield "describe without an id", group.ask("ConsumerGroupDescribe", 1, {"GroupIds": [""]})
    for version in (8, 9):
        yield f"commit {version}", group.commit("a", 1, version=version)
    yield "version 0 without a member id", group.join("", version=0)


def reconciliation(group):
    yield "a joins", group.join("a", RackId="r")
    yield "a acknowledges", group.beat("a", 2, [0, 1, 2, 3])
    yield "b joins", group.join("b")
    yield "a must revoke", group.beat("a", 2)
    yield "a still owns", group.beat("a", 2, [0, 1, 2])
    yield "b waits", group.beat("b", 3)
    yield "a commits what it revokes", group.commit("a", 2, 3)
    yield from group.administer("reconciling")
    yield "a has revoked", group.beat("a", 2, [0, 1])
    yield "b gets its partitions", group.beat("b", 3)
    yield "a repeats its request", group.beat("a", 2, [0, 1])
    for epoch, owned in ((2, None), (2, [2]), (1, [0]), (4, [0, 1])):
        yield f"a has epoch {epoch} and owns {owned}", group.beat("a", epoch, owned)
    for member, epoch, partition in (("a", 3, 0), ("a", 2, 0), ("a", 2, 3), ("a", 1, 0), ("a", 4, 0), ("a", 3, 3), ("b", 2, 3), ("c", 3, 0)):
        yield f"{member} commits {partition} with epoch {epoch}", group.commit(member, epoch, partition)
        yield f"{member} fetches with epoch {epoch} after {partition}", group.fetch(member, epoch)
    yield "a commits with version 8", group.commit("a", 3, version=8)
    yield "a commits too much metadata", group.commit("a", 3, metadata="m" * 5000)
    yield "a rejoins", group.join("a")
    yield "a sends all fields", group.join("a", MemberEpoch=3)
    yield "an unknown member", group.beat("c", 3)
    yield "an unknown member leaves", group.beat("c", -1)
    yield "Heartbeat", group.classic("Heartbeat", 4, "a", GenerationId=3)
    yield "SyncGroup", group.classic("SyncGroup", 4, "a", GenerationId=3)
    yield "describe with version 0", group.describe(0)
    yield "b leaves", group.beat("b", -1)
    yield "describe after the leave", group.describe()
    yield "a gets all", group.beat("a", 3)
    yield "a unsubscribes", group.beat("a", 4, SubscribedTopicNames=[])
    yield "a owns nothing", group.beat("a", 4, [])
    yield "an administrator removes a", group.classic("LeaveGroup", 5, "", Members=[{"MemberId": "a"}, {"MemberId": "c"}])
    yield from group.administer("empty")
    yield "describe after the deletion", group.describe()


def transactions(group):
    group.join("a")
    group.join("b")
    group.beat("a", 2, [0, 1])
    group.ask("FindCoordinator", 1, {"Key": "t", "KeyType": 1})
    request = {"TransactionalId": "t", "TransactionTimeoutMs": 60_000}
    producer = wait_until(lambda: (response := group.ask("InitProducerId", 4, request))["ErrorCode"] == 0 and response, "a producer id")
    producer = {"TransactionalId": "t", "ProducerId": producer["ProducerId"], "ProducerEpoch": producer["ProducerEpoch"], "GroupId": group.name}
    wait_until(lambda: group.ask("AddOffsetsToTxn", 3, producer)["ErrorCode"] == 0, "the transaction")
    for member, epoch, partition in (("a", 3, 0), ("a", 2, 0), ("a", 2, 3), ("a", 4, 0), ("c", 3, 0), ("", -1, 0)):
        topics = [{"Name": "events", "Partitions": [{"PartitionIndex": partition, "CommittedOffset": 7}]}]
        yield f"{member} commits {partition} with epoch {epoch}", group.ask(
            "TxnOffsetCommit", 3, {**producer, "MemberId": member, "GenerationIdOrMemberEpoch": epoch, "Topics": topics})


def static_members(group):
    instance = {"InstanceId": "i"}
    yield "a joins", group.join("a", **instance)
    yield "b is early", group.join("b", **instance)
    yield "a goes away", group.beat("a", -2, **instance)
    yield "describe", group.describe()
    yield "a continues", group.beat("a", 2, **instance)
    yield "b takes over", group.join("b", **instance)
    yield "a is fenced", group.beat("a", 2, **instance)
    yield "an unknown instance", group.beat("b", 2, InstanceId="j")
    yield "b rejoins", group.join("b", **instance)
    yield "c joins", group.join("c")
    yield "d joins", group.join("d")
    yield "the group is full", group.join("e")
    yield "an administrator removes the instance", group.classic("LeaveGroup", 5, "", Members=[{"GroupInstanceId": "i"}])


def expressions(group):
    for number, expression in enumerate(("ev.*", r"\Qevents\E|oth[a-z]{2}", "(?i)EVENTS", r"\pL{5}", "event|other", "[[:alpha:]&]+", "e{|other")):
        member = Group(group.ask, {"events": None}, f"{group.name}-{number}")

        def matched():
            return member.join("a", SubscribedTopicNames=None, SubscribedTopicRegex=expression)["Assignment"]["TopicPartitions"]

        # Kafka matches an expression in the background, so its first assignment is empty and its epochs are higher.
        yield expression, {"TopicPartitions": wait_until(matched, f"the matches of {expression}")}


def migration(group):
    old = group.classic_join()["MemberId"]
    everything = struct.pack(">hi", 1, 1) + wire.string("events") + struct.pack(">6i", 4, 0, 1, 2, 3, -1)
    yield "the classic member syncs", group.classic("SyncGroup", 3, old, GenerationId=1, Assignments=[{"MemberId": old, "Assignment": everything}])
    yield "describe as a consumer group", group.describe()
    yield "a heartbeat that is no join", group.beat("~new", 1)
    # This member id sorts after any generated one.
    yield "upgrade", group.join("~new")
    yield "describe after the upgrade", group.describe()
    for generation in (1, 2):
        yield f"Heartbeat with generation {generation}", group.classic("Heartbeat", 4, old, GenerationId=generation)
        yield f"commit with generation {generation}", group.commit(old, generation, version=8)
    yield "SyncGroup before the rejoin", group.classic("SyncGroup", 3, old, GenerationId=1)
    yield "rejoin", group.classic_join(old, version=9)
    yield "SyncGroup with the wrong protocol", group.classic("SyncGroup", 5, old, GenerationId=2, ProtocolType="consumer", ProtocolName="other")
    yield "SyncGroup", group.classic("SyncGroup", 5, old, GenerationId=2, ProtocolType="consumer", ProtocolName="range")
    yield "Heartbeat", group.classic("Heartbeat", 4, old, GenerationId=2)
    yield "the new member gets its partitions", group.beat("~new", 2)
    yield "a member of another type", group.classic_join(kind="connect")
    yield "a member with another protocol", group.classic_join(protocol="other")
    yield "a member without an id", group.classic_join(version=5)
    yield "downgrade", group.beat("~new", -1)
    yield from group.administer("downgraded")
    yield "Heartbeat after the downgrade", group.classic("Heartbeat", 4, old, GenerationId=2)
    yield "the classic member leaves", group.classic("LeaveGroup", 1, old)
    yield "the empty classic group is replaced", group.join("~new")
    yield "its offsets remain", group.fetch()
    group.beat("~new", -1)
    yield "the empty consumer group is replaced", group.classic_join(kind="connect")
    yield "a group of another type is not converted", group.join("~new")


def group_steps(ask, ids):
    for script in (invalid, reconciliation, transactions, static_members, expressions, migration):
        for name, response in script(Group(ask, ids, script.__name__)):
            yield f"{script.__name__}: {name}", response
