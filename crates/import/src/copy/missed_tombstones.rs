//! Looks for tombstones and markers that the source has removed before they were copied. Rules: I-4.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use strandline_client::Router;
use strandline_client::comparison::{Comparison, Side};
use strandline_client::partitions::{EARLIEST, LATEST};
use strandline_client::slow_reads::{FIRST_WAIT_MS, PartitionReader, has_records};
use strandline_metadata::ChangeImport;
use strandline_types::Offset;

use crate::backend::Node;
use crate::copy::bounds::{Routed, place_of};
use crate::copy::check::{self, MAX_KEYS, READ_BYTES};
use crate::copy::pace::Pace;
use crate::copy::partition::{PartitionCopy, Stage};
use crate::copy::rules::Fault;
use crate::copy::{own_log, recheck};
use crate::source::connections::{Result, Source, describing};

/// A wait reads the rate limit this often, because the operator can lift it.
const MAX_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct Search<'a> {
    pub(super) node: &'a Node,
    pub(super) source: &'a Source,
    pub(super) pace: &'a Mutex<Pace>,
    /// Held by the comparison that waits for the rate limit.
    pub(super) turn: tokio::sync::Mutex<()>,
}

impl Search<'_> {
    /// Returns the copy's route and the end of the records to recheck, if its next step is due.
    pub(super) fn due(&self, copy: &Arc<PartitionCopy>) -> Option<(Routed, Offset)> {
        let reached = copy.partition.log.high_watermark();
        let state = copy.state.lock();
        let end = state
            .recheck
            .due(reached, self.node.host.clock.monotonic_ms())?;
        let route = state.route.filter(|_| state.stage == Stage::Verified)?;
        Some(((Arc::clone(copy), route), end))
    }

    /// Reads the source's ends, or compares a copy that has reached them.
    pub(super) async fn step(&self, routed: Routed, end: Offset) {
        let copy = &routed.0;
        let clock = &self.node.host.clock;
        let goal = copy.state.lock().recheck.goal;
        let mut found = match goal {
            Some((stable_end, _)) => Box::pin(self.find(&routed, end, stable_end)).await,
            None => match Box::pin(self.goal(&routed)).await {
                Ok(goal) => {
                    copy.state.lock().recheck.goal = Some(goal);
                    return;
                }
                Err(why) => Err(why.into()),
            },
        };
        if end > 0 && found == Ok(None) {
            found = Box::pin(self.confirm(copy, end)).await.map(|()| None);
        }
        copy.state
            .lock()
            .recheck
            .note(end, found, clock.monotonic_ms());
    }

    async fn confirm(&self, copy: &PartitionCopy, end: Offset) -> Result<(), Fault> {
        let (id, index) = copy.partition.identity();
        let change = ChangeImport::Confirm(id, index, end);
        let stored = self.node.metadata.change_import(change).await;
        stored.map_err(|error| error.to_string())?;
        tracing::info!(partition = %copy.partition.id, "the copy has missed no tombstone in its outage");
        Ok(())
    }

    /// Each transaction below the first offset has its marker below the second.
    async fn goal(&self, routed: &Routed) -> Result<(Offset, Offset)> {
        // This client has its own list of the brokers.
        self.source.metadata(Some(&[]), false).await?;
        let stable_end = self.offset(routed, LATEST, true).await?;
        Ok((stable_end, self.offset(routed, LATEST, false).await?))
    }

    /// Returns the first record below `end` that only the copy has, and that no later one replaces.
    async fn find(
        &self,
        routed: &Routed,
        end: Offset,
        stable_end: Offset,
    ) -> Result<Option<Offset>, Fault> {
        let log = &routed.0.partition.log;
        let start = self.offset(routed, EARLIEST, false).await?;
        let open = log.producers().imported_transactions().into_iter();
        let mut firsts = open.map(|transaction| transaction.1.current_txn_first_offset);
        if let Some(first) = firsts.find(|first| (start..stable_end).contains(first)) {
            return Err(recheck::missed("marker of the transaction", first));
        }
        let mut offsets = start.max(log.log_start_offset())..end.min(stable_end);
        if offsets.is_empty() {
            return Ok(None);
        }
        if log.offsets().last_stable < stable_end {
            return Err("a transaction is open here".to_owned().into());
        }
        loop {
            let done = self.compare(routed, offsets.clone(), stable_end).await?;
            match (
                done.differences().extra.first_offset,
                done.first_unfollowed(),
            ) {
                (None, Some(rest)) => offsets.start = rest,
                (extra, _) => return Ok(extra),
            }
        }
    }

    async fn compare(
        &self,
        routed: &Routed,
        offsets: Range<Offset>,
        stable_end: Offset,
    ) -> Result<Comparison> {
        let node = self.node;
        let partition = &routed.0.partition;
        let alone = self.alone(routed, true);
        let mut wait_ms = FIRST_WAIT_MS;
        let mut comparison = Comparison::new(offsets, true).with_max_keys(MAX_KEYS);
        comparison.extend(Side::Copy, partition.log.offsets().last_stable);
        while let Some((side, offsets)) = comparison.wanted() {
            routed.0.import(node).ok_or("the import has ended")?;
            let data = match side {
                Side::Source => {
                    let unread = offsets.start..stable_end;
                    let data = check::read_source(node, &alone, unread, &mut wait_ms).await?;
                    let bytes = data
                        .iter()
                        .flat_map(|data| &data.records)
                        .map(|records| records.len() as u64);
                    self.pay(bytes.sum()).await;
                    data
                }
                Side::Copy => {
                    let read = own_log::read_committed(node, partition, offsets.start, READ_BYTES);
                    let data = read.await?;
                    // Compaction here may have removed records in favour of later ones.
                    comparison.extend(side, data.last_stable_offset);
                    Some(data).filter(has_records)
                }
            };
            comparison = check::accept(comparison, side, data).await?;
        }
        Ok(comparison)
    }

    /// All comparisons together get half of the rate, because a fetch starts only while there is no debt.
    async fn pay(&self, bytes: u64) {
        let _turn = self.turn.lock().await;
        let clock = &self.node.host.clock;
        let began = clock.monotonic();
        self.pace.lock().charge(bytes, began);
        loop {
            let left = (began + self.pace.lock().cost(2 * bytes)).saturating_sub(clock.monotonic());
            if left.is_zero() {
                return;
            }
            clock.sleep(left.min(MAX_PAUSE)).await;
        }
    }

    async fn offset(&self, routed: &Routed, timestamp: i64, is_committed: bool) -> Result<Offset> {
        let found = self.alone(routed, is_committed).offset_for(timestamp).await;
        Ok(found
            .map_err(describing)?
            .ok_or("its offsets are unknown")?)
    }

    fn alone<'r>(&'r self, routed: &'r Routed, is_committed: bool) -> PartitionReader<'r, Router> {
        PartitionReader {
            client: &self.source.router,
            place: place_of(routed),
            topic_id: routed.0.source_id(self.node),
            is_committed,
        }
    }
}
