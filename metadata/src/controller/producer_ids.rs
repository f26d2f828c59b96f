//! Controller logic for allocating blocks of producer ids. Rule: T-5.

use serde::{Deserialize, Serialize};
use strandline_types::{BrokerId, ProducerId};

use crate::controller::Decision;
use crate::controller::broker_epoch::check_epoch;
use crate::error::RequestError;
use crate::image::Image;
use crate::record::{ProducerIdsRecord, Record};

/// Number of producer ids in a block.
pub const PRODUCER_ID_BLOCK_SIZE: i64 = 1000;

/// A range of producer ids reserved for one broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProducerIdBlock {
    /// First id.
    pub first: ProducerId,
    /// Number of ids.
    pub count: i64,
}

/// Allocates the next block to a registered broker.
///
/// The block starts at or above `at_least`. This prevents id reuse after the metadata is restored
/// from a backup, when the broker has seen higher ids than the metadata records.
pub(crate) fn allocate(
    image: &Image,
    broker_id: BrokerId,
    broker_epoch: i64,
    at_least: ProducerId,
) -> Decision<ProducerIdBlock> {
    check_epoch(image, broker_id, broker_epoch)?;
    let next = image.producer_ids().next_producer_id();
    let first = if at_least > next {
        // Skip the block that contains `at_least`, because its other ids may also be in use.
        let blocks = at_least / PRODUCER_ID_BLOCK_SIZE;
        blocks
            .saturating_add(1)
            .saturating_mul(PRODUCER_ID_BLOCK_SIZE)
    } else {
        next
    };
    let next_producer_id = first.checked_add(PRODUCER_ID_BLOCK_SIZE).ok_or_else(|| {
        RequestError::Unavailable("no producer ids are left to allocate".to_owned())
    })?;
    let record = ProducerIdsRecord {
        broker_id,
        broker_epoch,
        next_producer_id,
    };
    let block = ProducerIdBlock {
        first,
        count: PRODUCER_ID_BLOCK_SIZE,
    };
    Ok((vec![Record::ProducerIds(record)], block))
}

#[cfg(test)]
mod tests;
