"""Sends the same security requests to Apache Kafka and to Strandline, and compares the responses field by field.

Run it by hand after a change to ACLs, SASL or quotas. It fails if a difference is not in `KNOWN`, or if an entry of `KNOWN` no longer applies.
"""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import access  # noqa: E402
import access_table  # noqa: E402
import messages  # noqa: E402
import wire  # noqa: E402
from broker import free_ports  # noqa: E402
from checks import wait_until  # noqa: E402
from comparison import ask, compare  # noqa: E402
from kafka_peer import Kafka  # noqa: E402
from quota_steps import quota_steps  # noqa: E402
from strandline import Strandline  # noqa: E402
from tool_steps import tool_steps  # noqa: E402

# Patterns of `step: field: values`, with the reason for the difference.
KNOWN = {
    r"^allowed ApiVersions .*: \.ApiKeys\.(ApiKey|MinVersion|MaxVersion):": "the list of APIs",
    r"^allowed ApiVersions .*: \.((Supported|Finalized)Features\.(Name|M..Version(Level)?)|FinalizedFeaturesEpoch):": "the list of features",
    r"^allowed CreateTopics .*: \.Topics\.Configs\[strandline\.[\w.]+\]\.\w+: .*Kafka None$": "Strandline's own settings",
    r"^allowed CreateTopics .*: \.Topics\.Configs\[(remote\.storage\.enable|local\.retention\.ms)\]\.Value:": "topics are tiered by default",
    r"^allowed CreateTopics .*: \.Topics\.Configs\[min\.insync\.replicas\]\.ConfigSource: Strandline \[5\], Kafka \[3\]$":
        "Kafka stores a cluster-wide min.insync.replicas; ours is a built-in default",
    r"^allowed AlterConfigs .*Cluster: \.Responses\.Error(Code: Strandline \[0\], Kafka \[40\]|Message: Strandline \[None\], Kafka \['text'\])$":
        "the request would remove that stored value in Kafka; we have none to remove (D-42)",
    r"^allowed Metadata 12 .*: \.Topics\.ErrorCode: Strandline \[5\], Kafka \[3\]$": "the request creates the topic (A-25)",
    r"^allowed DescribeLogDirs .*: \.Results\.(LogDir|UsableBytes|Topics\.Partitions\.PartitionSize):": "the files on disk",
    r"^allowed DescribeQuorum .*: \.Topics\.Partitions\.(HighWatermark|LeaderEpoch|CurrentVoters\.(LogEndOffset|ReplicaDirectoryId)):": "the metadata log",
    r"^allowed DescribeQuorum .*: \.Nodes\.(NodeId|Listeners\.(Name|Host)): Strandline None": "a single node has no controller listener",
    r"^(denied \w+ShareGroupOffsets|allowed ShareAcknowledge|login, interrupted by Share\w+) .*\.ErrorMessage:": "only one broker adds a text to the error code",
    r"^(denied ShareFetch .*\.CurrentLeader\.\w+: Strandline \[-1\]|allowed ShareFetch .*: \.Responses\.Partitions\..*Kafka None$)":
        "Kafka names leader 0 instead of none, and omits a partition while it loads its state",
}


def table_steps(table, admin):
    for are_denied in (True, False):
        for case, version, response in table.run(are_denied):
            kind = "denied" if are_denied else "allowed"
            yield f"{kind} {case.row.api} {version} row {table.rows.index(case.row)} with {case.title}", {**response, "AsInTable": access_table.is_expected(case, response)}
            if not are_denied and "automatic" in case.title:
                # Kafka creates the topic after its response, so the next step would race with the creation.
                wait_until(lambda: not messages.errors(ask(admin, "Metadata", 12, {**case.row.request, "AllowAutoTopicCreation": False})), "the topic")


def interruption_steps(table, address):
    for row, version, response in access_table.interruptions(table, address):
        yield f"login, interrupted by {row.api} {version} row {table.rows.index(row)}", response


