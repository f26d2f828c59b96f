"""ACLs and the audit log: the permissions of every API, kafka-acls, real clients, and nodes that need ClusterAction."""

import json
import socket
import struct
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import Consumer, KafkaError

TESTS = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(TESTS / each) for each in ("lib", "clients", "clients/python")]

import access  # noqa: E402
import access_table  # noqa: E402
import ledger  # noqa: E402
import load  # noqa: E402
import messages  # noqa: E402
import raw_group  # noqa: E402
import wire  # noqa: E402
from broker import free_ports  # noqa: E402
from checks import Failed, Suite, equal, require, wait_until  # noqa: E402
from clients import COMMANDS, Client  # noqa: E402
from cluster import Cluster  # noqa: E402
from kafka_tools import tool  # noqa: E402
from strandline import Strandline  # noqa: E402

DENIALS = "strandline_authorization_denials_total"
ANY = range(99)
# Whether the request is denied, its API and versions, a part of its row's permissions, a field, and the field's value or a test for it.
OPTIONAL_FIELDS = [
    (True, "Fetch", ANY, "", "Responses.Partitions.AbortedTransactions", []),
    (True, "CreatePartitions", ANY, "", "Results.ErrorMessage", None),
    # Kafka explains a denial for client metrics (16), but not for a broker (4).
    *((True, api, ANY, "Cluster", "Responses", lambda results: all((each["ErrorMessage"] is None) == (each["ResourceType"] != 16) for each in results))
      for api in ("AlterConfigs", "IncrementalAlterConfigs")),
    (True, "FindCoordinator", ANY[4:], "", "Coordinators.ErrorMessage", ""),
    (True, "DescribeUserScramCredentials", ANY, "", "Results", [{"User": "", "ErrorCode": 31, "ErrorMessage": None, "CredentialInfos": []}]),
    (True, "DescribeClientQuotas", ANY, "", "ErrorMessage", None),
    (True, "ElectLeaders", ANY, "", "ReplicaElectionResults.PartitionResult.ErrorMessage", bool),
    (False, "Produce", ANY, "TransactionalId", "Responses.PartitionResponses.ErrorMessage", None),
    (False, "Fetch", ANY[16:], "ClusterAction", "Responses.Partitions.CurrentLeader", bool),
    (False, "Fetch", ANY[16:], "ClusterAction", "NodeEndpoints", None),
    (False, "CreateTopics", ANY, "draft", "Topics.ErrorMessage", None),
    (False, "DescribeConfigs", ANY, "Topic", "Results.Configs.Documentation", None),
    (False, "FindCoordinator", ANY[1:4], "", "ErrorMessage", "NONE"),
    (False, "UpdateFeatures", ANY[:2], "", "Results.ErrorMessage", "NONE"),
    (False, "AlterPartitionReassignments", ANY, "", "Responses.Partitions.ErrorMessage", None),
    # OffsetDelete has just removed the group's last offset.
    (False, "DeleteGroups", ANY[:1], "", "Results.ErrorCode", 0),
]


def login(user):
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": user, "sasl.password": access.PASSWORD}


def audited(path, **fields):
    """Returns the complete lines of an audit log that have these fields."""
    lines = [json.loads(line) for line in path.read_text().split("\n")[:-1]]
    return [line for line in lines if fields.items() <= line.items()]


