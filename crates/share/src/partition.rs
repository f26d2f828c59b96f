//! The records of one partition that are in flight for one share group. Rules: SG-21, SG-22.
//!
//! **Consistency**: a change applies at once, and returns a [`Ticket`]. The caller may tell a client
//! of the change only when a [`Save`] with that ticket or a later one has succeeded. This includes
//! acquisitions, although locks are not stored: a replaced leader cannot save, so it cannot deliver
//! a record that its successor has seen accepted.

pub(crate) mod acknowledgement;
pub(crate) mod demand;
pub(crate) mod record;

use std::ops::Range;
use std::sync::Arc;

use strandline_types::{LeaderEpoch, Offset};

use self::acknowledgement::{AcknowledgeError, Acknowledgements, MAX_WINDOW, Verdict};
use self::demand::{Acquired, Choice, Demand, Extent};
use self::record::{InFlight, Limits, Lock};
use crate::progress::{Mark, Progress};
use crate::skipped;
use crate::spans::Spans;
use crate::state::messages::{Lease, Save};

/// The number of a change. Later changes have higher numbers.
pub type Ticket = u64;

/// Records that are reserved for a fetch. The caller must deliver or cancel them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Acquisition {
    /// The change that must be saved before the delivery.
    pub ticket: Ticket,
    /// The records, in ascending order.
    pub ranges: Vec<Acquired>,
    /// The indexes of the extents that contain them.
    pub extents: Vec<usize>,
}

/// Records that wait for their dead letters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadLetters {
    /// The offsets.
    pub offsets: Range<Offset>,
    /// How often they were delivered.
    pub delivery_count: i16,
    /// Whether a member rejected them. Otherwise they have reached the delivery limit.
    pub was_rejected: bool,
}

/// Numbers of offsets, for metrics.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    /// Sent to a member.
    pub delivered: i64,
    /// Accepted by a member.
    pub accepted: i64,
    /// Released by a member, or by the end of its session.
    pub released: i64,
    /// Rejected by a member.
    pub rejected: i64,
    /// Held until the lock expired.
    pub timed_out: i64,
    /// Given up at the delivery limit.
    pub exhausted: i64,
    /// Removed from the log before they were complete.
    pub deleted: i64,
}

/// One group's view of one partition, on the partition's leader.
#[derive(Debug)]
pub struct SharePartition {
    /// The group's current settings.
    pub limits: Limits,
    /// The events since the caller last took them.
    pub tally: Tally,
    records: Spans<InFlight>,
    /// See [`Progress::skipped`].
    skipped: Vec<Range<Offset>>,
    lease: Lease,
    ticket: Ticket,
}

impl SharePartition {
    /// Continues from stored progress. This is the first change.
    pub fn new(lease: Lease, progress: Progress, limits: Limits) -> Self {
        let mut records = Spans::<InFlight>::new(progress.start_offset);
        for (range, mark) in progress.marks {
            records.update(range, |record, length| {
                record.mark = mark;
                record.cohort = length;
            });
        }
        let mut this = Self {
            limits,
            tally: Tally::default(),
            records,
            skipped: progress.skipped,
            lease,
            ticket: 0,
        };
        this.touch();
        this
    }

    /// Returns the first offset that is not complete.
    pub fn start_offset(&self) -> Offset {
        self.records.start()
    }

    /// Returns the first offset that a fetch could acquire, or `None` if the window is full.
    pub fn next_offset(&self) -> Option<Offset> {
        let available = self
            .records
            .iter()
            .find(|(_, record)| record.is_available());
        let next = available.map_or(self.records.end(), |(range, _)| range.start);
        (next < self.window_end()).then_some(next)
    }

    /// If the window is full and the member holds a part of it, returns when its newest lock began.
    pub fn blocked_by(&self, member: &str) -> Option<i64> {
        let own = self
            .records
            .iter()
            .filter(|(_, record)| record.is_held_by(member));
        let until_ms = own.filter_map(|(_, record)| record.deadline_ms()).max()?;
        self.next_offset()
            .is_none()
            .then_some(until_ms - self.limits.lock_ms)
    }

    /// Returns the ticket of the latest change.
    pub fn ticket(&self) -> Ticket {
        self.ticket
    }

    /// Counts a change. Saving it proves that the lease is still valid.
    pub fn touch(&mut self) -> Ticket {
        let open = self
            .records
            .iter()
            .find(|(_, record)| !record.mark.is_complete());
        self.records
            .advance(open.map_or(self.records.end(), |(range, _)| range.start));
        self.ticket += 1;
        self.ticket
    }

