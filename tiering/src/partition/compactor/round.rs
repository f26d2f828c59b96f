//! What both passes of a round share: its time, its rate limit and its downloads.

use std::io;
use std::time::{Duration, Instant};

use strandline_records::Batch;
use strandline_types::LeaderEpoch;

use crate::compaction::download::Download;
use crate::compaction::options::{CompactionOptions, CompactionReport};
use crate::compaction::prefetch::Prefetch;
use crate::error::TieringError;
use crate::manifest::{ManifestView, SegmentEntry};
use crate::partition::chain::PartitionChain;

/// A wait for the rate limit notices within this time that the round must stop.
const MAX_PAUSE_SECONDS: f64 = 1.0;

/// What stays the same during a round.
#[derive(Clone, Copy)]
pub(super) struct RoundContext<'a> {
    pub(super) chain: &'a PartitionChain,
    pub(super) options: &'a CompactionOptions,
    pub(super) epoch: LeaderEpoch,
    pub(super) is_wanted: &'a (dyn Fn() -> bool + Sync),
    pub(super) began: Instant,
    pub(super) began_ms: i64,
}

impl RoundContext<'_> {
    pub(super) fn now_ms(&self) -> i64 {
        let took = self.chain.bucket().clock().since(self.began);
        self.began_ms
            .saturating_add(i64::try_from(took.as_millis()).unwrap_or(i64::MAX))
    }

    pub(super) fn check_wanted(&self) -> Result<(), TieringError> {
        self.chain.check_leader(self.epoch)?;
        (self.is_wanted)()
            .then_some(())
            .ok_or(TieringError::SegmentsChanged)
    }
}

pub(super) struct Round<'a> {
    pub(super) context: RoundContext<'a>,
    /// The chain at the start of the round.
    pub(super) view: ManifestView,
    pub(super) report: CompactionReport,
    prefetch: Prefetch,
}

impl<'a> Round<'a> {
    pub(super) fn new(context: RoundContext<'a>) -> Self {
        Self {
            context,
            view: context.chain.view(),
            report: CompactionReport::default(),
            prefetch: Prefetch::default(),
        }
    }

    /// Announces the segments that the round opens next, and how many requests it makes for each.
    pub(super) fn expect<'e>(
        &mut self,
        segments: impl Iterator<Item = &'e SegmentEntry>,
        requests: usize,
    ) {
        let RoundContext { chain, options, .. } = self.context;
        let all = segments
            .filter(|entry| !entry.is_gap())
            .flat_map(|entry| Download::requests(chain.keys(), entry).take(requests));
        self.prefetch = Prefetch::new(chain.bucket(), options.prefetch_bytes, all);
    }

    /// Returns `false` for a gap, and if retention has removed the segment during the round.
    pub(super) fn has_object(&self, entry: &SegmentEntry) -> bool {
        let base = self.context.chain.manifest().base_offset();
        !entry.is_gap() && base.is_some_and(|base| base <= entry.last_offset)
    }

    pub(super) async fn open(
        &mut self,
        entry: &SegmentEntry,
    ) -> Result<Download<'a>, TieringError> {
        self.report.read_bytes += entry.object_bytes.saturating_sub(entry.log_bytes);
        let chain = self.context.chain;
        Download::open_with(chain.bucket(), chain.keys(), entry, &mut self.prefetch).await
    }

    /// Waits for the rate limit, and returns the next batches.
    pub(super) async fn read(
        &mut self,
        from: &mut Download<'_>,
    ) -> Result<Option<Vec<Batch>>, TieringError> {
        let clock = self.context.chain.bucket().clock();
        let bytes = self.report.read_bytes + self.report.written_bytes;
        loop {
            self.context.check_wanted()?;
            let ahead = bytes as f64 / self.context.options.max_bytes_per_second.max(1.0)
                - clock.since(self.context.began).as_secs_f64();
            if ahead < 0.01 {
                break;
            }
            clock
                .sleep(Duration::from_secs_f64(ahead.min(MAX_PAUSE_SECONDS)))
                .await;
        }
        let batches = from.next_with(&mut self.prefetch).await?;
        self.report.read_bytes += batches
            .iter()
            .flatten()
            .map(|batch| batch.size_in_bytes() as u64)
            .sum::<u64>();
        Ok(batches)
    }
}

/// Runs work that needs the processor or the temporary files.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, TieringError> {
    let done = strandline_env::spawn_blocking(work).await;
    done.map_err(|_| TieringError::Cancelled)?
        .map_err(TieringError::Scratch)
}
