"""The life test's oracle notices each kind of fault, and accepts what the rules allow."""

import re
from collections import Counter
from dataclasses import replace
from pathlib import Path

import pytest

from broker import ROOT
from life.actions import ACTIONS
from life.audit import segments
from life.history import History, draw
from life.known import Known, Observed
from life.mix import DAY
from life.oracle import consumers, records, repairs, searches, space, state, transactions
from life.oracle.facts import NEVER, Content, Place, Risk, Topic, Transaction, View, Write
from life.oracle.ledger import Ledger
from life.runner import shortest

PLACE = Place("orders", 0)


def written(keys, transactions=None, **rules):
    """Offset n was acknowledged at the time n. A capital letter is a tombstone."""
    ledger = Ledger({"orders": Topic("orders", 1, **{"retention_s": 10 * DAY, **rules})})
    for at, key in enumerate(keys):
        content = Content(at, key.lower().encode(), None if key.isupper() else at, 0)
        ledger.add(Write(PLACE, content, at - 0.5, (transactions or {}).get(at), at, at, is_finished=True))
    return ledger


def served(ledger, offsets, days=0, **fields):
    end, found = len(ledger.writes), {at: ledger.writes[at].content for at in offsets}
    return replace(View("node", PLACE, 100, days * DAY, 0, end, end, found), **fields)


def rules(findings):
    return [each.rule for each in findings]


@pytest.mark.parametrize(
    ("keys", "topic", "offsets", "days", "expected"),
    [
        ("abc", {}, [0, 1, 2], 0, []),
        ("aaa", {}, [0, 2], 9, ["lost"]),
        ("abc", {}, [2], 10, []),
        ("aba", {"is_compacted": True}, [1, 2], 0, []),
        ("aba", {"is_compacted": True}, [0, 1], 0, ["lost"]),
        ("aba", {"is_compacted": True, "min_lag_s": 2 * DAY}, [1, 2], 1, ["compacted_early"]),
        ("abA", {"is_compacted": True}, [1], 0, ["lost"]),
        ("abA", {"is_compacted": True}, [1], 1, []),
        ("abA", {"is_compacted": True}, [0, 1], 1, ["revived"]),
    ],
)
def test_only_retention_and_compaction_remove_records(keys, topic, offsets, days, expected):
    ledger = written(keys, **topic)
    assert rules(records.judge(ledger, served(ledger, offsets, days))) == expected


def test_a_backfill_stays_for_the_undo_window():
    ledger = written("a")
    ledger.writes[0].age_s = 30 * DAY
    assert [rules(records.judge(ledger, served(ledger, [], days))) for days in (30.9, 31)] == [["lost"], []]


def test_a_read_that_stops_must_not_skip_records_before_that():
    ledger = written("abcd")
    assert rules(records.judge(ledger, served(ledger, [0, 1], end=2, obstacle="error"))) == []
    assert rules(records.judge(ledger, served(ledger, [1], end=2, obstacle="error"))) == ["lost"]


def test_a_record_keeps_its_bytes_and_its_offset():
    ledger = written("a")
    content = ledger.writes[0].content
    assert rules(records.judge(ledger, served(ledger, [], records={0: content._replace(checksum=7)}))) == ["changed"]
    assert rules(records.judge(ledger, served(ledger, [], records={0: content, 1: content}))) == ["moved"]


def test_transactions_keep_their_outcome():
    ledger = written("abcd", {0: Transaction(), 1: Transaction([], 5, 6), **dict.fromkeys((2, 3), Transaction([], 7))})

    def judged(*aborted):
        view = served(ledger, range(4), aborted=set(aborted))
        return rules(records.judge(ledger, view) + records.judge_transactions(ledger, [view]))

    assert [judged(0), judged(0, 2, 3), judged(), judged(0, 1), judged(0, 2)] == [[], [], ["aborted_read"], ["hidden"], ["torn"]]


@pytest.mark.parametrize(
    ("cut_at", "producer", "expected"), [(4, 1, [[], ["aborted_read"]]), (7, 1, [["hidden"], []]), (4, 2, [["hidden"], []])]
)
def test_a_reported_tear_is_binding_only_for_a_commit_after_the_cut(cut_at, producer, expected):
    transaction, other = Transaction([], 5, 6, producer), Place("orders", 1)
    ledger = written("a", {0: transaction})
    ledger.add(Write(other, Content(1, b"b", 1, 0), 0, transaction, 1, 1, is_finished=True))
    ledger.add_risks([Risk(PLACE, since_at=cut_at, until_at=9)])
    torn = served(ledger, [0], aborted={0})
    records.learn(
        ledger, [torn, served(ledger, [1], place=other)], 10, lambda text: text in "app (producer 1) may have lost a part"
    )
    assert [rules(records.judge(ledger, view)) for view in (torn, served(ledger, [0]))] == expected


