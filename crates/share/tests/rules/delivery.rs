//! Acquisitions, locks and acknowledgements.

use std::ops::Range;

use strandline_share::AcknowledgeError::{self, Malformed, NotDelivered, NotHeld, RenewalDisabled};
use strandline_share::Verdict::{self, Accept, Reject, Release, Renew};
use strandline_share::{Acknowledgements, Demand, Extent, Lease, Mark, Progress, SharePartition};

use crate::support::{LIMITS, batches, demand, verdict};

struct Queue {
    machine: SharePartition,
    log: Vec<Extent>,
    now_ms: i64,
}

impl Queue {
    fn new(log: Vec<Extent>) -> Self {
        Self {
            machine: SharePartition::new(Lease::default(), Progress::at(0), LIMITS),
            log,
            now_ms: 0,
        }
    }

    fn fetch(&mut self, member: &str, mut demand: Demand) -> Vec<(Range<i64>, i16)> {
        let Some(got) = self.machine.acquire(&self.log, &mut demand) else {
            return vec![];
        };
        self.machine.deliver(&got, &member.into(), self.now_ms);
        got.ranges
            .into_iter()
            .map(|acquired| (acquired.offsets, acquired.delivery_count))
            .collect()
    }

    fn take(&mut self, member: &str, records: i64) -> Vec<(Range<i64>, i16)> {
        self.fetch(member, demand(records, false))
    }

    fn say(
        &mut self,
        member: &str,
        offsets: Range<i64>,
        what: Verdict,
    ) -> Result<(), AcknowledgeError> {
        self.machine
            .acknowledge(&member.into(), &verdict(&offsets, what), self.now_ms)
            .map(drop)
    }
}

#[test]
fn a_fetch_takes_only_its_demand_from_a_joined_batch() {
    let mut extents = batches(2, 15);
    extents[0].is_joined = true;
    let mut queue = Queue::new(extents);
    assert_eq!(queue.take("a", 4), [(0..4, 1)]);
    assert_eq!(queue.take("b", 9), [(4..13, 1)]);
    assert_eq!(queue.take("c", 4), [(13..30, 1)]);
}

#[test]
fn a_fetch_ends_with_a_batch_unless_its_limit_is_exact() {
    let mut queue = Queue::new(batches(9, 4));
    assert_eq!(queue.take("a", 5), [(0..8, 1)]);
    assert_eq!(queue.fetch("a", demand(5, true)), [(8..13, 1)]);
    assert_eq!(
        queue.fetch(
            "a",
            Demand {
                bytes: 1,
                ..demand(99, false)
            }
        ),
        [(13..16, 1)]
    );
    assert_eq!(
        queue.fetch(
            "a",
            Demand {
                bytes: 350,
                range_length: 5,
                ..demand(99, false)
            }
        ),
        [(16..24, 1), (24..28, 1)]
    );
}

#[test]
fn the_oldest_open_record_holds_the_window() {
    let mut queue = Queue::new(batches(9, 15));
    assert_eq!(queue.take("a", 999), [(0..45, 1)]);
    queue.say("a", 1..44, Accept).unwrap();
    assert_eq!(queue.take("b", 999), []);
    assert_eq!(
        ["a", "b"].map(|member| queue.machine.blocked_by(member)),
        [Some(0), None]
    );
    queue.say("a", 44..45, Release).unwrap();
    assert_eq!(queue.machine.blocked_by("a"), None);
    assert_eq!(queue.take("b", 999), [(44..45, 2)]);
    queue.say("a", 0..1, Reject).unwrap();
    assert_eq!(queue.take("b", 999), [(45..90, 1)]);
    assert_eq!(
        Queue::new(batches(1, 1 << 30)).take("a", 1),
        [(0..20_000, 1)]
    );
}

#[test]
fn a_foreign_acknowledgement_changes_nothing() {
    let mut queue = Queue::new(batches(9, 4));
    queue.take("a", 4);
    queue.take("b", 4);
    assert_eq!(queue.say("a", 0..5, Accept), Err(NotHeld(4)));
    assert_eq!(queue.say("b", 4..i64::MAX, Accept), Err(NotDelivered(8)));
    assert_eq!(queue.machine.save(0).progress, Progress::at(0));
    queue.say("a", 0..4, Accept).unwrap();
    assert_eq!(queue.say("b", 0..4, Release), Ok(()));
    assert_eq!(queue.machine.save(0).progress, Progress::at(4));
}

#[test]
fn malformed_acknowledgements_are_rejected() {
    let many = [1, 2].repeat(10_001);
    let cases: [(i64, i64, &[i8]); 8] = [
        (3, 2, &[1]),
        (0, 2, &[1]),
        (1, 3, &[1, 1]),
        (1, 1, &[]),
        (1, 1, &[5]),
        (1, 1, &[4]),
        (1, i64::MAX, &[1]),
        (1, 20_002, &many),
    ];
    for second in cases {
        assert!(matches!(
            Acknowledgements::parse([(0, 0, &[1][..]), second], false),
            Err(Malformed(_))
        ));
    }
}

