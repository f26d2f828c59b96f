//! Explains why `--key` has found nothing in a topic whose keys are structured. Rules: SE-32.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use strandline_client::cursor::Cursor;
use strandline_client::{Client, Router};
use strandline_records::Record;
use strandline_search::KeyForm;
use strandline_types::Offset;

use crate::admin::records::fetcher::Fetcher;
use crate::admin::records::find::filter::Filter;
use crate::admin::records::sink::{PartitionName, Visitor};
use crate::admin::user_text::note;

/// The sample is the end of each topic's largest partition, which is least likely to need the bucket.
/// It has several offsets, because markers take some.
const SAMPLE_OFFSETS: i64 = 16;
/// The search is complete, so its end must not wait long for an explanation.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The offsets that a search has covered.
pub(crate) type Ranges<'a> = BTreeMap<PartitionName<'a>, Range<Offset>>;

/// Prints a notice for each topic without a match whose keys the wanted ones do not resemble. Returns
/// whether there was one.
pub(crate) async fn warn<'a>(router: &'a Router, filter: &Filter, ranges: &Ranges<'a>) -> bool {
    let wanted = &filter.selector().criteria().keys;
    if wanted.is_empty() {
        return false;
    }
    let mut by_size = Vec::from_iter(ranges);
    by_size.retain(|((topic, _), _)| !filter.findings.topics.contains(*topic));
    by_size.sort_by_key(|(_, offsets)| offsets.end - offsets.start);
    let largest = BTreeMap::from_iter(by_size.into_iter().map(|entry| (entry.0.0, entry)));
    let mut fetcher = Fetcher::new(router, false, Filter::default());
    for (place, offsets) in largest.into_values() {
        let start = offsets.start.max(offsets.end - SAMPLE_OFFSETS);
        fetcher
            .cursors
            .insert(*place, Cursor::new(start..offsets.end));
    }
    let mut newest = BTreeMap::new();
    let mut sink = Visitor(|(topic, _): PartitionName<'a>, record: Record| {
        if record.key.is_some() {
            newest.insert(topic, record);
        }
    });
    // Without a sample, there is only no explanation.
    let sampling = fetcher.read_all(&mut sink);
    let _ = router.clock().timeout(TIMEOUT, sampling).await;
    let notices = newest
        .iter()
        .filter_map(|(topic, record)| notice(topic, record, wanted));
    let notices = Vec::from_iter(notices);
    notices.iter().for_each(|notice| note(notice));
    !notices.is_empty()
}

fn notice(topic: &str, sample: &Record, wanted: &[Bytes]) -> Option<String> {
    let advice = "and --key compares their bytes: use --where 'key:FIELD = VALUE'";
    Some(match KeyForm::overlooked(sample, wanted)? {
        KeyForm::Schema => format!(
            "the keys of topic {topic} seem to have a schema, {advice} ('key: = VALUE' for a whole string or number) with --schema-registry, or give the bytes with --key-encoding hex"
        ),
        KeyForm::JsonObject => format!("the keys of topic {topic} seem to be JSON, {advice}"),
        KeyForm::JsonString => format!(
            "the keys of topic {topic} seem to be JSON strings, and --key compares their bytes: include the quotes, or use --where 'key: = VALUE'"
        ),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn explain(key: &'static [u8], wanted: &'static [u8]) -> Option<String> {
        let sample = Record {
            offset: 0,
            timestamp: 0,
            key: Some(key.into()),
            value: None,
            headers: Vec::new(),
        };
        notice("t", &sample, &[wanted.into()])
    }

    #[test]
    fn structured_keys_are_explained_unless_the_wanted_key_has_their_form() {
        let framed = b"\0\0\0\0\x07\x02a";
        assert!(explain(framed, b"a").unwrap().contains("have a schema"));
        assert!(explain(br#"{"id":1}"#, b"1").unwrap().contains("JSON"));
        assert!(explain(br#""1""#, b"1").unwrap().contains("the quotes"));
        assert_eq!(explain(framed, b"\0\0\0\0\x07\x02b"), None);
        assert_eq!(explain(br#"{"id":1}"#, br#"{"id":2}"#), None);
        assert_eq!(explain(b"alice", b"bob"), None);
    }
}
