//! Tests of the plan, and of the invariants of cuts and restores.

use std::collections::BTreeMap;

use super::*;
use crate::cut::{ObjectId, StoredObject};
use crate::invariants::{
    check_discard, check_received, check_repacked, check_restored, check_update,
};
use crate::layout::LogEnd;

const OBJECT: ObjectId = ObjectId { cut: 8, random: 0 };

fn piece(offsets: Range<Offset>) -> Piece {
    Piece {
        object: OBJECT,
        position: offsets.start as u64,
        bytes: (offsets.end - offsets.start) as u64,
        base_offset: offsets.start,
        next_offset: offsets.end,
    }
}

/// The last cut has the offsets 10 to 30 of epoch 3, in two pieces.
fn saved(content: Content) -> CutLog {
    CutLog {
        content,
        log_start_offset: 10,
        end_offset: 30,
        last_epoch: 3,
        pieces: vec![piece(10..20), piece(20..30)],
        ..CutLog::default()
    }
}

fn facts() -> Facts {
    Facts {
        log_start: 10,
        local_start: 10,
        resumed_epoch: Some(3),
        delete_retention_ms: 1000,
        cut_timeout_ms: 100,
        ..Facts::default()
    }
}

/// Saves the offsets 10 to 50, ten per read. `change` runs before each read, which fails at `bad`.
fn run(
    resume: &Resume,
    mut facts: Facts,
    bad: Offset,
    change: fn(&mut Facts),
) -> Result<Update, Refusal> {
    let mut plan = CutPlan::new(resume.content, 10..50, 0, resume, &facts)?;
    loop {
        match plan.next(&facts)? {
            Step::Done(update) => return Ok(update),
            Step::Probe(range) if range.start == bad => return Err(Refusal::Skipped("probed")),
            Step::Probe(_) => {}
            Step::Read(range) => {
                change(&mut facts);
                let from = range.start.max(facts.local_start);
                if from != bad && plan.read(&(from..from + 10), 4, &facts).is_ok() {
                    plan.push(piece(from..from + 10));
                } else if !plan.give_up(&facts) {
                    return Err(Refusal::Skipped("unreadable"));
                }
            }
        }
    }
}

/// Returns whether the update continues the pieces, its new offsets, and whether it is stale.
fn summary(update: &Update) -> (bool, Range<Offset>, bool) {
    (
        update.is_continued,
        update.log.resume(0).offsets,
        update.log.stale_since_ms.is_some(),
    )
}

#[test]
fn pieces_continue_only_while_they_are_the_beginning_of_the_log() {
    type Change = fn(&mut Facts);
    let cases: [(Content, Change, bool); 7] = [
        (Content::Untiered, |_| (), true),
        (
            Content::Untiered,
            |facts| facts.resumed_epoch = Some(4),
            false,
        ),
        (
            Content::Untiered,
            |facts| {
                facts.active_base = 40;
                facts.waited_ms = 1000;
            },
            true,
        ),
        (
            Content::Compacted,
            |facts| {
                facts.active_base = 40;
                facts.waited_ms = 1000;
            },
            false,
        ),
        (
            Content::Compacted,
            |facts| {
                facts.active_base = 40;
                facts.waited_ms = 999;
            },
            true,
        ),
        (
            Content::Compacted,
            |facts| {
                facts.active_base = 30;
                facts.waited_ms = 1000;
            },
            true,
        ),
        (Content::Compacted, |facts| facts.has_erasure = true, false),
    ];
    for (content, change, is_continued) in cases {
        let mut facts = facts();
        change(&mut facts);
        let update = run(&saved(content).resume(0), facts, -1, |_| ()).unwrap();
        let from = if is_continued { 30 } else { 10 };
        assert_eq!(
            summary(&update),
            (is_continued, from..50, false),
            "{facts:?}"
        );
        // H-4
        assert_eq!(update.goes_back, facts.resumed_epoch == Some(4));
    }
}

// H-1
#[test]
fn pieces_of_a_topic_that_cuts_leave_out_stay_until_it_ends_its_tiering() {
    for has_ended_tiering in [false, true] {
        let facts = Facts {
            has_ended_tiering,
            ..facts()
        };
        let update = run(&saved(Content::Nothing).resume(0), facts, -1, |_| ()).unwrap();
        assert_eq!(summary(&update), (!has_ended_tiering, 0..0, false));
    }
}

#[test]
fn a_failed_read_keeps_the_progress_unless_that_replaces_more() {
    let resume = saved(Content::Compacted).resume(0);
    assert_eq!(
        summary(&run(&resume, facts(), 40, |_| ()).unwrap()),
        (true, 30..40, true)
    );
    let mut facts = Facts {
        has_erasure: true,
        ..facts()
    };
    assert_eq!(
        run(&resume, facts, 40, |_| ()),
        Err(Refusal::Skipped("unreadable"))
    );
    facts.damaged_at = Some(40);
    assert_eq!(
        run(&resume, facts, 40, |_| ()),
        Err(Refusal::Skipped("probed"))
    );
    assert_eq!(
        summary(&run(&resume, facts, -1, |_| ()).unwrap()),
        (false, 10..50, false)
    );
}

