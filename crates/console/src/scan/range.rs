//! Turns a scan's parameters into offsets, and the unread offsets into a cursor.

use std::ops::{Range, RangeInclusive};

use strandline_calls::skips::{SkipQuery, Skips};
use strandline_client::partitions::{LATEST, Lookup, Offsets};
use strandline_text::position::Position;
use strandline_types::Offset;

use crate::error::{ErrorKind, Result};
use crate::kafka::partitions::{Bounds, Partitions};
use crate::model::messages::ScanQuery;

/// The cursor of this many partitions fits into a URL.
const MAX_PARTITIONS: usize = 2000;
/// A scan always looks for late records if that takes no more offsets than this.
const CHEAP_OFFSETS: u64 = 100_000;

/// The validated parameters.
pub(crate) struct Selection {
    pub(crate) indexes: Vec<i32>,
    /// Whether the client has left out no partition.
    pub(crate) has_all: bool,
    pub(crate) times: RangeInclusive<i64>,
    /// The number of undecodable records on the pages before the cursor.
    pub(crate) earlier_undecodable: u64,
    from: Position,
    to: Position,
    includes_late: Option<bool>,
    /// The ranges of a cursor, one for each index.
    resumed: Option<Vec<Range<Offset>>>,
    /// The ends of all partitions on a cursor's earlier pages. Only a compacted topic's cursor has them.
    earlier_ends: Option<Offsets>,
}

/// What a scan still has to read of one partition.
#[derive(Clone)]
pub(crate) struct Part {
    pub(crate) index: i32,
    pub(crate) offsets: Range<Offset>,
    pub(crate) disk_start: Offset,
    /// The offsets that have no record in the range of times.
    pub(crate) skips: Skips,
}

impl Part {
    /// Removes the skipped offsets at both ends.
    fn narrow(&mut self) {
        let end = self.skips.end_below(self.offsets.end);
        self.offsets = self.skips.start_from(self.offsets.start).min(end)..end;
    }
}

fn position(name: &str, text: &str, now_ms: i64) -> Result<Position> {
    Position::at(text.trim(), now_ms)
        .map_err(|why| ErrorKind::Invalid.with(format!("{name} {why}")))
}

/// Returns the number of offsets that a scan must read.
pub(crate) fn count(parts: &[Part]) -> u64 {
    parts
        .iter()
        .map(|part| part.skips.count_needed(part.offsets.clone()))
        .fold(0, u64::saturating_add)
}

impl Selection {
    pub(crate) fn of(query: &ScanQuery, partitions: &Partitions, now_ms: i64) -> Result<Self> {
        let from = position("from", query.from.as_deref().unwrap_or("start"), now_ms)?;
        let to = position("to", query.to.as_deref().unwrap_or("end"), now_ms)?;
        if matches!((from, to), (Position::Time(a), Position::Time(b)) | (Position::Offset(a), Position::Offset(b)) if a > b)
        {
            return Err(ErrorKind::Invalid.with("from is after to"));
        }
        let mut selection = Self {
            indexes: partitions.choose(query.partitions.as_deref())?,
            has_all: query.partitions.is_none(),
            earlier_undecodable: 0,
            times: from.time_ms().unwrap_or(i64::MIN)
                ..=to.time_ms().map_or(i64::MAX, |end_ms| end_ms - 1),
            includes_late: query.include_late,
            resumed: None,
            earlier_ends: None,
            from,
            to,
        };
        if selection.indexes.len() > MAX_PARTITIONS {
            return Err(ErrorKind::OverLimit.with(format!(
                "a scan reads at most {MAX_PARTITIONS} partitions: choose some"
            )));
        }
        if let Some(cursor) = &query.cursor {
            let invalid = || {
                ErrorKind::Invalid
                    .with("cursor does not belong to a scan of this topic and these partitions")
            };
            let numbers = cursor.strip_prefix(&format!("{}.", partitions.topic.id()));
            numbers
                .and_then(|numbers| selection.resume(numbers))
                .ok_or_else(invalid)?;
        }
        Ok(selection)
    }

    pub(crate) fn is_resumed(&self) -> bool {
        self.resumed.is_some()
    }

    /// Returns where the scan has found the partitions to end, unless the client has chosen an end.
    pub(crate) fn open_ends(&self, parts: &[Part]) -> Option<Offsets> {
        if self.is_resumed() {
            return self.earlier_ends.clone();
        }
        let ends = parts.iter().map(|part| (part.index, part.offsets.end));
        (self.to == Position::End).then(|| ends.collect())
    }

    /// A cursor has its own times, because an age such as `-1h` has moved since.
    fn resume(&mut self, mut text: &str) -> Option<()> {
        if let Some((rest, ends)) = text.split_once('~') {
            let ends = ends
                .split('.')
                .map(|end| end.parse().ok().filter(|end| *end >= 0));
            let each = self.indexes.iter().zip(ends);
            self.earlier_ends = Some(
                each.map(|(index, end)| Some((*index, end?)))
                    .collect::<Option<_>>()?,
            );
            text = rest;
        }
        let (text, undecodable) = text.split_once('_').unwrap_or((text, "0"));
        self.earlier_undecodable = undecodable.parse().ok()?;
        let numbers: Vec<i64> = text
            .split('.')
            .map(|number| number.parse().ok())
            .collect::<Option<_>>()?;
        let ([first_ms, last_ms], rest) = numbers.split_first_chunk()?;
        let (triples, []) = rest.as_chunks::<3>() else {
            return None;
        };
        let mut known = std::mem::take(&mut self.indexes).into_iter();
        let ranges = self.resumed.insert(Vec::new());
        for &[index, start, end] in triples {
            self.indexes
                .push(known.find(|candidate| i64::from(*candidate) == index)?);
            ranges.push((0..end).contains(&start).then_some(start..end)?);
        }
        self.times = *first_ms..=*last_ms;
        Some(())
    }

