"""The commands that use only Kafka's APIs, against Strandline and Apache Kafka. librdkafka is the independent client."""

import contextlib
import json
import os
import pty
import signal
import subprocess

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

import access
import messages
import wire
from broker import free_ports, inherited
from certificates import Authority
from client_commands import Commands, json_lines
from kafka_peer import Kafka
from operated import DAY_MS, eventually
from s3_server import S3Server
from share_queue import Queue
from share_session import Ack
from strandline import Strandline, binary

SCRAM = "org.apache.kafka.common.security.scram.ScramLoginModule required"
HOSTILE = "a\x1b[2J\x9b\u202eb"
NEW_YEAR_MS = 1_704_067_200_000


class Site(Commands):
    """A broker with ACLs. Clients of its plain listener are super users, and the other listener needs TLS and SCRAM."""

    def __init__(self, kind, folder):
        self.folder, self.secure, authority = folder, f"127.0.0.1:{free_ports(1)[0]}", Authority("commands")
        (folder / "ca.pem").write_bytes(authority.pem)
        (folder / "broker.pem").write_bytes(authority.issue("CN=broker"))
        self.broker = kind(access.authorizer("ANONYMOUS"), S3Server.environment())
        listeners = f"PLAINTEXT://{self.broker.bootstrap},USERS://{self.secure}"
        self.broker.settings |= {
            "listeners": listeners + (",CONTROLLER://127.0.0.1:@CONTROLLER@" if kind is Kafka else ""),
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_SSL",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
            "listener.name.users.scram-sha-256.sasl.jaas.config": f"{SCRAM};",
            "listener.name.users.scram-sha-512.sasl.jaas.config": f"{SCRAM};",
            "ssl.keystore.type": "PEM",
            "ssl.keystore.location": folder / "broker.pem",
            "num.partitions": 1,
            # Verification would prevent a hanging transaction.
            "transaction.partition.verification.enable": "false",
            "log.retention.ms": -1,
            "log.cleaner.backoff.ms": 200,
        }
        super().__init__(self.broker.bootstrap)

    def login(self, user, password):
        file = self.folder / f"{user}-{password}.properties"
        file.write_text(
            f"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={self.folder}/ca.pem\n"
            f'sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config={SCRAM} username="{user}" password="{password}";\n'
        )
        return Commands(self.secure, "--command-config", file)

    def producer(self, settings):
        return Producer({"bootstrap.servers": self.bootstrap, **settings})

    def consumer(self, group, protocol="classic"):
        settings = {"group.id": group, "group.protocol": protocol, "enable.auto.commit": False}
        return contextlib.closing(Consumer({"bootstrap.servers": self.bootstrap, **settings}))

    def write_days(self, topic, days):
        """Creates a topic with a record for each of these days in January 2024."""
        self.run("topics create", topic)
        records = [{"timestamp": NEW_YEAR_MS + (day - 1) * DAY_MS, "value": str(day)} for day in days]
        self.run("produce --json", topic, stdin=json_lines(records))


def topics_are_created_grown_and_deleted(site):
    site.run("topics create orders --dry-run")
    site.run("topics create orders -p 2 --set retention.ms=90d")
    assert "TopicAlreadyExists" in site.error("topics create orders")
    assert site.result("topics create orders --if-not-exists")["existed"]
    site.run("topics grow orders -p 4 --dry-run")
    site.run("topics grow orders -p 3")
    site.run("produce orders -p 2", stdin=b"a\n\nb")
    assert b"would have deleted" in site.run("topics delete orders --dry-run")
    topic = site.result("topics describe orders")
    assert [each["end"] for each in topic["partitions"]] == [0, 0, 3]
    assert ("retention.ms", str(90 * DAY_MS)) in [(each["name"], each["value"]) for each in topic["settings"]]
    assert b"orders 3 1 0 0".split() in [line.split() for line in site.run("topics list").splitlines()]
    cluster = site.result("cluster --check")
    assert (cluster["brokers"][0]["port"], cluster["voters"][0]["role"]) == (site.broker.port, "controller")
    site.run("topics delete orders")
    for command in ("produce", "consume", "topics describe", "topics delete", "configs get --topic"):
        assert "topic orders does not exist" in site.error(command, "orders")
    assert ("orders", 0) not in wire.partitions(site.bootstrap)


