"""The output of a run."""

from collections import Counter, defaultdict
from statistics import median

from life.actions import ACTIONS
from life.history import History, fits
from life.known import explanation, known_faults
from life.mix import FEATURES, LAYOUTS, OPTIONAL, Mix
from life.runner import Outcome


def command(history: History) -> str:
    return f"cargo xtask life --history '{history.to_json()}'"


def describe(outcome: Outcome, is_strict: bool = False) -> str:
    word = "FAIL" if outcome.failures(is_strict) else "known" if outcome.findings else "ok"
    counts = f"{outcome.days:.0f} days, {outcome.written} records, {outcome.replayed} replayed, {outcome.seconds:.0f} s"
    lines = [f"{word:<5} seed {outcome.history.seed}: {outcome.history} ({counts})"]
    if outcome.dropped_batches:
        dropped = " + ".join(map(str, outcome.dropped_batches))
        lost = f"{outcome.lost} acknowledged records are lost, and {outcome.torn} torn transactions are listed"
        lines.append(f"power cuts took {dropped} unflushed batches from the disks; {lost}")
    if outcome.run_reads:
        lines.append(f"the searches have read runs {outcome.run_reads} times")
    if outcome.repairs:
        lines.append(f"repairs: {', '.join(f'{count} {name}' for name, count in sorted(outcome.repairs.items()))}")
    lines += [f"{name}: {early:.0f}, later {late:.0f}" for name, (early, late) in outcome.levels.items()]
    for each in outcome.findings:
        known = explanation(each)
        lines.append(f"{f'[{known.name}] ' if known else ''}{each.rule}: {each.detail}")
    if word == "FAIL":
        lines.append(f"the trace, the logs and the bucket are in {outcome.home}")
    return "\n      ".join(lines)


def is_possible(feature: str, action: str) -> bool:
    return any(fits(action, Mix((layout, *OPTIONAL), 0), ()) for layout in ((feature,) if feature in LAYOUTS else LAYOUTS))


def pairs(outcomes: list[Outcome]) -> str:
    """Returns a table with the number of histories in which each action met each feature."""
    counts = Counter((feature, action) for it in outcomes for feature in it.history.mix.features for action in it.actions)
    possible = {(feature, action) for feature in FEATURES for action in ACTIONS if is_possible(feature, action)}
    width = max(map(len, ACTIONS))
    lines = [" " * (width + 3) + "|   " * index + feature for index, feature in enumerate(FEATURES)]
    for action in sorted(ACTIONS):
        cells = (counts[feature, action] or ("." if (feature, action) in possible else "") for feature in FEATURES)
        lines.append(action.ljust(width) + "".join(f"{cell:>4}" for cell in cells))
    return "\n".join([*lines, f"reached {len(counts)} of {len(possible)} pairs of a feature and an action"])


def summary(outcomes: list[Outcome], is_strict: bool) -> str:
    seeds = defaultdict(set)
    for outcome in outcomes:
        for known in filter(None, map(explanation, outcome.findings)):
            seeds[known.name].add(outcome.history.seed)
    lines = [
        f"known fault {it.name}: {f'seeds {sorted(seeds[it.name])}' if seeds[it.name] else 'not met'}" for it in known_faults()
    ]
    failed, passed = sum(bool(it.failures(is_strict)) for it in outcomes), sum(not it.findings for it in outcomes)
    counts = f"{passed} passed, {len(outcomes) - failed - passed} met only known faults, {failed} failed"
    return "\n".join(
        [pairs(outcomes), *lines, f"{counts}; the median history took {median(it.seconds for it in outcomes):.0f} s"]
    )
