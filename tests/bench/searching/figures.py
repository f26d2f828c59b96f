"""Runs rounds, and prints each figure as a row of a Markdown table as soon as it is known."""

import statistics
from collections.abc import Callable, Iterable, Mapping, Sequence

HEAD = "| work | figure | median (range) | goal |\n|---|---|---|---|"


def alternate[K, T](rounds: int, works: Mapping[K, Callable[[int], T]]) -> dict[K, list[T]]:
    """Runs each work once per round, and reverses their order after each. A work gets the number of the round."""
    results: dict[K, list[T]] = {name: [] for name in works}
    for number in range(rounds):
        for name in list(works)[:: -1 if number % 2 else 1]:
            results[name].append(works[name](number))
    return results


def ratios(values: Iterable[float], references: Iterable[float]) -> list[float]:
    return [value / reference for value, reference in zip(values, references, strict=True)]


def show(work: str, figure: str, values: Sequence[float], at_most: float | None = None) -> None:
    median = statistics.median(values)
    spread = f" ({_number(min(values))}–{_number(max(values))})" if _number(min(values)) != _number(max(values)) else ""
    goal = "" if at_most is None else f"≤ {at_most:g}" if median <= at_most else f"≤ {at_most:g}, **missed**"
    print(f"| {work} | {figure} | {_number(median)}{spread} | {goal} |", flush=True)


def _number(value: float) -> str:
    return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"
