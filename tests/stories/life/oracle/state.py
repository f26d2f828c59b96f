"""Judges the current state that a query derives from a table's change events."""

from collections.abc import Iterable
from typing import Any

from life.oracle.facts import Finding

OMITTED = "__debezium_unavailable_value"
Row = dict[str, Any]


def judge_state(topic: str, changes: Iterable[Row], found: list[Row]) -> list[Finding]:
    """Each key must have its newest row, with the last value that was not omitted. Without one, the row is a misfit."""
    state: dict[bytes, Row] = {}
    for change in sorted(changes, key=lambda it: it["offset"]):
        earlier = state.pop(change["key"], {})
        if row := change["after"]:
            large = earlier.get("large") if row["large"] == OMITTED else row["large"]
            state[change["key"]] = {**row, "large": large, "_is_misfit": large is None}
    expected = list(state.values())
    wrong = [it for it in (*expected, *found) if expected.count(it) != found.count(it)]
    return [Finding("table_state", topic, f"the query lacks or adds {wrong!s:.600}")] if wrong else []
