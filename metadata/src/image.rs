//! The metadata image: the immutable cluster state at one offset of the metadata log.
//!
//! Images are cheap to clone and compare. They supply the data for rules A-20…A-28. Invariants
//! M-1…M-6 are in `invariants.rs`.

mod acls;
mod cluster;
mod configs;
mod features;
mod partition;
mod producer_ids;
mod quotas;
pub(crate) mod retention;
mod rewind_history;
mod scram;
mod sorted_map;
mod topics;
mod undo;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strandline_types::{BrokerId, Retention};

use crate::record::{
    BalanceRecord, BucketRecord, CopiedAcls, CutRecord, GenerationRecord, ImportRecord, Record,
};

pub use acls::AclsImage;
pub(crate) use acls::{AclGeneration, WILDCARD, acl_of};
pub use cluster::{BrokerImage, ClusterImage};
pub use configs::{ConfigMap, ConfigsImage};
pub use features::FeaturesImage;
pub use partition::PartitionImage;
pub use producer_ids::ProducerIdsImage;
pub use quotas::{AppliedQuota, QuotaValues, QuotasImage};
pub use rewind_history::RewindHistory;
pub use scram::ScramImage;
pub(crate) use sorted_map::Change;
pub use topics::{TopicImage, TopicsImage};
pub use undo::{RetentionHold, UndoImage};

/// The dynamic broker setting whose value `*` cordons the broker (KIP-1066).
pub(crate) const CORDONED: &str = "cordoned.log.dirs";

/// All cluster metadata at one offset. Cloning copies only a few pointers.
#[derive(Debug, Clone)]
pub struct Image {
    pub(crate) cluster_id: Arc<str>,
    pub(crate) offset: i64,
    pub(crate) changed_offset: i64,
    pub(crate) epoch: u64,
    pub(crate) generation: u64,
    pub(crate) balance_request: Option<i64>,
    pub(crate) bucket: Option<Arc<BucketRecord>>,
    pub(crate) cuts: CutRecord,
    pub(crate) cluster: ClusterImage,
    pub(crate) topics: TopicsImage,
    pub(crate) configs: ConfigsImage,
    pub(crate) quotas: QuotasImage,
    pub(crate) acls: AclsImage,
    pub(crate) producer_ids: ProducerIdsImage,
    pub(crate) features: FeaturesImage,
    pub(crate) scram: ScramImage,
    pub(crate) undo: UndoImage,
    pub(crate) rewind_history: RewindHistory,
    pub(crate) import: Option<Arc<ImportRecord>>,
    pub(crate) copied_acls: Option<Arc<CopiedAcls>>,
}

impl Image {
    /// Creates an image with no records applied.
    pub fn empty(cluster_id: &str) -> Self {
        Self {
            cluster_id: cluster_id.into(),
            offset: -1,
            changed_offset: -1,
            epoch: 0,
            generation: 0,
            balance_request: None,
            bucket: None,
            cuts: CutRecord::default(),
            cluster: ClusterImage::default(),
            topics: TopicsImage::default(),
            configs: ConfigsImage::default(),
            quotas: QuotasImage::default(),
            acls: AclsImage::default(),
            producer_ids: ProducerIdsImage::default(),
            features: FeaturesImage::default(),
            scram: ScramImage::default(),
            undo: UndoImage::default(),
            rewind_history: RewindHistory::default(),
            import: None,
            copied_acls: None,
        }
    }

    /// Returns `true` if no node has chosen the cluster's first feature levels yet.
    pub(crate) fn is_new(&self) -> bool {
        self.features().is_empty() && self.cluster().brokers().next().is_none()
    }

    /// Returns the cluster id, which never changes.
    pub fn cluster_id(&self) -> &str {
        &self.cluster_id
    }

    /// Returns the offset of the last log entry in this image, or -1 if there is none. Later images
    /// have higher offsets.
    pub fn offset(&self) -> i64 {
        self.offset
    }

    /// Like [`Image::offset`], but without the entries that only number a heartbeat. It is the same
    /// in two images of one node only if nothing else has changed between them.
    pub fn changed_offset(&self) -> i64 {
        self.changed_offset
    }

    /// Returns the epoch of the controller that wrote the last entry.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Returns how many times an operator has recovered the quorum from a surviving voter.
    pub fn generation(&self) -> u64 {
        self.generation
    }

