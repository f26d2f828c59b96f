"""A history: a mix of features, and episodes of overlapping actions. A seed decides all of it, but not the timing."""

import json
import random
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from life.actions import ACTIONS
from life.mix import FEATURES, LAYOUTS, Mix

EPISODES = 2
MAIN_TOPICS = ("compaction", "erasure", "recompression", "table", "index")
MAIN_JOB = ("three_replicas", *MAIN_TOPICS, "transactions", "groups", "librdkafka", "replay")
MILD_ACTIONS = ("crash", "rolling_restart", "store_outage", "flaky_store", "emptied_disk", "drain", "short_lived_producers")


class Step(NamedTuple):
    action: str
    seed: int


Episode = tuple[Step, ...]


@dataclass(frozen=True)
class History:
    seed: int
    mix: Mix
    episodes: tuple[Episode, ...]
    days: int = 0
    """After its episodes, the history continues up to this age."""

    def to_json(self) -> str:
        fields = {"seed": self.seed, "features": self.mix.features, "retention_days": self.mix.retention_days}
        return json.dumps(fields | {"episodes": self.episodes, "days": self.days}, separators=(",", ":"))

    @classmethod
    def from_json(cls, text: str) -> History:
        fields = json.loads(text)
        episodes = tuple(tuple(Step(*step) for step in episode) for episode in fields["episodes"])
        history = cls(fields["seed"], Mix(tuple(fields["features"]), fields["retention_days"]), episodes, fields["days"])
        if problem := history.problem():
            raise ValueError(problem)
        return history

    def problem(self) -> str | None:
        names = {step.action for episode in self.episodes for step in episode}
        if unknown := (set(self.mix.features) - set(FEATURES)) | (names - set(ACTIONS)):
            return f"unknown features or actions: {', '.join(sorted(unknown))}"
        if len(set(self.mix.features) & set(LAYOUTS)) != 1:
            return f"the features must have one of {', '.join(LAYOUTS)}"
        for episode in self.episodes:
            for index, step in enumerate(episode):
                if not fits(step.action, self.mix, episode[:index]):
                    return f"{step.action} lacks its feature, or cannot overlap with an earlier action of its episode"
        return None

    def __str__(self) -> str:
        return "; ".join(" + ".join(step.action for step in episode) for episode in self.episodes) or "no actions"

    def simpler(self) -> Iterator[History]:
        """Yields the histories that lack an episode, an action or features. The largest cuts come first."""
        episodes, features = self.episodes, self.mix.features
        for index in range(len(episodes)):
            yield replace(self, episodes=episodes[:index] + episodes[index + 1 :])
        for index, episode in enumerate(episodes):
            for at in range(len(episode)) if len(episode) > 1 else ():
                yield replace(self, episodes=(*episodes[:index], episode[:at] + episode[at + 1 :], *episodes[index + 1 :]))
        needed = {*LAYOUTS, *(ACTIONS[step.action].needs for episode in episodes for step in episode)}
        spare = tuple(each for each in features if each not in needed)
        for dropped in dict.fromkeys((spare, spare[::2], spare[1::2], *((each,) for each in spare))):
            if dropped:
                yield replace(self, mix=replace(self.mix, features=tuple(each for each in features if each not in dropped)))


def fits(name: str, mix: Mix, episode: Sequence[Step]) -> bool:
    action = ACTIONS[name]
    return (not action.needs or mix.has(action.needs)) and not any(action.claims & ACTIONS[it.action].claims for it in episode)


def draw_episode(chance: random.Random, mix: Mix, names: Sequence[str]) -> Episode:
    steps: list[Step] = []
    for _ in range(chance.choice((1, 2, 3, 3, 4))):
        if possible := [name for name in names if fits(name, mix, steps)]:
            # Actions of the same feature are likelier to disturb each other.
            related = {ACTIONS[step.action].needs for step in steps} - {None}
            weights = [ACTIONS[name].weight * (4 if ACTIONS[name].needs in related else 1) for name in possible]
            steps.append(Step(chance.choices(possible, weights)[0], chance.randrange(1000)))
    chance.shuffle(steps)
    return tuple(steps)


def draw(seed: int, names: Sequence[str] = (), episodes: int = EPISODES, days: int = 0, is_large: bool = False) -> History:
    chance = random.Random(seed)
    mix = Mix.draw(chance).enlarged() if is_large else Mix.draw(chance)
    return History(seed, mix, tuple(draw_episode(chance, mix, names or sorted(ACTIONS)) for _ in range(episodes)), days)


def with_action(history: History, name: str) -> History:
    """Begins each episode with this action, in place of those that cannot overlap with it. Adds the feature that it needs."""
    needs, features = ACTIONS[name].needs, history.mix.features
    if needs and not history.mix.has(needs):
        features = (*(each for each in features if needs not in LAYOUTS or each not in LAYOUTS), needs)
    mix = replace(history.mix, features=features)
    kept = (tuple(step for step in episode if fits(step.action, mix, [Step(name, 0)])) for episode in history.episodes)
    return replace(history, mix=mix, episodes=tuple((Step(name, history.seed + at), *it) for at, it in enumerate(kept)))


def year(seed: int) -> History:
    """The main job. Its faults end before the retention does, so that no restart hides a growth."""
    chance, mix = random.Random(seed), Mix(MAIN_JOB, 180)
    return History(seed, mix, tuple(draw_episode(chance, mix, MILD_ACTIONS) for _ in range(6)), 365)
