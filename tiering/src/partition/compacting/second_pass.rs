//! Rewrites the segments that have something to remove, and joins small neighbours. Rules: K-1, K-2.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use strandline_records::{Batch, BatchHeader, Compacted};
use strandline_types::Offset;

use super::round::{Round, blocking};
use crate::compaction::audit::{Audit, Evidence};
use crate::compaction::filter::{Filter, Horizons};
use crate::compaction::piece::Piece;
use crate::compaction::scan::{Findings, Scope};
use crate::error::TieringError;
use crate::manifest::SegmentEntry;
use crate::partition::merge::{MERGED_TAG, MergeLimits};
use crate::partition::replacing::{Replaced, Staged};
use crate::upload::source::SegmentSource;
use crate::violation::Violation;

/// The most segments that one commit replaces.
const MAX_GROUP: usize = 256;

/// Returns the time at which all remaining tombstones and markers have expired.
pub(super) async fn run(
    round: &mut Round<'_>,
    segments: &[SegmentEntry],
    scope: Scope,
    findings: Findings,
) -> Result<Option<i64>, TieringError> {
    let mut pass = Pass {
        round,
        scope: scope.clone(),
        audit: Audit::default(),
        group: Group::default(),
    };
    let mut filter = Filter::new(scope, findings.dead);
    for (entry, scanned) in segments.iter().zip(findings.segments) {
        let numbers = scanned.numbers.clone();
        filter.number = numbers.start;
        let has_dead;
        (has_dead, filter) =
            blocking(move || Ok((filter.dead.contains_any(numbers)?, filter))).await?;
        if !pass.may_join(entry, has_dead) {
            pass.commit().await?;
        }
        let is_affected = has_dead || scanned.needs_filter || pass.is_small(entry.log_bytes);
        if !is_affected || !pass.round.has_object(entry) {
            pass.commit().await?;
            continue;
        }
        filter = pass.rewrite(entry, filter).await?;
        // With other numbers than in the first pass, the filter has removed the wrong records.
        if filter.number != scanned.numbers.end {
            let rule = "both passes must read the same records";
            return Err(Violation::Compaction(entry.base_offset, rule).into());
        }
    }
    pass.commit().await?;
    pass.round.report.opaque_batches = filter.opaque_batches;
    Ok(filter.horizon_ms)
}

/// Neighbours that one commit replaces.
#[derive(Default)]
struct Group {
    old: Vec<SegmentEntry>,
    staged: Vec<Staged>,
    piece: Piece,
    last_batch: Option<BatchHeader>,
    producer_snapshot: Bytes,
    is_changed: bool,
}

struct Pass<'r, 'a> {
    round: &'r mut Round<'a>,
    scope: Scope,
    audit: Audit,
    group: Group,
}

impl Pass<'_, '_> {
    fn is_small(&self, bytes: u64) -> bool {
        bytes < self.round.options.object_bytes as u64 / 4
    }

    fn may_join(&self, next: &SegmentEntry, has_dead: bool) -> bool {
        let (group, options) = (&self.group, self.round.options);
        let bytes = group.piece.size_in_bytes();
        let has_room = bytes + next.log_bytes <= options.object_bytes as u64
            || has_dead && self.is_small(bytes);
        let mut lists = self.round.view.manifest().sealed.iter();
        let limits = MergeLimits {
            segments: MAX_GROUP,
            bytes: u64::MAX,
            span_ms: options.span_ms,
        };
        has_room
            && group.staged.is_empty()
            && group.old.len() < MAX_GROUP
            && lists.all(|it| it.last_offset + 1 != next.base_offset)
            && limits.allows(&[&group.old, std::slice::from_ref(next)].concat())
    }