def every_api(check, broker, address):
    table = access_table.Table(broker.bootstrap, address)

    def state():
        """Describes everything that a request of the table can change."""
        asks = [("Metadata", 12, {"Topics": None}), ("ListTransactions", 0, {}), ("DescribeAcls", 3, access.ANY_ACL),
                ("DescribeUserScramCredentials", 0, {}), ("DescribeClientQuotas", 1, {}), ("OffsetFetch", 7, {"GroupId": "readers", "Topics": None}),
                ("Fetch", 12, access_table.fetch("orders")), ("DescribeShareGroupOffsets", 1, {"Groups": [{"GroupId": "idle", "Topics": None}]}),
                ("DescribeConfigs", 4, {"Resources": [{"ResourceType": 2, "ResourceName": "orders"}]})]
        with wire.Connection(broker.bootstrap, timeout=60) as admin:
            return [messages.call(admin, *each) for each in asks]

    def unexpected(results):
        return "\n".join(f"{case.row.api} {version} with {case.title}: {response}" for case, version, response in results
                         if not access_table.is_expected(case, response))

    with check("the table has a row for every advertised API and version"):
        equal(table.missing(), [], "add rows to access_table.py")
    with check("every API is denied without its permission, and changes nothing"):
        before = state()
        require(not (wrong := unexpected(results := list(table.run(are_denied=True)))), wrong)
        equal(state(), before, "the state of the broker")
    with check("a client without ACLs learns no names, and gets the same errors for missing resources"):
        for case, version, response in results:
            if not case.has_acls:
                for name in ("orders", "doomed", "spare", "ledger", "readers", "open"):
                    require(repr(name) in repr(case.row.request) or name not in repr(response), f"{case.row.api} {version} shows {name}")
                missing = table.call((), case.row.api, version, renamed(case.row.request, {"orders": "absent", "readers": "missing"}))
                equal(renamed(missing, {"absent": "orders", "missing": "readers"}), response, f"{case.row.api} {version}")
    with check("every API is allowed with only its permission"):
        require(not (wrong := unexpected(allowed := list(table.run(are_denied=False)))), wrong)
    with check("optional fields are null, empty or filled as in Kafka"):
        for is_denied, api, versions, needs, path, expected in OPTIONAL_FIELDS:
            found = [value for case, version, response in (results if is_denied else allowed)
                     if case.row.api == api and version in versions and needs in repr(case.row.needs) for value in values_at(response, path.split("."))]
            require(found and all(expected(each) if callable(expected) else each == expected for each in found), f"{path} of {api}: {found}")
    with check("every API gets error 34 in the middle of a login, and the connection closes"):
        for row, version, response in access_table.interruptions(table, address):
            # These responses have no field for the error.
            is_mute = row.api == "DescribeLogDirs" and version < 3 or row.api == "Metadata" and not row.request["Topics"] and version < 13
            is_mute |= row.api == "DescribeTopicPartitions" and not row.request
            equal((messages.errors(response), response.get("ClosedAfterwards")), (set() if is_mute else {34}, True), f"{row.api} {version}")


def values_at(message, path):
    """Returns the values of a field, in all items of the lists above it."""
    if not path:
        return [message]
    return [value for each in (message if isinstance(message, list) else [message]) for value in values_at(each.get(path[0]), path[1:])]


def renamed(message, names):
    if isinstance(message, dict):
        return {field: renamed(value, names) for field, value in message.items()}
    return [renamed(each, names) for each in message] if isinstance(message, list) else names.get(message, message)