def settings_change_one_at_a_time(site):
    def await_values(target, source, expected):
        def values():
            return {each["name"]: each["value"] for each in site.result(f"configs get {target}") if each["source"] == source}

        eventually(lambda: {name: values().get(name) for name in expected} == expected, str(expected))

    site.run("topics create tuned --set segment.ms=1h --set retention.ms=1d")
    site.run("configs set --topic tuned segment.ms=2h --dry-run")
    site.run("configs set --topic tuned retention.bytes=2GiB")
    site.run("configs unset --topic tuned retention.ms")
    await_values("--topic tuned", "topic", {"segment.ms": "3600000", "retention.bytes": str(2 << 30), "retention.ms": None})
    site.run("configs set --group tuned share.auto.offset.reset=earliest share.record.lock.duration.ms=45s")
    site.run("configs unset --group tuned share.auto.offset.reset")
    await_values("--group tuned", "group", {"share.record.lock.duration.ms": "45000", "share.auto.offset.reset": None})
    assert "has no setting" in site.error("configs unset --group tuned share.offset.reset")
    (site.folder / "value").write_text("2000000\n")
    for target, source in (("--cluster", "cluster"), (f"--broker {site.result('cluster')['brokers'][0]['broker']}", "broker")):
        site.run(f"configs set {target} --from-file", f"message.max.bytes={site.folder}/value")
        await_values(target, source, {"message.max.bytes": "2000000"})
    assert "colour" in site.error("configs set --topic tuned colour=red")
    assert "duration" in site.error("configs set --topic tuned retention.ms=soon", code=2)
    assert "broker 9 is unknown" in site.error("configs get --broker 9")


def json_lines_lose_nothing(site):
    site.run("topics create original -p 3")
    site.run("topics create copy -p 3")
    samples = [None, b"", bytes(range(256)), HOSTILE.encode(), b'{"base64":"AA=="}\n' * 50]
    headers, sent = [("same", b"\xff"), ("same", None), ("", b"")], []
    for number, codec in enumerate(("none", "gzip", "snappy", "lz4", "zstd")):
        producer = site.producer({"compression.type": codec})
        for value in samples:
            sent.append((number % 3, NEW_YEAR_MS - len(sent), samples[number], value, headers))
            producer.produce("original", value, samples[number], number % 3, timestamp=sent[-1][1], headers=headers)
        assert producer.flush(30) == 0
    site.run("produce copy --json -z zstd", stdin=site.run("consume original --json"))
    with site.consumer("copy") as consumer:
        consumer.assign([TopicPartition("copy", index, 0) for index in range(3)])
        read = [(it.partition(), it.timestamp()[1], it.key(), it.value(), it.headers()) for it in consumer.consume(len(sent), 30)]
    assert sorted(read, key=lambda each: each[0]) == sorted(sent, key=lambda each: each[0])


def keys_get_kafkas_partitions(site):
    site.run("topics create keyed -p 7")
    keys = ["k" * length + end for length in range(12) for end in ("", "é")]
    producer = site.producer({"partitioner": "murmur2"})
    for key in keys:
        producer.produce("keyed", "a::b", key)
    assert producer.flush(30) == 0
    site.run("produce keyed -k ::", stdin=site.run("consume keyed -k ::"))
    site.run(
        "produce keyed --json --repartition", stdin=json_lines({"key": key, "value": "a::b", "partition": 9} for key in keys)
    )
    found = [(each["key"], each["value"], each["partition"]) for each in site.records("keyed")]
    assert (len(found), len(set(found))) == (3 * len(keys), len(keys))


def bad_input_stops_at_its_line(site):
    site.run("topics create strict --set max.message.bytes=2000 --set message.timestamp.after.max.ms=1h")
    good = json_lines({"value": str(number)} for number in range(500))
    cases = {
        b"{": "EOF",
        b'{"key":"k"}': "missing field `value`",
        b'{"value":{"base64":"?"}}': "base64",
        b'{"value":null,"partition":-1}': "no partition -1",
        b'{"value":null,"timestamp":99999999999999}': "InvalidTimestamp",
        b'{"value":"%s"}' % (b"x" * 3000): "max.message.bytes",
    }
    for line, cause in cases.items():
        error = site.error("produce strict --json -z none", stdin=good + b"\n" + line + b"\n" + good)
        assert all(part in error for part in ("line 502:", cause, "wrote 500 records")), error
    assert "line 1: it lacks the key separator" in site.error("produce strict -k :", stdin=b"a\n")
    assert site.values("strict") == [str(number) for number in range(500)] * len(cases)


