"""A cluster with short timeouts, and what an operator can do to it.

It uses no client library, so that a read sees the answers of one broker, and many clusters can share a machine.
"""

import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

import logfile
import messages
import wire
from admin_commands import AdminCommands
from broker import inherited
from bucket_commands import segment_keys
from checks import equal, require, wait_until
from cluster import RACK_AWARE, Cluster, Node
from s3_server import S3Server

Record = tuple[bytes | None, bytes | None]
"""A key and a value."""
Records = dict[int, Record]
"""Records by offset."""
Settings = Mapping[str, object]
"""The value None removes a setting."""
Done = subprocess.CompletedProcess[str]

DAY_MS = 86_400_000
LIMIT_S = 60
SHORT_WAITS = {
    "broker.session.timeout.ms": 3000,
    "broker.heartbeat.interval.ms": 300,
    "log.cleaner.backoff.ms": 300,
    "log.segment.delete.delay.ms": 0,
    "offsets.topic.num.partitions": 1,
    "strandline.recovery.interval.ms": 500,
    "strandline.tier.delete.delay.ms": 500,
    "strandline.tier.sweep.interval.ms": 2000,
}
# Topic settings. A warm topic has its records in the bucket and on the disks, and a cold one only in the bucket.
WARM = {"strandline.tier.max.delay.ms": 200}
COLD = {**WARM, "local.retention.ms": 1}
LOCAL = {"remote.storage.enable": "false"}
INDEXED = {"strandline.index": "key"}
# Tiered records of this age get a run at once.
RUN_AGE_MS = 2 * DAY_MS
COMPACTED = {"cleanup.policy": "compact"}
QUICKLY_COMPACTED = {**COMPACTED, "segment.ms": 200, "delete.retention.ms": 200, "min.cleanable.dirty.ratio": 0.01}
EXPECTED_AFTER_LOST_LOGS = (
    "all replicas may have lost records",
    "no replica is known to have all committed records",
    "the local copy is gone: continuing at the end of the bucket",
    "the bucket is ahead of the disk",
)
SINGLE_NODE = dict.fromkeys(("process.roles", "controller.quorum.voters"))
CHOOSING_PORTS = threading.Lock()


def eventually[T](condition: Callable[[], T | None], what: str) -> T:
    """Returns the first true value of `condition`. An exception counts as false."""
    found: T = wait_until(condition, what, LIMIT_S, 0.1)
    return found


def succeeded(done: Done) -> str:
    """Checks the exit code of a command, and returns its output."""
    require(done.returncode == 0, f"exit code {done.returncode} of {done.args[1:4]}:\n{done.stdout}{done.stderr}")
    return done.stdout


def numbered(prefix: str, count: int = 20) -> list[Record]:
    """Returns records with different keys."""
    return [(f"{prefix}-{number}".encode(), f"value of {prefix}-{number}".encode()) for number in range(count)]


def batch_of(records: Sequence[Record], age_ms: int = 0) -> bytes:
    encoded = b"".join(wire.record(delta, *record) for delta, record in enumerate(records))
    return bytes(wire.batch(encoded, count=len(records), base_timestamp=int(time.time() * 1000) - age_ms))


def decode(data: bytes) -> Iterator[tuple[int, Record]]:
    """Yields the records of whole, uncompressed batches."""
    reader = wire.Reader(data)

    def varint() -> int:
        value: int = reader.uvarint()
        return (value >> 1) ^ -(value & 1)

    def blob() -> bytes | None:
        length = varint()
        return None if length < 0 else bytes(reader.take(length))

    for base_offset, *_ in logfile.batches_in(data):
        for _ in range(logfile.HEADER.unpack(reader.take(logfile.HEADER.size))[-1]):
            end = varint() + reader.at
            reader.int8()
            varint()
            yield base_offset + varint(), (blob(), blob())
            reader.at = end


