"""The HTTP API sends records, filters JSON, and says what a read lacks."""

import time

import pytest
from confluent_kafka import Producer

from client_commands import Commands, json_lines
from console_api import Api, events
from operated import eventually
from s3_server import S3Server
from share_queue import Queue
from share_session import REJECT, Ack
from strandline import Strandline


@pytest.fixture(scope="module")
def node():
    with Strandline({}, S3Server.environment()) as broker:
        yield broker
        assert broker.complaints() == []


@pytest.fixture
def api(node):
    return Api(node.http)


def export(api, topic, **query):
    """Returns the number of records, and why some may be missing."""
    with api.open(f"topics/{topic}/export", **query) as response:
        why = response.getheader("Strandline-Incomplete", "")
        assert ("incomplete" in response.getheader("Content-Disposition")) == bool(why)
        return len(response.read().splitlines()), why


def test_a_record_keeps_its_bytes_and_gets_the_partition_of_its_key(node, api):
    api("POST topics", {"name": "sent", "partitions": 7.0, "settings": {"cleanup.policy": "compact", "max.message.bytes": "200"}})
    record = {"key": "kö", "value": {"base64": "/wA="}, "headers": [{"key": "h", "value": None}]}
    commands, route = Commands(node.bootstrap), "POST topics/sent/messages"
    commands.run("produce sent --json", stdin=json_lines([record]))
    assert api(route, record)["offset"] == 1
    assert api(route, {"key": "kö", "value": "x" * 5000})["offset"] == 2
    for body, why in [
        ({"key": "k"}, "missing field `value`"),
        ({"value": "v"}, "key"),
        ({**record, "partition": 7}, "no partition 7"),
        ({**record, "value": {"base64": "?"}}, "base64"),
        ({**record, "value": str(7**2000)}, "max.message.bytes"),
    ]:
        assert why in api.refusal(route, body)
    _, second, _ = commands.records("sent")
    assert second.items() >= record.items()


def test_key_partition_finds_the_exact_key_in_every_partition(node, api):
    api("POST topics", {"name": "keyed", "partitions": 7})
    # Unlike its default, this partitioner of librdkafka is Java's.
    producer = Producer({"bootstrap.servers": node.bootstrap, "partitioner": "murmur2_random"})
    for value in ("first", "second"):
        producer.produce("keyed", value, "kö")
    assert producer.flush(60) == 0
    by_key = {"filter": "kö", "field": "key"}
    home = api.messages("keyed", **by_key)[0]["partition"]
    stray = {"key": "kö", "value": "stray", "partition": (home + 1) % 7}
    api("POST topics/keyed/messages", stray)
    assert len(api.messages("keyed", **by_key)) == 3
    assert export(api, "keyed", **by_key) == (3, "")

    api("POST topics/keyed/messages", {"key": "köln", "value": "other", "partition": home})
    by_key["key_partition"] = True
    assert export(api, "keyed", **by_key) == (3, "")
    with api.open("topics/keyed/tail", **by_key) as tail:
        api("POST topics/keyed/messages", {"key": "köln", "value": "other", "partition": stray["partition"]})
        api("POST topics/keyed/messages", stray)
        assert next(events(tail, "message"))["value"]["text"] == "stray"
    assert "needs the whole key" in api.refusal("topics/keyed/messages", key_partition=True)


@pytest.mark.parametrize("copy", ["true", "false"])
def test_a_dead_letter_returns_its_record_to_the_queue(node, api, copy):
    name, prefix = f"jobs-{copy}", "errors.deadletterqueue"
    Queue(node, f"dlq.{name}").create({f"{prefix}.group.enable": "true", "cleanup.policy": "compact"})
    queue = Queue(node, name).create().subscribe({f"{prefix}.topic.name": f"dlq.{name}", f"{prefix}.copy.record.enable": copy})
    record = {"key": None, "value": "job", "headers": [{"key": "trace", "value": "7"}]}
    api(f"POST topics/{name}/messages", record)
    session = queue.session()
    session.take(1)
    assert session.acknowledge(Ack(0, 0, [REJECT])) == 0
    eventually(lambda: api.messages(f"dlq.{name}"), "the dead letter")
    route = f"POST topics/dlq.{name}/partitions/0/messages/0/resend"
    assert api(route, {}) == {"topic": name, "partition": 0, "offset": 1}
    assert session.take(1) == {1: 1}
    assert api(f"topics/{name}/export")[1].items() >= record.items()
    assert "no dead letter" in api.refusal(route.replace("dlq.", ""), {})
    queue.disconnect()
    if copy == "false":
        api(f"DELETE topics/{name}")
        queue.create()
        assert "has no copy" in api.refusal(route, {})
        queue.write(1)
        assert "may be another one" in api.refusal(route, {})


