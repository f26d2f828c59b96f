"""Quotas: Kafka's tool sets them, real clients are throttled, replays share the bucket, and replication is exempt.

Load can only slow clients down, so the checks require minimum durations and throttle times.
"""

import resource
import socket
import struct
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from contextlib import ExitStack, suppress
from pathlib import Path
from types import SimpleNamespace

from confluent_kafka import Consumer, TopicPartition

TESTS = Path(__file__).resolve().parent.parent
sys.path[:0] = [str(TESTS / each) for each in ("lib", "clients", "clients/python")]

import ledger  # noqa: E402
import load  # noqa: E402
import messages  # noqa: E402
import raw_group  # noqa: E402
import wire  # noqa: E402
from adapter import librdkafka_security  # noqa: E402
from broker import free_ports  # noqa: E402
from brokers import check_log  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from clients import Client  # noqa: E402
from cluster import EXPECTED_AFTER_FAULTS, Cluster  # noqa: E402
from kafka_tools import tool  # noqa: E402
from quota_requests import alter, describe, set_quotas  # noqa: E402
from sasl import PASSWORD, Login, credentials, serves  # noqa: E402
from strandline import Strandline  # noqa: E402

RATE = 20_000
THROTTLED = "strandline_quota_throttled_requests_total"
MEMBERS = "strandline_quota_group_members"
BATCH = wire.batch(wire.record(0, None, bytes(30_000)))


def lasts(seconds, work):
    began = time.monotonic()
    result = work()
    took = time.monotonic() - began
    require(took >= seconds, f"it took {took:.2f} s instead of at least {seconds:.2f} s")
    return result


def is_muted(connection, client_id):
    connection.socket.settimeout(0.3)
    try:
        connection.ask(3, 1, struct.pack(">i", 0), client_id)
    except TimeoutError:
        return True
    return False


def real_clients(check, broker, logins, folder):
    """Each user has its own allowance. A record is larger than the burst of one second, so every record is throttled."""
    rows = [{**row, "value": "x" * 30_000} for row in ledger.rows(0, 4)]
    # The last record is served before its throttle time, and the burst is free.
    seconds, target = (3 * 30_000 - RATE) / RATE - 0.01, SimpleNamespace(bootstrap=logins)

    def produces():
        lasts(seconds, lambda: load.send(target, "librdkafka", rows, batch_num_messages=1, **librdkafka_security(credentials("PLAIN", "alice"))))

    def consumes():
        settings = {**librdkafka_security(credentials("PLAIN", "bob")), "fetch.wait.max.ms": 10}
        # A consumer that has waited may fetch slightly early.
        found = lasts(seconds - 0.1, lambda: load.read_all(broker, "filled", bootstrap_servers=logins, **settings))
        ledger.compare(found, rows, "consumed", ("key", "value"))

    def java():
        Client("java", logins, security=credentials("PLAIN", "carol")).produce("java", "none", ledger.write(folder / "rows", rows[:2]))
        ledger.compare(load.read_all(broker, "java", fetch_wait_max_ms=10), rows[:2], "produced", ("key", "value"))

    for topic in ("librdkafka", "java", "filled"):
        load.create(broker, topic, retention_ms=-1)
    load.send(broker, "filled", rows, batch_num_messages=1)
    stories = {"librdkafka produces no faster than its quota": produces, "librdkafka consumes no faster than its quota": consumes,
               "java delivers every record although it is throttled": java}
    with ThreadPoolExecutor() as pool:
        for name, result in [(name, pool.submit(story)) for name, story in stories.items()]:
            with check(name):
                result.result()
    with check("the metrics count each throttled request"):
        require(broker.metric(THROTTLED, quota="producer_byte_rate") >= 5, "too few throttled requests")


def muting(broker):
    set_quotas(broker.bootstrap, [("user", None), ("client-id", "slow")], producer_byte_rate=1)
    set_quotas(broker.bootstrap, [("user", "ANONYMOUS"), ("client-id", "slow")], producer_byte_rate=100)
    with wire.Connection(broker.bootstrap, 30) as slow, wire.Connection(broker.bootstrap) as silent, wire.Connection(broker.bootstrap, 30) as other:
        for connection, client_id, throttle_s in ((slow, "slow", 300), (other, "other", 0)):
            reader = connection.ask(0, 9, wire.produce_body("filled", 0, BATCH), client_id)
            equal((wire.produce_answer(reader)[0], round(struct.unpack(">i", reader.data[-5:-1])[0] / 10_000) * 10), (0, throttle_s), "error and throttle time")
        silent.send(0, 9, wire.produce_body("filled", 0, BATCH, acks=0), "slow")
        require(is_muted(slow, "slow") and is_muted(silent, "slow") and serves(other), "the wrong connections are muted")


