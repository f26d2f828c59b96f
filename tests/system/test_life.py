"""Short histories of the life test, and its year. See tests/life.md."""

import pytest

from broker import ROOT
from life import report, runner
from life.history import History, Step, draw, with_action, year
from life.mix import TABLE_SERVICES, Mix

# Other tests share the machine.
LIMIT_S = 120
TOPICS = ("compaction", "erasure", "local_compaction", "recompression", "table", "compacted_table")
CLIENTS = ("transactions", "groups", "queues")
SHORT = [
    (
        ("three_replicas", *TOPICS, *CLIENTS, "replay", *TABLE_SERVICES, "index"),
        ("switch_replication_path", "store_outage", "rebuild", "hours_pass"),
    ),
    (
        ("three_replicas", "compaction", *CLIENTS, "import", "acls", "short_segments"),
        ("flaky_store", "emptied_disk", "change_acls", "delete_records", "read_views"),
    ),
    (
        ("one_broker", *TOPICS, "groups", "librdkafka", "replay", "small_disks", "short_segments"),
        ("lower_retention", "crash", "burst"),
    ),
    (
        ("three_replicas", *CLIENTS, "librdkafka"),
        ("disconnect_clients", "read_views"),
    ),
]


def check(history):
    outcome = runner.run(history, ROOT / "target/life", LIMIT_S)
    if outcome.failures():
        print((outcome.home / "trace.log").read_text()[-8000:])
        pytest.fail(f"{report.describe(outcome)}\n{report.command(runner.until_failure(outcome))}", pytrace=False)
    outcome.discard()
    return outcome


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(0, marks=pytest.mark.long(reason="rare: an outage of the store, and the loss of all disks")),
        1,
        pytest.param(2, marks=pytest.mark.long(reason="costly; CI has [1] and the simulation")),
        pytest.param(3, marks=pytest.mark.long(reason="test_clients.py covers a disconnect")),
    ],
)
def test_a_short_history_keeps_all_promises(seed):
    features, actions = SHORT[seed]
    outcome = check(History(seed, Mix(features, 10), (tuple(Step(name, seed) for name in actions),)))
    assert outcome.actions == sorted(actions)
    assert outcome.replayed > 0


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("layout", "episodes"),
    [
        ("one_broker", (("flip_in_run", "copy_topic"), ("change_index", "rebuild"))),
        pytest.param(
            "three_replicas",
            (("missing_run", "delete_and_undelete"), ("unclean_election",)),
            marks=pytest.mark.long(reason="rare: lost runs, and a rewind"),
        ),
    ],
    ids=["one_broker", "three_replicas"],
)
def test_a_search_equals_a_scan(layout, episodes):
    mix = Mix((layout, "compaction", "recompression", "transactions", "replay", "index"), 10)
    outcome = check(History(0, mix, tuple(tuple(Step(name, 1) for name in episode) for episode in episodes)))
    assert outcome.actions == sorted(name for episode in episodes for name in episode)
    assert outcome.run_reads > 0


@pytest.mark.long(reason="test_table_folders.py covers a move without a fault")
@pytest.mark.timeout(900)
@pytest.mark.parametrize("fault", ["crash", "flaky_store"])
def test_a_table_moves_during_a_fault(fault):
    mix = Mix(("three_replicas", "table", "compacted_table", "transactions", *TABLE_SERVICES), 10)
    outcome = check(History(0, mix, ((Step(fault, 1), Step("delete_and_undelete_table", 1)),)))
    assert outcome.actions == sorted((fault, "delete_and_undelete_table"))


@pytest.mark.timeout(900)
@pytest.mark.long(reason="costly; CI has test_power_cuts.py")
def test_a_power_cut_of_all_machines_takes_only_unflushed_writes():
    outcome = check(History(0, Mix(("three_replicas", *CLIENTS, "power_cuts"), 10), ((Step("power_cut_of_all", 1),),)))
    assert outcome.findings == []
    assert sum(outcome.dropped_batches) > 0


@pytest.mark.long(reason="a large size")
@pytest.mark.timeout(3600)
def test_a_history_with_hundreds_of_partitions_survives_power_cuts():
    check(with_action(draw(0, is_large=True), "power_cut_of_all"))


@pytest.mark.long
@pytest.mark.timeout(1800)
@pytest.mark.parametrize("seed", range(10))
def test_a_random_history_meets_no_new_fault(seed):
    check(draw(seed))


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_a_year_of_the_main_job_levels_off_and_is_replayed_exactly():
    outcome = check(year(0))
    assert outcome.findings == []
    assert outcome.days >= 365
    assert outcome.levels
    assert 0 < outcome.replayed < outcome.written


@pytest.mark.long(reason="test_backfill.py has the ordinary case")
def test_a_backfill_survives_while_hours_pass():
    mix = Mix(("three_replicas", "table", "groups"), 10)
    assert "backfill" in check(History(0, mix, ((Step("backfill", 0), Step("hours_pass", 0)),))).actions


@pytest.mark.long
def test_a_file_is_applied_while_a_broker_crashes():
    mix = Mix(("three_replicas", *TOPICS, *CLIENTS, "import", "acls"), 10)
    assert "apply_file" in check(History(0, mix, ((Step("crash", 0), Step("apply_file", 0)),))).actions


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize("actions", [("lose_snapshot", "registry_outage"), ("catalog_outage", "registry_reset")], ids="+".join)
def test_a_table_survives_the_faults_of_its_catalogue_and_registry(actions):
    mix = Mix(("three_replicas", *TABLE_SERVICES, "compacted_table", "transactions"), 10)
    assert check(History(0, mix, (tuple(Step(name, 2) for name in actions),))).actions == sorted(actions)
