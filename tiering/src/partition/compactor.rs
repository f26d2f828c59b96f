//! Runs a round of compaction on a partition's chain. Rules: K-1, K-2, K-5.
//!
//! **Consistency**: a round uses nothing but the chain, so it removes a record only in favour of one
//! that the bucket has. **Crash safety**: commits go oldest first, and the round stops at the first
//! that fails. A tombstone or marker therefore outlives what it cancels. **Cancellation** is like a crash.

mod first_pass;
mod round;
mod second_pass;
mod writer;

use std::sync::Arc;

use strandline_env::Background;
use strandline_types::{LeaderEpoch, Offset};

use super::chain::PartitionChain;
use super::replacer::Replacer;
use super::uncommitted_offsets::UncommittedOffsets;
use crate::compaction::options::{CompactionOptions, CompactionReport};
use crate::compaction::plan::{CompactionPlan, CompactionPolicy, plan};
use crate::error::TieringError;
use crate::manifest::chain::Verdict;
use crate::manifest::cleaning::Cleaning;
use round::{Round, RoundContext};
use writer::Writer;

/// Compacts a partition's chain in the bucket.
#[derive(Debug)]
pub struct Compactor {
    chain: Arc<PartitionChain>,
    replacer: Arc<Replacer>,
    /// The objects that a round has uploaded and not committed yet.
    uncommitted: Arc<UncommittedOffsets>,
    background: Background,
}

impl Compactor {
    pub(super) fn new(
        chain: Arc<PartitionChain>,
        replacer: Arc<Replacer>,
        uncommitted: Arc<UncommittedOffsets>,
        background: Background,
    ) -> Self {
        Self {
            chain,
            replacer,
            uncommitted,
            background,
        }
    }

    /// Returns the threads on which a round should run. They yield to the clients' requests.
    pub fn background(&self) -> &Background {
        &self.background
    }

    /// Says whether a round is due. At most, this requests the sealed lists with dirty segments.
    pub async fn plan(
        &self,
        policy: CompactionPolicy,
        now_ms: i64,
    ) -> Result<CompactionPlan, TieringError> {
        let view = self.chain.view();
        let cleaning = view.manifest().cleaning();
        let dirty = view.segments_from(cleaning.round_end).await?;
        Ok(plan(cleaning, &dirty, view.size_in_bytes(), policy, now_ms))
    }

    /// Compacts the segments below `end`, beside uploads and reads. Run one round at a time.
    ///
    /// Fails with [`TieringError::SegmentsChanged`] once `is_wanted` returns `false`, or if another
    /// commit removes a segment that is being replaced. Earlier replacements stay.
    pub async fn compact(
        &self,
        end: Offset,
        options: &CompactionOptions,
        is_wanted: &(dyn Fn() -> bool + Sync),
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<CompactionReport, TieringError> {
        // A deposed leader must not replace what this round has read.
        self.chain.take_over(epoch, now_ms).await?;
        let context = RoundContext {
            chain: &self.chain,
            options,
            epoch,
            is_wanted,
            began: self.chain.bucket().clock().instant(),
            began_ms: now_ms,
        };
        let mut round = Round::new(context);
        let mut segments = round.view.segments_from(0).await?;
        segments.retain(|entry| entry.last_offset < end);
        let round_end = segments
            .last()
            .ok_or(TieringError::SegmentsChanged)?
            .next_offset();
        let (scope, findings) = first_pass::run(&mut round, &segments).await?;
        let decided_end = scope.decided_end;
        let writer = Writer {
            context,
            replacer: &self.replacer,
            uncommitted: &self.uncommitted,
        };
        let horizon_ms = second_pass::run(&mut round, writer, &segments, scope, findings).await?;
        self.chain
            .commit(epoch, context.now_ms(), |manifest| {
                context.check_wanted()?;
                manifest.set_cleaning(Cleaning {
                    round_end,
                    decided_end,
                    horizon_ms,
                    ..manifest.cleaning()
                });
                Ok(Verdict::Write)
            })
            .await?;
        Ok(round.report)
    }
}
