//! Lists the aborted transactions in both tiers that a `read_committed` consumer must skip.
//!
//! Rules: F-31, F-33, F-34.

use std::ops::Range;
use std::sync::Arc;

use strandline_env::Pool;
use strandline_log::AbortedTransaction;
use strandline_tiering::TieringError;
use strandline_types::{Offset, ProducerId};

use crate::partition::{Partition, PartitionError};
use crate::reads::cleaned;
use crate::reads::reader::{local_error, remote_error};

/// An aborted transaction. Consumers skip its records from `first_offset` to its marker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Aborted {
    /// Offset of the transaction's first record.
    pub first_offset: Offset,
    /// The transaction's producer.
    pub producer_id: ProducerId,
}

/// The aborted transactions of a range that the local log knows. The bucket may have more.
#[derive(Debug)]
pub struct LocalAborts<'p> {
    partition: &'p Partition,
    offsets: Range<Offset>,
    found: Vec<AbortedTransaction>,
}

impl LocalAborts<'_> {
    /// Returns the whole list, sorted by first offset. Waits only if the range starts in the bucket.
    pub async fn complete(self) -> Result<Vec<Aborted>, PartitionError> {
        let Range { start, end } = self.offsets;
        let partition = self.partition;
        let (mut found, cleaned_end) = match aborted_in_copy(partition, start..end) {
            Some(listed) => listed,
            None => {
                let loaded = cleaned::load(partition, start).await;
                loaded.map_err(|e| remote_error(partition, &e))?;
                match start < cleaned::bucket_end(partition) {
                    true => aborted_in_bucket(partition, start, end).await?,
                    false => (Vec::new(), 0),
                }
            }
        };
        // K-3: if the bucket has dropped a marker, its entry would hide the producer's later transactions.
        let local = self
            .found
            .iter()
            .filter(|aborted| aborted.last_offset >= cleaned_end);
        found.extend(local.map(|aborted| (aborted.first_offset, aborted.producer_id)));
        found.sort_unstable();
        found.dedup(); // some are in both tiers
        let aborted = |(first_offset, producer_id)| Aborted {
            first_offset,
            producer_id,
        };
        Ok(found.into_iter().map(aborted).collect())
    }
}

/// Starts to list the aborted transactions that overlap `[from, to)`. The bucket's part is a separate
/// step, so that the caller can limit that wait alone (F-60).
///
/// `to` must not exceed the last stable offset, because later transactions may still be open.
/// Either step fails if retention has deleted part of the range or if a tier cannot be read.
pub async fn aborted_locally<'p>(
    partition: &'p Partition,
    io: &Pool,
    from: Offset,
    to: Offset,
) -> Result<LocalAborts<'p>, PartitionError> {
    if partition.term_epoch().is_none() && to > partition.log.offsets().last_stable {
        // The range came from the bucket and extends past this follower's last stable offset.
        // The follower may not know yet which transactions in the range were aborted.
        return Err(PartitionError::NotLeader);
    }
    // Check the local log before the bucket. A segment is uploaded before it is deleted
    // locally, so this order cannot miss a segment that moves between the two checks.
    let found = if partition.log.aborts().may_have_aborted_from(from) {
        let log = Arc::clone(&partition.log);
        let listed = io.run(move || log.aborts().aborted_transactions(from, to));
        let listed = listed.await.map_err(|_| PartitionError::Moved)?;
        listed.map_err(|error| local_error(partition, from..Offset::MAX, error))?
    } else {
        Vec::new()
    };
    Ok(LocalAborts {
        partition,
        offsets: from..to,
        found,
    })
}

/// Like [`aborted_in_bucket`]. Returns `None` unless the local copy of the chain can tell.
fn aborted_in_copy(
    partition: &Partition,
    offsets: Range<Offset>,
) -> Option<(Vec<(Offset, ProducerId)>, Offset)> {
    if !cleaned::is_cold(partition, offsets.start) {
        return Some((Vec::new(), 0));
    }
    // An unconfirmed copy must not list the transactions for records of a newer version, whose read may be this old.
    let read_ms = 2 * partition
        .broker_context
        .config
        .remote_fetch_max_wait()
        .as_millis();
    let copy = cleaned::usable_copy(partition, i64::try_from(read_ms).ok()?)?;
    let facts = copy.facts;
    let local_start = partition.log.local_log_start_offset();
    if offsets.start >= facts.cleaned_end.max(local_start) {
        return Some((Vec::new(), 0));
    }
    let listed = copy
        .aborted(offsets)
        .map(|aborted| (aborted.first_offset, aborted.producer_id));
    (copy.has_objects() && facts.end >= local_start).then(|| (listed.collect(), facts.cleaned_end))
}

/// Also returns the chain's cleaned end.
async fn aborted_in_bucket(
    partition: &Partition,
    from: Offset,
    to: Offset,
) -> Result<(Vec<(Offset, ProducerId)>, Offset), PartitionError> {
    let chain = partition.chain();
    if !chain.exists() || from < partition.log.start().stored_offset() {
        // Retention deleted the range after its records were read. The client retries and gets
        // the correct response (F-21).
        return Err(PartitionError::Moved);
    }
    let offset = partition.log.local_log_start_offset();
    let listed = chain.read(|remote| async move {
        let view = remote.view();
        let log_start_offset = view.log_start_offset();
        let end_offset = view.end_offset().unwrap_or(0);
        // The cached manifest is stale if it ends before the local log starts. The segments in
        // between may hold an abort marker, so the list could be incomplete.
        if end_offset < offset {
            return Err(TieringError::OutOfRange {
                offset,
                log_start_offset,
                end_offset,
            });
        }
        let (listed, _) = remote.reader().aborted_transactions(from, to).await?;
        Ok((listed, view.manifest().cleaned_end()))
    });
    let (listed, cleaned_end) = listed.await.map_err(|e| remote_error(partition, &e))?;
    let listed = listed.into_iter();
    Ok((
        listed.map(|a| (a.first_offset, a.producer_id)).collect(),
        cleaned_end,
    ))
}