#[test]
fn a_join_replaces_pieces_only_with_all_their_records() {
    let mut resume = saved(Content::Untiered).resume(0);
    resume.join = Some(Join {
        from: 20,
        generation: 1,
    });
    let joined = run(&resume, facts(), -1, |_| ()).unwrap();
    assert_eq!(
        (joined.joined_from, summary(&joined)),
        (Some(20), (true, 20..50, false))
    );
    let drop_records = |facts: &mut Facts| facts.local_start = 30;
    for update in [
        run(&resume, facts(), 20, |_| ()),
        run(&resume, facts(), -1, drop_records),
    ] {
        let update = update.unwrap();
        assert_eq!(
            (update.joined_from, summary(&update)),
            (None, (true, 30..50, false))
        );
    }
}

#[test]
fn records_may_leave_the_disk_during_the_cut() {
    let resume = saved(Content::Untiered).resume(0);
    let tiered = run(&resume, facts(), -1, |facts| {
        facts.tiered_end = 40;
        facts.local_start = 40;
    })
    .unwrap();
    assert_eq!(
        (tiered.log.tiered_end, summary(&tiered)),
        (40, (true, 40..50, false))
    );
    let deleted = run(&resume, facts(), -1, |facts| {
        facts.log_start = 40;
        facts.local_start = 40;
    })
    .unwrap();
    assert_eq!(summary(&deleted), (true, 0..0, true));
}

#[test]
fn a_deposed_leader_a_short_store_and_a_late_backlog_skip_the_partition() {
    let resume = saved(Content::Untiered).resume(0);
    let backlog = Facts {
        backlog_bytes: u64::MAX,
        ..facts()
    };
    assert!(run(&resume, backlog, -1, |_| ()).is_ok());
    for skipped in [
        run(&resume, facts(), -1, |facts| facts.is_deposed = true),
        run(
            &resume,
            Facts {
                is_store_short: true,
                ..facts()
            },
            -1,
            |_| (),
        ),
        run(
            &resume,
            Facts {
                waited_ms: 101,
                ..backlog
            },
            -1,
            |_| (),
        ),
    ] {
        assert!(matches!(skipped, Err(Refusal::Skipped(_))), "{skipped:?}");
    }
}

#[test]
fn a_wrong_update_breaks_an_invariant() {
    let old = saved(Content::Untiered);
    let right = run(&old.resume(0), facts(), -1, |_| ()).unwrap();
    let object = StoredObject {
        id: OBJECT,
        bytes: 60,
        ..StoredObject::default()
    };
    let check = |change: fn(&mut Update)| {
        let mut update = right.clone();
        change(&mut update);
        let on_cut_coordinator =
            check_received(&old, &update, &BTreeMap::from([(OBJECT, object)]), 8);
        (
            check_update(&old.resume(0), &update, 10).err(),
            on_cut_coordinator.err(),
        )
    };
    let misplaced = |offsets: Range<Offset>| {
        (
            Some(Violation::Misplaced(offsets.clone())),
            Some(Violation::Misplaced(offsets)),
        )
    };
    assert_eq!(check(|_| ()), (None, None));
    assert_eq!(
        check(|update| update.log.pieces[0] = piece(29..50)),
        misplaced(29..50)
    );
    assert_eq!(
        check(|update| update.log.pieces[0] = piece(30..51)),
        misplaced(30..51)
    );
    assert_eq!(
        check(|update| update.log.pieces[0] = piece(31..50)).0,
        Some(Violation::Incomplete(30..31))
    );
    assert_eq!(
        check(|update| update.log.pieces[0] = piece(30..49)).0,
        Some(Violation::Incomplete(49..50))
    );
    assert_eq!(
        check(|update| update.is_continued = false).0,
        Some(Violation::Incomplete(10..30))
    );
    assert_eq!(
        check(|update| update.joined_from = Some(20)).0,
        Some(Violation::Incomplete(20..30))
    );
    let shorten = |update: &mut Update| {
        update.is_continued = false;
        update.log.stale_since_ms = Some(0);
    };
    assert_eq!(check(shorten).0, Some(Violation::Shortened(10..30)));
    assert_eq!(
        check(|update| update.log.pieces[0].object.cut = 7).1,
        Some(Violation::Foreign(30..50))
    );
    assert_eq!(
        check(|update| update.log.pieces[0].position = 41).1,
        Some(Violation::Foreign(30..50))
    );
}

// H-3
#[test]
fn a_restore_neither_deletes_nor_lacks_records_that_only_one_side_has() {
    assert_eq!(
        [check_discard(5..20, 20), check_discard(25..25, 20)],
        [Ok(()), Ok(())]
    );
    assert_eq!(check_discard(5..21, 20), Err(Violation::Discarded(20..21)));
    let cut = saved(Content::Untiered);
    let check = |epoch, offset| {
        let epoch = Some(epoch);
        let is_empty = false;
        check_restored(
            LogEnd {
                offset,
                epoch,
                is_empty,
            },
            Some(&cut),
            15,
        )
    };
    assert_eq!([check(3, 30), check(4, 15)], [Ok(()), Ok(())]);
    assert_eq!(check(3, 29), Err(Violation::Unrestored(29..30)));
    assert_eq!(check(4, 14), Err(Violation::Unrestored(14..15)));
}

#[test]
fn repacking_may_join_pieces_but_lose_none() {
    let before = [piece(10..20), piece(20..30), piece(30..40)];
    assert_eq!(check_repacked(&before, &[piece(10..40)]), Ok(()));
    for after in [&before[..2], &[before[0], before[2]]] {
        assert_eq!(
            check_repacked(&before, after),
            Err(Violation::Repacked(10..40))
        );
    }
}
