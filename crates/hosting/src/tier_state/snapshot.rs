//! Collects the inputs of a tiering decision. The scheduler does this for all active partitions at
//! each scan, so it must be cheap.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use strandline_config::{BrokerConfig, TopicConfig};
use strandline_env::Clock;
use strandline_log::Log;
use strandline_partition::Now;
use strandline_partition::tiering::sealed::Segment;
use strandline_partition::tiering::{
    self as plan, ChainState, LogState, Progress, Settings, State, Untiered,
};
use strandline_tiering::{MergeLimits, RemotePartition};
use strandline_types::{LeaderEpoch, Offset};

use crate::partition::Partition;
use crate::partition::chain::Chain;
use crate::tier_state::lag;

/// `max.compaction.lag.ms` causes at most one sweep in this time.
const MIN_ERASING_SWEEP_MS: i64 = 60_000;

/// Returns `true` if this broker leads the partition, and a turn has work to do.
pub fn is_due(partition: &Partition) -> bool {
    let now = now(&partition.clock);
    current(partition, now).is_some_and(|state| plan::is_due(&state, now))
}

/// When a partition needs its next turn, unless it changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outlook {
    Due,
    /// Its work waits for a grant of the broker's budget.
    Waiting,
    /// It may need one before the end of the period.
    Soon,
    Idle,
}

/// Asks the rules about `now` and about `period_end`. Work that is due stays due as time passes, so
/// the second answer covers the whole period.
pub(crate) fn outlook(partition: &Partition, now: Now, period_end: Now) -> Outlook {
    let Some(mut state) = current(partition, now) else {
        return Outlook::Idle;
    };
    if plan::is_due(&state, now) {
        return Outlook::Due;
    }
    if plan::wants_grant(&state, now) {
        return Outlook::Waiting;
    }
    if let Some(chain) = state
        .chain
        .as_mut()
        .filter(|chain| chain.has_pending_deletes)
        && let Some(remote) = partition.chain().get()
    {
        chain.has_due_deletes = remote.retention().has_due_deletes(period_end.wall_ms);
        chain.has_deleted_due = has_deleted_due(&remote, &state.progress, period_end.wall_ms);
    }
    // The log cleaner reports no roll.
    let may_roll =
        state.untiered.first_append_ms.is_some() && partition.config().cleanup_policy.compact;
    match may_roll || plan::is_due(&state, period_end) || plan::wants_grant(&state, period_end) {
        true => Outlook::Soon,
        false => Outlook::Idle,
    }
}

/// Returns the state of the current term, if there is one and the broker has a cold tier.
pub(crate) fn current(partition: &Partition, now: Now) -> Option<State> {
    let epoch = partition.term_epoch()?;
    let chain = partition.chain();
    chain
        .exists()
        .then(|| take(partition, &chain, epoch, now))?
}

/// Returns `None` if the term of `epoch` has ended. Leaves out [`needs_cuts`] and the turn.
pub(crate) fn take(
    partition: &Partition,
    chain: &Chain,
    epoch: LeaderEpoch,
    now: Now,
) -> Option<State> {
    let log = &partition.log;
    let remote = chain.get();
    let mut state = State {
        settings: settings(partition),
        log: log_state(log),
        chain: remote
            .as_ref()
            .map(|remote| chain_state(partition, remote, now.wall_ms)),
        pressures: partition.broker_context.pressures(),
        is_store_full: is_store_full(partition),
        is_replicated: partition.is_replicated(),
        ..State::default()
    };
    let from = state.next_to_upload();
    if let Some(remote) = &remote
        && let Some(chain) = &mut state.chain
    {
        state.untiered = untiered(log, from);
        if state.settings.retention_bytes >= 0 {
            chain.bytes = remote.size_in_bytes();
            chain.lacking_bytes = lag::untiered_bytes(partition);
        }
    }
    partition.with_progress(epoch, |progress| state.observe(progress, now.wall_ms))?;
    if let Some(remote) = remote
        && let Some(chain) = state.chain.as_mut().filter(|chain| chain.has_due_deletes)
    {
        chain.has_deleted_due = has_deleted_due(&remote, &state.progress, now.wall_ms);
    }
    Some(state)
}