def test_destroyed_disks_excuse_only_the_reported_loss_of_records_after_the_cut_and_only_once():
    ledger = written("abc")
    ledger.add_risks([Risk(PLACE, since_at=0.5, until_at=9, reports=("lost",))])
    assert rules(records.judge(ledger, served(ledger, []))) == ["lost"]
    view = served(ledger, [0, 1])
    assert records.judge(ledger, view) + records.judge_losses(ledger, view, lambda _: True) == []
    assert rules(records.judge_losses(ledger, view, lambda _: False)) == ["silent_loss"]
    records.learn(ledger, [view], 10)
    assert [rules(records.judge(ledger, served(ledger, range(end)))) for end in (1, 2, 3)] == [["lost"], [], ["diverged"]]


@pytest.mark.parametrize(
    ("offsets", "expected"), [([0], []), ([], ["table_lost"]), ([0, 0], ["table_moved"]), ([0, 1], ["table_aborted_read"])]
)
def test_a_table_has_each_tiered_and_committed_record_once(offsets, expected):
    ledger = written("abc", {1: Transaction()})
    rows = [(at, ledger.writes[at].content) for at in offsets]
    assert rules(records.judge_table(ledger, served(ledger, range(3), aborted={1}), rows, 2, 0)) == expected


@pytest.mark.parametrize("found", [["new"], ["old"], [], ["new", "new"], ["new", "deleted"]])
def test_current_state_has_the_last_known_value_of_each_remaining_key(found):
    events = zip("aaabb", ["old", "new", state.OMITTED, "deleted", None], strict=True)
    changes = [{"offset": at, "key": key, "after": it and {"large": it}} for at, (key, it) in enumerate(events)]
    assert bool(state.judge_state("t", changes, [{"large": it, "_is_misfit": False} for it in found])) == (found != ["new"])


@pytest.mark.parametrize("extra", [{}, {state.DROPPED: None}])
def test_current_state_lacks_a_dropped_column(extra):
    changes = [{"offset": at, "key": "a", "after": {"large": "x", state.DROPPED: it}} for at, it in enumerate(["old", None])]
    assert bool(state.judge_state("t", changes, [{"large": "x", "_is_misfit": False, **extra}])) == bool(extra)


def test_a_queue_passes_only_records_that_are_done_or_have_a_dead_letter():
    ledger, work = written("abc"), consumers.Consumption("workers", True, {0}, accepted_at={0: 5}, dead_letters={(0, 1)})
    view = served(ledger, range(3))
    assert [rules(consumers.judge_position(ledger, work, view, at, 0)) for at in (2, 3)] == [[], ["queue_skipped"]]
    assert [rules(consumers.judge_delivery(ledger, work, PLACE, view.records, at)) for at in (4, 6)] == [[], ["redelivered"]]


def test_a_committed_offset_goes_back_no_further_than_the_cut():
    ledger, work = written("abc"), consumers.Consumption("readers")
    work.commits[PLACE] += [consumers.Commit(offset, 10 * offset, 0, 10 * offset + 1) for offset in (1, 2)]
    ledger.add_risks([Risk(Place("other", 0), since_at=0, until_at=30, drops_offsets=True)])
    assert rules(consumers.judge_offset(ledger, work, PLACE, 1, 0)) == ["offset_lost"]
    ledger.add_risks([Risk(PLACE, since_at=15, until_at=30)])
    assert [rules(consumers.judge_offset(ledger, work, PLACE, at, 0)) for at in (1, 0)] == [[], ["offset_lost"]]


@pytest.mark.parametrize(("topic_days", "offset_days"), [(2, 7), (90, 90), (NEVER, 400)])
def test_an_offset_lasts_as_long_as_its_records(topic_days, offset_days):
    ledger, work = written("abc", retention_s=topic_days * DAY), consumers.Consumption("readers")
    work.commits[PLACE].append(consumers.Commit(1, 10, 0, 11))
    found = [rules(consumers.judge_offset(ledger, work, PLACE, -1, days * DAY)) for days in (offset_days - 1, offset_days)]
    assert found == [["offset_lost"], []]


def test_expired_and_erased_values_leave_the_bucket():
    def judged(ledger, number, days):
        return rules(space.judge_bucket(ledger, {"object": {number}}, days * DAY))

    assert [judged(written("a"), 0, days) for days in (19, 22)] == [[], ["expired_stays"]]
    erasing = written("aa", retention_s=NEVER, is_compacted=True, max_lag_s=DAY)
    assert [judged(erasing, 0, 2), judged(erasing, 0, 5), judged(erasing, 1, 500)] == [[], ["erased_stays"], []]