def changing_acls(check, broker, address):
    with access.log_in(address, "bob") as bob:
        def errors(api, version, request):
            return messages.errors(messages.call(bob, api, version, request))

        with check("a change of the ACLs applies to the next produce, and to an open fetch session"):
            load.create(broker, "live")
            equal(errors("Produce", 9, access_table.produce("live")), {29}, "before the grant")
            access.grant(broker.bootstrap, "bob", "Write Topic li*", "Read Topic li*")
            equal(errors("Produce", 9, access_table.produce("live")), set(), "after the grant")
            opened = messages.call(bob, "Fetch", 12, {**access_table.fetch("live"), "SessionEpoch": 0})
            require(opened["SessionId"] and opened["Responses"][0]["Partitions"][0]["Records"], f"no session or no records: {opened}")
            with access.log_in(address, "alice") as alice:
                # The second request would close the session if it were hers.
                codes = [messages.call(alice, "Fetch", 12, {"SessionId": opened["SessionId"], "SessionEpoch": epoch})["ErrorCode"] for epoch in (1, -1)]
                equal(codes, [70, 0], "the errors of another principal")
            access.revoke(broker.bootstrap, "bob")
            equal(errors("Produce", 9, access_table.produce("live")), {29}, "after the revocation")
            equal(errors("Fetch", 12, {"SessionId": opened["SessionId"], "SessionEpoch": 1}), {29}, "in the session")
        with check("an ACL applies only to its hosts"):
            for host, expected in (("127.0.0.2", {29}), ("127.0.0.0/8", set())):
                access.grant(broker.bootstrap, "bob", "Write Topic live", host=host)
                equal(errors("Produce", 9, access_table.produce("live")), expected, host)
        with check("a denied topic does not affect the other topics of a request"):  # P-3
            request = access_table.produce("orders")
            request["TopicData"] += access_table.produce("live")["TopicData"]
            equal([messages.errors(each) for each in messages.call(bob, "Produce", 9, request)["Responses"]], [{29}, set()], "Produce")
            with wire.Connection(broker.bootstrap) as admin:
                ids = {each["Name"]: each["TopicId"] for each in messages.call(admin, "Metadata", 12, {"Topics": None})["Topics"]}
            request["TopicData"] = [access_table.produce("", each)["TopicData"][0] for each in (ids["live"], ids["orders"], b"an unknown topic", ids["live"])]
            equal([messages.errors(each) for each in messages.call(bob, "Produce", 13, request)["Responses"]], [set(), {29}, {100}, set()], "Produce by id")
            access.grant(broker.bootstrap, "bob", "Alter Topic live", "Describe Group readers")
            topics = [{"Name": name, "Count": 1, "Assignments": None} for name in ("orders", "live")]
            results = messages.call(bob, "CreatePartitions", 3, {"Topics": topics, "TimeoutMs": 30_000})["Results"]
            equal([each["ErrorCode"] for each in results], [29, 37], "CreatePartitions")
        with check("responses list only the permitted operations"):
            described = messages.call(bob, "Metadata", 10, {"Topics": [{"Name": "live"}], "IncludeTopicAuthorizedOperations": True,
                                                            "IncludeClusterAuthorizedOperations": True})
            group = messages.call(bob, "DescribeGroups", 5, {"Groups": ["readers"], "IncludeAuthorizedOperations": True})["Groups"][0]
            bits = [sum(1 << access.OPERATIONS[name] for name in each.split()) for each in ("Write Alter Describe", "", "Describe")]
            equal([described["Topics"][0]["TopicAuthorizedOperations"], described["ClusterAuthorizedOperations"], group["AuthorizedOperations"]], bits, "bits")


def regular_expressions(check, broker, address):  # N-3
    with wire.Connection(broker.bootstrap, timeout=60) as admin:
        names = {id: name for name, id in raw_group.prepare(admin, **{"re-open": 2, "re-secret": 4}).items()}
    access.grant(broker.bootstrap, "carol", "Read Group patterns", "Read Topic re-*")
    access.grant(broker.bootstrap, "dave", "Read Group patterns", "Read Topic re-open")
    carol, dave = (raw_group.Member(access.log_in(address, user), "patterns", user, SubscribedTopicRegex="re-.*") for user in ("carol", "dave"))

    def settle(members, partitions, daves_topics):
        """Waits until the members own all these partitions. Dave must get no other topic at any time."""
        def is_settled():
            raw_group.beat(members)
            if not (topics := {names[id] for id, _ in dave.partitions}) <= daves_topics:
                raise SystemExit(f"dave has got {topics}")
            return raw_group.owned(members) == partitions and topics and not any(each.must_acknowledge for each in members)

        wait_until(is_settled, f"the members to own {partitions} partitions", 60)

    with check("a regular expression matches only the topics that the member may describe"):
        settle([dave], 2, {"re-open"})
    with check("a member does not get the topics that the same expression matches for another principal"):
        settle([carol, dave], 6, {"re-open"})
        carol.leave()
        settle([dave], 2, {"re-open"})
    with check("a regular expression follows changes of the ACLs"):
        access.grant(broker.bootstrap, "dave", "Describe Topic re-secret", host="127.0.0.1")
        settle([dave], 6, {"re-open", "re-secret"})
        access.grant(broker.bootstrap, "dave", "-Describe Topic re-secret")
        settle([dave], 2, {"re-open", "re-secret"})
    with check("a member does not get the topics that its principal may describe only from another host"):
        access.grant(broker.bootstrap, "carol", "-Describe Topic re-secret", host="127.0.0.2")
        near, far = (raw_group.Member(access.log_in(address, "carol", host), "patterns", host, SubscribedTopicRegex="re-.*") for host in ("127.0.0.1", "127.0.0.2"))
        settle([near, far, dave], 6, {"re-open"})
        equal({names[id] for id, _ in far.partitions}, {"re-open"}, "the topics of the other host")


