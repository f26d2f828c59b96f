"""The flights become a table on S3 while the broker is killed. DuckDB answers ten questions about it.

    tables_flights.py [--days 365]
"""

import argparse
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import brokers  # noqa: E402
import load  # noqa: E402
import pandas  # noqa: E402
import pyarrow.dataset  # noqa: E402
import table_readers  # noqa: E402
import wire  # noqa: E402
from bucket_commands import BucketCommands  # noqa: E402
from checks import Suite, equal, wait_until  # noqa: E402
from flight_topic import flights_frame  # noqa: E402
from iceberg_catalog import IcebergCatalog, attach  # noqa: E402
from s3_server import REGION  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from strandline import Strandline  # noqa: E402
from table_readers import FAST_TIERING, LIMIT_S, PROMPT_TABLE  # noqa: E402

BUCKET = "s3://strandline/tests"
QUESTIONS = {
    "How many flights?": "SELECT count(*) FROM {}",
    "How many were cancelled?": "SELECT count(*) FROM {} WHERE dep_time IS NULL",
    "Which carriers fly most?": "SELECT carrier, count(*) FROM {} GROUP BY 1 ORDER BY 2 DESC, 1",
    "How late does each airport start?": "SELECT origin, round(avg(dep_delay), 6) FROM {} GROUP BY 1 ORDER BY 1",
    "Which routes are busiest?": "SELECT origin, dest, count(*) FROM {} GROUP BY 1, 2 ORDER BY 3 DESC, 1, 2 LIMIT 10",
    "Which flights were latest?": "SELECT carrier, flight, arr_delay FROM {} ORDER BY 3 DESC NULLS LAST, 1, 2 LIMIT 5",
    "How many planes?": "SELECT count(DISTINCT tailnum) FROM {}",
    "How many miles per month?": "SELECT month, sum(distance) FROM {} GROUP BY 1 ORDER BY 1",
    "How long is the way to Los Angeles?": "SELECT median(air_time), min(air_time), max(air_time) FROM {} WHERE dest = 'LAX'",
    "How many flights per day?": 'SELECT "timestamp"::DATE, count(*) FROM {} GROUP BY 1 ORDER BY 1',
}


def send(broker, flights):
    values = flights.drop(columns="timestamp").to_json(orient="records", lines=True).splitlines()
    rows = zip(flights["tailnum"], values, flights["timestamp"].dt.as_unit("ms").astype("int64"), strict=True)
    load.send(broker, "flights", ({"partition": index % 2, "key": key if isinstance(key, str) else None, "value": value, "timestamp": timestamp,
                                   "headers": []} for index, (key, value, timestamp) in enumerate(rows)), compression_type="lz4")


def ask(database, table):
    database.execute(f"CREATE OR REPLACE TABLE loaded AS SELECT * FROM {table}")
    for question, query in QUESTIONS.items():
        equal(database.execute(query.format("loaded")).fetchall(), database.execute(query.format("original")).fetchall(), question)
    equal(database.execute('SELECT count(DISTINCT ("partition", "offset")) = count(*), count("value") FROM loaded').fetchall(), [(True, 0)],
          "unique offsets, and values that did not fit")


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--days", type=int, default=365)
    flights = flights_frame()
    flights = flights[pandas.to_datetime(flights[["year", "month", "day"]]).dt.day_of_year <= options.parse_args().days]
    flights = flights.assign(timestamp=pandas.to_datetime(flights["time_hour"], utc=True))
    suite = Suite("tables-flights")
    with suite.story(), SeaweedFS() as s3, IcebergCatalog() as catalog, \
            Strandline({**s3.settings(), **catalog.settings(), **FAST_TIERING}, s3.environment()) as broker:
        database = table_readers.connect(s3, ("httpfs", "avro", "iceberg"))
        database.register("original", flights)

        def read_with_arrow():
            files = [f"strandline/tests/{key}" for key in s3.keys() if key.endswith(".parquet")]
            return pyarrow.dataset.dataset(files, filesystem=table_readers.arrow_file_system(s3))

        with suite.check("the flights become a table, although the broker is killed", needed=True):
            load.create(broker, "flights", 2, **{**PROMPT_TABLE, "strandline.tier.max.delay.ms": 1000}, strandline_table_value="json",
                        segment_bytes=1 << 20)
            send(broker, flights[:len(flights) // 2])
            wait_until(lambda: broker.metric("strandline_table_rows_total"), "the first rows", LIMIT_S)
            broker.kill()
            broker.start()
            send(broker, flights[len(flights) // 2:])
            wait_until(lambda: read_with_arrow().count_rows() == len(flights), "all rows", LIMIT_S, 0.5)
        with suite.check("DuckDB answers ten questions as the original data set does"):
            ask(database, table_readers.glob(BUCKET, "flights"))
            equal(database.execute('SELECT count(*) FROM loaded WHERE timestamp_day != "timestamp"::DATE').fetchall(), [(0,)], "rows in a wrong day")
        with suite.check("merges leave one file per day and partition, and pyarrow reads them"):
            small = set(read_with_arrow().files)
            equal(wire.set_topic_config(broker.bootstrap, "flights", "strandline.table.merge.delay.ms", 0), 0, "error code")
            expected = 2 * flights["timestamp"].dt.date.nunique()
            wait_until(lambda: len(files := set(read_with_arrow().files)) == expected and not files & small, "the merges", LIMIT_S, 0.5)
            dataset = read_with_arrow()
            equal(sum(dataset.to_table(columns=["distance"])["distance"].to_pylist()), flights["distance"].sum(), "miles")
        with suite.check("the same files become an Iceberg table, which gives DuckDB and pyiceberg the same answers"):
            equal(wire.set_topic_config(broker.bootstrap, "flights", "strandline.table.iceberg.enable", "true"), 0, "error code")
            client = catalog.client(**{"s3.endpoint": s3.endpoint, "s3.region": REGION, "s3.access-key-id": "reader", "s3.secret-access-key": "reader-secret"})
            files = {f"s3://{path}" for path in dataset.files}
            wait_until(lambda: {task.file.file_path for task in client.load_table("kafka.flights").scan().plan_files()} == files, "the snapshot", LIMIT_S, 0.2)
            ask(attach(database, catalog.url), "lake.kafka.flights")
            scan = client.load_table("kafka.flights").scan(row_filter="timestamp < '2013-01-03T00:00:00+00:00'")
            equal(scan.to_arrow().num_rows, (flights["timestamp"] < "2013-01-03").sum(), "flights of two days")
        with suite.check("verify checks the files"):
            equal(BucketCommands(s3.settings(), s3.environment()).expect()["table_files"], len(dataset.files), "checked files")
        brokers.check_log(suite, broker)
    suite.finish()


if __name__ == "__main__":
    main()