def closed_while_muted(broker):
    """The address may have one connection. Each one is muted for ten minutes, and the second leaves a request unread."""
    set_quotas(broker.bootstrap, [("user", "ANONYMOUS"), ("client-id", "gone")], producer_byte_rate=1)

    def produces(unread):
        with wire.Connection(broker.bootstrap, 30, source="127.0.0.4") as connection:
            if not serves(connection):
                return False
            reader = connection.ask(0, 9, wire.produce_body("filled", 0, BATCH), "gone")
            if unread:
                connection.send(3, 1, struct.pack(">i", 0), "gone")
            return struct.unpack(">i", reader.data[-5:-1])[0] > 0

    for unread in (False, True, False):
        wait_until(lambda: produces(unread), "a throttled produce on a new connection")


def closed_after_sending(broker):
    """Each request is followed by a mute of a tenth of a second."""
    load.create(broker, "unacknowledged", retention_ms=-1)
    set_quotas(broker.bootstrap, [("user", "ANONYMOUS"), ("client-id", "hasty")], producer_byte_rate=300_000)
    with wire.Connection(broker.bootstrap, 30) as connection:
        for _ in range(13):
            connection.send(0, 9, wire.produce_body("unacknowledged", 0, BATCH, acks=0), "hasty")
    wait_until(lambda: wire.list_offset(broker.bootstrap, "unacknowledged", 0, wire.LATEST) == 13, "all records", 30)


def raised_while_muted(broker):
    entity = [("user", "ANONYMOUS"), ("client-id", "raised")]
    set_quotas(broker.bootstrap, entity, producer_byte_rate=1)
    with wire.Connection(broker.bootstrap, 30) as connection:
        connection.ask(0, 9, wire.produce_body("filled", 0, BATCH), "raised")
        set_quotas(broker.bootstrap, entity, producer_byte_rate=1e9)
        connection.ask(3, 1, struct.pack(">i", 0), "raised")


def waiting_fetches(broker):
    """All fetches start without a debt, and the first read causes a debt of ten minutes. The other fetches must not get the batch that it paid for."""
    load.create(broker, "awaited", retention_ms=-1)
    set_quotas(broker.bootstrap, [("user", "ANONYMOUS"), ("client-id", "many")], consumer_byte_rate=1)
    with ExitStack() as stack, ThreadPoolExecutor(5) as pool:
        producer, *consumers = (stack.enter_context(wire.Connection(broker.bootstrap, 60)) for _ in range(6))
        responses = [pool.submit(each.ask, 1, 12, wire.fetch_body("awaited", max_wait=30_000), "many") for each in consumers]
        for _ in range(20):
            serves(producer)
        wire.produce(producer, "awaited", 0, BATCH)
        equal([each.result().int32() > 500_000 for each in responses], [True] * 5, "throttled responses")


def large_batch(broker):
    """The batch is larger than the burst. Each fetch uses a new connection, like a client that times out while it is muted."""
    def fetch():
        with wire.Connection(broker.bootstrap, 30) as connection:
            reader = connection.ask(1, 12, wire.fetch_body("awaited"), "large")
            return reader.int32() > 0, len(reader.data) > len(BATCH)

    set_quotas(broker.bootstrap, [("user", "ANONYMOUS"), ("client-id", "large")], consumer_byte_rate=RATE)
    equal(fetch(), (True, False), "whether the first fetch is throttled, and has records")
    wait_until(lambda: fetch() == (False, True), "the batch")


def slow_http_clients(broker):
    limits = resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE, (512, limits[1]))
    with ExitStack() as stack:
        stack.callback(resource.prlimit, broker.process.pid, resource.RLIMIT_NOFILE, limits)
        clients = []
        for _ in range(40):
            clients.append(stack.enter_context(socket.create_connection(("127.0.0.1", broker.second_port), 30)))
            clients[-1].sendall(b"GET /livez HTTP/1.1\r\n")
        with suppress(ConnectionResetError):
            equal(clients[0].recv(12), b"", "the response to the oldest client")
        clients[-1].sendall(b"\r\n")
        equal(clients[-1].recv(12), b"HTTP/1.1 200", "the response to the newest client")