def a_signal_stores_the_complete_lines_and_names_the_next(site):
    for number in (signal.SIGINT, signal.SIGTERM):
        site.run("topics create", topic := number.name)
        with site.start(f"produce {topic} -k : -Z") as command:
            os.write(command.stdin.fileno(), b"a:1\n\na:\nb:cut o")
            eventually(lambda topic=topic: len(site.records(topic)) == 2, "the complete lines")
            command.send_signal(number)
            assert command.wait(60) == 1
            assert b"exactly the lines before line 4 are stored" in command.stderr.read()
        assert [each["value"] for each in site.records(topic)] == ["1", None]


def ranges_allow_for_unordered_timestamps(site):
    site.write_days("days", [1, 3, 1, 5, 2, 9, 4])
    assert site.values("days --from 2024-01-02 --to 2024-01-05") == list("324")
    assert site.values("days --from 2024-01-02 --to 2024-01-05 --max-lateness 2d") == list("32")
    assert site.values("days --from 2024-01-05 --to -1h") == list("59")
    assert site.values("days --from 2 --to 4") == site.values("days --from 2 -n 2") == list("15")
    assert site.values("days --from -1h") == site.values("days --from 99") == []
    assert "after --to" in site.error("consume days --from now --to -1h", code=2)
    assert "no partition 1" in site.error("consume days -p 1")


def only_committed_records_are_printed(site):
    site.run("topics create paid")
    producer = site.producer({"transactional.id": "payer"})
    producer.init_transactions(60)
    for value, end in zip("abcde", [producer.abort_transaction, producer.commit_transaction] * 2 + [producer.flush], strict=True):
        producer.begin_transaction()
        producer.produce("paid", value)
        producer.flush(30)
        end(30)
    assert (site.values("paid"), site.values("paid --uncommitted")) == (list("bd"), list("abcde"))
    assert "paid-0 is incomplete" in site.warnings("consume paid")
    assert site.warnings("consume paid --uncommitted") == site.warnings("consume paid --to 3") == ""
    assert [site.values(f"paid --last {count}") for count in range(4)] == [[], ["d"], list("bd"), list("bd")]
    assert [it["partitions"] for it in site.result("transactions list")] == [["paid-0"]]
    assert "no such transaction hangs" in site.error("transactions abort paid --idle 0s")
    site.run("transactions fence payer")
    assert (site.values("paid"), site.warnings("consume paid"), site.result("transactions list")) == (list("bd"), "", [])


def compaction_leaves_gaps(site):
    site.run("topics create latest --set cleanup.policy=compact --set segment.ms=1s --set min.cleanable.dirty.ratio=0")
    for number, keys in enumerate(("abb", "bb", "cb", "z")):
        records = [{"key": key, "value": key, "timestamp": NEW_YEAR_MS + number * DAY_MS} for key in keys]
        site.run("produce latest --json", stdin=json_lines(records))

    def is_compacted():
        site.run("produce latest -k :", stdin=b"z:z")
        return site.values("latest --to 7") == list("acb")

    eventually(is_compacted, "compaction")
    assert site.values("latest --from 1 --to 4") == []


def groups_show_their_lag_and_are_reset_when_idle(site):
    site.write_days("work", [1, 2, 3, 4, 5])
    for group in ("classic", "consumer"):
        assert "--topic" in site.error("groups reset --to start", group)
        site.run("groups reset --topic work --to 2024-01-03", group)
        with site.consumer(group, group) as consumer:
            consumer.subscribe(["work"])
            assert consumer.poll(60).value() == b"3"
            assert site.result("groups reset --to start --dry-run", group)["partitions"][0]["change"] == -2
            found = site.result("groups describe", group)
            assert (found["lag"], found["partitions"][0]["member"]) == (3, consumer.memberid())
            assert "active members" in site.error("groups reset --to start", group)
            assert "active members" in site.error("groups delete", group)
        eventually(lambda group=group: site.run("groups reset --to 99", group), "an idle group")
        site.run("groups reset --to start --dry-run", group)
        assert site.result("groups delete --dry-run", group)["partitions"][0]["offset"] == 5
        assert group in [each["group"] for each in site.result("groups list")]
        site.run("groups delete", group)
        assert "does not exist" in site.error("groups describe", group)


