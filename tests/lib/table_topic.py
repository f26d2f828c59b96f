"""A topic with a table, and its rows as each reader returns them."""

import json
from collections.abc import Iterator
from typing import Any

import pyarrow
from pyiceberg.catalog.rest import RestCatalog

import load
import table_readers
from checks import equal, wait_until
from client_commands import Commands
from iceberg_catalog import READER_TOKEN, attach
from table_readers import FAST_TIERING, PROMPT_TABLE, LocalTable

LIMIT_S = 90
DAY_MS = 86_400_000
Row = dict[str, Any]


def catalog_settings(url: str) -> dict[str, str]:
    return {**FAST_TIERING, "strandline.table.catalog.url": url, "strandline.table.catalog.commit.interval.ms": "200"}


def rows_of(table: pyarrow.Table) -> list[Row]:
    return sorted(table.to_pylist(maps_as_pydicts="strict"), key=lambda each: (each["partition"], each["offset"]))


class TableTopic:
    """`options` are the settings `strandline.table.*`. `site` is a broker or a cluster."""

    def __init__(self, site: Any, name: str, catalog: str | None = None, partitions: int = 1, **options: object) -> None:
        self.site, self.name, self.catalog, self.count = site, name, catalog, 0
        self.files, self.commands = LocalTable(getattr(site, "bucket", None) or site.bucket_dir(), name), Commands(site.bootstrap)
        self.folder = self.files.bucket / "tables" / name
        options = {"value": "json", "iceberg_enable": str(bool(catalog)).lower(), **options}
        load.create(site, name, partitions, **PROMPT_TABLE, **{f"strandline_table_{key}": each for key, each in options.items()})

    def send(self, *values: object, **fields: object) -> TableTopic:
        encoded = (json.dumps(each) if isinstance(each, dict) else each for each in values)
        load.send(
            self.site,
            self.name,
            ({"partition": 0, "key": None, "timestamp": 0, "headers": [], "value": each, **fields} for each in encoded),
        )
        self.count += len(values)
        return self

    def client(self) -> RestCatalog:
        return RestCatalog("tests", uri=str(self.catalog), token=READER_TOKEN)

    def table(self) -> Any:
        return self.client().load_table(("kafka", self.name))

    def file_rows(self) -> list[Row]:
        query = f"FROM {table_readers.glob(self.files.bucket, self.name)}"
        return rows_of(table_readers.connect(extensions=()).sql(query).to_arrow_table())

    def rows(self) -> list[Row]:
        """Waits until the table has all records."""

        def complete() -> list[Row]:
            found = rows_of(self.table().scan().to_arrow()) if self.catalog else self.file_rows()
            equal(len(found), self.count, "rows")
            return found

        return list(wait_until(complete, f"the rows of {self.name}", LIMIT_S, 0.2))

    def duckdb_rows(self, condition: str = "true") -> list[Row]:
        database = attach(table_readers.connect(extensions=("httpfs", "avro", "iceberg")), self.catalog)
        return rows_of(database.sql(f"FROM lake.kafka.{self.name} WHERE {condition}").to_arrow_table())

    def readings(self) -> Iterator[list[Row]]:
        """Yields the rows of pyiceberg, of DuckDB with the catalogue, and of DuckDB with the files alone."""
        yield self.rows()
        yield self.duckdb_rows()
        # A merge may be in progress.
        yield wait_until(lambda: len(found := self.file_rows()) == self.count and found, "the files", LIMIT_S)

    def current_state(self, options: str = "") -> list[Row]:
        """Runs the printed query in DuckDB."""
        has_catalog = "--catalog" in options
        database = table_readers.connect(extensions=("httpfs", "avro", "iceberg") if has_catalog else ())
        query = self.commands.run(f"topics current-state {self.name} {options}").decode()
        return list((attach(database, self.catalog) if has_catalog else database).sql(query).to_arrow_table().to_pylist())

    def await_merges(self) -> None:
        """The topic needs a `merge_delay_ms` of 0, and rows of past days."""
        self.rows()
        wait_until(
            lambda: all(each.file.file_path.endswith(".parquet") for each in self.table().scan().plan_files()),
            "the merges",
            LIMIT_S,
            0.2,
        )

    def repair(self, options: str = "", code: int = 0) -> Any:
        output = self.commands.run(f"topics repair-table {self.name} --json {options}", code=code)
        return json.JSONDecoder().raw_decode(output.decode())[0]

    def metric(self, name: str) -> Any:
        return self.site.metric(f"strandline_table_{name}", topic=self.name)
