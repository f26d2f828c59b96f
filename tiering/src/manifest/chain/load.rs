//! Finds and reads the newest manifest.

use std::sync::Arc;

use bytes::Bytes;
use strandline_types::NO_PARTITION_LEADER_EPOCH;

use super::{Chain, ChainIdentity, Head};
use crate::error::TieringError;
use crate::manifest::Manifest;
use crate::manifest::codec::OLDEST_READER;
use crate::wire::TaggedFields;

impl Chain {
    pub(super) async fn newest_number(&self) -> Result<Option<u64>, TieringError> {
        // List everything. Starting from the known number would miss a chain that was deleted and
        // recreated.
        let listed = self.bucket.list(&self.keys.manifests(), None).await?;
        Ok(listed
            .iter()
            .filter_map(|object| self.keys.parse_manifest(&object.key))
            .max())
    }

    pub(super) async fn reload(&self, head: &mut Head) -> Result<(), TieringError> {
        // If the chain advances, the listed manifest may be pruned before we read it.
        for _ in 0..3 {
            let started = self.now();
            let Some(number) = self.newest_number().await? else {
                self.publish(head, Arc::new(self.identity.empty()), started);
                return Ok(());
            };
            if head.certain && number == head.manifest.number {
                head.confirmed = started;
                return Ok(());
            }
            let key = self.keys.manifest(number);
            let manifest = match self.read(&key, number).await {
                Err(TieringError::Bucket(error)) if error.is_not_found() => continue,
                other => other?,
            };
            self.publish(head, Arc::new(manifest), started);
            return Ok(());
        }
        Err(TieringError::corrupt(
            &self.keys.manifests(),
            "the newest listed manifest was not found in three attempts",
        ))
    }

    pub(super) async fn read(&self, key: &str, number: u64) -> Result<Manifest, TieringError> {
        let bytes = self.bucket.get(key).await?;
        match self.decode(key, &bytes, number) {
            Err(error) if error.is_corruption() => {
                // Read again, in case the data was corrupted in transit.
                let again = self.bucket.get(key).await?;
                self.decode(key, &again, number)
            }
            other => other,
        }
    }

    pub(super) fn decode(
        &self,
        key: &str,
        bytes: &Bytes,
        number: u64,
    ) -> Result<Manifest, TieringError> {
        let manifest = Manifest::decode(key, bytes)?;
        let ours = manifest.cluster_id == self.identity.cluster_id
            && manifest.topic_id == self.identity.topic_id
            && manifest.partition == self.identity.partition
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
}

impl ChainIdentity {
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
