//! Finds the offsets whose local copies must not be served, because the chain is compacted. Rules: K-3, K-7.
//!
//! A reader could get an old value from the disk, continue in the bucket, and miss the tombstone that
//! has expired there. A replica may therefore act on outdated knowledge only for [`slack_ms`].

use std::sync::Arc;
use std::sync::atomic::Ordering;

use strandline_config::TopicConfig;
use strandline_tiering::{ChainCopy, ChainFacts, TieringError};
use strandline_types::Offset;

use crate::partition::Partition;
use crate::partition::copies::Held;

/// The limits of the time for which a follower trusts its manifest.
const MIN_TRUST_MS: i64 = 1000;
const MAX_TRUST_MS: i64 = 10_000;
/// A working store replaces or confirms a copy within this time.
const STORE_CHANCE_MS: i64 = 1000;

/// Returns the time by which tombstones and markers in the bucket outlast `delete.retention.ms`.
pub(crate) fn slack_ms(config: &TopicConfig) -> i64 {
    config.delete_retention_ms / 10
}

/// Returns the offset below which the bucket serves consumers, according to the cached manifest.
pub(super) fn bucket_end(partition: &Partition) -> Offset {
    let remote = partition
        .may_have_cleaned_chain()
        .then(|| partition.chain().get())
        .flatten();
    let cleaned_end = remote.map_or(0, |remote| remote.view().manifest().cleaned_end());
    cleaned_end.max(partition.log.local_log_start_offset())
}

/// Returns `true` if a read at `offset` needs the bucket, if only for a newer manifest.
pub(super) fn needs_bucket(partition: &Partition, offset: Offset) -> bool {
    is_cold(partition, offset)
        && usable_copy(partition, 0).is_none_or(|held| offset < held.facts.cleaned_end)
}

/// Like [`needs_bucket`], without regard to a copy of the chain.
pub(super) fn is_cold(partition: &Partition, offset: Offset) -> bool {
    // In this order, a manifest that arrives in between is not missed.
    needs_manifest(partition, offset) || offset < bucket_end(partition)
}

/// Returns the local copy of the chain if it may serve a read now. An unconfirmed one serves only once the
/// store had its chance for [`STORE_CHANCE_MS`] and `more_ms`.
pub(super) fn usable_copy(partition: &Partition, more_ms: i64) -> Option<Arc<ChainCopy>> {
    let held = partition
        .may_have_cleaned_chain()
        .then(|| partition.broker_context.copies.get(partition.identity()))??;
    let is_current = match partition.term_epoch() {
        Some(_) => (partition.chain().get())
            .is_some_and(|remote| ChainFacts::of(remote.view().manifest()) == held.copy.facts),
        None => held.unconfirmed_since_ms.is_none() && is_recent_copy(partition, &held),
    };
    let has_waited =
        |since_ms| partition.clock.monotonic_ms() - since_ms >= STORE_CHANCE_MS + more_ms;
    (is_current
        || held.unconfirmed_since_ms.is_some_and(has_waited) && is_recent_copy(partition, &held))
    .then_some(held.copy)
}

/// Returns `true` if the chain cannot have dropped the tombstone of a value in the copy.
pub(crate) fn is_recent_copy(partition: &Partition, held: &Held) -> bool {
    let config = partition.config();
    // An outdated copy has erased values.
    let limit_ms = slack_ms(&config).min(if held.is_outdated {
        config.max_compaction_lag_ms
    } else {
        i64::MAX
    });
    (0..limit_ms).contains(&partition.clock.now_ms().saturating_sub(held.confirmed_ms))
        || !held.is_outdated
            && held
                .led_since
                .is_some_and(|since| partition.has_led_since(since))
}

/// Makes [`bucket_end`] recent enough for a read at `offset`.
pub(super) async fn load(partition: &Partition, offset: Offset) -> Result<(), TieringError> {
    if !needs_manifest(partition, offset) {
        return Ok(());
    }
    let chain = partition.chain();
    match partition.term_epoch() {
        Some(_) => chain.open().await.map(drop),
        None => {
            chain
                .load_since(trusted_since_ms(partition), &partition.clock)
                .await
        }
    }
}

fn needs_manifest(partition: &Partition, offset: Offset) -> bool {
    if !partition.may_have_cleaned_chain() {
        return false;
    }
    let (chain, is_leader, tiered_end) = {
        let replica = partition.replica();
        (
            replica.chain().clone(),
            replica.term().is_some(),
            replica.last_known_tiered_end(),
        )
    };
    let is_current =
        chain.get().is_some() && (is_leader || chain.is_loaded_since(trusted_since_ms(partition)));
    if is_current || !chain.exists() || (1..=offset).contains(&tiered_end) {
        return false;
    }
    // A new leader must serve recent records even if the store is down.
    !((is_leader || tiered_end == 0) && is_recent(partition, offset))
}

/// Returns `true` if no tombstone or marker after `offset` can be older than the slack.
fn is_recent(partition: &Partition, offset: Offset) -> bool {
    let since_ms = partition
        .clock
        .now_ms()
        .saturating_sub(slack_ms(&partition.config()));
    let local = partition.log.segments().suffix_from(offset);
    offset >= partition.log.local_log_start_offset()
        && offset >= partition.tombstone_retention_start.load(Ordering::Acquire)
        && local
            .first_append_ms
            .min(Some(local.first_largest_timestamp))
            >= Some(since_ms)
        || offset >= first_of_term(partition)
}

/// Only this broker can have compacted the records of its own term, and it would know of that.
fn first_of_term(partition: &Partition) -> Offset {
    partition
        .replica()
        .term()
        .map_or(Offset::MAX, |term| term.isr.start_offset())
}

fn trusted_since_ms(partition: &Partition) -> i64 {
    partition.clock.monotonic_ms() - slack_ms(&partition.config()).clamp(MIN_TRUST_MS, MAX_TRUST_MS)
}
