"""`tables/TOPIC/` has only the rows of that topic in that cluster, and a filter on the day drops none."""

import contextlib
import datetime
import itertools
import re
import threading
import time

import duckdb
import pytest

import load
import messages
import table_readers
import wire
from bucket_commands import BucketCommands
from checks import wait_until
from client_commands import Commands
from iceberg_catalog import READER_TOKEN, IcebergCatalog
from life.world.bucket import Bucket
from life.world.store import StorePath
from operated import succeeded
from s3_server import S3Server
from strandline import Strandline
from table_readers import FAST_TIERING, PROMPT_TABLE, LocalTable
from table_topic import DAY_MS, LIMIT_S, TableTopic, catalog_settings


def await_prices(bucket, topic, prices):
    table = LocalTable(bucket, topic)
    wait_until(lambda: [price for (price,) in table.select("price")] == prices, f"{prices} in {topic}", LIMIT_S, 0.1)


def only_copy(broker, catalog=None):
    """Returns the topic `sales`, whose rows the log cannot provide again."""
    topic = TableTopic(broker, "sales", catalog, 2, retention_ms=-1).send({"price": 1000}).send({"price": 2000}, partition=1)
    topic.rows()
    topic.commands.run("topics trim sales --to end")
    return topic


def moved(broker):
    return list((broker.bucket_dir() / "moved-tables").rglob("part-*"))


def test_rows_leave_a_name_that_is_used_again_and_return_with_their_topic():
    with IcebergCatalog() as catalog:
        settings = {**catalog_settings(catalog.url), "strandline.table.catalog.token": READER_TOKEN}
        with Strandline(settings, S3Server.environment()) as broker:
            bucket = broker.bucket_dir()
            old = only_copy(broker, catalog.url)
            wire.delete_topic(broker.bootstrap, "sales")
            new = TableTopic(broker, "sales", catalog.url).send({"price": 5})
            assert [row["price"] for row in new.rows()] == [5]
            await_prices(bucket, "sales", [5])
            BucketCommands.directory(bucket).expect()

            old.commands.run("undelete sales --restore --replace")
            await_prices(bucket, "sales", [1000, 2000])
            assert [row["price"] for row in old.send({"price": 3000}, partition=1).rows()] == [1000, 2000, 3000]

            old.commands.run("undelete sales --restore --as other")
            await_prices(bucket, "other", [5])
            await_prices(bucket, "sales", [1000, 2000, 3000])
            wait_until(lambda: not moved(broker), "the end of the moves", LIMIT_S)
            BucketCommands.directory(bucket).expect()
            assert broker.complaints() == []


def test_a_topic_without_a_table_clears_its_folder_and_a_purge_deletes_the_moved_files():
    with Strandline(FAST_TIERING, S3Server.environment()) as broker:
        topic = only_copy(broker)
        foreign = topic.files.files()[0].parents[3] / "other-cluster/data/timestamp_day=2026-01-01/part.parquet"
        foreign.parent.mkdir(parents=True)
        foreign.write_bytes(b"theirs")
        wire.delete_topic(broker.bootstrap, "sales")
        topic.commands.run("topics create sales")
        wait_until(lambda: topic.files.files() == [foreign], "the move", LIMIT_S)
        assert len(moved(broker)) == 2
        topic.commands.run("undelete sales --purge")
        wait_until(lambda: not moved(broker), "the purge", LIMIT_S)
        assert (foreign.read_bytes(), broker.complaints()) == (b"theirs", [])


def file_per_day(broker, partitions, days):
    """Returns the topic `sales`, with one row for each partition and day."""
    topic = TableTopic(broker, "sales", None, partitions, retention_ms=-1)
    record = {"key": None, "headers": [], "value": '{"price": 1}'}
    places = itertools.product(range(partitions), range(1, days + 1))
    load.send(broker, "sales", ({**record, "partition": partition, "timestamp": day * DAY_MS} for partition, day in places))
    topic.count = partitions * days
    topic.rows()
    return topic


def test_each_day_has_a_blocker_while_its_files_leave():
    with Strandline(FAST_TIERING, S3Server.environment()) as broker:
        topic = file_per_day(broker, 4, 20)
        wire.delete_topic(broker.bootstrap, "sales")
        topic.commands.run("topics create sales")
        unblocked = set()

        def has_left():
            # The blockers precede the first copy and outlast the last file, so this order has no race.
            has_begun = bool(moved(broker))
            blocked = {path.parent for path in topic.folder.rglob("blocker-*.parquet")}
            days = {path.parent for path in topic.folder.rglob("part-*.parquet")}
            unblocked.update(days - blocked if has_begun else ())
            return not days and not blocked

        wait_until(has_left, "the move", LIMIT_S, 0.01)
        assert (unblocked, broker.complaints()) == (set(), [])


