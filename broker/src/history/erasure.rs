//! Finds a `max.compaction.lag.ms` that the files of a topic's table would break.

use strandline_config::{BrokerConfig, Overrides, TopicConfig, TopicKind};
use strandline_metadata::{ConfigMap, ConfigResource, ConfigsImage};
use strandline_types::TopicId;

use crate::broker::Broker;

/// Returns `true` if a topic with these settings promises that erased values leave its chains in time.
pub(crate) fn has_deadline(broker: &Broker, overrides: &Overrides) -> bool {
    let (config, _) = TopicConfig::resolve_stored(overrides, &broker.config.get(), TopicKind::User);
    config.cleanup_policy.compact
        && config.remote_storage_enable
        && config.max_compaction_lag_ms < i64::MAX
}

/// Returns `true` if a partition of the topic that this broker leads is known to have files of a table.
pub(crate) fn has_table_files(broker: &Broker, topic_id: TopicId) -> bool {
    let led = broker.replicas.led().into_iter();
    let mut chains = led
        .filter(|partition| partition.log.topic_id() == topic_id)
        .filter_map(|partition| partition.chain().get());
    chains.any(|remote| matches!(remote.table().state(), Ok(Some(state)) if state.has_files()))
}

/// Returns the topics that would get a new deadline if this resource of brokers had the `wanted` settings.
pub(crate) fn inheriting(
    resource: &ConfigResource,
    wanted: &ConfigMap,
    configs: &ConfigsImage,
    broker: &BrokerConfig,
) -> Vec<(String, TopicConfig)> {
    const NAME: &str = "log.cleaner.max.compaction.lag.ms";
    let previous = configs
        .get(resource)
        .and_then(|settings| settings.get(NAME));
    if wanted
        .get(NAME)
        .is_none_or(|value| Some(value) == previous || value.trim().parse() == Ok(i64::MAX))
    {
        return Vec::new();
    }
    let topics = configs.iter().filter(|entry| {
        TopicConfig::compacts_in_bucket(entry.1) && !entry.1.contains_key("max.compaction.lag.ms")
    });
    let resolved = topics.map(|(topic, own)| {
        (
            topic.name.clone(),
            TopicConfig::resolve_stored(own, broker, TopicKind::User).0,
        )
    });
    resolved
        .filter(|topic| topic.1.cleanup_policy.compact)
        .collect()
}
