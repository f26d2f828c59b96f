//! Takes cuts by their real decisions, and restores a lost log from the newest one.
//! Anything can happen between two steps of a cut.

use std::collections::BTreeMap;
use std::ops::Range;

use strandline_cut::plan::{CutPlan, Facts, Refusal, Step};
use strandline_cut::{
    ChainRange, Content, CutLog, Join, Layout, LogEnd, ObjectId, Piece, Resume, StoredObject,
    Update, invariants,
};
use strandline_types::{LeaderEpoch, Offset};

use crate::broker::Broker;
use crate::bucket::Bucket;
use crate::disk::{Disk, len, offset};
use crate::events::Entry;
use crate::random::Random;

/// The cuts of the partition, and their coordinator.
#[derive(Debug, Default)]
pub(crate) struct CutStore {
    pub(crate) newest: CutLog,
    pub(crate) number: u64,
    objects: BTreeMap<ObjectId, StoredObject>,
    contents: BTreeMap<ObjectId, Vec<Entry>>,
    attempt: Option<Attempt>,
}

/// A cut in progress.
#[derive(Debug)]
struct Attempt {
    broker: usize,
    epoch: LeaderEpoch,
    offsets: Range<Offset>,
    resume: Resume,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    Captured,
    Saving(Box<CutPlan>, Step),
}

impl CutStore {
    /// Captures the partition on a leader that knows its high watermark, unless a cut is in progress.
    pub(crate) fn capture(&mut self, at: usize, broker: &Broker, random: &mut Random) {
        let Some(term) = broker.term() else {
            return;
        };
        if self.attempt.is_some() {
            return;
        }
        let start = offset(broker.disk.log_start);
        let end = offset(broker.disk.high_watermark);
        let mut resume = self.newest.resume(0);
        let joined = self.newest.pieces.iter().rev().nth(1 + random.below(8));
        resume.join = joined.map(|piece| Join {
            from: piece.base_offset,
            generation: 1,
        });
        self.attempt = (end >= term.isr.start_offset()).then(|| Attempt {
            broker: at,
            epoch: term.epoch(),
            offsets: start..end.max(start),
            resume,
            stage: Stage::Captured,
        });
    }

    /// Runs the next step, in which a read may fail. After a commit, returns the leader's epoch.
    pub(crate) fn advance(
        &mut self,
        brokers: &mut [Broker],
        bucket: &Bucket,
        fails: bool,
    ) -> Option<LeaderEpoch> {
        let mut attempt = self.attempt.take()?;
        let broker = &mut brokers[attempt.broker];
        if let Stage::Saving(_, Step::Done(mut update)) = attempt.stage {
            update.log.leader_epoch = Some(attempt.epoch);
            self.commit(update);
            let is_complete = self.newest.stale_since_ms.is_none();
            if let Some(term) = broker
                .replica
                .as_mut()
                .and_then(|replica| replica.term_since(attempt.epoch))
            {
                term.tiering.in_cut = if is_complete {
                    attempt.offsets
                } else {
                    Offset::MAX..Offset::MAX
                };
            }
            return Some(attempt.epoch);
        }
        match self.step(&mut attempt, broker, bucket, fails) {
            Ok(()) => self.attempt = Some(attempt),
            Err(Refusal::Skipped(_)) => {}
            Err(Refusal::Violated(violation)) => panic!("{violation}: {attempt:?}"),
        }
        None
    }

