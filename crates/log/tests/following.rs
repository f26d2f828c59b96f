//! Tests that a follower matches its leader while two replicas take turns as leader (L-23, R-9,
//! F-30, F-31, P-53).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use proptest::collection::vec;
use proptest::prelude::*;
use strandline_log::{AppendError, Log, LogConfig, LogError};
use strandline_records::{Batch, EndTransactionMarker};
use strandline_types::Offset;

use crate::support::{Fixture, Spec, bytes_of, small};

const PRODUCERS: usize = 3;

#[derive(Debug, Clone)]
enum Step {
    Append {
        count: usize,
        value_size: usize,
    },
    InTransaction {
        producer: usize,
    },
    End {
        producer: usize,
        committed: bool,
    },
    /// The follower fetches up to `max_bytes`.
    Fetch {
        max_bytes: usize,
    },
    /// The follower becomes the leader, and the leader a follower.
    SwitchLeader,
    Roll {
        leader: bool,
    },
    Restart {
        leader: bool,
        clean: bool,
    },
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        10 => (1..4_usize, 0..200_usize)
            .prop_map(|(count, value_size)| Step::Append { count, value_size }),
        6 => (0..PRODUCERS).prop_map(|producer| Step::InTransaction { producer }),
        4 => (0..PRODUCERS, any::<bool>())
            .prop_map(|(producer, committed)| Step::End { producer, committed }),
        12 => (0..3000_usize).prop_map(|max_bytes| Step::Fetch { max_bytes }),
        3 => Just(Step::SwitchLeader),
        1 => any::<bool>().prop_map(|leader| Step::Roll { leader }),
        2 => any::<(bool, bool)>().prop_map(|(leader, clean)| Step::Restart { leader, clean }),
    ]
}

/// Two replicas. The first is the leader.
struct Replicas {
    all: [Fixture; 2],
    epoch: i32,
}

/// Reads batches starting at `from`, as a follower receives them.
fn fetch(log: &Log, from: Offset, max_bytes: usize) -> Vec<Batch> {
    let read = log
        .reader()
        .read(from, max_bytes, Offset::MAX, true)
        .unwrap();
    let batches = read.batches().unwrap().into_iter();
    let copies = batches.map(|batch| Batch::from_bytes(batch.to_bytes()).unwrap());
    copies.collect()
}

impl Replicas {
    fn leader(&self) -> &Arc<Log> {
        self.all[0].log()
    }

    fn follower(&self) -> &Arc<Log> {
        self.all[1].log()
    }

    fn append(&self, batch: Batch) -> Result<(), AppendError> {
        self.leader()
            .appender()
            .append_as_leader(batch, self.epoch, 0)?;
        self.all[0].written();
        Ok(())
    }

    /// Returns the next sequence number of a producer, and whether it has an open transaction.
    fn producer(&self, id: i64) -> (i32, bool) {
        let producers = self.leader().producers().entries();
        producers.get(&id).map_or((0, false), |p| {
            let next = p.batches().last().map_or(0, |_| p.last_sequence() + 1);
            (next, p.current_txn_first_offset >= 0)
        })
    }

    fn take(&mut self, step: &Step) {
        match step {
            Step::Append { count, value_size } => {
                let spec = Spec {
                    value_size: *value_size,
                    ..Spec::count(*count)
                };
                self.append(spec.build()).unwrap();
            }
            Step::InTransaction { producer } => {
                let id = *producer as i64;
                let spec = Spec {
                    producer: Some((id, 0, self.producer(id).0)),
                    transactional: true,
                    ..Spec::default()
                };
                self.append(spec.build()).unwrap();
            }
            Step::End {
                producer,
                committed,
            } => {
                let id = *producer as i64;
                if self.producer(id).1 {
                    let marker = EndTransactionMarker {
                        committed: *committed,
                        coordinator_epoch: 0,
                    };
                    self.append(marker.to_batch(id, 0, 1000).unwrap()).unwrap();
                }
            }
            Step::Fetch { max_bytes } => self.fetch(*max_bytes),
            Step::SwitchLeader => self.switch_leader(),
            Step::Roll { leader } => {
                let which = usize::from(!leader);
                self.all[which].log().appender().roll(0).unwrap();
            }
            Step::Restart { leader, clean } => {
                let replica = &mut self.all[usize::from(!leader)];
                if *clean {
                    replica.written();
                    replica.reopen_cleanly();
                } else {
                    replica.reopen_after_crash();
                }
                replica.log().set_high_watermark(Offset::MAX);
            }
        }
    }

