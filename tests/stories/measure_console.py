"""Measures the console's requests on three brokers with their default settings. Run manually on an idle machine.

Each figure is the median of three rounds, in which the screens alternate.
"""

import argparse
import itertools
import os
import statistics
import sys
import time
from collections import defaultdict
from collections.abc import Callable
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))

import messages
import strandline
import wire
from checks import equal, wait_until
from client_commands import Commands, json_lines
from cluster import Cluster
from console_api import Api, events
from distant_store import DistantStore
from measure_partitions import BATCH, write_everywhere
from seaweed import SeaweedFS

PARTITIONS = 5
RECORDS = 150_000
ROUNDS = 3
START_MS = int(time.time() * 1000) - 3_000_000
# After this time, a broker has no usable report left.
IDLE_S = 31


def create_topics(cluster: Cluster, count: int) -> None:
    with wire.Connection(cluster.brokers[1].bootstrap, 300) as connection:
        for first in range(0, count, 200):
            names = (f"topic-{n}" for n in range(first, min(first + 200, count)))
            topics = [{"Name": name, "NumPartitions": PARTITIONS, "ReplicationFactor": -1} for name in names]
            response = messages.call(connection, "CreateTopics", 5, {"Topics": topics, "timeoutMs": 200_000})
            equal(messages.errors(response), set(), "errors")
    write_everywhere(cluster)


def create_groups(cluster: Cluster, count: int) -> None:
    """Each group lags in all partitions of two topics."""
    connections = {number: wire.Connection(node.bootstrap, 60) for number, node in cluster.brokers.items()}

    def commit(number: int) -> bool:
        found = messages.call(connections[1], "FindCoordinator", 3, {"Key": f"group-{number}"})
        partitions = [{"PartitionIndex": index, "CommittedOffset": 0} for index in range(PARTITIONS)]
        topics = [{"Name": f"topic-{2 * number + each}", "Partitions": partitions} for each in (0, 1)]
        request = {"GroupId": f"group-{number}", "Topics": topics}
        return not messages.errors(messages.call(connections[found["NodeId"]], "OffsetCommit", 5, request))

    for number in range(count):
        wait_until(lambda number=number: commit(number), "a commit", 120)


def write_history(cluster: Cluster, api: Api) -> None:
    """Each round gets its own cold topic, so that no cache has it."""
    commands = Commands(cluster.bootstrap)
    lines = json_lines({"partition": n % 5, "timestamp": START_MS + n, "value": os.urandom(500).hex()} for n in range(RECORDS))
    for name in ("hot", *(f"cold-{each}" for each in range(ROUNDS))):
        commands.run(f"topics create {name} --partitions {PARTITIONS}")
        commands.run(f"produce {name} --json -z none", stdin=lines)
        if name != "hot":
            commands.run(f"topics upload {name}")
            api(f"PATCH topics/{name}/settings", {"settings": {"local.retention.ms": "1"}})


def seconds(work: Callable[[], object]) -> float:
    began = time.monotonic()
    work()
    return time.monotonic() - began


def p95(work: Callable[[], object]) -> float:
    """The requests span more than one refresh of the reports."""
    times = []
    for _ in range(40):
        times.append(seconds(work))
        time.sleep(0.15)
    return sorted(times)[37]


def first_row(api: Api, topic: str) -> None:
    with api.open(f"topics/{topic}/messages", from_=f"@{START_MS + RECORDS // 2}") as scan:
        row = next(events(scan, "message"))
    equal((row["timestamp"], row["is_cold"]), (START_MS + RECORDS // 2, topic != "hot"), "the first row")


def longest_silence(api: Api, topic: str) -> float:
    times = [time.monotonic()]
    with api.open(f"topics/{topic}/messages", filter="absent") as scan:
        times += (time.monotonic() for _ in events(scan, "progress"))
    return max(later - earlier for earlier, later in itertools.pairwise(times))


def tail_delay(cluster: Cluster, api: Api) -> float:
    remote = next(each for each in api("topics/topic-0")["partitions"] if each["leader"] != 1)
    with api.open("topics/topic-0/tail") as tail, wire.Connection(cluster.brokers[remote["leader"]].bootstrap) as leader:
        arrived = events(tail, "message")
        return p95(lambda: (wire.produce(leader, "topic-0", remote["partition"], BATCH), next(arrived)))


def one_round(cluster: Cluster, api: Api, cold: str) -> dict[tuple[str, int], float]:
    """Returns the seconds by screen and goal in ms."""
    time.sleep(IDLE_S)
    return {
        ("health, first visit", 100): seconds(lambda: api("health")),
        ("topics, first visit", 200): seconds(lambda: api("topics")),
        ("health, p95", 100): p95(lambda: api("health")),
        ("topics by lag, p95", 200): p95(lambda: api("topics", search="topic", sort="lag", page=3)),
        ("first hot row, p95", 300): p95(lambda: first_row(api, "hot")),
        ("first cold row", 2000): seconds(lambda: first_row(api, cold)),
        ("longest gap in a filter's progress", 250): longest_silence(api, cold),
        ("live tail, p95", 250): tail_delay(cluster, api),
        ("groups by lag, p95", 200): p95(lambda: api("groups", sort="lag_ms")),
        ("a group with its plot, p95", 200): p95(lambda: api("group", name="group-7")),
        ("history by cost, p95", 200): p95(lambda: api("history", sort="cost")),
    }


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__)
    options.add_argument("--topics", type=int, default=10_000)
    count = options.parse_args().topics
    strandline.DEFAULTS.clear()
    with SeaweedFS() as s3, DistantStore(s3, 0) as store, Cluster(3, store.settings(), env=s3.environment()) as cluster:
        api, figures = Api(cluster.brokers[1].http), defaultdict(list)
        print(f"loading http://{api.address}", flush=True)
        create_topics(cluster, count)
        write_history(cluster, api)
        create_groups(cluster, count // 2)
        wait_until(lambda: api("history", search="cold")["storage"]["disk_bytes"] == 0, "the local retention", 600, 5)
        wait_until(lambda: api("groups")["paging"]["total"] == count // 2, "all groups")
        equal(api("history")["incomplete_topics"], 0, "topics without a size")
        store.latency_s = 0.03
        print("measuring", flush=True)
        for number in range(ROUNDS):
            for screen, took in one_round(cluster, api, f"cold-{number}").items():
                figures[screen].append(round(1000 * took))
        for (name, goal), rounds in figures.items():
            median = statistics.median(rounds)
            print(f"{name:36} {median:5} ms, {median / goal:.2f} of its goal of {goal} ms; rounds {rounds}")


if __name__ == "__main__":
    main()
