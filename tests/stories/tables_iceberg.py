"""Three brokers register their tables in an Iceberg catalogue. pyiceberg and DuckDB read them.

    tables_iceberg.py [--catalog URL | --faults]

The checks use Apache's server, or with --catalog another one that needs no login. --faults uses a catalogue that can fail.
"""

import argparse
import contextlib
import json
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
import table_readers  # noqa: E402
import wire  # noqa: E402
from admin_commands import AdminCommands  # noqa: E402
from checks import Suite, equal, require, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from iceberg_catalog import CLIENT_SECRET, IcebergCatalog, attach  # noqa: E402
from pyiceberg.catalog.rest import RestCatalog  # noqa: E402
from table_readers import FAST_TIERING, LIMIT_S, PROMPT_TABLE, LocalTable  # noqa: E402
from table_services import apache_catalog  # noqa: E402

DAY_MS, PARTITIONS = 86_400_000, 3
SNAPSHOT_RETENTION, FORMAT_VERSION = "strandline.table.iceberg.snapshot.retention.ms", "strandline.table.iceberg.format.version"


class Topic:
    """A topic in which the field `n` numbers the records."""

    def __init__(self, cluster, client, name, **configs):
        self.cluster, self.client, self.name, self.count = cluster, client, name, 0
        self.files, self.identifier = LocalTable(cluster.bucket, name), f"kafka.{name.replace('.', '_')}"
        load.create(cluster, name, PARTITIONS, **PROMPT_TABLE, strandline_table_value="json", strandline_table_iceberg_enable="true", **configs)
        self.producer = load.producer(cluster.bootstrap)
        wait_until(lambda: self.producer.list_topics(name, 10), f"the metadata of {name}", LIMIT_S)

    def send(self, timestamp=DAY_MS, **fields):
        numbers, self.count = range(self.count, self.count + 2 * PARTITIONS), self.count + 2 * PARTITIONS
        for n in numbers:
            self.producer.produce(self.name, json.dumps({"n": n, **fields}), partition=n % PARTITIONS, timestamp=timestamp, headers=[("h", "1"), ("h", "2")])
        equal(self.producer.flush(LIMIT_S), 0, "unacknowledged records")
        return self

    def set(self, name, value):
        wait_until(lambda: wire.set_topic_config(self.cluster.bootstrap, self.name, name, value) == 0, f"{name} to change", LIMIT_S)

    def table(self):
        return self.client.load_table(self.identifier)

    def numbers(self, **scan):
        return sorted(self.table().scan(**scan).to_arrow()["n"].to_pylist())

    def await_rows(self, first=0):
        wait_until(lambda: self.numbers() == list(range(first, self.count)), f"the rows of {self.name}", LIMIT_S, 0.2)
        return self

    def stored(self, suffix):
        return {f"file://{path}" for path in (self.cluster.bucket / "tables" / self.name).rglob(f"*.{suffix}")}

    def has_only_current_objects(self):
        table = self.table()
        [snapshot] = table.snapshots()
        avro = {snapshot.manifest_list, *(each.manifest_path for each in snapshot.manifests(table.io))}
        data = {task.file.file_path for task in table.scan().plan_files()}
        return self.stored("avro") == avro and not self.stored("copy") and self.stored("parquet") == data


def read_and_evolve(suite, topic, url):
    with suite.check("pyiceberg and DuckDB read the table, with a column that was added later", needed=True):
        topic.send().await_rows().send(3 * DAY_MS, later="x").await_rows()
        expected = [(n, "x" if n >= 6 else None, n % PARTITIONS, 2) for n in range(12)]
        rows = topic.table().scan().to_arrow().to_pylist()
        equal(sorted((row["n"], row["later"], row["partition"], len(row["headers"])) for row in rows), expected, "rows of pyiceberg")
        database = attach(table_readers.connect(extensions=("httpfs", "avro", "iceberg")), url)
        equal(database.execute(f'SELECT n, later, "partition", len(headers) FROM lake.{topic.identifier} ORDER BY n').fetchall(), expected, "rows of DuckDB")
    with suite.check("a reader can skip files by day and by partition"):
        tasks = topic.table().scan(row_filter="timestamp >= '1970-01-03T00:00:00+00:00' and partition == 1").plan_files()
        equal(sum(task.file.record_count for task in tasks), 2, "rows in the planned files")


def faults(suite, topic, catalog):
    with suite.check("lost responses, a revoked token and a killed leader add no row twice"):
        catalog.lost_responses = 2
        catalog.revoke_tokens()
        topic.send()
        topic.cluster.await_in_sync()
        leader = topic.cluster.leader(topic.name)
        topic.cluster.kill(leader)
        topic.cluster.start(leader)
        topic.send().await_rows().send().await_rows()
        wait_until(lambda: catalog.lost_responses == 0, "the loss of both responses", LIMIT_S)
    with suite.check("without the catalogue, tiering and the conversion continue"):
        catalog.is_down = True
        topic.send()
        wait_until(lambda: len(topic.files.offsets()) == topic.count, "the files", LIMIT_S, 0.1)
        catalog.is_down = False
        topic.await_rows()


