"""A scripted conversation with the admin APIs, for stories/compare_admin.py. Each function yields the name and the response of its steps."""

import access_table
from checks import wait_until
from raw_group import joining

TOPIC, BROKER, LOGGER, CLIENT_METRICS, GROUP = 2, 4, 8, 16, 32
SET, DELETE, APPEND, SUBTRACT = range(4)


def describe(ask, kind, name, *keys):
    return ask("DescribeConfigs", 4, {"IncludeSynonyms": True, "Resources": [{"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": [*keys] or None}]})


def alter(ask, kind, name, *changes, **more):
    configs = [{"Name": key, "Value": value, "ConfigOperation": operation} for operation, key, value in changes]
    return ask("IncrementalAlterConfigs", 1, {"Resources": [{"ResourceType": kind, "ResourceName": name, "Configs": configs}], **more})


def changed(ask, kind, name, key, value):
    """Kafka responds to a change before its broker has applied it."""
    return wait_until(lambda: (response := describe(ask, kind, name, key))["Results"][0]["Configs"][0]["Value"] == value and response, f"{key}={value}")


def configs(ask):
    session, heartbeat = "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms"
    cases = {
        (GROUP, "tuned"): [(SET, session, "1"), (SET, session, "700000"), (SET, session, "x"), (SET, session, None), (SET, "none", "1"), (APPEND, session, "1"),
                           (SET, heartbeat, "4999"), (SET, "consumer.assignment.interval.ms", "15001"), (DELETE, session, None), (SET, heartbeat, "6000"),
                           (SET, "consumer.assignor.offload.enable", "maybe"), (SET, "consumer.assignor.offload.enable", "false")],
        (CLIENT_METRICS, "all"): [(SET, "interval.ms", "99"), (SET, "interval.ms", "x"), (SET, "none", "1"), (SET, "match", "none=a"), (SET, "match", "client_id"),
                                  (SET, "match", "client_id=["), (SET, "match", "client_id=a.*"), (APPEND, "metrics", "a,b"), (SUBTRACT, "metrics", "a"),
                                  (SET, "interval.ms", "60000")],
        (TOPIC, "other"): [(SET, "retention.ms", "x"), (SET, "none", "1"), (APPEND, "retention.ms", "1"), (SET, "min.insync.replicas", "0"), (SET, "retention.ms", "60000")],
        (BROKER, "1"): [(SET, "node.id", "2"), (SET, "log.retention.ms", "x"), (SET, "log.retention.ms", "86400001")],
        (BROKER, ""): [(SET, "listeners", "A://:1"), (SET, "group.consumer.assignment.interval.ms", "20000"), (SET, "message.max.bytes", "2000000")]}
    for (kind, name), changes in cases.items():
        for change in changes:
            yield f"{kind} {name!r}: {change}", alter(ask, kind, name, change)
        _, key, value = changes[-1]
        yield f"{kind} {name!r}: a key twice", alter(ask, kind, name, changes[-1], changes[-1])
        yield f"{kind} {name!r}: validate only", alter(ask, kind, name, (DELETE, key, None), ValidateOnly=True)
        yield f"{kind} {name!r}: describe {key}", changed(ask, kind, name, key, value)
    yield "the group's heartbeat interval applies", ask("ConsumerGroupHeartbeat", 1, joining("tuned", "a", SubscribedTopicNames=["last"]))
    yield "a group's defaults", describe(ask, GROUP, "unknown", session, heartbeat, "consumer.assignment.interval.ms")
    for name in ("all", "unknown"):
        yield f"subscription {name}", describe(ask, CLIENT_METRICS, name)
    for kind, name in ((GROUP, ""), (CLIENT_METRICS, ""), (TOPIC, "none"), (TOPIC, "a b"), (BROKER, "2"), (BROKER, "x"), (LOGGER, "2"), (LOGGER, "")):
        yield f"describe {kind} {name!r}", describe(ask, kind, name)
        yield f"alter {kind} {name!r}", alter(ask, kind, name, (DELETE, "retention.ms", None))
    for change in ((SET, "none", "INFO"), (SET, "root", "LOUD"), (DELETE, "root", None), (APPEND, "root", "INFO"), (SET, "root", "WARN")):
        yield f"logger: {change}", alter(ask, LOGGER, "1", change)
    yield "the root logger", describe(ask, LOGGER, "1", "root")
    for kind, name, key, value in ((LOGGER, "1", "root", "WARN"), (GROUP, "replaced", session, "50000"), (CLIENT_METRICS, "replaced", "metrics", "*")):
        yield f"AlterConfigs {kind}", ask("AlterConfigs", 2, {"Resources": [{"ResourceType": kind, "ResourceName": name, "Configs": [{"Name": key, "Value": value}]}]})
    changed(ask, CLIENT_METRICS, "replaced", "metrics", "*")
    for version, kinds in ((0, []), (1, []), (1, [GROUP]), (1, [TOPIC, LOGGER]), (1, [7])):
        yield f"ListConfigResources {version} {kinds}", ask("ListConfigResources", version, {"ResourceTypes": kinds})


