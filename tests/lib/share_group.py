"""Raw requests to the coordinator of a share group."""

from collections.abc import Mapping
from typing import Any, NamedTuple, Protocol

import messages
import wire
from checks import equal, require
from operated import LIMIT_S, Settings, eventually

GROUP_RESOURCE = 32
COORDINATOR_ERRORS = {14, 15, 16}


class Brokers(Protocol):
    @property
    def bootstrap(self) -> str: ...


class Progress(NamedTuple):
    start_offset: int
    lag: int


def call(address: str, api: str, version: int, request: Mapping[str, object]) -> Any:
    with wire.Connection(address, timeout=LIMIT_S) as connection:
        return messages.call(connection, api, version, request)


class ShareGroup:
    """A method that returns a set returns the error codes of its response."""

    def __init__(self, brokers: Brokers, name: str) -> None:
        self.brokers, self.name = brokers, name

    def ask(self, api: str, version: int, request: Mapping[str, object]) -> Any:
        """Retries until a coordinator responds."""

        def attempt() -> Any:
            found = call(self.brokers.bootstrap, "FindCoordinator", 3, {"Key": self.name})
            require(not found["ErrorCode"], str(found))
            response = call(f"{found['Host']}:{found['Port']}", api, version, request)
            require(not messages.errors(response) & COORDINATOR_ERRORS, str(response))
            return response

        return eventually(attempt, f"{api} of {self.name}")

    def try_configure(self, settings: Settings) -> set[int]:
        configs = [{"Name": name, "Value": str(value)} for name, value in settings.items()]
        request = {"Resources": [{"ResourceType": GROUP_RESOURCE, "ResourceName": self.name, "Configs": configs}]}
        return set(messages.errors(call(self.brokers.bootstrap, "IncrementalAlterConfigs", 1, request)))

    def configure(self, settings: Settings) -> None:
        """Changes the group's settings, and waits until all brokers have them."""
        equal(self.try_configure(settings), set(), f"the errors of {settings}")
        resource = {"ResourceType": GROUP_RESOURCE, "ResourceName": self.name, "ConfigurationKeys": list(settings)}

        def has_them(address: str) -> bool:
            [result] = call(address, "DescribeConfigs", 4, {"Resources": [resource]})["Results"]
            return {it["Name"]: it["Value"] for it in result["Configs"]} == {name: str(it) for name, it in settings.items()}

        eventually(lambda: all(map(has_them, self.brokers.bootstrap.split(","))), f"the settings of {self.name}")

    def heartbeat(self, member: str, epoch: int, topics: list[str] | None = None) -> Any:
        request = {"GroupId": self.name, "MemberId": member, "MemberEpoch": epoch, "SubscribedTopicNames": topics}
        return self.ask("ShareGroupHeartbeat", 1, request)

    def join(self, member: str, topic: str) -> int:
        """Sends heartbeats until the member has a partition. Returns its epoch."""
        epoch = 0

        def is_assigned() -> bool:
            nonlocal epoch
            response = self.heartbeat(member, epoch, [topic])
            require(not response["ErrorCode"], str(response))
            epoch = response["MemberEpoch"]
            return bool(response["Assignment"] and response["Assignment"]["TopicPartitions"])

        eventually(is_assigned, f"an assignment for {member}")
        return epoch

    def leave(self, member: str) -> None:
        equal(self.heartbeat(member, -1)["ErrorCode"], 0, "the error of the last heartbeat")

    def describe(self) -> Any:
        return self.ask("ShareGroupDescribe", 1, {"GroupIds": [self.name]})["Groups"][0]

    def progress(self) -> dict[tuple[str, int], Progress]:
        response = self.ask("DescribeShareGroupOffsets", 1, {"Groups": [{"GroupId": self.name, "Topics": None}]})
        require(not messages.errors(response), str(response))
        return {
            (topic["TopicName"], each["PartitionIndex"]): Progress(each["StartOffset"], each["Lag"])
            for topic in response["Groups"][0]["Topics"]
            for each in topic["Partitions"]
        }

    def reset(self, topic: str, start_offset: int, partition: int = 0) -> set[int]:
        topics = [{"TopicName": topic, "Partitions": [{"PartitionIndex": partition, "StartOffset": start_offset}]}]
        return set(messages.errors(self.ask("AlterShareGroupOffsets", 0, {"GroupId": self.name, "Topics": topics})))

    def delete_offsets(self, topic: str) -> set[int]:
        request = {"GroupId": self.name, "Topics": [{"TopicName": topic}]}
        return set(messages.errors(self.ask("DeleteShareGroupOffsets", 0, request)))

    def delete(self) -> set[int]:
        return set(messages.errors(self.ask("DeleteGroups", 2, {"GroupsNames": [self.name]})))
