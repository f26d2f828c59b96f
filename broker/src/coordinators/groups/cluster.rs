//! The view of the metadata and the settings that consumer groups and share groups use.

use std::sync::Arc;

use strandline_config::LiveConfig;
use strandline_group_coordinator::{Cluster, ShareTiming, Timing};
use strandline_hosting::topic_config;
use strandline_metadata::{ConfigResource, Image, ImageChanges};
use strandline_types::{Offset, ResourceType, TopicId};

use crate::cluster::client_metadata::ClientMetadata;

#[derive(Debug)]
pub(crate) struct ClusterView {
    pub(crate) image: Arc<Image>,
    /// The offset of the first image with the current topic names and ACLs.
    names_version: i64,
    /// Whether the topics that a principal may describe can depend on its address.
    pub(crate) has_acls_for_hosts: bool,
    config: Arc<LiveConfig>,
    metadata: ClientMetadata,
}

impl ClusterView {
    pub(super) fn new(metadata: ClientMetadata, config: Arc<LiveConfig>) -> Self {
        let image = metadata.image();
        Self {
            names_version: image.offset(),
            has_acls_for_hosts: has_acls_for_hosts(&image),
            image,
            config,
            metadata,
        }
    }

    /// Returns the view of a newer image.
    pub(super) fn next(&self, image: Arc<Image>) -> Self {
        let changes = ImageChanges::between(&self.image, &image);
        let has_same_names = changes.created.is_empty() && changes.deleted.is_empty();
        Self {
            names_version: match has_same_names && !changes.acls {
                true => self.names_version,
                false => image.offset(),
            },
            has_acls_for_hosts: match changes.acls {
                true => has_acls_for_hosts(&image),
                false => self.has_acls_for_hosts,
            },
            image,
            config: Arc::clone(&self.config),
            metadata: self.metadata.clone(),
        }
    }
}

fn has_acls_for_hosts(image: &Image) -> bool {
    let patterns = image.acls().iter();
    let of_topics = patterns.filter(|(resource, ..)| resource.kind == ResourceType::Topic);
    let mut entries = of_topics.flat_map(|(.., entries)| entries);
    entries.any(|entry| entry.host != "*")
}

impl Cluster for ClusterView {
    fn version(&self) -> i64 {
        self.image.offset()
    }

    fn names_version(&self) -> i64 {
        self.names_version
    }

    fn topic(&self, name: &str) -> Option<(TopicId, i32)> {
        let topic = self.image.topics().by_name(name)?;
        Some((topic.id(), i32::try_from(topic.partitions().len()).ok()?))
    }

    fn topic_name(&self, id: TopicId) -> Option<&str> {
        Some(self.image.topics().by_id(id)?.name())
    }

    fn is_purged(&self, id: TopicId) -> bool {
        self.image.topics().by_id(id).is_none() && self.image.undo().topic(id).is_none()
    }

    fn is_kept(&self, id: TopicId) -> bool {
        self.image
            .undo()
            .topic(id)
            .is_some_and(|topic| !topic.window.is_purging)
    }

    fn last_rewind(&self, id: TopicId) -> i64 {
        self.image.rewind_history().last_stamp_of(id)
    }

    fn rewound_after(&self, stamp: i64) -> Vec<TopicId> {
        self.image.rewind_history().topics_after(stamp).collect()
    }

    fn lowest_end_after(&self, id: TopicId, index: i32, stamp: i64) -> Option<Offset> {
        self.image
            .rewind_history()
            .lowest_end_after(id, index, stamp)
    }

    fn imported_until_ms(&self, topic: &str) -> Option<i64> {
        let topic = self.image.topics().by_name(topic)?;
        topic.import().map(|_| i64::MAX).or(topic.promoted_ms())
    }

    fn offsets_retention_ms(&self) -> i64 {
        self.config.get().offsets_retention_ms()
    }

    fn record_retention_ms(&self, name: &str) -> Option<i64> {
        let config = self.config.get();
        // The shard may have an old view, and the retention may have been raised since.
        // The old view still knows a topic whose deletion has not reached the shard.
        let newest = self.metadata.image();
        let (image, topic) = [&newest, &self.image]
            .into_iter()
            .find_map(|image| Some((image, image.topics().by_name(name)?)))?;
        let own = image.configs().topic(name);
        if self.metadata.replay.is_some()
            && !own.is_some_and(|own| own.contains_key("retention.ms"))
        {
            // A replay broker does not know the defaults of its source.
            return Some(i64::MAX);
        }
        let current = topic_config(image, topic.name(), &config).retention();
        // H-13: the records that a lowered retention hides can come back.
        let hold = image.undo().hold(topic.id());
        let longest = hold.map_or(current, |hold| current.longest(hold.record.previous));
        Some(if longest.ms < 0 { i64::MAX } else { longest.ms })
    }

    fn share_timing(&self, group_id: &str) -> ShareTiming {
        let overrides = self.image.configs().get(&ConfigResource::group(group_id));
        let settings = &self.config.get().share_groups;
        let group = settings.of_group(overrides.map(AsRef::as_ref));
        ShareTiming {
            session_timeout_ms: group.session_timeout_ms,
            heartbeat_interval_ms: group.heartbeat_interval_ms,
        }
    }

    fn timing(&self, group_id: &str) -> Timing {
        let overrides = self.image.configs().get(&ConfigResource::group(group_id));
        let settings = &self.config.get().consumer_groups;
        let [
            session_timeout_ms,
            heartbeat_interval_ms,
            assignment_interval_ms,
        ] = settings.of_group(overrides.map(AsRef::as_ref));
        Timing {
            session_timeout_ms,
            heartbeat_interval_ms,
            assignment_interval_ms,
        }
    }
}
