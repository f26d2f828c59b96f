"""Small batches, with consumers at the tail: what a batch costs, and that no waiting fetch misses it."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import wire
from operated import LOCAL, batch_of, decode, eventually, numbered

# A fetch that misses its wake-up then fails the test, and no fetch ends by its timeout.
LONG_WAITS = {"replica.fetch.wait.max.ms": 25_000, "replica.lag.time.max.ms": 60_000}
BATCHES = 60


def fetches_of(node):
    return node.metric("strandline_request_duration_seconds_count", api="Fetch")


def produce(connection, topic, name):
    error, offset, message = wire.produce(connection, topic, 0, batch_of(numbered(name, 1)))
    assert not error, message
    return offset


def fetches_per_batch(leader, connection, topic):
    before = fetches_of(leader)
    for number in range(BATCHES):
        produce(connection, topic, f"batch-{number}")
    return (fetches_of(leader) - before) / BATCHES / 2


def test_only_partitions_with_consumers_cost_a_follower_a_second_fetch(operate):
    site = operate(settings=LONG_WAITS).start()
    for topic in ("read", "unread"):
        site.create(topic, LOCAL, [1, 2, 3])
        site.write(topic, numbered(topic, 1))
    leader = site.nodes[1]
    with (
        wire.Connection(leader.bootstrap) as producer,
        wire.Connection(site.nodes[2].bootstrap, timeout=15) as consumer,
    ):
        # Fetches are brief after a change of their partitions, and so more frequent.
        eventually(lambda: fetches_per_batch(leader, producer, "unread") < 1.1, "one fetch for each batch")
        eventually(lambda: wire.fetch(consumer, "read", 0, rack="rack-2")[2], "the follower to serve its rack")
        # The connections move to the event loops on the way.
        for number in range(BATCHES):
            offset = produce(producer, "read", f"new-{number}")
            error, _, data = wire.fetch(consumer, "read", offset, rack="rack-2", max_wait=20_000)
            assert (error, list(decode(data))) == (0, [(offset, *numbered(f"new-{number}", 1))])
        # A second fetch of one follower would give 1.5. The work of other partitions adds a few.
        assert fetches_per_batch(leader, producer, "unread") < 1.3
    for node in site.nodes.values():
        threads = [path.read_text().strip() for path in Path(f"/proc/{node.process.pid}/task").glob("*/comm")]
        assert threads.count("event-loop") == 2


def test_a_waiting_fetch_without_a_session_gets_the_new_batch_and_all_its_partitions(operate):
    site = operate(1).start()
    topics = [f"topic-{number}" for number in range(5)]
    for topic in topics:
        site.create(topic, LOCAL)
        site.write(topic, numbered(topic, 1))
    ends = dict.fromkeys(topics, 1)
    with wire.Connection(site.bootstrap) as producer, wire.Connection(site.bootstrap, timeout=15) as consumer:
        for number in range(BATCHES):
            # The positions of the partitions in the request change with each fetch.
            topics.append(topics.pop(0))
            written = topics[number * 3 % len(topics)]
            places = [(topic, 0, ends[topic]) for topic in topics]
            with ThreadPoolExecutor() as threads:
                fetched = threads.submit(wire.fetch_many, consumer, places, max_wait=20_000)
                ends[written] = produce(producer, written, "new") + 1
            _, found = fetched.result()
            assert [(topic, error, end, bool(data)) for topic, error, end, data in found] == [
                (topic, 0, ends[topic], topic == written) for topic in topics
            ]
