//! Finds the topics of which a rebuild would lose more than the records since the last regular cut.

use std::collections::BTreeMap;

use strandline_cut::Content;
use strandline_hosting::{Host, LedPartition};

use crate::participant::captured;

/// A cut is late after this time, or after two intervals if that is longer.
const LATE_MS: i64 = 300_000;

/// Why records are in neither a chain nor a cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Exposure {
    /// The topic has a chain, but its own or a broker's setting stops its uploads.
    UploadsPaused,
    /// The cuts should have them.
    CutsFailing,
    /// The cuts are off, or leave out the un-tiered records.
    NotInCuts,
    /// The topic is neither tiered nor compacted.
    NotTiered,
    /// The broker has no cold tier.
    NoBucket,
}

/// The records of one topic that a rebuild would lose.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Unprotected {
    /// Why the oldest of them is not in the bucket.
    pub exposure: Exposure,
    /// The number of their offsets.
    pub records: u64,
    /// None of them has arrived earlier, in ms since the Unix epoch.
    pub since_ms: i64,
}

impl Exposure {
    /// Returns the name in metrics and messages between brokers.
    pub fn name(self) -> &'static str {
        match self {
            Self::UploadsPaused => "uploads_paused",
            Self::CutsFailing => "cuts_failing",
            Self::NotInCuts => "not_in_cuts",
            Self::NotTiered => "not_tiered",
            Self::NoBucket => "no_bucket",
        }
    }

    /// Returns `true` if such a topic holds back the cluster's recovery point. One that keeps no records
    /// in the bucket has no recovery point, and late cuts show by themselves.
    pub fn delays_recovery_point(self) -> bool {
        matches!(self, Self::UploadsPaused | Self::NotInCuts)
    }
}

/// Returns the losses of the partitions that this broker leads, by topic. `cut_ms` is the time of the
/// newest cut that has all partitions.
pub fn unprotected_topics(host: &Host, cut_ms: i64) -> BTreeMap<String, Unprotected> {
    let mut topics = BTreeMap::<String, Unprotected>::new();
    for partition in host.replicas.led().iter().filter_map(LedPartition::of) {
        let Some(found) = of_partition(&partition, host, cut_ms) else {
            continue;
        };
        let known = topics.entry(partition.id().topic.to_string());
        known
            .and_modify(|sum| {
                let records = sum.records + found.records;
                let older = std::cmp::min_by_key(*sum, found, |each| each.since_ms);
                *sum = Unprotected { records, ..older };
            })
            .or_insert(found);
    }
    topics
}

fn of_partition(partition: &LedPartition, host: &Host, cut_ms: i64) -> Option<Unprotected> {
    if partition.id().topic.is_internal() {
        return None;
    }
    let broker = host.config.get();
    let interval_ms = broker.strandline.recovery_interval_ms.cast_signed();
    let now_ms = host.clock.now_ms();
    let saved = partition.with_saved(|saved| *saved)?;
    let content = captured::content(partition, broker.strandline.recovery_untiered_enable);
    let age_ms = now_ms.saturating_sub(cut_ms.max(saved.complete_ms.unwrap_or(0)));
    let exposure = match content {
        _ if !partition.chain().exists() => Exposure::NoBucket,
        Content::Nothing => Exposure::NotTiered,
        Content::OnlyTiered if partition.config().remote_log_copy_disable => {
            Exposure::UploadsPaused
        }
        Content::OnlyTiered => Exposure::NotInCuts,
        _ if interval_ms == 0 => Exposure::NotInCuts,
        _ if age_ms > LATE_MS.max(interval_ms.saturating_mul(2)) => Exposure::CutsFailing,
        _ => return None,
    };
    let log = partition.log();
    let mut from = log.start().stored_offset().max(saved.end);
    let mut since_ms = saved.complete_ms.unwrap_or(0);
    if content.is_tiered() {
        from = from.max(partition.tiered_end());
        since_ms = since_ms.max(now_ms - partition.untiered_age_ms());
    }
    let records = u64::try_from(log.high_watermark() - from).ok()?;
    let first_append_ms = log.segments().suffix_from(from).first_append_ms?;
    (records > 0).then_some(Unprotected {
        exposure,
        records,
        since_ms: since_ms.max(first_append_ms).min(now_ms),
    })
}