    async fn rewrite(
        &mut self,
        entry: &SegmentEntry,
        mut filter: Filter,
    ) -> Result<Filter, TieringError> {
        if self.group.old.is_empty() {
            self.group.piece = Piece::at(entry.base_offset);
        }
        self.group.old.push(entry.clone());
        let mut download = self.round.open(entry).await?;
        while let Some(batches) = self.round.read(&mut download).await? {
            let (horizons, scope) = (self.horizons(), self.scope.clone());
            let results: Vec<_>;
            (results, filter) = blocking(move || {
                let results = batches.into_iter().map(|it| {
                    let (first, result) = (filter.number, filter.apply(&it, horizons)?);
                    let overwritten = filter.dead.count(first..filter.number)?;
                    Ok((result, Evidence::of(&it, overwritten, &scope, horizons), it))
                });
                Ok((results.collect::<io::Result<_>>()?, filter))
            })
            .await?;
            for (result, evidence, batch) in results {
                self.add(result, evidence, batch).await?;
            }
        }
        self.group.producer_snapshot = download.tail.producer_snapshot;
        Ok(filter)
    }

    fn horizons(&self) -> Horizons {
        let (round, now_ms) = (&self.round, self.round.now_ms());
        let retention_ms = round.options.delete_retention_ms;
        Horizons {
            trusted_end: round.view.manifest().cleaning().decided_end,
            passed_ms: round.options.confirmed_ms,
            tombstone_ms: now_ms.saturating_add(retention_ms),
            // A reader of a replaced object must still find its aborted transactions.
            marker_ms: now_ms
                .saturating_add(retention_ms.max(round.partition.shared.delete_grace_ms)),
        }
    }

    async fn add(
        &mut self,
        result: Compacted,
        evidence: Evidence,
        original: Batch,
    ) -> Result<(), TieringError> {
        let header = original.header();
        self.group.last_batch = Some(header);
        self.group.is_changed |= header.record_count > 0 && result != Compacted::Unchanged;
        let batch = match result {
            Compacted::Unchanged => Some(original),
            Compacted::Rewritten(batch) => Some(batch),
            Compacted::Nothing => None,
        };
        self.audit.check(
            &header,
            batch.as_ref().map(Batch::header).as_ref(),
            evidence,
        )?;
        let Some(batch) = batch else {
            return Ok(());
        };
        let bytes = self.group.piece.size_in_bytes();
        if bytes > 0
            && bytes + batch.size_in_bytes() as u64 > self.round.options.object_bytes as u64
        {
            self.stage(header.base_offset).await?;
        }
        self.group.piece.push(&batch, self.scope.aborts.of(&header));
        Ok(())
    }

    async fn stage(&mut self, next_offset: Offset) -> Result<(), TieringError> {
        let (round, group) = (&mut *self.round, &mut self.group);
        let piece = Arc::new(group.piece.split_off(next_offset, &group.old));
        *round.partition.replacing.lock() =
            group.old.first().map_or(0, |it| it.base_offset)..next_offset;
        // Retention takes this time for records without a timestamp.
        let created_ms = group.old.iter().map(|it| it.created_ms).max().unwrap_or(0);
        let mut staged = round
            .partition
            .stage(piece, round.epoch, created_ms)
            .await?;
        staged.0.entry.tagged.set(MERGED_TAG, Bytes::new());
        round.report.written_bytes += staged.0.entry.object_bytes;
        group.staged.push(staged);
        Ok(())
    }

    /// Replaces the group's segments if that changes anything, and begins the next group.
    async fn commit(&mut self) -> Result<(), TieringError> {
        let group = &mut self.group;
        let is_changed = group.is_changed || group.old.len() > 1 || !group.staged.is_empty();
        let end = group.old.last().map(SegmentEntry::next_offset);
        if let Some((end, last)) = end.zip(group.last_batch).filter(|_| is_changed) {
            group.piece.reach(&last);
            group.piece.producer_snapshot = group.producer_snapshot.clone();
            self.stage(end).await?;
            let (round, group) = (&mut *self.round, &self.group);
            round.check_wanted()?;
            round
                .partition
                .replace(
                    Replaced::These(&group.old),
                    &group.staged,
                    round.epoch,
                    round.now_ms(),
                )
                .await?;
            round.report.replaced_bytes += group.old.iter().map(|it| it.object_bytes).sum::<u64>();
        }
        self.group = Group::default();
        Ok(())
    }
}

impl Drop for Pass<'_, '_> {
    fn drop(&mut self) {
        *self.round.partition.replacing.lock() = 0..0;
    }
}
