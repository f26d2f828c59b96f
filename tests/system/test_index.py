"""The leaders build a topic's search index, keep it through faults, and report how far it reaches."""

import json
import random
import types

import pytest

from client_commands import Commands
from console_api import Api
from json_server import json_server
from operated import COLD, DAY_MS, QUICKLY_COMPACTED, WARM, eventually

INDEX = "strandline.index"
FIELDS = [{"name": "id", "type": "long"}, {"name": "text", "type": "string"}]
SCHEMAS = {
    "/schemas/ids/1": {"schema": json.dumps({"type": "record", "name": "R", "fields": FIELDS})},
    "/schemas/ids/2": {"schema": 'syntax = "proto3"; message R { int32 id = 1; string text = 2; }', "schemaType": "PROTOBUF"},
    "/schemas/ids/3": {"schema": json.dumps({"type": "object"}), "schemaType": "JSON"},
}
BATCH_RECORDS = 50
PADDING_BYTES = 4000


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def as_json(number, text):
    return json.dumps({"id": number, "text": text}).encode()


def as_avro(number, text):
    return b"\0\0\0\0\1" + varint(2 * number) + varint(2 * len(text)) + text.encode()


def as_protobuf(number, text):
    return b"\0\0\0\0\2\0\x08" + varint(number) + b"\x12" + varint(len(text)) + text.encode()


def as_json_schema(number, text):
    return b"\0\0\0\0\3" + as_json(number, text)


