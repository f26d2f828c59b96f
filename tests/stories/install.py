"""Builds a release from the broker binary, and installs it in every supported way. Needs root, podman, Helm and Compose.

    install.py [--only debian|image|compose|chart|assets]...
"""

import argparse
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

from checks import Suite  # noqa: E402
from installing import assets, chart, compose, debian, image  # noqa: E402
from installing.site import Site  # noqa: E402

PARTS = {"debian": debian, "image": image, "compose": compose, "chart": chart, "assets": assets}


def main():
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--only", action="append", choices=PARTS)
    chosen = options.parse_args()
    suite = Suite("install")
    with suite.story(), Site() as site:
        with suite.check("release.sh and the Dockerfile build a release", needed=True):
            site.build()
        for name in chosen.only or PARTS:
            with suite.story():
                PARTS[name].check(suite, site)
            site.remove_containers()
    suite.finish()


if __name__ == "__main__":
    main()
