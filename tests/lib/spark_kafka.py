"""Reads topics with the Kafka source of a local Spark. Each call has its own JVM."""

import json
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import programs
from broker import TOOLS
from checks import require

Options = Mapping[str, object]
"""The options of Spark's source."""
Rows = list[dict[str, Any]]
"""Rows as in `ledger`, ordered by partition and offset."""

LIMIT_S = 600


def batches(bootstrap: str, folder: Path, **queries: Options) -> dict[str, Rows]:
    """Returns the rows of each batch query."""
    return _run("batch", bootstrap, folder, queries)


def streams(bootstrap: str, folder: Path, **queries: Options) -> dict[str, Rows]:
    """Runs each streaming query up to the topic's end, and returns all rows of its sink.

    A later call with the same folder and name continues at the query's checkpoint.
    """
    return _run("stream", bootstrap, folder, queries)


def _run(mode: str, bootstrap: str, folder: Path, queries: Mapping[str, Options]) -> dict[str, Rows]:
    programs.install("--spark-kafka")
    variables = {"PYTHONPATH": str(TOOLS.absolute() / "spark-kafka"), "SPARK_LOCAL_IP": "127.0.0.1"}
    line = [sys.executable, __file__, mode, bootstrap, json.dumps(queries), f"{TOOLS.absolute()}/spark-kafka/*"]
    with programs.running(line, folder / "spark.log", variables) as process:
        require(process.wait(LIMIT_S) == 0, "Spark has failed")
    return dict(json.loads((folder / "results.json").read_text()))


def _rows_of(frame: Any) -> Rows:
    columns = frame.selectExpr(
        "partition",
        "offset",
        "unix_millis(timestamp) AS timestamp",
        "string(key) AS key",
        "string(value) AS value",
        "coalesce(transform(headers, header -> array(header.key, string(header.value))), array()) AS headers",
    )
    return [row.asDict() for row in columns.orderBy("partition", "offset").collect()]


def _main(mode: str, bootstrap: str, queries: str, class_path: str) -> None:
    from pyspark.sql import SparkSession

    settings = {
        "spark.driver.extraClassPath": class_path,
        "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1",
        "spark.local.dir": str(Path.cwd()),
        "spark.sql.shuffle.partitions": "1",
        "spark.ui.enabled": "false",
    }
    session = SparkSession.builder.master("local[2]").config(map=settings).getOrCreate()

    def execute(name: str, options: Options) -> Any:
        reader = session.read if mode == "batch" else session.readStream
        source = reader.format("kafka").option("kafka.bootstrap.servers", bootstrap).option("includeHeaders", True)
        frame = source.options(**options).load()
        if mode == "batch":
            return frame
        sink = frame.writeStream.format("parquet").option("checkpointLocation", f"{name}-checkpoint")
        sink.trigger(availableNow=True).start(f"{name}-sink").awaitTermination()
        return session.read.parquet(f"{name}-sink")

    results = {name: _rows_of(execute(name, options)) for name, options in json.loads(queries).items()}
    Path("results.json").write_text(json.dumps(results))


if __name__ == "__main__":
    _main(*sys.argv[1:])
