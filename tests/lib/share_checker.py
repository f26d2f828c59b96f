"""Checks the history of one share partition. Times are in seconds, from one monotonic clock."""

import itertools
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass


@dataclass
class Delivery:
    """One record in the response to one fetch, and what the member did with it."""

    offset: int
    value: bytes | None
    asked_at: float
    received_at: float
    held_until: float
    """The earliest possible end of the lock: the member began to acknowledge or to disconnect, or the lock could expire."""
    leader_epoch: int | None
    """None unless the broker led in this epoch both before and after the fetch."""
    is_accepted: bool = False
    """The member sent an acceptance. The broker may have stored it even if it reported an error."""
    confirmed_at: float | None = None


def violations(log: Mapping[int, bytes | None], deliveries: Iterable[Delivery]) -> Iterator[str]:
    """Describes each broken promise. The group must have finished the whole log, with no record at its delivery limit."""
    by_offset = defaultdict(list)
    for each in deliveries:
        by_offset[each.offset].append(each)
        if (each.offset, each.value) not in log.items():
            yield f"not in the log: {each}"
    for offset in log:
        if not any(each.is_accepted for each in by_offset[offset]):
            yield f"lost: offset {offset}, {by_offset[offset]}"
        for one, other in itertools.permutations(by_offset[offset], 2):
            if one.confirmed_at is not None and one.confirmed_at < other.asked_at:
                yield f"returned after its acceptance: {one}, {other}"
            # Locks end with the leadership.
            is_same_leader = one.leader_epoch is not None and one.leader_epoch == other.leader_epoch
            if is_same_leader and one.received_at <= other.received_at < min(one.held_until, other.held_until):
                yield f"held by two members: {one}, {other}"
