"""Typed tables with real serializers, a real registry, Apache's catalogue and three engines."""

import json

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient

import spark
import wire
from checks import wait_until
from s3_server import S3Server
from strandline import Strandline
from table_services import apache_catalog, apicurio
from table_topic import DAY_MS, LIMIT_S, TableTopic, catalog_settings, rows_of
from typed_records import OPTIONS, SAMPLES

FILTERS = {"avro": "total < -1.50", "protobuf": "state = 'PAID'", "json_schema": "price <= 10", "debezium": "op = 'c'"}


@pytest.fixture
def filled():
    """Yields the topic and the expected rows of each sample."""
    with (
        apache_catalog() as catalog,
        apicurio() as url,
        Strandline({**catalog_settings(catalog), "strandline.schema.registry.url": url}, S3Server.environment()) as broker,
    ):
        topics = {name: TableTopic(broker, name, catalog, **OPTIONS[name]) for name in SAMPLES}
        # Apicurio can leave a request unanswered, and the client retries only if it has a timeout.
        registry = SchemaRegistryClient({"url": url, "timeout": 30})
        yield {name: (topic, SAMPLES[name](topic, registry)) for name, topic in topics.items()}
        assert broker.complaints(["another engine had compacted"]) == []


def assert_fields(rows, expected):
    assert isinstance(rows, list), rows
    assert [(row["value"], row.get("value_error"), row.get("key_error")) for row in rows] == [(None, None, None)] * len(expected)
    assert [{name: row[name] for name in each} for row, each in zip(rows, expected, strict=True)] == expected


def scattered(beside):
    """Returns a table with more days than `max.tiny.files`."""
    topic = TableTopic(beside.site, "scattered", beside.catalog, max_tiny_files=1)
    for day in (1, 2, 3):
        topic.send({"day": day}, timestamp=day * DAY_MS).rows()
    return topic


@pytest.mark.long(reason="costly; CI has test_table_cells.py")
def test_records_read_back_equal_before_and_after_a_merge(filled):
    for name, (topic, expected) in filled.items():
        for rows in topic.readings():
            assert_fields(rows, expected)
        if condition := FILTERS.get(name):
            scan = topic.table().scan(row_filter=condition)
            assert len(list(scan.plan_files())) == 1
            assert_fields(rows_of(scan.to_arrow()), expected[:1])
            assert_fields(topic.duckdb_rows(condition), expected[:1])
        assert wire.set_topic_config(topic.site.bootstrap, name, "strandline.table.merge.delay.ms", 0) == 0
    for topic, expected in filled.values():
        topic.await_merges()
        for rows in topic.readings():
            assert_fields(rows, expected)
        assert topic.table().inspect.entries().num_rows > 0
        assert topic.table().inspect.manifests()["partition_summaries"].to_pylist()[0][0]["upper_bound"] == "1970-01-02"
        printed = topic.commands.values(
            f"{topic.name} -n 1 --schema-registry {topic.site.settings['strandline.schema.registry.url']}"
        )
        assert json.loads(printed[0]).get("id") == expected[0].get("id")
        assert topic.repair("--rewrite")["repaired_files"] > 0

    topic = scattered(topic)
    assert [row["timestamp_day"].day for row in topic.file_rows()] == [2, 3, 4]
    assert [row["day"] for row in topic.duckdb_rows("timestamp > '1970-01-03 12:00'")] == [3]
    assert topic.table().scan(row_filter="timestamp < '1970-01-03T12:00:00+00:00'").count() == 2


@pytest.mark.long
@pytest.mark.timeout(1800)
def test_spark_reads_the_records_and_its_maintenance_loses_none(filled):
    topic, expected = filled["debezium"]
    scattered(topic)
    for version in ("1.7.1", "1.9.2"):
        reads = [f"SELECT * FROM lake.kafka.{name} ORDER BY `offset`" for name in filled]
        # Only a query without nested columns uses the vectorized reader.
        reads += [
            "SELECT `offset`, `timestamp`, total, value FROM lake.kafka.avro WHERE total < 0",
            "SELECT day FROM lake.kafka.scattered WHERE `timestamp` > '1970-01-03 12:00'",
            "SELECT * FROM lake.kafka.avro.manifests",
        ]
        *results, flat, late, manifests = spark.run(version, topic.catalog, reads)
        for rows, (_, wanted) in zip(results, filled.values(), strict=True):
            assert_fields(rows, wanted)
        assert_fields(flat, [{"offset": 0, "total": filled["avro"][1][0]["total"]}])
        assert (late, manifests[0]["partition_summaries"][0]["lower_bound"]) == ([{"day": 3}], "1970-01-02")

    *refusals, compacted = spark.run(
        "1.9.2",
        topic.catalog,
        [
            "CALL lake.system.expire_snapshots('kafka.debezium', TIMESTAMP '2100-01-01')",
            "CALL lake.system.remove_orphan_files('kafka.debezium')",
            "DROP TABLE lake.kafka.debezium PURGE",
            "CALL lake.system.rewrite_data_files(table => 'kafka.debezium', options => map('rewrite-all', 'true'))",
        ],
    )
    assert all("GC is disabled" in each for each in refusals), refusals
    assert compacted[0]["added_data_files_count"] == 1
    for rows in topic.send({"op": "r"}).readings():
        assert_fields(rows, [*expected, {"op": "r"}])
    [foreign] = (topic.folder.parent / "=other-writers").rglob("*.parquet")
    assert wire.set_topic_config(topic.site.bootstrap, topic.name, "strandline.table.iceberg.snapshot.retention.ms", 0) == 0
    wait_until(lambda: not foreign.exists(), "the deletion of Spark's file", LIMIT_S)