    fn step(
        &mut self,
        attempt: &mut Attempt,
        broker: &mut Broker,
        bucket: &Bucket,
        fails: bool,
    ) -> Result<(), Refusal> {
        let lost = Refusal::Skipped("the leader is gone, or cannot read");
        let chain = broker.replica.as_ref().ok_or(lost.clone())?.chain().clone();
        let Stage::Saving(plan, step) = &mut attempt.stage else {
            let content = Content::Untiered;
            let offsets = attempt.offsets.clone();
            let resume = &attempt.resume;
            let known = CutPlan::known_tiered_end(
                content,
                offsets.end,
                resume,
                chain.cached.get().is_some(),
            );
            if known.is_none() && chain.cached.get().is_none() {
                bucket.load(&chain);
            }
            let facts = facts(broker, attempt.epoch, resume);
            let mut plan = CutPlan::new(
                content,
                offsets,
                known.unwrap_or(facts.tiered_end),
                resume,
                &facts,
            )?;
            let step = plan.next(&facts)?;
            attempt.stage = Stage::Saving(Box::new(plan), step);
            return Ok(());
        };
        let facts = facts(broker, attempt.epoch, &attempt.resume);
        let disk = &broker.disk;
        if let Step::Read(range) = step {
            let from = len(range.start).max(disk.local_start);
            let to = len(range.end).min(from + 3).min(disk.log.len());
            let entries = disk.log.get(from..to).unwrap_or_default();
            let offsets = offset(from)..offset(to);
            match entries.last().filter(|_| !fails) {
                Some(last) if plan.read(&offsets, last.epoch, &facts).is_ok() => {
                    plan.push(self.put(entries, offsets))
                }
                _ if plan.give_up(&facts) => {}
                _ => return Err(lost),
            }
        }
        *step = plan.next(&facts)?;
        Ok(())
    }

    fn put(&mut self, entries: &[Entry], offsets: Range<Offset>) -> Piece {
        let cut = self.number + 1;
        let random = self.objects.len() as u64;
        let bytes = entries.len() as u64;
        let id = ObjectId { cut, random };
        self.objects.insert(
            id,
            StoredObject {
                id,
                bytes,
                ..StoredObject::default()
            },
        );
        self.contents.insert(id, entries.to_vec());
        Piece {
            object: id,
            position: 0,
            bytes,
            base_offset: offsets.start,
            next_offset: offsets.end,
        }
    }

    fn commit(&mut self, update: Update) {
        self.number += 1;
        invariants::check_received(&self.newest, &update, &self.objects, self.number).unwrap();
        self.newest = self.newest.updated(update);
    }

    /// Returns the records that the chain and the newest cut have together.
    pub(crate) fn records(&self, bucket: &Bucket) -> Vec<Entry> {
        let mut all = bucket.entries.clone();
        let chain = ChainRange {
            log_start_offset: offset(bucket.log_start),
            end_offset: (all.len() > bucket.log_start).then(|| offset(all.len())),
            shared_epoch: None,
        };
        let layout = Layout::of(&self.newest, chain, |_| false);
        assert!(
            !layout.is_damaged,
            "the cut does not fit the chain: {layout:?}"
        );
        for piece in &layout.pieces {
            for (at, entry) in (len(piece.base_offset)..).zip(&self.contents[&piece.object]) {
                // After an unclean election, the chain can have other records than the cut.
                if at == all.len() && all.last().is_none_or(|last| last.epoch <= entry.epoch) {
                    all.push(*entry);
                }
            }
        }
        all
    }

    /// Gives a new leader the records of the cut that it lacks (H-3).
    pub(crate) fn restore(&self, leader: &mut Disk, bucket: &Bucket) {
        let end = |disk: &Disk| LogEnd {
            offset: offset(disk.written),
            epoch: disk.log[..disk.written].last().map(|entry| entry.epoch),
            is_empty: disk.local_start >= disk.written,
        };
        let tiered_end = offset(bucket.entries.len());
        let epoch_at = |at| leader.log.get(len(at)).map(|entry| entry.epoch);
        if end(leader).is_before(&self.newest, tiered_end, epoch_at) {
            leader.restart_after(&bucket.entries);
            for entry in self.records(bucket).into_iter().skip(bucket.entries.len()) {
                leader.push(entry);
            }
            leader.written = leader.log.len();
            leader.high_watermark = leader.log.len();
            leader.flush();
        }
        invariants::check_restored(end(leader), Some(&self.newest), tiered_end).unwrap();
    }
}

fn facts(broker: &mut Broker, epoch: LeaderEpoch, resume: &Resume) -> Facts {
    let disk = &broker.disk;
    let replica = broker.replica.as_mut().unwrap();
    let resumed = usize::try_from(resume.offsets.end - 1)
        .ok()
        .filter(|at| *at >= disk.log_start);
    Facts {
        is_deposed: replica.term_since(epoch).is_none(),
        log_start: offset(disk.log_start),
        local_start: offset(disk.local_start),
        tiered_end: replica.last_known_tiered_end(),
        resumed_epoch: resumed
            .and_then(|at| disk.log.get(at))
            .map(|entry| entry.epoch),
        ..Facts::default()
    }
}
