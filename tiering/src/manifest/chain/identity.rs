//! Says whose chain this is, and rejects the manifests of others.

use bytes::Bytes;
use strandline_types::{NO_PARTITION_LEADER_EPOCH, TopicId};
use uuid::Uuid;

use crate::error::TieringError;
use crate::manifest::Manifest;
use crate::manifest::codec::OLDEST_READER;
use crate::wire::TaggedFields;

/// Identifies the chain's partition and the writer.
#[derive(Debug, Clone)]
pub(crate) struct ChainIdentity {
    pub(crate) cluster_id: String,
    pub(crate) topic_id: TopicId,
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) broker_id: i32,
    /// Id of this process. It distinguishes our manifests from those of other writers.
    pub(crate) writer_id: Uuid,
}

impl ChainIdentity {
    pub(super) fn decode(
        &self,
        key: &str,
        bytes: &Bytes,
        number: u64,
    ) -> Result<Manifest, TieringError> {
        let manifest = Manifest::decode(key, bytes)?;
        let ours = manifest.cluster_id == self.cluster_id
            && manifest.topic_id == self.topic_id
            && manifest.partition == self.partition
            && manifest.number == number;
        if ours {
            Ok(manifest)
        } else {
            Err(TieringError::corrupt(
                key,
                "its cluster, topic, partition or number does not match its key",
            ))
        }
    }

    pub(super) fn empty(&self) -> Manifest {
        Manifest {
            number: 0,
            writer_id: self.writer_id,
            broker_id: self.broker_id,
            leader_epoch: NO_PARTITION_LEADER_EPOCH,
            created_ms: 0,
            cluster_id: self.cluster_id.clone(),
            topic_id: self.topic_id,
            topic: self.topic.clone(),
            partition: self.partition,
            deleted: false,
            log_start_offset: 0,
            epochs: Vec::new(),
            sealed: Vec::new(),
            inline: Vec::new(),
            pending_deletes: Vec::new(),
            superseded: Vec::new(),
            oldest_reader: OLDEST_READER,
            tagged: TaggedFields::default(),
        }
    }
}
