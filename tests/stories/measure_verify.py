"""Measures `strandline verify` in GB/s and in partitions/s. Run manually on an idle machine.

    measure_verify.py [--store seaweedfs|file] [--mib 2048] [--partitions 1000] [--runs 3]

No broker runs during the measurement. The objects are probably in the page cache.
"""

import argparse
import contextlib
import statistics
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from bucket_commands import BucketCommands, parsed  # noqa: E402
from flight_topic import MIB, RECORDS_PER_MIB, FlightTopic  # noqa: E402
from seaweed import SeaweedFS  # noqa: E402
from strandline import Strandline  # noqa: E402

PARTITIONS, PARALLEL_READS = 24, 16


@contextlib.contextmanager
def filled(s3, name, partitions, mib):
    """Tiers `mib` per partition into a new prefix, or into a directory if `s3` is None."""
    access = (s3.settings(f"s3://strandline/{name}"), s3.environment()) if s3 else ()
    with Strandline(*access) as broker:
        FlightTopic(broker, name, partitions, segment_bytes=8 * MIB).send(mib).make_cold()
        broker.terminate()
        yield BucketCommands(*access) if s3 else BucketCommands.directory(broker.bucket_dir())


def read_plainly(s3, bucket, keys):
    """Reads whole objects in parallel without checking them. Returns the number of bytes."""
    def read(key):
        path, buffer = f"{bucket.url.removeprefix('s3:/')}/{key}", bytearray(MIB)
        with urllib.request.urlopen(urllib.request.Request(s3.endpoint + path, headers=s3.signed_headers("GET", path)) if s3 else path) as body:
            return sum(iter(lambda: body.readinto(buffer), 0))

    with ThreadPoolExecutor(PARALLEL_READS) as pool:
        return sum(pool.map(read, keys))


def measure(what, unit, runs, work):
    rates = []
    for _ in range(runs):
        started = time.monotonic()
        amount = work()
        rates.append(amount / (time.monotonic() - started))
    print(f"{what}, {amount:.4g} {unit}: median {statistics.median(rates):.2f} {unit}/s ({min(rates):.2f} to {max(rates):.2f})", flush=True)


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--store", choices=("seaweedfs", "file"), default="seaweedfs")
    options.add_argument("--mib", type=int, default=2048)
    options.add_argument("--partitions", type=int, default=1000)
    options.add_argument("--runs", type=int, default=3)
    chosen = options.parse_args()
    with SeaweedFS() if chosen.store == "seaweedfs" else contextlib.nullcontext() as s3:
        with filled(s3, "large", PARTITIONS, chosen.mib / PARTITIONS) as bucket:
            keys = bucket.segment_keys("large")
            measure("plain reads", "GB", chosen.runs, lambda: read_plainly(s3, bucket, keys) / 1e9)
            measure("verify", "GB", chosen.runs, lambda: parsed(bucket.verify("--json"))["bytes"] / 1e9)
        with filled(s3, "many", chosen.partitions, 1 / RECORDS_PER_MIB) as bucket:
            measure("verify", "partitions", chosen.runs, lambda: parsed(bucket.verify("--json"))["partitions"])


if __name__ == "__main__":
    main()
