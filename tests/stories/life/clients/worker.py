"""A client that repeats one round of work in its own thread, and survives every error."""

import random
import threading
import time
import traceback
from dataclasses import dataclass, field

from life.clients.payloads import Payloads
from life.clients.protocol import RETRIABLE, Client
from life.journal import Journal
from life.mix import Mix
from life.oracle.facts import Finding, Place
from life.oracle.ledger import Ledger


@dataclass
class Shared:
    """What all clients of a history have in common."""

    seed: int
    mix: Mix
    ledger: Ledger
    journal: Journal
    payloads: Payloads
    addresses: list[str]
    user: str | None
    catching_up: threading.Event = field(default_factory=threading.Event)
    """Once set, no consumer lags on purpose."""

    def active(self, places: list[Place]) -> list[Place]:
        return [place for place in places if not self.mix.is_quiet(place.topic, self.journal.day)]

    def client(self) -> Client:
        return Client(self.addresses, self.user)


class Worker(threading.Thread):
    pause_s = 0.3
    topic: str | None = None

    def __init__(self, shared: Shared, name: str) -> None:
        super().__init__(name=name, daemon=True)
        self.shared, self.ledger, self.client = shared, shared.ledger, shared.client()
        self.chance, self.stopping = random.Random(f"{shared.seed} {name}"), threading.Event()
        self.succeeded_at, self.last_error = 0.0, "no response"
        """The start of the last round that succeeded."""

    def work(self) -> None:
        raise NotImplementedError

    def finish(self) -> None:
        """Runs after the last round."""

    def run(self) -> None:
        while not self.stopping.wait(self.pause_s * self.chance.uniform(0.5, 1.5)):
            began_at = time.monotonic()
            try:
                self.work()
                self.succeeded_at = began_at
            except (AssertionError, *RETRIABLE) as error:
                self.last_error = repr(error)
            except Exception:
                self.shared.journal.report([Finding("test_error", None, traceback.format_exc())])
                return
        self.finish()