    /// Returns `None` if nothing is left to read.
    pub(crate) fn cursor(
        &self,
        partitions: &Partitions,
        unread: &[Part],
        undecodable: u64,
        ends: Option<&Offsets>,
    ) -> Option<String> {
        // A broker of the last release also accepts a cursor without this number.
        let mut suffix = match undecodable {
            0 => String::new(),
            count => format!("_{count}"),
        };
        if let Some(ends) = ends {
            let ends = Vec::from_iter(ends.values().map(ToString::to_string));
            suffix += &format!("~{}", ends.join("."));
        }
        let open = unread.iter().filter(|part| !part.offsets.is_empty());
        let ranges = String::from_iter(open.map(|part| {
            format!(
                ".{}.{}.{}",
                part.index, part.offsets.start, part.offsets.end
            )
        }));
        (!ranges.is_empty()).then(|| {
            format!(
                "{}.{}.{}{ranges}{suffix}",
                partitions.topic.id(),
                self.times.start(),
                self.times.end()
            )
        })
    }

    /// Also returns the reasons why the parts may lack records of the range. Unless the client has
    /// decided, it looks for late records if the whole scan then has at most `budget` offsets.
    pub(crate) async fn resolve(
        &self,
        partitions: &Partitions,
        budget: u64,
    ) -> Result<(Vec<Part>, Vec<String>)> {
        // These come first, so that a record that arrives in between is not taken for a transaction's.
        let mut high_watermarks = Offsets::new();
        if partitions.is_committed && self.resumed.is_none() {
            let lookup = Lookup {
                is_committed: false,
                ..partitions.lookup(&self.indexes)
            };
            high_watermarks = lookup.list(LATEST).await?;
        }
        let bounds = partitions.bounds(&self.indexes).await?;
        let mut parts = Vec::from_iter(bounds.iter().map(|bounds| Part {
            index: bounds.index,
            offsets: bounds.start..bounds.end,
            disk_start: bounds.disk_start,
            skips: Skips::default(),
        }));
        if let Some(ranges) = &self.resumed {
            parts.iter_mut().zip(ranges).for_each(|(part, range)| {
                part.offsets = range.start..range.end.min(part.offsets.end)
            });
            self.add_skips(partitions, &mut parts).await?;
            return Ok((parts, Vec::new()));
        }
        let starts = partitions.resolve(&bounds, self.from).await?;
        parts
            .iter_mut()
            .zip(starts)
            .for_each(|(part, start)| part.offsets.start = start);
        let mut notices = self.unreadable(&bounds, &parts, &high_watermarks);
        self.add_skips(partitions, &mut parts).await?;
        let ends = partitions.resolve(&bounds, self.to).await?;
        let mut shortened = parts.clone();
        for (part, end) in shortened.iter_mut().zip(ends) {
            part.offsets.end = part.offsets.end.min(end);
            part.narrow();
        }
        let later = count(&parts).saturating_sub(count(&shortened));
        if self.to.time_ms().is_some() {
            if later <= CHEAP_OFFSETS || self.includes_late.unwrap_or(count(&parts) <= budget) {
                return Ok((parts, notices));
            }
            notices.push(format!("each partition ends at its first record after the time range; include late records to search the {later} later offsets too"));
        }
        Ok((shortened, notices))
    }

    async fn add_skips(&self, partitions: &Partitions, parts: &mut [Part]) -> Result<()> {
        let queries = parts.iter().map(|part| {
            let query = SkipQuery {
                offsets: part.offsets.clone(),
                times: self.times.clone(),
            };
            (part.index, query)
        });
        let queries = queries.collect();
        let mut found = partitions.lookup(&self.indexes).skips(queries).await?;
        // The request has only the name, which may belong to a new topic.
        partitions.current()?;
        for part in parts {
            part.skips = found.remove(&part.index).unwrap_or_default();
            part.narrow();
        }
        Ok(())
    }

    /// Describes the requested offsets that are outside the bounds.
    fn unreadable(
        &self,
        bounds: &[Bounds],
        parts: &[Part],
        high_watermarks: &Offsets,
    ) -> Vec<String> {
        let wanted_end = match self.to {
            Position::Start => 0,
            Position::Offset(end) => end,
            _ => Offset::MAX,
        };
        let held = bounds.iter().filter(|bounds| {
            high_watermarks
                .get(&bounds.index)
                .is_some_and(|high| bounds.end < wanted_end.min(*high))
        });
        let deleted = bounds
            .iter()
            .zip(parts)
            .filter(|(bounds, part)| match self.from {
                Position::Offset(first) => first < bounds.start,
                Position::Time(_) => bounds.start > 0 && part.offsets.start == bounds.start,
                Position::Start | Position::End => false,
            });
        let held = places(held.map(|bounds| (bounds.index, bounds.end)))
            .map(|places| open_transaction(&places));
        let deleted = places(deleted.map(|(bounds, _)| (bounds.index, bounds.start)))
            .map(|places| format!("the records before {places} were deleted"));
        held.into_iter().chain(deleted).collect()
    }
}

pub(crate) fn open_transaction(place: &str) -> String {
    format!(
        "an open transaction hides the records from {place}; wait for its end, or include uncommitted records"
    )
}

/// Names the first partition with its offset, and counts the others.
fn places(mut all: impl Iterator<Item = (i32, Offset)>) -> Option<String> {
    let (index, offset) = all.next()?;
    Some(match all.count() {
        0 => format!("offset {offset} of partition {index}"),
        more => format!("offset {offset} of partition {index} (and some in {more} more)"),
    })
}
