"""A table's files, schemas and entry in the catalogue are lost or changed, and return."""

import json
import shutil
import time

import pytest
from pyiceberg.types import StringType

import wire
from checks import wait_until
from cluster import Cluster
from iceberg_catalog import IcebergCatalog
from json_server import json_server
from operated import WARM
from s3_server import S3Server
from strandline import DEFAULTS, Strandline
from table_readers import FAST_TIERING
from table_services import apache_catalog
from table_topic import DAY_MS, LIMIT_S, TableTopic, catalog_settings
from tables import delete_records

NO_CUTS = {"strandline.recovery.interval.ms": 0}
EXPECTED = [
    "repaired files of the table",
    "schema was missing",
    "the table has lost rows",
    "replaced an Iceberg snapshot",
    "table cannot be updated",
]


def amounts(rows):
    return [(row["debit"], row["credit"]) for row in rows]


@pytest.mark.long(reason="costly; CI has repairs on one broker")
def test_three_brokers_repair_a_purged_table_and_one_that_another_writer_has_changed(tmp_path):
    with apache_catalog() as url, Cluster(settings=catalog_settings(url), env=S3Server.environment()) as cluster:
        topic = TableTopic(cluster, "ledger", url, 3, merge_delay_ms=0)
        for partition in range(3):
            topic.send({"debit": 100, "credit": 1}, partition=partition, timestamp=DAY_MS)
        topic.await_merges()
        assert topic.table().properties["gc.enabled"] == "false"
        for path in [*topic.folder.rglob("*.parquet"), *topic.folder.rglob("schema/*")]:
            path.unlink()
        topic.client().drop_table("kafka.ledger")
        assert [amounts(each) for each in topic.readings()] == [[(100, 1)] * 3] * 3

        with topic.table().update_schema() as change:
            change.add_column("mine", StringType())
        assert "repair-table ledger --recreate" in topic.repair(code=1)["errors"][0]["error"]
        topic.repair("--recreate")
        assert amounts(topic.duckdb_rows()) == [(100, 1)] * 3

        damaged = topic.files.files()[0]
        damaged.write_bytes(damaged.read_bytes()[::-1])
        assert topic.repair()["repaired_files"] == 1
        assert amounts(topic.duckdb_rows()) == [(100, 1)] * 3

        topic.folder.rename(tmp_path / "gone")
        assert amounts(topic.rows()) == [(100, 1)] * 3
        assert cluster.complaints(EXPECTED) == []


@pytest.mark.expected_lines(*EXPECTED)
def test_lost_schema_returns_before_another_partition_can_reuse_its_ids(broker):
    topic = TableTopic(broker, "ledger", partitions=2)
    topic.send({"debit": 100}).rows()
    topic.send({"credit": 1}).rows()
    broker.terminate()
    newest = max(topic.folder.rglob("schema/*"))
    stored = newest.read_text()
    newest.unlink()
    broker.start()
    assert amounts(topic.send({"fee": 5, "credit": 2}, partition=1).rows()) == [(100, None), (None, 1), (None, 2)]
    assert newest.read_text() == stored


@pytest.mark.expected_lines(*EXPECTED)
def test_periodic_check_rewrites_what_the_log_has_and_reports_the_rest(broker, tmp_path):
    topic = TableTopic(broker, "ledger", retention_ms=-1)
    for day in (1, 2, 3):
        topic.send({"day": day}, timestamp=day * DAY_MS)
    topic.rows()
    delete_records(broker, "ledger", 2)
    _, gone, in_log = topic.files.files()
    shutil.move(gone, tmp_path / "backup")
    in_log.unlink()
    assert wire.set_config(broker.bootstrap, wire.BROKER, "", "strandline.table.check.interval.ms", "1000") == 0
    topic.files.await_offsets([0, 2])
    wait_until(lambda: topic.metric("lost_rows") == 1, "the metric")
    broker.restart()
    [lost] = topic.repair(code=1)["lost"]
    assert (lost["first_offset"], broker.bucket_dir() / lost["key"]) == (1, gone)
    shutil.move(tmp_path / "backup", gone)
    assert topic.repair()["lost_rows"] == 0


def lose_later_manifests(topic, values):
    """Stops the node, and deletes the manifests since the first value. Returns the last data file."""
    now_ms, [node] = int(time.time() * 1000), topic.site.brokers.values()
    assert wire.set_topic_config(node.bootstrap, topic.name, "local.retention.ms", DAY_MS) == 0
    topic.send(values[0], timestamp=now_ms).rows()
    earlier = set(topic.files.bucket.rglob("manifest/*"))
    for value in values[1:]:
        topic.send(value, timestamp=now_ms).rows()
    node.terminate()
    for path in set(topic.files.bucket.rglob("manifest/*")) - earlier:
        path.unlink()
    return topic.files.files()[-1]