def real_clients(check, broker, address, folder):
    def story(name):
        load.create(broker, topic := f"app-{name}", retention_ms=-1)
        client, rows = Client(name, address, security=login("alice")), ledger.rows(0, 20)
        client.produce(topic, "none", ledger.write(folder / topic, rows))
        client.consume(topic, topic, folder / f"{topic}.read", len(rows))
        ledger.compare(ledger.read(folder / f"{topic}.read"), rows, "consumed", ("key", "value"))
        try:
            client.produce("app-secret", "none", folder / topic)
        except Failed as error:
            return str(error)
        return "no error"

    acls = ("AclCommand", "--bootstrap-server", broker.bootstrap)
    with check("kafka-acls adds ACLs for producers and consumers", needed=True):
        tool(*acls, "--add", "--allow-principal", "User:alice", "--producer", "--consumer", "--topic", "app-", "--group", "app-", "--resource-pattern-type", "prefixed")
        access.grant(broker.bootstrap, "alice", "-Write Topic app-secret")
        load.create(broker, "app-secret")
    with ThreadPoolExecutor(4) as pool:
        for name, result in [(name, pool.submit(story, name)) for name in COMMANDS]:
            with check(f"{name} uses its topic and group, and reports a denied produce"):
                require("authoriz" in result.result().lower(), result.result())
    with check("librdkafka reports a denied group"):
        consumer = Consumer({"bootstrap.servers": address, "group.id": "foreign", "log_level": 0, **login("alice")})
        consumer.subscribe(["app-secret"])
        equal(wait_until(lambda: [each.error().code() for each in consumer.consume(1, 0.1)], "an error"), [KafkaError.GROUP_AUTHORIZATION_FAILED], "error")
        consumer.close()
    with check("ACLs survive a kill; kafka-acls lists and removes them"):
        before = access.stored(broker.bootstrap)
        broker.kill()
        broker.start()
        equal(access.stored(broker.bootstrap), before, "the ACLs")
        listed = tool(*acls, "--list", "--topic", "app-secret", "--resource-pattern-type", "match", "--principal", "User:alice")
        for text in ("name=app-, patternType=PREFIXED", "operation=WRITE, permissionType=DENY", "operation=READ, permissionType=ALLOW"):
            require(text in listed, listed)
        tool(*acls, "--remove", "--force", "--topic", "app-", "--resource-pattern-type", "prefixed")
        equal([each["ResourceName"] for each in access.stored(broker.bootstrap, PrincipalFilter="User:alice")], ["app-secret", "app-"], "the rest")


