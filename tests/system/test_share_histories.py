"""While brokers and members die, a queue loses no record, gives none to two members, and repeats none that was accepted."""

import contextlib
import itertools
import random
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import pytest

import wire
from operated import COLD, eventually
from share_checker import Delivery, violations
from share_history import LOCK_S, ONE_STATE_PARTITION, STATE_TOPIC, UNREACHABLE, Workload
from share_queue import Queue

MEMBERS, DELIVERY_LIMIT = 6, 25


def await_work(workload):
    now = time.monotonic()
    eventually(lambda: workload.confirmed_since(now) >= 100, "members to accept records")


def kill(site, _, workload, number):
    site.kill(number)
    await_work(workload)
    site.start(number)


def freeze(site, queue, workload, number):
    """When the node wakes, fetches are waiting for records that it may still consider available."""
    sessions = [queue.session(site.nodes[number].bootstrap) for _ in range(3)]
    for _ in range(10):
        site.write(queue.name, [(None, b"backlog")] * 20)
    site.nodes[number].freeze()
    other = site.nodes[number % 3 + 1].bootstrap
    eventually(lambda: all(it.leader != number for it in wire.partitions(other).values()), "a failover")
    await_work(workload)
    waiting = [workload.send_fetch(session, 5) for session in sessions]
    site.nodes[number].process.send_signal(signal.SIGCONT)
    for receive in waiting:
        with contextlib.suppress(*UNREACHABLE):
            receive()
    queue.disconnect()


@contextlib.contextmanager
def running(work, count, chance):
    stop = threading.Event()
    with ThreadPoolExecutor(count) as pool:
        threads = [pool.submit(work, random.Random(chance.random()), stop) for _ in range(count)]
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.result()


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.long) for seed in range(1, 8))])
def test_history_of_kills_and_freezes(operate, seed):
    chance = random.Random(seed)
    site = operate(3, ONE_STATE_PARTITION | {"group.share.max.delivery.count.limit": DELIVERY_LIMIT}).start()
    queue = Queue(site, "jobs").create(COLD if seed % 2 else {})
    queue.subscribe({"share.delivery.count.limit": DELIVERY_LIMIT, "share.record.lock.duration.ms": 1000 * LOCK_S})
    workload = Workload(queue, site.bootstrap.split(","))
    with running(workload.consume, MEMBERS, chance):
        with running(workload.produce, 1, chance):
            for fault, topic in chance.sample(list(itertools.product((kill, freeze), ("jobs", STATE_TOPIC))), 4):
                site.assign(topic, chance.sample((1, 2, 3), 3))
                await_work(workload)
                number = site.partitions()[topic].leader
                print(f"{time.monotonic():.3f}: {fault.__name__} node {number}, which leads {topic}")
                fault(site, queue, workload, number)
                site.await_whole()
        queue.await_progress(max(site.write("jobs", [(None, b"last")])) + 1, 0)
    log = {offset: value for offset, (_, value) in site.read("jobs").items()}
    assert workload.written.items() <= log.items()
    found = list(violations(log, workload.deliveries))
    assert not found, "\n".join(found[:10])
    assert len({each.leader_epoch for each in workload.deliveries} - {None}) >= 3
    assert len(workload.deliveries) > len(log) > 800


RELEASED = Delivery(0, b"job", asked_at=1, received_at=2, held_until=3, leader_epoch=0)
ACCEPTED = Delivery(0, b"job", asked_at=1, received_at=4, held_until=6, leader_epoch=0, is_accepted=True, confirmed_at=7)


@pytest.mark.parametrize(
    ("deliveries", "expected"),
    [
        ([RELEASED, ACCEPTED], []),
        ([], ["lost"]),
        ([RELEASED], ["lost"]),
        ([replace(ACCEPTED, value=b"other")], ["not in the log"]),
        ([replace(RELEASED, held_until=5), ACCEPTED], ["held by two members"]),
        ([replace(RELEASED, held_until=5), replace(ACCEPTED, leader_epoch=1)], []),
        ([ACCEPTED, Delivery(0, b"job", 8, 9, 9, None)], ["returned after its acceptance"]),
    ],
)
def test_the_checker_finds_each_violation(deliveries, expected):
    assert [text.split(":")[0] for text in violations({0: b"job"}, deliveries)] == expected