def share_groups_show_their_lag_and_are_reset_when_idle(site):
    queue = Queue(site, "jobs").create()
    queue.write(10)
    site.run("groups reset plain --topic jobs --to end")
    assert "not a share group" in site.error("groups reset plain --share --to start")
    site.run("configs set --group planned share.auto.offset.reset=earliest")
    site.run("groups reset planned --topic jobs --to end")
    assert {it["group"]: it["type"].lower() for it in site.result("groups list")}["planned"] == "share"
    site.run("groups reset jobs --share --topic jobs --to 2")
    assert {it["group"]: it["type"].lower() for it in site.result("groups list")}["jobs"] == "share"
    for member in "ab":
        queue.group.join(member, "jobs")
    session = queue.session()
    assert min(session.take(8)) == 2
    assert session.close(Ack(2, 3), Ack(7, 9)) == 0
    queue.await_progress(4, 3)
    found = site.result("groups describe jobs")
    assert (found["type"], found["lag"], sorted(it["member"] for it in found["members"])) == ("share", 3, ["a", "b"])
    assert [(it["offset"], it["end"], it["member"], it["members"]) for it in found["partitions"]] == [(4, 10, None, 2)]
    assert site.result("groups reset jobs --to start --dry-run")["partitions"][0]["change"] == -4
    for command in ("groups reset jobs --to start", "groups delete jobs"):
        assert "active members" in site.error(command)
    for member in "ab":
        queue.group.leave(member)
    site.run("groups reset jobs --to 1")
    queue.await_progress(1, 9)
    assert b"share group jobs: Empty, 0 members, lag 9" in site.run("groups delete jobs")
    assert "does not exist" in site.error("groups describe jobs")
    queue.disconnect()


def a_terminal_gets_text_and_a_pipe_gets_bytes(site):
    site.run("topics create hostile")
    line = f"{HOSTILE}:{HOSTILE}\n".encode()
    site.run("produce hostile -k :", stdin=line)
    assert site.run("consume hostile -k :") == line
    site.run("groups reset --topic hostile --to end", HOSTILE)
    texts = [site.error("groups describe", f"no{HOSTILE}")]
    for command in ("consume hostile -k :", "consume hostile --json", "groups list", "groups list --json"):
        screen, terminal = pty.openpty()
        with site.start(command, stdout=terminal) as process:
            assert process.wait(30) == 0
        os.close(terminal)
        shown = b""
        with open(screen, "rb", buffering=0) as file, contextlib.suppress(OSError):
            while part := file.read(4096):
                shown += part
        texts.append(shown.decode())
    assert all("[2J" in text and not set(text) & set("\x1b\x9b\u202e") for text in texts), texts


def a_closed_pipe_is_a_normal_end(site):
    site.run("topics create piped")
    site.run("produce piped", stdin=(b"x" * 999 + b"\n") * 2000)
    for command in ("consume piped", "consume piped --from 1999 --follow"):
        with site.start(command) as process:
            assert len(process.stdout.readline()) == 1000
            process.stdout.close()
            assert process.wait(30) == 0
            assert b"strandline:" not in process.stderr.read()


def mistakes_that_the_protocol_accepts_are_named(site):
    site.run("topics create mistaken --set retention.ms=7d")
    new, old = {"value": "new"}, {"value": "old", "timestamp": NEW_YEAR_MS}
    assert "older" not in site.warnings("produce mistaken --json", json_lines([new]))
    warnings = site.warnings("produce mistaken --json", json_lines([new, old, old]))
    assert "line 2 is older than the topic's retention.ms" in warnings
    assert "line 3" not in warnings
    assert "write that time as 2026-12-10" in site.error("consume mistaken --from 20261210")
    assert "after the end" in site.warnings("consume mistaken --from 99")
    assert "after the end" not in site.warnings("consume mistaken --from 1")
    assert "has no setting retension.ms" in site.error("configs unset --topic mistaken retension.ms")
    assert "has no setting retension.ms" in site.warnings("configs unset --cluster retension.ms")
    site.write_days("aged", [1, 2])
    assert "expire up to 2 records" in site.warnings("configs set --topic aged retention.ms=1d --dry-run")
    adding = "acls add --dry-run --operation read"
    assert site.warnings(f"{adding} --principal user:a --topic a* --host localhost").count("may match nothing") == 3
    assert "may match" not in site.warnings(f"{adding} --principal a --topic * --host ::1")


