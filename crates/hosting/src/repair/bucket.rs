//! Confirms that an object is damaged, and replaces it from an intact copy. Rules: H-14.
//!
//! **Crash safety**: a replacement is one commit. Until then, all replicas keep the object's records.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use strandline_env::Pool;
use strandline_metadata::HandOver;
use strandline_tiering::{ChainObject, RemotePartition, SegmentEntry, TieringError};
use strandline_types::{BrokerId, LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::partition::suspected_damage::SuspectObject;
use crate::peers::{Answer, Question};
use crate::tier_state::lineage;
use crate::tiering::upload::Uploader;

/// A leader's repair of its chain.
pub(super) struct ObjectRepair<'a> {
    pub(super) partition: &'a Partition,
    pub(super) remote: &'a Arc<RemotePartition>,
    pub(super) epoch: LeaderEpoch,
    pub(super) io: &'a Pool,
}

impl ObjectRepair<'_> {
    /// Returns `true` once the chain has the object intact, or no longer needs it.
    pub(super) async fn repair(
        &self,
        key: &str,
        known: &SuspectObject,
    ) -> Result<bool, TieringError> {
        let partition = self.partition;
        let remote = self.remote;
        let Some(object) = remote.scrubber().find_object(key).await? else {
            return Ok(true);
        };
        let starts = self.pin(key).await;
        let stamp = remote.scrubber().stamp_of(key).await?;
        let now_ms = partition.clock.monotonic_ms();
        let has_changed = known.confirmed != Some(stamp);
        if has_changed || stamp.is_some() && known.is_check_due(now_ms) {
            match remote.scrubber().check(&object, Duration::ZERO).await {
                Err(error) if error.damaged_key().is_some() => {}
                checked => return checked.map(|()| true),
            }
            // Retention or compaction may have removed it in the meantime, also on a deposed leader.
            if !matches!(object, ChainObject::Manifest(_)) {
                remote.chain().refresh().await?;
            }
            if remote.scrubber().find_object(key).await?.is_none() {
                return Ok(true);
            }
            let first_ms = if has_changed {
                now_ms
            } else {
                known.checked_ms.0
            };
            self.note(key, |suspect| {
                suspect.confirmed = Some(stamp);
                suspect.checked_ms = (first_ms, now_ms);
            });
        }
        lineage::check(partition, remote, self.epoch)?;
        let offsets = object.offsets();
        let is_missing = stamp.is_none();
        if let Some(source) = self.replace(&object).await? {
            partition
                .broker_context
                .suspected_damage
                .repaired_in_bucket
                .fetch_add(1, Ordering::Relaxed);
            tracing::warn!(partition = %partition.id, key, ?offsets, is_missing, source, "repaired an object that was damaged or missing in the bucket");
            return Ok(true);
        }
        if !self.hand_over(&object, starts).await && !known.is_reported {
            self.note(key, |suspect| suspect.is_reported = true);
            tracing::error!(
                partition = %partition.id, key, ?offsets, is_missing,
                "an object is damaged or missing in the bucket, and no running replica has all its records: restore it from an earlier version"
            );
        }
        Ok(false)
    }

    fn note(&self, key: &str, change: impl FnOnce(&mut SuspectObject)) {
        let suspected_damage = &self.partition.broker_context.suspected_damage;
        let own = self.partition.identity();
        suspected_damage.with(own, |damage| damage.objects.get_mut(key).map(change));
    }

    /// Makes all replicas keep the object's records. Returns where the others' logs start.
    async fn pin(&self, key: &str) -> Vec<(BrokerId, Offset)> {
        let partition = self.partition;
        let broker_context = &self.partition.broker_context;
        broker_context.suspected_damage.add_object(
            partition.identity(),
            key,
            true,
            partition.clock.monotonic_ms(),
        );
        let members = partition.members();
        let mut starts = Vec::new();
        for id in broker_context
            .others()
            .into_iter()
            .filter(|id| members.replicas.contains(id))
        {
            let question = Question::Damaged {
                partition: partition.identity(),
                key: key.to_owned(),
            };
            if let Some(peer_brokers) = broker_context.health.peer_brokers.get()
                && let Ok(Answer::LocalStart(Some(start))) = peer_brokers.ask(id, question).await
            {
                starts.push((id, start));
            }
        }
        starts
    }

    /// Lets the other replicas delete the object's records. A pin that this misses ends by itself.
    pub(super) async fn unpin(&self, key: &str) {
        let partition = self.partition;
        let members = self.partition.members();
        let Some(peer_brokers) = partition.broker_context.health.peer_brokers.get() else {
            return;
        };
        for id in partition
            .broker_context
            .others()
            .into_iter()
            .filter(|id| members.replicas.contains(id))
        {
            let _ = peer_brokers
                .ask(id, Question::Intact(partition.identity(), key.to_owned()))
                .await;
        }
    }

    /// Returns the source of the intact copy, if this broker has one.
    async fn replace(&self, object: &ChainObject) -> Result<Option<&'static str>, TieringError> {
        let partition = self.partition;
        let remote = self.remote;
        let epoch = self.epoch;
        let ChainObject::Segment(entry) = object else {
            let is_done = remote
                .repairer()
                .rewrite(object, epoch, partition.clock.now_ms())
                .await?;
            return Ok(is_done.then_some("the leader's memory"));
        };
        if let Some(copy) = partition.broker_context.copies.any(partition.identity())
            && remote.repairer().put_back_from(&copy, entry, epoch).await?
        {
            return Ok(Some("the local copy of the chain"));
        }
        if intact_from(partition) > self.live_start(entry) {
            return Ok(None);
        }
        self.upload(entry).await.map(|()| Some("the log"))
    }

    fn live_start(&self, entry: &SegmentEntry) -> Offset {
        entry.base_offset.max(self.partition.log.log_start_offset())
    }

    async fn upload(&self, damaged: &SegmentEntry) -> Result<(), TieringError> {
        let partition = self.partition;
        let remote = self.remote;
        let epoch = self.epoch;
        let uploader = Uploader {
            partition,
            remote,
            epoch,
            io: self.io,
            now_ms: partition.clock.now_ms(),
            max_ranges: 1,
        };
        let offsets = remote.repairer().offsets_to_repair(damaged);
        // The chain must first learn the log's new start.
        if offsets.start < self.live_start(damaged) {
            return Err(TieringError::SegmentsChanged);
        }
        let staged = uploader.stage(offsets).await?;
        remote
            .repairer()
            .repair(damaged, &staged, epoch, partition.clock.now_ms())
            .await
    }

    /// Gives the leadership to a replica that has the records. Returns `false` if none takes it.
    async fn hand_over(&self, object: &ChainObject, starts: Vec<(BrokerId, Offset)>) -> bool {
        let partition = self.partition;
        let leader_epoch = self.epoch;
        let ChainObject::Segment(entry) = object else {
            return false;
        };
        let Some(peer_brokers) = partition.broker_context.health.peer_brokers.get() else {
            return false;
        };
        for (successor, _) in starts
            .into_iter()
            .filter(|start| start.1 <= self.live_start(entry))
        {
            let request = HandOver {
                partition: partition.identity(),
                leader_epoch,
                successor,
            };
            if matches!(peer_brokers.hand_over(request).await, Ok(true)) {
                tracing::info!(partition = %partition.id, %successor, "another replica takes over, because it has the records of a damaged object");
                return true;
            }
        }
        false
    }
}

/// Returns the offset from which the log can replace tiered records. It must have all later tombstones (K-4).
pub(super) fn intact_from(partition: &Partition) -> Offset {
    let log = &partition.log;
    log.local_log_start_offset()
        .max(log.compaction().tombstones().removed_end())
}
