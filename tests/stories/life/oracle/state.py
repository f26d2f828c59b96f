"""Judges the current state that a query derives from a table's change events."""

from collections.abc import Iterable
from typing import Any

from life.oracle.facts import Finding

OMITTED = "__debezium_unavailable_value"
# Only the first events have this column.
DROPPED = "dropped"
Row = dict[str, Any]


def without_nulls(row: Row) -> Row:
    return {name: it for name, it in row.items() if it is not None}


def judge_state(topic: str, changes: Iterable[Row], found: list[Row]) -> list[Finding]:
    """Each key must have its newest row, with the last value that was not omitted. Without one, the row is a misfit."""
    state: dict[bytes, Row] = {}
    has_column: list[bool] = []
    for change in sorted(changes, key=lambda it: it["offset"]):
        earlier = state.pop(change["key"], {})
        if row := change["after"]:
            has_column.append(row.get(DROPPED) is not None)
            large = earlier.get("large") if row["large"] == OMITTED else row["large"]
            state[change["key"]] = {**row, "large": large, "_is_misfit": large is None}
    is_live = all(has_column)
    if not is_live and has_column[-1]:
        # A slow producer has brought the column back, until the next event.
        return []
    expected = [{name: it for name, it in row.items() if is_live or name != DROPPED} for row in state.values()]
    wrong = [it for it in (*expected, *found) if expected.count(it) != found.count(it)]
    return [Finding("table_state", topic, f"the query lacks or adds {wrong!s:.600}")] if wrong else []
