"""Waits for a condition. The default timers take minutes, so the clock makes small leaps while a wait lasts."""

import re
import threading
import time
from collections.abc import Callable, Iterator
from typing import TypeVar

from life.clients.protocol import RETRIABLE
from life.journal import Ended, Journal
from life.oracle.facts import Finding
from life.world.site import Site

T = TypeVar("T")
FIRST_LEAP_AFTER_S, SMALL_LEAP_S = 3.0, 330
# A node with a new disk waits for the end of its old session, which the controller extends after a leap.
SESSION_S = 13
BUCKET_ID = "/bucket-id"


class Unmet(AssertionError):
    """Says why a condition does not hold yet."""

    def __init__(self, why: str, topic: str | None = None) -> None:
        super().__init__(why)
        self.topic = topic


class Waits:
    def __init__(self, site: Site, journal: Journal, limit_s: float) -> None:
        self.site, self.journal, self.limit_s = site, journal, limit_s
        self._leapt_at, self._supervising = 0.0, threading.Lock()

    def attempts(self, limit_s: float, leap_s: float = SMALL_LEAP_S) -> Iterator[None]:
        """Yields until the limit. A leap ends all requests in flight, so the leaps become rarer."""
        began_at, calm_s = time.monotonic(), FIRST_LEAP_AFTER_S
        while (waited_s := time.monotonic() - began_at) < limit_s:
            self.require_nodes()
            yield
            calm_for_s = time.monotonic() - max(began_at, self._leapt_at)
            if leap_s and calm_for_s > calm_s and (calm_for_s > SESSION_S or not any(it.is_starting for it in self.site.brokers)):
                self._leapt_at, calm_s = time.monotonic(), calm_s * 1.4
                self.site.clock.leap(leap_s)
            time.sleep(min(0.05 + waited_s / 10, 0.5))

    def require_nodes(self) -> None:
        with self._supervising:
            for node in (node for node in self.site.processes if node.has_died):
                # A node does not start with rejected credentials, or without the bucket's id. Its service manager tries again.
                words, damaged = node.last_words(1), list(self.site.bucket.ever_damaged)
                lacks_id = BUCKET_ID in words and any(key.endswith(BUCKET_ID) for key in damaged)
                if not lacks_id and not re.search("access denied|AccessDenied", words):
                    self.journal.report([Finding("exited", None, f"{node.name}: {words}")])
                elif not node.path.outage:
                    node.spawn()
        self.journal.end_if_broken()

    def until(self, rule: str, condition: Callable[[], T | None], leap_s: float = SMALL_LEAP_S) -> T:
        """Returns the first true result. At the limit, the history ends with a finding of this rule."""
        last: object = None
        for _ in self.attempts(self.limit_s, leap_s):
            try:
                if result := condition():
                    return result
            except (AssertionError, *RETRIABLE) as error:
                last = error
        self.journal.report([Finding(rule, getattr(last, "topic", None), f"after {self.limit_s:.0f} s: {last!s:.600}")])
        raise Ended

    def at_most(self, limit_s: float, condition: Callable[[], object], leap_s: float = 0) -> bool:
        """Waits for something that another fault may prevent."""
        for _ in self.attempts(limit_s, leap_s):
            try:
                if condition():
                    return True
            except (AssertionError, *RETRIABLE):
                continue
        return False

    def until_right(self, judge: Callable[[], list[Finding]], leap_s: float = SMALL_LEAP_S) -> None:
        """Reports the findings that last, for something that follows the cluster with a delay."""
        findings = []
        for _ in self.attempts(self.limit_s, leap_s):
            if not (findings := judge()):
                return
        self.journal.report(findings)
