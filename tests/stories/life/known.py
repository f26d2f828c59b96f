"""Tells the faults in tests/life-known-faults.toml from new ones."""

import functools
import re
import tomllib
from typing import NamedTuple

from broker import ROOT

LIST = ROOT / "tests/life-known-faults.toml"


class Observed(NamedTuple):
    """A finding, with what the actions had done to its topic or to the whole cluster."""

    rule: str
    topic: str | None
    detail: str
    causes: list[str]


class Known(NamedTuple):
    name: str
    what: str
    finding: str
    after: list[str]

    def explains(self, observed: Observed) -> bool:
        has_causes = all(any(re.match(pattern, cause) for cause in observed.causes) for pattern in self.after)
        return has_causes and bool(re.match(self.finding, f"{observed.rule}: {observed.detail}", re.DOTALL))


@functools.cache
def known_faults() -> list[Known]:
    return [Known(name, **fields) for name, fields in tomllib.loads(LIST.read_text()).items()]


def explanation(observed: Observed) -> Known | None:
    return next((known for known in known_faults() if known.explains(observed)), None)
