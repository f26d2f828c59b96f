//! Lists the topics that receive records which are already past their retention. Rules: H-16.

use std::collections::BTreeMap;

use crate::replica_manager::ReplicaManager;

/// Returns the topics for which this broker has recently accepted such records, each with the greatest
/// age of a batch at its arrival, in ms.
pub fn late_topics(replicas: &ReplicaManager) -> BTreeMap<String, i64> {
    let mut topics = BTreeMap::new();
    // A former leader still knows what it has accepted.
    for partition in replicas.led_and_followed() {
        if let Some(age_ms) = partition
            .late_records
            .age_ms(partition.clock.monotonic_ms())
        {
            let greatest_ms = topics.entry(partition.id.topic.to_string()).or_default();
            *greatest_ms = age_ms.max(*greatest_ms);
        }
    }
    topics
}
