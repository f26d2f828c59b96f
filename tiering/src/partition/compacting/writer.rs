//! Uploads the pieces of a round while it reads on, and commits them oldest first. Rules: K-1.

use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures::channel::mpsc::Receiver;
use futures::{StreamExt, TryStreamExt};

use super::round::Terms;
use crate::compaction::options::CompactionReport;
use crate::compaction::piece::Piece;
use crate::error::TieringError;
use crate::manifest::SegmentEntry;
use crate::partition::RemotePartition;
use crate::partition::merge::MERGED_TAG;
use crate::partition::replacing::{Replaced, Staged};
use crate::upload::source::SegmentSource;

/// The content of the next object.
pub(super) struct Output {
    pub(super) piece: Piece,
    /// Retention takes this time for records without a timestamp.
    pub(super) created_ms: i64,
    /// The segments that this piece and the uncommitted ones before it replace. Empty if more follow.
    pub(super) replaces: Vec<SegmentEntry>,
}

/// Keeps the sweep away from uncommitted objects until it is dropped.
struct Uncommitted<'a>(&'a RemotePartition);

impl Drop for Uncommitted<'_> {
    fn drop(&mut self) {
        *self.0.replacing.lock() = 0..0;
    }
}

/// Returns the written and the replaced bytes. Stops at the first failure.
pub(super) async fn run(
    terms: Terms<'_>,
    outputs: Receiver<Output>,
) -> Result<CompactionReport, TieringError> {
    let partition = terms.partition;
    let _uncommitted = Uncommitted(terms.partition);
    let uploads = outputs.map(|it| upload(terms, it));
    let mut uploads = pin!(uploads.buffered(terms.options.parallel_uploads.max(1)));
    let mut report = CompactionReport::default();
    let mut staged = Vec::new();
    while let Some((next, old)) = uploads.try_next().await? {
        report.written_bytes += next.0.entry.object_bytes;
        staged.push(next);
        let Some(end) = old.last().map(SegmentEntry::next_offset) else {
            continue;
        };
        terms.check_wanted()?;
        partition
            .replace(Replaced::These(&old), &staged, terms.epoch, terms.now_ms())
            .await?;
        partition.replacing.lock().start = end;
        report.replaced_bytes += old.iter().map(|it| it.object_bytes).sum::<u64>();
        staged.clear();
    }
    Ok(report)
}

async fn upload(
    terms: Terms<'_>,
    output: Output,
) -> Result<(Staged, Vec<SegmentEntry>), TieringError> {
    let partition = terms.partition;
    let piece = Arc::new(output.piece);
    {
        let mut replacing = partition.replacing.lock();
        if replacing.is_empty() {
            replacing.start = piece.base_offset();
        }
        replacing.end = piece.next_offset();
    }
    let mut staged = partition
        .stage(piece, terms.epoch, output.created_ms)
        .await?;
    staged.0.entry.tagged.set(MERGED_TAG, Bytes::new());
    Ok((staged, output.replaces))
}