def audit_log(check, broker, address, path):
    with check("the audit log has logins, denials and changes, survives a rotation, and shows no secret"):
        path.rename(old := path.with_suffix(".old"))
        with wire.Connection(address) as stranger:
            messages.call(stranger, "SaslHandshake", 1, {"Mechanism": "PLAIN"})
            messages.call(stranger, "SaslAuthenticate", 1, {"AuthBytes": f"\0{access.PASSWORD}\0bob"})
        with access.log_in(address, "bob") as bob:
            messages.call(bob, "DeleteGroups", 2, {"GroupsNames": ["foreign"]})
            messages.call(bob, "ElectLeaders", 0, {"TopicPartitions": None})
        wire.set_topic_config(broker.bootstrap, "live", "retention.ms", 987654321)
        denials = broker.metric(DENIALS, api="DeleteGroups")
        equal((broker.terminate(), denials), (0, 1), "the exit code and the counted denials")
        bob = {"principal": "User:bob", "listener": "USERS"}
        for fields in ({"event": "failed_login", "principal": None, "reason": "credentials"}, {"event": "login", "mechanism": "PLAIN", **bob},
                       {"event": "denial", "api": "DeleteGroups", "operation": "Delete", "resource_type": "Group", "resource": "foreign", **bob},
                       {"event": "failed_change", "target": {"group": "foreign"}, "result": "GroupAuthorizationFailed", **bob},
                       {"event": "failed_change", "api": "ElectLeaders", "result": "denied", **bob},
                       {"event": "change", "principal": "User:ANONYMOUS", "result": "success",
                        "target": {"resource_type": "Topic", "resource": "live", "settings": ["retention.ms"]}}):
            equal(len(audited(path, **fields)), 1, f"lines with {fields}")
        equal(audited(path, event="change", **bob), [], "changes by a denied client")
        changed = {line["api"] for line in audited(old, event="change")}
        require(changed >= {"CreateTopics", "DeleteTopics", "Metadata", "CreateAcls", "DeleteAcls", "AlterUserScramCredentials", "AlterClientQuotas"}, f"changes: {changed}")
        require(access.PASSWORD not in old.read_text() + path.read_text(), "the log contains a password")
        equal(broker.complaints() + broker.logged(access.PASSWORD), [], "log lines")


def single_broker(suite, folder):
    """Clients of the plain listener are super users."""
    admin, port, http_port = free_ports(3)
    address = f"127.0.0.1:{port}"
    broker = Strandline({
        **access.authorizer("ANONYMOUS"), "listeners": f"PLAINTEXT://127.0.0.1:{admin},USERS://{address}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT", "sasl.enabled.mechanisms": "PLAIN",
        "sasl.jaas.config": access.jaas(["alice", "bob", "carol", "dave", *access_table.USERS]), "strandline.audit.log.file": folder / "audit.log"})
    broker.port, broker.second_port = admin, http_port
    with broker:
        every_api(suite.check, broker, address)
        changing_acls(suite.check, broker, address)
        regular_expressions(suite.check, broker, address)
        real_clients(suite.check, broker, address, folder)
        audit_log(suite.check, broker, address, folder / "audit.log")


