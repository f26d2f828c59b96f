//! Delivers fetched records as they arrive, or merged by time and at a pace. Rules: SE-33.

mod merge;
mod pace;

use std::time::Duration;

use clap::Args;
use strandline_client::{Client, Result};
use strandline_config::units::spell_duration;
use strandline_types::Offset;

use crate::admin::records::fetcher::Fetcher;
use crate::admin::records::sink::{PartitionName, Sink};
use crate::admin::user_text::note;
use merge::{Held, Merge};
use pace::Pace;

/// Limits the records that wait for their turn.
const MERGE_BYTES: usize = 64 << 20;
/// A pause checks this often whether the output has ended.
const MAX_SLEEP: Duration = Duration::from_secs(1);
/// The user learns the cause of a longer pause.
const LONG_PAUSE: Duration = Duration::from_secs(30);

/// The arguments that order the records.
#[derive(Debug, Args)]
pub(crate) struct OrderOptions {
    /// Merges the partitions by timestamp. Each partition keeps the order of its offsets.
    #[arg(long)]
    by_time: bool,
    /// Like --by-time, and keeps the intervals between the timestamps: 1x is the original speed, and 60x makes an hour a minute.
    #[arg(long, value_name = "SPEED", value_parser = Pace::parse)]
    pace: Option<Pace>,
}

/// The final receiver of the records.
pub(super) trait Destination<'a>: Sink<'a> {
    /// Passes on the records that it has taken, and so makes room. Returns whether it wants more.
    async fn flush(&mut self, fetcher: &Fetcher<'a>) -> Result<bool>;
}

pub(super) struct Delivery<'a> {
    merge: Option<Merge<'a>>,
    pace: Option<Pace>,
}

impl OrderOptions {
    pub(super) fn is_by_time(&self) -> bool {
        self.by_time || self.is_paced()
    }

    pub(super) fn is_paced(&self) -> bool {
        self.pace.is_some()
    }
}

impl<'a> Delivery<'a> {
    pub(super) fn new(options: &OrderOptions, destination: &impl Sink<'a>) -> Self {
        let shown_parts = destination.shown_parts().to_vec();
        Self {
            merge: options
                .is_by_time()
                .then(|| Merge::new(MERGE_BYTES, shown_parts)),
            pace: options.pace,
        }
    }

    /// Fetches once from each leader, and delivers what is due. Returns `false` at the end.
    pub(super) async fn step(
        &mut self,
        fetcher: &mut Fetcher<'a>,
        destination: &mut impl Destination<'a>,
    ) -> Result<bool> {
        let router = fetcher.router;
        if fetcher.is_done()? {
            return Ok(false);
        }
        let Some(merge) = &mut self.merge else {
            let step = async || {
                let result = fetcher.round(destination).await;
                match destination.flush(fetcher).await? {
                    true => result.map(|()| true),
                    false => Ok(false),
                }
            };
            return router.retry(step).await;
        };
        merge.set_unread(fetcher.unread());
        router.retry(async || fetcher.round(merge).await).await?;
        merge.set_unread(fetcher.unread());
        while let Some((place, held)) = merge.pop() {
            if let Some(pace) = &mut self.pace
                && !wait(pace, place, &held, fetcher, destination).await?
            {
                return Ok(false);
            }
            if !destination.has_room(place) && !destination.flush(fetcher).await? {
                return Ok(false);
            }
            destination.take(place, held.record, held.texts);
        }
        destination.flush(fetcher).await
    }

    /// Returns the offset before which all selected records of each partition are delivered.
    pub(super) fn delivered_ends(&self, fetcher: &Fetcher<'a>) -> Vec<(PartitionName<'a>, Offset)> {
        let each = fetcher.cursors.iter().map(|(place, cursor)| {
            let merge = self.merge.as_ref();
            let held = merge.and_then(|merge| merge.first_offset(*place));
            let is_read = cursor.remaining() == 0;
            let read_end = if is_read { cursor.end } else { cursor.next };
            (*place, held.unwrap_or(read_end))
        });
        each.collect()
    }
}

/// Waits until a record is due. Returns `false` if the destination wants no more.
async fn wait<'a>(
    pace: &mut Pace,
    (topic, index): PartitionName<'a>,
    held: &Held,
    fetcher: &Fetcher<'a>,
    destination: &mut impl Destination<'a>,
) -> Result<bool> {
    let clock = fetcher.router.clock();
    let mut pause = || pace.pause(held.record.timestamp, clock.monotonic());
    let mut is_explained = false;
    while !pause().is_zero() {
        if !destination.flush(fetcher).await? {
            return Ok(false);
        }
        let left = pause();
        if left >= LONG_PAUSE && !std::mem::replace(&mut is_explained, true) {
            let seconds = i64::try_from(left.as_secs()).unwrap_or(i64::MAX);
            note(&format!(
                "--pace waits {} for offset {} of partition {topic}-{index}",
                spell_duration(seconds.saturating_mul(1000)),
                held.record.offset
            ));
        }
        clock.sleep(left.min(MAX_SLEEP)).await;
    }
    Ok(true)
}
