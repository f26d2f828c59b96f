//! Counts what the brokers scan for a search, and decides when to recommend an index. It does no I/O.

use std::collections::BTreeMap;
use std::time::Duration;

use strandline_calls::search::ScanReport;
use strandline_search::{Indexer, Selector};

/// A topic's scan is slow once it takes this long, or reaches this size.
const SLOW_TIME: Duration = Duration::from_secs(3);
const SLOW_BYTES: u64 = 256 << 20;
/// A pattern can match thousands of topics.
const MAX_ADVISED_TOPICS: usize = 3;

#[derive(Default)]
pub(crate) struct Scans<'a> {
    /// The size of all batches that the brokers have tested.
    pub(crate) bytes: u64,
    /// That size for each topic whose index does not serve the search.
    unindexed_bytes: BTreeMap<&'a str, u64>,
    advised: Vec<&'a str>,
}

impl<'a> Scans<'a> {
    /// Counts a report after the search has taken `elapsed`. Returns `true` once for a slow topic.
    pub(crate) fn add(&mut self, topic: &'a str, report: ScanReport, elapsed: Duration) -> bool {
        self.bytes = self.bytes.saturating_add(report.scanned_bytes);
        if report.has_index && !report.has_other_registry {
            return false;
        }
        let bytes = self.unindexed_bytes.entry(topic).or_default();
        *bytes = bytes.saturating_add(report.scanned_bytes);
        let is_due = (elapsed >= SLOW_TIME || *bytes >= SLOW_BYTES)
            && self.advised.len() < MAX_ADVISED_TOPICS
            && !self.advised.contains(&topic);
        self.advised.extend(is_due.then_some(topic));
        is_due
    }
}

/// Returns what would make a slow search faster.
pub(crate) fn advice(topic: &str, selector: &Selector, report: ScanReport) -> Vec<String> {
    let mut advice = Vec::new();
    if !report.has_index
        && let Some(field) = Indexer::useful_fields(selector).first()
    {
        advice.push(format!(
            "topic {topic} has no index for this search, so the brokers scan it: add {field} to its setting strandline.index"
        ));
    }
    if report.has_other_registry {
        advice.push(format!(
            "the brokers send all records of topic {topic} that have a schema, because their strandline.schema.registry.url lacks this registry: if it has another URL of the same one, add that to --schema-registry after a comma"
        ));
    }
    advice
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_slow_scan_without_an_index_gets_advice_and_only_once() {
        let report = |scanned_bytes, has_index| ScanReport {
            scanned_bytes,
            has_index,
            has_other_registry: false,
        };
        let mut scans = Scans::default();
        assert!(!scans.add("indexed", report(SLOW_BYTES, true), SLOW_TIME));
        assert!(!scans.add("large", report(SLOW_BYTES - 1, false), Duration::ZERO));
        assert!(scans.add("large", report(1, false), Duration::ZERO));
        assert!(!scans.add("large", report(1, false), SLOW_TIME));
        assert!(scans.add("cold", report(1, false), SLOW_TIME));
        assert_eq!(scans.bytes, 2 * SLOW_BYTES + 2);
    }
}
