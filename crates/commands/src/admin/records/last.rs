//! Finds the last records of partitions.
//!
//! Markers, aborted records and compaction leave offsets without a record, so subtracting from the
//! end finds too few. The search counts the records in growing windows, from the end backwards.

use std::collections::{BTreeMap, VecDeque};

use strandline_client::{Result, Router};
use strandline_node::cursor::Cursor;

use crate::admin::records::fetcher::{Fetcher, PartitionName, Sink};

const WINDOW_GROWTH: i64 = 4;

/// Advances each cursor until at most `count` records remain.
pub(super) async fn seek<'a>(
    router: &'a Router,
    cursors: &mut BTreeMap<PartitionName<'a>, Cursor>,
    count: u32,
    is_committed: bool,
) -> Result<()> {
    // The end of each partition's next window, and the number of records that are still missing.
    let mut open = BTreeMap::from_iter(
        cursors
            .iter()
            .map(|(place, cursor)| (*place, (cursor.skips.end_below(cursor.end), count as usize))),
    );
    let mut width = i64::from(count);
    while !open.is_empty() {
        let mut fetcher = Fetcher::new(router, is_committed);
        let mut seen = BTreeMap::<_, VecDeque<_>>::new();
        for (place, &(end, _)) in &open {
            let whole = cursors[place].clone();
            let window = whole.next.max(end.saturating_sub(width))..end;
            let cursor = Cursor::within(window, whole.times, whole.skips);
            fetcher.cursors.insert(*place, cursor);
        }
        let mut keep = |place, offset| {
            let newest = seen.entry(place).or_default();
            newest.push_front(offset);
            newest.truncate(open[&place].1);
        };
        while !fetcher.is_done()? {
            router
                .retry(async || fetcher.round(&mut Sink::Count(&mut keep)).await)
                .await?;
        }
        for (place, cursor) in cursors.iter_mut() {
            let Some((end, missing)) = open.remove(place) else {
                continue;
            };
            let newest = seen.remove(place).unwrap_or_default();
            let end = cursor.skips.end_below(end.saturating_sub(width));
            if newest.len() == missing {
                cursor.seek(newest.back().copied().unwrap_or(end));
            } else if end > cursor.next {
                open.insert(*place, (end, missing - newest.len()));
            }
        }
        width = width.saturating_mul(WINDOW_GROWTH);
    }
    Ok(())
}