def setting_steps(admin):
    """Kafka accepts a replacement of the cluster's settings only if it keeps min.insync.replicas."""
    configs = [{"Name": "min.insync.replicas", "Value": "1"}, {"Name": "log.retention.ms", "Value": "86400002"}]
    yield "AlterConfigs with min.insync.replicas", ask(admin, "AlterConfigs", 2, {"Resources": [{"ResourceType": 4, "ResourceName": "", "Configs": configs}]})


def acl_steps(admin):
    good = access.creation("dave", "Read Topic a")
    invalid = [{"ResourceName": ""}, {"ResourceType": 4}, {"Principal": "dave"}, {"Principal": ""}, {"Host": ""}, {"Host": "10.0.0.0/33"}, {"Host": "a/b"}]
    unusual = [{}, {"Principal": "Group:a"}, {"Host": "name"}, {"Host": "10.0.0.1/8"}, {"Host": "::/0"}, {"Operation": 15}, {"ResourceType": 6}, {"ResourceType": 7},
               {"ResourceName": "*"}, {"ResourceName": "*", "ResourcePatternType": 4}, {"ResourcePatternType": 4}, {"ResourceName": "ab", "PermissionType": 2}]
    abstract = [{field: value} for field in ("ResourceType", "ResourcePatternType", "Operation", "PermissionType") for value in (0, 1, 99)]
    for change in invalid + unusual + abstract + [{"ResourcePatternType": 2}]:
        kind = "abstract" if change not in invalid + unusual else "concrete"
        yield f"CreateAcls {kind} {change}", ask(admin, "CreateAcls", 3, {"Creations": [{**good, **change}, good]})
    yield "CreateAcls empty", ask(admin, "CreateAcls", 1, {})
    # Kafka responds before the broker has applied the change.
    dave, last = {**access.ANY_ACL, "PrincipalFilter": "User:dave"}, access.creation("dave", "Read Group last")
    ask(admin, "CreateAcls", 3, {"Creations": [last]})
    wait_until(lambda: "last" in repr(ask(admin, "DescribeAcls", 3, dave)), "the ACLs")
    filters = [{"ResourceNameFilter": name, "PatternTypeFilter": kind} for name in (None, "", "a", "ab", "*") for kind in (1, 2, 3, 4)]
    filters += [{"ResourceTypeFilter": 3}, {"HostFilter": "*"}, {"HostFilter": "10.0.0.1"}, {"Operation": 2}, {"PermissionType": 2}]
    unknown = [{field: value} for field in ("ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType") for value in (0, 99)]
    for change in filters + unknown:
        yield f"DescribeAcls {'unknown' if change in unknown else 'valid'} {change}", ask(admin, "DescribeAcls", 2, {**dave, **change})
    for changes in [[each] for each in unknown] + [[], [{"ResourceNameFilter": "none"}], [{"PermissionType": 2}, {"ResourceNameFilter": "ab", "PatternTypeFilter": 2}], [{}]]:
        kind = "unknown" if changes and changes[0] in unknown else "valid"
        yield f"DeleteAcls {kind} {changes}", ask(admin, "DeleteAcls", 1, {"Filters": [{**dave, **each} for each in changes]})


