//! How much of a partition or a topic its index covers. Brokers of different versions exchange it, so a new field must be optional.

use serde::{Deserialize, Serialize};

/// The reach of the index of some partitions. The default is that of none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reach {
    /// The committed offsets in the log.
    pub records: i64,
    /// The offsets among them that the index covers.
    pub indexed_records: i64,
    /// The estimated timestamp from which on the index covers the records, if it is known.
    pub since_ms: Option<i64>,
    /// Whether it lacks older records.
    pub has_gaps: bool,
    /// The size of the runs in the bucket.
    pub bytes: u64,
    /// Why the index is paused, or reaches nothing.
    pub problem: Option<String>,
}

impl Reach {
    /// Adds other partitions. A partition without gaps does not limit how far back the index reaches.
    pub fn add(&mut self, other: &Self) {
        let both = self.since_ms.zip(other.since_ms);
        self.since_ms = match (self.has_gaps, other.has_gaps) {
            (true, true) => both.map(|(own, other)| own.max(other)),
            (true, false) => self.since_ms,
            (false, true) => other.since_ms,
            (false, false) => self.since_ms.into_iter().chain(other.since_ms).min(),
        };
        self.has_gaps |= other.has_gaps;
        self.records = self.records.saturating_add(other.records);
        self.indexed_records = self.indexed_records.saturating_add(other.indexed_records);
        self.bytes = self.bytes.saturating_add(other.bytes);
        self.problem = self.problem.take().or_else(|| other.problem.clone());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn since_ms(partitions: &[(Option<i64>, bool)]) -> Option<i64> {
        let mut total = Reach::default();
        for &(since_ms, has_gaps) in partitions {
            total.add(&Reach {
                since_ms,
                has_gaps,
                ..Reach::default()
            });
        }
        total.since_ms
    }

    #[test]
    fn a_topic_reaches_back_to_its_newest_gap_or_else_to_its_oldest_record() {
        assert_eq!(
            since_ms(&[(Some(5), false), (None, false), (Some(3), false)]),
            Some(3)
        );
        assert_eq!(
            since_ms(&[(Some(4), true), (Some(9), false), (Some(6), true)]),
            Some(6)
        );
        assert_eq!(
            since_ms(&[(None, true), (Some(6), true), (Some(1), false)]),
            None
        );
    }
}
