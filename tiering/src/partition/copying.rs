//! Copies a chain to a local directory, and an object back from there. Rules: K-7.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use strandline_types::LeaderEpoch;

use super::RemotePartition;
use crate::chain_copy::{ChainCopy, ChainFacts, blocking, check_object, read_object, write_object};
use crate::error::{TieringError, retry_corrupt};
use crate::manifest::SegmentEntry;
use crate::read::segment::SegmentRef;
use crate::segment_object::SegmentTail;

impl RemotePartition {
    /// Makes `folder` a copy of the newest known manifest's objects. Downloads only those that it lacks.
    pub async fn copy_to(&self, folder: &Path, now_ms: i64) -> Result<ChainCopy, TieringError> {
        let view = self.view();
        let entries = view.segments_from(0).await?;
        let mut aborted = Vec::new();
        for entry in entries.iter().filter(|it| !it.is_gap()) {
            let to = folder.to_owned();
            let own = entry.clone();
            let tail = match blocking(move || read_object(&to, &own)).await {
                Ok((_, tail)) => tail,
                Err(_) => {
                    let (bytes, tail) = retry_corrupt(|| self.download_whole(entry)).await?;
                    let to = folder.to_owned();
                    let own = entry.clone();
                    blocking(move || write_object(&to, &own, &bytes)).await?;
                    tail
                }
            };
            aborted.extend(tail.aborted);
        }
        let copy = ChainCopy::new(folder, ChainFacts::of(view.manifest()), entries, aborted);
        blocking(move || copy.save(now_ms).map(|()| copy)).await
    }

    async fn download_whole(
        &self,
        entry: &SegmentEntry,
    ) -> Result<(Bytes, SegmentTail), TieringError> {
        let segment = SegmentRef::new(&self.keys, entry.clone(), u64::from(entry.block_bytes));
        let read = segment.read(self.bucket(), 0..entry.object_bytes).await?;
        let checked = read.and_then(|it| Ok((it.bytes.clone(), check_object(entry, &it.bytes)?)));
        checked.map_err(|error| TieringError::undecodable(&segment.key, error))
    }

    /// Writes a segment object again from a copy. Returns `false` if the copy does not have it intact.
    pub async fn put_back_from(
        &self,
        copy: &Arc<ChainCopy>,
        entry: &SegmentEntry,
        epoch: LeaderEpoch,
    ) -> Result<bool, TieringError> {
        let copy = Arc::clone(copy);
        let own = entry.clone();
        match blocking(move || read_object(&copy.folder, &own)).await {
            // Another cluster owns a borrowed object.
            Ok((bytes, _)) if entry.lender().is_none() => self
                .put_back(&self.keys.object(entry), bytes, epoch)
                .await
                .map(|()| true),
            _ => Ok(false),
        }
    }
}
