#!/usr/bin/env python3
"""Describes the crates that the broker's binary links.

Without options, writes the list in docs/dependencies.md. Run this before a release.
With --licences, prints the licence texts from the crates' sources. release.sh does this, after the build has downloaded the sources.
"""

import argparse
import os
import re
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
TREE = ["cargo", "tree", "--locked", "--package", "strandline-broker", "--edges", "normal,no-proc-macro", "--prefix", "none", "--format", "{p}|{l}|"]
TARGETS = ["x86_64-unknown-linux-gnu", "aarch64-unknown-linux-gnu"]
LICENCE_FILE = re.compile(r"(?i)((un)?licen[cs]e|copying|copyright|notice)(?!.*\.rs$)")
# The binary contains no code from these directories of a crate. Some have other licences, such as the GPL of lz4's programs.
NOT_LINKED = {".github", "contrib", "examples", "programs", "tests"}
# These crates leave out the licence file of their repository.
MISSING_LICENCES = dict.fromkeys(("base64-simd", "vsimd"), ROOT / "deploy/licences/simd.txt")
MISSING_LICENCES["mimalloc"] = ROOT / "deploy/licences/mimalloc.txt"
HEAD = """\
# Dependencies

The binary `strandline` links these {count} crates on amd64 or arm64. The list leaves out macros, build tools and test libraries.
`deploy/dependencies.py` writes this page from `Cargo.lock` before each release. Do not edit it.

Each licence is the one that the crate declares. Where it offers a choice, Strandline uses one that `deny.toml` allows, and
`cargo xtask audit` checks that. `aws-lc-sys`, `libmimalloc-sys`, `lz4-sys` and `zstd-sys` also contain C libraries, which have their
own licence files. A release has all texts in `licences.txt`. The Debian package and the image have that file in `/usr/share/doc/strandline`.

The console's page contains Preact and uPlot, both under the MIT licence.
The container image adds Debian's C library, `libgcc` and certificate authorities. Their licences are in its `/usr/share/doc`.

| crate | version | licence |
|---|---|---|
"""
LICENCES_HEAD = """\
The licences of the libraries in Strandline

Each text follows the names of the libraries that it applies to. A library that offers a choice of licences has several texts.
Strandline then uses a permissive one. For example, it uses zstd under the BSD licence.
"""


def crates(targets, *options):
    """Returns (name, version, licence) for each crate that is not in this repository."""
    found = set()
    command = [*TREE, *(f"--target={target}" for target in targets), *options]
    for line in filter(None, subprocess.check_output(command, cwd=ROOT, text=True).splitlines()):
        package, licence, _ = line.split("|")
        name, version = package.split()[:2]
        if str(ROOT) not in package:
            if not licence:
                raise SystemExit(f"{name} declares no licence")
            found.add((name, version.removeprefix("v"), licence))
    return sorted(found)


def licence_files(name, version):
    """Returns the licence files of a crate and of the code that it bundles, by their paths in the crate."""
    sources = Path(os.environ.get("CARGO_HOME", Path.home() / ".cargo")) / "registry/src"
    crate = min(sources.glob(f"*/{name}-{version}"), default=None)
    if crate is None:
        raise SystemExit(f"the source of {name} {version} is not in {sources}: run cargo fetch")
    paths = (path.relative_to(crate) for path in crate.rglob("*"))
    wanted = (path for path in paths if (LICENCE_FILE.match(path.name) or path.parent.name == "LICENSES") and NOT_LINKED.isdisjoint(path.parts))
    return {path: crate / path for path in sorted(wanted) if (crate / path).is_file()}


def licences(target):
    """Returns each distinct licence text once, after the crates that it applies to."""
    apache = (ROOT / "LICENSE").read_text().strip("\n")
    users = {apache: ["the Rust standard library"]}
    for name, version, licence in crates([target], "--offline"):
        files = licence_files(name, version)
        if not files and name in MISSING_LICENCES:
            files = {"LICENSE of its repository": MISSING_LICENCES[name]}
        for path, file in files.items():
            users.setdefault(file.read_text(encoding="utf-8", errors="replace").strip("\n"), []).append(f"{name} {version} ({path})")
        if not files:
            # Unlike the text of MIT or BSD, the text of Apache-2.0 names no copyright holder.
            if "Apache-2.0" not in re.split(" OR |/", licence):
                raise SystemExit(f"{name} {version} contains no text of its licence, {licence}")
            users[apache].append(f"{name} {version}")
    page = (ROOT / "crates/console/web/dist/app.js").read_text()
    for name, text in re.findall(r"/\*! (\S+)\n(.*?)\n\*/", page, re.DOTALL):
        users.setdefault(text, []).append(f"{name} (in the console's page)")
    rule = "=" * 100
    return LICENCES_HEAD + "".join(f"\n{rule}\n" + "\n".join(names) + f"\n{rule}\n\n{text}\n" for text, names in users.items())


def main():
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--licences", choices=TARGETS, help="print the licence texts for this target")
    target = options.parse_args().licences
    if target:
        sys.stdout.buffer.write(licences(target).encode())
    else:
        rows = [f"| {' | '.join(crate)} |\n" for crate in crates(TARGETS)]
        (ROOT / "docs/dependencies.md").write_text(HEAD.format(count=len(rows)) + "".join(rows))


if __name__ == "__main__":
    main()