    /// Returns the request that stores all changes. `log_epoch` is the partition's leader epoch.
    pub fn save(&self, log_epoch: LeaderEpoch) -> Save {
        let mut progress = Progress::at(self.records.start());
        progress.skipped.clone_from(&self.skipped);
        self.records
            .iter()
            .for_each(|(range, record)| progress.push(range, record.mark));
        Save {
            lease: self.lease,
            ticket: self.ticket,
            log_epoch,
            progress,
        }
    }

    /// Reserves available records of consecutive extents, and completes the offsets between them.
    pub fn acquire(&mut self, extents: &[Extent], demand: &mut Demand) -> Option<Acquisition> {
        let next = self.next_offset()?;
        let first = extents.partition_point(|extent| extent.offsets.end <= next);
        let mut choice = Choice::new(demand);
        let mut used = Vec::new();
        let new = InFlight::default();
        let window_end = self.window_end();
        let mut has_changed = false;
        for (
            index,
            Extent {
                offsets,
                bytes,
                is_joined,
            },
        ) in extents.iter().enumerate().skip(first)
        {
            if choice.demand.is_met() || offsets.start >= window_end {
                break;
            }
            let Some(bytes) = bytes else {
                has_changed |= self.archive(offsets.clone(), InFlight::is_available);
                continue;
            };
            let end = offsets.end.min(match choice.demand.is_exact || *is_joined {
                true => window_end,
                false => self.records.start().saturating_add(MAX_WINDOW),
            });
            let unseen = offsets.start.max(self.records.end())..end;
            let all = self
                .records
                .within(offsets.start..end)
                .chain([(unseen, &new)]);
            let available =
                all.filter(|(range, record)| record.is_available() && !range.is_empty());
            if choice.offer(available, *bytes, *is_joined, &self.limits) {
                used.push(index);
            }
        }
        let ranges = choice.finish();
        let ticket = self.ticket + 1;
        for Acquired {
            offsets,
            delivery_count,
        } in &ranges
        {
            self.records.update(offsets.clone(), |record, _| {
                record.lock = Lock::Reserved(ticket);
                if *delivery_count == 1 {
                    record.cohort = offsets.end - offsets.start;
                }
            });
        }
        if has_changed || !used.is_empty() {
            self.touch();
        }
        (!used.is_empty()).then_some(Acquisition {
            ticket,
            ranges,
            extents: used,
        })
    }

    /// Starts the member's locks on the records of a saved acquisition.
    pub fn deliver(&mut self, acquisition: &Acquisition, member: &Arc<str>, now_ms: i64) {
        self.tally.delivered += self.end_reservation(acquisition, &self.lock(member, now_ms));
    }

    /// Makes the records available again. This does not count as a delivery.
    pub fn cancel(&mut self, acquisition: &Acquisition) {
        self.end_reservation(acquisition, &Lock::Free);
    }

    /// Applies all of a member's acknowledgements, or none. Offsets before the start offset are
    /// complete, so they are ignored. If an undo window hides them, an acceptance keeps them from returning.
    pub fn acknowledge(
        &mut self,
        member: &Arc<str>,
        Acknowledgements(all): &Acknowledgements,
        now_ms: i64,
    ) -> Result<Ticket, AcknowledgeError> {
        self.expire(now_ms);
        for (range, verdict) in all {
            self.check(member, range, *verdict)?;
        }
        let renewed = self.lock(member, now_ms);
        let limits = &self.limits;
        let tally = &mut self.tally;
        for (range, verdict) in all {
            if *verdict == Verdict::Accept {
                skipped::complete(&mut self.skipped, range);
            }
            self.records
                .update(range.clone(), |record, length| match verdict {
                    Verdict::Gap => *record = InFlight::marked(Mark::Archived),
                    Verdict::Renew => record.lock = renewed.clone(),
                    Verdict::Accept => {
                        *record = InFlight::marked(Mark::Acknowledged);
                        tally.accepted += length;
                    }
                    Verdict::Release => {
                        tally.exhausted += length * i64::from(record.release(limits));
                        tally.released += length;
                    }
                    Verdict::Reject => {
                        record.give_up(limits, true);
                        tally.rejected += length;
                    }
                });
        }
        Ok(self.touch())
    }

    /// Releases the records of a member whose session has ended.
    pub fn release_member(&mut self, member: &str) {
        self.tally.released += self.release(|record| record.is_held_by(member));
    }

    /// Releases the records whose locks have expired.
    pub fn expire(&mut self, now_ms: i64) {
        self.tally.timed_out +=
            self.release(|record| record.deadline_ms().is_some_and(|at| at <= now_ms));
    }

    /// Returns when the next lock expires.
    pub fn next_deadline_ms(&self) -> Option<i64> {
        self.records
            .iter()
            .filter_map(|(_, record)| record.deadline_ms())
            .min()
    }