def test_a_backfill_stays_until_the_earlier_records_expire():
    ledger = written("a", retention_s=100 * DAY)
    ledger.add(replace(ledger.writes[0], content=Content(1, b"b", 1, -200_000 * DAY), offset=1, age_s=200 * DAY))
    found = [rules(space.judge_bucket(ledger, {"object": {1}}, days * DAY)) for days in (100, 115)]
    assert found == [[], ["expired_stays"]]


def test_growth_must_end_with_the_retention():
    samples = [space.Sample(day, {"objects": 3 * min(day, 180), "files": 300 + day}) for day in range(365)]
    assert [each.detail.partition(":")[0] for each in space.judge_growth(samples, 180)] == ["files"]


def test_a_known_fault_needs_its_finding_and_all_its_causes():
    known, observed = Known("", "", "lost:", ["crash", "log: full"]), Observed("lost", None, "", ["crash:all", "log: full"])
    assert known.explains(observed)
    assert not known.explains(observed._replace(rule="table_lost"))
    assert not known.explains(observed._replace(causes=["crash:all"]))


def test_a_failing_history_is_shortened_to_its_cause_and_can_be_repeated():
    history = draw(3, episodes=3)
    cause = history.episodes[1][0]
    short = shortest(history, lambda it: any(cause in episode for episode in it.episodes))
    assert short.episodes == ((cause,),)
    assert len(short.mix.features) <= 2
    assert History.from_json(short.to_json()) == short


def test_trimmed_records_leave_the_log_and_then_the_bucket():
    ledger = written("abc", retention_s=NEVER)
    ledger.trims[PLACE], ledger.writes[0].may_go = (1, 50), True
    assert rules(records.judge(ledger, served(ledger, range(3)))) == ["not_deleted"]
    records.learn(ledger, [served(ledger, [1, 2], start=1)], 100)
    assert [rules(space.judge_bucket(ledger, {"object": it}, 7 * DAY)) for it in ({0}, {0, 1})] == [["removed_stays"], []]


def test_an_object_may_stay_for_the_marker_at_which_a_trim_ends():
    ledger = written("ab", retention_s=NEVER)
    ledger.trims[PLACE] = (2, 50)
    for write in ledger.writes.values():
        write.removed_time = 100
    assert [rules(space.judge_bucket(ledger, {"object": it}, 7 * DAY)) for it in ({0}, {0, 1})] == [["removed_stays"], []]


def after_power_cut(ledger, **terms):
    """The last cut was at the time 0.5, and the power went at 10."""
    ledger.add_risks([Risk(PLACE, 0.5, 10, is_power_cut=True, **terms)])
    return ledger


@pytest.mark.parametrize(("offsets", "expected"), [([0, 1], []), ([0], ["lost"]), ([1], ["lost"])])
def test_a_power_cut_takes_only_what_is_in_no_cut_and_on_no_disk(offsets, expected):
    ledger = after_power_cut(written("abc"), flushed=frozenset({1}))
    assert rules(records.judge(ledger, served(ledger, offsets))) == expected


def test_a_log_counts_as_flushed_up_to_its_first_hole():
    first, second, other = Path("a-0/0.log"), Path("a-0/2.log"), Path("b-0/0.log")
    before, after = {first: [b"0", b"1"], second: [b"2"], other: [b"0"]}, {first: [b"0"], second: [b"2"], other: [b"0"]}
    assert segments.flushed(before, after) == {first: [b"0"], other: [b"0"]}
    assert segments.count_dropped(before, after) == 1


SETTLED = "settled partition=orders-0 end=2 lowered_groups=[] aborted=[] may_lack_records=[{}] aborted_without_outcome=[]"


@pytest.mark.parametrize(
    ("asked_at", "committed_at", "offsets", "line", "expected"),
    [
        (5, 6, [0, 1, 2], "", []),
        (5, 6, [0], "", []),
        (5, 6, [0, 1], "", ["silently_torn"]),
        (5, 6, [0, 1], SETTLED.format('"other"'), ["silently_torn"]),
        (5, 6, [0, 1], SETTLED.format('"payer"'), []),
        (5, 6, [0, 1], 'a late coordinator partition=orders-0 aborted=[] may_lack_records=["payer"]', []),
        (5, 6, [0, 1], 'possibly torn partition=orders-0 commits=1 committed transaction of "payer" at offsets 1 to 2', []),
        (
            5,
            6,
            [0, 1],
            'possibly torn partition=orders-0 commits=1 committed transaction of "x" at offsets 4 to 5',
            ["silently_torn"],
        ),
        (11, NEVER, [0], "", []),
        (11, 12, [0, 1, 2], "", []),
        (11, 12, [0], SETTLED.format('"payer"'), ["false_commit"]),
    ],
)
def test_a_power_cut_tears_no_transaction_silently_and_confirms_no_lost_one(asked_at, committed_at, offsets, line, expected):
    transaction, listing = Transaction([], asked_at, committed_at, name="payer"), transactions.Listing()
    ledger = after_power_cut(written("abc", {1: transaction, 2: transaction}))
    listing.add_log_line(line)
    assert rules(transactions.judge_power_cuts(ledger, [served(ledger, offsets)], listing)[0]) == expected


