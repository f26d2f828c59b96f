//! Turns a scan's parameters into offsets, and the unread offsets into a cursor.

use std::ops::{Range, RangeInclusive};

use strandline_node::text::position::Position;
use strandline_types::Offset;

use crate::error::{ErrorKind, Result};
use crate::kafka::partitions::Partitions;
use crate::model::messages::ScanQuery;

/// The cursor of this many partitions fits into a URL.
const MAX_PARTITIONS: usize = 2000;
/// A scan always looks for late records if that takes no more offsets than this.
const CHEAP_OFFSETS: u64 = 100_000;

/// The validated parameters.
pub(crate) struct Selection {
    pub(crate) indexes: Vec<i32>,
    pub(crate) times: RangeInclusive<i64>,
    from: Position,
    to: Position,
    includes_late: bool,
    /// The ranges of a cursor, one for each index.
    resumed: Option<Vec<Range<Offset>>>,
}

/// What a scan still has to read of one partition.
#[derive(Clone)]
pub(crate) struct Part {
    pub(crate) index: i32,
    pub(crate) offsets: Range<Offset>,
    pub(crate) disk_start: Offset,
}

pub(crate) fn position(name: &str, text: &str, now_ms: i64) -> Result<Position> {
    Position::at(text.trim(), now_ms)
        .map_err(|why| ErrorKind::Invalid.with(format!("{name} {why}")))
}

pub(crate) fn count(parts: &[Part]) -> u64 {
    parts
        .iter()
        .map(|it| (it.offsets.end - it.offsets.start).max(0) as u64)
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
            times: from.time_ms().unwrap_or(i64::MIN)..=to.time_ms().map_or(i64::MAX, |it| it - 1),
            includes_late: query.include_late == Some(true),
            resumed: None,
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
                .and_then(|it| selection.resume(it))
                .ok_or_else(invalid)?;
        }
        Ok(selection)
    }

    /// A cursor has its own times, because an age such as `-1h` has moved since.
    fn resume(&mut self, text: &str) -> Option<()> {
        let numbers: Vec<i64> = text
            .split('.')
            .map(|it| it.parse().ok())
            .collect::<Option<_>>()?;
        let ([first_ms, last_ms], rest) = numbers.split_first_chunk()?;
        let (triples, []) = rest.as_chunks::<3>() else {
            return None;
        };
        let mut known = std::mem::take(&mut self.indexes).into_iter();
        let ranges = self.resumed.insert(Vec::new());
        for &[index, start, end] in triples {
            self.indexes.push(known.find(|it| i64::from(*it) == index)?);
            ranges.push((0..end).contains(&start).then_some(start..end)?);
        }
        self.times = *first_ms..=*last_ms;
        Some(())
    }

    /// Returns `None` if nothing is left to read.
    pub(crate) fn cursor(&self, partitions: &Partitions, unread: &[Part]) -> Option<String> {
        let open = unread.iter().filter(|it| !it.offsets.is_empty());
        let ranges = String::from_iter(
            open.map(|it| format!(".{}.{}.{}", it.index, it.offsets.start, it.offsets.end)),
        );
        (!ranges.is_empty()).then(|| {
            format!(
                "{}.{}.{}{ranges}",
                partitions.topic.id(),
                self.times.start(),
                self.times.end()
            )
        })
    }

    /// Also returns the number of later offsets that may hold late records.
    pub(crate) async fn resolve(&self, partitions: &Partitions) -> Result<(Vec<Part>, u64)> {
        let bounds = partitions.bounds(&self.indexes).await?;
        let mut parts = Vec::from_iter(bounds.iter().map(|it| Part {
            index: it.index,
            offsets: it.start..it.end,
            disk_start: it.disk_start,
        }));
        if let Some(ranges) = &self.resumed {
            parts
                .iter_mut()
                .zip(ranges)
                .for_each(|(it, range)| it.offsets = range.start..range.end.min(it.offsets.end));
            return Ok((parts, 0));
        }
        let starts = partitions.resolve(&bounds, self.from).await?;
        parts
            .iter_mut()
            .zip(starts)
            .for_each(|(it, start)| it.offsets.start = start);
        let (ends, mut shortened) = (partitions.resolve(&bounds, self.to).await?, parts.clone());
        shortened
            .iter_mut()
            .zip(ends)
            .for_each(|(it, end)| it.offsets.end = end);
        let later = count(&parts) - count(&shortened);
        Ok(match self.to {
            Position::Time(_) if self.includes_late || later <= CHEAP_OFFSETS => (parts, 0),
            Position::Time(_) => (shortened, later),
            _ => (shortened, 0),
        })
    }
}
