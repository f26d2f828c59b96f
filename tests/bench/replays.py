#!/usr/bin/env python3
"""Replays histories from a store with 40 ms of latency. Each row varies one thing, such as the client or its fetch limits.

The exit code is 1 if a record is missing, repeated or out of order, or if a row downloads too much.
"""

import argparse
import contextlib
import fnmatch
import resource
import sys
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("lib", "stories", "clients")]

from replaying import crowded, report  # noqa: E402
from replaying.measure import Bench  # noqa: E402
from replaying.rows import SMALL, USUAL, Row, matrix  # noqa: E402


def parse() -> tuple[argparse.Namespace, list[Row]]:
    parser = argparse.ArgumentParser(prog="cargo xtask bench replays", description=__doc__)
    names = ", ".join(row.name for row in matrix(USUAL))
    parser.add_argument("--only", nargs="+", metavar="ROW", help=f"names, or patterns such as 'readers-*'. The rows are: {names}")
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--rounds", type=int, default=3, metavar="N", help="the rounds of a row with a speed goal (default: 3)")
    mode.add_argument("--counts", action="store_true", help="runs each row once, and measures no speed")
    mode.add_argument("--small", action="store_true", help="the counts of fewer and smaller rows, which CI checks")
    mode.add_argument("--memory", action="store_true", help="checks only the peak memory of a crowded broker with 1 GiB")
    options = parser.parse_args()
    if options.rounds < 1:
        parser.error("--rounds must be at least 1")
    if options.memory and options.only:
        parser.error("--memory has no rows to select")
    rows = matrix(SMALL if options.small else USUAL)
    patterns = options.only or ["*"]
    for pattern in patterns:
        if not any(fnmatch.fnmatchcase(row.name, pattern) for row in rows):
            parser.error(f"no row matches {pattern}; the rows are: {', '.join(row.name for row in rows)}")
    return options, [row for row in rows if any(fnmatch.fnmatchcase(row.name, pattern) for pattern in patterns)]


def main() -> int:
    options, rows = parse()
    # Each copy of an object is an open file.
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    if options.memory:
        return 0 if crowded.check() else 1
    with contextlib.closing(Bench(0 if options.counts or options.small else options.rounds)) as bench:
        results = bench.run(rows)
    print(*report.lines(results), sep="\n")
    return 1 if any(result.failure for result in results) else 0


if __name__ == "__main__":
    sys.exit(main())
