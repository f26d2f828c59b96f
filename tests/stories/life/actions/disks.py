"""Disks are lost, or return in an older state. The operator then does what the manual says."""

import json

from life.actions.turn import MACHINES, Turn, action
from life.world.node import Node
from life.world.site import empty, kill, spawn
from life.world.store import URL

LOST_LOGS = ("may lack records", "may have lost records", "records may be lost", "its log is gone")
# The heartbeat in the bucket expires after 71 s.
SILENCE_S = 90


def restore(turn: Turn) -> None:
    """Runs `strandline restore` whenever a partition waits for it, until the cluster is whole."""

    def is_restored() -> bool:
        try:
            return turn.stage.is_whole()
        except AssertionError:
            waiting = json.loads(turn.operator.try_command("restore", "--dry-run", "--json").stdout or "{}").get("partitions", [])
            if any(each["recovery_point_ms"] is not None or each["is_blocked"] for each in waiting):
                turn.operator.try_command("restore", "--no-wait")
            raise

    turn.waits.until("not_whole", is_restored)


def replace(turn: Turn, nodes: list[Node], part: str = "log") -> None:
    places = turn.only_on(nodes)
    with turn.destroying(places, reports=LOST_LOGS):
        empty(nodes, part)
    spawn(nodes)
    turn.hold()
    if places:
        restore(turn)


@action(MACHINES, needs="cluster")
def emptied_disk(turn: Turn) -> None:
    turn.did(variant="only_copy" * (turn.stage.mix.replicas == 1), detail=turn.node.name)
    turn.may_cut()
    replace(turn, [turn.node], turn.chance.choice(("", "log")))


@action(MACHINES, needs="cluster")
def gone_node(turn: Turn) -> None:
    """The operator gives up a node, so its partitions continue elsewhere. An empty node later takes its id."""
    turn.did(variant="only_copy" * (turn.stage.mix.replicas == 1), detail=turn.node.name)
    turn.may_cut()
    with turn.destroying(turn.only_on([turn.node]), reports=("replicas on brokers that are gone",)):
        empty([turn.node], "log")
    gone = f"--gone={turn.node.settings['node.id']}"
    turn.waits.until("command_fails", lambda: not turn.operator.try_command("restore", gone, "--no-wait").returncode)
    turn.hold()
    spawn([turn.node])
    restore(turn)


@action(MACHINES, needs="three_replicas")
def returning_disk(turn: Turn) -> None:
    """A node runs without its log disk for a while, and then gets it back."""
    turn.did(detail=turn.node.name)
    turn.site.save_logs([turn.node])
    replace(turn, [turn.node])
    turn.stage.await_whole()
    turn.site.put_back_logs([turn.node])
    spawn([turn.node])


@action(MACHINES, weight=2)
def all_logs_emptied(turn: Turn) -> None:
    turn.did()
    turn.may_cut()
    replace(turn, turn.site.brokers)


@action(MACHINES, needs="three_replicas")
def two_logs_emptied(turn: Turn) -> None:
    """The third node runs, or has stopped some time before."""
    is_stopped = turn.chance.random() < 0.5
    turn.did(variant="third_stopped" * is_stopped, detail=f"{turn.node.name} keeps its logs")
    if is_stopped:
        turn.stop(turn.node)
        turn.let_clients_work()
    turn.may_cut()
    with turn.destroying(turn.only_on(turn.others), reports=LOST_LOGS):
        empty(turn.others, "log")
    spawn(turn.site.brokers)
    turn.hold()
    restore(turn)


@action(MACHINES)
def all_logs_return(turn: Turn) -> None:
    """All nodes start once without their log disks. That must lose nothing."""
    nodes = turn.site.brokers
    turn.did()
    # A topic that is created now would be only on the disks that go away.
    with turn.stage.metadata:
        turn.site.save_logs(nodes)
        empty(nodes, "log")
        spawn(nodes)
        turn.waits.until("command_fails", lambda: turn.operator.query("restore", "--dry-run")["partitions"])
        turn.hold()
        turn.site.put_back_logs(nodes)
    spawn(nodes)


@action(MACHINES)
def all_logs_stale(turn: Turn) -> None:
    """All log disks are replaced by older snapshots."""
    nodes = turn.site.brokers
    turn.did()
    turn.site.save_logs(nodes)
    spawn(nodes)
    turn.stage.await_whole()
    turn.hold()
    turn.may_cut()
    with turn.destroying(turn.only_on(nodes), reports=LOST_LOGS):
        turn.site.put_back_logs(nodes)
    spawn(nodes)
    restore(turn)


@action(MACHINES, needs="cluster")
def recover_metadata(turn: Turn) -> None:
    """Two nodes lose their disks, and the third recovers the quorum."""
    turn.did(detail=f"on {turn.node.name}")
    with turn.stage.metadata:
        # The survivor takes part in the cut, so it has the newest metadata.
        turn.operator.cut()
        turn.let_clients_work()
        with turn.destroying(turn.only_on(turn.others), reports=LOST_LOGS):
            kill(turn.site.brokers)
            empty(turn.others)
    turn.hold()
    turn.site.clock.leap(SILENCE_S)
    turn.operator.command("metadata", "recover", on=turn.node)
    spawn([turn.node, *turn.others])
    restore(turn)


@action(MACHINES, weight=2)
def rebuild(turn: Turn) -> None:
    turn.did()
    with turn.stage.metadata:
        turn.operator.cut()
        turn.let_clients_work()
        with turn.destroying(turn.only_on(turn.site.brokers), reports=("recovery point",)):
            empty(turn.site.brokers)
    turn.hold()
    rebuild_from_bucket(turn)


def rebuild_from_bucket(turn: Turn) -> None:
    # This node's file has the cluster's retention.
    first = turn.site.brokers[0]
    turn.site.clock.leap(SILENCE_S)
    turn.operator.command("rebuild", "--from", URL, on=first)
    spawn([first])
    turn.waits.until("not_whole", first.ready)
    spawn(turn.site.brokers)
    for topic in turn.ledger.existing():
        if topic.is_at_source:
            # The bucket has no credentials of the source.
            turn.stage.start_import(topic.name)
