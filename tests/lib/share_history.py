"""Members that work on a queue during faults, and record each delivery for `share_checker`."""

import contextlib
import random
import threading
import time
from collections.abc import Callable, Sequence

import messages
import wire
from operated import batch_of, numbered
from share_checker import Delivery
from share_queue import SHORT_SHARE_WAITS, Queue, Values
from share_session import ACCEPT, RELEASE, Ack, ShareSession

STATE_TOPIC = "__share_group_state"
ONE_STATE_PARTITION = SHORT_SHARE_WAITS | {"share.coordinator.state.topic.num.partitions": 1}
"""Broker settings that let a test choose the state coordinator."""
LOCK_S, TIMEOUT_S, RETRY_S, WORK_S = 5, 2, 0.05, 0.04
UNREACHABLE = (OSError, wire.Closed)


class Workload:
    """`produce` and each `consume` need a thread, and run until their event is set. They try the brokers at random."""

    def __init__(self, queue: Queue, addresses: Sequence[str]) -> None:
        self.name, self.topic_id, self.addresses = queue.name, queue.session().topic_id, addresses
        self.written: Values = {}
        self.deliveries: list[Delivery] = []

    def confirmed_since(self, moment: float) -> int:
        return sum(each.confirmed_at is not None and each.asked_at > moment for each in self.deliveries)

    def produce(self, chance: random.Random, stop: threading.Event) -> None:
        while not stop.wait(RETRY_S):
            with contextlib.suppress(*UNREACHABLE), wire.Connection(chance.choice(self.addresses), TIMEOUT_S) as connection:
                while not stop.wait(WORK_S):
                    records = numbered(chance.randbytes(6).hex(), chance.randint(1, 12))
                    error, base_offset, _ = wire.produce(connection, self.name, 0, batch_of(records))
                    if error:
                        break
                    self.written |= {offset: value for offset, (_, value) in enumerate(records, base_offset)}

    def consume(self, chance: random.Random, stop: threading.Event) -> None:
        """Runs one member after the other. Each ends as a killed process does, with only a disconnection."""
        while not stop.wait(RETRY_S):
            with contextlib.suppress(*UNREACHABLE), wire.Connection(chance.choice(self.addresses), TIMEOUT_S) as connection:
                session = ShareSession(connection, self.name, self.topic_id)
                [topic] = messages.call(connection, "Metadata", 12, {"Topics": [{"Name": self.name}]})["Topics"]
                epoch = max((each["LeaderEpoch"] for each in topic["Partitions"]), default=0)
                is_alive = self._leads(connection, epoch)
                while is_alive and not stop.is_set():
                    is_alive = self._work(session, epoch, chance)

    def send_fetch(self, session: ShareSession, limit: int | None) -> Callable[[], list[Delivery] | None]:
        """Returns a function that receives and records the deliveries. It returns None after an error."""
        asked_at, receive = time.monotonic(), session.send_fetch(limit=limit, MaxRecords=limit or 10)

        def finish() -> list[Delivery] | None:
            fetched, now = receive(), time.monotonic()
            found = [Delivery(offset, fetched.values.get(offset), asked_at, now, now, None) for offset in sorted(fetched.counts)]
            self.deliveries.extend(found)
            return None if fetched.error else found

        return finish

    def _work(self, session: ShareSession, epoch: int, chance: random.Random) -> bool:
        """Fetches, holds and acknowledges records. Returns whether the member continues."""
        held = self.send_fetch(session, chance.choice((None, 1, 5)))()
        if not held:
            return held is not None
        still_leads = self._leads(session.connection, epoch)
        # Some members hold their records through a part of a fault.
        time.sleep(chance.random() * (TIMEOUT_S if chance.random() < 0.02 else WORK_S))
        is_killed = chance.random() < 0.05
        for each in held:
            each.leader_epoch = epoch if still_leads else None
            each.held_until = min(time.monotonic(), each.asked_at + LOCK_S)
            each.is_accepted = not is_killed and chance.random() < 0.85
        if is_killed or session.acknowledge(*(Ack(it.offset, it.offset, [ACCEPT if it.is_accepted else RELEASE]) for it in held)):
            return False
        for each in held:
            each.confirmed_at = time.monotonic() if each.is_accepted else None
        return still_leads

    def _leads(self, connection: wire.Connection, epoch: int) -> bool:
        topics = [{"Name": self.name, "Partitions": [{"CurrentLeaderEpoch": epoch, "Timestamp": wire.EARLIEST_LOCAL}]}]
        return not messages.errors(messages.call(connection, "ListOffsets", 9, {"ReplicaId": -1, "Topics": topics}))