    fn fetch(&self, max_bytes: usize) {
        let from = self.follower().log_end_offset();
        if from == self.leader().log_end_offset() {
            return;
        }
        for batch in fetch(self.leader(), from, max_bytes) {
            self.follower()
                .appender()
                .append_as_follower(batch, 0)
                .unwrap();
        }
        self.all[1].written();
    }

    fn switch_leader(&mut self) {
        self.leader().epochs().end_leadership(self.epoch);
        let stale = Spec::default().build();
        let refused = self
            .leader()
            .appender()
            .append_as_leader(stale, self.epoch, 0);
        assert!(matches!(refused, Err(AppendError::LeadershipOver { .. })));
        self.all.swap(0, 1);
        self.epoch += 1;
        self.leader().epochs().begin_leadership(self.epoch).unwrap();
        // F-23: the follower truncates to where its last epoch ends on the leader, and repeats this
        // until the logs agree.
        while let Some(epoch) = self.follower().epochs().latest() {
            let end = self.leader().epochs().end_offset_for(epoch);
            let from = if end.epoch == epoch {
                end.end_offset
            } else {
                let local = self.follower().epochs().end_offset_for(end.epoch);
                local.end_offset.min(end.end_offset).max(0)
            };
            let before = self.follower().log_end_offset();
            let after = self
                .follower()
                .truncator()
                .truncate_to(from.min(before))
                .unwrap();
            assert!(after <= from.max(0) && after <= before);
            if end.epoch == epoch || after == before || after == 0 {
                break;
            }
        }
    }

    fn check(&self) {
        let leader = self.leader();
        let follower = self.follower();
        let end = follower.log_end_offset();
        assert!(end <= leader.log_end_offset());
        let mut at = 0;
        while at < end {
            let theirs = leader.reader().read(at, 1, end, true).unwrap();
            let ours = follower.reader().read(at, 1, end, true).unwrap();
            assert_eq!(bytes_of(&ours), bytes_of(&theirs), "offset {at}");
            assert!(ours.end_offset > at);
            at = ours.end_offset;
        }
        let aborted = |log: &Log| log.aborts().aborted_transactions(0, end).unwrap();
        let below = |log: &Log| {
            let mut aborted = aborted(log);
            aborted.retain(|a| a.last_offset < end);
            aborted
        };
        assert_eq!(below(follower), below(leader));
        if end == leader.log_end_offset() {
            assert_eq!(follower.last_stable_offset(), leader.last_stable_offset());
            for (id, theirs) in leader.producers().entries() {
                let ours = &follower.producers().entries()[&id];
                assert_eq!(ours.last_sequence(), theirs.last_sequence());
                assert_eq!(
                    ours.current_txn_first_offset,
                    theirs.current_txn_first_offset
                );
            }
        }
        for offset in 0..end {
            assert_eq!(
                follower.epochs().epoch_for_offset(offset),
                leader.epochs().epoch_for_offset(offset)
            );
        }
    }
}

fn run(steps: &[Step], tail: usize) {
    let config = LogConfig {
        segment_bytes: 900,
        ..small()
    };
    let all = [(), ()].map(|()| Fixture::new(config.clone(), tail));
    let mut replicas = Replicas { all, epoch: 0 };
    replicas.leader().epochs().begin_leadership(0).unwrap();
    for step in steps {
        replicas.take(step);
        replicas.check();
    }
    replicas.fetch(usize::MAX);
    while replicas.follower().log_end_offset() < replicas.leader().log_end_offset() {
        replicas.fetch(usize::MAX);
    }
    replicas.check();
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 60, ..ProptestConfig::default() })]

    #[test]
    fn follower_matches_the_leader(
        steps in vec(step(), 1..80),
        tail in prop_oneof![Just(0_usize), Just(1 << 20)],
    ) {
        run(&steps, tail);
    }
}

#[test]
fn follower_rejects_overlapping_and_corrupt_batches() {
    let fixture = Fixture::new(small(), 0);
    let log = fixture.log();
    let mut batch = Spec::count(3).build();
    batch.set_offset_and_epoch(0, 7);
    log.appender().append_as_follower(batch.clone(), 0).unwrap();
    assert_eq!(log.epochs().latest(), Some(7));
    let again = log.appender().append_as_follower(batch.clone(), 0);
    assert!(matches!(again, Err(AppendError::InvalidBatch(_))));
    let mut bytes = batch.to_bytes().to_vec();
    *bytes.last_mut().unwrap() ^= 1;
    let damaged = Batch::from_bytes(bytes.into()).unwrap();
    let refused = log.appender().append_as_follower(damaged, 0);
    assert!(matches!(refused, Err(AppendError::Batch(_))));
    fixture.written();
    assert_eq!(log.truncator().truncate_to(10).unwrap(), 3);
    assert!(matches!(
        log.truncator().truncate_to(-1),
        Err(LogError::OffsetOutOfRange { .. })
    ));
    // The whole batch that holds the offset is removed.
    assert_eq!(log.truncator().truncate_to(1).unwrap(), 0);
    log.appender().append_as_follower(batch, 0).unwrap();
    assert_eq!(log.log_end_offset(), 3);
}

