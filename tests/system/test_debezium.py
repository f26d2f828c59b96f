"""The real Debezium copies PostgreSQL into compacted topics, whose tables must then equal the database."""

import json
from datetime import date, datetime, time
from decimal import Decimal

import pytest

import debezium
import spark
from checks import equal, wait_until
from operated import QUICKLY_COMPACTED
from table_services import apache_catalog, apicurio
from table_topic import TableTopic, catalog_settings

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

START = """
CREATE TABLE orders (id int PRIMARY KEY, discount numeric(5,2), total numeric(12,2), ratio numeric, huge numeric(50,10),
    count smallint, code int, big bigint, weight float8, paid boolean, day date, clock time, made timestamp,
    coarse timestamp(3), sent timestamptz, token uuid, note text, photo bytea, prices numeric(8,3)[], tags text[], sizes int[]);
INSERT INTO orders
    SELECT n, n / 7.0, (n - 150) * 5368.38, n / 8.0, 1e39 + n / 3.0, n, n, 9223372036854775807 - n, n / 3.0, n % 2 = 0,
    date '1969-12-01' + n, time '23:00' + n * interval '1.000001 s', timestamp '1969-12-31' + n * interval '1 h 0.000001 s',
    timestamp '2026-01-01' + n * interval '1.001 s', timestamptz '2026-03-01 12:00+05:30' + n * interval '0.000007 s',
    md5(n::text)::uuid, 'größe "' || n, decode(md5(n::text), 'hex'), ARRAY[n / 3.0, NULL, -1] FROM generate_series(1, 300) n;
INSERT INTO orders (id) VALUES (0);
UPDATE orders SET note = (SELECT string_agg(md5(n::text), '') FROM generate_series(1, 500) n) WHERE id = 6;
UPDATE orders SET (tags, sizes) = (SELECT array_agg(md5(n::text)), array_agg(hashint4(n)) FROM generate_series(1, 2000) n)
    WHERE id = 9;
"""
CHANGES = [
    """UPDATE orders SET total = total + 0.01, ratio = 1 / 3.0 WHERE id % 3 = 0; DELETE FROM orders WHERE id % 10 = 1;
    UPDATE orders SET id = id + 1000 WHERE id % 10 = 2; UPDATE orders SET total = NULL, note = NULL WHERE id = 4""",
    """ALTER TABLE orders ADD tax numeric(6,4), DROP discount; UPDATE orders SET tax = id / 1e4 WHERE id % 4 = 0;
    INSERT INTO orders (id, total) VALUES (11, -0.01)""",
    """ALTER TABLE orders ALTER total TYPE numeric(30,6), ALTER count TYPE bigint, ALTER id TYPE bigint, ALTER code TYPE text;
    UPDATE orders SET total = total * 1e12 + 0.000001, count = count * 1e12, code = 'c' || code WHERE id % 5 = 0;
    DELETE FROM orders WHERE id % 10 = 7""",
]
# A time of day, and a number with too many digits, are text in the table.
PARSERS = {
    **dict.fromkeys(("made", "coarse", "sent"), datetime.fromisoformat),
    "day": date.fromisoformat,
    "weight": float,
    "photo": lambda text: bytes.fromhex(text[2:]),
}
TEXTS = {"clock": time.fromisoformat, "ratio": Decimal, "huge": Decimal}


def parsed(rows, parsers):
    plain = [{name: parsers[name](it) if name in parsers and it is not None else it for name, it in row.items()} for row in rows]
    return sorted(plain, key=lambda row: row["id"])


def assert_same(rows, expected):
    equal(len(rows), len(expected), "rows")
    for found, wanted in zip(parsed(rows, TEXTS), expected, strict=True):
        equal({it: found[it] for it in found if found[it] != wanted.get(it, "dropped")}, {}, f"differences from {wanted}")
        equal(list(found), list(wanted), "columns")
    return True


def avro(registry):
    options = {
        "": "io.apicurio.registry.utils.converter.AvroConverter",
        ".apicurio.registry.url": registry.replace("ccompat/v7", "registry/v2"),
        ".apicurio.registry.auto-register": "true",
    }
    return {f"{part}.converter{name}": it for part in ("key", "value") for name, it in options.items()}


# Three leaders commit every few moments, so one can lose several times in a row.
@pytest.mark.expected_lines("another writer has changed the same partitions")
def test_current_state_equals_the_database(operate, tmp_path):
    with debezium.postgres() as database, apicurio() as registry, apache_catalog() as catalog:
        site = operate(3, {**catalog_settings(catalog), "strandline.schema.registry.url": registry}).start()
        formats = {"json": {}, "avro": {"key": "registry", "value": "registry"}}
        topics = [TableTopic(site.cluster, f"{name}.public.orders", catalog, 3, **it) for name, it in formats.items()]
        for topic in topics:
            site.alter(topic.name, QUICKLY_COMPACTED)
        site.await_whole()
        database.run(START)

        def compare():
            rows = json.loads(database.run("SELECT json_agg(orders) FROM orders"), parse_float=Decimal)
            expected = parsed(rows, PARSERS | TEXTS)
            for topic in topics:
                for options in ("", "--catalog lake"):
                    wait_until(lambda it=topic, how=options: assert_same(it.current_state(how), expected), topic.name, 120, 1)
            return expected

        with debezium.connectors(database, site.bootstrap, tmp_path, {"json": {}, "avro": avro(registry)}):
            expected = compare()
            for number, change in enumerate(CHANGES, 1):
                database.run(change)
                site.kill(number)
                site.start(number).await_whole()
                expected = compare()

        for topic in topics:
            assert {row["op"] for row in topic.file_rows()} == {"r", "c", "u", "d", None}
            wait_until(lambda it=topic: len(it.commands.records(it.name)) < len(it.file_rows()) - 100, "compaction", 60, 1)
        lines = [f"topics current-state {it.name} --engine spark {how}" for it in topics for how in ("", "--catalog lake")]
        statements = [each for line in lines for each in topics[0].commands.result(line)["sql"].split(";\n")]
        results = [rows for rows in spark.run("1.9.2", catalog, statements) if rows]
        assert [it for it in results if isinstance(it, str)] == []
        assert [assert_same(rows, expected) for rows in results] == [True] * 4
        site.kill()