def users_log_in_and_acls_limit_them(site):
    site.write_days("team-a", [1])
    assert "empty" in site.error("users set alice", code=2)
    site.run("users set alice --mechanism scram-sha-256", stdin=b"other")
    site.run("users set alice", stdin=b"secret\n")
    site.run("users delete alice --dry-run")
    eventually(lambda: len(site.result("users list")) == 2, "two credentials")
    alice = site.login("alice", "secret")
    eventually(lambda: "ACLs do not allow" in alice.error("consume team-a"), "a login")
    assert "the password is wrong" in site.login("alice", "wrong").error("topics list")
    (site.folder / "tls").write_text(f"security.protocol=SSL\nssl.truststore.location={site.folder}/ca.pem\n")
    assert "needs a login" in Commands(site.secure, "--command-config", site.folder / "tls").error("topics list")
    site.run("acls add --principal alice --topic team- --prefixed --operation read,write")
    site.run("acls add --principal alice --topic team-a --operation write --deny")
    eventually(lambda: len(site.result("acls list --topic team-a")) == 3, "three ACLs")
    assert len(site.result("acls delete --principal alice --dry-run")["acls"]) == 2
    assert "no ACL matches" in site.error("acls delete --topic team-a")
    assert "--principal" in site.error("acls delete", code=2)
    assert "ACLs do not allow" in alice.error("produce team-a", stdin=b"denied")
    site.run("acls delete --topic team-a --deny")
    eventually(lambda: alice.run("produce team-a", stdin=b"2"), "the permission")
    assert alice.values("team-a") == list("12")
    if isinstance(site.broker, Kafka):
        assert "must be Strandline" in site.error("topics upload team-a")
    else:
        assert "lacks ALTER on the topic" in alice.error("topics upload team-a")
        site.run("acls add --principal alice --topic team-a --operation alter")
        alice.run("topics upload team-a --timeout 1m")
    site.run("acls add --principal alice --cluster --operation alter")
    eventually(lambda: "would lock you out" in alice.error("users delete alice"), "the refusal")
    site.run("users delete alice")
    eventually(lambda: site.result("users list") == [], "no users")


def a_hanging_transaction_is_found_and_aborted(site):
    site.run("topics create stuck")
    _, producer_id, epoch = eventually(lambda: not (it := wire.init_producer_id(site.bootstrap, "ghost"))[0] and it, "an id")
    batch = wire.batch(wire.record(0, b"k", b"v"), attributes=0x10, base_timestamp=NEW_YEAR_MS, producer=(producer_id, epoch, 0))
    topics = [{"Name": "stuck", "PartitionData": [{"Records": batch}]}]
    with wire.Connection(site.bootstrap) as connection:
        assert not messages.errors(
            messages.call(connection, "Produce", 9, {"TransactionalId": "ghost", "Acks": 1, "TopicData": topics})
        )
    site.run("produce stuck", stdin=b"later")
    site.run("transactions abort stuck --dry-run")
    assert [(it["topic"], it["producer_id"]) for it in site.result("transactions find-hanging")] == [("stuck", producer_id)]
    site.run("users set partial", stdin=b"secret")
    site.run("acls add --principal partial --topic stuck --operation read")
    eventually(
        lambda: "all transactional ids" in site.login("partial", "secret").error("transactions abort stuck"), "the refusal"
    )
    assert site.values("stuck") == []
    site.run("transactions abort stuck -p 0 --start-offset 0")
    assert site.values("stuck") == ["later"]


def a_change_names_its_cluster_and_its_units(site):
    said = site.warnings("topics create units --set retention.ms=6min --set retention.bytes=2GB")
    assert all(it in said for it in (site.result("cluster")["cluster_id"], site.bootstrap, "6 minutes", "2000000000 bytes")), said
    assert "90 milliseconds" in site.warnings("configs set --topic units retention.ms=90ms")
    (site.folder / "days").write_text("90\n")
    for unclear in ("retention.ms=6m", "retention.ms=90", f"--from-file retention.ms={site.folder}/days"):
        assert "unit" in site.error(f"configs set --topic units {unclear}", code=2).replace("units", "")
    assert "2024-01-01 00:00:00 UTC" in site.warnings(f"groups reset units --topic units --to @{NEW_YEAR_MS // 1000}")
    assert "looks like a time" in site.error(f"groups reset units --to {NEW_YEAR_MS}")
    assert site.warnings("topics list") == ""


