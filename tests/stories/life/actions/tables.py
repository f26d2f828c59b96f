"""An operator converts a table again."""

from life.actions.turn import TOPICS, Turn, action
from life.mix import CHANGES, ROWS


@action(TOPICS, needs="table")
def rewrite_table(turn: Turn) -> None:
    """A compacted topic's table must keep the rows that the log has lost, so only the other table may start over."""
    if not (topic := turn.topic(lambda it: it.name in (ROWS, CHANGES))):
        return
    starts_over = not topic.is_compacted and turn.chance.random() < 0.5
    turn.did(topic, "start_over" if starts_over else "")
    turn.operator.command(
        "topics", "repair-table", topic.name, *(["--start-over", "--accept-loss"] if starts_over else ["--rewrite"])
    )