    /// Follows the start of the log. `hidden` runs from the first stored offset to the first visible one.
    /// Hidden records are skipped, and delivered after all if they become visible again (H-13).
    pub fn follow_start(&mut self, hidden: Range<Offset>) {
        let from = self.records.start().max(hidden.start);
        let known = self.records.within(from..hidden.end.max(from));
        let open = known
            .filter(|(_, record)| !record.mark.is_complete())
            .map(|span| span.0);
        let open: Vec<_> = open
            .chain(std::iter::once(from.max(self.records.end())..hidden.end))
            .collect();
        let back = skipped::update(&mut self.skipped, open, &hidden);
        self.skip_to(hidden.end);
        let Some(first) = back.first() else { return };
        let mut records = Spans::<InFlight>::new(first.start);
        records.update(first.start..self.records.start(), |record, _| {
            record.mark = Mark::Archived
        });
        for range in back {
            records.update(range, |record, _| *record = InFlight::default());
        }
        for (range, known) in self.records.iter() {
            records.update(range, |record, _| *record = known.clone());
        }
        self.records = records;
        self.touch();
    }

    /// Skips the records that the log no longer has.
    pub fn skip_to(&mut self, log_start_offset: Offset) {
        let start = self.records.start();
        if log_start_offset > start {
            let known = self.records.within(start..log_start_offset);
            let complete = known.filter(|(_, record)| record.mark.is_complete());
            let complete: i64 = complete.map(|(range, _)| range.end - range.start).sum();
            self.tally.deleted += log_start_offset - start - complete;
            self.records.advance(log_start_offset);
            self.touch();
        }
    }

    /// Returns the records that wait for their dead letters, in ascending order.
    pub fn dead_letters(&self) -> impl Iterator<Item = DeadLetters> {
        self.records.iter().filter_map(|(offsets, record)| {
            let Mark::Archiving(delivery_count) = record.mark else {
                return None;
            };
            // The cause is not stored, so a new leader infers it.
            let was_rejected = record.was_rejected || delivery_count < self.limits.max_deliveries;
            Some(DeadLetters {
                offsets,
                delivery_count,
                was_rejected,
            })
        })
    }

    /// Completes records whose dead letters are committed.
    pub fn on_dead_letters_written(&mut self, offsets: Range<Offset>) {
        if self.archive(offsets, |record| matches!(record.mark, Mark::Archiving(_))) {
            self.touch();
        }
    }

    /// Records in flight stay in the window, even if their batch has crossed its limit.
    fn window_end(&self) -> Offset {
        let Range { start, end } = self.records.all();
        start.saturating_add(self.limits.max_locks.max(end - start).min(MAX_WINDOW))
    }

    fn lock(&self, member: &Arc<str>, now_ms: i64) -> Lock {
        Lock::Held {
            member: Arc::clone(member),
            until_ms: now_ms + self.limits.lock_ms,
        }
    }

    fn check(
        &self,
        member: &str,
        range: &Range<Offset>,
        verdict: Verdict,
    ) -> Result<(), AcknowledgeError> {
        let known = self.records.all();
        if range.end > known.end {
            let offset = range.start.max(known.end);
            return Err(match known.is_empty() {
                true => AcknowledgeError::NotHeld(offset),
                false => AcknowledgeError::NotDelivered(offset),
            });
        }
        if verdict == Verdict::Renew && !self.limits.may_renew {
            return Err(AcknowledgeError::RenewalDisabled);
        }
        let foreign = self
            .records
            .within(range.clone())
            .find(|(_, record)| !record.is_held_by(member));
        foreign.map_or(Ok(()), |(range, _)| {
            Err(AcknowledgeError::NotHeld(range.start))
        })
    }

    fn end_reservation(&mut self, acquisition: &Acquisition, lock: &Lock) -> i64 {
        let mut count = 0;
        for range in &acquisition.ranges {
            self.records
                .update(range.offsets.clone(), |record, length| {
                    if record.lock == Lock::Reserved(acquisition.ticket) {
                        record.lock = lock.clone();
                        count += length;
                    }
                });
        }
        count
    }

    fn release(&mut self, is_due: impl Fn(&InFlight) -> bool) -> i64 {
        let mut count = 0;
        self.records.update(self.records.all(), |record, length| {
            if is_due(record) {
                self.tally.exhausted += length * i64::from(record.release(&self.limits));
                count += length;
            }
        });
        if count > 0 {
            self.touch();
        }
        count
    }

    fn archive(&mut self, offsets: Range<Offset>, is_due: impl Fn(&InFlight) -> bool) -> bool {
        let mut has_changed = false;
        self.records.update(offsets, |record, _| {
            if is_due(record) {
                *record = InFlight::marked(Mark::Archived);
                has_changed = true;
            }
        });
        has_changed
    }
}
