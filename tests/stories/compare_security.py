"""Sends the same security requests to Apache Kafka and to Strandline, and compares the responses field by field.

Run it by hand after a change to ACLs, SASL or quotas. It fails if a difference is not in `KNOWN`, or if an entry of `KNOWN` no longer applies.
"""

import re
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "lib"))

import access  # noqa: E402
import access_table  # noqa: E402
import messages  # noqa: E402
import wire  # noqa: E402
from broker import free_ports  # noqa: E402
from checks import wait_until  # noqa: E402
from kafka_peer import Kafka  # noqa: E402
from quota_steps import quota_steps  # noqa: E402
from strandline import Strandline  # noqa: E402

# Ids, times and addresses, which differ between any two clusters.
IGNORED = re.compile(r"(TopicId|ClusterId|ProducerId|Port|Timestamp|TimeMs)$")
# Patterns of `step: field`, with the reason for the difference.
KNOWN = {
    r"^allowed ListOffsets .* only ClusterAction": "a follower needs ListOffsets, and may have only ClusterAction",
    r"^(CreateAcls abstract|D\w+Acls unknown)": "Kafka closes the connection or returns error -1; we fail only the entry (Q-46)",
    r"^(allowed|denied) .*ErrorMessage$": "the optional text of the same error code, or Kafka's text NONE",
    r"^denied Fetch .*AbortedTransactions$": "we send null with read_uncommitted, also for an error (F-31)",
    r"^denied DescribeUserScramCredentials .*Results": "Kafka repeats the top-level error in results without a user",
    r"^AlterUserScramCredentials request 6": "we reject an empty salt",
    r"^AlterUserScramCredentials request 9": "the request has two errors, and we report the repeated user first",
    r"^login, unknown SCRAM user": "we invent a salt, which hides the real user names",
    r"^login, no handshake": "we send ILLEGAL_SASL_STATE before we close the connection",
    r"^login, second handshake.*Mechanisms": "we list the mechanisms in every response",
    r"^login, request during the login": "Kafka sends an empty response before it closes the connection",
    r"^quotas, a host name as an ip": "our controller makes no DNS lookups",
    r"^quotas, an ip in its long form": "we store one spelling of an address",
    r"^quotas, an entity type twice": "Kafka silently uses the last name",
    r"^quotas, an entity twice": "Kafka reports one error but applies the first entry; we reject both",
    r"^quotas, the first fetch of a large batch": "Kafka withholds a batch that exceeds the whole quota window; we throttle the next fetch",
    # The rest does not depend on security.
    r"^allowed (ApiVersions|DescribeLogDirs|DescribeQuorum) .*: (?!.AsInTable)": "other APIs, features, files and metadata logs",
    r"^allowed (Create|Describe)(Topics|Configs) .*\.Configs\.": "other settings; an empty instead of a null documentation",
    r"^allowed Fetch .*CurrentLeader": "a rejected follower gets no leader hint",
    r"^allowed Metadata .*automatic.*: .Topics.(ErrorCode|Partitions)": "we finish an automatic creation before we respond (A-25)",
    r"^allowed AlterConfigs .*Cluster: .*ErrorCode": "Kafka rejects the request because it would remove its default min.insync.replicas",
    r"^allowed DeleteGroups .*ErrorCode": "we remove a group without members together with its last offset",
    r"^allowed RemoveRaftVoter .*ErrorCode": "both reject the unknown voter; Kafka also rejects its zero directory id",
}


def ask(connect, api, version, request):
    """Sends a request on a new connection."""
    with connect() as connection:
        try:
            return messages.call(connection, api, version, request)
        except wire.Closed:
            return {"Closed": True}


def table_steps(table):
    for are_denied in (True, False):
        for case, version, response in table.run(are_denied):
            kind = "denied" if are_denied else "allowed"
            yield f"{kind} {case.row.api} {version} row {table.rows.index(case.row)} with {case.title}", {**response, "AsInTable": access_table.is_expected(case, response)}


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
    unknown = [{field: 0} for field in ("ResourceTypeFilter", "PatternTypeFilter", "Operation", "PermissionType")]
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
                   "transaction.state.log.num.partitions": "1",
                   "listener.name.users.scram-sha-256.sasl.jaas.config": "org.apache.kafka.common.security.scram.ScramLoginModule required;"})
    broker.port, broker.second_port, port = free_ports(3)
    address = f"127.0.0.1:{port}"
    broker.settings["listeners"] = broker.settings["advertised.listeners"] = f"PLAINTEXT://{broker.bootstrap},USERS://{address}"
    if kind is Kafka:
        broker.settings["listeners"] += f",CONTROLLER://127.0.0.1:{broker.second_port}"
    with broker:
        table = access_table.Table(broker.bootstrap, address)
        table.versions = versions or table.versions

        def admin():
            return wire.Connection(broker.bootstrap, timeout=60)

        return dict([*table_steps(table), *acl_steps(admin), *scram_steps(admin), *login_steps(address), *quota_steps(broker)]), table.versions


def fields(response):
    """Returns the values of each field. Their order is not defined, and only the presence of an error message matters."""
    found = {}
    for path, value in messages.leaves(response):
        if not IGNORED.search(path):
            found.setdefault(path, []).append(bool(value) if path.endswith("ErrorMessage") else value)
    return {path: sorted(values, key=repr) for path, values in found.items()}


def main():
    ours, versions = responses(Strandline)
    kafkas, _ = responses(Kafka, versions)
    unused, unexplained, equal_steps = set(KNOWN), 0, 0
    for step in ours:
        own, other = fields(ours[step]), fields(kafkas[step])
        equal_steps += own == other
        for path in sorted(path for path in own.keys() | other.keys() if own.get(path) != other.get(path)):
            reasons = {pattern for pattern in KNOWN if re.search(pattern, f"{step}: {path}")}
            unused -= reasons
            if not reasons:
                unexplained += 1
                print(f"{step}: {path}: Strandline {repr(own.get(path))[:80]}, Kafka {repr(other.get(path))[:80]}")
    print(f"{len(ours)} steps, {equal_steps} equal, {unexplained} unexplained differences; unused entries of KNOWN: {sorted(unused)}")
    sys.exit(1 if unexplained or unused else 0)


if __name__ == "__main__":
    main()
