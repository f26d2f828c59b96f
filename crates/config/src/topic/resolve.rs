//! Resolves a topic's settings from its overrides, the broker's settings and the defaults.
//!
//! Rules: D-4, D-33, D-42, D-43, D-44.

use strandline_types::{Retention, TIERED_COMPACTION};

use crate::broker::BrokerConfig;
use crate::def::Setting;
use crate::error::{ConfigError, ConfigErrors};
use crate::reader::Reader;
use crate::topic::cheap_defaults::CheapDefaults;
use crate::topic::inheritance::given;
use crate::topic::rules::{check_topic, check_transition};
use crate::topic::{Overrides, TopicConfig, TopicKind, topic_setting, unknown_topic_name};

/// Maximum number of unknown names reported per topic.
const MAX_UNKNOWN_NAMES: usize = 20;

impl TopicConfig {
    /// Resolves the overrides that a client requests. Fails if any of them is invalid.
    ///
    /// Precedence (D-33): topic override, dynamic broker, dynamic default, static broker, default.
    pub fn resolve(
        overrides: &Overrides,
        broker: &BrokerConfig,
        kind: TopicKind,
    ) -> Result<Self, ConfigErrors> {
        let (config, errors) = Self::resolve_stored(overrides, broker, kind);
        errors.into_result(config)
    }

    /// Resolves the overrides stored in the metadata.
    ///
    /// A stored value can be invalid if the broker's configuration file changed, or if a newer
    /// version of Strandline stored the value. Such a value is reported and falls back to its
    /// default, so it cannot prevent a log from opening.
    pub fn resolve_stored(
        overrides: &Overrides,
        broker: &BrokerConfig,
        kind: TopicKind,
    ) -> (Self, ConfigErrors) {
        let layers = &broker.layers;
        let lookup = |setting: &Setting| given(setting, overrides, layers);
        let derived = |name: &str| layers.derived.get(name).cloned();
        let mut reader = Reader::new(&lookup, &derived);
        let mut config = Self::read(&mut reader);
        if config.cleanup_policy.compact && !Self::asks_for_tiering(overrides) {
            config.remote_storage_enable =
                Self::compacts_in_bucket(overrides) && !Self::ends_tiering(overrides);
        }
        let mut errors = reader.errors;
        errors.0.extend(unknown_names(overrides));
        errors
            .0
            .extend(check_topic(&config, overrides, broker, kind));
        config.make_effective(broker, kind);
        CheapDefaults::of(&config, overrides, broker).apply(&mut config);
        if config.cleanup_policy.compact {
            config.limit_for_compaction();
        }
        // H-1: a broker's setting never deletes tiered records.
        config.remote_log_delete_on_disable &= Self::ends_tiering(overrides);
        (config, errors)
    }

    /// Like [`TopicConfig::resolve`], but also checks that the transition from `previous` is
    /// allowed (KIP-950). `previous` is `None` when the topic is created.
    pub fn resolve_change(
        previous: Option<&Overrides>,
        overrides: &Overrides,
        broker: &BrokerConfig,
        kind: TopicKind,
    ) -> Result<Self, ConfigErrors> {
        let (config, mut errors) = Self::resolve_stored(overrides, broker, kind);
        if let Some(previous) = previous {
            let (before, _) = Self::resolve_stored(previous, broker, kind);
            let is_confirmed = Self::confirms_deletion(overrides);
            errors
                .0
                .extend(check_transition(&before, &config, is_confirmed));
        }
        errors.into_result(config)
    }

    /// Returns `true` if the topic's own settings turn its tiering off.
    pub fn ends_tiering(overrides: &Overrides) -> bool {
        has(overrides, "remote.storage.enable", "false")
            || Self::asks_for_compaction(overrides)
                && !Self::compacts_in_bucket(overrides)
                && !Self::asks_for_tiering(overrides)
    }

    /// Returns `true` if the topic's own settings turn its tiering on.
    pub fn asks_for_tiering(overrides: &Overrides) -> bool {
        has(overrides, "remote.storage.enable", "true")
    }

    /// Returns `true` if the end of the topic's tiering may delete records.
    pub fn confirms_deletion(overrides: &Overrides) -> bool {
        has(overrides, "remote.log.delete.on.disable", "true")
    }

    /// Returns the limits that delete the topic's records.
    pub fn retention(&self) -> Retention {
        match self.cleanup_policy.delete {
            true => Retention {
                ms: self.retention_ms,
                bytes: self.retention_bytes,
            },
            false => Retention::UNLIMITED,
        }
    }

    /// Replaces configured values with effective values.
    fn make_effective(&mut self, broker: &BrokerConfig, kind: TopicKind) {
        self.remote_storage_enable &=
            broker.settings.remote_log_storage_system_enable && kind == TopicKind::User;
        let follows_total = !self.remote_storage_enable || self.remote_log_copy_disable;
        let local = |local: i64, total: i64| match (local, total) {
            (-2, _) => total,
            _ if follows_total => total,
            (local, -1) => local,
            (-1, total) => total,
            (local, total) => local.min(total),
        };
        self.local_retention_ms = local(self.local_retention_ms, self.retention_ms);
        self.local_retention_bytes = local(self.local_retention_bytes, self.retention_bytes);
    }
}

fn has(overrides: &Overrides, name: &str, value: &str) -> bool {
    let own = overrides.get(name);
    own.is_some_and(|own| own.trim().eq_ignore_ascii_case(value))
}

fn unknown_names(overrides: &Overrides) -> impl Iterator<Item = ConfigError> {
    let unknown = overrides
        .keys()
        .filter(|name| topic_setting(name).is_none() && *name != TIERED_COMPACTION);
    // A request may contain millions of unknown names.
    unknown
        .take(MAX_UNKNOWN_NAMES)
        .map(|name| unknown_topic_name(name))
}