def scram_steps(admin):
    good, gone = {"Name": "erin", "Mechanism": 1, "Iterations": 4096, "Salt": "salt", "SaltedPassword": bytes(32)}, {"Name": "erin", "Mechanism": 2}
    changes = [{"Name": ""}, {"Mechanism": 0}, {"Mechanism": 3}, {"Iterations": 4095}, {"Iterations": 16385}, {"Name": "frank", "Salt": ""}, {}]
    requests = [{}, *({"Upsertions": [{**good, **each}]} for each in changes), {"Upsertions": [good, {**good, "Mechanism": 2}]},
                {"Upsertions": [good], "Deletions": [gone]}, *({"Deletions": [{**gone, **each}]} for each in ({}, {"Name": ""}, {"Mechanism": 0}))]
    for change in changes[:4]:
        requests += [{"Upsertions": [{**good, **change}, good]}, {"Upsertions": [good, {**good, **change}]}]
    requests += [{"Upsertions": [{**good, "Name": "", "Mechanism": 0}]}, {"Upsertions": [good], "Deletions": [{**gone, "Mechanism": 1}]}]
    for number, request in enumerate(requests):
        yield f"AlterUserScramCredentials request {number}", ask(admin, "AlterUserScramCredentials", 0, request)
    wait_until(lambda: "erin" in repr(ask(admin, "DescribeUserScramCredentials", 0, {})), "the credential")
    for names in (["erin"], ["erin", "erin"], ["none", "erin"], [""]):
        yield f"DescribeUserScramCredentials of {names}", ask(admin, "DescribeUserScramCredentials", 0, {"Users": [{"Name": each} for each in names]})


def login_steps(address):
    def handshake(mechanism):
        return "SaslHandshake", 1, {"Mechanism": mechanism}

    def message(text):
        return "SaslAuthenticate", 2, {"AuthBytes": text}

    plain, scram, metadata = handshake("PLAIN"), handshake("SCRAM-SHA-256"), ("Metadata", 1, {})
    conversations = {
        "success": [plain, message(f"\0user0\0{access.PASSWORD}"), plain, message("")], "unknown mechanism": [handshake("NONE")],
        "lower case": [handshake("plain")], "wrong password": [plain, message("\0user0\0wrong")], "empty message": [plain, message("")],
        "other identity": [plain, message(f"user1\0user0\0{access.PASSWORD}")], "malformed SCRAM": [scram, message("n,,")],
        "unknown SCRAM user": [scram, message("n,,n=none,r=a")], "no handshake": [message("")], "no login": [metadata],
        "second handshake": [plain, plain], "request during the login": [plain, metadata]}
    for name, requests in conversations.items():
        with wire.Connection(address, timeout=30) as connection:
            # The last request shows whether the connection is still open.
            for number, request in enumerate([*requests, ("ListGroups", 0, {})]):
                try:
                    response = messages.call(connection, *request)
                except (wire.Closed, ConnectionError):
                    response = {"Closed": True}
                yield f"login, {name}, request {number}", response


def responses(kind, versions=None):
    """Starts a broker. Returns the response of each step, and the versions that the table used."""
    broker = kind({**access.authorizer("ANONYMOUS"), "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "num.partitions": "1",
                   "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
                   "listener.name.users.plain.sasl.jaas.config": access.jaas(access_table.USERS), "offsets.topic.num.partitions": "1",
                   "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
                   "listener.name.users.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;"})
    broker.port, broker.second_port, port = free_ports(3)
    address = f"127.0.0.1:{port}"
    broker.settings["listeners"] = broker.settings["advertised.listeners"] = f"PLAINTEXT://{broker.bootstrap},USERS://{address}"
    if kind is Kafka:
        broker.settings["listeners"] += f",CONTROLLER://127.0.0.1:{broker.second_port}"
    with broker:
        table = access_table.Table(broker.bootstrap, address)
        table.versions = versions or {api: [each for each in served if messages.is_in_kafka_4(api + "Request", each)]
                                      for api, served in table.versions.items()}

        def admin():
            return wire.Connection(broker.bootstrap, timeout=60)

        return dict([*table_steps(table, admin), *interruption_steps(table, address), *setting_steps(admin), *acl_steps(admin), *scram_steps(admin),
                     *login_steps(address), *tool_steps(broker, address), *quota_steps(broker)]), table.versions


def main():
    ours, versions = responses(Strandline)
    kafkas, _ = responses(Kafka, versions)
    sys.exit(0 if compare(ours, kafkas, KNOWN) else 1)


if __name__ == "__main__":
    main()
