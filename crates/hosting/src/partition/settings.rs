//! Derives a partition's settings from those of its topic. Rules: H-1, K-9.
//!
//! A log whose oldest records are only in the bucket stays tiered, whichever setting turns tiering
//! off. It uploads nothing more and is not compacted, and its retention still applies.

use std::sync::Arc;

use strandline_config::{
    CheapDefaults, LiveConfig, Overrides, ReplicationPath, TopicConfig, TopicKind,
};
use strandline_log::LogConfig;
use strandline_metadata::{RetentionHold, TopicImage};
use strandline_partition::Lowering;
use strandline_types::{Offset, Retention, SHARE_GROUP_STATE_TOPIC, TopicPartition};

use crate::disks::log_settings::log_config;

/// The default local retention causes no smaller upload. Otherwise each quiet partition would upload
/// once per hour, or at each check if its records have old timestamps.
const MIN_EXPIRED_ROLL_BYTES: u64 = 4 << 20;

/// The settings of a topic on this broker.
#[derive(Debug)]
pub(crate) struct TopicSettings {
    /// What the topic's and the broker's settings say.
    pub(crate) topic: Arc<TopicConfig>,
    /// What applies instead while a log depends on the bucket. `None` for a tiered or internal topic.
    read_only: Option<Arc<TopicConfig>>,
    /// Whether the topic's own settings turn tiering off.
    pub(crate) ends_tiering: bool,
    /// Whether that may remove the records that are only in the bucket.
    pub(crate) gives_up_bucket: bool,
    /// Whether the topic is or was compacted in the bucket.
    pub(crate) compacts_in_bucket: bool,
    /// Set while a lowered retention can be undone, or is being made final.
    pub(crate) hold: Option<Arc<RetentionHold>>,
    /// Whether followers in other zones fetch through the bucket (Z-2).
    pub(crate) replicates_through_bucket: bool,
    /// The undo window, if new records are safe from expiry during it (H-16). Otherwise 0.
    pub(crate) arrival_window_ms: i64,
    producer_id_expiration_ms: i64,
    cheap: CheapDefaults,
    is_importing: bool,
}

impl TopicSettings {
    pub(crate) fn resolve(
        image: &TopicImage,
        overrides: &Overrides,
        live: &LiveConfig,
        hold: Option<Arc<RetentionHold>>,
    ) -> Arc<Self> {
        let name = image.name();
        let broker = live.get();
        let kind = TopicKind::of(name);
        let (topic, errors) = TopicConfig::resolve_stored(overrides, &broker, kind);
        for error in errors.iter() {
            tracing::warn!(topic = %name, %error, "ignoring an invalid stored topic setting");
        }
        let is_off = kind == TopicKind::User && !topic.remote_storage_enable;
        let read_only = is_off.then(|| {
            let mut config = topic.clone();
            config.remote_storage_enable = broker.settings.remote_log_storage_system_enable;
            config.remote_log_copy_disable = true;
            config.cleanup_policy.compact = false;
            Arc::new(config)
        });
        Arc::new(Self {
            cheap: CheapDefaults::of(&topic, overrides, &broker),
            replicates_through_bucket: topic.strandline_replication_path == ReplicationPath::Bucket
                && kind == TopicKind::User
                && image.import().is_none(),
            topic: Arc::new(topic),
            is_importing: image.import().is_some(),
            read_only,
            ends_tiering: is_off && TopicConfig::ends_tiering(overrides),
            gives_up_bucket: TopicConfig::gives_up_bucket(overrides),
            compacts_in_bucket: TopicConfig::compacts_in_bucket(overrides),
            hold,
            arrival_window_ms: broker.undo_window_ms(),
            producer_id_expiration_ms: live.producer_id_expiration_ms(),
        })
    }

    /// Returns the settings that apply to a log.
    pub(crate) fn effective(
        &self,
        depends_on_bucket: bool,
        is_replicated: bool,
    ) -> &Arc<TopicConfig> {
        // A single replica has no other log to wait for.
        let may_lose_them = self.gives_up_bucket && !is_replicated;
        let read_only = self.read_only.as_ref();
        // Only a tiered log can hide the records of its chain, and show them again.
        let is_held = |config: &TopicConfig| {
            self.hold.is_some() && !self.ends_tiering && config.remote_storage_enable
        };
        // K-4: a broker without a cold tier must not clean a log that will continue its chain.
        // K-9: under any policy, that log has old values which only the chain hides.
        let needs_chain = depends_on_bucket || self.compacts_in_bucket && !self.ends_tiering;
        let read_only =
            read_only.filter(|config| (needs_chain || is_held(config)) && !may_lose_them);
        read_only.unwrap_or(&self.topic)
    }

    /// Returns `true` if the topic is tiered, or if only a broker's setting turns its tiering off. Its
    /// chain may then have records that an old log lacks.
    pub(crate) fn may_have_chain(&self) -> bool {
        self.topic.remote_storage_enable || self.read_only.is_some() && !self.ends_tiering
    }

    /// Returns the retention that removes records from the bucket.
    pub(crate) fn bucket_retention(&self) -> Retention {
        let hold = self
            .hold
            .as_ref()
            .filter(|hold| !hold.record.window.is_purging);
        let own = self.topic.retention();
        hold.map_or(own, |hold| own.longest(hold.record.previous))
    }

    /// Returns the undo window, if it is that of a lower `retention.ms`.
    pub(crate) fn lowering(&self) -> Option<Lowering> {
        let RetentionHold {
            record: hold,
            hidden,
        } = &**self.hold.as_ref()?;
        if hold.window.is_purging && hidden.is_empty() && !self.topic.remote_storage_enable {
            // The broker itself ends a window that protects nothing, so the grace must stay (H-16).
            return None;
        }
        let by_time = Retention {
            ms: self.topic.retention().ms,
            ..hold.previous
        };
        by_time.is_shorter_than(hold.previous).then_some(Lowering {
            since_ms: hold.window.since_ms,
            is_purging: hold.window.is_purging,
        })
    }

    /// Returns the offset below which a lowered retention has removed records, and whether that is final.
    pub(crate) fn hidden(&self, index: i32) -> Option<(Offset, bool)> {
        let hold = self.hold.as_ref()?;
        Some((*hold.hidden.get(&index)?, hold.record.window.is_purging))
    }

    /// Returns the settings of a partition's log. `config` is the result of [`Self::effective`].
    pub(crate) fn log(&self, config: &TopicConfig, id: &TopicPartition) -> LogConfig {
        let mut log = log_config(config, self.producer_id_expiration_ms);
        // Keep internal topics small: coordinators read them in full at each start.
        log.rolls_early = id.topic.is_internal();
        if id.topic.as_str() == SHARE_GROUP_STATE_TOPIC {
            // Kafka gives this topic the policy `delete`, which would expire the state of idle queues here.
            log.compact = true;
            log.delete = false;
        }
        log.arrival_window_ms = self.arrival_window_ms;
        log.is_importing = self.is_importing;
        if self.cheap.local_retention_ms.is_some() {
            log.min_expired_roll_bytes = MIN_EXPIRED_ROLL_BYTES;
        }
        log.hidden_below = self.hidden(id.partition).map_or(0, |(offset, _)| offset);
        if log.remote && log.remote_copy_disabled && log.delete {
            // Retention on this disk also moves the start of the tiered records.
            let kept = self.bucket_retention();
            log.retention_ms = kept.ms;
            log.retention_bytes = kept.bytes;
        }
        log
    }
}
