//! What the cut coordinator and a partition's leader exchange about the partition. This module does no I/O.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use strandline_types::{LeaderEpoch, Offset};

use crate::cut::{Content, CutLog};
use crate::join::Join;

/// What the last cut already has of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Resume {
    /// See [`CutLog::content`].
    pub content: Content,
    /// See [`CutLog::tiered_end`].
    pub tiered_end: Offset,
    /// See [`CutLog::end_offset`].
    pub end_offset: Offset,
    /// The offsets of the pieces.
    pub offsets: Range<Offset>,
    /// The leader epoch of their last record.
    pub last_epoch: LeaderEpoch,
    /// Their size.
    pub bytes: u64,
    /// All later records were committed after this time, in ms since the Unix epoch.
    pub since_ms: i64,
    /// The pieces that the leader should replace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub join: Option<Join>,
}

/// A partition's state at the new cut.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Update {
    /// Whether the new pieces follow the old ones. Otherwise they replace them.
    pub is_continued: bool,
    /// The state, with only the new pieces.
    pub log: CutLog,
    /// Whether the log has lost records of the old pieces, or has others at their offsets (H-4).
    pub goes_back: bool,
    /// Whether replaced and tiered pieces must leave the bucket soon, because of `max.compaction.lag.ms`.
    pub must_erase: bool,
    /// If set, the new pieces replace the old ones from this offset on.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joined_from: Option<Offset>,
}

impl Resume {
    /// Asks the leader for all its records, because an object of the pieces is lost. The offsets stay,
    /// so that only a complete update replaces the pieces, and a log that has gone back is noticed.
    pub fn start_over(&mut self) {
        self.content = Content::Nothing;
        self.join = None;
    }
}

impl CutLog {
    /// Describes this partition for its leader. `cut_ms` is the time of its cut.
    pub fn resume(&self, cut_ms: i64) -> Resume {
        let ends = self.pieces.first().zip(self.pieces.last());
        Resume {
            content: self.content,
            tiered_end: self.tiered_end,
            end_offset: self.end_offset,
            offsets: ends.map_or(0..0, |(first, last)| first.base_offset..last.next_offset),
            last_epoch: self.last_epoch,
            bytes: self.bytes(),
            since_ms: self.stale_since_ms.unwrap_or(cut_ms),
            join: None,
        }
    }

    /// Returns `true` if neither the pieces nor the tiered records reach the high watermark.
    pub fn is_short(&self) -> bool {
        let saved_end = self.pieces.last().map_or(0, |piece| piece.next_offset);
        self.end_offset > self.log_start_offset.max(self.tiered_end).max(saved_end)
    }

    /// Returns `true` if `update` drops records for none of the reasons of H-1.
    pub fn is_better_than(&self, update: &Update) -> bool {
        let end = self.pieces.last().map_or(0, |piece| piece.next_offset);
        update.goes_back || update.log.end_offset < end
    }

    /// Returns the state after `update`, without the pieces that are tiered or deleted by now.
    pub fn updated(&self, update: Update) -> Self {
        let mut next = update.log;
        if update.is_continued {
            let end = update.joined_from.unwrap_or(Offset::MAX);
            let kept = self.pieces.partition_point(|piece| piece.base_offset < end);
            next.pieces
                .splice(0..0, self.pieces.iter().take(kept).copied());
            // A new leader may not know the latest log start yet.
            let start = self.log_start_offset.min(next.end_offset);
            next.log_start_offset = next.log_start_offset.max(start);
        }
        let needed = next.first_needed();
        next.pieces.retain(|piece| piece.next_offset > needed);
        next
    }
}
