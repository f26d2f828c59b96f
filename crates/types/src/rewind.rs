//! What a partition has lost in a rewind. Rules: H-10.
//!
//! A partition *rewinds* if its leader starts without knowing that it has all committed records, for example
//! after a power cut of all replicas. The metadata stores these reports, and the commands show them.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::offset::Offset;

/// What did not return. Each list has at most [`RewindReport::MAX_LISTED`] entries.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RewindReport {
    /// Whether the log is known to have every committed record.
    pub is_whole: bool,
    /// Records that were acknowledged before this time were in the bucket, in ms since the Unix epoch, or 0.
    pub recovery_point_ms: i64,
    /// The highest end that the log is known to have had.
    pub known_end: Offset,
    /// The groups that were ahead of the log, each with its former offset.
    pub lowered: Vec<(String, Offset)>,
    /// The transactional ids whose undecided transactions were aborted.
    pub fenced: Vec<String>,
    /// The transactional ids with committed transactions that may have lost records.
    pub torn: Vec<String>,
    /// The first offsets of the transactions that were aborted because their outcome is unknown.
    pub unknown: Vec<Offset>,
    /// The number of entries that the lists omit.
    pub unlisted: u32,
}

impl RewindReport {
    /// Bounds the size of the metadata.
    pub const MAX_LISTED: usize = 20;

    /// Sorts and shortens the lists.
    pub fn shorten(&mut self) {
        fn cut<T: Ord>(list: &mut Vec<T>) -> usize {
            list.sort();
            list.dedup();
            let all = list.len();
            list.truncate(RewindReport::MAX_LISTED);
            all - list.len()
        }
        let omitted = cut(&mut self.lowered)
            + cut(&mut self.fenced)
            + cut(&mut self.torn)
            + cut(&mut self.unknown);
        self.unlisted = self
            .unlisted
            .saturating_add(omitted.try_into().unwrap_or(u32::MAX));
    }
}

/// Successive commits of one producer. Their other partitions may lack their records.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TornCommits {
    /// The producer.
    pub producer_id: i64,
    /// `None` if the coordinator has lost that too.
    pub transactional_id: Option<String>,
    /// The number of transactions.
    pub count: u32,
    /// The offset of the first transaction's first record.
    pub first_offset: Offset,
    /// The offset of the last transaction's marker.
    pub last_offset: Offset,
    /// The stamp of the rewind after which they were found.
    pub stamp: i64,
}

impl fmt::Display for TornCommits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.count == 1 { "" } else { "s" };
        write!(f, "{} committed transaction{plural} of ", self.count)?;
        match &self.transactional_id {
            Some(id) => write!(f, "{id:?}")?,
            None => write!(f, "producer {}", self.producer_id)?,
        }
        write!(
            f,
            " at offsets {} to {}",
            self.first_offset, self.last_offset
        )
    }
}
