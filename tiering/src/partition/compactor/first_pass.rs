//! Reads all segments of a round to find the overwritten records. Rules: K-5.

use std::io;
use std::sync::Arc;

use super::round::{Round, blocking};
use crate::compaction::aborts::Aborts;
use crate::compaction::dead::DeadRecords;
use crate::compaction::newest::NewestRecords;
use crate::compaction::scan::{Findings, KeyShare, Scan, Scope};
use crate::error::TieringError;
use crate::manifest::SegmentEntry;
use crate::producers::layer::Layer;

/// The most passes among which the keys are divided if the disk has too little space for them.
const MAX_SHARES: u64 = 256;

pub(super) async fn run(
    round: &mut Round<'_>,
    segments: &[SegmentEntry],
) -> Result<(Scope, Findings), TieringError> {
    let mut scope = read_scope(round, segments).await?;
    let mut shares = 1;
    loop {
        match scan_in_shares(round, segments, &scope, shares).await {
            Err(TieringError::Scratch(error))
                if error.kind() == io::ErrorKind::FileTooLarge && shares < MAX_SHARES =>
            {
                shares *= 2
            }
            // The producer snapshot did not have this transaction.
            Ok(Findings {
                first_open: Some(open),
                ..
            }) if open < scope.decided_end => scope.decided_end = open,
            findings => return Ok((scope, findings?)),
        }
    }
}

async fn read_scope(
    round: &mut Round<'_>,
    segments: &[SegmentEntry],
) -> Result<Scope, TieringError> {
    let end = segments.last().map_or(0, SegmentEntry::next_offset);
    let mut aborts = Aborts::default();
    let mut decided_end = end;
    let needed = || {
        segments
            .iter()
            .filter(|entry| entry.has_aborted || entry.next_offset() == end)
    };
    round.expect(needed(), 1);
    for entry in needed() {
        if round.has_object(entry) {
            let tail = round.open(entry).await?.tail;
            aborts.extend(&tail.aborted);
            if entry.next_offset() == end
                && let Ok(top) = Layer::decode(&tail.producer_snapshot)
                && let Some(open) = strandline_log::first_open_offset(&top.snapshot)
            {
                decided_end = open.min(end);
            }
        }
    }
    Ok(Scope {
        aborts: Arc::new(aborts),
        decided_end,
        max_decompressed_bytes: round.context.options.max_decompressed_bytes,
    })
}

async fn scan_in_shares(
    round: &mut Round<'_>,
    segments: &[SegmentEntry],
    scope: &Scope,
    count: u64,
) -> Result<Findings, TieringError> {
    let mut share = KeyShare {
        hashers: Default::default(),
        index: 0,
        count,
    };
    let dir = round.context.options.scratch_dir.clone();
    let eighth = round.context.options.memory_bytes / 8;
    let mut dead = blocking(move || DeadRecords::new(&dir, eighth)).await?;
    // All passes must give a record the same number, so retention may not change this choice.
    let has_object: Vec<_> = segments
        .iter()
        .map(|entry| round.has_object(entry))
        .collect();
    loop {
        let dir = round.context.options.scratch_dir.clone();
        let limit = round.context.options.scratch_bytes;
        let newest = blocking(move || NewestRecords::new(&dir, 7 * eighth, limit)).await?;
        let mut scan = Scan::new(scope.clone(), share.clone(), newest, dead);
        round.expect(
            segments
                .iter()
                .zip(&has_object)
                .filter_map(|(entry, has_object)| has_object.then_some(entry)),
            usize::MAX,
        );
        for (entry, has_object) in segments.iter().zip(&has_object) {
            if *has_object {
                let mut download = round.open(entry).await?;
                while let Some(batches) = round.read(&mut download).await? {
                    scan = blocking(move || {
                        batches
                            .iter()
                            .try_for_each(|batch| scan.add(batch))
                            .map(|()| scan)
                    })
                    .await?;
                }
            }
            scan.end_segment(entry.is_gap());
        }
        let findings = blocking(move || scan.finish()).await?;
        round.report.spilled_bytes += findings.spilled_bytes;
        share.index += 1;
        if share.index == count {
            return Ok(findings);
        }
        dead = findings.dead;
    }
}
