//! Copies a chain to a local directory. Rules: K-7.

use std::path::Path;

use bytes::Bytes;

use super::chain::PartitionChain;
use crate::chain_copy::{ChainCopy, ChainFacts, blocking, check_object, read_object, write_object};
use crate::error::{TieringError, retry_corrupt};
use crate::manifest::SegmentEntry;
use crate::read::segment::SegmentRef;
use crate::segment_object::SegmentTail;

/// Makes `folder` a copy of the newest known manifest's objects. Downloads only those that it lacks.
pub(super) async fn download(
    chain: &PartitionChain,
    folder: &Path,
    now_ms: i64,
) -> Result<ChainCopy, TieringError> {
    let view = chain.view();
    let entries = view.segments_from(0).await?;
    let mut aborted = Vec::new();
    for entry in entries.iter().filter(|entry| !entry.is_gap()) {
        let to = folder.to_owned();
        let own = entry.clone();
        let tail = match blocking(move || read_object(&to, &own)).await {
            Ok((_, tail)) => tail,
            Err(_) => {
                let (bytes, tail) = retry_corrupt(|| download_whole(chain, entry)).await?;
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
    chain: &PartitionChain,
    entry: &SegmentEntry,
) -> Result<(Bytes, SegmentTail), TieringError> {
    let segment = SegmentRef::new(chain.keys(), entry.clone(), u64::from(entry.block_bytes));
    let read = segment.read(chain.bucket(), 0..entry.object_bytes).await?;
    let checked =
        read.and_then(|object| Ok((object.bytes.clone(), check_object(entry, &object.bytes)?)));
    checked.map_err(|error| TieringError::undecodable(&segment.key, error))
}
