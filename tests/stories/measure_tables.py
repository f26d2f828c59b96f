"""Measures the conversion to a table beside plain tiering. Run manually with a release binary on an idle machine.

    measure_tables.py [--store file|seaweedfs] [--years 4] [--seconds 12] [--rate 10]

The records are flights as JSON, compressed with LZ4. MB and GB refer to their uncompressed values. CPU is that of the whole broker.
"""

import argparse
import contextlib
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import load  # noqa: E402
import wire  # noqa: E402
from broker import cpu_seconds  # noqa: E402
from checks import wait_until  # noqa: E402
from flight_topic import flights_frame  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from steady_load import SteadyLoad  # noqa: E402
from strandline import Strandline  # noqa: E402
from tables import configure  # noqa: E402

FORMAT, HISTORY_RATE = "strandline.table.format", "strandline.table.history.bytes.per.second"
SETTINGS = {"remote.log.manager.task.interval.ms": "100", HISTORY_RATE: str(1 << 40)}


def table_metric(broker, name, topic):
    return broker.metric(f"strandline_table_{name}", topic=topic) or 0


def fill(broker, topic, values, **configs):
    """Creates a topic whose records wait for their upload."""
    load.create(broker, topic, retention_ms=-1, strandline_tier_max_delay_ms=0, **configs)
    load.send(broker, topic, ({"partition": 0, "key": None, "value": value, "timestamp": 0, "headers": []} for value in values),
              compression_type="lz4", linger_ms=50)


def measure(broker, what, megabytes, start, is_done):
    began, cpu = time.monotonic(), cpu_seconds(broker.process.pid)
    start()
    wait_until(is_done, what, 120, 0.05)
    took, cpu = time.monotonic() - began, cpu_seconds(broker.process.pid) - cpu
    print(f"{what}: {megabytes / took:.0f} MB/s, {cpu / megabytes * 1000:.2f} CPU s/GB, peak memory so far {peak_mib(broker)} MiB", flush=True)


def peak_mib(broker):
    [line] = [each for each in Path(f"/proc/{broker.process.pid}/status").read_text().splitlines() if each.startswith("VmHWM")]
    return int(line.split()[1]) >> 10


def throughput(broker, values, kind):
    megabytes = sum(map(len, values)) / 1e6
    fill(broker, kind, values, strandline_table_value=kind)
    measure(broker, f"plain tiering of {megabytes:.0f} MB", megabytes, lambda: configure(broker, kind, "strandline.tier.max.delay.ms", 1),
            lambda: load.offset(broker, kind, 0, wire.LATEST_TIERED) == len(values) - 1)
    measure(broker, f"conversion with value={kind}", megabytes, lambda: configure(broker, kind, FORMAT, "parquet"),
            lambda: table_metric(broker, "rows_total", kind) == len(values))
    segments, files = broker.metric("strandline_tiered_bytes", topic=kind), table_metric(broker, "written_bytes_total", kind)
    print(f"stored with value={kind}: segments {segments / 1e6:.1f} MB, files written {files / 1e6:.1f} MB ({files / segments:.2f})", flush=True)


def latency(broker, seconds, rate):
    """Alternates periods with and without the table, so that a drift of the machine affects both."""
    assert wire.set_config(broker.bootstrap, 4, "", HISTORY_RATE, "0") == 0
    load.create(broker, "steady", 4, strandline_tier_max_delay_ms=2000)
    steady = SteadyLoad(broker.bootstrap, "steady", 4, rate * 1e6, linger_ms=0)
    steady.start()
    for format_ in ("none", "parquet") * 2:
        configure(broker, "steady", FORMAT, format_)
        steady.hold("warm-up", 1)
        steady.hold(format_, seconds / 2)
    results = steady.finish()
    for format_ in ("none", "parquet"):
        print(f"produce at {rate} MB/s with format={format_}: " + ", ".join(f"{name} {results[format_][name]:.2f} ms" for name in ("p50", "p99", "max")))
    wire.delete_topic(broker.bootstrap, "steady")


def delay(broker, keys, value):
    load.create(broker, "prompt", strandline_tier_max_delay_ms=1, strandline_table_value="json", **{FORMAT: "parquet"})
    delays = []
    for offset in range(15):
        load.send(broker, "prompt", [{"partition": 0, "key": None, "value": value, "timestamp": 0, "headers": []}])
        wait_until(lambda: load.offset(broker, "prompt", 0, wire.LATEST_TIERED) == offset, "the upload", 30, 0.001)
        tiered = time.monotonic()
        wait_until(lambda: any("part-prompt" in key and f"-{offset:020}-" in key for key in keys()), "the row", 30, 0.001)
        delays.append(1000 * (time.monotonic() - tiered))
    print(f"from tiering to the visible row: median {statistics.median(delays):.0f} ms, max {max(delays):.0f} ms")


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--store", choices=("file", "seaweedfs"), default="file")
    options.add_argument("--years", type=float, default=4, help="a year of flights has 100 MB")
    options.add_argument("--seconds", type=float, default=12, help="of each latency measurement")
    options.add_argument("--rate", type=float, default=10, help="MB/s during the latency measurements")
    options = options.parse_args()
    year = flights_frame().to_json(orient="records", lines=True).encode().splitlines()
    values = [year[index % len(year)] for index in range(int(options.years * len(year)))]
    with SeaweedFS() if options.store == "seaweedfs" else contextlib.nullcontext() as s3:
        with Strandline({**SETTINGS, **(s3.settings() if s3 else {})}, s3 and s3.environment()) as broker:
            delay(broker, s3.keys if s3 else lambda: map(str, broker.bucket_dir().rglob("*.parquet")), year[0])
            for kind in ("bytes", "json"):
                throughput(broker, values, kind)
            latency(broker, options.seconds, options.rate)


if __name__ == "__main__":
    main()
