"""Brokers with default settings and one topic, whose history is in a counting store."""

import contextlib
import time
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import messages
import wire
from broker import inherited
from checks import equal, require, wait_until
from cluster import EXPECTED_AFTER_FAULTS, RACK_AWARE
from growing.history import History
from growing.meter import Counts, Meter, run_command
from growing.sizes import Size
from growing.store import URL, CountingStore
from operated import DAY_MS, EXPECTED_AFTER_LOST_LOGS, SHORT_WAITS, Operated, Settings, batch_of, succeeded
from strandline import DEFAULTS

TOPIC = "events"
MEMORY_BYTES = 1 << 30
PRODUCT_DEFAULTS = dict.fromkeys((*DEFAULTS, *SHORT_WAITS, *RACK_AWARE))
SETTINGS = {
    # The sizes of the caches must not depend on the machine.
    "strandline.memory.bytes": MEMORY_BYTES,
    "strandline.cache.disk.bytes": 1 << 30,
    # The scrub spends a share of the earlier fees, so its requests would count for any later row.
    "strandline.tier.scrub.interval.ms": 0,
    "strandline.console.enable": "true",
}
# The history's objects are tiny. With a longer `segment.ms`, the first upload would start to merge them.
TOPIC_SETTINGS = {"retention.ms": "-1", "segment.ms": str(DAY_MS)}
TIMEOUT_S = 900
# One request may write at most 10,000 records to the metadata.
PARTITIONS_AT_ONCE = 5000
# A broker looks for work once per second.
QUIET_S = 1.2
MAX_TRAILING_S = 30


