//! Applies records to a metadata image and computes the differences between two images.

use std::sync::Arc;

use strandline_types::{TopicId, UndoKey};

use crate::error::ReplayError;
use crate::image::{Change, Image, TopicImage};
use crate::record::{ConfigResource, Record};

/// An image that records are being applied to.
#[derive(Debug)]
pub(crate) struct Delta {
    image: Image,
    /// The topics that were deleted or purged. A later record may keep them.
    removed: Vec<TopicId>,
    /// Whether a record has done more than number a heartbeat.
    has_changed: bool,
}

impl Delta {
    pub(crate) fn new(image: &Image) -> Self {
        Self {
            image: image.clone(),
            removed: Vec::new(),
            has_changed: false,
        }
    }

    /// Returns the image with the records applied so far.
    pub(crate) fn image(&self) -> &Image {
        &self.image
    }

    /// Applies one record. The caller must discard the delta after an error.
    pub(crate) fn replay(&mut self, record: &Record) -> Result<(), ReplayError> {
        self.has_changed |= !matches!(record, Record::Cut(_));
        let image = &mut self.image;
        match record {
            Record::RegisterBroker(record) => image.cluster.register(record),
            Record::UnregisterBroker(record) => image.cluster.unregister(record)?,
            Record::BrokerRegistrationChange(record) => image.cluster.change(record)?,
            Record::BrokerDrain(record) => image.cluster.drain(record)?,
            Record::Balance(record) => image.balance_request = record.request,
            Record::BrokerRetention(record) => image.cluster.set_retention(record)?,
            Record::BrokerHealth(record) => image.cluster.set_health(record)?,
            Record::KeptTopic(record) => image.undo.keep(record),
            Record::RetentionHold(record) => image.undo.set_hold(*record),
            Record::HideRecords(record) => image.undo.hide(record),
            Record::EndUndo(key) => {
                if let UndoKey::Topic(id) = key {
                    image.topics.forget_removal(*id);
                    self.removed.push(*id);
                }
                image.undo.end(*key);
            }
            Record::BrokerDefaults(record) => image.cluster.set_defaults(record)?,
            Record::Rewind(record) => image.rewind_history.rewind(record),
            Record::KeptOutcome(record) => image.rewind_history.keep_outcome(*record),
            Record::Torn(record) => image.rewind_history.list_torn(record),
            Record::RestoredTopic(record) => image.rewind_history.restore(record),
            Record::AbandonReplicas(id, index) => image.topics.abandon_replicas(*id, *index)?,
            Record::IntendedReplicas(id, index, count) => {
                image.topics.intend_replicas(*id, *index, *count)?;
            }
            Record::Import(record) => image.import = record.clone().map(Arc::from),
            Record::CopiedAcls(record) => image.copied_acls = Some(record.clone().into()),
            Record::TopicImport(id, import) => image.topics.set_import(*id, import.as_deref())?,
            Record::TopicPromoted(id, at_ms) => image.topics.set_promoted(*id, *at_ms)?,
            Record::BrokerLeaderships(record) => image.topics.begin_leaderships(record),
            Record::Topic(record) => image.topics.create(record)?,
            Record::Partition(record) => image.topics.add_partition(record)?,
            Record::PartitionChange(record) => image.topics.change_partition(record)?,
            Record::RemoveTopic(record) => {
                let name = image.topics.remove(record)?;
                self.removed.push(record.topic_id);
                image.configs.remove_all(&ConfigResource::topic(&name));
            }
            Record::AccessControlEntry(acl) => image.acls.add(acl),
            Record::RemoveAccessControlEntry(acl) => image.acls.remove(acl),
            Record::Config(record) => image.configs.replay(record),
            Record::ClientQuota(record) => image.quotas.replay(record),
            Record::FeatureLevel(record) => image.features.replay(record),
            Record::UserScramCredential(record) => image.scram.replay(record),
            Record::Bucket(record) => image.bucket = Some(Arc::new(record.clone())),
            Record::Cut(record) => image.cuts = *record,
            Record::Generation(record) => image.generation = record.generation,
            Record::ProducerIds(record) => image.producer_ids.replay(record)?,
        }
        Ok(())
    }

    /// Applies the records of one log entry atomically.
    pub(crate) fn replay_all(&mut self, records: &[Record]) -> Result<(), ReplayError> {
        let before = self.image.clone();
        for record in records {
            if let Err(error) = self.replay(record) {
                self.image = before;
                return Err(error);
            }
        }
        Ok(())
    }

    /// Returns the finished image. `offset` and `epoch` identify the last applied entry.
    pub(crate) fn finish(mut self, offset: i64, epoch: u64) -> Image {
        for id in self.removed {
            if self.image.topics.by_id(id).is_none() && self.image.undo.topic(id).is_none() {
                self.image.rewind_history.forget(id);
            }
        }
        if self.has_changed {
            self.image.changed_offset = offset;
        }
        self.image.offset = offset;
        self.image.epoch = epoch;
        self.image
    }
}

impl Image {
    /// Returns the image that results from applying `records` as the next log entry. Fails if a
    /// record is inconsistent with the image.
    pub fn after(&self, records: &[Record]) -> Result<Self, ReplayError> {
        let mut delta = Delta::new(self);
        for record in records {
            delta.replay(record)?;
        }
        Ok(delta.finish(self.offset + 1, self.epoch))
    }
}

/// The differences between two images. A recreated topic appears in both `deleted` and `created`.
#[derive(Debug, Default)]
pub struct ImageChanges {
    /// Topics that exist only in the new image, sorted by name.
    pub created: Vec<Arc<TopicImage>>,
    /// Topics that exist only in the old image, sorted by name.
    pub deleted: Vec<Arc<TopicImage>>,
    /// Topics whose partitions changed, as `(old, new)`.
    pub changed: Vec<(Arc<TopicImage>, Arc<TopicImage>)>,
    /// Resources whose overrides changed, including deleted topics.
    pub configs: Vec<ConfigResource>,
    /// Whether any broker registration changed.
    pub cluster: bool,
    /// Whether any finalized feature level changed.
    pub features: bool,
    /// Whether any ACL may have changed.
    pub acls: bool,
}

impl ImageChanges {
    /// Compares two images of the same cluster. The cost is proportional to the differences, plus
    /// about one pointer comparison per hundred topics.
    pub fn between(old: &Image, new: &Image) -> Self {
        let mut changes = Self {
            cluster: !new.cluster.is_same(&old.cluster),
            features: !new.features.is_same(&old.features),
            acls: !new.acls.is_same(&old.acls),
            ..Self::default()
        };
        for change in new.topics.changes_since(&old.topics) {
            match change {
                Change::Added(_, topic) => changes.created.push(Arc::clone(topic)),
                Change::Removed(_, topic) => changes.deleted.push(Arc::clone(topic)),
                Change::Touched(_, old, new) if old.id() != new.id() => {
                    changes.deleted.push(Arc::clone(old));
                    changes.created.push(Arc::clone(new));
                }
                Change::Touched(_, old, new) => {
                    if !Arc::ptr_eq(old, new) {
                        changes.changed.push((Arc::clone(old), Arc::clone(new)));
                    }
                }
            }
        }
        for change in new.configs.changes_since(&old.configs) {
            match change {
                Change::Added(resource, _) | Change::Removed(resource, _) => {
                    changes.configs.push(resource.clone());
                }
                Change::Touched(resource, old, new) => {
                    if !Arc::ptr_eq(old, new) && old != new {
                        changes.configs.push(resource.clone());
                    }
                }
            }
        }
        changes
    }
}

#[cfg(test)]
mod tests;