fn has_deleted_due(remote: &RemotePartition, progress: &Progress, now_ms: i64) -> bool {
    let view = remote.view();
    let since = progress.deleted_by_ms + 1..=now_ms;
    let mut pending = view.manifest().pending_deletes.iter();
    !pending.any(|delete| since.contains(&delete.due_ms))
}

/// Returns [`LogState::needs_cuts`]. This visits all producers, which is too slow for a scan.
pub(crate) fn needs_cuts(partition: &Partition) -> bool {
    // Kafka Streams deletes the records of these topics as soon as it has committed their offsets.
    partition.id.topic.as_str().ends_with("-repartition")
        || partition.log.producers().has_transactions()
}

pub(crate) fn settings(partition: &Partition) -> Settings {
    let topic = partition.config();
    let broker = partition.broker_context.config.get();
    let (topic_id, index) = partition.identity();
    let retention = partition.settings().bucket_retention();
    let has_class = topic.strandline_tier_storage_class != "none";
    let log = partition.log.config();
    // Compaction takes whole objects.
    let max_span_ms = match topic.cleanup_policy.compact {
        true => topic.max_compaction_lag_ms,
        false => i64::MAX,
    };
    Settings {
        remote_storage_enable: topic.remote_storage_enable,
        may_have_chain: partition.settings().may_have_chain(),
        remote_log_copy_disable: topic.remote_log_copy_disable,
        remote_log_delete_on_disable: topic.remote_log_delete_on_disable,
        may_send_ahead: may_send_ahead(partition),
        is_cheap: topic.strandline_tier_cheap_defaults_enable,
        is_deleting: topic.cleanup_policy.delete,
        is_compacted: topic.cleanup_policy.compact,
        segment_bytes: log.segment_bytes,
        segment_ms: topic.segment_ms.saturating_sub(topic.segment_jitter_ms),
        span_ms: MergeLimits::span_ms(topic.segment_ms, topic.retention().ms).min(max_span_ms),
        min_expired_bytes: log.min_expired_roll_bytes,
        retention_ms: retention.ms,
        retention_bytes: retention.bytes,
        local_retention_ms: topic.local_retention_ms,
        local_retention_bytes: topic.local_retention_bytes,
        remote_copy_lag_ms: topic.remote_copy_lag_ms,
        remote_copy_lag_bytes: topic.remote_copy_lag_bytes,
        max_delay_ms: topic.strandline_tier_max_delay_ms,
        storage_class_after_ms: has_class.then_some(topic.strandline_tier_storage_class_after_ms),
        retention_check_interval_ms: broker.settings.log_retention_check_interval_ms,
        sweep_interval_ms: sweep_interval_ms(&topic, &broker),
        // The large odd factor spreads a topic's partitions over the interval.
        phase_ms: topic_id.0.as_fields().0 ^ index.cast_unsigned().wrapping_mul(0x9e37_79b9),
    }
}

/// Returns the time between a partition's sweeps, or 0 if it has none.
pub(crate) fn sweep_interval_ms(topic: &TopicConfig, broker: &BrokerConfig) -> i64 {
    let usual_ms = broker.strandline.tier_sweep_interval_ms;
    match topic.cleanup_policy.compact {
        // The object of a failed upload may have erased values.
        true => usual_ms.min(topic.max_compaction_lag_ms.max(MIN_ERASING_SWEEP_MS)),
        false => usual_ms,
    }
}

pub(crate) fn log_state(log: &Log) -> LogState {
    let offsets = log.offsets();
    LogState {
        log_start: offsets.log_start.min(log.start().stored_offset()),
        local_log_start: offsets.local_log_start,
        last_stable: offsets.last_stable,
        high_watermark: offsets.high_watermark,
        log_end: offsets.log_end,
        is_disk_full: log.disk().is_full(),
        needs_cuts: false,
        transactions_end: 0,
    }
}

/// Describes the cached manifest, without the sizes.
pub(crate) fn chain_state(
    partition: &Partition,
    remote: &RemotePartition,
    now_ms: i64,
) -> ChainState {
    let view = remote.view();
    let retention_ms = partition.settings().bucket_retention().ms;
    let retention_start_ms = |times| {
        partition
            .arrival_grace()
            .retention_start_ms(times, retention_ms, now_ms)
    };
    let has_pending_deletes = !view.manifest().pending_deletes.is_empty();
    ChainState {
        log_start: view.log_start_offset(),
        end: view.end_offset(),
        oldest_timestamp: view.oldest_times().map(retention_start_ms),
        has_pending_deletes,
        has_due_deletes: has_pending_deletes && remote.retention().has_due_deletes(now_ms),
        was_taken_over: remote.chain().was_taken_over(),
        ..ChainState::default()
    }
}

