"""The store fails, time passes, and the load changes."""

import time

from faulty_store import DENY, HANG, RESET, THROTTLE
from life.actions.turn import OVERLAP_S, STORE, TIME, TOPICS, Turn, action
from life.audit.rounds import LEAP_S
from life.clients.producers import TRANSACTION_TIMEOUT_S, Session
from life.mix import BRIEF, EVENTS, HOUR
from life.oracle.facts import Place
from life.world.site import SMALL_DISK_MIB, kill, spawn

LARGE_RECORD_BYTES = 1 << 19
# A partition is busy from 32 MiB.
BUSY_BYTES = 36 << 20
SHORT_LIVED_PRODUCERS = 500


@action(STORE, weight=4)
def store_outage(turn: Turn) -> None:
    """All nodes lose the store, or one does."""
    nodes = turn.chance.choice(([turn.node], *2 * [[*turn.site.brokers, turn.site.spare, turn.site.replay]]))
    fault = turn.chance.choice((RESET, THROTTLE, DENY, HANG))
    turn.did(detail=f"{fault} for {[node.name for node in nodes]}")
    for node in nodes:
        node.path.outage = fault
    for _ in range(2):
        turn.site.clock.leap(HOUR)
        turn.let_clients_work()
    turn.hold()
    for node in nodes:
        node.path.heal()


@action(STORE, weight=2)
def flaky_store(turn: Turn) -> None:
    turn.did()
    for node in turn.site.brokers:
        node.path.latency_s, node.path.fault_rate = 0.1, 0.2
    turn.site.clock.leap(2 * HOUR)
    turn.hold()
    for node in turn.site.brokers:
        node.path.heal()


@action(TIME, weight=3)
def hours_pass(turn: Turn) -> None:
    """Ends well within an undo window."""
    turn.did()
    for _ in range(3):
        turn.site.clock.leap(turn.chance.uniform(1, 4) * HOUR)
        turn.waits.at_most(1, turn.operator.try_cut)
        turn.let_clients_work()


@action(TIME, TOPICS, weight=2)
def days_pass(turn: Turn) -> None:
    turn.did()
    for _ in range(3):
        turn.site.clock.leap(LEAP_S)
        turn.waits.at_most(1, turn.operator.try_cut)
        turn.let_clients_work()


@action(needs="small_disks", weight=2)
def burst(turn: Turn) -> None:
    """A producer writes as much as a disk holds."""
    if not turn.ledger.topics[BRIEF].is_uploading:
        return
    client = turn.stage.shared.client()
    client.timeout_s = 10
    turn.ledger.topics[BRIEF].has_large_records = True
    turn.did()
    turn.in_effect.set()
    for _ in range((SMALL_DISK_MIB << 20) // LARGE_RECORD_BYTES):
        turn.waits.until(
            "client_stalls",
            lambda: write_once(turn, Session(client), Place(BRIEF, 0), LARGE_RECORD_BYTES),
            # A crashed producer's transaction keeps the records on the disk until it times out.
            leap_s=TRANSACTION_TIMEOUT_S,
        )


@action("burst", weight=2)
def busy_partition(turn: Turn) -> None:
    """A producer writes until its leader sends parts ahead of the cut. The later actions meet that unfinished upload."""
    topic, bucket = turn.ledger.topics[BRIEF], turn.site.bucket
    if turn.stage.mix.has("small_disks") or not topic.is_uploading:
        return
    topic.has_large_records = True
    # Older records would lower the partition's rate.
    turn.operator.try_command("topics", "upload", BRIEF)
    client, earlier = turn.stage.shared.client(), bucket.unfinished_parts().keys()
    for _ in range(BUSY_BYTES // LARGE_RECORD_BYTES):
        turn.waits.until("client_stalls", lambda: write_once(turn, Session(client), Place(BRIEF, 0), LARGE_RECORD_BYTES))
    # A cut, an open transaction or a fault can prevent it.
    if turn.waits.at_most(OVERLAP_S, lambda: bucket.unfinished_parts().keys() - earlier):
        turn.did(topic)
        turn.hold()


@action()
def short_lived_producers(turn: Turn) -> None:
    client, ends_at = turn.stage.shared.client(), time.monotonic() + 5
    turn.did()
    turn.in_effect.set()
    for _ in range(SHORT_LIVED_PRODUCERS):
        if time.monotonic() < ends_at:
            turn.waits.until("client_stalls", lambda: write_once(turn, Session(client), Place(EVENTS, 0), 0))


def write_once(turn: Turn, session: Session, place: Place, size: int) -> bool:
    session.send([turn.stage.shared.payloads.make(place, size=size)])
    return True


@action(needs="replay")
def replay_restarts(turn: Turn) -> None:
    turn.did()
    kill([turn.site.replay])
    turn.hold()
    spawn([turn.site.replay])
