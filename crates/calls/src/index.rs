//! The commands' request about a topic's search index, and the words for its reach.

use chrono::{DateTime, SecondsFormat};
use serde::{Deserialize, Serialize};
use strandline_config::units::spell_size;
pub use strandline_search::Reach;

/// Asks the leader of some partitions how far their index reaches.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct IndexRequest {
    /// The topic's name.
    pub topic: String,
    /// The broker must lead them all.
    pub partitions: Vec<i32>,
}

/// A topic's index, as `topics describe` and the console show it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct IndexReport {
    /// The fields of `strandline.index`.
    pub fields: Vec<String>,
    /// The offsets in the partitions whose leaders have reported.
    pub records: i64,
    /// The offsets among them that the index covers.
    pub indexed_records: i64,
    /// The estimated timestamp from which on it covers all partitions.
    pub since_ms: Option<i64>,
    /// The size of the runs in the bucket.
    pub bytes: u64,
    /// Why the index is paused, or reaches nothing.
    pub problem: Option<String>,
    /// The figures in words.
    pub summary: String,
}

impl IndexReport {
    /// Takes the reach of each partition that has reported. Returns `None` if `setting` has no fields.
    pub fn of(setting: &str, reported: &[Reach], partitions: usize) -> Option<Self> {
        let fields = strandline_config::IndexField::parse_list(setting).ok();
        let fields = fields.filter(|fields| !fields.is_empty())?;
        let mut total = Reach::default();
        reported.iter().for_each(|reach| total.add(reach));
        let silent = partitions.saturating_sub(reported.len());
        let incomplete = || {
            format!(
                "the figures lack {silent} of {partitions} partitions, whose leaders have not reported"
            )
        };
        Some(Self {
            fields: fields.iter().map(ToString::to_string).collect(),
            records: total.records,
            indexed_records: total.indexed_records,
            since_ms: total.since_ms,
            bytes: total.bytes,
            summary: summary(&total),
            problem: total.problem.or_else(|| (silent > 0).then(incomplete)),
        })
    }
}

fn summary(reach: &Reach) -> String {
    if reach.records <= 0 {
        return "no records yet".to_owned();
    }
    // Rounding down shows 100% only for a complete index.
    let tenths = i128::from(reach.indexed_records) * 1000 / i128::from(reach.records);
    let mut text = format!("{}% of the records", tenths as f64 / 10.0);
    if let Some(since) = reach.since_ms.and_then(DateTime::from_timestamp_millis) {
        text += &format!(
            ", back to {}",
            since.to_rfc3339_opts(SecondsFormat::Secs, true)
        );
    }
    if reach.bytes > 0 {
        let bytes = i64::try_from(reach.bytes).unwrap_or(i64::MAX);
        text += &format!(", with {} in the bucket", spell_size(bytes));
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_rounds_down_and_counts_the_silent_partitions() {
        let reach = Reach {
            records: 10_000,
            indexed_records: 9_999,
            since_ms: Some(86_400_000),
            bytes: 2048,
            ..Reach::default()
        };
        let report = IndexReport::of("header:a, key", &[reach], 3).unwrap();
        assert_eq!(report.fields, ["key", "header:a"]);
        assert_eq!(
            report.summary,
            "99.9% of the records, back to 1970-01-02T00:00:00Z, with 2048 bytes (2 KiB) in the bucket"
        );
        assert!(report.problem.unwrap().contains("2 of 3 partitions"));
        assert_eq!(IndexReport::of(" ", &[], 1), None);
    }
}
