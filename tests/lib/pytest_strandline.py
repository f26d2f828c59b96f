"""The pytest plugin of the tests: their options, the collection of scripts, and which tests run in which order.

pytest.ini loads it. With a conftest.py in tests/, pytest would import tests/cluster.py in place of tests/lib/cluster.py.
"""

import ctypes
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Generator, Sequence
from pathlib import Path

import pytest

from script_collection import Script, is_script
from strandline import binary

# `broker.free_ports` has this many separate port ranges. More workers need a network namespace each.
PORT_RANGES = 5
# The tests of CI mostly wait for timeouts and intervals, so it takes this many to keep two processors busy.
CI_WORKERS = 9
CLONE_NEWNET = 0x4000_0000
WATERMARK_PERCENT = 97


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("strandline")
    kinds = ("strandline", "cluster", "kafka", "kafka-tiered")
    group.addoption("--long", action="store_true", help="also run the long and repeated tests")
    group.addoption("--manual", action="store_true", help="also run the tests that need hours or a prepared machine")
    group.addoption("--broker", choices=kinds, default="strandline", help="what the suites run against")
    group.addoption("--replicas", choices=("1", "2", "3"), default="3", help="the replication factor of --broker cluster")
    group.addoption("--restless", action="store_true", help="with --broker cluster, restart a node about every 15 s")


def pytest_configure(config: pytest.Config) -> None:
    # tests/install.sh leaves the packages uncompiled. Without the cache, every script and client would compile its imports again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    if worker := os.environ.get("PYTEST_XDIST_WORKER"):
        os.environ["STRANDLINE_TEST_LANE"] = worker.removeprefix("gw")
        if int(os.environ["PYTEST_XDIST_WORKER_COUNT"]) > PORT_RANGES:
            enter_own_network()
    elif not (config.option.collectonly or config.option.help):
        check_machine()


@pytest.hookimpl(tryfirst=True)
def pytest_xdist_auto_num_workers(config: pytest.Config) -> int:
    """Any other selection than CI's may have long tests. They need more processor time, and the network for their downloads."""
    options = config.option
    is_chosen = options.long or options.manual or options.keyword or options.markexpr or options.file_or_dir
    return PORT_RANGES if is_chosen or options.broker != "strandline" else CI_WORKERS


def enter_own_network() -> None:
    """Moves this thread, and all that it starts later, to a new network namespace with only a loopback interface."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNET):
        cause = os.strerror(ctypes.get_errno())
        raise pytest.UsageError(f"cannot create a network namespace ({cause}): run as root, or with -n {PORT_RANGES}")
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)


def check_machine() -> None:
    try:
        os.environ["STRANDLINE_BIN"] = os.path.abspath(binary())
    except SystemExit as error:
        raise pytest.UsageError(str(error)) from None
    disk = shutil.disk_usage(tempfile.gettempdir())
    if 100 * disk.used > WATERMARK_PERCENT * (disk.used + disk.free):
        raise pytest.UsageError(
            f"the disk of {tempfile.gettempdir()} is more than {WATERMARK_PERCENT} % full: "
            "free some space, or set TMPDIR to another disk"
        )


@pytest.hookimpl(wrapper=True)
def pytest_collect_file(
    file_path: Path, parent: pytest.Collector
) -> Generator[None, Sequence[pytest.Collector], Sequence[pytest.Collector]]:
    """Replaces pytest's own collector for a script, which would import any file that the command line names."""
    collectors = yield
    return [Script.from_parent(parent, path=file_path)] if is_script(file_path, parent.config) else collectors


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    wanted = {item for item in items if is_wanted(item)}
    # A file that has only long or manual tests runs them if the command line names it.
    idle_files = named_files(config) - {item.path for item in wanted}
    wanted.update(item for item in items if item.path in idle_files)
    config.hook.pytest_deselected(items=[item for item in items if item not in wanted])
    # The slowest tests start first, so that the workers finish together.
    items[:] = sorted((item for item in items if item in wanted), key=time_limit_s, reverse=True)


def named_files(config: pytest.Config) -> set[Path]:
    return {Path(os.path.abspath(config.invocation_params.dir / argument.partition("::")[0])) for argument in config.args}


def is_wanted(item: pytest.Item) -> bool:
    """Returns whether the options allow the test. pytest applies -k and -m to those that remain."""
    options = item.config.option
    if item.get_closest_marker("manual"):
        # Only the whole name counts, so that `-k upgrade` or `-k "not tls"` starts no test that takes hours.
        return bool(options.manual or item.name in re.findall(r"[\w-]+", options.keyword) or options.markexpr == "manual")
    is_named = options.keyword or options.markexpr or any("::" in argument for argument in item.config.args)
    return bool(options.long or is_named or not item.get_closest_marker("long"))


def time_limit_s(item: pytest.Item) -> float:
    """Returns the test's own time limit, or 0 if it has the default."""
    marker = item.get_closest_marker("timeout")
    return float(marker.args[0]) if marker else 0


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Fails a run that skipped a test. Only another --broker is a reason to skip one."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if reporter and reporter.stats.get("skipped") and session.config.option.broker == "strandline":
        reporter.write_line("\nERROR: a skipped test fails the run", red=True)
        session.exitstatus = pytest.ExitCode.TESTS_FAILED
