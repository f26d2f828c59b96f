"""The options and fixtures of the system tests."""

import contextlib
import os
import shutil
import sys
import tempfile
import uuid
from collections.abc import Callable, Iterator

import pytest

import brokers
from azurite import Azurite
from cluster import EXPECTED_AFTER_FAULTS, Cluster
from gcs import Gcs
from minio import MinIO
from operated import Operated, Settings
from seaweed import SeaweedFS
from share_group import Brokers
from share_queue import SHORT_SHARE_WAITS, Queue
from strandline import Strandline, binary

# `broker.free_ports` has this many separate port ranges.
MAX_WORKERS = 5
WATERMARK_PERCENT = 97


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("strandline")
    kinds = ("strandline", "cluster", "kafka", "kafka-tiered")
    group.addoption("--long", action="store_true", help="also run the long and repeated tests")
    group.addoption("--broker", choices=kinds, default="strandline", help="what the suites run against")
    group.addoption("--replicas", choices=("1", "2", "3"), default="3", help="the replication factor of --broker cluster")
    group.addoption("--restless", action="store_true", help="with --broker cluster, restart a node about every 15 s")


def pytest_configure(config: pytest.Config) -> None:
    # tests/install.sh leaves the packages uncompiled. Without the cache, every script and client would compile its imports again.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False
    if worker := os.environ.get("PYTEST_XDIST_WORKER"):
        os.environ["STRANDLINE_TEST_LANE"] = worker.removeprefix("gw")
    elif not (config.option.collectonly or config.option.help):
        check_machine(config.option.numprocesses or 0)


def check_machine(workers: int) -> None:
    if workers > MAX_WORKERS:
        raise pytest.UsageError(f"the tests have ports for at most {MAX_WORKERS} workers")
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


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    is_named = config.option.keyword or config.option.markexpr or any("::" in each for each in config.args)
    if not (config.option.long or is_named):
        config.hook.pytest_deselected(items=[each for each in items if each.get_closest_marker("long")])
        items[:] = [each for each in items if not each.get_closest_marker("long")]


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Fails a run that skipped a test. Only another --broker is a reason to skip one."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    if reporter and reporter.stats.get("skipped") and session.config.option.broker == "strandline":
        reporter.write_line("\nERROR: a skipped test fails the run", red=True)
        session.exitstatus = pytest.ExitCode.TESTS_FAILED


@pytest.fixture
def expected_lines(request: pytest.FixtureRequest) -> list[str]:
    return [pattern for mark in request.node.iter_markers("expected_lines") for pattern in mark.args]


@pytest.fixture
def broker(expected_lines: list[str]) -> Iterator[Strandline]:
    """One running broker with a directory as its bucket. An unexpected line in its log fails the test."""
    with Strandline() as running:
        yield running
        assert running.complaints(expected_lines) == []


@pytest.fixture
def s3() -> Iterator[SeaweedFS]:
    """A running S3 server on plain HTTP, which the fault proxies need."""
    with SeaweedFS() as server:
        yield server


@pytest.fixture
def minio() -> Iterator[MinIO]:
    """A running S3 server on HTTPS."""
    with MinIO() as server:
        yield server


@pytest.fixture
def azurite() -> Iterator[Azurite]:
    """A running emulator of Azure Blob Storage on HTTPS."""
    with Azurite() as server:
        yield server


@pytest.fixture
def gcs() -> Iterator[Gcs]:
    """A running emulator of Google Cloud Storage on HTTPS."""
    with Gcs() as server:
        yield server


@pytest.fixture
def cluster(s3: SeaweedFS, expected_lines: list[str]) -> Iterator[Cluster]:
    """Three brokers that tier to `s3`, not started yet. An unexpected line in their logs fails the test."""
    nodes = Cluster(settings=s3.settings(), env=s3.environment())
    try:
        yield nodes
        assert nodes.complaints(expected_lines) == []
    finally:
        nodes.close()


@pytest.fixture
def operate(expected_lines: list[str]) -> Iterator[Callable[..., Operated]]:
    """Creates clusters with short timeouts, not started yet. An unexpected line in their logs fails the test."""
    sites: list[Operated] = []
    with contextlib.ExitStack() as stack:

        def create(size: int = 3, settings: Settings | None = None, **layout: object) -> Operated:
            sites.append(stack.enter_context(Operated(size, settings, **layout)))
            return sites[-1]

        yield create
        # pytest shows this output only if the test has failed.
        for node in (node for site in sites for node in site.nodes.values()):
            print(f"--- node {node.settings['node.id']}\n{node.log_tail(40)}")
        lines = [line for site in sites for line in site.cluster.complaints((*EXPECTED_AFTER_FAULTS, *expected_lines))]
        if lines:
            pytest.fail("\n".join(["unexpected log lines:", *lines[:20]]))


@pytest.fixture(scope="module")
def share_brokers(request: pytest.FixtureRequest) -> Iterator[Brokers]:
    """Running brokers of the kind that --broker names. The module can set `SETTINGS`, `EXPECTED_LINES` and `NEEDS_CLUSTER`."""
    kind = request.config.option.broker
    if kind == "strandline" and getattr(request.module, "NEEDS_CLUSTER", False):
        kind = "cluster"
    settings = SHORT_SHARE_WAITS | getattr(request.module, "SETTINGS", {})
    with brokers.make(settings, kind=kind) as running:
        yield running
        assert running.complaints(getattr(request.module, "EXPECTED_LINES", ())) == []


@pytest.fixture
def queue(share_brokers: Brokers) -> Iterator[Queue]:
    """A queue with a new name. Its topic and its group do not exist yet."""
    named = Queue(share_brokers, f"queue-{uuid.uuid4().hex[:8]}")
    yield named
    named.disconnect()