def log_line(message, partition="orders-0"):
    return f"2027-01-09T14:27:11.051744Z  WARN strandline_log::loader: {message} partition={partition} offset=1"


@pytest.mark.parametrize(
    ("message", "cause", "is_explained"),
    [
        ("repaired records that were damaged on this disk", ("flip_in_file:log", "orders"), True),
        ("repaired records that were damaged on this disk", ("flip_in_file:log", "payments"), False),
        ("repaired records that were damaged on this disk", ("power_cut_of_all:only_copy", None), False),
        ("the partition continues from an earlier end", ("power_cut_of_all:only_copy", None), True),
        ("the partition continues from an earlier end", ("power_cut_of_one", None), False),
        ("repaired something new", ("crash", None), False),
        ("cannot fetch from a leader", ("hours_pass", None), True),
    ],
)
def test_a_repair_needs_its_cause(message, cause, is_explained):
    found = repairs.judge("node-1", [log_line(message)], [repairs.Cause(*cause)], [], Counter())
    assert rules(found) == ([] if is_explained else ["causeless_repair"])


def test_the_list_of_repairs_has_the_present_messages_and_actions():
    files = [path for folder in ("broker", "metadata", "tiering", "crates/*") for path in ROOT.glob(f"{folder}/src/**/*.rs")]
    code = re.sub(r"\\\n\s*", "", "".join(path.read_text() for path in files))
    assert [text for it in repairs.REPAIRS for text in it.texts if text not in code] == []
    starts = {cause.partition(":")[0] for it in repairs.REPAIRS for cause in it.causes.split("|")} - {repairs.NOTHING}
    assert [start for start in starts if not any(re.match(start, name) for name in ACTIONS)] == []


def test_a_warning_may_come_for_each_partition_but_not_in_a_flood():
    assert rules(repairs.judge_floods("node-1", [log_line("waiting", f"orders-{at}") for at in range(500)])) == []
    assert rules(repairs.judge_floods("node-1", 100 * [log_line("waiting")])) == ["log_flood"]


def has_key_a(content):
    return content.key == b"a"


@pytest.mark.parametrize(
    ("found", "kept", "expected"),
    [
        ([0, 2], [0, 1, 2, 3], []),
        ([0, 2, 4], [0, 1, 2, 3], []),
        ([2], [0, 1, 2, 3], ["search_misses"]),
        ([2], [1, 2, 3], []),
        ([0, 1, 2], [0, 1, 2, 3], ["search_exceeds"]),
        ([0, 2, 2], [0, 1, 2, 3], ["search_exceeds"]),
        ([0, 2, 3], [0, 1, 2, 3], ["search_exceeds"]),
    ],
)
def test_a_search_finds_the_committed_matches_that_stay(found, kept, expected):
    ledger = written("abaa")
    before = served(ledger, range(4), aborted={3})
    assert rules(searches.judge(searches.Search(("--key", "a"), has_key_a), found, before, served(ledger, kept))) == expected


@pytest.mark.parametrize(
    ("copied", "kept", "expected"),
    [
        ([0, 2], [0, 1, 2, 3], []),
        ([2], [1, 2, 3], []),
        ([2], [0, 1, 2, 3], ["topic_copy_lacks"]),
        ([0, 0, 2], [0, 1, 2, 3], ["topic_copy_exceeds"]),
        ([2, 0], [0, 1, 2, 3], ["topic_copy_exceeds"]),
        ([0, 1, 2], [0, 1, 2, 3], ["topic_copy_exceeds"]),
        ([0, 2, 3], [0, 1, 2, 3], ["topic_copy_exceeds"]),
    ],
)
def test_a_copy_has_each_committed_match_once_and_in_order(copied, kept, expected):
    ledger = written("abaa")
    before, after = served(ledger, range(4), aborted={3}), served(ledger, kept, aborted={3})
    assert rules(searches.judge_copy([ledger.writes[at].content for at in copied], has_key_a, before, after)) == expected


@pytest.mark.parametrize(
    ("segments", "unwanted", "days", "expected"),
    [
        (["t/0/segment"], [], 100, []),
        (["t/1/segment"], [], 8, []),
        (["t/1/segment"], [], 10, ["run_stays"]),
        (["t/0/segment"], ["t/0/runs/1"], 10, ["run_stays"]),
    ],
)
def test_a_run_goes_with_its_records_and_its_setting(segments, unwanted, days, expected):
    assert rules(space.judge_runs({"t/0/runs/1": 0}, segments, unwanted, days * DAY)) == expected
