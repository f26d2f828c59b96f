#!/usr/bin/env python3
"""Searches, indexes and copies two generated histories in a store with 40 ms of latency. One is ten times the other.

The exit code is 1 if a result is wrong, or if a topic without an index causes a request. A missed goal is only marked.
"""

import argparse
import contextlib
import resource
import sys
import tempfile
import time
import traceback
from pathlib import Path

sys.path[:0] = [str(Path(__file__).resolve().parents[1] / folder) for folder in ("lib", "stories", "clients")]

from searching import figures  # noqa: E402
from searching.archive import Archive, Size  # noqa: E402
from searching.parts import PARTS  # noqa: E402
from searching.site import open_site  # noqa: E402

USUAL = Size(partitions=100, large_bytes=10_000_000_000)
SMOKE = Size(partitions=10, large_bytes=16_000_000)


def parse() -> tuple[argparse.Namespace, Size]:
    parser = argparse.ArgumentParser(prog="cargo xtask bench searches", description=__doc__)
    parser.add_argument("--only", nargs="*", choices=PARTS, metavar="PART", help=f"some or none of: {', '.join(PARTS)}")
    parser.add_argument("--rounds", type=int, metavar="N", help="of each comparison (default: 3, or 1 with --smoke)")
    parser.add_argument("--history", type=Path, metavar="FOLDER", help="keeps the generated histories there, for later runs")
    scale = parser.add_mutually_exclusive_group()
    scale.add_argument("--gb", type=float, default=USUAL.large_bytes / 1e9, help="the larger history (default: %(default)g)")
    scale.add_argument("--smoke", action="store_true", help=f"{SMOKE.partitions} partitions and a few MB, which CI checks")
    options = parser.parse_args()
    if options.rounds is None:
        options.rounds = 1 if options.smoke else 3
    if options.rounds < 1 or not 0 < options.gb <= 1000:
        parser.error("--rounds must be at least 1, and --gb between 0 and 1000")
    return options, SMOKE if options.smoke else Size(USUAL.partitions, int(options.gb * 1e9))


def main() -> int:
    options, size = parse()
    # Each segment object is an open file.
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    began = time.monotonic()
    has_failed = False

    def announce(step: str) -> None:
        print(f"{time.monotonic() - began:.0f} s: {step}", file=sys.stderr, flush=True)

    with contextlib.ExitStack() as stack:
        folder = options.history or Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="strandline-history-")))
        archive = Archive(folder.resolve(), size)
        announce(f"the histories have {archive.small} and {archive.large}")
        site = stack.enter_context(open_site(archive))
        site.start_cold()
        print(figures.HEAD, flush=True)
        for name, part in PARTS.items():
            if options.only is None or name in options.only:
                announce(name)
                try:
                    part(site, options.rounds)
                except AssertionError:
                    # The later parts still give their figures.
                    traceback.print_exc()
                    has_failed = True
    announce("done")
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
