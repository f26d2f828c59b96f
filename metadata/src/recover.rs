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
    let no_cluster = || {
        OpenError::Raft(format!(
            "{} belongs to no cluster: there is nothing to recover",
            dir.display()
        ))
    };
    // Opening creates files, and the operator's next step may be a rebuild, which needs an empty directory.
    if Directory::is_unformatted(dir) {
        return Err(no_cluster());
    }
    let directory = Directory::open(dir, node_id, None)?;
    let cluster_id = directory.cluster_id().ok_or_else(no_cluster)?.to_owned();
    let raft_id = directory.raft_id().next();
    let recovered = raft::recover(dir, &cluster_id, raft_id.id).await?;
    directory.set_raft_id(raft_id)?;
    Ok(recovered)
}

/// Returns the cluster that a metadata directory belongs to. Creates no files.
pub fn stored_cluster_id(dir: &Path) -> Option<String> {
    let text = std::fs::read_to_string(dir.join("meta.properties")).ok()?;
    let id = text
        .lines()
        .find_map(|line| line.strip_prefix("cluster.id="));
    Some(id?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_empty_directory_stays_empty() {
        let dir = tempfile::tempdir().unwrap();
        assert!(recover(dir.path(), BrokerId(1)).await.is_err());
        assert_eq!(dir.path().read_dir().unwrap().count(), 0);
    }
}