class Operated:
    """Nodes with a directory as their bucket. Each topic has one partition. Without node ids, a method acts on all nodes."""

    def __init__(self, size: int = 3, settings: Settings | None = None, **layout: object) -> None:
        """`layout` takes the `hosts`, `roles` and `env` of a `Cluster`. One node without `roles` is standalone."""
        layout.setdefault("env", S3Server.environment())
        with CHOOSING_PORTS:
            self.cluster = Cluster(size, {**SHORT_WAITS, **RACK_AWARE, **(settings or {})}, **layout)
        self.nodes: dict[int, Node] = self.cluster.brokers
        for number, node in self.nodes.items():
            node.settings["broker.rack"] = f"rack-{number}"
            if size == 1 and "roles" not in layout:
                node.settings.update(SINGLE_NODE, listeners=f"PLAINTEXT://{node.bootstrap}")

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.cluster.close()

    @property
    def bootstrap(self) -> str:
        return ",".join(node.bootstrap for node in self.cluster.live())

    def chosen(self, numbers: Sequence[int]) -> list[Node]:
        return [self.nodes[number] for number in numbers or self.nodes]

    # Processes and disks

    def spawn(self, *numbers: int) -> None:
        for node in self.chosen(numbers):
            node.spawn()

    def start(self, *numbers: int) -> Self:
        self.cluster.start(*numbers)
        return self

    def kill(self, *numbers: int) -> None:
        """Freezes the nodes first, so that none reacts to the end of another."""
        running = [node for node in self.chosen(numbers) if node.running]
        for node in running:
            node.freeze()
        for node in running:
            node.kill()

    def stop(self, number: int) -> None:
        node = self.nodes[number]
        require(node.terminate() == 0, f"node {number} did not stop cleanly:\n{node.log_tail()}")

    def edit_files(self, settings: Settings, *numbers: int) -> None:
        """Changes the nodes' static settings in a rolling restart."""
        for number in numbers or self.nodes:
            self.stop(number)
            self.nodes[number].settings.update(settings)
            self.start(number).await_whole()

    def disk(self, number: int, part: str = "") -> Path:
        """Returns a node's data directory, or its part `log` or `metadata`."""
        return Path(self.nodes[number].dir, "data", part)

    def empty(self, *numbers: int, part: str = "") -> None:
        """Kills the nodes and deletes their data."""
        self.kill(*numbers)
        for number in numbers or self.nodes:
            shutil.rmtree(self.disk(number, part), ignore_errors=True)

    def save(self, *numbers: int, part: str = "") -> None:
        """Kills the nodes and copies their data, for `put_back`."""
        self.kill(*numbers)
        for number in numbers or self.nodes:
            subprocess.run(["cp", "-a", self.disk(number, part), self.nodes[number].dir / "saved"], check=True)

    def put_back(self, *numbers: int, part: str = "") -> None:
        """Kills the nodes and replaces their data with the saved copy."""
        self.empty(*numbers, part=part)
        for number in numbers or self.nodes:
            (self.nodes[number].dir / "saved").rename(self.disk(number, part))

    # Commands

    def command(self, *words: object) -> Done:
        """Runs a command that connects to the running nodes."""
        done: Done = AdminCommands(self).run(*words)
        return done

    def command_on(self, number: int, *words: object) -> Done:
        """Runs a command with the settings of a stopped node."""
        node = self.nodes[number]
        program, _, *settings = node.command()[len(node.inside) :]
        line = [*node.inside, program, *map(str, words), *settings]
        env = {**inherited(), **node.env}
        return subprocess.run(line, env=env, cwd=node.dir, text=True, capture_output=True, timeout=2 * LIMIT_S)

    def cut(self) -> None:
        succeeded(self.command("cut"))

    def rebuild(self, *options: object, on: int = 1) -> str:
        """Deletes all disks, rebuilds the cluster, and returns the report."""
        self.empty()
        url = self.nodes[on].settings["strandline.store.url"]
        report = succeeded(self.command_on(on, "rebuild", "--from", url, *options))
        self.start(on)
        if others := [number for number in self.nodes if number != on]:
            self.start(*others)
        self.await_whole()
        return report

    # Requests

    def call(self, api: str, version: int, request: Mapping[str, object], address: str | None = None) -> Any:
        with wire.Connection(address or self.bootstrap, timeout=LIMIT_S) as connection:
            return messages.call(connection, api, version, request)

    def without_arrival_grace(self) -> Self:
        """Lets old records expire as soon as they arrive. Open undo windows stay, but no further one opens."""
        self.alter(None, {"strandline.undo.window.ms": 0})
        return self

    def cluster_id(self) -> str:
        return str(self.call("DescribeCluster", 0, {})["ClusterId"])

    def partitions(self) -> dict[str, wire.Partition]:
        return {topic: state for (topic, _), state in wire.partitions(self.bootstrap).items()}

    def create(self, topic: str, settings: Settings | None = None, replicas: Sequence[int] | None = None) -> None:
        configs = {name: str(value) for name, value in (settings or {}).items()}
        code, message = wire.create_topic(self.bootstrap, topic, 1, configs, assignment=replicas or list(self.nodes))
        require(not code, f"cannot create {topic}: {message}")

    def delete(self, topic: str) -> None:
        require(wire.delete_topic(self.bootstrap, topic) == 0, f"cannot delete {topic}")
        for node in self.cluster.live():
            wait_until(lambda node=node: (topic, 0) not in wire.partitions(node.bootstrap), f"{topic} to disappear", LIMIT_S)

    def try_alter(self, topic: str | None, settings: Settings) -> str | None:
        """Changes a topic's settings, or for None the defaults of all brokers. Returns the reason of a refusal."""
        configs = [
            {"Name": name, "ConfigOperation": int(value is None), "Value": None if value is None else str(value)}
            for name, value in settings.items()
        ]
        resource = {"ResourceType": wire.TOPIC if topic else wire.BROKER, "ResourceName": topic or "", "Configs": configs}
        [response] = self.call("IncrementalAlterConfigs", 1, {"Resources": [resource]})["Responses"]
        return f"error {response['ErrorCode']}: {response['ErrorMessage']}" if response["ErrorCode"] else None

    def alter(self, topic: str | None, settings: Settings) -> None:
        refusal = self.try_alter(topic, settings)
        require(not refusal, f"cannot set {settings} on {topic}: {refusal}")

    def delete_records(self, topic: str, end_offset: int) -> set[int]:
        """Returns the error codes."""
        request = {"Topics": [{"Name": topic, "Partitions": [{"Offset": end_offset}]}], "TimeoutMs": 10_000}
        return set(messages.errors(self.call("DeleteRecords", 2, request, self.leader(topic).bootstrap)))

    def leader(self, topic: str) -> Node:
        return eventually(lambda: self.nodes[self.partitions()[topic].leader], f"a leader of {topic}")

    def assign(self, topic: str, replicas: Sequence[int]) -> None:
        """Sets the replicas, and waits until all are in sync and the first leads."""
        eventually(lambda: wire.reassign(self.bootstrap, topic, 0, replicas) == 0, f"the reassignment of {topic}")

        def leads() -> bool:
            wire.elect_preferred_leaders(self.bootstrap)
            state = self.partitions()[topic]
            return bool(state.leader == replicas[0] and set(state.isr) == set(replicas))

        eventually(leads, f"node {replicas[0]} to lead {topic}")
        self.offset(topic, wire.LATEST)

    def offset(self, topic: str, which: int) -> int:
        [found] = eventually(lambda: [wire.list_offset(self.bootstrap, topic, 0, which)], f"an offset of {topic}")
        return int(found)

    def write(self, topic: str, records: Sequence[Record], age_ms: int = 0) -> Records:
        """Produces one batch with acks=all. A retry may store it twice, and the result then has the second copy."""
        batch = batch_of(records, age_ms)

        def attempt() -> Records:
            with wire.Connection(self.leader(topic).bootstrap, timeout=15) as connection:
                error, base_offset, message = wire.produce(connection, topic, 0, batch)
            require(not error, f"error {error}: {message}")
            return dict(enumerate(records, base_offset))

        return eventually(attempt, f"a write to {topic}")

    def read_once(self, topic: str, node: Node) -> Records:
        """Returns what one replica serves, from its disk and from the bucket."""
        found: Records = {}
        offset, end = (wire.list_offset(self.bootstrap, topic, 0, which) for which in (wire.EARLIEST, wire.LATEST))
        with wire.Connection(node.bootstrap) as connection:
            while offset < end:
                error, _, data = wire.fetch(connection, topic, offset, rack=node.settings["broker.rack"])
                require(data and not error, f"error {error} and {len(data)} bytes at offset {offset} of {topic}, below {end}")
                found.update((at, record) for at, record in decode(data) if at >= offset)
                offset = list(logfile.batches_in(data))[-1][1] + 1
        return found

    def read(self, topic: str, number: int | None = None) -> Records:
        """Returns what the leader or one replica serves. Retries after an error."""

        def attempt() -> list[Records]:
            return [self.read_once(topic, self.nodes[number or self.partitions()[topic].leader])]

        return eventually(attempt, f"a read of {topic}")[0]

    def check_search(self, topic: str, records: Records, *offsets: int) -> None:
        """Searches for the keys at these offsets, or of the first, the middle and the last record. `records` must be all.

        Each key has its own search, because any match makes the rest of its slice a candidate.
        """
        known = sorted(records)
        for key in {records[at][0] or b"" for at in offsets or (known[0], known[len(known) // 2], known[-1])}:
            found = succeeded(self.command("consume", topic, "--key", key.decode(), "--format", "%o "))
            equal(list(map(int, found.split())), [at for at in known if records[at][0] == key], f"the offsets of {key!r}")

    def _ask_coordinator(self, group: str, api: str, request: Mapping[str, object]) -> Any:
        def attempt() -> Any:
            found = self.call("FindCoordinator", 3, {"Key": group})
            response = self.call(api, 5, {"GroupId": group, **request}, self.nodes[found["NodeId"]].bootstrap)
            require(not messages.errors(response), str(response))
            return response

        return eventually(attempt, f"{api} of {group}")

    def commit(self, group: str, topic: str, offset: int) -> None:
        self._ask_coordinator(group, "OffsetCommit", {"Topics": [{"Name": topic, "Partitions": [{"CommittedOffset": offset}]}]})

    def committed(self, group: str, topic: str) -> int:
        response = self._ask_coordinator(group, "OffsetFetch", {"Topics": [{"Name": topic, "PartitionIndexes": [0]}]})
        return int(response["Topics"][0]["Partitions"][0]["CommittedOffset"])

    # Waits

    def await_whole(self) -> None:
        """Waits until all running nodes agree that each partition has a leader, and that its running replicas are in sync."""

        def is_whole() -> bool:
            live = {number for number, node in self.nodes.items() if node.running}
            first, *rest = (wire.partitions(self.nodes[number].bootstrap) for number in live)
            lacking = {key: it for key, it in first.items() if it.leader < 0 or set(it.isr) != live & set(it.replicas)}
            require(not lacking, str(lacking))
            return all(view == first for view in rest)

        eventually(is_whole, "all replicas to be in sync")

    def await_tiered(self, topic: str) -> None:
        end = self.offset(topic, wire.LATEST)
        eventually(lambda: self.offset(topic, wire.LATEST_TIERED) + 1 >= end, f"the upload of {topic}")

    def await_cold(self, topic: str) -> None:
        """Waits until no running node has a record of the topic on its disk."""
        end = self.offset(topic, wire.LATEST)

        def files() -> Iterable[Path]:
            return (path for node in self.cluster.live() for paths in node.log_files(topic).values() for path in paths)

        eventually(lambda: all(int(path.stem) >= end for path in files()), f"{topic} to be only in the bucket")

    def await_expiry_rounds(self, leader: int = 1) -> None:
        """Waits until the node has twice expired records of a new topic. It has then checked its other topics too."""
        topic = f"expiring-{len(self.partitions())}"
        self.create(topic, {**COLD, "retention.ms": 1}, sorted(self.nodes, key=lambda number: number != leader))
        for _ in range(2):
            end = max(self.write(topic, numbered(topic), 2 * DAY_MS)) + 1
            wait_until(lambda end=end: self.offset(topic, wire.EARLIEST) == end, "the expiry of old records", LIMIT_S)

    def await_line(self, *parts: str) -> str:
        """Returns the first log line that contains all these texts."""
        return str(eventually(lambda: self.cluster.logged(*parts), f"a log line with {parts}")[0])

    def history(self, topic: str, settings: Settings | None = None, age_ms: int = 0) -> Records:
        """Creates a topic whose records are only in the bucket."""
        self.create(topic, {**COLD, **(settings or {})})
        records = self.write(topic, numbered(topic), age_ms)
        self.await_cold(topic)
        return records

    def indexed_history(self, topic: str, settings: Settings | None = None, age_ms: int = RUN_AGE_MS) -> Records:
        """Like `history`, with a run of the keys. No other topic may be getting one."""
        earlier = self.runs()
        records = self.history(topic, {**INDEXED, **(settings or {})}, age_ms)
        eventually(lambda: self.runs() - earlier, f"a run of {topic}")
        return records

    # The bucket

    def objects(self, pattern: str) -> list[Path]:
        """Returns the objects whose keys end with this pattern. A file with `#` is an unfinished upload."""
        return [path for path in self.cluster.bucket.rglob(pattern) if "#" not in path.name]

    def segment_objects(self) -> set[Path]:
        return {Path(key) for key in segment_keys(map(str, self.cluster.bucket.rglob("*")))}

    def runs(self) -> set[Path]:
        return set(self.objects("runs/*"))

    def objects_with(self, data: bytes) -> list[Path]:
        """Returns the objects that contain these bytes. Raises if the broker deletes one during the search."""
        return [path for path in self.cluster.bucket.rglob("*") if path.is_file() and data in path.read_bytes()]
