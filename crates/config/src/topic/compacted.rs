//! Decides whether a compacted topic is tiered, and what that changes in its other settings.
//!
//! The controller stores the decision as [`TIERED_COMPACTION`] among the topic's own settings. No
//! broker's file or feature level can then reverse it (H-1). Clients neither see nor change it.

use strandline_types::TIERED_COMPACTION;

use crate::broker::BrokerConfig;
use crate::table_options::TableFormat;
use crate::topic::{Overrides, TopicConfig, TopicKind};
use crate::value::OutagePolicy;

impl TopicConfig {
    /// Returns `true` if the policy `compact` leaves the topic's tiering on. Its chain may be compacted.
    pub fn compacts_in_bucket(overrides: &Overrides) -> bool {
        overrides.contains_key(TIERED_COMPACTION)
    }

    /// Returns `true` if the records that are only in the bucket may go, because tiering has ended. No
    /// confirmation gives up those of a topic that is or was compacted there (K-9).
    pub fn gives_up_bucket(overrides: &Overrides) -> bool {
        Self::ends_tiering(overrides)
            && Self::confirms_deletion(overrides)
            && !Self::compacts_in_bucket(overrides)
    }

    /// Returns the overrides to store if a client replaces `previous` with `wanted`.
    pub fn with_place_of_compaction(
        previous: Option<&Overrides>,
        wanted: &Overrides,
        broker: &BrokerConfig,
        kind: TopicKind,
    ) -> Overrides {
        let mut stored = wanted.clone();
        stored.remove(TIERED_COMPACTION);
        let is_default = broker.strandline.remote_storage_enable
            && !previous.is_some_and(Self::asks_for_compaction);
        let mut marked = stored.clone();
        marked.insert(TIERED_COMPACTION.to_owned(), "true".to_owned());
        let begins = Self::asks_for_compaction(wanted)
            && (is_default || Self::asks_for_tiering(wanted))
            && Self::resolve_stored(&marked, broker, kind)
                .0
                .remote_storage_enable;
        if begins || previous.is_some_and(Self::compacts_in_bucket) {
            marked
        } else {
            stored
        }
    }

    /// Returns `true` if the topic is compacted and has a table.
    pub fn has_compacted_table(&self) -> bool {
        self.cleanup_policy.compact && self.strandline_table_format != TableFormat::None
    }

    /// Returns the longest time from the upload of a compacted topic's record to its compaction, in ms.
    /// The upload gets the other half of `max.compaction.lag.ms`.
    pub fn max_compaction_wait_ms(&self) -> i64 {
        (self.max_compaction_lag_ms / 2).max(1)
    }

    pub(super) fn asks_for_compaction(overrides: &Overrides) -> bool {
        let policies = overrides.get("cleanup.policy").map_or("", String::as_str);
        policies.split(',').any(|policy| policy.trim() == "compact")
    }

    /// Adjusts the effective values of a compacted topic.
    pub(super) fn limit_for_compaction(&mut self) {
        // A dropped record may be the only value of its key, or a tombstone.
        self.strandline_tier_outage_policy = OutagePolicy::Refuse;
        if self.remote_storage_enable && self.max_compaction_lag_ms < i64::MAX {
            if !(1..=self.max_compaction_wait_ms()).contains(&self.strandline_tier_max_delay_ms) {
                self.strandline_tier_max_delay_ms = self.max_compaction_wait_ms();
            }
            // The local copies keep their erased values.
            if !(0..=self.max_compaction_lag_ms).contains(&self.local_retention_ms) {
                self.local_retention_ms = self.max_compaction_lag_ms;
            }
        }
    }
}