pub(crate) fn untiered(log: &Log, from: Offset) -> Untiered {
    let is_sealed = log.segments().active_base_offset() > from;
    let waiting = log.segments().suffix_from(from);
    Untiered {
        is_sealed,
        is_roll_deferred: log.segments().is_roll_deferred(),
        first_append_ms: waiting.first_append_ms,
        largest_timestamp: waiting.first_largest_timestamp,
        first_base: waiting.first_base,
        first_bytes: waiting.first_bytes,
        newer_bytes: waiting.bytes - waiting.first_bytes,
        segments: waiting.segments,
        span_ms: waiting.span_ms,
    }
}

/// Describes the segments that have records from `from` on.
pub(crate) fn segments_from(log: &Log, from: Offset) -> Vec<Segment> {
    let statuses = log.segments().statuses();
    let sealed = statuses.len().saturating_sub(1);
    let each = statuses.into_iter().enumerate();
    each.filter(|(_, status)| status.next_offset > from && status.bytes > 0)
        .map(|(at, status)| Segment {
            next_offset: status.next_offset,
            bytes: status.bytes,
            is_sealed: at < sealed,
            has_timestamps: status.has_timestamps,
            oldest_timestamp: status.smallest_timestamp,
            largest_timestamp: status.largest_timestamp,
        })
        .collect()
}

pub(crate) fn now(clock: &Clock) -> Now {
    Now {
        wall_ms: clock.now_ms(),
        monotonic_ms: clock.monotonic_ms(),
    }
}

/// Returns `true` if the topic's records are uploaded before they are deleted locally.
pub(crate) fn is_uploading(partition: &Partition) -> bool {
    let config = partition.config();
    partition.chain().exists() && config.remote_storage_enable && !config.remote_log_copy_disable
}

/// Returns [`Settings::may_send_ahead`]. A topic that delays its uploads gets no early ones, and
/// recompressed parts would have to wait in memory. Under a rate limit, a cut would not tier the
/// partition while the last part is unpaid.
pub(crate) fn may_send_ahead(partition: &Partition) -> bool {
    let config = partition.config();
    let broker = partition.broker_context.config.get();
    let max_bytes_per_s = broker.settings.remote_log_manager_copy_max_bytes_per_second;
    (partition.chain().tier()).is_some_and(|tier| tier.can_send_ahead())
        && is_uploading(partition)
        && max_bytes_per_s == i64::MAX.cast_unsigned()
        && config.remote_copy_lag_ms == 0
        && config.strandline_tier_max_delay_ms > 0
        && config.strandline_cold_compression != "zstd"
}

/// Returns `true` if local copies of tiered records may go, even if the uploads have stopped.
pub(crate) fn may_free_copies(partition: &Partition) -> bool {
    let settings = partition.settings();
    // H-7: a log that is complete without the bucket stays so while tiering is off.
    let stays_tiered = settings.topic.remote_storage_enable
        || !settings.ends_tiering && partition.log.start().depends_on_bucket();
    stays_tiered && partition.chain().exists()
}

/// Returns `true` if the bucket is a directory on the log's disk and that disk is full.
/// Deletions then take priority over uploads.
pub(crate) fn is_store_full(partition: &Partition) -> bool {
    partition.log.disk().is_full() && is_store_on_log_disk(partition)
}

/// Returns `true` if the bucket is a directory on the log's disk.
pub(crate) fn is_store_on_log_disk(partition: &Partition) -> bool {
    let store = partition.broker_context.store_folder.as_deref();
    store.is_some_and(|store| is_same_disk(store, &partition.log.log_dir()))
}

pub(crate) fn is_same_disk(one: &Path, other: &Path) -> bool {
    let device = |path: &Path| path.metadata().map(|found| found.dev()).ok();
    device(one).is_some_and(|found| device(other) == Some(found))
}