def nodes_with_acls(suite):
    """Node 1 is the voter and a super user. Node 2 is a broker that has only an ACL. tls.py and sasl.py test failovers with an authorizer."""
    cluster = Cluster(2, roles={1: "broker,controller", 2: "broker"}, settings={
        **access.authorizer("ANONYMOUS", "node1"), "inter.broker.listener.name": "INTERNAL", "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,INTERNAL:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN", "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
        "strandline.audit.log.file": "audit.log"})
    voter, other = cluster.brokers.values()
    for node, broker in cluster.brokers.items():
        broker.settings["listeners"] += ",INTERNAL://127.0.0.1:0"
        for listener in ("internal", "controller"):
            broker.settings[f"listener.name.{listener}.plain.sasl.jaas.config"] = access.jaas(["node1", "node2"], own=f"node{node}")
    try:
        cluster.start(1)
        with suite.check("cluster: a node without ClusterAction cannot register", needed=True):
            access.grant(voter.bootstrap, "node2", "Alter Cluster", "All Topic *")
            other.spawn()
            wait_until(lambda: voter.logged("lacks ClusterAction", "User:node2"), "a rejection")
            equal(wire.create_topic(voter.bootstrap, "orders", replicas=2)[0], 38, "the error for two replicas")
        with suite.check("cluster: with only ClusterAction, the node joins and replicates", needed=True):
            access.revoke(voter.bootstrap, "node2")
            access.grant(voter.bootstrap, "node2", "ClusterAction Cluster")
            wait_until(other.ready, "node 2 to join", 60)
            equal(wire.create_topic(voter.bootstrap, "orders", configs={"min.insync.replicas": "2"}, assignment=[1, 2])[0], 0, "CreateTopics")
            load.send(voter, "orders", ledger.rows(0, 20))
        with suite.check("cluster: with only ClusterAction, the node starts a log at the leader's start offset"):
            with wire.Connection(voter.bootstrap, timeout=60) as admin:
                def succeeds(api, version, request):
                    wait_until(lambda: not messages.errors(messages.call(admin, api, version, request)), api, 60)

                equal(wire.create_topic(voter.bootstrap, "trimmed", assignment=[1])[0], 0, "CreateTopics")
                for _ in range(2):
                    succeeds("Produce", 9, access_table.produce("trimmed"))
                succeeds("DeleteRecords", 2, {"Topics": [{"Name": "trimmed", "Partitions": [{"Offset": 1}]}], "TimeoutMs": 30_000})
                succeeds("AlterPartitionReassignments", 0, {"Topics": [{"Name": "trimmed", "Partitions": [{"Replicas": [1, 2]}]}]})
                wait_until(lambda: len(messages.call(admin, "Metadata", 9, {"Topics": [{"Name": "trimmed"}]})["Topics"][0]["Partitions"][0]["IsrNodes"]) == 2,
                           "the new replica", 60)
        with suite.check("cluster: the node loses its open connections with the permission"):
            access.revoke(voter.bootstrap, "node2")
            wait_until(lambda: voter.logged("connection from a node ended", "permission denied"), "the connection to end")
            wait_until(lambda: voter.metric(DENIALS, api="Fetch"), "a denied fetch")
            equal(cluster.logged("panicked") + cluster.logged(access.PASSWORD), [], "log lines")
        with suite.check("cluster: a change is audited even if its client disconnects before the result"):
            # Node 2 cannot reach the controller. The response to the first request shows that it has read both.
            with wire.Connection(other.bootstrap, timeout=60) as client:
                frames = [client.header(18, 0), client.header(64, 0) + struct.pack(">ib", 77, 0)]
                client.socket.sendall(b"".join(struct.pack(">i", len(each)) + each for each in frames))
                client.receive()
                client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            wait_until(lambda: audited(other.dir / "audit.log", api="UnregisterBroker", target={"node": 77}, result="unknown"), "the line", 60)
    finally:
        cluster.close()


def plain_controller_listener(suite):
    """Once the ACLs are loaded, the default would admit every node."""
    cluster = Cluster(settings={**access.authorizer("admin"), "allow.everyone.if.no.acl.found": "true"})
    try:
        with suite.check("cluster: a starting voter admits only super users", needed=True):
            for node in cluster.brokers.values():
                node.spawn()
            wait_until(lambda: cluster.logged("the ACLs are not loaded yet", "User:ANONYMOUS"), "a rejection")
        with suite.check("cluster: on a plain controller listener, the cluster secret replaces the permission"):
            for node in cluster.brokers.values():
                node.kill()
                node.settings["strandline.cluster.secret"] = access.PASSWORD
            cluster.start()
    finally:
        cluster.close()


def main():
    suite = Suite("acls")
    with tempfile.TemporaryDirectory() as folder, suite.story():
        single_broker(suite, Path(folder))
    for story in (nodes_with_acls, plain_controller_listener):
        with suite.story():
            story(suite)
    suite.finish()


if __name__ == "__main__":
    main()
