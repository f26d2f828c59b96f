//! What both passes of a round share: its time, its rate limit and its downloads.

use std::io;
use std::time::{Duration, Instant};

use strandline_records::Batch;
use strandline_types::LeaderEpoch;

use crate::compaction::download::Download;
use crate::compaction::options::{CompactionOptions, CompactionReport};
use crate::error::TieringError;
use crate::manifest::{ManifestView, SegmentEntry};
use crate::partition::RemotePartition;

/// A wait for the rate limit notices within this time that the round must stop.
const MAX_PAUSE_SECONDS: f64 = 1.0;

pub(super) struct Round<'a> {
    pub(super) partition: &'a RemotePartition,
    /// The chain at the start of the round.
    pub(super) view: ManifestView,
    pub(super) options: &'a CompactionOptions,
    pub(super) epoch: LeaderEpoch,
    pub(super) report: CompactionReport,
    is_wanted: &'a (dyn Fn() -> bool + Sync),
    began: Instant,
    began_ms: i64,
}

impl<'a> Round<'a> {
    pub(super) fn new(
        partition: &'a RemotePartition,
        options: &'a CompactionOptions,
        is_wanted: &'a (dyn Fn() -> bool + Sync),
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Self {
        Self {
            partition,
            view: partition.view(),
            options,
            epoch,
            report: CompactionReport::default(),
            is_wanted,
            began: partition.bucket().clock().instant(),
            began_ms: now_ms,
        }
    }

    pub(super) fn now_ms(&self) -> i64 {
        let took = self.partition.bucket().clock().since(self.began);
        self.began_ms
            .saturating_add(i64::try_from(took.as_millis()).unwrap_or(i64::MAX))
    }

    pub(super) fn check_wanted(&self) -> Result<(), TieringError> {
        self.partition.chain.check_leader(self.epoch)?;
        (self.is_wanted)()
            .then_some(())
            .ok_or(TieringError::SegmentsChanged)
    }

    /// Returns `false` for a gap, and if retention has removed the segment during the round.
    pub(super) fn has_object(&self, entry: &SegmentEntry) -> bool {
        let base = self.partition.chain.manifest().base_offset();
        !entry.is_gap() && base.is_some_and(|base| base <= entry.last_offset)
    }

    pub(super) async fn open(
        &mut self,
        entry: &SegmentEntry,
    ) -> Result<Download<'a>, TieringError> {
        self.report.read_bytes += entry.object_bytes.saturating_sub(entry.log_bytes);
        Download::open(self.partition.bucket(), &self.partition.keys, entry).await
    }

    /// Waits for the rate limit, and returns the next batches.
    pub(super) async fn read(
        &mut self,
        from: &mut Download<'_>,
    ) -> Result<Option<Vec<Batch>>, TieringError> {
        let (clock, bytes) = (
            self.partition.bucket().clock(),
            self.report.read_bytes + self.report.written_bytes,
        );
        loop {
            self.check_wanted()?;
            let ahead = bytes as f64 / self.options.max_bytes_per_second.max(1.0)
                - clock.since(self.began).as_secs_f64();
            if ahead < 0.01 {
                break;
            }
            clock
                .sleep(Duration::from_secs_f64(ahead.min(MAX_PAUSE_SECONDS)))
                .await;
        }
        let batches = from.next().await?;
        self.report.read_bytes += batches
            .iter()
            .flatten()
            .map(|it| it.size_in_bytes() as u64)
            .sum::<u64>();
        Ok(batches)
    }
}

/// Runs work that needs the processor or the temporary files.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, TieringError> {
    let done = tokio::task::spawn_blocking(work).await;
    done.map_err(|_| TieringError::Cancelled)?
        .map_err(TieringError::Scratch)
}
