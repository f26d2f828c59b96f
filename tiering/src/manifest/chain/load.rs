//! Finds and reads the newest manifest.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use strandline_bucket::ObjectInfo;
use strandline_types::NO_PARTITION_LEADER_EPOCH;

use super::{Chain, ChainIdentity, Head};
use crate::error::{TieringError, retry_corrupt};
use crate::manifest::codec::OLDEST_READER;
use crate::manifest::{Manifest, SegmentEntry, Superseded};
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

    /// Stores the leader's manifest again if the bucket has none, or an outdated one.
    async fn put_back(&self, head: &Head, listed: Option<&Manifest>) -> Result<bool, TieringError> {
        let ours = &head.manifest;
        let is_lost =
            ours.number > 0 && !ours.deleted && listed.is_none_or(|it| is_outdated(it, ours));
        let epoch = self.leadership.epoch();
        let Some(epoch) = epoch.filter(|it| is_lost && self.check_leader(*it).is_ok()) else {
            return Ok(false);
        };
        let (mut next, at_ms) = (Manifest::clone(ours), ours.created_ms);
        let late = listed.filter(|it| it.number > ours.number);
        let is_folded = ours.sealed.iter().any(|it| it.unwritten.is_some());
        if is_folded {
            self.seal_old_segments(&mut next, at_ms).await?;
        }
        // Other contents need another number.
        if is_folded || late.is_some() {
            let last = late.map_or(ours.number, |it| it.number);
            let between = late
                .iter()
                .flat_map(|it| &it.superseded)
                .map(|it| it.number)
                .filter(|it| *it > ours.number);
            let passed = BTreeSet::from_iter(between.chain([ours.number, last]));
            next.superseded.extend(
                passed
                    .into_iter()
                    .map(|number| Superseded { number, at_ms }),
            );
            next.number = last.saturating_add(1);
            next.writer_id = self.identity.writer_id;
            next.broker_id = self.identity.broker_id;
            next.leader_epoch = epoch;
        }
        let key = self.keys.manifest(next.number);
        self.bucket.put_new(&key, next.encode()).await?;
        tracing::warn!(
            key,
            "the newest manifest was missing or outdated: stored it again from memory"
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

/// Returns `true` if the listed head precedes `ours`, or is a lost manifest that has returned after the uploads reached its end.
fn is_outdated(listed: &Manifest, ours: &Manifest) -> bool {
    let precedes = listed.number < ours.number && listed.leader_epoch <= ours.leader_epoch;
    // A sweep may have deleted the first uploads of those records.
    let is_repeated = |last: &SegmentEntry| {
        !last.is_gap()
            && listed.leader_epoch < last.leader_epoch
            && listed.end_offset() == Some(last.next_offset())
    };
    let was_passed = listed.leader_epoch < ours.leader_epoch
        && (listed.end_offset() < ours.end_offset() || ours.inline.last().is_some_and(is_repeated));
    !listed.deleted && (precedes || was_passed)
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