class Topic:
    """Each record has its number in its key, and in the field `id`."""

    def __init__(self, site, name, settings):
        self.site, self.name, self.count = site, name, 0
        site.create(name, settings)

    def write(self, batches, encode=as_json, age_ms=0):
        for _ in range(batches):
            numbers = range(self.count, self.count + BATCH_RECORDS)
            records = [(b"k%d" % it, encode(it, random.randbytes(PADDING_BYTES // 2).hex())) for it in numbers]
            self.site.write(self.name, records, age_ms)
            self.count += BATCH_RECORDS

    def commands(self, *options):
        return Commands(self.site.leader(self.name).bootstrap, *options)

    def index(self):
        return self.commands().result(f"topics describe {self.name}")["index"]

    def await_index(self, condition=lambda _: True):
        def complete():
            index = self.index()
            return index if index["indexed_records"] == index["records"] > 0 and condition(index) else None

        return eventually(complete, f"the index of {self.name}")

    def find(self, *selector, options=()):
        """Returns the offsets, and the bytes of the topic that the leader has downloaded for them."""
        before = self.downloaded_bytes()
        lines = self.commands(*options).run(f"consume {self.name} --json", *selector).splitlines()
        return [json.loads(line)["offset"] for line in lines], self.downloaded_bytes() - before

    def downloaded_bytes(self):
        return self.site.leader(self.name).metric("strandline_topic_store_bytes_total", topic=self.name, op="get") or 0

    def assert_finds_cheaply(self, offset, *selector, options=()):
        offsets, downloaded_bytes = self.find(*(selector or ("--key", f"k{offset}")), options=options)
        assert offsets == [offset]
        assert downloaded_bytes < self.count * PADDING_BYTES / 4


@pytest.fixture
def registry():
    state = types.SimpleNamespace(is_down=False)

    def answer(request, _):
        if state.is_down:
            return 503, {}
        return (200, SCHEMAS[request.path]) if request.path in SCHEMAS else (404, {"error_code": 40403})

    with json_server(answer) as state.url:
        yield state


def cold_history(site, batches=50):
    topic = Topic(site, "orders", COLD)
    topic.write(batches, age_ms=2 * DAY_MS)
    site.await_cold("orders")
    return topic


def test_an_existing_history_is_indexed_and_survives_a_restart_until_the_setting_goes(operate):
    site = operate(1).start()
    topic = cold_history(site)
    assert topic.index() is None
    site.alter("orders", {INDEX: "value:id, key"})
    index = topic.await_index()
    assert (index["fields"], index["records"], index["problem"]) == (["key", "value:id"], topic.count, None)
    assert 0 < index["bytes"] < 2 * topic.count * 8
    assert Api(site.nodes[1].http)("topics/orders")["index"] == index
    assert b"index of key, value:id: 100% of the records, back to 20" in topic.commands().run("topics describe orders")
    topic.assert_finds_cheaply(471)
    topic.assert_finds_cheaply(1471, "--where", "id = 1471")

    site.stop(1)
    site.start()
    topic.await_index()
    assert site.nodes[1].metric("strandline_index_hashed_bytes_total") == 0
    topic.assert_finds_cheaply(2001)

    # The next leader must notice by itself that the runs are unwanted.
    site.alter("orders", {INDEX: None})
    site.kill()
    site.start()
    eventually(lambda: not site.objects("runs/*"), "the deletion of the runs")
    assert topic.find("--key", "k7")[0] == [7]


def test_a_quiet_partition_needs_no_run_and_a_new_leader_hashes_it_again(operate):
    site = operate(3).start()
    topic = Topic(site, "orders", {**COLD, INDEX: "key"})
    site.assign("orders", [1, 2, 3])
    topic.write(1)
    topic.await_index()
    runs = site.objects("runs/*")
    topic.write(49)
    site.await_cold("orders")
    topic.await_index()
    assert site.objects("runs/*") == runs
    topic.assert_finds_cheaply(1234)

    site.assign("orders", [2, 3, 1])
    topic.write(1)
    topic.await_index()
    topic.assert_finds_cheaply(777)
    topic.assert_finds_cheaply(topic.count - 1)
    eventually(lambda: site.nodes[1].metric("strandline_index_memory_bytes") == 0, "the old leader to free its hashes")


@pytest.mark.expected_lines("the search index is paused")
def test_fields_of_all_formats_are_indexed_after_an_outage_of_the_registry(operate, registry):
    site = operate(1, {"strandline.schema.registry.url": registry.url}).start()
    topic = Topic(site, "orders", COLD)
    for encode in (as_avro, as_protobuf, as_json_schema, as_json):
        topic.write(12, encode)
    site.await_cold("orders")
    registry.is_down = True
    site.alter("orders", {INDEX: "value:id"})
    assert "schema registry" in eventually(lambda: topic.index()["problem"], "the pause")
    eventually(lambda: site.nodes[1].metric("strandline_index_paused_partitions") == 1, "the metric")
    assert topic.index()["indexed_records"] < topic.count

    registry.is_down = False
    topic.await_index(lambda index: index["problem"] is None)
    options = ("--schema-registry", registry.url)
    for offset in (300, 900, 1500, 2100):
        topic.assert_finds_cheaply(offset, "--where", f"id = {offset}", options=options)

    site.write("orders", [(b"k", b"not json")])
    topic.await_index()
    assert "decode" in topic.commands(*options).error("consume orders --where", "id = 999999")


@pytest.mark.expected_lines("a run of the index is damaged")
@pytest.mark.parametrize("fault", ["deleted", "overwritten"])
def test_a_lost_run_hides_nothing_and_is_built_again(operate, fault):
    site = operate(1).start()
    topic = cold_history(site)
    site.alter("orders", {INDEX: "key"})
    topic.await_index()
    runs = set(site.objects("runs/*"))
    for path in runs:
        if fault == "deleted":
            path.unlink()
        else:
            path.write_bytes(bytes(path.stat().st_size))
    assert topic.find("--key", "k471")[0] == [471]
    topic.await_index(lambda _: set(site.objects("runs/*")) - runs)
    topic.assert_finds_cheaply(1471)


def test_a_search_in_a_compacted_topic_finds_what_a_scan_finds(operate):
    site = operate(1).start()
    topic = Topic(site, "customers", {**WARM, **QUICKLY_COMPACTED})
    topic.write(4)
    site.await_tiered("customers")
    site.alter("customers", {INDEX: "key"})
    topic.await_index()
    [newest] = site.write("customers", [(b"k7", b"new")])
    # These make the log dirty enough.
    topic.write(1)
    eventually(lambda: 7 not in site.read("customers"), "the compaction")
    topic.await_index()
    assert topic.find("--key", "k7")[0] == [newest]
    assert topic.find("--key", "k150")[0] == [150]
    site.alter("customers", {INDEX: "key,value:id"})
    topic.await_index()
    assert topic.find("--key", "k7")[0] == [newest]
    assert topic.find("--key", "k8", "--where", "id = 8")[0] == [8]


def registry_with(field):
    """Schema 1 has one field, with this name."""
    schema = {"schemaType": "PROTOBUF", "schema": f'syntax = "proto3"; message R {{ int32 {field} = 1; }}'}
    return json_server(lambda request, _: (200, schema) if request.path == "/schemas/ids/1" else (404, {"error_code": 40403}))


def test_the_registry_of_the_search_decides(operate):
    """SE-7"""
    with registry_with("clicks") as wrong, registry_with("id") as right:
        site = operate(1, {"strandline.schema.registry.url": wrong}).start()
        site.create("orders", {**COLD, "strandline.index": "value:id"})
        site.write("orders", [(b"k", b"\0\0\0\0\1\0\x08\x07")], 2 * DAY_MS)
        old_runs = set(eventually(site.runs, "a run"))
        search = f"orders --schema-registry {right} --where id=7"
        assert len(Commands(site.bootstrap).values(search)) == 1

        site.edit_files({"strandline.schema.registry.url": right})
        assert len(Commands(site.bootstrap).values(search)) == 1
        eventually(lambda: set(site.runs()) - old_runs, "a run with the corrected registry")
        assert len(Commands(site.bootstrap).values(search)) == 1
