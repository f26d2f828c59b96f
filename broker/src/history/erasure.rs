//! Finds a `max.compaction.lag.ms` that the files of a topic's former table would break.

use strandline_config::{Overrides, TopicConfig, TopicKind};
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
        .filter(|it| it.log.topic_id() == topic_id)
        .filter_map(|it| it.chain().get());
    chains.any(|it| matches!(it.table(), Ok(Some(state)) if state.has_files()))
}
