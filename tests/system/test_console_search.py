"""The HTTP API finds exact keys, headers and fields on three brokers, and says what it could not decode."""

import base64
import http.client
import json

import pytest

from client_commands import Commands, json_lines
from cluster import Cluster
from console_api import Api, events
from operated import eventually
from s3_server import S3Server

pytestmark = pytest.mark.xdist_group("console-search")

PARTITIONS = 12
CUSTOMERS = ["471", "8471", "14710", "a b+c", "kö"]
BINARY = b"\x00\xff\n"


def encoded(raw):
    return {"base64": base64.b64encode(raw).decode()}


def order(n):
    """Each customer has orders in every partition, as no partitioner would have it."""
    return {
        "partition": n % PARTITIONS,
        "timestamp": 1_700_000_000_000 + n,
        "key": encoded(BINARY) if n == 600 else CUSTOMERS[n % 5],
        "value": json.dumps({"n": n, "paid": n % 2 == 0}),
        "headers": [{"key": "trace-id", "value": f"t={n % 7}"}, {"key": "via", "value": f"{n % 3}"}],
    }


@pytest.fixture(scope="module")
def nodes():
    """Orders 0 to 299 are also in the bucket."""
    with Cluster(env=S3Server.environment()) as running:
        commands = Commands(running.bootstrap)
        commands.run(f"topics create orders --partitions {PARTITIONS} --set retention.ms=-1")
        commands.run("produce orders --json", stdin=json_lines(map(order, range(300))))
        commands.run("topics upload orders")
        commands.run("produce orders --json", stdin=json_lines(map(order, range(300, 601))))
        yield running
        assert running.complaints() == []


@pytest.fixture
def api(nodes):
    return Api(nodes.brokers[1].http)


@pytest.fixture
def write(nodes):
    def to(topic, records):
        Commands(nodes.bootstrap).run(f"produce {topic} --json --create -z none", stdin=json_lines(records))

    return to


def numbers(messages):
    return [json.loads(each["value"]["text"])["n"] for each in messages]


def exported(lines):
    return sorted(json.loads(each["value"])["n"] for each in lines)


def of_kind(lines, kind):
    return [each[kind] for each in lines if kind in each]


@pytest.mark.parametrize(
    ("query", "wanted"),
    [
        ({"key": "471"}, range(0, 600, 5)),
        ({"key": ["a b+c", "kö", "47"]}, [n for n in range(600) if n % 5 >= 3]),
        ({"key": BINARY}, [600]),
        ({"key": "00 ff 0a", "key_encoding": "hex"}, [600]),
        ({"key": "AP8K", "key_encoding": "base64"}, [600]),
        ({"header": ["trace-id=t=0", "via=0"]}, range(0, 601, 21)),
        ({"key": "471", "header": "via=0", "where": "paid = true", "filter": '"n": 3'}, [30, 300, 330, 360, 390]),
        ({"filter": "471", "field": "key", "key_partition": True, "where": "n < 12"}, [0, 5, 10]),
        ({"filter": "471", "filter_in": "key", "where": "n < 5"}, [0, 1, 2]),
        ({"header": "via=0", "field": "key", "where": "n < 7"}, [0, 3, 6]),
    ],
)
def test_searches_and_exports_have_exactly_the_selected_records(api, query, wanted):
    assert numbers(api.messages("orders", **query, limit=17)) == list(wanted)
    assert numbers(api.messages("orders", **query, limit=17, newest_first=True)) == list(wanted)[::-1]
    assert exported(api("topics/orders/export", **query)) == list(wanted)


def test_a_file_has_up_to_100000_keys_however_it_was_saved(api):
    wanted = list(range(4, 600, 5))
    for saved in ("kö".encode(), "\ufeffkö\r\n\r\n".encode(), "kö\r\n".encode("utf-16")):
        assert exported(api("POST topics/orders/export", saved)) == wanted
    many = "".join(f"{n:036}\n" for n in range(99_999)).encode() + "kö\n".encode()
    lines = api("POST topics/orders/search", many, limit=500)
    assert (numbers(of_kind(lines, "message")), lines[-1]["end"]["reason"]) == (wanted, "complete")
    for body, cause in [
        (many + b"one more", "at most 100000 keys"),
        (b"\n", "no keys"),
        (b"a\nk\xf6", "line 2 is not UTF-8"),
        ({"key": "471"}, "Content-Type: application/octet-stream"),
    ]:
        assert cause in api.refusal("POST topics/orders/search", body)
    assert "with POST" in api.refusal("topics/orders/export", b"471")
    assert Api(api.address, {"Origin": "https://other.example"}).refusal("POST topics/orders/export", b"471").startswith("403")


