//! Raises the ends of a search or an export in a compacted topic, until it has caught up. Rules: SE-39.

use std::time::{Duration, Instant};

use strandline_calls::skips::Skips;
use strandline_client::Client as _;
use strandline_client::catch_up::{self, CatchUp, Step};
use strandline_client::partitions::Offsets;
use strandline_hosting::topic_config;

use crate::error::{ErrorKind, Result};
use crate::kafka::partitions::Partitions;
use crate::scan::range::{Part, Selection};

/// The passes after the first.
pub(crate) struct Passes {
    /// Where the next pass starts in each partition.
    pub(crate) ends: Offsets,
    catch_up: CatchUp,
    /// `None` during the first pass.
    began_at: Option<Instant>,
}

impl Passes {
    /// Returns `None` if the first pass over these parts is enough.
    pub(crate) fn of(
        partitions: &Partitions,
        selection: &Selection,
        parts: &[Part],
    ) -> Option<Self> {
        let node = &partitions.client.node;
        let name = partitions.topic.name();
        let config = topic_config(&node.metadata.image(), name, &node.host.config.get());
        let ends = selection.open_ends(parts);
        let lag = Duration::from_millis(config.min_compaction_lag_ms.unsigned_abs());
        Some(Self {
            ends: ends.filter(|_| config.cleanup_policy.compact)?,
            catch_up: CatchUp::new(lag),
            began_at: None,
        })
    }

    /// Returns the offsets that have arrived since the last pass began, or `None` if the scan is complete.
    pub(crate) async fn next(&mut self, partitions: &Partitions) -> Result<Option<Vec<Part>>> {
        let clock = partitions.client.clock();
        if let Some(began_at) = self.began_at.replace(clock.instant()) {
            match self.catch_up.after(clock.since(began_at)) {
                Step::Finish => return Ok(None),
                Step::Repeat => {}
                Step::GiveUp => {
                    let why = catch_up::failure(partitions.topic.name());
                    return Err(ErrorKind::Conflict.with(why));
                }
            }
        }
        let indexes = Vec::from_iter(self.ends.keys().copied());
        let all = partitions.bounds(&indexes).await?;
        let mut parts = Vec::new();
        for (bounds, end) in all.into_iter().zip(self.ends.values_mut()) {
            if bounds.end > *end {
                parts.push(Part {
                    index: bounds.index,
                    offsets: *end..bounds.end,
                    disk_start: bounds.disk_start,
                    skips: Skips::default(),
                });
                *end = bounds.end;
            }
        }
        Ok(Some(parts).filter(|parts| !parts.is_empty()))
    }
}