def maintain(suite, topic):
    with suite.check("all snapshots stay readable after the small files are merged, and none has a row twice"):
        topic.set("strandline.table.merge.delay.ms", 0)
        wait_until(lambda: all(task.file.file_path.endswith(".parquet") for task in topic.table().scan().plan_files()), "the merges", LIMIT_S, 0.2)
        topic.await_rows()
        for snapshot in topic.table().snapshots():
            numbers = topic.table().scan(snapshot_id=snapshot.snapshot_id, selected_fields=("partition", "offset")).to_arrow().to_pylist()
            equal(len({tuple(row.values()) for row in numbers}), len(numbers), "distinct rows")
    with suite.check("snapshots expire, and their objects are deleted"):
        topic.set(SNAPSHOT_RETENTION, 0)
        wait_until(topic.has_only_current_objects, "the clean-up", LIMIT_S, 0.2)
    with suite.check("the brokers create a dropped table again"):
        topic.client.drop_table(topic.identifier)
        topic.await_rows()
    with suite.check("retention removes files from the table, and then from the bucket"):
        first = topic.count
        topic.set("retention.ms", 10 * DAY_MS)
        wait_until(lambda: not topic.stored("parquet"), "the expiry", LIMIT_S, 0.2)
        topic.send(int(time.time() * 1000)).await_rows(first)


def undelete(cluster, topic, client):
    window = "strandline.undo.window.ms"
    rows, files = topic.table().scan().to_arrow().num_rows, set(topic.stored("parquet"))
    wire.set_config(cluster.bootstrap, wire.BROKER, "", window, "3600000")
    equal(AdminCommands(cluster).run("cut").returncode, 0, "exit code of cut")
    wire.delete_topic(cluster.bootstrap, topic.name)
    wait_until(lambda: not client.table_exists(topic.identifier), "the drop of the table", LIMIT_S, 0.2)
    equal(AdminCommands(cluster).run("undelete", topic.name, "--restore").returncode, 0, "exit code of undelete")
    wait_until(lambda: topic.table().scan().to_arrow().num_rows == rows, "the rows", LIMIT_S, 0.2)
    equal(files - set(topic.stored("parquet")), set(), "missing files")
    wire.set_config(cluster.bootstrap, wire.BROKER, "", window, "1000")


def life_cycle(suite, cluster, topic, client, url):
    maintain(suite, topic)
    with suite.check("the table can be upgraded to format version 3"):
        topic.set(FORMAT_VERSION, 3)
        wait_until(lambda: topic.table().format_version == 3, "the upgrade", LIMIT_S, 0.2)
        topic.send(int(time.time() * 1000)).await_rows(topic.count - 4 * PARTITIONS)
    with suite.check("the files of a deleted topic stay for the undo window, and its table returns with it"):
        undelete(cluster, topic, client)
    with suite.check("a recreated topic gets a new table, here in format version 3 with row ids"):
        wire.delete_topic(cluster.bootstrap, topic.name)
        wait_until(lambda: not client.table_exists(topic.identifier), "the drop of the table", LIMIT_S, 0.2)
        wait_until(lambda: not topic.stored("json"), "the deletion of the metadata", LIMIT_S, 0.2)
        topic = Topic(cluster, client, topic.name, **{FORMAT_VERSION: 3})
        database = attach(table_readers.connect(extensions=("httpfs", "avro", "iceberg")), url)
        query = f"SELECT n, _row_id FROM lake.{topic.identifier} ORDER BY n"
        topic.send().await_rows()
        before = database.execute(query).fetchall()
        topic.send().await_rows()
        after = database.execute(query).fetchall()
        equal((topic.table().format_version, after[:6], len({row_id for _, row_id in after})), (3, before, 12), "version and row ids")


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--catalog")
    options.add_argument("--faults", action="store_true")
    options, suite = options.parse_args(), Suite("tables-iceberg")
    with suite.story(), contextlib.ExitStack() as servers:
        catalog = servers.enter_context(IcebergCatalog()) if options.faults else None
        url = None if catalog else options.catalog or servers.enter_context(apache_catalog())
        settings = catalog.settings() if catalog else {"strandline.table.catalog.url": url, "strandline.table.catalog.commit.interval.ms": "200"}
        client, url = catalog.client() if catalog else RestCatalog("other", uri=url), url or catalog.url
        # A producer's request for metadata must not create the deleted topic again.
        with Cluster(settings={**FAST_TIERING, **settings, "strandline.undo.window.ms": "1000", "auto.create.topics.enable": "false"}) as cluster:
            topic = Topic(cluster, client, "events.all")
            read_and_evolve(suite, topic, url)
            if catalog:
                faults(suite, topic, catalog)
            else:
                life_cycle(suite, cluster, topic, client, url)
            with suite.check("the catalogue got no invalid request, and the log has no secret"):
                equal(catalog.invalid if catalog else [], [], "invalid requests")
                require(not cluster.logged(CLIENT_SECRET), "the secret is in the log")
            brokers.check_log(suite, cluster, [r"the Iceberg table cannot be updated.*(status (404|409|503|504)|not found|another writer has changed)"])
    suite.finish()


if __name__ == "__main__":
    main()