def features(ask):
    updates = [("group.version", 2, 1), ("group.version", 0, 1), ("group.version", -1, 2), ("group.version", 1, 1), ("group.version", 0, 2),
               ("group.version", 1, 0), ("group.version", 1, 9), ("none", 1, 1), ("none", 0, 2), ("", 1, 1), ("transaction.version", 1, 3)]
    for version in (1, 2):
        for name, level, kind in updates:
            request = {"FeatureUpdates": [{"Feature": name, "MaxVersionLevel": level, "UpgradeType": kind}], "ValidateOnly": True}
            yield f"{version}: {name!r} to {level} with type {kind}", ask("UpdateFeatures", version, request)
        yield f"{version}: nothing", ask("UpdateFeatures", version, {})


def versions(ask):
    cluster = ask("DescribeCluster", 0, {})["ClusterId"]
    for name, cluster_id, node in (("right", cluster, 1), ("unknown", None, -1), ("other node", cluster, 2), ("other cluster", "A" * 22, 1),
                                   ("no node", cluster, -1), ("no cluster", None, 1)):
        response = ask("ApiVersions", 5, {"ClientSoftwareName": "tests", "ClientSoftwareVersion": "1", "ClusterId": cluster_id, "NodeId": node})
        yield name, {"ErrorCode": response["ErrorCode"], "HasApis": bool(response["ApiKeys"])}
    for endpoint in (1, 2, 3):
        yield f"DescribeCluster of endpoint type {endpoint}", ask("DescribeCluster", 2, {"EndpointType": endpoint})


def pages(ask):
    topics = [{"Name": name} for name in ("other", "events", "last", "none")]
    for limit, cursor in ((2000, None), (3, None), (4, None), (0, None), (2, ("events", 3)), (9, ("events", 9)), (1, ("last", 0)), (1, ("absent", 0)), (1, ("events", -1))):
        request = {"Topics": topics, "ResponsePartitionLimit": limit, "Cursor": cursor and {"TopicName": cursor[0], "PartitionIndex": cursor[1]}}
        yield f"limit {limit} from {cursor}", ask("DescribeTopicPartitions", 0, request)


