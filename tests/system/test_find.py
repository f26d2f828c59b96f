"""`consume` selects records exactly, and merges partitions by time (SE-30 to SE-33)."""

import base64
import json
import random
import time

import pytest

from client_commands import Commands, json_lines
from json_server import json_server
from operated import LIMIT_S, eventually
from relayed_source import relayed
from strandline import Strandline

BASE_MS = 1_767_225_600_000
SCHEMA = json.dumps({"type": "record", "name": "Key", "fields": [{"name": "id", "type": "long"}]})


@pytest.fixture(scope="module")
def commands():
    with Strandline() as broker:
        yield Commands(broker.bootstrap)
        assert broker.complaints() == []


def fill(commands, topic, records, partitions=1):
    commands.run(f"topics create {topic} -p {partitions} --set retention.ms=-1")
    commands.run(f"produce {topic} --json", stdin=json_lines(records))


def binary(data):
    return {"base64": base64.b64encode(data).decode()}


@pytest.fixture(scope="module")
def orders(commands):
    """Record n has the key 471, 8471 or 14710, and no partitioner has chosen its partition."""
    records = [
        {
            "partition": n % 4,
            "timestamp": BASE_MS + n * 1000,
            "key": ("471", "8471", "14710")[n % 3],
            "value": json.dumps({"n": n, "customer": {"country": "DE" if n % 2 else "FR"}}),
            "headers": [{"key": "trace", "value": f"t={n % 5}"}],
        }
        for n in range(60)
    ]
    fill(commands, "orders", records, partitions=4)

    def find(line, *words):
        return [json.loads(value)["n"] for value in commands.run(f"consume orders {line}", *words).splitlines()]

    return find


def test_selectors_are_exact_in_all_partitions_and_combine(orders):
    assert sorted(orders("--key 471")) == list(range(0, 60, 3))
    assert sorted(orders("--key 471 --key 8471")) == [n for n in range(60) if n % 3 < 2]
    assert sorted(orders("--header trace=t=2")) == list(range(2, 60, 5))
    assert orders("--key 471 -H trace=t=0 --by-time --where", "customer.country = DE") == [15, 45]
    assert orders("--key 47") == []


def test_selectors_combine_with_ranges_and_counts(commands, orders):
    assert orders("--key 471 --by-time -n 3") == [0, 3, 6]
    assert orders("--key 471 --by-time --last 1") == [48, 51, 54, 57]
    assert orders("--key 471 -p 1 --last 100") == [9, 21, 33, 45, 57]
    assert orders(f"--key 471 --by-time --from @{BASE_MS + 4000}ms --to @{BASE_MS + 12_000}ms") == [6, 9]
    assert "would lose the other records" in commands.error("consume orders --key 471 --group readers", code=2)
    assert "the condition" in commands.error("consume orders --where", "n = = 1", code=2)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_a_file_has_up_to_100000_keys_however_it_was_saved(orders, tmp_path, encoding):
    keys = ["471", "", *(f"other-{n}" for n in range(99_998)), "14710"]
    (tmp_path / "keys").write_bytes("\r\n".join(keys).encode(encoding))
    assert sorted(orders("--key-file", tmp_path / "keys")) == [n for n in range(60) if n % 3 != 1]


def test_a_file_with_no_keys_or_too_many_is_refused(commands):
    assert "has no keys" in commands.error("consume orders --key-file -", stdin=b"\r\n", code=2)
    many = "".join(f"{n}\n" for n in range(100_001)).encode()
    assert "at most 100000 keys" in commands.error("consume orders --key-file -", stdin=many, code=2)


def test_keys_can_be_binary(commands):
    fill(
        commands,
        "binary",
        [{"key": binary(key), "value": key.hex()} for key in (b"\xff\n\0", b"\xff\n", b"")] + [{"value": "null"}],
    )
    assert commands.values("binary --key ff0a00 --key-encoding hex") == ["ff0a00"]
    assert commands.run("consume binary --key-file - --key-encoding base64", stdin=b"/wo=\n") == b"ff0a\n"
    assert commands.run("consume binary --key", "") == b"\n"
    assert "is not hex" in commands.error("consume binary --key f --key-encoding hex", code=2)


def test_undecodable_records_are_counted_and_not_printed(commands):
    fill(commands, "mixed", [{"value": value} for value in ('{"n":1}', "plain", None, "{", '{"n":1}')])
    for last in ("", "--last 5"):
        said = commands.error(f"consume mixed --where n=1 {last}")
        assert said.startswith('{"n":1}\n{"n":1}\nstrandline: left out 2 records')
        assert "partition mixed-0 at offset 1: its value is not JSON" in said


