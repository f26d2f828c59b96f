//! The view of the metadata and the settings that consumer groups use.

use std::sync::Arc;

use strandline_config::LiveConfig;
use strandline_group_coordinator::{Cluster, Timing};
use strandline_metadata::{ConfigResource, Image, ImageChanges};
use strandline_types::TopicId;

#[derive(Debug)]
pub(crate) struct ClusterView {
    pub(crate) image: Arc<Image>,
    /// The offset of the first image with the current topic names and ACLs.
    names_version: i64,
    config: Arc<LiveConfig>,
}

impl ClusterView {
    pub(super) fn new(image: Arc<Image>, config: Arc<LiveConfig>) -> Self {
        Self {
            names_version: image.offset(),
            image,
            config,
        }
    }

    /// Returns the view of a newer image.
    pub(super) fn next(&self, image: Arc<Image>) -> Self {
        let changes = ImageChanges::between(&self.image, &image);
        let mut next = Self::new(image, Arc::clone(&self.config));
        if changes.created.is_empty() && changes.deleted.is_empty() && !changes.acls {
            next.names_version = self.names_version;
        }
        next
    }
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
