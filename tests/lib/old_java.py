"""Debian's Java 17, for the old Kafkas and Spark 3.5, which do not support Java 25. `tests/install.sh` installs it with them."""

import subprocess
from functools import cache
from pathlib import Path


@cache
def home() -> Path:
    """Returns the value for `JAVA_HOME`."""
    architecture = subprocess.check_output(["dpkg", "--print-architecture"], text=True).strip()
    return Path(f"/usr/lib/jvm/java-17-openjdk-{architecture}")


def program() -> str:
    return str(home() / "bin/java")