// L-20, L-42
#[test]
fn follower_does_not_treat_compaction_gaps_as_data_loss() {
    let config = LogConfig {
        compact: true,
        ..small()
    };
    let mut fixture = Fixture::new(config, 0);
    fixture.dir().checkpoint().unwrap();
    for place in 0..30 {
        let mut batch = Spec::count(3).build();
        batch.set_offset_and_epoch(place * 10, 7);
        fixture
            .log()
            .appender()
            .append_as_follower(batch, 0)
            .unwrap();
    }
    assert!(fixture.log().segments().active_base_offset() > 0);
    fixture.reopen_after_crash();
    assert_eq!(fixture.log().log_end_offset(), 293);
    assert_eq!(fetch(fixture.log(), 0, usize::MAX).len(), 30);
}

#[test]
fn a_marker_that_was_emptied_begins_no_transaction() {
    let fixture = Fixture::new(small(), 0);
    let marker = EndTransactionMarker {
        committed: true,
        coordinator_epoch: 0,
    };
    let mut batch = marker.to_batch(1, 5, 1000).unwrap().emptied();
    batch.set_offset_and_epoch(0, 7);
    fixture
        .log()
        .appender()
        .append_as_follower(batch, 0)
        .unwrap();
    fixture.written();
    assert_eq!(fixture.log().offsets().last_stable, 1);
}

#[test]
fn a_damaged_log_is_not_truncated() {
    let fixture = Fixture::new(small(), 0);
    for _ in 0..3 {
        fixture.put(Spec::count(3).build());
    }
    // Corrupt the length of the first batch.
    let file = std::fs::File::options()
        .write(true)
        .open(fixture.file(0, "log"))
        .unwrap();
    std::os::unix::fs::FileExt::write_all_at(&file, &[0xff; 4], 8).unwrap();
    let refused = fixture.log().truncator().truncate_to(7);
    assert!(matches!(refused, Err(LogError::Corrupt { .. })));
    assert!(!fixture.log().is_offline());
    assert_eq!(fixture.log().log_end_offset(), 9);
}

/// A thread that repeats `work` until this is dropped.
struct Repeated(Arc<AtomicBool>, Option<JoinHandle<()>>);

impl Repeated {
    fn begin(log: &Arc<Log>, work: impl Fn(&Log) + Send + 'static) -> Self {
        let is_over = Arc::new(AtomicBool::new(false));
        let log = Arc::clone(log);
        let end = Arc::clone(&is_over);
        let repeat = move || {
            while !end.load(Ordering::Relaxed) {
                work(&log);
            }
        };
        Self(is_over, Some(std::thread::spawn(repeat)))
    }
}

impl Drop for Repeated {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
        if let Some(thread) = self.1.take() {
            thread.join().unwrap();
        }
    }
}

#[test]
fn truncation_is_safe_with_concurrent_flushes_and_reads() {
    let mut fixture = Fixture::new(small(), 0);
    let log = Arc::clone(fixture.log());
    // Flushes and reads may fail during a truncation.
    let flushes = Repeated::begin(&log, |log| drop(log.flusher().flush()));
    let read = |log: &Log| {
        for offset in 0..30 {
            let _ = log.reader().read_from_files(offset, 100, i64::MAX, true);
        }
    };
    let readers = [(); 2].map(|()| Repeated::begin(&log, read));
    for round in 0..150 {
        for _ in 0..30 {
            log.appender()
                .append_as_leader(Spec::count(1).build(), 0, 0)
                .unwrap();
        }
        fixture.written();
        log.truncator()
            .truncate_to(if round % 2 == 0 { 0 } else { 5 })
            .unwrap();
        assert!(log.recovery_point() <= log.log_end_offset(), "{round}");
    }
    for _ in 0..30 {
        log.appender()
            .append_as_leader(Spec::count(1).build(), 0, 0)
            .unwrap();
    }
    fixture.written();
    let end = log.log_end_offset();
    drop((flushes, readers, log));
    fixture.crash();
    fixture.load();
    assert_eq!(fixture.log().log_end_offset(), end);
}
