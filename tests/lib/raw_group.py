"""Members of a consumer group that send raw ConsumerGroupHeartbeat requests, so that one process can run thousands."""

import messages
import wire
from checks import equal, wait_until


def prepare(connection, **topics):
    """Creates topics, given with their partition counts, and waits for the group coordinators. Returns the ids of the topics."""
    new = [{"Name": name, "NumPartitions": count, "ReplicationFactor": 1} for name, count in topics.items()]
    created = messages.call(connection, "CreateTopics", 7, {"Topics": new, "timeoutMs": 120_000})
    equal(messages.errors(created), set(), "errors of CreateTopics")
    for api, request in (("Metadata", {"Topics": [{"Name": name} for name in topics]}), ("FindCoordinator", {"Key": "any"}),
                         ("DescribeGroups", {"Groups": [*"abcdefgh"]})):
        wait_until(lambda: not messages.errors(messages.call(connection, api, 1, request)), api, 120)
    return {each["Name"]: each["TopicId"] for each in created["Topics"]}


def joining(group, member, **fields):
    return {"GroupId": group, "MemberId": member, "MemberEpoch": 0, "RebalanceTimeoutMs": 300_000, "TopicPartitions": [], **fields}


class Member:
    """Gives up partitions at once, and acknowledges each assignment with its next heartbeat. Members may share a connection."""

    def __init__(self, connection, group, member, **subscription):
        self.connection, self.request, self.partitions = connection, joining(group, member, **subscription), set()
        self.identity, self.epoch, self.receive = {"GroupId": group, "MemberId": member}, 0, None

    @property
    def must_acknowledge(self):
        return "TopicPartitions" in self.request

    def send(self):
        self.receive = messages.send(self.connection, "ConsumerGroupHeartbeat", 1, self.request)

    def finish(self):
        response = self.receive()
        equal((response["ErrorCode"], response["ErrorMessage"]), (0, None), "the error of a heartbeat")
        self.epoch = response["MemberEpoch"]
        self.request = {**self.identity, "MemberEpoch": self.epoch}
        if response["Assignment"] is not None:
            topics = self.request["TopicPartitions"] = response["Assignment"]["TopicPartitions"]
            self.partitions = {(topic["TopicId"], index) for topic in topics for index in topic["Partitions"]}
        return response

    def leave(self):
        self.request, self.partitions = {**self.identity, "MemberEpoch": -1}, set()
        beat([self])


def beat(members):
    """Sends one heartbeat for each member, all at the same time."""
    for each in members:
        each.send()
    return [each.finish() for each in members]


def owned(members):
    """Returns the number of owned partitions, and checks that none has two owners."""
    count = sum(len(each.partitions) for each in members)
    equal(len(set().union(*(each.partitions for each in members))), count, "distinct owned partitions")
    return count


def settle(members, partitions):
    """Sends heartbeats until all partitions are owned and the members have the same epoch."""
    def is_settled():
        beat(members)
        group = {"GroupIds": [members[0].identity["GroupId"]]}
        state = messages.call(members[0].connection, "ConsumerGroupDescribe", 1, group)["Groups"][0]["GroupState"]
        return state == "Stable" and owned(members) == partitions and not any(each.must_acknowledge for each in members)

    wait_until(is_settled, "the group to be stable", 120)


def connect(address, count):
    connections = []
    for number in range(1, count + 1):
        connections.append(wire.Connection(address, timeout=120))
        # Wait for the broker to accept. If its backlog overflows, TCP retries only after a second.
        if number % 40 == 0:
            messages.call(connections[-1], "ApiVersions", 0, {})
    return connections
