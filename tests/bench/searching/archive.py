"""A stopped broker's disk and bucket with the two histories. Runs only read it, so one archive can serve many."""

import json
import time
from collections import deque
from dataclasses import asdict, dataclass
from pathlib import Path

from replaying.site import SETTINGS, WRITING

import wire
from broker import log_bytes
from checks import equal, require, wait_until
from client_commands import Commands
from operated import DAY_MS
from replay_history import TIMEOUT_S, create
from s3_server import S3Server
from searching.history import History, Orders
from strandline import Strandline

GROWTH = 10
REQUESTS_IN_FLIGHT = 8
# An object has at most one day of a partition.
TOPIC_SETTINGS = {"retention.ms": "-1", "segment.ms": str(DAY_MS)}
# The old timestamps would otherwise start uploads of active segments.
WHILE_WRITING = {"strandline.tier.max.delay.ms": "0", "local.retention.ms": "1"}


@dataclass(frozen=True)
class Size:
    partitions: int
    large_bytes: int


class Archive:
    def __init__(self, folder: Path, size: Size) -> None:
        """Generates the histories, unless the folder has them."""
        self.disk = folder / "data"
        self.bucket = folder / "bucket"
        description = folder / "history.json"
        is_new = not description.exists()
        stored = {**asdict(size), "end_ms": int(time.time() * 1000)} if is_new else json.loads(description.read_text())
        require(asdict(size).items() <= stored.items(), f"{folder} has a history of another size: {stored}")
        self.small = History("small", size.partitions, size.large_bytes // GROWTH, stored["end_ms"])
        self.large = History("large", size.partitions, size.large_bytes, stored["end_ms"])
        if is_new:
            require(not folder.exists() or not any(folder.iterdir()), f"{folder} is not empty, and has no complete history")
            self._generate(folder)
            description.write_text(json.dumps(stored))

    def _generate(self, folder: Path) -> None:
        settings = SETTINGS | WRITING | {"strandline.store.url": f"file://{self.bucket}", "strandline.cache.disk.bytes": 0}
        self.bucket.mkdir(parents=True)
        with Strandline(settings, S3Server.environment(), folder) as broker:
            for history in (self.small, self.large):
                _write(broker, history)
            broker.terminate(TIMEOUT_S)
            broker.log_path.unlink()


def _write(broker: Strandline, history: History) -> None:
    """Returns when the records are only in the bucket."""
    create(broker, history.topic, history.partitions, TOPIC_SETTINGS | WHILE_WRITING)

    def ends(which: int) -> list[int]:
        return [wire.list_offset(broker.bootstrap, history.topic, each, which) for each in range(history.partitions)]

    wait_until(lambda: ends(wire.LATEST), "the leaders", TIMEOUT_S)
    with wire.Connection(broker.bootstrap, timeout=TIMEOUT_S) as connection:
        in_flight: deque[int] = deque()
        for body in history.requests(Orders()):
            in_flight.append(connection.send(0, 9, body))
            if len(in_flight) == REQUESTS_IN_FLIGHT:
                connection.answer(0, 9, in_flight.popleft())
        for request in in_flight:
            connection.answer(0, 9, request)
    equal(sum(ends(wire.LATEST)), history.records, "the stored records")
    commands = Commands(broker.bootstrap)
    wait_until(lambda: commands.run("topics upload", history.topic), "the upload", TIMEOUT_S)
    wait_until(lambda: log_bytes(broker, history.topic) == 0, "the history to leave the disk", TIMEOUT_S, 0.5)
    commands.run("configs unset --topic", history.topic, *WHILE_WRITING)
