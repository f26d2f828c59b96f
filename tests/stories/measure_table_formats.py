"""Compares the conversion of the same flights from Avro and from JSON. Run it with release binaries on an idle machine.

    measure_table_formats.py BASELINE

BASELINE is an earlier binary. Each figure is the median of three alternating rounds.
"""

import io
import json
import statistics
import sys
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import fastavro

import load
import wire
from broker import cpu_seconds
from checks import equal, wait_until
from flight_topic import flights_frame
from json_server import json_server
from measure_tables import FORMAT, SETTINGS, fill, peak_mib, table_metric
from s3_server import S3Server
from strandline import Strandline
from tables import configure

YEARS = 4
TYPES = {"i": "long", "f": "double", "O": "string"}
FIELDS = [{"name": name, "type": ["null", TYPES[each.kind]]} for name, each in flights_frame().dtypes.items()]
SCHEMA = {"type": "record", "name": "Flight", "fields": FIELDS}


def as_avro(lines: list[bytes]) -> list[bytes]:
    schema, values = fastavro.parse_schema(SCHEMA), []
    for line in lines:
        fastavro.schemaless_writer(out := io.BytesIO(), schema, json.loads(line))
        values.append(b"\0\0\0\0\1" + out.getvalue())
    return values


def convert(program: str | None, values: list[bytes], registry: str | None) -> tuple[float, float, float]:
    """Returns the rows per second, the CPU microseconds per row, and the broker's peak memory in MiB."""
    broker: Any = Strandline(
        {**SETTINGS, "strandline.memory.bytes": 1 << 30, "strandline.schema.registry.url": registry}, S3Server.environment()
    )
    broker.program = program
    with broker:
        fill(broker, "t", values, strandline_table_value="registry" if registry else "json")
        configure(broker, "t", "strandline.tier.max.delay.ms", 1)
        wait_until(lambda: load.offset(broker, "t", 0, wire.LATEST_TIERED) == len(values) - 1, "the upload", 120)
        broker.restart()
        began, cpu = time.monotonic(), cpu_seconds(broker.process.pid)
        configure(broker, "t", FORMAT, "parquet")
        wait_until(lambda: table_metric(broker, "rows_total", "t") == len(values), "the rows", 300)
        took, cpu = time.monotonic() - began, cpu_seconds(broker.process.pid) - cpu
        equal(table_metric(broker, "misfits_total", "t"), 0, "misfits")
        return len(values) / took, 1e6 * cpu / len(values), peak_mib(broker)


def main(baseline: str) -> None:
    lines = flights_frame().to_json(orient="records", lines=True).encode().splitlines()
    with json_server(lambda *_: (200, {"schema": json.dumps(SCHEMA)})) as url:
        formats = {"JSON": (lines, None), "Avro": (as_avro(lines), url)}
        programs = {"baseline": baseline, "current": None}
        runs = {f"{name}, {which}": (program, *it) for name, it in formats.items() for which, program in programs.items()}
        rounds = [[convert(program, values * YEARS, registry) for program, values, registry in runs.values()] for _ in range(3)]
    for index, name in enumerate(runs):
        rate, cpu, memory = map(statistics.median, zip(*(each[index] for each in rounds), strict=True))
        ratio = statistics.median(each[index][0] / each[index // 2 * 2][0] for each in rounds)
        print(f"{name}: {rate:.0f} rows/s, ratio {ratio:.2f}, {cpu:.2f} CPU us/row, peak {memory} MiB")


if __name__ == "__main__":
    main(sys.argv[1])
