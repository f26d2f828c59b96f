"""Nodes stop, freeze, move and return with their disks."""

import time
from functools import partial

import wire
from life.actions.turn import MACHINES, TIME, TOPICS, Turn, action
from life.audit.rounds import LEAP_S
from life.mix import EVENTS
from life.oracle.facts import Finding, Place
from life.waits import SESSION_S
from life.world.site import SPARE, empty, kill, spawn

# The first records after an election count as at risk, so the reused offsets must reach beyond them.
TRIMMED_AFTER_CUT = 25


@action(MACHINES)
def crash(turn: Turn) -> None:
    nodes = turn.chance.choice(([turn.node], [turn.node], turn.site.brokers))
    turn.did(detail=[node.name for node in nodes])
    kill(nodes)
    turn.hold()
    spawn(nodes)


@action(MACHINES)
def rolling_restart(turn: Turn) -> None:
    turn.did()
    turn.in_effect.set()
    turn.restart(turn.site.brokers)


@action(MACHINES)
def freeze(turn: Turn) -> None:
    turn.did(detail=turn.node.name)
    turn.node.freeze()
    turn.hold()
    if turn.others and turn.chance.random() < 0.5:
        states = partial(wire.partitions, turn.others[0].bootstrap)
        turn.waits.at_most(SESSION_S, lambda: all(state.leader != turn.number for state in states().values()))
        turn.let_clients_work()
    elif turn.others and len(turn.episode) == 1:
        # The other brokers can serve a command. It may fail, but it must end.
        words = turn.chance.choice((["cut"], ["topics", "list"]))
        if (done := turn.operator.try_command(*words)).returncode < 0:
            turn.stage.journal.report([Finding("command_hangs", None, f"{words} ends with {done.returncode}: {done.stderr}")])
    turn.node.thaw()


@action(MACHINES, TIME, TOPICS, needs="cluster")
def long_absence(turn: Turn) -> None:
    """A node is away while the others tier, delete and compact."""
    turn.did(detail=turn.node.name)
    turn.stop(turn.node)
    for _ in range(4):
        turn.site.clock.leap(LEAP_S)
        turn.waits.at_most(2, turn.operator.try_cut)
        turn.let_clients_work()
    turn.hold()
    spawn([turn.node])


@action(MACHINES, needs="cluster")
def drain(turn: Turn) -> None:
    """A node's replicas move to a fourth broker, and later back."""
    spare, operator = turn.site.spare, turn.operator
    turn.did(detail=turn.node.name)
    spawn([spare])
    turn.waits.until("not_whole", spare.ready)
    operator.command("drain", turn.number, "--no-wait")
    turn.hold()
    operator.command("drain", turn.number)
    operator.command("undrain", turn.number)
    operator.command("drain", SPARE)
    turn.stop(spare)
    operator.change("unregister", SPARE, final=["BrokerIdNotRegistered"])
    empty([spare])


@action(MACHINES, TOPICS, needs="three_replicas")
def unclean_election(turn: Turn) -> None:
    """A partition with two replicas prefers availability, and loses its only in-sync replica."""
    place, operator, [leader, _] = Place(EVENTS, turn.chance.randrange(2)), turn.operator, turn.others
    topic, is_manual = turn.ledger.topics[EVENTS], turn.chance.random() < 0.5
    settings = {"unclean.leader.election.enable": "false" if is_manual else "true", "min.insync.replicas": 1}
    turn.did(topic, detail=f"{turn.node.name} will lead {place}")
    operator.assign(place, [leader.settings["node.id"], turn.number])
    turn.waits.until("not_whole", lambda: len(operator.partitions()[place].replicas) == 2 and turn.stage.is_whole())
    with turn.destroying(topic.places, since_at=time.monotonic(), reports=("set aside", "unclean")):
        operator.alter(EVENTS, settings)
        turn.stop(turn.node)
        turn.hold()
        operator.cut()
        trimmed_end = 0
        if not topic.is_compacted and turn.chance.random() < 0.5:
            trimmed_end = trim_after_cut(turn, place)
        elif not topic.is_compacted:
            turn.stage.in_kept_cut += [write for write in turn.ledger.of(place) if write.committed_at < topic.cut_at]
        kill([leader])
        spawn([turn.node])

        def leads() -> bool:
            if is_manual:
                operator.try_command("partitions", "elect", EVENTS, "-p", place.partition, "--unclean")
            return bool(wire.partitions(turn.node.bootstrap)[place].leader == turn.number)

        turn.waits.until("not_whole", leads)
        operator.alter(EVENTS, {"unclean.leader.election.enable": None})
    if trimmed_end:
        # The old leader returns after the new one has used the trimmed offsets again.
        now, writes = time.monotonic(), partial(turn.ledger.of, place)
        turn.waits.at_most(SESSION_S, lambda: any(it.sent_at > now and (it.offset or 0) > trimmed_end for it in writes()))
    elif len(turn.episode) == 1:
        operator.assign(place, [number for number, node in turn.site.nodes.items() if node is not leader])
        turn.waits.until("not_whole", lambda: leader.settings["node.id"] not in operator.partitions()[place].replicas)
    operator.alter(EVENTS, dict.fromkeys(settings))
    strays = partial(leader.log_dir().glob, f"{EVENTS}-{place.partition}.*-stray")
    earlier = set(strays())
    spawn([leader])
    if trimmed_end:

        def leads_again() -> bool:
            operator.try_command("partitions", "elect", EVENTS, "-p", place.partition)
            return bool(operator.partitions()[place].leader == leader.settings["node.id"])

        turn.waits.at_most(SESSION_S, leads_again)
        turn.let_clients_work()
    elif len(turn.episode) == 1:
        # The replica has moved away, but may have the only copy of the lost records.
        turn.waits.until("silent_loss", lambda: set(strays()) - earlier)
    operator.assign(place, list(turn.site.nodes))


def trim_after_cut(turn: Turn, place: Place) -> int:
    """Deletes records that the last cut lacks, and all earlier ones. Returns the new start."""
    cut_at = time.monotonic()

    def later() -> list[int]:
        return [write.offset for write in turn.ledger.of(place) if write.offset and write.sent_at > cut_at]

    turn.waits.at_most(SESSION_S, lambda: len(later()) >= TRIMMED_AFTER_CUT)
    end = max(later(), default=-1) + 1
    turn.did(detail=f"trims {place} below {end}")
    for write in turn.ledger.of(place):
        write.may_go |= (write.offset or 0) < end
    for consumer in turn.stage.fleet.consumers:
        # A queue has rightly skipped these records, even if the election brings them back.
        consumer.consumption.done.update(write.content.number for write in turn.ledger.below(place, end))
    turn.operator.try_command("topics", "trim", place.topic, "-p", place.partition, "--to", end)
    return end