def test_undecodable_records_are_counted_once_and_never_end_as_complete(api, write):
    values = [encoded(b"\0\0\0\0\1\2") if n % 10 == 3 else json.dumps({"n": n}) for n in range(50)]
    write("mixed", ({"key": f"{n % 2}", "value": value} for n, value in enumerate(values)))
    for newest_first in (None, True):
        pages = [api("topics/mixed/messages", where="n", limit=4, newest_first=newest_first)]
        while cursor := pages[-1][-1]["end"]["cursor"]:
            pages.append(api("topics/mixed/messages", where="n", limit=4, newest_first=newest_first, cursor=cursor))
        *_, progress, end = pages[-1]
        assert sum(len(of_kind(page, "message")) for page in pages) == 45
        assert (progress["progress"]["undecodable"], end["end"]["reason"]) == (5, "incomplete")
        assert any("no strandline.schema.registry.url" in notice for page in pages for notice in of_kind(page, "notice"))
    assert api("topics/mixed/messages", where="n", key="0")[-1]["end"]["reason"] == "complete"

    with api.open("topics/mixed/export", where="n") as export, pytest.raises(http.client.IncompleteRead) as failure:
        export.read()
    *records, end = map(json.loads, failure.value.partial.splitlines())
    assert len(records) == 45
    assert end["end"]["detail"].startswith("5 records could not be decoded, and may be matches: the value at offset 3")
    lines = api("topics/mixed/export", where="n", events=True)
    assert (len(of_kind(lines, "topic")), lines[-1]["end"]["reason"]) == (45, "incomplete")


def test_an_exact_key_says_if_the_keys_have_a_schema(api, write):
    write("avro", [{"key": encoded(b"\0\0\0\0\7\x06471"), "value": "{}"}])
    [notice] = of_kind(api("topics/avro/messages", key="471"), "notice")
    assert "key:FIELD = " in notice
    assert "key: = VALUE" in notice
    with api.open("topics/avro/export", key="471") as export:
        assert export.getheader("Strandline-Incomplete") == notice
    lines = api("topics/avro/messages", key="0000000007 06343731", key_encoding="hex")
    assert (len(of_kind(lines, "message")), of_kind(lines, "notice")) == (1, [])


@pytest.mark.parametrize(
    ("topic", "key", "advice"), [("objects", '{"id":471}', "key:FIELD = "), ("strings", '"471"', "include the quotes")]
)
def test_an_exact_key_says_if_the_keys_are_json(api, write, topic, key, advice):
    write(topic, [{"key": key, "value": "{}"}])
    [notice] = of_kind(api(f"topics/{topic}/messages", key="471"), "notice")
    assert advice in notice
    lines = api(f"POST topics/{topic}/search", key.encode())
    assert (len(of_kind(lines, "message")), of_kind(lines, "notice")) == (1, [])


def test_a_file_with_quotes_or_spaces_around_a_key_gets_a_notice(api):
    for padded in (b'"471"', b"471 \n"):
        [notice] = of_kind(api("POST topics/orders/search", padded, to="10"), "notice")
        assert "quotes or spaces" in notice


@pytest.mark.parametrize(("route", "body", "query"), [("", None, {"key": "mine"}), ("POST ", b"mine", {})])
def test_a_tail_resumes_without_a_gap(api, write, route, body, query):
    topic = "paused" + route.strip()
    api("POST topics", {"name": topic, "partitions": 2})

    def send(first, end, partitions):
        each = ({"partition": n % partitions, "value": json.dumps({"n": n})} for n in range(first, end))
        write(topic, ({**record, "key": key} for record in each for key in ("mine", "mine too")))

    send(0, 2, 2)
    with api.open(f"{route}topics/{topic}/tail", body, **query) as tail:
        cursor = next(events(tail, "progress"))["cursor"]
    api(f"POST topics/{topic}/partitions", {"partitions": 3})
    # That is more than a live tail keeps of one fetch.
    send(2, 2000, 3)
    with api.open(f"{route}topics/{topic}/tail", body, **query, cursor=cursor) as tail:
        arrived = events(tail, "message")
        assert sorted(numbers(next(arrived) for _ in range(1998))) == list(range(2, 2000))
        cursor = next(each["cursor"] for each in events(tail, "progress") if "cursor" in each)
    assert "cursor does not belong" in api.refusal("topics/orders/tail", cursor=cursor)


def test_a_slow_search_names_the_index_and_an_index_spares_the_scan(api, write):
    api("POST topics", {"name": "large", "partitions": 4, "replication_factor": 1})
    records = ({"partition": n % 4, "key": f"k{n}", "value": "x" * 500_000} for n in range(140))
    write("large", records)

    def search():
        lines = api("topics/large/messages", key="k1", newest_first=True)
        assert [each["key"]["text"] for each in of_kind(lines, "message")] == ["k1"]
        assert (of_kind(lines, "notice"), lines[-1]["end"]["reason"]) == ([], "complete")
        return lines[-2]["progress"]

    progress = search()
    assert "add key to the topic's setting strandline.index" in progress["hint"]
    assert progress["scanned_offsets"] == progress["total_offsets"] == 140
    api("PATCH topics/large/settings", {"settings": {"strandline.index": "key"}})
    eventually(lambda: search()["scanned_bytes"] < 10_000_000, "the index")
    assert "hint" not in search()
