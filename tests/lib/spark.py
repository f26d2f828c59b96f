"""Runs SQL in a local Spark, with an Iceberg catalogue under the name `lake`."""

import os
import pickle
import subprocess
import sys
import tempfile
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import old_java
from broker import ROOT, TOOLS


def run(iceberg: str, catalog: str, statements: list[str]) -> list[Any]:
    """Returns the rows or the error text of each statement. Each call has its own JVM, with this version of Iceberg."""
    subprocess.run(["bash", ROOT / "tests/install.sh", "--spark"], check=True)
    with tempfile.TemporaryDirectory() as folder:
        variables = {**os.environ, "PYTHONPATH": str(TOOLS / "spark"), "SPARK_LOCAL_IP": "127.0.0.1", "TZ": "UTC"}
        variables["JAVA_HOME"] = str(old_java.home())
        subprocess.run([sys.executable, __file__, iceberg, catalog, *statements], cwd=folder, env=variables, check=True)
        return list(pickle.loads(Path(folder, "results").read_bytes()))


def _plain(value: Any, kind: Any) -> Any:
    """Spark returns an instant without its zone."""
    if isinstance(value, datetime) and kind.typeName() == "timestamp":
        return value.replace(tzinfo=UTC)
    if isinstance(value, tuple):
        return {field.name: _plain(each, field.dataType) for field, each in zip(kind, value, strict=True)}
    return [_plain(each, kind.elementType) for each in value] if isinstance(value, list) else value


def _main(iceberg: str, catalog: str, *statements: str) -> None:
    from pyspark.sql import SparkSession

    settings = {
        "spark.driver.extraClassPath": str(TOOLS / f"spark/iceberg-spark-runtime-3.5_2.12-{iceberg}.jar"),
        "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1",
        "spark.sql.extensions": "org.apache.iceberg.spark.extensions.IcebergSparkSessionExtensions",
        "spark.sql.catalog.lake": "org.apache.iceberg.spark.SparkCatalog",
        "spark.sql.catalog.lake.type": "rest",
        "spark.sql.catalog.lake.uri": catalog,
        "spark.sql.catalog.lake.cache-enabled": "false",
        "spark.sql.shuffle.partitions": "1",
        "spark.ui.enabled": "false",
    }
    session = SparkSession.builder.master("local[1]").config(map=settings).getOrCreate()

    def execute(statement: str) -> object:
        try:
            frame = session.sql(statement)
            return [_plain(row, frame.schema) for row in frame.collect()]
        except Exception as error:
            return str(error)[:1000]

    Path("results").write_bytes(pickle.dumps([execute(each) for each in statements]))


if __name__ == "__main__":
    _main(*sys.argv[1:])
