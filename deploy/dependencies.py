#!/usr/bin/env python3
"""Writes docs/dependencies.md: the crates that the broker's binary links, and their licences. Run it before a release."""

import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TREE = ["cargo", "tree", "--locked", "--package", "strandline-broker", "--edges", "normal,no-proc-macro", "--prefix", "none", "--format", "{p}|{l}|",
        "--target", "x86_64-unknown-linux-gnu", "--target", "aarch64-unknown-linux-gnu"]
HEAD = """\
# Dependencies

The binary `strandline` links these {count} crates on amd64 or arm64. The list leaves out macros, build tools and test libraries.
`deploy/dependencies.py` writes this page from `Cargo.lock` before each release. Do not edit it.

Each licence is the one that the crate declares. Where it offers a choice, Strandline uses one that `deny.toml` allows, and
`cargo xtask audit` checks that. `aws-lc-sys`, `libmimalloc-sys`, `lz4-sys` and `zstd-sys` also contain C libraries, which have their
own licence files. `cargo vendor` collects all sources with their licence texts.

The container image adds Debian's C library, `libgcc` and certificate authorities. Their licences are in its `/usr/share/doc`.

| crate | version | licence |
|---|---|---|
"""


def crates():
    """Returns (name, version, licence) for each crate that is not in this repository."""
    found = set()
    for line in filter(None, subprocess.check_output(TREE, cwd=ROOT, text=True).splitlines()):
        package, licence, _ = line.split("|")
        name, version = package.split()[:2]
        if str(ROOT) not in package:
            if not licence:
                raise SystemExit(f"{name} declares no licence")
            found.add((name, version.removeprefix("v"), licence))
    return sorted(found)


if __name__ == "__main__":
    rows = [f"| {' | '.join(crate)} |\n" for crate in crates()]
    (ROOT / "docs/dependencies.md").write_text(HEAD.format(count=len(rows)) + "".join(rows))
