//! Finds the offsets of a partition that a search must scan.

use std::ops::Range;
use std::sync::Arc;

use strandline_search::{Indexer, Selector};
use strandline_types::Offset;

use crate::partition::Partition;

/// A selector, and what the indexes have found for it. The fetches of one search should share it.
#[derive(Debug)]
pub struct Search {
    selector: Arc<Selector>,
}

impl Search {
    /// Creates a search.
    pub fn new(selector: Arc<Selector>) -> Self {
        Self { selector }
    }

    /// Returns the selector.
    pub fn selector(&self) -> &Arc<Selector> {
        &self.selector
    }

    /// Returns `true` if the topic's `strandline.index` has a field that serves the selector.
    pub fn is_served(&self, partition: &Partition) -> bool {
        let indexer = Indexer::new(&partition.config().index_fields());
        indexer.query(&self.selector).is_some()
    }

    /// Returns the ascending parts of `offsets` that may have a selected or undecodable record.
    pub async fn candidates(
        &self,
        _: &Arc<Partition>,
        offsets: Range<Offset>,
    ) -> Vec<Range<Offset>> {
        let all = Vec::from_iter(Some(offsets).filter(|offsets| !offsets.is_empty()));
        std::future::ready(all).await
    }
}