def windows_text_is_converted_or_named(site):
    for encoding, cause in (("utf-8", "CRLF"), ("utf-8-sig", "byte order mark"), ("utf-16", "UTF-16")):
        site.run("topics create", encoding)
        site.run("produce --text", encoding, stdin=(exact := "aé\r\nb".encode(encoding)))
        site.run("produce --json", encoding, stdin='{"value":"c"}\r\n'.encode(encoding))
        assert cause in site.warnings(f"produce {encoding}", exact)
        assert site.run("consume", encoding) == "aé\nb\nc\n".encode() + exact + b"\n"
    unmarked = "aé\r\nb".encode("utf-16-be")
    assert "save the input as UTF-8" in site.error("produce --text utf-16", stdin=unmarked)
    assert "UTF-16" in site.warnings("produce utf-16", unmarked)


def kcats_file_becomes_a_profile_that_logs_in(site):
    def run(line, code=0, cwd="/", **variables):
        env = {"XDG_CONFIG_HOME": site.folder, **variables}
        done = subprocess.run([binary(), *line.split()], env=env, cwd=cwd, text=True, capture_output=True, timeout=90)
        assert done.returncode == code, done
        return done.stdout + done.stderr

    password = 'new\\u"${file:x}'
    site.run("users set carol --mechanism SCRAM-SHA-256", stdin=b"old")
    eventually(lambda: b"carol" in site.run("users list"), "the user")
    site.run("users set carol", stdin=f"{password}\r\n".encode("utf-16"))
    site.run("acls add --principal carol --topic carols --operation create")
    (site.folder / "kcat.conf").write_text(
        f"metadata.broker.list={site.secure}\r\nsecurity.protocol=sasl_ssl\r\nssl.ca.location=ca.pem\r\n"
        f"sasl.mechanisms=SCRAM-SHA-256\r\nsasl.username=carol\r\nsasl.password={password}\r\n",
        "utf-16",
    )
    change = "topics create carols --dry-run"
    run(f"profile create plain --bootstrap-server {site.bootstrap} --use")
    eventually(lambda: f"{site.secure} (from kcat.conf)" in run(f"{change} -F kcat.conf", cwd=site.folder), "the login")
    assert "file:x" not in run("profile create secure -F kcat.conf", cwd=site.folder)
    assert (site.folder / "strandline/profiles/secure.properties").stat().st_mode & 0o077 == 0
    assert "from profile plain" in run(change)
    assert site.secure in run(change, STRANDLINE_PROFILE="secure")
    run("profile use secure")
    assert site.bootstrap in run(f"{change} --bootstrap-server {site.bootstrap}")
    run("profile set secure --set sasl.password=old")
    assert "the password is wrong" in run(change, code=1)
    assert "exists" in run("profile create secure", code=1)
    assert "cannot name" in run("profile delete ../secure", code=2)
    run("profile delete secure")
    assert "does not exist" in run("profile use secure", code=2)
    assert run("profile list").split()[3:] == ["plain", "false", site.bootstrap]


def several_topics_are_read_in_a_format(site):
    site.write_days("left", [1, 2, 3])
    site.write_days("right", [4])
    assert sorted(site.values(r"left right left --last 2 --format %t:%o:%v\n")) == ["left:1:2", "left:2:3", "right:0:4"]
    assert site.values("left --to 2024-01-03 --last 1") == site.values("left -o @2024-01-02:24h") == ["2"]
    with site.start("consume left right --last 1 --follow -n 3") as process:
        assert {process.stdout.readline(), process.stdout.readline()} == {b"3\n", b"4\n"}
        site.run("produce right", stdin=b"new")
        assert process.stdout.read() == b"new\n"


def a_trim_deletes_no_more_than_was_meant(site):
    site.write_days("trimmed", [1, 2, 5, 3])
    for position, cause in ((5, "after the end"), (NEW_YEAR_MS, "looks like a time"), ("2999-01-01", "future")):
        assert cause in site.error("topics trim trimmed --to", position)
    site.run("topics trim trimmed --to end --dry-run")
    site.run("topics trim trimmed --to 2024-01-04")
    assert site.values("trimmed") == list("53")
    assert all("records are deleted" in site.warnings(f"consume trimmed --from {it}") for it in (1, "2024-01-01"))


