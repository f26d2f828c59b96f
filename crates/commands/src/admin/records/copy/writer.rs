//! Writes the records of a copy, and saves each batch's range before it sends the batch. Rules: SE-34.

use std::cell::Cell;
use std::time::{Duration, Instant};

use strandline_client::{Client, Error, Result};
use strandline_types::Offset;

use crate::admin::records::accumulator::{Accumulator, Identity};
use crate::admin::records::copy::checkpoint::{Pending, Progress, digest};
use crate::admin::records::copy::claim::{Claim, Store};
use crate::admin::records::copy::options::CopyOptions;
use crate::admin::records::copy::outbox::Chunk;
use crate::admin::records::sender::{Round, Stored};

/// How often a search without matches saves how far it has come.
const SAVE_INTERVAL: Duration = Duration::from_secs(5);

pub(super) struct Writer<'a> {
    claim: &'a Claim<'a>,
    pub(super) progress: &'a mut Progress,
    accumulator: Accumulator,
    is_retimed: bool,
    saved_at: Instant,
    /// The number of records that this run has copied.
    copied: &'a Cell<u64>,
}

impl<'a> Writer<'a> {
    pub(super) fn new(
        claim: &'a Claim<'a>,
        progress: &'a mut Progress,
        options: &CopyOptions,
        copied: &'a Cell<u64>,
    ) -> Self {
        let identity = Identity {
            id: progress.plan.producer_id,
            epoch: progress.plan.producer_epoch,
        };
        let mut accumulator = Accumulator::for_copy(identity, options.compression);
        for (index, checkpoint) in progress.checkpoints() {
            accumulator.resume(*index, checkpoint.sequence());
        }
        Self {
            claim,
            progress,
            accumulator,
            is_retimed: options.retime,
            saved_at: claim.store.router.clock().instant(),
            copied,
        }
    }

    /// Writes each partition's records as one batch, as the run did that left them pending. If that run's
    /// request still arrives, the leader then stores only one of the two.
    pub(super) async fn repeat(&mut self, chunk: Chunk) -> Result<()> {
        self.accumulator.set_whole_batches(true);
        self.write(chunk).await?;
        self.accumulator.set_whole_batches(false);
        Ok(())
    }

    /// Returns once all records are acknowledged.
    pub(super) async fn write(&mut self, chunk: Chunk) -> Result<()> {
        let router = self.claim.store.router;
        self.progress.has_omissions |= chunk.has_omissions;
        for (index, record) in chunk.records {
            let added = self
                .accumulator
                .add(record.offset as u64, record, Some(index));
            added.map_err(Error::Refused)?;
        }
        while self.accumulator.first_pending_line().is_some() {
            router.retry(async || self.send_batches().await).await?;
        }
        for (index, end) in chunk.ends {
            self.progress.pass(index, end);
        }
        if router.clock().since(self.saved_at) >= SAVE_INTERVAL {
            self.save().await?;
        }
        Ok(())
    }

    pub(super) async fn save(&mut self) -> Result<()> {
        let router = self.claim.store.router;
        router.retry(async || self.try_save().await).await
    }

    async fn try_save(&mut self) -> Result<()> {
        let Store { router, topic, .. } = self.claim.store;
        // The coordinator's error for a deleted topic would be retried.
        router.leaders(topic).await?;
        self.claim.save(self.progress).await?;
        self.saved_at = router.clock().instant();
        Ok(())
    }

    async fn send_batches(&mut self) -> Result<()> {
        let Store { router, topic, .. } = self.claim.store;
        let round = Round::prepare(router, topic, &mut self.accumulator).await?;
        for index in round.partitions() {
            if let Some((records, last)) = self.accumulator.in_flight(index) {
                let pending = Pending {
                    end: last.offset + 1,
                    records: records as u32,
                    digest: digest(last, self.is_retimed),
                };
                self.progress.announce(index, pending);
            }
        }
        self.try_save().await?;
        let on_stored = |stored: Stored| {
            let end = stored.base_offset + stored.records as Offset;
            let end = (stored.base_offset >= 0).then_some(end);
            self.progress.confirm(stored.partition, end);
            self.copied.update(|copied| copied + stored.records as u64);
        };
        round.send(router, &mut self.accumulator, on_stored).await
    }
}