@pytest.mark.expected_lines(*EXPECTED, "whose rows the table has twice")
@pytest.mark.parametrize("has_schema", [True, False])
def test_lost_manifests_leave_a_row_twice_only_if_its_values_differ(operate, has_schema):
    responses = [(200, {"schemaType": "JSON", "schema": "{}"})]
    with json_server(lambda *_: responses[-1]) as url:
        site = operate(1, {**NO_CUTS, "strandline.schema.registry.url": url}).start()
        topic = TableTopic(site.cluster, "ledger", value="registry")
        orphan = lose_later_manifests(topic, [(1).to_bytes(5) + b'{"n":1}'] * 2)
        responses += [] if has_schema else [(404, {"error_code": 40403})]
        site.start()
        if has_schema:
            wait_until(lambda: not orphan.exists(), "the end of the orphan", LIMIT_S)
        expected = [0, 1] if has_schema else [0, 1, 1]
        topic.files.await_offsets(expected)
        topic.repair()
        assert topic.files.offsets() == expected


@pytest.mark.expected_lines(*EXPECTED, "whose rows the table has twice")
def test_iceberg_gets_new_rows_after_lost_manifests(operate):
    with apache_catalog() as url:
        site = operate(1, NO_CUTS | catalog_settings(url)).start()
        topic = TableTopic(site.cluster, "ledger", url, iceberg_snapshot_retention_ms=2000)
        orphan = lose_later_manifests(topic, [{"n": it} for it in range(7)])
        site.start()
        topic.send({"n": 7})
        wait_until(lambda: not orphan.exists(), "the end of the orphan", LIMIT_S)
        assert [it["n"] for it in topic.rows()] == list(range(8))
        site.stop(1)


@pytest.mark.long(reason="rare: lost manifests, and the loss of a merged file's parts")
@pytest.mark.expected_lines(*EXPECTED, "the table has lost rows")
def test_a_merged_file_returns_the_rows_after_its_manifests_are_lost(operate):
    with apache_catalog() as url:
        site = operate(1, NO_CUTS | catalog_settings(url) | {"strandline.undo.window.ms": 0}).start()
        topic = TableTopic(site.cluster, "t", url, merge_delay_ms=DAY_MS, retention_ms=-1, iceberg_snapshot_retention_ms=1000)
        for number in range(4):
            topic.send({"n": number}, timestamp=DAY_MS).rows()
        site.delete_records("t", 4)
        wait_until(lambda: not site.segment_objects(), "the expiry", LIMIT_S)
        earlier, parts = set(site.objects("manifest/*")), {it.read_bytes() for it in topic.files.files()}
        site.alter("t", {"strandline.table.merge.delay.ms": 0})
        topic.await_merges()
        site.stop(1)
        [merged] = topic.files.files()
        copies = {it for it in topic.files.bucket.rglob("*") if it.is_file() and it.read_bytes() in parts}
        for path in (set(site.objects("manifest/*")) - earlier) | copies:
            path.unlink()
        site.start()
        wait_until(lambda: not merged.exists(), "the end of the orphan", LIMIT_S)
        topic.files.await_offsets([0, 1, 2, 3])
        assert topic.repair()["lost_rows"] == 0
        assert [it["n"] for it in topic.send({"n": 4}).rows()] == list(range(5))
        site.stop(1)


@pytest.mark.expected_lines(*EXPECTED)
def test_restored_manifests_keep_the_files_that_were_orphans(operate):
    site, now_ms = operate(1, NO_CUTS).start(), int(time.time() * 1000)
    topic = TableTopic(site.cluster, "ledger", retention_ms=-1)
    site.alter("ledger", {"local.retention.ms": DAY_MS})
    topic.send({"n": 0}, timestamp=now_ms).rows()
    earlier = set(site.objects("manifest/*"))
    for number in (1, 2, 3):
        topic.send({"n": number}, timestamp=now_ms).rows()
    site.alter("ledger", {"strandline.tier.max.delay.ms": DAY_MS})
    site.stop(1)
    files, lost = topic.files.files(), {it: it.read_bytes() for it in set(site.objects("manifest/*")) - earlier}
    for path in lost:
        path.unlink()
    site.start()
    topic.repair()
    for path, content in lost.items():
        path.write_bytes(content)
    site.alter("ledger", WARM)
    assert [it["n"] for it in topic.send({"n": 4}, timestamp=now_ms).rows()] == list(range(5))
    assert site.cluster.logged("no manifest lists") == []
    assert all(it.exists() for it in files)


def test_lag_counts_from_the_append(broker):
    topic = TableTopic(broker, "slow")
    topic.commands.run("topics create fresh --set strandline.table.format=parquet")
    assert b"120000" in topic.commands.run("configs get --topic fresh strandline.tier.max.delay.ms")
    assert wire.set_topic_config(broker.bootstrap, "slow", "strandline.tier.max.delay.ms", DAY_MS) == 0
    topic.send({"n": 1}, {"n": 2}, timestamp=DAY_MS)
    wait_until(lambda: topic.metric("lag_offsets") == 2 and 0 < topic.metric("lag_seconds") < LIMIT_S, "the lag", LIMIT_S)


