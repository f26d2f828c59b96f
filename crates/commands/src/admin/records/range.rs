//! Turns the range in the arguments of `consume` or `topics copy` into cursors.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};

use strandline_calls::skips::SkipQuery;
use strandline_client::cursor::Cursor;
use strandline_client::partitions::{LATEST, Lookup};
use strandline_client::{Result, Router, incomplete};
use strandline_text::position::Position;
use strandline_types::Offset;

use crate::admin::offsets::resolve;

/// Some offsets of each partition of a topic.
pub(super) type OffsetRanges = BTreeMap<i32, Range<Offset>>;

/// What `--from`, `--to` and `--max-lateness` select.
#[derive(Debug, Clone, Copy)]
pub(super) struct Bounds {
    pub(super) from: Position,
    pub(super) to: Position,
    pub(super) max_lateness_ms: Option<i64>,
}

/// The readable part of some ranges.
#[derive(Default)]
pub(super) struct Readable {
    pub(super) cursors: BTreeMap<i32, Cursor>,
    /// The ends of the ranges that an open transaction hides.
    pub(super) hidden: OffsetRanges,
}

impl Bounds {
    pub(super) fn check(self) -> std::result::Result<(), &'static str> {
        match (self.from, self.to) {
            (Position::Time(from), Position::Time(to))
            | (Position::Offset(from), Position::Offset(to))
                if from > to =>
            {
                Err("--from is after --to")
            }
            (_, to) if self.max_lateness_ms.is_some() && to.time_ms().is_none() => {
                Err("--max-lateness needs a time in --to")
            }
            _ => Ok(()),
        }
    }

    /// Returns the timestamps of the selected records.
    pub(super) fn times(self) -> RangeInclusive<i64> {
        let first_ms = self.from.time_ms().unwrap_or(i64::MIN);
        let last_ms = self.to.time_ms().map_or(i64::MAX, |end_ms| end_ms - 1);
        first_ms..=last_ms
    }

    /// Returns the offsets that can have selected records, including those of open transactions.
    pub(super) async fn offsets(self, lookup: &Lookup<'_, Router>) -> Result<OffsetRanges> {
        let to = match (self.to, self.max_lateness_ms) {
            (Position::Time(ms), Some(lateness_ms)) => {
                Position::Time(ms.saturating_add(lateness_ms))
            }
            (Position::Time(_), None) => Position::End,
            (to, _) => to,
        };
        let ends = resolve(lookup, to).await?;
        let starts = resolve(lookup, self.from).await?;
        let each = starts.into_iter().zip(ends.into_values());
        Ok(each
            .map(|((index, start), end)| (index, start..end))
            .collect())
    }
}

/// Returns a cursor for each range. The ranges are older than this call, so only an open transaction
/// can make a partition end before its range.
pub(super) async fn readable(
    lookup: &Lookup<'_, Router>,
    ranges: OffsetRanges,
    times: RangeInclusive<i64>,
) -> Result<Readable> {
    let visible_ends = lookup.list(LATEST).await?;
    let mut hidden = OffsetRanges::new();
    let mut queries = BTreeMap::new();
    for (index, wanted) in ranges {
        let visible = *visible_ends.get(&index).ok_or_else(incomplete)?;
        if visible < wanted.end {
            hidden.insert(index, visible..wanted.end);
        }
        let query = SkipQuery {
            offsets: wanted.start..wanted.end.min(visible),
            times: times.clone(),
        };
        queries.insert(index, query);
    }
    let mut skips = lookup.skips(queries.clone()).await?;
    let mut cursors = BTreeMap::new();
    for (index, SkipQuery { offsets, times }) in queries {
        let skips = skips.remove(&index).unwrap_or_default();
        cursors.insert(index, Cursor::within(offsets, times, skips));
    }
    Ok(Readable { cursors, hidden })
}
