"""Judges what stays in the bucket, and what grows with a cluster's age. docs/reference/retention.md has the bounds."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from statistics import quantiles
from typing import NamedTuple

from life.mix import DAY
from life.oracle.facts import NEVER, UNDO_WINDOW_S, Finding, Place, Write
from life.oracle.ledger import Ledger

SEGMENT_S, UPLOAD_DELAY_S, SWEEP_S = 7 * DAY, DAY, 7 * DAY
# A leap can pass a deadline by almost a day, and the delay before the deletion starts only then.
LEAPS_S = 2 * DAY
TOLERANCE = 1.15
# A difference below these is noise.
NOISE = {"memory": 4 << 20, "handles": 30, "files": 30, "disk bytes": 1 << 19, "objects": 30, "requests": 30}
MIN_SAMPLES = 45
# Until then, the brokers' threads still touch new pages of the allocator.
WARM_UP_DAYS = 45


class Sample(NamedTuple):
    day: float
    counts: Mapping[str, float]


def erasures(ledger: Ledger) -> dict[Write, float]:
    """Returns when each value was overwritten or deleted, in the topics with a maximum lag."""
    found = {}
    for place in (place for topic in ledger.existing() if topic.max_lag_s < NEVER for place in topic.places):
        later: dict[bytes | None, float] = {}
        for write in sorted(ledger.below(place, 2**63), key=lambda it: -(it.offset or 0)):
            found[write] = later.get(write.content.key, NEVER)
            if write.committed_at < NEVER:
                later[write.content.key] = write.arrival_time
    return found


def expiries(ledger: Ledger) -> dict[Write, float]:
    """Returns when each write may expire. Retention starts at the oldest offset, so a backfill waits for earlier records."""
    found = {}
    blocked_until: dict[Place, float] = defaultdict(float)
    for write in list(ledger.writes.values()):
        own = write.expiry_time(ledger.topics[write.place.topic].retention_s)
        found[write] = max(own, blocked_until[write.place])
        blocked_until[write.place] = max(blocked_until[write.place], min(own, write.removed_time, write.deleted_time))
    return found


def before_markers(ledger: Ledger) -> set[Write]:
    """Returns the last trimmed write of each log whose trim ends at no write. Its object may have the marker at that offset."""
    found = set()
    for place, (end, _) in ledger.trims.items():
        last = max(ledger.below(place, end + 1), key=lambda it: it.offset or 0, default=None)
        if last and last.offset != end:
            found.add(last)
    return found


def judge_bucket(ledger: Ledger, objects: Mapping[str, Collection[int]], now: float) -> list[Finding]:
    """`objects` has the numbers of the writes whose values each object holds. The last fault must be a sweep ago."""
    erased = erasures(ledger)
    expired = expiries(ledger)
    still_needed = before_markers(ledger)
    late: dict[tuple[str, str], dict[str, float]] = defaultdict(dict)
    for key, numbers in objects.items():
        # A table's file stays until the object with its last record has gone.
        span_s = SEGMENT_S + (DAY if key.endswith((".parquet", ".copy")) else 0)
        writes = [ledger.writes[number] for number in numbers if number in ledger.writes]
        # Whichever rule has moved the start, an object with only earlier records must go.
        unused_since = max((NEVER if write in still_needed else write.removed_time for write in writes), default=NEVER)
        for write in writes:
            topic = ledger.topics[write.place.topic]
            deadlines = {
                "expired_stays": expired.get(write, NEVER) + span_s + 2 * UPLOAD_DELAY_S + ledger.disturbed_s,
                "erased_stays": erased.get(write, NEVER) + 2 * topic.max_lag_s,
                "removed_stays": unused_since + UNDO_WINDOW_S,
                "deleted_stays": write.deleted_time + UNDO_WINDOW_S,
            }
            for rule, deadline in deadlines.items():
                if now > deadline + LEAPS_S:
                    late[rule, topic.name].setdefault(key, (now - deadline) / DAY)
    return [
        Finding(rule, topic, f"values of {topic} are {max(keys.values()):.1f} days overdue in {len(keys)} objects: {min(keys)}")
        for (rule, topic), keys in late.items()
    ]


def judge_runs(runs: Mapping[str, float], segments: Collection[str], unwanted: Collection[str], now: float) -> list[Finding]:
    """A run has the hashes of values, so it must go with its partition's last records, and with its topic's setting.

    `runs` has the times of their uploads. One that no manifest lists waits for the next sweep.
    """
    with_records = {key.rpartition("/")[0] for key in segments}
    useless = (key for key in runs if key in unwanted or key.partition("/runs/")[0] not in with_records)
    late = [key for key in useless if now > runs[key] + SWEEP_S + LEAPS_S]
    return [Finding("run_stays", None, f"{len(late)} runs have no use, such as {min(late)}")] if late else []


def levels(samples: Sequence[Sample], retention_days: int) -> dict[str, tuple[float, float]]:
    """Compares the first and the last third of the days on which as much expires as arrives.

    It takes their lower quartiles, because a busy machine causes retries on some days.
    """
    steady = [each.counts for each in samples if each.day > max(WARM_UP_DAYS, retention_days + (SEGMENT_S + LEAPS_S) / DAY)]
    if len(steady) < MIN_SAMPLES:
        return {}
    third = len(steady) // 3
    return {
        name: (quantiles(it[name] for it in steady[:third])[0], quantiles(it[name] for it in steady[-third:])[0])
        for name in steady[0]
    }


def judge_growth(samples: Sequence[Sample], retention_days: int) -> list[Finding]:
    return [
        Finding("grows", None, f"{name}: from {early:.0f} to {late:.0f}")
        for name, (early, late) in levels(samples, retention_days).items()
        if late > max(early * TOLERANCE, early + NOISE[name])
    ]