def offsets_go_to_a_file_and_back(site):
    site.write_days("saved", [1, 2, 3])
    site.run("groups reset saver --topic saved --to 2")
    site.run("groups import loader -", stdin=site.run("groups export saver"))
    site.run("groups import sharer - --share", stdin=site.run("groups export saver --json"))
    assert "line 2: topic zero does not exist" in site.error("groups import loader -", stdin=b"saved,0,1\nzero,0,0")
    assert "--nearest" in site.error("groups import loader -", stdin=b"saved 0 9")
    assert site.run("groups export loader") == site.run("groups export sharer") == b"saved,0,2\n"
    site.run("groups import loader - --nearest", stdin=b"saved 0 9")
    assert site.run("groups export loader") == b"saved,0,3\n"


def quotas_are_set_and_removed(site):
    owner = "--user bob --default-client-id"
    assert "(2 MiB) per second" in site.warnings(f"quotas set {owner} producer_byte_rate=2MiB request_percentage=12.5")
    site.run(f"quotas set {owner} producer_byte_rate=1 --dry-run")
    site.run(f"quotas unset {owner} request_percentage")
    expected = [({"user": "bob", "client-id": None}, 2 << 20)]
    eventually(lambda: [(it["entity"], it["value"]) for it in site.result("quotas list --user bob")] == expected, "one quota")
    assert site.result("quotas list --default-user") == []
    assert "speed" in site.error(f"quotas set {owner} speed=1", code=2)


def headers_are_added_and_the_codec_suits_all_clients(site):
    site.run("topics create headed")
    site.run("produce headed -H a=1 --header b:x=y", stdin=b"plain")
    site.run("produce headed --json -H a=", stdin=json_lines([{"value": "v", "headers": [{"key": "a", "value": "own"}]}]))
    assert site.values(r"headed --format %h\n") == ["a=1,b=x=y", "a=own,a="]
    assert "NAME=VALUE" in site.error("produce headed -H a", code=2)
    assert b"[default: gzip]" in site.run("produce --help")
    # Only compression lets this fit max.message.bytes.
    site.run("produce headed", stdin=b"x" * (2 << 20))


def a_name_that_is_new_is_pointed_out(site):
    site.write_days("spelt", [1])
    for line in (
        "groups reset speller --topic spelt --to end",
        "users set speller",
        "quotas set --user speller request_percentage=99",
    ):
        assert "so this creates" in site.warnings(line, b"secret")
        eventually(lambda line=line: "creates" not in site.warnings(line, b"secret"), "a known name")
    for line in (
        "configs set --group {} consumer.session.timeout.ms=50s",
        "acls add --principal {} --cluster --operation describe",
        "acls add --principal * --group {} --operation read",
        "acls add --principal * --group {} --prefixed --operation read",
    ):
        assert "check the name" in site.warnings(line.format("spelller") + " --dry-run")
        assert "check the name" not in site.warnings(line.format("speller") + " --dry-run")
    assert "found no topic splet" in site.warnings("acls add --principal * --topic splet --operation read --dry-run")
    assert "found no SCRAM user spelller" in site.warnings("quotas set --user spelller request_percentage=9 --dry-run")
    site.run("quotas unset --user speller request_percentage")
    assert "cannot be undone" in site.warnings("users delete speller")


