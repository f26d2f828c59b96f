"""The Iceberg catalogue and the schema registry fail, or lose their data."""

import contextlib

from life import avro
from life.actions.turn import MACHINES, OBJECTS, OVERLAP_S, STORE, TIME, TOPICS, Turn, action
from life.audit.tables import data_files, misfits_of, rows_of
from life.mix import HOUR, ROWS
from life.oracle.facts import Content, Finding, Place
from life.waits import SMALL_LEAP_S
from life.world.catalog import Unreadable

CATALOG, REGISTRY = "catalog", "registry"
LOST_RESPONSES = 6


def convert_for_hours(turn: Turn) -> None:
    """Lets new rows arrive, and the brokers' cached schemas expire."""
    for _ in range(2):
        turn.site.clock.leap(HOUR)
        turn.let_clients_work()
    turn.hold()


@action(CATALOG, needs="iceberg")
def catalog_outage(turn: Turn) -> None:
    """The catalogue is down, or the responses to its commits get lost."""
    catalog, is_down = turn.site.catalog, turn.chance.random() < 0.5
    turn.did(variant="down" if is_down else "lost_responses")
    catalog.is_down, catalog.lost_responses = is_down, 0 if is_down else LOST_RESPONSES
    convert_for_hours(turn)
    catalog.is_down, catalog.lost_responses = False, 0


@action(CATALOG, OBJECTS, needs="iceberg", weight=2)
def lose_snapshot(turn: Turn) -> None:
    """The table is dropped, or loses its list or a manifest for good. No later snapshot may omit a leader's rows."""
    catalog, variant = turn.site.catalog, turn.chance.choice(("dropped", "list", "manifest"))
    later: list[dict[int, int]] = []

    def note(name: str) -> None:
        with contextlib.suppress(Unreadable):
            later.extend([catalog.last_offsets(ROWS)] if name == ROWS and catalog.manifest_list(ROWS) else [])

    with catalog.lock:
        listed, before = catalog.manifest_list(ROWS), catalog.last_offsets(ROWS)
        if not listed or not before:
            return
        turn.did(turn.ledger.topics[ROWS], variant)
        if variant == "dropped":
            del catalog.tables[ROWS]
        else:
            turn.site.bucket.remove(listed if variant == "list" else turn.chance.choice(catalog.manifests(ROWS)))
        catalog.on_commit = note
    turn.in_effect.set()
    turn.waits.at_most(3 * OVERLAP_S, lambda: later, SMALL_LEAP_S)
    turn.hold()
    catalog.on_commit = None
    # After three failed attempts, a broker commits only its own partitions.
    if not turn.episode_claims(MACHINES, STORE, TOPICS, TIME):
        kept = [it for it in before if data_files(turn.stage, Place(ROWS, it))]
        partial = (it for it in later if any(it.get(partition, -1) < before[partition] for partition in kept))
        turn.stage.journal.report(Finding("iceberg_partial", ROWS, f"a snapshot ends at {it}, after {before}") for it in partial)


@action(REGISTRY, needs="registry")
def registry_outage(turn: Turn) -> None:
    """A broker that starts during the outage knows no schema, and must let the rows wait."""
    turn.did()
    turn.site.registry.is_down = True
    convert_for_hours(turn)
    turn.site.registry.is_down = False


@action(REGISTRY, TOPICS, OBJECTS, MACHINES, needs="registry", weight=2)
def registry_reset(turn: Turn) -> None:
    """The registry loses its schemas, and may give their ids to others. A rewrite must keep the decoded values.

    The operator then restores the registry, and converts the rows of that time again, as the manual says.
    """
    topic, registry, reuses_ids = turn.ledger.topics[ROWS], turn.site.registry, turn.chance.random() < 0.5
    # No rewrite can correct a row whose record is compacted.
    if topic.is_compacted or not topic.is_uploading:
        return

    def decoded() -> dict[int, Content | None]:
        files = (data for place in topic.places for data in data_files(turn.stage, place))
        return {it.number: None if at in misfits_of(data) else it for data in files for at, it in rows_of(data)}

    before = decoded()
    turn.did(topic, "reused_ids" * reuses_ids)
    registry.schemas = avro.SWAPPED if reuses_ids else {}
    turn.in_effect.set()
    if not reuses_ids:
        # A running broker keeps a schema that the registry no longer has.
        turn.restart(turn.site.brokers)
    turn.operator.try_command("topics", "repair-table", ROWS, "--rewrite")
    if changed := [number for number, it in decoded().items() if before.get(number, it) != it]:
        turn.stage.journal.report([Finding("table_changed", ROWS, f"a rewrite has changed {len(changed)} decoded values")])
    turn.hold()
    registry.schemas = avro.SCHEMAS
    turn.operator.command("topics", "repair-table", ROWS, "--rewrite", "--accept-loss")