def topics(ask):
    good = {"Name": "new", "NumPartitions": 1, "ReplicationFactor": 1}
    for change in ({"Name": "events"}, {"Name": "a b"}, {"Name": ".."}, {"NumPartitions": 0}, {"ReplicationFactor": 0}, {"ReplicationFactor": 2},
                   {"Configs": [{"Name": "none", "Value": "1"}]}, {"Configs": [{"Name": "retention.ms", "Value": None}]}, {"Assignments": [{"BrokerIds": [1]}]},
                   {"NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [{"BrokerIds": [7]}]}, {}):
        yield f"CreateTopics {change}", ask("CreateTopics", 4, {"Topics": [{**good, **change}], "timeoutMs": 30_000})
    for name, count in (("new", 1), ("none", 2), ("new", 2)):
        yield f"CreatePartitions {name} {count}", ask("CreatePartitions", 3, {"Topics": [{"Name": name, "Count": count, "Assignments": None}], "TimeoutMs": 30_000})
    for name, partition, replicas in (("new", 0, [1]), ("new", 0, []), ("new", 0, [7]), ("new", 0, [1, 1]), ("new", 0, None), ("new", 9, [1]), ("none", 0, [1])):
        request = {"Topics": [{"Name": name, "Partitions": [{"PartitionIndex": partition, "Replicas": replicas}]}]}
        yield f"reassign {name}-{partition} to {replicas}", ask("AlterPartitionReassignments", 1, request)
    yield "ListPartitionReassignments", ask("ListPartitionReassignments", 0, {"Topics": None})
    for name in ("new", "none"):
        yield f"ElectLeaders {name}", ask("ElectLeaders", 2, {"TopicPartitions": [{"Topic": name, "Partitions": [0]}]})
        yield f"DeleteTopics {name}", ask("DeleteTopics", 6, {"Topics": [{"Name": name}], "TimeoutMs": 30_000})


def logs(ask):
    for _ in range(3):
        wait_until(lambda: "'ErrorCode': 0" in repr(ask("Produce", 9, access_table.produce("last"))), "an append")
    for offset in (9, -2, 1):
        yield f"DeleteRecords {offset}", ask("DeleteRecords", 2, {"Topics": [{"Name": "last", "Partitions": [{"Offset": offset}]}], "TimeoutMs": 30_000})
    for version, timestamp in ((11, -1), (11, -2), (11, -4), (11, -5), (11, -6), (10, -6), (11, -7), (11, 0)):
        request = {"ReplicaId": -1, "Topics": [{"Name": "last", "Partitions": [{"Timestamp": timestamp}]}]}
        yield f"ListOffsets {version} {timestamp}", ask("ListOffsets", version, request)
    request = {"Topics": [{"Topic": "last", "Partitions": [0, 9]}, {"Topic": "none", "Partitions": [0]}]}
    for version in (4, 5):
        yield f"DescribeLogDirs {version}", ask("DescribeLogDirs", version, request)
    yield "cordon", alter(ask, BROKER, "1", (SET, "cordoned.log.dirs", "*"))
    wait_until(lambda: all(each["IsCordoned"] for each in ask("DescribeLogDirs", 5, request)["Results"]), "the cordon")
    yield "DescribeLogDirs of a cordoned broker", ask("DescribeLogDirs", 5, request)
    alter(ask, BROKER, "1", (DELETE, "cordoned.log.dirs", None))
    wait_until(lambda: not any(each["IsCordoned"] for each in ask("DescribeLogDirs", 5, {})["Results"]), "the end of the cordon")


def quorum(ask):
    good = {"ClusterId": None, "TimeoutMs": 30_000, "VoterId": 9, "VoterDirectoryId": b"d" * 16, "Listeners": [{"Name": "CONTROLLER", "Host": "127.0.0.1", "Port": 1}]}
    for change in ({}, {"VoterId": 1}, {"ClusterId": "A" * 22}, {"VoterId": -1}, {"VoterDirectoryId": bytes(16)}, {"Listeners": []}):
        yield f"AddRaftVoter {change}", ask("AddRaftVoter", 0, {**good, **change})
    for node in (1, 9, -1):
        yield f"UnregisterController {node}", ask("UnregisterController", 0, {"ControllerId": node})


def token_steps(ask):
    for verb, versions in (("Create", (1, 2, 3)), ("Renew", (1, 2)), ("Expire", (1, 2)), ("Describe", (1, 2, 3))):
        for version in versions:
            yield f"{verb} {version}", ask(f"{verb}DelegationToken", version, {})
    for request in ({"OwnerPrincipalType": "User", "OwnerPrincipalName": "carol"}, {"OwnerPrincipalType": "User", "OwnerPrincipalName": "denied"},
                    {"Renewers": [{"PrincipalType": "Group", "PrincipalName": "all"}]}):
        yield f"Create {request}", ask("CreateDelegationToken", 3, request)


def log_dirs(ask):
    def places():
        results = ask("DescribeLogDirs", 5, {"Topics": [{"Topic": "other", "Partitions": [0]}]})["Results"]
        return {each["LogDir"]: [partition["IsFutureKey"] for topic in each["Topics"] for partition in topic["Partitions"]] for each in results}

    def move(path, topic="other", partitions=(0,), version=2):
        return ask("AlterReplicaLogDirs", version, {"Dirs": [{"Path": path, "Topics": [{"Name": topic, "Partitions": [*partitions]}]}]})

    other, home = sorted(places(), key=places().get)
    for name, arguments in (("an unknown directory", ("/none",)), ("a relative path", ("logs",)), ("an unknown topic", (other, "none")),
                            ("a long name", (other, "x" * 249)), ("an unknown partition", (other, "other", [9])), ("nothing", (other, "other", [])),
                            ("the same directory", (home, "other", [0, 0], 1)), ("another directory", (other,))):
        yield f"move to {name}", move(*arguments)
    wait_until(lambda: places() == {home: [], other: [False]}, "the move", 60)
    for name, value in (("an unknown directory", "/none"), ("a mixture", f"*,{home}"), ("a directory", home)):
        yield f"cordon {name}", alter(ask, BROKER, "1", (SET, "cordoned.log.dirs", value))
    wait_until(lambda: any(each["IsCordoned"] for each in ask("DescribeLogDirs", 5, {})["Results"]), "the cordon")
    yield "move to a cordoned directory", move(home)
    alter(ask, BROKER, "1", (DELETE, "cordoned.log.dirs", None))


def admin_steps(ask):
    for script in (versions, features, pages, topics, configs, quorum, log_dirs, logs):
        for name, response in script(ask):
            yield f"{script.__name__}: {name}", response
