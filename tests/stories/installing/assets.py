"""Checks the release workflow, and runs the script that collects its downloads."""

import hashlib
import os
import tarfile

from broker import ROOT
from checks import Suite, equal, require

from .site import DEPLOY, Site, run, tool


def check(suite: Suite, site: Site) -> None:
    with suite.check("actionlint accepts the release workflow"):
        run(tool("actionlint"), ROOT / ".github/workflows/release.yml")
    with suite.check("the downloads have checksums, the binary with its licences, and a chart that names the image"):
        path = os.pathsep.join([os.path.dirname(tool("helm")), os.environ["PATH"]])
        run(DEPLOY / "assets.sh", site.files.parent, "registry.example.org/strandline", env={"PATH": path})
        assets = site.files.parent / "assets"
        sums = {f"{hashlib.sha256(each.read_bytes()).hexdigest()}  {each.name}" for each in assets.glob("strandline*")}
        equal((len(sums), set((assets / "SHA256SUMS").read_text().splitlines())), (4, sums), "files")
        with tarfile.open(next(assets.glob(f"*-{site.arch}.tar.gz"))) as archive:
            equal(archive.getnames(), ["strandline", "licences.txt", "LICENSE"], "the archive")
        objects = run(tool("helm"), "template", *assets.glob("*.tgz"), "--set=store.url=s3://my-bucket")
        version = run(site.files / "strandline", "--version").split()[1]
        require(f"image: registry.example.org/strandline:{version}\n" in objects, objects)
