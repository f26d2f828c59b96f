//! Uploads the pieces of a round while it reads on, and commits them oldest first. Rules: K-1.

use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures::channel::mpsc::Receiver;
use futures::{StreamExt, TryStreamExt};

use super::round::RoundContext;
use crate::compaction::new_segment::NewSegment;
use crate::compaction::options::CompactionReport;
use crate::error::TieringError;
use crate::manifest::MERGED_TAG;
use crate::manifest::SegmentEntry;
use crate::partition::replacer::{Replaced, Replacer, Staged};
use crate::partition::uncommitted_offsets::UncommittedOffsets;
use crate::upload::source::SegmentSource;

/// The content of the next object.
pub(super) struct Output {
    pub(super) piece: NewSegment,
    /// Retention takes this time for records without a timestamp.
    pub(super) created_ms: i64,
    /// The segments that this piece and the uncommitted ones before it replace. Empty if more follow.
    pub(super) replaces: Vec<SegmentEntry>,
}

/// Uploads and commits the outputs of one round.
pub(super) struct Writer<'a> {
    pub(super) context: RoundContext<'a>,
    pub(super) replacer: &'a Replacer,
    pub(super) uncommitted: &'a UncommittedOffsets,
}

impl Writer<'_> {
    /// Returns the written and the replaced bytes. Stops at the first failure.
    pub(super) async fn run(
        &self,
        outputs: Receiver<Output>,
    ) -> Result<CompactionReport, TieringError> {
        let context = self.context;
        let _uncommitted = self.uncommitted.clear_on_drop();
        let uploads = outputs.map(|output| self.upload(output));
        let mut uploads = pin!(uploads.buffered(context.options.parallel_uploads.max(1)));
        let mut report = CompactionReport::default();
        let mut staged = Vec::new();
        while let Some((next, old)) = uploads.try_next().await? {
            report.written_bytes += next.object.entry.object_bytes;
            report.written_objects += 1;
            staged.push(next);
            let Some(end) = old.last().map(SegmentEntry::next_offset) else {
                continue;
            };
            context.check_wanted()?;
            self.replacer
                .replace(
                    Replaced::These(&old),
                    &staged,
                    context.epoch,
                    context.now_ms(),
                )
                .await?;
            self.uncommitted.remove_before(end);
            report.replaced_bytes += old.iter().map(|entry| entry.object_bytes).sum::<u64>();
            staged.clear();
        }
        Ok(report)
    }

    async fn upload(&self, output: Output) -> Result<(Staged, Vec<SegmentEntry>), TieringError> {
        let piece = Arc::new(output.piece);
        self.uncommitted
            .extend(piece.base_offset()..piece.next_offset());
        let mut staged = self
            .replacer
            .stage(piece, self.context.epoch, output.created_ms)
            .await?;
        staged.object.entry.tagged.set(MERGED_TAG, Bytes::new());
        Ok((staged, output.replaces))
    }
}