class Site(Operated):
    """The constructor only chooses ports and directories, so another process can run the site."""

    store: CountingStore
    past: History

    def __init__(self, brokers: int, size: Size) -> None:
        super().__init__(brokers, SETTINGS)
        self.size = size
        self.partition_numbers = range(size.partitions)

    @contextlib.contextmanager
    def with_history(self, stored: int) -> Iterator[None]:
        """Runs the store, and writes the topic's history. Leaves the brokers without disks, ready for `rebuild_first_node`."""
        with self, CountingStore() as self.store:
            for node in self.nodes.values():
                node.settings.update(self.store.settings(URL))
            self.start()
            self.past = History(self.cluster_id(), TOPIC, self._create_topic(), self.size, stored)
            self.cut()
            self.shut_down()
            # A rebuilt cluster waits until the old heartbeat expires. So only the first cluster has the short timeouts.
            for node in self.nodes.values():
                node.settings.update(PRODUCT_DEFAULTS)
            objects = (self.past.objects(partition) for partition in self.partition_numbers)
            self.store.bucket.add({key: parts for each in objects for key, parts in each.items()})
            yield
            equal(self.cluster.complaints((*EXPECTED_AFTER_FAULTS, *EXPECTED_AFTER_LOST_LOGS))[:5], [], "unexpected log lines")

    def _create_topic(self) -> bytes:
        configs = [{"Name": name, "Value": value} for name, value in TOPIC_SETTINGS.items()]
        first = min(self.size.partitions, PARTITIONS_AT_ONCE)
        topic = {"Name": TOPIC, "NumPartitions": first, "ReplicationFactor": len(self.nodes), "Configs": configs}
        [created] = self.ask("CreateTopics", 7, {"Topics": [topic], "timeoutMs": 1000 * TIMEOUT_S})["Topics"]
        for count in range(first, self.size.partitions, PARTITIONS_AT_ONCE):
            grown = {"Name": TOPIC, "Count": min(count + PARTITIONS_AT_ONCE, self.size.partitions), "Assignments": None}
            self.ask("CreatePartitions", 3, {"Topics": [grown], "TimeoutMs": 1000 * TIMEOUT_S})
        self.await_serving()
        return bytes(created["TopicId"])

    # Processes

    def shut_down(self) -> None:
        """Stops the brokers cleanly, so that a rebuild need not wait for their heartbeat to age. Then deletes their data."""
        for node in self.cluster.live():
            node.terminate(TIMEOUT_S)
        self.empty()

    def launch(self, *numbers: int) -> None:
        """Starts nodes, and waits until the leaders have loaded their manifests. After a rebuild, the first must start alone."""
        for node in self.chosen(numbers):
            node.spawn()
            self.wait(node.ready, "a broker to start")
        self.await_serving()
        self.wait(lambda: all(self._has_loaded(number) for number in self.nodes), "the manifests")

    def restart_with(self, settings: Settings) -> None:
        """Changes static settings of a single broker, unless it has them already."""
        [node] = self.nodes.values()
        if any(node.settings.get(name) != value for name, value in settings.items()):
            self.stop(1)
            node.settings.update(settings)
            self.launch()
            self.await_quiet()

    def offline_command(self, *words: str) -> Counts:
        """Measures a command that has the settings of the first node."""
        node, meter = self.nodes[1], Meter(self.store, [])
        program, _, *settings = node.command()
        usage = run_command([program, *words, *settings], {**inherited(), **node.env}, node.dir)
        return meter.read(with_catalogue=True) | usage

    def rebuild_first_node(self) -> Counts:
        return self.offline_command("rebuild", "--from", URL)

    def meter(self) -> Meter:
        return Meter(self.store, list(self.nodes.values()))

    # Requests

    def ask(self, api: str, version: int, request: Mapping[str, object], number: int = 1) -> Any:
        """Sends a request that must succeed."""
        with wire.Connection(self.nodes[number].bootstrap, timeout=TIMEOUT_S) as connection:
            response = messages.call(connection, api, version, request)
        equal(messages.errors(response), set(), f"errors of {api}")
        return response

    def led_partitions(self) -> dict[int, list[int]]:
        led = defaultdict(list)
        for (topic, partition), state in wire.partitions(self.bootstrap, TIMEOUT_S).items():
            if topic == TOPIC:
                led[state.leader].append(partition)
        return led

    def write_one_record_each(self) -> None:
        batch = batch_of([(None, b"new")])
        for leader, partitions in self.led_partitions().items():
            data = [{"Name": TOPIC, "PartitionData": [{"Index": each, "Records": batch} for each in partitions]}]
            self.ask("Produce", 9, {"Acks": -1, "TimeoutMs": 1000 * TIMEOUT_S, "TopicData": data}, leader)

    def upload_one_record_each(self) -> None:
        self.write_one_record_each()
        succeeded(self.command("topics", "upload", TOPIC))

    def check_producers(self) -> None:
        """Fails unless a partition knows the producers of the history."""
        leader, partitions = next(iter(self.led_partitions().items()))
        response = self.ask("DescribeProducers", 0, {"Topics": [{"Name": TOPIC, "PartitionIndexes": partitions[:1]}]}, leader)
        equal(len(response["Topics"][0]["Partitions"][0]["ActiveProducers"]), self.size.producers, "known producers")

    def log_starts(self) -> set[int]:
        """Returns the log start offsets of a single broker's partitions."""
        partitions = [{"PartitionIndex": each, "Timestamp": wire.EARLIEST} for each in self.partition_numbers]
        response = self.ask("ListOffsets", 6, {"ReplicaId": -1, "Topics": [{"Name": TOPIC, "Partitions": partitions}]})
        return {each["Offset"] for each in response["Topics"][0]["Partitions"]}

    # Waits

    def gauges(self, number: int) -> dict[str, float]:
        """Returns a node's metrics, summed over their labels. Polling them adds no connection to the counted ports."""
        sums: dict[str, float] = defaultdict(float)
        for name, _, value in self.nodes[number].metrics("skip=kafka&skip=groups&detail=topic"):
            sums[name.removeprefix("strandline_")] += value
        return sums

    def _has_loaded(self, number: int) -> bool:
        gauges = self.gauges(number)
        return gauges["tiered_bytes"] >= gauges["partitions"] * self.past.batch_bytes

    def wait(self, condition: Callable[[], bool], what: str) -> None:
        """Also ends, with a failure, if a broker exits with an error."""

        def crashed() -> list[str]:
            return [it.last_words() for it in self.nodes.values() if it.process and it.process.poll() and not it.was_killed]

        wait_until(lambda: crashed() or condition(), what, TIMEOUT_S, max(0.2, self.size.partitions / 2000))
        require(not crashed(), f"a broker exited during the wait for {what}: {crashed()}")

    def await_serving(self) -> None:
        """Waits until the running nodes lead all partitions, and with all nodes running, until all replicas are in sync."""
        live = [number for number, node in self.nodes.items() if node.running]
        faults = ["unserved_partitions", *(["under_replicated_partitions"] if len(live) == len(self.nodes) else [])]

        def is_serving() -> bool:
            found = [self.gauges(number) for number in live]
            is_led = sum(each["partitions"] for each in found) >= self.size.partitions
            return is_led and all(each["ready"] and not any(each[name] for name in faults) for each in found)

        self.wait(is_serving, "the brokers to serve all partitions")

    def await_quiet(self, quiet_s: float = QUIET_S) -> None:
        """Extends a measurement until the store has been idle for a period, so that it includes the job's background work."""
        began = time.monotonic()
        while (left_s := min(max(began, self.store.last_active) + quiet_s, began + MAX_TRAILING_S) - time.monotonic()) > 0:
            time.sleep(left_s)
