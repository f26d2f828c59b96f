//! Finds the last records of partitions.
//!
//! Markers, aborted records and compaction leave offsets without a record, so subtracting from the
//! end finds too few. The search counts the records in growing windows, from the end backwards.

use std::collections::{BTreeMap, VecDeque};

use strandline_client::Result;
use strandline_client::cursor::Cursor;
use strandline_records::Record;

use crate::admin::records::fetcher::Fetcher;
use crate::admin::records::sink::{PartitionName, Visitor};

const WINDOW_GROWTH: i64 = 4;
/// Matches are usually rare, and the brokers skip the other records quickly.
const FIRST_SEARCH_WINDOW: i64 = 4096;

/// Advances each cursor until at most `count` selected records remain.
pub(super) async fn seek<'a>(fetcher: &mut Fetcher<'a>, count: u32) -> Result<()> {
    let mut cursors = fetcher.replace_cursors(BTreeMap::new());
    let mut first_matches = BTreeMap::new();
    // The end of each partition's next window, and the number of records that are still missing.
    let mut open = BTreeMap::from_iter(
        cursors
            .iter()
            .map(|(place, cursor)| (*place, (cursor.skips.end_below(cursor.end), count as usize))),
    );
    let mut width = i64::from(count);
    if fetcher.filter.encoded().is_some() {
        width = width.max(FIRST_SEARCH_WINDOW);
    }
    while !open.is_empty() {
        fetcher.replace_cursors(BTreeMap::new());
        let mut seen = BTreeMap::<_, VecDeque<_>>::new();
        for (place, &(end, _)) in &open {
            let whole = cursors[place].clone();
            let window = whole.next.max(end.saturating_sub(width))..end;
            let cursor = Cursor::within(window, whole.times, whole.skips);
            fetcher.cursors.insert(*place, cursor);
        }
        let keep = |place: PartitionName<'a>, record: Record| {
            let newest = seen.entry(place).or_default();
            newest.push_front(record.offset);
            newest.truncate(open[&place].1);
        };
        fetcher.read_all(&mut Visitor(keep)).await?;
        for (place, cursor) in &mut cursors {
            let Some((end, missing)) = open.remove(place) else {
                continue;
            };
            let newest = seen.remove(place).unwrap_or_default();
            first_matches.extend(newest.back().map(|offset| (*place, *offset)));
            let end = cursor.skips.end_below(end.saturating_sub(width));
            let is_complete = newest.len() == missing;
            if !is_complete && end > cursor.next {
                open.insert(*place, (end, missing - newest.len()));
            } else if is_complete || fetcher.filter.findings.undecodable == 0 {
                // The next pass repeats the rest only if it must count undecodable records there.
                let first = first_matches.get(place).copied();
                cursor.seek(first.unwrap_or(cursor.end).max(cursor.next));
            }
        }
        width = width.saturating_mul(WINDOW_GROWTH);
    }
    fetcher.filter.findings.undecodable = 0;
    fetcher.replace_cursors(cursors);
    Ok(())
}