    /// Returns the cluster's bucket, if any.
    pub fn bucket(&self) -> Option<&BucketRecord> {
        self.bucket.as_deref()
    }

    /// Returns the newest heartbeat and cut in the bucket. An upgraded cluster learns both with its next heartbeat.
    pub fn cuts(&self) -> CutRecord {
        self.cuts
    }

    /// Returns the registered brokers.
    pub fn cluster(&self) -> &ClusterImage {
        &self.cluster
    }

    /// Returns `true` if a broker must get no new replicas, because it is cordoned or draining.
    pub fn is_cordoned(&self, id: BrokerId) -> bool {
        let dirs = self.configs.broker(id).and_then(|own| own.get(CORDONED));
        self.cluster.is_draining(id) || dirs.is_some_and(|dirs| dirs.contains('*'))
    }

    /// Returns the id of the operator's request that the balancer works on.
    pub fn balance_request(&self) -> Option<i64> {
        self.balance_request
    }

    /// Returns the topics and their partitions.
    pub fn topics(&self) -> &TopicsImage {
        &self.topics
    }

    /// Returns the config overrides of all resources.
    pub fn configs(&self) -> &ConfigsImage {
        &self.configs
    }

    /// Returns the client quotas.
    pub fn quotas(&self) -> &QuotasImage {
        &self.quotas
    }

    /// Returns the ACLs.
    pub fn acls(&self) -> &AclsImage {
        &self.acls
    }

    /// Returns the state of producer id allocation.
    pub fn producer_ids(&self) -> ProducerIdsImage {
        self.producer_ids
    }

    /// Returns the finalized features.
    pub fn features(&self) -> &FeaturesImage {
        &self.features
    }

    /// Returns the SCRAM credentials.
    pub fn scram(&self) -> &ScramImage {
        &self.scram
    }

    /// Returns what can be undone.
    pub fn undo(&self) -> &UndoImage {
        &self.undo
    }

    /// Returns `None` until an import has listed the ACLs that it copies.
    pub fn copied_acls(&self) -> Option<&CopiedAcls> {
        self.copied_acls.as_deref()
    }

    /// Returns the running import from another cluster.
    pub fn import(&self) -> Option<&Arc<ImportRecord>> {
        self.import.as_ref()
    }

    /// Returns the default retention of each broker that has registered its own.
    pub fn default_retentions(&self) -> impl Iterator<Item = (BrokerId, Retention)> {
        retention::defaults(&self.cluster, &self.configs)
    }

    /// Returns the longest of those, which applies on all brokers (H-2).
    pub fn default_retention(&self) -> Option<Retention> {
        let all = self.default_retentions().map(|(_, retention)| retention);
        all.reduce(Retention::longest)
    }

    /// Returns the values that the brokers have for their other defaults that remove data (H-12).
    pub fn broker_defaults(&self) -> BTreeMap<String, BTreeSet<String>> {
        retention::values(&self.cluster, &self.configs)
    }

    /// Returns the partitions' rewinds.
    pub fn rewind_history(&self) -> &RewindHistory {
        &self.rewind_history
    }

    /// Calls `each` with the records that rebuild this image, in replay order. These records form
    /// the body of a snapshot.
    pub(crate) fn for_each_record(&self, mut each: impl FnMut(Record)) {
        if self.generation > 0 {
            each(Record::Generation(GenerationRecord {
                generation: self.generation,
            }));
        }
        if let Some(bucket) = &self.bucket {
            each(Record::Bucket((**bucket).clone()));
        }
        if self.cuts != CutRecord::default() {
            each(Record::Cut(self.cuts));
        }
        self.features.records(&mut each);
        self.cluster.records(&mut each);
        if let request @ Some(_) = self.balance_request {
            each(Record::Balance(BalanceRecord { request }));
        }
        self.producer_ids.records(&mut each);
        self.topics.records(&mut each);
        self.acls.records(&mut each);
        self.configs.records(&mut each);
        self.quotas.records(&mut each);
        self.scram.records(&mut each);
        self.undo.records(&mut each);
        self.rewind_history.records(&mut each);
        if let Some(known) = self.copied_acls() {
            each(Record::CopiedAcls(Box::new(known.clone())));
        }
        if let Some(import) = &self.import {
            each(Record::Import(Some(Box::new((**import).clone()))));
        }
    }
}
