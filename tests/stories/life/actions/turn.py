"""What an action is, and what it can use while it runs beside others."""

import contextlib
import random
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from life.audit.logs import probe
from life.oracle.facts import Place, Risk, Topic
from life.stage import Stage
from life.world.node import Node
from life.world.site import spawn

# Two actions with the same claim do not overlap, because no promise of the manual would cover the result.
# Each action also claims its own name.
MACHINES, TOPICS, STORE, OBJECTS, TIME, SOURCE = "machines", "topics", "store", "objects", "time", "source"
OVERLAP_S, CLIENTS_S = 6, 1.5


@dataclass(frozen=True)
class Action:
    run: Callable[[Turn], None]
    claims: frozenset[str]
    needs: str | None
    """A feature of the mix."""
    weight: float


ACTIONS: dict[str, Action] = {}


def action(*claims: str, needs: str | None = None, weight: float = 1) -> Callable[[Callable[[Turn], None]], None]:
    """Adds a function to the actions. It must end its fault, and leave all nodes started."""

    def register(run: Callable[[Turn], None]) -> None:
        ACTIONS[run.__name__] = Action(run, frozenset((run.__name__, *claims)), needs, weight)

    return register


class Turn:
    def __init__(self, stage: Stage, name: str, seed: int, episode: list[Turn]) -> None:
        self.stage, self.name, self.chance, self.episode = stage, name, random.Random(seed), episode
        self.site, self.ledger, self.operator, self.waits = stage.site, stage.ledger, stage.operator, stage.waits
        self.number = self.chance.choice(list(self.site.nodes))
        self.node = self.site.nodes[self.number]
        self.others = [node for node in self.site.brokers if node is not self.node]
        self.in_effect, self.ended = threading.Event(), threading.Event()

    def did(self, topic: Topic | None = None, variant: str = "", detail: object = "") -> None:
        """Notes that the action takes place. Only then does it count as reached."""
        self.stage.journal.cause(f"{self.name}:{variant}" if variant else self.name, topic.name if topic else None, detail)

    def topic(self, is_fit: Callable[[Topic], object] = bool) -> Topic | None:
        """Chooses a topic. The one with the queues is the likeliest."""
        fit = [topic for topic in self.ledger.writable() if is_fit(topic)]
        weights = [2 if topic.name == self.stage.mix.queue_topic else 1 for topic in fit]
        return self.chance.choices(fit, weights)[0] if fit else None

    def let_clients_work(self) -> None:
        began_at = time.monotonic()
        self.waits.at_most(CLIENTS_S, lambda: not self.stage.fleet.idle_since(began_at))

    def hold(self) -> None:
        """Keeps the fault while the later actions of the episode begin, and often until they end."""
        self.in_effect.set()
        later = self.episode[self.episode.index(self) + 1 :]
        awaited = [turn.ended for turn in later] if self.chance.random() < 0.6 else [turn.in_effect for turn in later]
        self.waits.at_most(OVERLAP_S, lambda: all(event.is_set() for event in awaited))
        self.let_clients_work()
        if not self.episode_claims(TOPICS):
            probe(self.stage, has_healthy_brokers=not self.episode_claims(MACHINES))

    def claims_any(self, *claims: str) -> bool:
        return not ACTIONS[self.name].claims.isdisjoint(claims)

    def episode_claims(self, *claims: str) -> bool:
        """Returns whether an action of this episode has one of these claims."""
        return any(turn.claims_any(*claims) for turn in self.episode)

    def stop(self, node: Node) -> None:
        node.ask_to_stop()
        self.waits.until("stop_hangs", lambda: not node.running)

    def restart(self, nodes: list[Node], settings: dict[str, object] | None = None) -> None:
        """A rolling restart, which may change the nodes' files."""
        for node in nodes:
            self.stop(node)
            node.settings.update(settings or {})
            spawn([node])
            self.stage.await_whole()

    def may_cut(self) -> None:
        """Often takes a cut, as the brokers do every 30 seconds."""
        if self.chance.random() < 0.8:
            self.waits.at_most(1, self.operator.try_cut)
        self.let_clients_work()

    def only_on(self, nodes: list[Node]) -> list[Place]:
        """Returns the partitions whose acknowledged records may have no copy on another node."""
        numbers = {node.settings["node.id"] for node in nodes}
        replicas = [(place, it.replicas) for place, it in self.operator.partitions().items()]
        replicas += list(self.ledger.kept_on.items())
        return list({it: None for it, on in replicas if len(numbers & set(on)) >= min(2, len(on))})

    @contextlib.contextmanager
    def destroying(self, places: Iterable[Place], **terms: Any) -> Iterator[None]:
        """Within this block, the partitions may go back to their last cut. `terms` are fields of `Risk`."""
        topics = self.ledger.topics
        # An import copies its records again. Without uploads, it continues after those that the cut has left out.
        ours = [it for it in places if it.topic in topics and (topics[it.topic].pauses or not topics[it.topic].is_at_source)]
        risks = [Risk(place, **{"since_at": topics[place.topic].cut_at, **terms}) for place in ours]
        self.ledger.add_risks(risks)
        yield
        for risk in risks:
            risk.until_at = time.monotonic()
