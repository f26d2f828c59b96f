//! Keeps one partition's share of its table's gauges current, also while its worker waits.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use strandline_config::TableFormat;
use strandline_hosting::LedPartition;
use strandline_lake::LakeMetrics;
use strandline_tiering::{TableState, TopicLabel};
use strandline_types::Offset;

use crate::exchange::Exchange;

/// Beyond this, newer appends count as old as the last mark.
const MAX_MARKS: usize = 1000;

#[derive(Debug)]
pub(super) struct Gauges {
    partition: LedPartition,
    exchange: Arc<Mutex<Exchange>>,
    offsets: Share,
    lost_rows: Share,
    bytes: Share,
    seconds: Gauge,
    /// The table's state without its files. `None` until the chain is open.
    progress: Option<TableState>,
    /// Offsets without rows, each with the time of its append. The log forgets that time after the upload.
    marks: VecDeque<(Offset, i64)>,
}

/// A sum over the topic's partitions, and this partition's part.
#[derive(Debug)]
struct Share(Gauge, i64);

impl Share {
    fn set(&mut self, part: i64) {
        self.0.inc_by(part - std::mem::replace(&mut self.1, part));
    }
}

impl Gauges {
    pub(super) fn new(
        metrics: &LakeMetrics,
        label: &TopicLabel,
        partition: LedPartition,
        exchange: Arc<Mutex<Exchange>>,
    ) -> Self {
        let [offsets, lost_rows, bytes, seconds] = [
            &metrics.lag_offsets,
            &metrics.lost_rows,
            &metrics.bytes,
            &metrics.lag_seconds,
        ]
        .map(|family| family.get_or_create(label).clone());
        Self {
            partition,
            exchange,
            offsets: Share(offsets, 0),
            lost_rows: Share(lost_rows, 0),
            bytes: Share(bytes, 0),
            seconds,
            progress: None,
            marks: VecDeque::new(),
        }
    }

    pub(super) fn set_state(&mut self, state: &TableState, log_start: Offset) {
        self.lost_rows.set(
            state
                .files
                .iter()
                .filter(|file| file.is_lost)
                .map(|file| file.rows.cast_signed())
                .sum(),
        );
        self.bytes.set(state.size_in_bytes().cast_signed());
        let progress = TableState {
            done: state.done.clone(),
            history_end: state.history_end,
            ..TableState::default()
        };
        self.progress.insert(progress).mark_done(0..log_start);
    }

    /// Returns the first new offset without a row, if the time of its append is unknown.
    pub(super) fn unmarked(&self) -> Option<Offset> {
        let progress = self.progress.as_ref()?;
        let first = progress
            .missing(progress.history_end..self.partition.tiered_end())
            .first()?
            .start;
        self.marks
            .front()
            .is_none_or(|mark| mark.0 > first)
            .then_some(first)
    }

    pub(super) fn mark_first(&mut self, offset: Offset, at_ms: i64) {
        self.marks.push_front((offset, at_ms));
    }

    pub(super) fn update(&mut self, now_ms: i64) {
        let partition = &self.partition;
        let nothing = TableState::default();
        let tiered_end = partition.tiered_end();
        let is_on = partition.config().strandline_table_format != TableFormat::None;
        let (start, progress) = self
            .progress
            .as_ref()
            .map_or((tiered_end, &nothing), |progress| (0, progress));
        let end = if is_on {
            partition.log().offsets().high_watermark
        } else {
            0
        };
        let missing = progress.missing(start.max(partition.log().start().stored_offset())..end);
        self.offsets
            .set(missing.iter().map(|range| range.end - range.start).sum());
        if tiered_end < end
            && self.marks.len() < MAX_MARKS
            && self.marks.back().is_none_or(|mark| mark.0 < tiered_end)
        {
            self.marks
                .push_back((tiered_end, now_ms - partition.untiered_age_ms()));
        }
        let first = missing
            .iter()
            .find(|range| range.end > progress.history_end)
            .map(|range| range.start.max(progress.history_end));
        let has_iceberg = is_on && partition.config().strandline_table_iceberg_enable;
        let unregistered = self.first_unregistered(progress).filter(|_| has_iceberg);
        let first = first.into_iter().chain(unregistered).min();
        // A new leader knows only that these rows wait since it leads.
        if let Some(offset) = unregistered.filter(|_| self.marks.is_empty()) {
            self.marks.push_back((offset, now_ms));
        }
        let passed = first.map_or(self.marks.len(), |first| {
            self.marks
                .partition_point(|mark| mark.0 <= first)
                .saturating_sub(1)
        });
        self.marks.drain(..passed);
        self.set_seconds(
            self.marks
                .front()
                .map_or(0, |mark| (now_ms - mark.1).max(0) / 1000),
        );
    }

    /// Returns the first new offset that has a row, but is not known to be in the Iceberg table.
    fn first_unregistered(&self, progress: &TableState) -> Option<Offset> {
        let done = self
            .exchange
            .lock()
            .registered
            .get(&self.partition.identity().1)
            .cloned()
            .unwrap_or_default();
        let start = progress
            .history_end
            .max(self.partition.log().start().stored_offset());
        Some(
            TableState {
                done,
                ..TableState::default()
            }
            .missing(start..progress.done.last()?.end)
            .first()?
            .start,
        )
    }

    fn set_seconds(&self, seconds: i64) {
        let ages = &mut self.exchange.lock().lag_seconds;
        if ages.insert(self.partition.identity().1, seconds) > Some(seconds)
            || seconds > self.seconds.get()
        {
            self.seconds.set(ages.values().copied().max().unwrap_or(0));
        }
    }
}

impl Drop for Gauges {
    fn drop(&mut self) {
        self.offsets.set(0);
        self.lost_rows.set(0);
        self.bytes.set(0);
        self.set_seconds(0);
    }
}