def test_keys_with_a_schema_are_explained_and_found_by_their_fields(commands):
    fill(commands, "framed", [{"key": binary(b"\0\0\0\0\1" + bytes([2 * n])), "value": f"v{n}"} for n in range(9)])
    assert "seem to have a schema" in commands.error("consume framed --key 7")
    assert "add --schema-registry" in commands.error("consume framed --where key:id=7")
    assert commands.values("framed --key 00000000017e --key-encoding hex") == []
    with json_server(lambda *_: (200, {"schema": SCHEMA})) as url:
        assert commands.values(f"framed --where key:id=7 --schema-registry {url}") == ["v7"]


def test_a_pattern_names_the_topic_of_each_record(commands):
    for age, topic in enumerate(["eu.a", "eu.b", "eu.c", "old.eu.a"]):
        fill(commands, topic, [{"key": key, "value": key, "timestamp": BASE_MS - age} for key in "xy"])
    assert commands.values("--topics eu.* --exclude .*b --key x --by-time") == ["eu.c\tx", "eu.a\tx"]
    assert "no topic matches" in commands.error("consume --topics eu")


def test_a_search_follows_new_records(commands):
    fill(commands, "live", [{"key": "a", "value": "old", "partition": 0}], partitions=3)
    with commands.start("consume live --key a --follow --by-time") as consumer:
        assert consumer.stdout.readline() == b"old\n"
        commands.run("produce live -k : -p 2", stdin=b"b:other\na:new\n")
        assert consumer.stdout.readline() == b"new\n"


def test_many_partitions_are_merged_by_time(commands):
    chance = random.Random(1)
    # Partition 0 has more than its share of the merge's memory.
    partitions = [chance.choice([0, chance.randrange(200)]) for _ in range(8000)]
    records = [
        {"partition": index, "timestamp": BASE_MS + n, "key": str(n % 2), "value": "x" * 500}
        for n, index in enumerate(partitions)
    ]
    fill(commands, "wide", records, partitions=200)
    for selector, step in (("", 1), ("--key 0", 2)):
        assert commands.values(rf"wide --by-time {selector} --format %T\n") == [str(BASE_MS + n) for n in range(0, 8000, step)]


def test_a_pace_keeps_the_intervals(commands):
    fill(
        commands,
        "paced",
        [{"partition": n % 2, "timestamp": BASE_MS + n * 60_000, "value": str(n)} for n in range(3)],
        partitions=2,
    )
    began = time.monotonic()
    assert commands.values("paced --pace 60x") == ["0", "1", "2"]
    assert 2 <= time.monotonic() - began < 60
    with commands.start("consume paced --pace 1x") as consumer:
        assert consumer.stdout.readline() == b"0\n"
        assert b"--pace waits" in consumer.stderr.readline()
        consumer.stdout.close()
        assert consumer.wait(timeout=30) == 0


def test_produce_creates_the_partitions_of_its_lines(commands):
    # The highest partition comes after several reads of the input.
    records = [{"partition": n // 5000 * 3, "key": "k", "value": "x" * 100} for n in range(15_001)]
    commands.run("produce grown --json --create", stdin=json_lines(records))
    assert [it["partition"] for it in commands.records("grown")] == [it["partition"] for it in records]
    for topic, index in (("grown", 10), ("typo", 1_000_000)):
        line = json_lines([{"partition": index, "value": "x"}])
        assert f"no partition {index}" in commands.error(f"produce {topic} --json --create", stdin=line)


def test_structured_keys_are_no_failure_if_another_topic_has_a_match(commands):
    fill(commands, "pair-plain", [{"key": "7", "value": "a"}])
    fill(commands, "pair-json", [{"key": '{"id":7}', "value": "b"}])
    assert "seem to be JSON" in commands.warnings("consume --topics pair-.* --key 7")
    assert "seem to be JSON" in commands.error("consume --topics pair-.* --key 8")


def test_a_follower_at_the_end_of_the_log_keeps_a_large_selector_to_itself(operate, tmp_path):
    (tmp_path / "keys").write_text("".join(f"{n:040}\n" for n in range(5000)) + "wanted\n")
    with relayed(operate(1)) as relay:
        commands = Commands(relay.address)
        commands.run("topics create live")
        sizes = []
        relay.change = lambda call: sizes.append(call.size) if call.api == "Fetch" else None
        with commands.start(f"consume live --follow -n 1 --key-file {tmp_path / 'keys'}") as follower:
            eventually(lambda: len(sizes) > 2, "some fetches")
            commands.run("produce live -k :", stdin=b"other:a\nwanted:b\n")
            assert follower.communicate(timeout=LIMIT_S)[0] == b"b\n"
        assert sum(size > 64 << 10 for size in sizes) == 1
