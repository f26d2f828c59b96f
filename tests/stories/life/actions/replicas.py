"""A client creates a topic with two replicas, as MirrorMaker does."""

from life.actions.turn import MACHINES, Turn, action
from life.world.site import spawn

PARTITIONS = 3


@action(MACHINES, needs="cluster", weight=2)
def two_replicas(turn: Turn) -> None:
    """The topic's writes wait while a node is stopped. It stays, so later actions meet it too."""
    stage = turn.stage
    stage.add_topic("pair", PARTITIONS, 2)
    turn.did()
    stage.await_whole()
    turn.stop(turn.node)
    turn.hold()
    spawn([turn.node])