class SlowTables(StorePath):
    """Once it is slow, it takes two seconds to add a blocker, and deletes no data file until it is released."""

    def __init__(self):
        super().__init__(Bucket(), 0)
        self.is_slow, self.released = False, threading.Event()

    def admit(self, request):
        if self.is_slow and "/blockers/" in request.key and request.method == "PUT":
            self.released.wait(2)

    def forward(self, request, headers, body):
        # A move that interrupts the publication of files deletes their staged objects before it adds blockers.
        if self.is_slow and request.operation == "delete" and "/data/" in request.key + body.decode():
            self.released.wait(LIMIT_S)
        return super().forward(request, headers, body)

    def days(self, name):
        return {key.rpartition("/")[0] for key in self.bucket.snapshot() if re.search(f"/tables/sales/.*/data/.*/{name}-", key)}


@pytest.mark.parametrize(
    ("undo_window_ms", "command"),
    [
        (DAY_MS, "topics create sales"),
        (0, "topics create sales"),
        (DAY_MS, "undelete sales --restore --replace"),
        (DAY_MS, "undelete sales --restore --as other"),
    ],
)
def test_no_query_counts_the_earlier_rows_once_a_command_has_given_the_name(undo_window_ms, command):
    with contextlib.ExitStack() as stack:
        store = stack.push(SlowTables())
        settings = {**FAST_TIERING, **store.settings("s3://strandline/tests"), "strandline.undo.window.ms": undo_window_ms}
        with Strandline(settings, store.environment()) as broker:
            commands = Commands(broker.bootstrap)
            if "--replace" in command:
                commands.run("topics create sales")
                wire.delete_topic(broker.bootstrap, "sales")
            load.create(broker, "sales", 1, **PROMPT_TABLE)
            record = {"partition": 0, "key": None, "headers": [], "value": "1"}
            load.send(broker, "sales", ({**record, "timestamp": day * DAY_MS} for day in (1, 2, 3)))
            wait_until(lambda: len(store.days("part")) == 3, "the files", LIMIT_S)
            store.is_slow = True
            if "--replace" not in command:
                wire.delete_topic(broker.bootstrap, "sales")
            commands.run(command)
            blocked = store.days("blocker")
            days = store.days("part")
            store.released.set()
            assert len(days) == 3
            assert days <= blocked


def test_a_table_stays_if_its_topic_is_deleted_during_a_survey_of_its_folder():
    with contextlib.ExitStack() as stack:
        store = stack.push(SlowTables())
        store.admit = lambda request: hold(request.query.get("prefix", ""))
        is_armed, is_held, is_released, has_ended = (threading.Event() for _ in range(4))
        stack.callback(is_released.set)

        def hold(prefix):
            if is_armed.is_set() and prefix.endswith("/tables/sales/"):
                is_held.set()
                is_released.wait(LIMIT_S)
            elif is_released.is_set() and re.search("/moved-tables/.*/shared", prefix):
                has_ended.set()

        with Strandline({**FAST_TIERING, **store.settings("s3://strandline/tests")}, store.environment()) as broker:
            load.create(broker, "sales", 1, **PROMPT_TABLE)
            load.send(broker, "sales", [{"partition": 0, "key": None, "headers": [], "value": "1", "timestamp": DAY_MS}])
            wait_until(lambda: store.days("part"), "the file", LIMIT_S)
            broker.terminate()
            is_armed.set()
            broker.start()
            assert is_held.wait(LIMIT_S)
            wire.delete_topic(broker.bootstrap, "sales")
            is_released.set()
            assert has_ended.wait(LIMIT_S)
            assert store.days("part")