def set_broker_config(broker, name, value):
    equal(wire.set_config(broker.bootstrap, wire.BROKER, "", name, value), 0, name)


def fill_cold(broker):
    load.create(broker, "cold", segment_bytes=1 << 20, retention_ms=-1, local_retention_ms=1)
    with wire.Connection(wire.leader_of(broker.bootstrap, "cold"), 30) as connection:
        for _ in range(40):
            wire.produce(connection, "cold", 0, BATCH)


def cold_reads(check, broker, logins):
    def fetch(client_id, *topics, user=None):
        """Returns whether each topic returned records."""
        with Login(logins, "PLAIN") if user else wire.Connection(broker.bootstrap, 30) as connection:
            if user:
                connection.step(f"\0{user}\0{PASSWORD}")
            _, found = wire.fetch_many(connection, [(topic, 0, 0) for topic in topics], client_id=client_id, max_wait=50, max_bytes=4 << 20)
        equal([error for _, error, _, _ in found], [0] * len(topics), "errors")
        return [bool(records) for *_, records in found]

    with check("a replay that has used up the broker's budget still reads hot data, and another user gets its share", needed=True):  # F-63
        broker.wait_cold("cold")
        # The default quota would withhold her first batch.
        set_quotas(broker.bootstrap, [("user", "alice")], consumer_byte_rate=1e12)
        set_broker_config(broker, "remote.log.manager.fetch.max.bytes.per.second", 1)
        wait_until(lambda: fetch("replay", "cold") == [True], "the first cold read")
        equal(fetch("replay", "cold", "filled"), [False, True], "topics with records")
        wait_until(lambda: fetch("replay", "cold", user="alice") == [True], "a cold read of another user")
        set_broker_config(broker, "remote.log.manager.fetch.max.bytes.per.second", 2**63 - 1)
    with check("X3: the metrics show which user and client read cold records"):
        for user in ("ANONYMOUS", "alice"):
            found = broker.metric("strandline_cold_client_bytes_total", user=user, client_id="replay")
            require(found and found % len(BATCH) == 0, f"{user} read {found} bytes")
    with check("librdkafka replays no faster than the limit that kafka-configs gave its user"):
        tool("ConfigCommand", "--bootstrap-server", broker.bootstrap, "--alter", "--broker-defaults", "--add-config",
             "strandline.remote.fetch.user.bytes.per.second=[CN=a,OU=b:1,ANONYMOUS:300000]")
        # The first segment has 34 batches. The burst and the last fetch are free.
        found = lasts(1.5, lambda: load.read_all(broker, "cold", max_partition_fetch_bytes=200_000, fetch_wait_max_ms=100))
        equal(len(found), 40, "records")
    with check("the client ids of a user share its limit on cold requests"):
        set_broker_config(broker, "strandline.remote.fetch.user.bytes.per.second", "")
        set_broker_config(broker, "strandline.remote.fetch.user.requests.per.second", "*:0.001")
        fetch("first", "cold")
        equal(fetch("second", "cold"), [False], "topics with records")
        require(broker.metric(THROTTLED, quota="remote_request_rate"), "no throttled request")