def test_a_letter_from_a_producer_needs_a_confirmation(node, api):
    Queue(node, "target").create().write(1)
    headers = [
        {"key": f"__dlq.errors.{key}", "value": it} for key, it in [("topic", "target"), ("partition", "0"), ("offset", "0")]
    ]
    for takes_letters, why in [("false", "no broker"), ("true", "differs")]:
        Queue(node, name := f"forged-{takes_letters}").create({"errors.deadletterqueue.group.enable": takes_letters})
        api(f"POST topics/{name}/messages", {"value": "forged", "headers": headers})
        assert why in api.refusal(f"POST topics/{name}/partitions/0/messages/0/resend", {})


def test_an_export_from_a_time_names_deleted_records(node, api):
    Queue(node, "trimmed").create().write(3)
    assert export(api, "trimmed", from_="-1h") == (3, "")
    commands = Commands(node.bootstrap)
    for unclear in ("@-3600", "@2026"):
        assert b"ambiguous" in commands.run(f"topics trim trimmed --to {unclear}", code=2)
    commands.run("topics trim trimmed --to 1")
    assert export(api, "trimmed", from_="-1h") == (2, "the records before offset 1 of partition 0 were deleted")


def test_a_json_condition_applies_to_searches_tails_and_exports(api):
    api("POST topics", {"name": "json"})
    with api.open("topics/json/tail", where="to.id = 7") as tail:
        for value in ('{"id": 7}', "to.id = 7", None, '{"to": {"id": 7}}', '{"to": {"id": 77}}'):
            api("POST topics/json/messages", {"key": '{"n": 1}', "value": value})
        assert next(events(tail, "message"))["offset"] == 3
    assert "offset 1 of partition 0 is not JSON" in api("topics/json/messages", where="to")[-1]["end"]["detail"]
    assert [it["offset"] for it in api.messages("json", where="to.id > 1", filter="77")] == [4]
    assert (export(api, "json", where="to", from_=2), export(api, "json", where="n=1", field="key")) == ((2, ""), (5, ""))
    assert "needs a value" in api.refusal("topics/json/messages", where="id =")


def test_an_export_finds_the_records_after_one_from_a_fast_clock(node, api):
    queue, end = Queue(node, "late").create(), f"@{int(time.time() * 1000) - 60_000}"
    queue.write(1)
    queue.write(3, age_ms=3_600_000)
    Commands(node.bootstrap).run("produce late", stdin=b"v\n" * 100_001)
    assert export(api, "late", to=end) == (3, "")
    assert "late records" in export(api, "late", to=end, include_late="false")[1]


def test_every_read_names_an_open_transaction(node, api):
    Queue(node, "held").create().write(2)
    producer = Producer({"bootstrap.servers": node.bootstrap, "transactional.id": "held"})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("held", "open")
    producer.flush(30)
    count, why = export(api, "held")
    assert (count, why.split(";")[0]) == (2, "an open transaction hides the records from offset 2 of partition 0")
    for route in ("messages", "tail"):
        with api.open(f"topics/held/{route}") as response:
            assert next(events(response, "notice")) == why
    assert (export(api, "held", to=2), export(api, "held", uncommitted=True)) == ((2, ""), (3, ""))
    producer.commit_transaction(30)
    eventually(lambda: export(api, "held") == (3, ""), "the commit")
