//! Turns an image into records, and creates a metadata directory from such records
//! (`strandline rebuild`).

use std::path::Path;

use strandline_types::BrokerId;

use crate::codec::DecodeError;
use crate::directory::{Directory, new_id};
use crate::error::OpenError;
use crate::image::Image;
use crate::invariants;
use crate::raft;
use crate::record::{self, Record};
use crate::retired;

/// This file is in the metadata directory until a rebuild has written all directories of the node.
pub const REBUILD_MARKER: &str = "rebuild-in-progress";

/// Returns `true` if a rebuild has begun with this metadata directory and has not finished.
pub fn has_unfinished_rebuild(dir: &Path) -> bool {
    dir.join(REBUILD_MARKER).try_exists().unwrap_or(false)
}

impl Image {
    /// Returns the records that produce this image from an empty one.
    pub fn records(&self) -> Vec<Record> {
        let mut records = Vec::new();
        self.for_each_record(|record| records.push(record));
        records
    }
}

/// Encodes records as in the metadata log.
pub fn encode_records(records: &[Record]) -> Vec<u8> {
    record::encode_records(records)
}

/// Reverses [`encode_records`].
pub fn decode_records(bytes: &[u8]) -> Result<Vec<Record>, DecodeError> {
    record::decode_records(bytes)
}

/// Generates a cluster id.
pub fn new_cluster_id() -> String {
    new_id()
}

/// Makes the node the only voter of a quorum that starts with `image` at `offset`. `dir` must hold
/// no metadata. The directory is complete only after this call has returned. Blocks on disk I/O.
pub async fn create_from_image(
    dir: &Path,
    node_id: BrokerId,
    image: &Image,
    offset: u64,
) -> Result<(), OpenError> {
    // A node with a broken image could never write a snapshot.
    invariants::check(image).map_err(OpenError::raft)?;
    let directory = Directory::open(dir, node_id, Some(image.cluster_id().to_owned()))?;
    directory.store_reading(retired::reading(image))?;
    raft::begin_with(dir, image, offset, directory.raft_id().id).await
}