def connections(check, broker, slow_listener, small_listener):
    def is_served(address, source=None):
        with wire.Connection(address, 30, source=source) as connection:
            return serves(connection)

    with check("an address above its rate or its limit is disconnected, and other addresses are served"):
        wait_until(lambda: not is_served(broker.bootstrap, "127.0.0.2"), "a closed connection", interval=0)
        require(not is_served(broker.bootstrap, "127.0.0.3") and all(is_served(broker.bootstrap) for _ in range(5)), "the wrong address is limited")
        wait_until(lambda: is_served(broker.bootstrap, "127.0.0.2"), "the address to be served again")
    with check("a quota applies to a host name and to any spelling of an address"):
        equal(alter(broker.bootstrap, [([("ip", "not a host")], [("connection_creation_rate", 1)])])[0][1], 42, "the error for an unknown host")
        for name, source in (("localhost", "127.0.0.1"), ("::ffff:127.0.0.5", "127.0.0.5")):
            with wire.Connection(broker.bootstrap, 30) as admin:
                set_quotas(broker.bootstrap, [("ip", name)], connection_creation_rate=1)
                wait_until(lambda: not is_served(broker.bootstrap, source), f"a closed connection from {name}", interval=0)
                removal = {"Entity": [{"EntityType": "ip", "EntityName": name}], "Ops": [{"Key": "connection_creation_rate", "Remove": True}]}
                equal(messages.errors(messages.call(admin, "AlterClientQuotas", 1, {"Entries": [removal]})), set(), "errors of the removal")
            wait_until(lambda: all(is_served(broker.bootstrap, source) for _ in range(5)), f"the quota of {name} to end")
    with check("a listener at its limit closes further connections, and other listeners are served"):
        with wire.Connection(small_listener, 30) as first:
            require(serves(first) and not is_served(small_listener) and is_served(broker.bootstrap), "the wrong connection was closed")
        wait_until(lambda: is_served(small_listener), "the slot to be free")
    with check("a listener and the broker delay connections above their rates"):
        require(lasts(0.49, lambda: all(is_served(slow_listener) for _ in range(6))), "a connection was closed")
        set_broker_config(broker, "max.connection.creation.rate", 4)
        require(lasts(0.49, lambda: all(is_served(broker.bootstrap) for _ in range(6))), "a connection was closed")


def single_broker(suite, folder):
    check, (port, http_port, *ports) = suite.check, free_ports(5)
    logins, slow, small = (f"127.0.0.1:{each}" for each in ports)
    users = " ".join(f'user_{user}="{PASSWORD}"' for user in ("alice", "bob", "carol"))
    broker = Strandline({
        "listeners": f"PLAINTEXT://127.0.0.1:{port},LOGINS://{logins},SLOW://{slow},SMALL://{small}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGINS:SASL_PLAINTEXT,SLOW:PLAINTEXT,SMALL:PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN", "sasl.jaas.config": f"Plain required {users};", "quota.window.num": "2",
        "listener.name.slow.max.connection.creation.rate": "4", "listener.name.small.max.connections": "1",
        "max.connections.per.ip.overrides": "127.0.0.3:0,127.0.0.4:1"})
    broker.port, broker.second_port = port, http_port
    with broker:
        fill_cold(broker)
        with check("kafka-configs sets and shows quotas", needed=True):
            configs = ("ConfigCommand", "--bootstrap-server", broker.bootstrap)
            set_quotas(broker.bootstrap, [("user", "ANONYMOUS")], producer_byte_rate=1e12, consumer_byte_rate=1e12)
            tool(*configs, "--alter", "--add-config", f"producer_byte_rate={RATE},consumer_byte_rate={RATE}", "--user-defaults")
            set_quotas(broker.bootstrap, [("ip", "127.0.0.2")], connection_creation_rate=1)
            said = tool(*configs, "--describe", "--entity-type", "ips")
            require("'127.0.0.2' are connection_creation_rate=1.0" in said, said)
        real_clients(check, broker, logins, folder)
        with check("a throttled producer gets its response at once, and is then muted"):  # W-9, P-85
            muting(broker)
        with check("a muted connection that the client closes frees its slot"):
            closed_while_muted(broker)
        with check("a briefly muted producer with acks=0 loses nothing when it closes"):
            closed_after_sending(broker)
        with check("a higher quota ends a mute"):
            raised_while_muted(broker)
        with check("fetches that wait for records share one quota"):
            waiting_fetches(broker)
        with check("a batch above the burst is withheld at first, but not forever"):
            large_batch(broker)
        with check("half-sent HTTP requests cannot use up the file descriptors"):
            slow_http_clients(broker)
        cold_reads(check, broker, logins)
        connections(check, broker, slow, small)
        check_log(suite, broker, ["connection refused: max.connections"])


