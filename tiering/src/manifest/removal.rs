//! The only reasons for which a chain loses its oldest records. Rules: H-1.

use std::ops::Range;

use strandline_telemetry::data_log::{self, Event};
use strandline_types::Offset;

use crate::manifest::Manifest;

/// Why records leave the bucket. The start of a local log is no reason, and neither is a broker's
/// setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Removal {
    /// The topic's retention.
    Retention,
    /// A client's DeleteRecords request.
    DeleteRecords,
    /// The topic was deleted.
    TopicDeleted,
    /// The topic's own settings have ended its tiering.
    TieringEnded,
}

impl Removal {
    pub(crate) fn log(self, topic: &str, partition: i32, offsets: Range<Offset>) {
        let reason = match self {
            Self::Retention => "retention",
            Self::DeleteRecords => "DeleteRecords",
            Self::TopicDeleted => "the topic was deleted",
            Self::TieringEnded => "the topic's tiering has ended",
        };
        if data_log::admit(Event::RecordsRemoved, topic, reason) {
            let partition = format_args!("{topic}-{partition}");
            tracing::info!(%partition, ?offsets, reason, "removed records from the bucket");
        }
    }
}

/// Returns the oldest offsets of `before` that `after` lacks.
pub(crate) fn removed(before: &Manifest, after: &Manifest) -> Option<Range<Offset>> {
    let end = before.end_offset()?;
    let start = after.end_offset().map_or(end, |_| after.log_start_offset);
    Some(before.log_start_offset..start.min(end)).filter(|range| !range.is_empty())
}
