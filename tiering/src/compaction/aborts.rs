//! Says which batches of a round belong to aborted transactions.

use std::collections::BTreeMap;

use strandline_records::BatchHeader;
use strandline_types::{Offset, ProducerId};

use crate::segment_object::AbortedTransaction;

/// Aborted transactions by their producer and the offset of their marker.
#[derive(Debug, Default)]
pub(crate) struct Aborts(BTreeMap<(ProducerId, Offset), AbortedTransaction>);

impl Aborts {
    pub(crate) fn extend(&mut self, aborted: &[AbortedTransaction]) {
        self.0.extend(aborted.iter().map(|transaction| {
            (
                (transaction.producer_id, transaction.last_offset),
                *transaction,
            )
        }));
    }

    /// Returns the aborted transaction of a data batch or a marker.
    pub(crate) fn of(&self, header: &BatchHeader) -> Option<AbortedTransaction> {
        let id = header.producer_id;
        let offset = header.base_offset;
        let (_, next) = self.0.range((id, offset)..=(id, Offset::MAX)).next()?;
        (header.attributes.is_transactional() && next.first_offset <= header.last_offset())
            .then_some(*next)
    }
}
