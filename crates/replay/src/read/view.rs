//! Reads a partition as it was at one moment. Rules: F-4, F-9, F-20 … F-23, F-31, F-66, SE-10.
//!
//! **Consistency**: the offsets of a view never change. Its chain may load newer manifests, but a
//! read's records and its aborted transactions always come from the same one.

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use strandline_hosting::{Aborted, PartitionError, ReadPlan, ReadRequest, Visible};
use strandline_log::{EpochEnd, LeaderEpochs};
use strandline_tiering::{
    Candidates, ColdConnection, ColdFetch, ExpectedRead, PreparedRead, RemotePartition, RemoteRead,
    RunFields, TermGroups,
};
use strandline_types::{IsolationLevel, LeaderEpoch, Offset};

use crate::error::ReadError;
use crate::read::extent::Extent;
use crate::read::pieces::{Pieces, headers};
use crate::read::tail::Tail;

/// The maximum number of slices in one read.
const MAX_SLICES: usize = 64;

/// The offsets of a partition, and where their records are.
#[derive(Debug)]
pub struct View {
    pub(super) extent: Extent,
    pub(super) tail: Tail,
    pub(super) chain: Option<Arc<RemotePartition>>,
    pub(super) pieces: Arc<Pieces>,
    pub(super) epochs: LeaderEpochs,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) hidden_end: Offset,
    /// The source's high watermark. The bucket may end earlier.
    pub(super) source_end: Offset,
    /// The number of the manifest from which the view was built.
    pub(super) manifest: u64,
}

/// Batches that wait for the memory of a response.
#[derive(Debug)]
pub struct Prepared<'a> {
    view: &'a View,
    offset: Offset,
    batches: Batches,
}

#[derive(Debug)]
enum Batches {
    /// With the number of their manifest.
    Chain(Box<PreparedRead>, u64),
    Tail(RemoteRead),
}

impl View {
    /// Returns the offsets that readers see.
    pub fn visible(&self, isolation: IsolationLevel) -> Visible {
        let log_start_offset = self.extent.log_start_offset.max(self.hidden_end);
        // A consumer must not take a hole for the end of the log.
        let end = if self.extent.has_hole {
            self.source_end
        } else {
            self.extent.end_offset
        };
        let high_watermark = end.max(log_start_offset);
        let unstable = self.tail.first_unstable.unwrap_or(high_watermark);
        let last_stable_offset = unstable.clamp(log_start_offset, high_watermark);
        let upper = match isolation {
            IsolationLevel::ReadUncommitted => high_watermark,
            IsolationLevel::ReadCommitted => last_stable_offset,
        };
        Visible {
            high_watermark,
            last_stable_offset,
            log_start_offset,
            upper,
        }
    }

    /// Checks the leader epoch that a client knows, unless it is -1.
    pub fn check_epoch(&self, epoch: LeaderEpoch) -> Result<(), PartitionError> {
        match epoch.cmp(&self.leader_epoch) {
            _ if epoch < 0 || self.leader_epoch < 0 => Ok(()),
            Ordering::Less => Err(PartitionError::OldEpoch),
            Ordering::Equal => Ok(()),
            Ordering::Greater => Err(PartitionError::UnknownEpoch),
        }
    }

    /// Returns where the records of a leader epoch end (O-21).
    pub fn end_of_epoch(&self, epoch: LeaderEpoch) -> EpochEnd {
        let end_offset = self.source_end.max(self.hidden_end);
        match self.epochs.latest() {
            Some(latest) => self.epochs.end_offset_for(epoch.min(latest), end_offset),
            None => EpochEnd { epoch, end_offset },
        }
    }

    /// Validates a consumer's request. The plan is never `Local`.
    pub fn plan_read(&self, request: &ReadRequest) -> Result<(Visible, ReadPlan), PartitionError> {
        self.check_epoch(request.current_leader_epoch)?;
        let visible = self.visible(request.isolation);
        let offset = request.offset;
        if offset < visible.log_start_offset {
            return Err(PartitionError::OffsetOutOfRange);
        }
        let end = self.end_of_epoch(request.last_fetched_epoch);
        if request.last_fetched_epoch >= 0
            && (end.epoch < request.last_fetched_epoch || end.end_offset < offset)
        {
            return Ok((visible, ReadPlan::Diverging(end)));
        }
        if offset > self.source_end.max(visible.high_watermark) {
            return Err(PartitionError::OffsetOutOfRange);
        }
        Ok((
            visible,
            if offset < visible.upper {
                ReadPlan::Remote
            } else {
                ReadPlan::AtEnd
            },
        ))
    }

    /// Returns the ascending parts of `offsets` that no run excludes. Each run counts by its own fields,
    /// whatever the topic's setting is in the newest cut.
    pub async fn candidates(
        &self,
        offsets: Range<Offset>,
        query: impl FnMut(&RunFields) -> Option<TermGroups>,
    ) -> Vec<Range<Offset>> {
        let Some(chain) = &self.chain else {
            return Candidates::all(offsets).ranges;
        };
        // The chain may have advanced, but this view still serves the later offsets from the cut.
        let tail_start = self.extent.tail_start.min(offsets.end).max(offsets.start);
        let tiered = offsets.start..tail_start;
        let mut ranges = chain.runs().candidates(tiered, query).await.ranges;
        ranges.extend(Candidates::all(tail_start..offsets.end).ranges);
        ranges
    }