@pytest.mark.long
def test_new_table_has_rows_within_five_minutes_by_default():
    with (
        apache_catalog() as url,
        Strandline({**dict.fromkeys(DEFAULTS), "strandline.table.catalog.url": url}, S3Server.environment()) as broker,
    ):
        topic = TableTopic(broker, "fresh", url)
        topic.commands.run("configs unset --topic fresh strandline.tier.max.delay.ms")
        began = time.monotonic()
        topic.send({"n": 1})
        wait_until(lambda: topic.table().scan().count() == 1, "the row", 300, 2)
        print(f"the row took {time.monotonic() - began:.0f} s")


@pytest.mark.long
@pytest.mark.expected_lines(*EXPECTED)
@pytest.mark.parametrize("lost", ["*-shared*.avro", "*-list.avro"])
def test_snapshot_that_replaces_lost_manifests_has_the_partitions_of_all_leaders(operate, lost):
    with IcebergCatalog() as catalog:
        site = operate(3, {**FAST_TIERING, **catalog.settings()}).start()
        topic = TableTopic(site.cluster, "t", catalog.url, 6)
        catalog.is_down = True
        for partition in range(6):
            topic.send({"n": 1}, partition=partition)
        wait_until(lambda: len(topic.file_rows()) == 6, "the files", LIMIT_S)
        catalog.is_down = False
        topic.rows()
        # The partitions of a shared manifest get different leaders.
        site.kill(1)
        topic.repair()
        known = len(topic.table().snapshots())
        paths = list(topic.folder.rglob(lost))
        for path in paths:
            path.unlink()
        topic.repair()
        assert {it.summary["total-records"] for it in topic.table().snapshots()[known:]} == {"6"}
        topic.send({"n": 2}).rows()


@pytest.mark.long
@pytest.mark.expected_lines(*EXPECTED)
def test_first_snapshot_after_a_drop_has_the_partitions_of_all_leaders(operate):
    with IcebergCatalog() as catalog:
        topic = TableTopic(operate(3, {**FAST_TIERING, **catalog.settings()}).start().cluster, "t", catalog.url, 3)
        for partition in range(3):
            topic.send({"n": 1}, partition=partition)
        topic.rows()
        for _ in range(4):
            topic.client().drop_table("kafka.t")
            topic.rows()
            assert {it.summary["total-records"] for it in topic.table().snapshots()} == {"3"}
        for partition in range(3):
            topic.send({"n": 2}, partition=partition).rows()


@pytest.mark.expected_lines("a rewrite keeps")
@pytest.mark.parametrize("lost", [1, 2], ids=["key", "value"])
def test_rewrite_keeps_the_rows_whose_schema_the_registry_has_lost(operate, lost):
    known = {1, 2}

    def schema(request, _):
        is_known = any(f"/ids/{it}" in request.path for it in known)
        return (200, {"schemaType": "JSON", "schema": "{}"}) if is_known else (404, {"error_code": 40403})

    with json_server(schema) as url:
        site = operate(1, {**FAST_TIERING, "strandline.schema.registry.url": url}).start()
        topic = TableTopic(site.cluster, "t", key="registry", value="registry")
        key, value, unknown = (number.to_bytes(5) + b'{"n":1}' for number in (1, 2, 3))
        rows = topic.send(value, unknown, key=key).rows()
        assert topic.repair("--rewrite")["repaired_files"] > 0
        known.remove(lost)
        site.stop(1)
        site.start(1)
        assert topic.repair("--rewrite", code=1)["undecodable_files"] > 0
        assert topic.rows() == rows
        topic.repair("--rewrite --accept-loss")
        assert topic.rows() != rows


@pytest.mark.expected_lines("a rewrite keeps")
@pytest.mark.parametrize("reused", [1, 2], ids=["key", "value"])
def test_rewrite_keeps_the_rows_whose_id_now_names_another_schema(operate, reused):
    names = {1: "ab", 2: "ab"}

    def schema(request, _):
        fields = [{"name": it, "type": "long"} for it in names[1 if "/ids/1" in request.path else 2]]
        fields.append({"name": "deep", "type": {"type": "map", "values": {"type": "array", "items": "float"}}})
        return 200, {"schema": json.dumps({"type": "record", "name": "Row", "fields": fields})}

    def pairs():
        return [(it["a"], it["key_data"]["a"]) for it in topic.rows()]

    with json_server(schema) as url:
        site = operate(1, {**FAST_TIERING, "strandline.schema.registry.url": url}).start()
        topic = TableTopic(site.cluster, "t", key="registry", value="registry")
        # 1, 2 and {"k": [NaN]}
        key, value = (number.to_bytes(5) + b"\2\4\2\2k\2\0\0\xc0\x7f\0\0" for number in (1, 2))
        topic.send(value, value, key=key).rows()
        site.alter("t", {"strandline.table.columns": "a double"})
        assert topic.repair("--rewrite")["repaired_files"] > 0
        names[reused] = "ba"
        assert topic.repair("--rewrite", code=1)["undecodable_files"] > 0
        assert pairs() == [(1, 1)] * 2
        topic.repair("--rewrite --accept-loss")
        assert pairs() == [(reused, 3 - reused)] * 2
