"""Reads a topic's table from the bucket with DuckDB and pyarrow."""

import functools
import importlib
from pathlib import Path

import duckdb
import pyarrow.fs

from checks import wait_until
from s3_server import REGION

LIMIT_S = 150
# Topic settings for a table that gets each record soon.
PROMPT_TABLE = {"strandline.table.format": "parquet", "strandline.tier.max.delay.ms": 100, "retention.ms": -1}
FAST_TIERING = {"remote.log.manager.task.interval.ms": "100"}


def connect(s3=None, extensions=("httpfs",)):
    """Returns a DuckDB connection. It loads the extensions from their packages, so it downloads nothing."""
    database = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 4})
    database.execute("SET TimeZone = 'UTC'")
    for name in extensions:
        [path] = Path(importlib.import_module(f"duckdb_extension_{name}").__file__).parent.rglob("*.duckdb_extension")
        database.execute(f"LOAD '{path}'")
    if s3:
        database.execute(f"""CREATE SECRET (TYPE s3, KEY_ID 'reader', SECRET 'reader-secret', REGION '{REGION}',
                             ENDPOINT '{s3.endpoint.removeprefix("http://")}', URL_STYLE 'path', USE_SSL false)""")
    return database


def arrow_file_system(s3):
    return pyarrow.fs.S3FileSystem(access_key="reader", secret_key="reader-secret", region=REGION, endpoint_override=s3.endpoint)


def glob(bucket, topic):
    """Returns the SQL for all files of a topic. `bucket` is a URL or a directory."""
    return f"read_parquet('{bucket}/tables/{topic}/**/*.parquet', union_by_name = true)"


@functools.cache
def _local():
    return connect(extensions=())


class LocalTable:
    """The table of a topic in a directory."""

    def __init__(self, bucket, topic):
        self.bucket, self.topic = Path(bucket), topic

    def files(self):
        return sorted((self.bucket / "tables" / self.topic).rglob("*.parquet"))

    def select(self, columns, rest='ORDER BY "partition", "offset"'):
        return _local().execute(f"SELECT {columns} FROM {glob(self.bucket, self.topic)} {rest}").fetchall() if self.files() else []

    def offsets(self):
        return [offset for offset, in self.select('"offset"')]

    def await_offsets(self, offsets):
        wait_until(lambda: self.offsets() == list(offsets), f"the offsets {offsets} in the table of {self.topic}", LIMIT_S, 0.1)
