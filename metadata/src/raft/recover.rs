//! Builds the first snapshot of a new quorum from the snapshot and log of a surviving voter.
//!
//! **Crash safety.** The new snapshot is written before the old log is moved to `replaced-…`, and
//! it contains all entries of that log. An interrupted recovery can therefore be run again.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use openraft::storage::RaftLogStorage;
use openraft::{BasicNode, EntryPayload};

use crate::delta::Delta;
use crate::error::OpenError;
use crate::image::Image;
use crate::raft::log_store::{LogStore, LogStoreOptions};
use crate::raft::snapshot::{self, SnapshotStore};
use crate::raft::types::{LeaderId, LogId, Membership, SnapshotMeta, StoredMembership, Vote};
use crate::record::{GenerationRecord, Record};

/// A summary of the recovered metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Recovered {
    /// The offset of the last recovered log entry.
    pub offset: i64,
    /// The number of recovered topics.
    pub topics: usize,
    /// How many times this cluster has been recovered.
    pub generation: u64,
}

/// Makes `raft_id` the only voter of a new quorum that starts with all metadata in `dir`.
pub(crate) async fn recover(
    dir: &Path,
    cluster_id: &str,
    raft_id: u64,
) -> Result<Recovered, OpenError> {
    let log = dir.join("log");
    let snapshots = dir.join("snapshots");
    for path in [&log, &snapshots] {
        strandline_env::files::create_folders(path).map_err(OpenError::io("create", path))?;
    }
    let (store, found) = SnapshotStore::open(&snapshots, cluster_id)?;
    let (meta, image) =
        found.unwrap_or_else(|| (SnapshotMeta::default(), Image::empty(cluster_id)));
    let (last, image) = replay(&log, meta.last_log_id, image)?;
    let Some(last) = last else {
        return Err(OpenError::Raft(format!(
            "{} has no metadata",
            dir.display()
        )));
    };
    let generation = image.generation() + 1;
    let record = Record::Generation(GenerationRecord { generation });
    let image = image.after(&[record]);
    let image = image.map_err(OpenError::raft)?;
    let id = LogId {
        leader_id: LeaderId {
            term: last.leader_id.term + 1,
            node_id: raft_id,
        },
        index: last.index + 1,
    };
    write_snapshot(&store, &snapshots, id, &image)?;
    let aside = dir.join(format!("replaced-generation-{}", generation - 1));
    fs::rename(&log, &aside).map_err(OpenError::io("set aside", &log))?;
    begin_log(&log, id.leader_id).await?;
    Ok(Recovered {
        offset: last.index.try_into().unwrap_or(i64::MAX),
        topics: image.topics().len(),
        generation,
    })
}

/// Makes `raft_id` the only voter of a new quorum that starts with `image` at `index`.
pub(crate) async fn begin_with(
    dir: &Path,
    image: &Image,
    index: u64,
    raft_id: u64,
) -> Result<(), OpenError> {
    let snapshots = dir.join("snapshots");
    strandline_env::files::create_folders(&snapshots)
        .map_err(OpenError::io("create", &snapshots))?;
    let (store, _) = SnapshotStore::open(&snapshots, image.cluster_id())?;
    let leader_id = LeaderId {
        term: 1,
        node_id: raft_id,
    };
    let image = Delta::new(image).finish(index.cast_signed(), leader_id.term);
    write_snapshot(&store, &snapshots, LogId { leader_id, index }, &image)?;
    begin_log(&dir.join("log"), leader_id).await
}

/// Writes a snapshot whose only voter is the leader in `id`.
fn write_snapshot(
    store: &SnapshotStore,
    folder: &Path,
    id: LogId,
    image: &Image,
) -> Result<(), OpenError> {
    let raft_id = id.leader_id.node_id;
    let alone = BTreeMap::from([(raft_id, BasicNode::default())]);
    let voters = vec![BTreeSet::from([raft_id])];
    let membership = Membership::new(voters, alone).map_err(OpenError::raft)?;
    let meta = SnapshotMeta {
        last_log_id: Some(id),
        last_membership: StoredMembership::new(Some(id), membership),
    };
    let written = store.put(&meta, &snapshot::encode(&meta, image));
    written.map_err(OpenError::io("write a snapshot in", folder))?;
    Ok(())
}

/// Creates an empty log with a vote for `leader_id`, so that the node's term is not older than the
/// snapshot's term.
async fn begin_log(log: &Path, leader_id: LeaderId) -> Result<(), OpenError> {
    strandline_env::files::create_folders(log).map_err(OpenError::io("create", log))?;
    let mut store = LogStore::open(log, LogStoreOptions::default(), None)?;
    let vote = Vote {
        leader_id,
        committed: false,
    };
    store
        .save_vote(&vote)
        .await
        .map_err(OpenError::io("write", log))?;
    store.stop();
    Ok(())
}

/// Applies the entries of a log after `applied`.
fn replay(
    log: &Path,
    applied: Option<LogId>,
    mut image: Image,
) -> Result<(Option<LogId>, Image), OpenError> {
    let store = LogStore::open(log, LogStoreOptions::default(), None)?;
    let first = applied.map_or(0, |id| id.index + 1);
    let entries = store.read(first.., usize::MAX);
    let entries = entries.map_err(OpenError::io("read", log))?;
    let mut last = applied;
    for entry in entries {
        if let EntryPayload::Normal(batch) = &entry.payload {
            let mut delta = Delta::new(&image);
            // Skip an inconsistent entry, as the voters did.
            let _ = delta.replay_all(&batch.0);
            image = delta.finish(image.offset(), entry.log_id.leader_id.term);
        }
        last = Some(entry.log_id);
    }
    store.stop();
    let (offset, epoch) = last.map_or((-1, 0), |id| {
        (
            i64::try_from(id.index).unwrap_or(i64::MAX),
            id.leader_id.term,
        )
    });
    Ok((last, Delta::new(&image).finish(offset, epoch)))
}
