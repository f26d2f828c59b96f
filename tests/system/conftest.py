"""The fixtures of the system tests. tests/lib/pytest_strandline.py has their options."""

import contextlib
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
from strandline import Strandline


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