def group_quota(cluster):
    def call(api, request):
        with wire.Connection(cluster.brokers[1].bootstrap, 30) as connection:
            return messages.call(connection, api, 1, request)

    def has_records(client_id):
        with wire.Connection(leader.bootstrap, 30) as connection:
            return bool(wire.fetch_many(connection, [("cold", 0, 0)], client_id=client_id, max_wait=50)[1][0][3])

    def polls_until(condition, what):
        wait_until(lambda: (consumer.poll(0.05), condition())[1], what, 120, 0)

    coordinator = wait_until(lambda: max(0, call("FindCoordinator", {"Key": "replay", "KeyType": 0})["NodeId"]), "a coordinator", 60)
    leader_id = coordinator % 3 + 1
    leader = cluster.brokers[leader_id]
    fill_cold(SimpleNamespace(bootstrap=leader.bootstrap, assignment=[leader_id]))
    with closing(Consumer({"bootstrap.servers": cluster.bootstrap, "group.id": "replay", "client.id": "member", "enable.auto.commit": False,
                           "max.partition.fetch.bytes": 50_000, "fetch.wait.max.ms": 50, "log_level": 0})) as consumer:
        consumer.subscribe(["cold"])
        polls_until(consumer.assignment, "an assignment")
        leader.wait_cold("cold")
        # Any client may read the group (3, allow) but not describe it (8, deny), so the brokers rely on ClusterAction.
        acls = [{"ResourceType": 3, "ResourceName": "replay", "ResourcePatternType": 3, "Principal": "User:*", "Host": "*", "Operation": operation,
                 "PermissionType": permission} for operation, permission in ((3, 3), (8, 2))]
        equal([each["ErrorCode"] for each in call("CreateAcls", {"Creations": acls})["Results"]], [0, 0], "errors")
        set_broker_config(leader, "strandline.remote.fetch.group.requests.per.second", "replay:0.001")
        polls_until(lambda: cluster.metric(MEMBERS) == 3, "every broker to know the member")
        consumer.assign([TopicPartition("cold", 0, 0)])
        polls_until(lambda: leader.metric(THROTTLED, quota="remote_request_rate"), "a deferred read")
        require(not has_records("member"), "the member got cold records")
        wait_until(lambda: has_records("other"), "a cold read outside the group", 60)
        # A second member converts the group to a consumer group. It reads another topic, so the first member keeps its partition.
        with wire.Connection(cluster.brokers[coordinator].bootstrap, 30) as connection:
            raw_group.beat([raw_group.Member(connection, "replay", "new", SubscribedTopicNames=["none"])])
        polls_until(lambda: cluster.metric(MEMBERS) == 6, "every broker to know the members of the consumer group")
        set_broker_config(leader, "strandline.remote.fetch.group.requests.per.second", "")
        wait_until(lambda: has_records("member"), "a cold read without the limit", 60)


def replication(cluster):
    load.create(cluster, "orders", 3, retention_ms=-1)
    cluster.await_in_sync()
    # A request of the previous check's consumer can still be in progress.
    for client_id in ("tests", "rdkafka", "member"):
        set_quotas(cluster.bootstrap, [("user", "ANONYMOUS"), ("client-id", client_id)], request_percentage=1e9)
    set_quotas(cluster.bootstrap, [("user", None)], consumer_byte_rate=1, request_percentage=1e-9)
    for address in cluster.bootstrap.split(","):
        wait_until(lambda: len(describe(address)[2]) == 4, "the quota on every broker")
    producer = load.producer(cluster.bootstrap, transactional_id="exempt", retry_backoff_ms=10)
    producer.init_transactions(60)
    for _ in range(2):
        producer.begin_transaction()
        for partition in range(3):
            producer.produce("orders", bytes(30_000), partition=partition)
        producer.commit_transaction(60)
    # The first transaction's markers are written, or the second one could not have begun.
    equal([cluster.metric(THROTTLED, quota=key) for key in ("consumer_byte_rate", "request_percentage")], [0, 0], "throttled requests")

    def is_throttled():
        with wire.Connection(wire.leader_of(cluster.bootstrap, "orders"), 30) as connection:
            return connection.ask(1, 12, wire.fetch_body("orders")).int32() > 0

    wait_until(is_throttled, "a throttled consumer")
    equal(cluster.complaints(EXPECTED_AFTER_FAULTS), [], "log lines")


def main():
    suite = Suite("quotas")
    with tempfile.TemporaryDirectory() as folder, suite.story():
        single_broker(suite, Path(folder))
    settings = {"transaction.state.log.num.partitions": "1", "offsets.topic.num.partitions": "1",
                "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found": "true",
                "strandline.cluster.secret": "a secret of the cluster"}
    with suite.story(), Cluster(settings=settings) as cluster:
        with suite.check("cluster: a leader limits the cold reads of a group that another broker coordinates"):
            group_quota(cluster)
        with suite.check("cluster: every broker has the quotas; followers and transaction coordinators are exempt"):
            replication(cluster)
    suite.finish()


if __name__ == "__main__":
    main()
