//! Rewrites the segments that have something to remove, and joins small neighbours. Rules: K-1, K-2.

use std::io;

use bytes::Bytes;
use futures::SinkExt;
use futures::channel::mpsc;
use strandline_records::{Batch, BatchHeader, Compacted};
use strandline_types::Offset;

use super::round::{Round, blocking};
use super::writer::{Output, Writer};
use crate::compaction::audit::{Audit, Evidence};
use crate::compaction::filter::{Filter, Horizons};
use crate::compaction::new_segment::NewSegment;
use crate::compaction::scan::{Findings, Scope};
use crate::error::TieringError;
use crate::manifest::SegmentEntry;
use crate::partition::merger::MergeLimits;
use crate::upload::source::SegmentSource;
use crate::violation::Violation;

/// The most segments that one commit replaces.
const MAX_GROUP: usize = 256;

/// Returns the time at which all remaining tombstones and markers have expired.
pub(super) async fn run(
    round: &mut Round<'_>,
    writer: Writer<'_>,
    segments: &[SegmentEntry],
    scope: Scope,
    findings: Findings,
) -> Result<Option<i64>, TieringError> {
    let (outputs, received) = mpsc::channel(0);

    let pass = Pass {
        round: &mut *round,
        scope,
        audit: Audit::default(),
        group: Group::default(),
        outputs,
    };
    // After a failure of the pass, the writer still commits the complete groups.
    let (horizon_ms, written) = futures::join!(pass.run(segments, findings), writer.run(received));
    // A violation must be reported even if the store fails too.
    let (horizon_ms, written) = match horizon_ms {
        Err(violation @ TieringError::Invariant(_)) => return Err(violation),
        horizon_ms => written.and_then(|report| Ok((horizon_ms?, report)))?,
    };
    round.report.written_bytes = written.written_bytes;
    round.report.written_objects = written.written_objects;
    round.report.replaced_bytes = written.replaced_bytes;
    Ok(horizon_ms)
}

/// Neighbours that one commit replaces.
#[derive(Default)]
struct Group {
    old: Vec<SegmentEntry>,
    is_split: bool,
    piece: NewSegment,
    last_batch: Option<BatchHeader>,
    producer_snapshot: Bytes,
    is_changed: bool,
}

struct Pass<'r, 'a> {
    round: &'r mut Round<'a>,
    scope: Scope,
    audit: Audit,
    group: Group,
    outputs: mpsc::Sender<Output>,
}

impl Pass<'_, '_> {
    async fn run(
        mut self,
        segments: &[SegmentEntry],
        findings: Findings,
    ) -> Result<Option<i64>, TieringError> {
        let mut filter = Filter::new(self.scope.clone(), findings.dead);
        let (all, have_dead): (Vec<_>, Vec<_>);
        all = findings
            .segments
            .iter()
            .map(|scanned| scanned.numbers.clone())
            .collect();
        (have_dead, filter) = blocking(move || {
            let found = all
                .into_iter()
                .map(|numbers| filter.dead.contains_any(numbers));
            Ok((found.collect::<io::Result<_>>()?, filter))
        })
        .await?;
        let all = segments.iter().zip(findings.segments).zip(have_dead).map(
            |((entry, scanned), has_dead)| {
                let is_affected =
                    has_dead || scanned.needs_filter || self.is_small(entry.log_bytes);
                (entry, scanned.numbers, has_dead, is_affected)
            },
        );
        let all: Vec<_> = all.collect();
        self.round.expect(
            all.iter()
                .filter_map(|(entry, .., is_affected)| is_affected.then_some(*entry)),
            usize::MAX,
        );
        for (entry, numbers, has_dead, is_affected) in all {
            filter.number = numbers.start;
            if !self.may_join(entry, has_dead) {
                self.commit().await?;
            }
            if !is_affected || !self.round.has_object(entry) {
                self.commit().await?;
                continue;
            }
            filter = self.rewrite(entry, filter).await?;
            // With other numbers than in the first pass, the filter has removed the wrong records.
            if filter.number != numbers.end {
                let rule = "both passes must read the same records";
                return Err(Violation::Compaction(entry.base_offset, rule).into());
            }
        }
        self.commit().await?;
        self.round.report.opaque_batches = filter.opaque_batches;
        Ok(filter.horizon_ms)
    }

