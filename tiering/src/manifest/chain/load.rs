//! Finds and reads the newest manifest.

use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::ObjectInfo;
use strandline_types::NO_PARTITION_LEADER_EPOCH;

use super::{Chain, ChainIdentity, Head};
use crate::error::{TieringError, retry_corrupt};
use crate::manifest::Manifest;
use crate::manifest::codec::OLDEST_READER;
use crate::wire::TaggedFields;

impl Chain {
    /// Returns the number and the metadata of the newest manifest.
    pub(super) async fn list_newest(&self) -> Result<Option<(u64, ObjectInfo)>, TieringError> {
        self.list_newest_from(0).await
    }

    /// Like [`Chain::list_newest`], but skips the numbers below `first`. In a versioned bucket, each
    /// pruned manifest leaves a marker that slows a listing from the start.
    pub(super) async fn list_newest_from(
        &self,
        first: u64,
    ) -> Result<Option<(u64, ObjectInfo)>, TieringError> {
        let after = (first > 1).then(|| self.keys.manifest(first - 1));
        let listed = self
            .bucket
            .list(&self.keys.manifests(), after.as_deref())
            .await?;
        let mut newest_first = listed.into_iter().rev();
        Ok(newest_first.find_map(|object| Some((self.keys.parse_manifest(&object.key)?, object))))
    }

    pub(super) async fn reload(&self, head: &mut Head) -> Result<(), TieringError> {
        for _ in 0..3 {
            let Some((number, listed)) = self.list_newest().await? else {
                if self.put_back(head, None).await? {
                    continue;
                }
                self.publish(head, Arc::new(self.identity.empty()));
                return Ok(());
            };
            // The head is never written twice, and memory may have its only intact copy.
            if number == head.manifest.number {
                head.certain = true;
                return Ok(());
            }
            if let Some(manifest) = retry_corrupt(|| self.read(&listed, number)).await? {
                if self.put_back(head, Some(&manifest)).await? {
                    continue;
                }
                self.publish(head, Arc::new(manifest));
                return Ok(());
            }
        }
        Err(TieringError::Outpaced {
            key: self.keys.manifests(),
        })
    }

    /// Stores this leader's last manifest again if the bucket has lost it, unless a later leader has continued without it.
    async fn put_back(&self, head: &Head, listed: Option<&Manifest>) -> Result<bool, TieringError> {
        let ours = &head.manifest;
        let is_earlier = |it: &Manifest| {
            it.number < ours.number && it.leader_epoch <= ours.leader_epoch && !it.deleted
        };
        let is_lost = ours.number > 0 && !ours.deleted && listed.is_none_or(is_earlier);
        if !is_lost || self.check_leader(ours.leader_epoch).is_err() {
            return Ok(false);
        }
        let key = self.keys.manifest(ours.number);
        self.bucket.put_new(&key, ours.encode()).await?;
        tracing::warn!(
            key,
            "the newest manifest was missing: stored it again from memory"
        );
        Ok(true)
    }

    /// Reads a listed manifest. Returns `None` if it may have been pruned since the listing.
    async fn read(
        &self,
        listed: &ObjectInfo,
        number: u64,
    ) -> Result<Option<Manifest>, TieringError> {
        let (bytes, found) = match self.bucket.get_with_info(&listed.key).await {
            Err(error) if error.is_not_found() => return Ok(None),
            response => response?,
        };
        // T-11: a deposed leader may have written the pruned number again.
        let is_same = found.e_tag.is_some() && found.e_tag == listed.e_tag;
        if !is_same
            && self
                .list_newest()
                .await?
                .is_none_or(|(newest, _)| newest != number)
        {
            return Ok(None);
        }
        let mut manifest = self.decode(&listed.key, &bytes, number)?;
        self.fold(&mut manifest, bytes.len() as u64);
        Ok(Some(manifest))
    }

    fn decode(&self, key: &str, bytes: &Bytes, number: u64) -> Result<Manifest, TieringError> {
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