def each_printed_command_undoes_its_removal(site):
    def undone(removal, query, stdin=b""):
        before = eventually(lambda: site.run(query), "the state")
        commands = [line.split(" run: ")[1] for line in site.warnings(removal, stdin).splitlines() if " run: " in line]
        assert commands, removal
        for command in commands:
            script = f'strandline() {{ "$0" "$@"; }}; {command}'
            subprocess.run(["sh", "-c", script, binary()], env=inherited(), check=True, timeout=90)
        eventually(lambda: site.run(query) == before, f"the state before {removal}")

    site.write_days("regret", [1, 2, 3])
    site.run("groups reset it's$odd --topic regret --to 1")
    site.run("acls add --principal regretful --topic regret --prefixed --deny --host ::1 --operation read,describe-configs")
    site.run("quotas set --user regretful --default-client-id request_percentage=12.5")
    site.run("configs set --topic regret segment.ms=1h")
    eventually(lambda: b"3600000" in site.run("configs get --topic regret"), "the last change")
    undone("groups reset it's$odd --to end", "groups export it's$odd")
    undone("groups delete it's$odd", "groups export it's$odd")
    assert "run: strandline groups delete novice" in site.warnings("groups reset novice --topic regret --to end")
    site.run("topics create unread -p 3")
    site.run("groups reset novice --topic unread -p 1 --to end")
    advice = site.warnings("groups reset novice --topic unread --to end")
    assert "run: strandline groups reset novice --topic unread --partition 0,2 --to start" in advice
    undone("acls delete --principal regretful --deny", "acls list --principal regretful")
    undone("quotas unset --user regretful --default-client-id request_percentage", "quotas list --user regretful")
    undone("configs unset --topic regret segment.ms", "configs get --topic regret")
    undone("apply -", "configs get --topic regret", stdin=b"topics: {regret: {}}")
    assert "cannot be undone" in site.warnings("topics trim regret --to 1")
    assert "undo" not in site.warnings("configs set --topic regret retention.ms=forever")
    # The broker's own file has the same value.
    assert "undo" not in site.warnings("configs set --cluster log.retention.ms=forever")
    eventually(lambda: b"log.retention.ms" in site.run("configs get --cluster"), "the default")
    assert "depending on a value" in site.warnings("configs unset --cluster log.retention.ms")
    if isinstance(site.broker, Kafka):
        assert "cannot be undone" in site.warnings("configs set --topic regret retention.ms=900d")
        assert "cannot be undone" in site.warnings("topics delete regret")
        return
    site.run("topics upload regret")
    undone("configs set --topic regret retention.ms=1d", "consume regret")
    undone("topics delete regret", "consume regret")
    site.run("topics create untiered --set remote.storage.enable=false")
    assert "cannot be undone" in site.warnings("configs set --topic untiered retention.ms=1d")
    assert "cannot be undone, because it was neither tiered" in site.warnings("topics delete untiered")
    assert "cannot be undone" in site.warnings("undelete untiered --purge")


def feature_levels_go_down_and_up(site):
    def level():
        return {it["feature"]: it["level"] for it in site.result("features list")}["group.version"]

    site.run("features downgrade group.version=0")
    site.run("features upgrade group.version=1 --dry-run")
    assert "is an upgrade" in site.error("features downgrade group.version=1")
    assert "unknown" in site.error("features upgrade group=1")
    assert level() == 0
    site.run("features upgrade", "group.version=1" if isinstance(site.broker, Kafka) else "--all")
    assert level() == 1


# One test runs all steps, so that Kafka starts once and not in each worker.
@pytest.mark.parametrize("kind", [Strandline, pytest.param(Kafka, marks=pytest.mark.long)])
def test_commands(kind, tmp_path, subtests):
    site = Site(kind, tmp_path)
    with site.broker:
        for step in (
            topics_are_created_grown_and_deleted,
            settings_change_one_at_a_time,
            json_lines_lose_nothing,
            keys_get_kafkas_partitions,
            bad_input_stops_at_its_line,
            a_signal_stores_the_complete_lines_and_names_the_next,
            ranges_allow_for_unordered_timestamps,
            only_committed_records_are_printed,
            compaction_leaves_gaps,
            groups_show_their_lag_and_are_reset_when_idle,
            share_groups_show_their_lag_and_are_reset_when_idle,
            a_terminal_gets_text_and_a_pipe_gets_bytes,
            a_closed_pipe_is_a_normal_end,
            mistakes_that_the_protocol_accepts_are_named,
            users_log_in_and_acls_limit_them,
            a_hanging_transaction_is_found_and_aborted,
            a_change_names_its_cluster_and_its_units,
            windows_text_is_converted_or_named,
            kcats_file_becomes_a_profile_that_logs_in,
            several_topics_are_read_in_a_format,
            a_trim_deletes_no_more_than_was_meant,
            offsets_go_to_a_file_and_back,
            quotas_are_set_and_removed,
            headers_are_added_and_the_codec_suits_all_clients,
            a_name_that_is_new_is_pointed_out,
            each_printed_command_undoes_its_removal,
            feature_levels_go_down_and_up,
        ):
            with subtests.test(step.__name__):
                step(site)
        assert site.broker.complaints() == []


def test_an_http_port_is_named():
    with Strandline({}, S3Server.environment()) as broker:
        assert "serves HTTP" in Commands(broker.http).error("topics list")


def test_cluster_waits_for_brokers_that_do_not_run_yet(operate):
    site = operate(2, roles={1: "broker,controller", 2: "broker"})
    with Commands(site.nodes[1].bootstrap).start("cluster --json --wait-for 2") as command:
        assert b"waiting for 2 brokers" in command.stderr.readline()
        site.start(1)
        assert any(b"found 1" in line for line in command.stderr)
        site.start(2)
        assert len(json.load(command.stdout)["brokers"]) == 2