    fn is_small(&self, bytes: u64) -> bool {
        bytes < self.round.context.options.object_bytes as u64 / 4
    }

    fn may_join(&self, next: &SegmentEntry, has_dead: bool) -> bool {
        let group = &self.group;
        let options = self.round.context.options;
        let bytes = group.piece.size_in_bytes();
        let has_room = bytes + next.log_bytes <= options.object_bytes as u64
            || has_dead && self.is_small(bytes);
        let mut lists = self.round.view.manifest().sealed.iter();
        let limits = MergeLimits {
            segments: MAX_GROUP,
            bytes: u64::MAX,
            span_ms: options.span_ms,
            max_age_ms: options.max_joined_age_ms,
        };
        has_room
            && !group.is_split
            && group.old.len() < MAX_GROUP
            && lists.all(|list| list.last_offset + 1 != next.base_offset)
            && limits.allows(&[&group.old, std::slice::from_ref(next)].concat())
    }

    async fn rewrite(
        &mut self,
        entry: &SegmentEntry,
        mut filter: Filter,
    ) -> Result<Filter, TieringError> {
        if self.group.old.is_empty() {
            self.group.piece = NewSegment::at(entry.base_offset);
        }
        self.group.old.push(entry.clone());
        let mut download = self.round.open(entry).await?;
        while let Some(batches) = self.round.read(&mut download).await? {
            let horizons = self.horizons();
            let scope = self.scope.clone();
            let results: Vec<_>;
            (results, filter) = blocking(move || {
                let results = batches.into_iter().map(|batch| {
                    let first = filter.number;
                    let result = filter.apply(&batch, horizons)?;
                    let overwritten = filter.dead.count(first..filter.number)?;
                    Ok((
                        result,
                        Evidence::of(&batch, overwritten, &scope, horizons),
                        batch,
                    ))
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
        let round = &self.round;
        let now_ms = self.round.context.now_ms();
        let retention_ms = round.context.options.delete_retention_ms;
        Horizons {
            trusted_end: round.view.manifest().cleaning().decided_end,
            passed_ms: round.context.options.confirmed_ms,
            tombstone_ms: now_ms.saturating_add(retention_ms),
            // A reader of a replaced object must still find its aborted transactions.
            marker_ms: now_ms
                .saturating_add(retention_ms.max(round.context.chain.delete_grace_ms())),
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
            && bytes + batch.size_in_bytes() as u64 > self.round.context.options.object_bytes as u64
        {
            self.send(header.base_offset, false).await?;
        }
        self.group.piece.push(&batch, self.scope.aborts.of(&header));
        Ok(())
    }

    /// Passes the piece up to `next_offset` to the writer.
    async fn send(&mut self, next_offset: Offset, is_last: bool) -> Result<(), TieringError> {
        let group = &mut self.group;
        let output = Output {
            piece: group.piece.split_off(next_offset, &group.old),
            created_ms: group
                .old
                .iter()
                .map(|entry| entry.created_ms)
                .max()
                .unwrap_or(0),
            replaces: if is_last {
                std::mem::take(&mut group.old)
            } else {
                Vec::new()
            },
        };
        group.is_split = true;
        self.round.report.written_bytes += output.piece.size_in_bytes();
        // The writer has the reason for its end.
        self.outputs
            .send(output)
            .await
            .map_err(|_| TieringError::Cancelled)
    }

    /// Replaces the group's segments if that changes anything, and begins the next group.
    async fn commit(&mut self) -> Result<(), TieringError> {
        let group = &mut self.group;
        let is_changed = group.is_changed || group.old.len() > 1 || group.is_split;
        let end = group.old.last().map(SegmentEntry::next_offset);
        if let Some((end, last)) = end.zip(group.last_batch).filter(|_| is_changed) {
            group.piece.reach(&last);
            group.piece.producer_snapshot = group.producer_snapshot.clone();
            self.send(end, true).await?;
        }
        self.group = Group::default();
        Ok(())
    }
}
