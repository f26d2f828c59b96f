//! Implements `strandline metadata recover`, which creates a single-voter quorum from a surviving
//! voter's metadata.

use std::path::Path;

use strandline_types::BrokerId;

use crate::directory::Directory;
use crate::error::OpenError;
use crate::raft::{self, Recovered};

/// Makes a stopped node the only voter after the majority of the quorum is permanently lost. Blocks
/// on disk I/O.
///
/// All entries in the node's log are kept, even if they were not committed. Entries that only the
/// lost voters had are lost. Other voters of the old quorum rejoin with an empty log when they
/// start.
///
/// # Errors
/// Fails if the directory is in use, cannot be read, has no cluster id, or belongs to another node.
pub async fn recover(dir: &Path, node_id: BrokerId) -> Result<Recovered, OpenError> {
    let directory = Directory::open(dir, node_id, None)?;
    let Some(cluster_id) = directory.cluster_id().map(str::to_owned) else {
        return Err(OpenError::Raft(format!(
            "{} belongs to no cluster: there is nothing to recover",
            dir.display()
        )));
    };
    let raft_id = directory.raft_id().next();
    let recovered = raft::recover(dir, &cluster_id, raft_id.id).await?;
    directory.set_raft_id(raft_id)?;
    Ok(recovered)
}
