//! A summary of a segment's indexes that is small enough for its manifest entry.
//!
//! It estimates the position of an offset or a timestamp. A seek can then request the batches
//! together with the indexes. Wrong hints cost a round trip, but never change a result.

use std::ops::Range;

use bytes::{BufMut, Bytes, BytesMut};

use crate::segment_object::footer::INDEX_ENTRY_BYTES;
use crate::wire::{DecodeError, Reader};

/// The tag of the hints in a manifest entry.
pub(crate) const SEEK_HINTS_TAG: u16 = 2;
const MAX_POINTS: usize = 32;
const WHAT: &str = "the seek hints";

/// A key and a byte position.
type Point = (i64, u32);

/// The hints of one segment.
#[derive(Debug)]
pub(crate) struct SeekHints {
    /// Greatest distance from an index entry to the next one, or to the end of the batches.
    pub(crate) step_bytes: u32,
    /// Its keys are offsets relative to the base offset.
    pub(crate) offsets: Curve,
    /// Its keys are the greatest timestamps before a position.
    pub(crate) times: Curve,
}

/// Straight lines that approximate an index.
#[derive(Debug)]
pub(crate) struct Curve {
    error_bytes: u32,
    points: Vec<Point>,
}

impl SeekHints {
    /// Summarizes two encoded indexes, aiming for an error of at most `tolerance` bytes. Returns
    /// `None` for a segment that is too small to need hints, or too large for their format.
    pub(super) fn encode(
        offsets: &[u8],
        times: &[u8],
        log_bytes: u64,
        tolerance: u64,
    ) -> Option<Bytes> {
        let end = u32::try_from(log_bytes)
            .ok()
            .filter(|_| log_bytes > tolerance)?;
        let offsets = entries(offsets).ok()?;
        let times = entries(times).ok()?;
        let ends = offsets.iter().skip(1).map(|entry| entry.1).chain([end]);
        let mut out = BytesMut::new();
        out.put_u32(ends.zip(&offsets).map(|(end, entry)| end - entry.1).max()?);
        for index in [offsets, times] {
            let curve = Curve::fit(&corners(&index), tolerance);
            out.put_u32(curve.error_bytes);
            out.put_u8(curve.points.len() as u8);
            for (key, position) in curve.points {
                out.put_i64(key);
                out.put_u32(position);
            }
        }
        Some(out.freeze())
    }

    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let r = &mut Reader::new(bytes);
        Ok(Self {
            step_bytes: r.u32(WHAT)?,
            offsets: Curve::decode(r)?,
            times: Curve::decode(r)?,
        })
    }
}

impl Curve {
    /// Returns bounds for the position of the last index entry with a key at or below `key`.
    pub(crate) fn bounds(&self, key: i64) -> Range<u64> {
        let position = u64::from(self.estimate(key));
        let error = u64::from(self.error_bytes);
        position.saturating_sub(error)..position + error + 1
    }

    fn estimate(&self, key: i64) -> u32 {
        let (before, after) = self
            .points
            .split_at(self.points.partition_point(|point| point.0 <= key));
        match (before.last(), after.first()) {
            (Some(from), Some(to)) => {
                let fraction = key.abs_diff(from.0) as f64 / to.0.abs_diff(from.0) as f64;
                from.1
                    .saturating_add((f64::from(to.1.saturating_sub(from.1)) * fraction) as u32)
            }
            (from, to) => from.or(to).map_or(0, |point| point.1),
        }
    }

    /// Adds the corner with the greatest error until the curve is close enough or full.
    fn fit(corners: &[Point], tolerance: u64) -> Self {
        let points = corners
            .first()
            .into_iter()
            .chain(corners.last())
            .copied()
            .collect();
        let mut curve = Self {
            error_bytes: 0,
            points,
        };
        loop {
            let errors = corners
                .iter()
                .map(|point| (curve.estimate(point.0).abs_diff(point.1), *point));
            let (error, worst) = errors.max().unwrap_or_default();
            curve.error_bytes = error;
            if u64::from(error) <= tolerance || curve.points.len() >= MAX_POINTS {
                return curve;
            }
            curve.points.push(worst);
            curve.points.sort_unstable();
        }
    }

    fn decode(r: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let error_bytes = r.u32(WHAT)?;
        let points = (0..r.u8(WHAT)?).map(|_| Ok((r.i64(WHAT)?, r.u32(WHAT)?)));
        Ok(Self {
            error_bytes,
            points: points.collect::<Result<_, DecodeError>>()?,
        })
    }
}

fn entries(index: &[u8]) -> Result<Vec<Point>, DecodeError> {
    let mut r = Reader::new(index);
    (0..index.len() / INDEX_ENTRY_BYTES)
        .map(|_| Ok((r.i64(WHAT)?, r.u64(WHAT)? as u32)))
        .collect()
}

/// An index lookup is a step function of the key. Returns the points before and after each step.
fn corners(index: &[Point]) -> Vec<Point> {
    let mut corners = Vec::new();
    let mut before = 0;
    for &(key, position) in index.chunk_by(|a, b| a.0 == b.0).filter_map(<[_]>::last) {
        if position > before {
            corners.extend([(key.saturating_sub(1), before), (key, position)]);
        }
        before = position;
    }
    corners
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn bounds_contain_the_indexed_position(steps in prop::collection::vec((0_i64..9, 1_u32..900), 1..80)) {
            let mut index = vec![(-1, 0)];
            for (keys, bytes) in steps {
                let (key, position) = index[index.len() - 1];
                index.push((key + keys, position + bytes));
            }
            let curve = Curve::fit(&corners(&index), 500);
            for key in -3..720 {
                let position = index.iter().rfind(|entry| entry.0 <= key).map_or(0, |entry| entry.1);
                prop_assert!(curve.bounds(key).contains(&position.into()));
            }
        }

        #[test]
        fn arbitrary_hints_do_not_panic(error_bytes: u32, points: Vec<Point>, key: i64, bytes: Vec<u8>) {
            Curve { error_bytes, points }.bounds(key);
            let _ = SeekHints::decode(&bytes);
        }
    }
}
