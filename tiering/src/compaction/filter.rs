//! The second pass of a round, which decides what remains of each batch. Rules: K-1, L-41, L-43, L-44.

use std::collections::HashSet;
use std::io;

use strandline_records::{Batch, BatchHeader, Compacted, DeleteHorizon, KeyedRecord};
use strandline_types::{Offset, ProducerId};

use super::dead::DeadRecords;
use super::scan::Scope;

/// When tombstones and markers expire.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Horizons {
    /// Only below this offset has a round of this chain set them. An imported batch may bring its own.
    pub(crate) trusted_end: Offset,
    /// Horizons up to this time have passed.
    pub(crate) passed_ms: i64,
    /// The horizon for a tombstone that has none.
    pub(crate) tombstone_ms: i64,
    /// The horizon for a marker whose transaction has no records left.
    pub(crate) marker_ms: i64,
}

#[derive(Debug)]
pub(crate) struct Filter {
    scope: Scope,
    pub(crate) dead: DeadRecords,
    /// The number of the next record.
    pub(crate) number: u64,
    /// The producers whose current transaction has records left.
    with_records: HashSet<ProducerId>,
    /// Batches that cannot be decoded. They may hold any key, so later tombstones must stay.
    pub(crate) opaque_batches: u64,
    /// The latest horizon of the tombstones and markers that remain.
    pub(crate) horizon_ms: Option<i64>,
}

impl Filter {
    pub(crate) fn new(scope: Scope, dead: DeadRecords) -> Self {
        Self {
            scope,
            dead,
            number: 0,
            with_records: HashSet::new(),
            opaque_batches: 0,
            horizon_ms: None,
        }
    }

    /// Blocks.
    pub(crate) fn apply(&mut self, batch: &Batch, horizons: Horizons) -> io::Result<Compacted> {
        let header = batch.header();
        if header.record_count == 0 {
            return Ok(Compacted::Nothing);
        }
        if !self.scope.is_decided(&header) {
            return Ok(Compacted::Unchanged);
        }
        if header.attributes.is_control() {
            return self.marker(batch, horizons);
        }
        if self.scope.aborts.of(&header).is_some() {
            return Ok(Compacted::Nothing);
        }
        let compacted = self.records(batch, horizons)?;
        if header.attributes.is_transactional() && compacted != Compacted::Nothing {
            self.with_records.insert(header.producer_id);
        }
        Ok(compacted)
    }

    fn marker(&mut self, batch: &Batch, horizons: Horizons) -> io::Result<Compacted> {
        let header = batch.header();
        if self.with_records.remove(&header.producer_id) {
            return Ok(Compacted::Unchanged);
        }
        match (horizons.of(&header), self.scope.open(batch)) {
            (Some(ms), _) if ms <= horizons.passed_ms => Ok(Compacted::Nothing),
            (None, Some(open)) => {
                let at_ms = horizons.marker_ms;
                self.horizon_ms = self.horizon_ms.max(Some(at_ms));
                let horizon = DeleteHorizon {
                    at_ms,
                    is_for_marker: true,
                };
                open.compact(|_| true, Some(horizon))
                    .map_err(io::Error::other)
            }
            (known, _) => {
                self.horizon_ms = self.horizon_ms.max(known);
                Ok(Compacted::Unchanged)
            }
        }
    }

    fn records(&mut self, batch: &Batch, horizons: Horizons) -> io::Result<Compacted> {
        let Some(open) = self.scope.open(batch) else {
            self.opaque_batches += 1;
            return Ok(Compacted::Unchanged);
        };
        let known = horizons.of(&batch.header());
        let may_expire = self.opaque_batches == 0;
        let has_expired = may_expire && known.is_some_and(|ms| ms <= horizons.passed_ms);
        let mut failure = None;
        let mut has_tombstone = false;
        let keeps = |record: &KeyedRecord<'_>| {
            let is_dead = self.dead.contains(self.number).unwrap_or_else(|error| {
                failure = Some(error);
                false
            });
            self.number += 1;
            // Unlike on a disk, records without a key stay, so a mistaken policy cannot empty a history.
            let is_tombstone = record.key.is_some() && !record.has_value;
            let is_kept = !(is_dead || is_tombstone && has_expired);
            has_tombstone |= is_kept && is_tombstone;
            is_kept
        };
        let at_ms = known.unwrap_or(horizons.tombstone_ms);
        let new = (may_expire && known.is_none()).then_some(DeleteHorizon {
            at_ms,
            is_for_marker: false,
        });
        let compacted = open.compact(keeps, new).map_err(io::Error::other)?;
        if has_tombstone && may_expire {
            self.horizon_ms = self.horizon_ms.max(Some(at_ms));
        }
        failure.map_or(Ok(compacted), Err)
    }
}

impl Horizons {
    fn of(&self, header: &BatchHeader) -> Option<i64> {
        header
            .delete_horizon_ms()
            .filter(|_| header.last_offset() < self.trusted_end)
    }
}