    /// Estimates what a read of `offsets` would return to this connection.
    pub fn expected_read(
        &self,
        offsets: Range<Offset>,
        connection: Option<&ColdConnection>,
    ) -> ExpectedRead {
        let tiered_end = self.extent.tail_start.min(offsets.end);
        if let Some(chain) = self.chain.as_ref().filter(|_| offsets.start < tiered_end) {
            return chain
                .reader()
                .expected_read(offsets.start..tiered_end, connection);
        }
        let slices = self.tail.slices_from(offsets.start).iter().take(MAX_SLICES);
        let bytes: u64 = slices.map(|slice| slice.piece.bytes).sum();
        ExpectedRead::of(usize::try_from(bytes).unwrap_or(usize::MAX))
    }

    /// Starts the downloads for a read of `bytes` at `offset`, which `fetch` has no room for.
    pub fn start_download(&self, offset: Offset, bytes: usize, fetch: &ColdFetch) {
        if let Some(chain) = self
            .chain
            .as_ref()
            .filter(|_| offset < self.extent.tail_start)
        {
            chain.reader().start_download(offset, bytes, fetch);
        } else if let Some(slice) = self.tail.slices_from(offset).first()
            && slice.piece.bytes <= bytes as u64
        {
            self.pieces.prefetch(slice.piece);
        }
    }

    /// Reads up to `max_bytes` of whole batches, and with `min_one` at least one. Returns `None` if
    /// the fetch's cutoff comes first.
    pub async fn read(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
        fetch: &ColdFetch,
    ) -> Result<Option<Prepared<'_>>, ReadError> {
        let prepared = |offset, batches| {
            Some(Prepared {
                view: self,
                offset,
                batches,
            })
        };
        let mut offset = offsets.start;
        let tiered_end = self.extent.tail_start.min(offsets.end);
        while let Some(chain) = self.chain.as_ref().filter(|_| offset < tiered_end) {
            let manifest = chain.view().manifest().number;
            let Some(read) = chain
                .reader()
                .prepare_read(offset..tiered_end, max_bytes, min_one, fetch)
                .await?
            else {
                return Ok(None);
            };
            if read.size_in_bytes() > 0 {
                return Ok(prepared(offset, Batches::Chain(Box::new(read), manifest)));
            }
            // F-66: these offsets have no batches, unless the first one did not fit.
            match read.take() {
                empty if empty.end_offset > offset => offset = empty.end_offset,
                empty => return Ok(prepared(offset, Batches::Tail(empty))),
            }
        }
        if self.extent.has_hole && offset >= self.extent.end_offset {
            return Err(ReadError::Missing(self.extent.end_offset));
        }
        let read = self
            .read_tail(offset..offsets.end, max_bytes, min_one)
            .await?;
        Ok(prepared(offset, Batches::Tail(read)))
    }

    async fn read_tail(
        &self,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
    ) -> Result<RemoteRead, ReadError> {
        let mut downloads = Vec::new();
        let mut later_bytes = 0;
        for slice in self.tail.slices_from(offsets.start).iter().take(MAX_SLICES) {
            if later_bytes > max_bytes as u64 || slice.piece.base_offset >= offsets.end {
                break;
            }
            // The read may begin at the end of the first slice.
            later_bytes += if downloads.is_empty() {
                0
            } else {
                slice.piece.bytes
            };
            downloads.push(self.pieces.slice(slice.piece));
        }
        let mut read = RemoteRead {
            end_offset: offsets.start,
            ..RemoteRead::default()
        };
        for download in downloads {
            let slice = match download.await {
                // The next read starts here, and reports the error.
                Err(_) if read.size_in_bytes > 0 => break,
                slice => slice?,
            };
            let mut taken: Option<Range<usize>> = None;
            let mut batches = headers(&slice).filter(|batch| batch.0.next_offset() > offsets.start);
            let has_room = batches.all(|(header, position)| {
                let size = header.size_in_bytes();
                let fits =
                    read.size_in_bytes + size <= max_bytes || min_one && read.size_in_bytes == 0;
                if !fits || header.base_offset >= offsets.end {
                    return false;
                }
                taken.get_or_insert(position..position).end += size;
                read.size_in_bytes += size;
                read.end_offset = header.next_offset();
                true
            });
            read.parts.extend(taken.map(|range| slice.slice(range)));
            if !has_room {
                break;
            }
        }
        Ok(read)
    }
}

impl Prepared<'_> {
    /// Returns the size of the batches.
    pub fn size_in_bytes(&self) -> usize {
        match &self.batches {
            Batches::Chain(read, _) => read.size_in_bytes(),
            Batches::Tail(read) => read.size_in_bytes,
        }
    }

    /// Returns the batches, and for `read_committed` the aborted transactions that overlap them.
    pub async fn take(
        self,
        isolation: IsolationLevel,
    ) -> Result<(RemoteRead, Vec<Aborted>), ReadError> {
        let (read, manifest) = match self.batches {
            Batches::Chain(read, manifest) => (read.take(), Some(manifest)),
            Batches::Tail(read) => (read, None),
        };
        if isolation == IsolationLevel::ReadUncommitted {
            return Ok((read, Vec::new()));
        }
        let mut aborted: Vec<_> = self
            .view
            .tail
            .aborted(self.offset..read.end_offset)
            .collect();
        if let Some((chain, manifest)) = self.view.chain.as_ref().zip(manifest) {
            let (tiered, _) = chain
                .reader()
                .aborted_transactions(self.offset, read.end_offset)
                .await?;
            // Compaction may have removed an aborted transaction that these batches still have.
            if chain.view().manifest().number != manifest {
                return Err(ReadError::Changed);
            }
            aborted.extend(tiered.iter().map(|transaction| Aborted {
                first_offset: transaction.first_offset,
                producer_id: transaction.producer_id,
            }));
        }
        aborted.sort_unstable_by_key(|transaction| {
            (transaction.first_offset, transaction.producer_id)
        });
        aborted.dedup();
        Ok((read, aborted))
    }
}