#[test]
fn a_lock_expires_unless_it_is_renewed() {
    let mut queue = Queue::new(batches(1, 4));
    queue.take("a", 4);
    queue.now_ms = 99;
    queue.say("a", 0..2, Renew).unwrap();
    queue.now_ms = 100;
    assert_eq!(queue.say("a", 2..4, Accept), Err(NotHeld(2)));
    assert_eq!(queue.take("b", 4), [(2..4, 2)]);
    assert_eq!(queue.machine.next_deadline_ms(), Some(199));
    queue.machine.limits.may_renew = false;
    assert_eq!(queue.say("a", 0..2, Renew), Err(RenewalDisabled));
}

#[test]
fn a_cancelled_acquisition_is_no_delivery() {
    let mut queue = Queue::new(batches(1, 4));
    let reserved = queue
        .machine
        .acquire(&queue.log, &mut demand(4, false))
        .unwrap();
    assert_eq!(queue.take("a", 4), []);
    queue.machine.cancel(&reserved);
    assert_eq!(queue.take("a", 4), [(0..4, 1)]);
}

#[test]
fn only_the_record_that_crashes_its_consumer_is_given_up() {
    let mut queue = Queue::new(batches(4, 4));
    let mut sizes = vec![];
    while let [(offsets, _)] = &queue.take("a", 99)[..] {
        if offsets.contains(&5) {
            sizes.push(offsets.end - offsets.start);
            queue.machine.release_member("a");
        } else {
            queue.say("a", offsets.clone(), Accept).unwrap();
        }
    }
    assert_eq!(sizes, [16, 16, 16, 8, 1]);
    assert_eq!(
        (queue.machine.tally.accepted, queue.machine.tally.exhausted),
        (15, 1)
    );
}

#[test]
fn offsets_without_records_complete_by_themselves() {
    let mut queue = Queue::new(batches(5, 4));
    [0, 2, 4]
        .into_iter()
        .for_each(|index| queue.log[index].bytes = None);
    assert_eq!(queue.take("a", 99), [(4..8, 1), (12..16, 1)]);
    queue.machine.skip_to(14);
    queue.say("a", 12..16, Accept).unwrap();
    assert_eq!(
        (queue.machine.start_offset(), queue.machine.tally.deleted),
        (20, 6)
    );
}

// H-13
#[test]
fn hidden_records_are_delivered_once_they_return() {
    let mut queue = Queue::new(batches(5, 4));
    queue.take("a", 4);
    queue.say("a", 2..4, Accept).unwrap();
    queue.machine.follow_start(0..12);
    assert_eq!(queue.take("a", 4), [(12..16, 1)]);
    queue.say("a", 12..16, Accept).unwrap();
    queue.machine = SharePartition::new(Lease::default(), queue.machine.save(0).progress, LIMITS);
    // The earlier retention has removed one record by now.
    queue.machine.follow_start(1..1);
    let mut delivered = Vec::new();
    while let Some((offsets, _)) = queue.take("a", 1).pop() {
        delivered.extend(offsets.clone());
        queue.say("a", offsets, Accept).unwrap();
    }
    assert!(delivered.into_iter().eq((1..2).chain(4..12).chain(16..20)));
}

// H-13
#[test]
fn records_that_are_accepted_while_they_are_hidden_do_not_return() {
    let mut queue = Queue::new(batches(3, 4));
    queue.take("a", 12);
    queue.say("a", 3..4, Accept).unwrap();
    queue.machine.follow_start(0..10);
    queue.say("a", 2..5, Accept).unwrap();
    queue.say("a", 5..6, Release).unwrap();
    queue.say("a", 6..7, Accept).unwrap();
    queue.say("a", 9..12, Accept).unwrap();
    queue.machine = SharePartition::new(Lease::default(), queue.machine.save(0).progress, LIMITS);
    queue.machine.follow_start(0..0);
    assert_eq!(queue.take("a", 99), [(0..2, 1), (5..6, 1), (7..9, 1)]);
}

#[test]
fn a_record_waits_for_its_dead_letter_through_a_failover() {
    let mut queue = Queue::new(batches(1, 4));
    queue.machine.limits.has_dead_letters = true;
    queue.take("a", 4);
    queue.say("a", 0..2, Reject).unwrap();
    queue.machine = SharePartition::new(Lease::default(), queue.machine.save(0).progress, LIMITS);
    assert_eq!(queue.take("a", 4), [(2..4, 1)]);
    assert!(
        queue
            .machine
            .dead_letters()
            .map(|letters| (letters.offsets, letters.was_rejected))
            .eq([(0..2, true)])
    );
    queue.machine.on_dead_letters_written(0..4);
    assert_eq!(queue.machine.start_offset(), 2);
}

#[test]
fn reused_offsets_lose_their_marks() {
    let mut progress = Progress {
        skipped: Vec::new(),
        start_offset: 5,
        marks: vec![(6..9, Mark::Acknowledged), (9..12, Mark::Archived)],
    };
    progress.truncate(8);
    assert_eq!(progress.marks, [(6..8, Mark::Acknowledged)]);
    progress.truncate(3);
    assert_eq!(progress, Progress::at(3));
}