def test_only_one_creation_waits_for_a_store_that_hangs():
    with contextlib.ExitStack() as stack:
        store = stack.push(StorePath(Bucket(), 0))
        store.fault_rate = 0
        with Strandline(store.settings("s3://strandline/tests"), store.environment()) as broker:

            def seconds_to_create(name):
                request = {"Topics": [{"Name": name, "NumPartitions": 1, "ReplicationFactor": 1}], "timeoutMs": 60_000}
                began = time.monotonic()
                with wire.Connection(broker.bootstrap, timeout=LIMIT_S) as connection:
                    assert not messages.errors(messages.call(connection, "CreateTopics", 5, request))
                return time.monotonic() - began

            for name in ("first", "second"):
                seconds_to_create(name)
                wire.delete_topic(broker.bootstrap, name)
            released = threading.Event()
            stack.callback(released.set)
            store.hook = lambda _: released.wait(LIMIT_S)
            assert seconds_to_create("first") >= 10 > seconds_to_create("second")
            released.set()


def test_a_query_fails_until_the_files_of_all_partitions_are_back():
    partitions, days = 12, 3
    with Strandline(FAST_TIERING, S3Server.environment()) as broker:
        topic = file_per_day(broker, partitions, days)
        wire.delete_topic(broker.bootstrap, "sales")
        topic.commands.run("undelete sales --restore --as other")
        table, counts = LocalTable(broker.bucket_dir(), "other"), {"true": set(), "timestamp_day = '1970-01-03'": set()}

        def query():
            for condition, seen in counts.items():
                with contextlib.suppress(duckdb.Error, FileNotFoundError):
                    # A day has no rows until it has its blocker.
                    seen.update(count for (count,) in table.select("count(price)", f"WHERE {condition}") if count)
            return all(counts.values())

        wait_until(query, "a query that succeeds", LIMIT_S, 0.01)
        assert list(counts.values()) == [{partitions * days}, {partitions}]
        wait_until(lambda: not list(broker.bucket_dir().glob("tables/**/blocker-*")), "the end of the blockers", LIMIT_S)
        assert broker.complaints() == []


def test_a_disabled_table_moves_with_its_topic():
    with Strandline(FAST_TIERING, S3Server.environment()) as broker:
        old = only_copy(broker)
        old.commands.run("configs set --topic sales strandline.table.format=none")
        wire.delete_topic(broker.bootstrap, "sales")
        old.commands.run("undelete sales --restore --as other")
        TableTopic(broker, "sales").send({"price": 5})
        await_prices(broker.bucket_dir(), "other", [1000, 2000])
        await_prices(broker.bucket_dir(), "sales", [5])


def test_a_copy_of_the_cluster_has_its_own_root(operate):
    site = operate(1).start()
    site.history("orders", PROMPT_TABLE)
    bucket = site.cluster.bucket
    LocalTable(bucket, "orders").await_offsets(range(site.offset("orders", wire.LATEST)))
    site.cut()
    url = site.nodes[1].settings["strandline.store.url"]
    drill = operate(1, {"strandline.store.url": url})
    succeeded(drill.command_on(1, "rebuild", "--from", url, "--as-copy"))
    drill.start().history("later", PROMPT_TABLE)
    copy_id = drill.cluster_id()
    for topic in ("orders", "later"):
        wait_until(
            lambda topic=topic: list(bucket.glob(f"tables-of-{copy_id}/{topic}/**/*.parquet")), "the copy's table", LIMIT_S
        )
    assert [path for path in (bucket / "tables").rglob("*") if copy_id in path.parts] == []
    assert "tables-of" not in succeeded(site.command_on(1, "verify", url))


def test_a_filter_on_the_day_finds_each_row():
    times_ms = [-1, 1, DAY_MS - 1, DAY_MS, 40 * DAY_MS, 11_016 * DAY_MS, 253_402_300_799_999, 1 << 62]
    with Strandline(FAST_TIERING, S3Server.environment()) as broker:
        topic = TableTopic(broker, "days", max_tiny_files=1)
        Commands(broker.bootstrap).run(f"configs set --topic days message.timestamp.after.max.ms={(1 << 63) - 1}")
        for time_ms in times_ms:
            topic.send({"n": 1}, timestamp=time_ms).rows()
        database = table_readers.connect(extensions=())
        database.execute("SET TimeZone = 'Pacific/Kiritimati'")
        files = table_readers.glob(topic.files.bucket, "days")
        days = [datetime.date(1970, 1, 1) + datetime.timedelta(min(each, times_ms[-2]) // DAY_MS) for each in times_ms]
        for day in set(days):
            query = f"SELECT count(*) FROM {files} WHERE timestamp_day = '{day}'"
            assert wait_until(lambda query=query: database.sql(query).fetchall(), "a query", LIMIT_S) == [(days.count(day),)]
