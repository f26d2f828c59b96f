//! Checks what a round removes, before each commit. Rules: K-1, K-2.
//!
//! The checks share no decision with the filter. This module does no I/O.

use std::collections::HashSet;

use strandline_records::{Batch, BatchHeader};
use strandline_types::{Offset, ProducerId};

use super::filter::Horizons;
use super::scan::Scope;
use crate::manifest::Manifest;
use crate::violation::Violation;

/// What justifies removals from one batch.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Evidence {
    /// The number of its records that have a newer one with their key.
    overwritten: i32,
    /// The number of its tombstones or markers, if their horizon has passed.
    expired: i32,
    is_aborted: bool,
    /// Whether a transaction before its end has no marker in the round.
    is_undecided: bool,
}

/// Follows the batches of one round, oldest first.
#[derive(Debug, Default)]
pub(crate) struct Audit {
    next_offset: Offset,
    /// The producers whose current transaction has records left.
    with_records: HashSet<ProducerId>,
}

impl Evidence {
    /// Decompresses the batch if its horizon has passed.
    pub(crate) fn of(batch: &Batch, overwritten: i32, scope: &Scope, horizons: Horizons) -> Self {
        let header = batch.header();
        let mut expired = 0;
        let is_marker = header.attributes.is_control();
        let horizon = header
            .delete_horizon_ms()
            .filter(|_| header.last_offset() < horizons.trusted_end);
        if horizon.is_some_and(|ms| ms <= horizons.passed_ms) {
            match scope.open(batch).filter(|_| !is_marker) {
                Some(open) => drop(open.each(|record| {
                    expired += i32::from(record.key.is_some() && !record.has_value)
                })),
                None => expired = header.record_count * i32::from(is_marker),
            }
        }
        Self {
            overwritten,
            expired,
            is_aborted: !is_marker && scope.aborts.of(&header).is_some(),
            is_undecided: !scope.is_decided(&header),
        }
    }
}

impl Audit {
    /// Checks that `new` is what may remain of `old`.
    pub(crate) fn check(
        &mut self,
        old: &BatchHeader,
        new: Option<&BatchHeader>,
        evidence: Evidence,
    ) -> Result<(), Violation> {
        let broken = |rule| Err(Violation::Compaction(old.base_offset, rule));
        if old.base_offset < std::mem::replace(&mut self.next_offset, old.next_offset()) {
            return broken("batches must be compacted oldest first");
        }
        if new.is_some_and(|new| identity(new) != identity(old)) {
            return broken("a batch must keep its offsets, its epoch and its producer");
        }
        let all = old.record_count;
        let kept = new.map_or(0, |header| header.record_count);
        let is_marker = old.attributes.is_control();
        let live = all - evidence.overwritten;
        let (allowed, rule) = if evidence.is_undecided {
            (all..=all, "records after an open transaction must stay")
        } else if is_marker && all > 0 && self.with_records.remove(&old.producer_id) {
            (all..=all, "a marker must outlive its records")
        } else if evidence.is_aborted {
            // Its marker may expire later in this round.
            (0..=0, "aborted records must go")
        } else {
            // So may the tombstone of an overwritten record.
            (
                live - evidence.expired..=live,
                "exactly the overwritten and the expired records must go",
            )
        };
        if kept > 0 && old.attributes.is_transactional() && !is_marker {
            self.with_records.insert(old.producer_id);
        }
        if allowed.contains(&kept) {
            Ok(())
        } else {
            broken(rule)
        }
    }
}

/// Checks that a replacement of segments changes neither the chain's offsets nor its history.
pub(crate) fn check_replacement(before: &Manifest, after: &Manifest) -> Result<(), Violation> {
    let is_kept = (before.log_start_offset, before.end_offset())
        == (after.log_start_offset, after.end_offset())
        && before.epochs == after.epochs
        && before.cleaned_end() <= after.cleaned_end();
    let rule = "a replacement must keep the chain's offsets, its epochs and its cleaned end";
    is_kept
        .then_some(())
        .ok_or(Violation::Compaction(before.log_start_offset, rule))
}

fn identity(header: &BatchHeader) -> impl PartialEq + use<> {
    let kind = (
        header.attributes.is_control(),
        header.attributes.is_transactional(),
    );
    let producer = (
        header.producer_id,
        header.producer_epoch,
        header.base_sequence,
    );
    (
        header.base_offset..header.next_offset(),
        header.partition_leader_epoch,
        kind,
        producer,
    )
}

#[cfg(test)]
mod tests;
