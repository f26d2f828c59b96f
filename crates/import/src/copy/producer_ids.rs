//! Gives the source's producers ids that no producer of this cluster gets. Rules: I-2.
//!
//! Otherwise a producer here could lose its first batches as duplicates. Bits 56 to 61 count the earlier
//! imports that an id has come through, so those producers stay apart too.

use strandline_log::IMPORTED_PRODUCER;
use strandline_metadata::TopicImport;
use strandline_types::ProducerId;

const GENERATION: ProducerId = 1 << 56;

/// The mapping of one topic, which never changes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProducerIds {
    counts_imports: bool,
}

impl ProducerIds {
    pub(crate) fn of(import: &TopicImport) -> Self {
        Self {
            counts_imports: import.is_exact,
        }
    }

    pub(super) fn own(self, theirs: ProducerId) -> ProducerId {
        match self.counts_imports && theirs >= IMPORTED_PRODUCER {
            true => {
                IMPORTED_PRODUCER
                    | (theirs - IMPORTED_PRODUCER + GENERATION) & (IMPORTED_PRODUCER - 1)
            }
            false => IMPORTED_PRODUCER | theirs,
        }
    }

    pub(super) fn theirs(self, own: ProducerId) -> ProducerId {
        match self.counts_imports && own >= IMPORTED_PRODUCER + GENERATION {
            true => own - GENERATION,
            false => own - IMPORTED_PRODUCER,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    // I-2
    #[test]
    fn producers_stay_apart_through_63_imports() {
        let ids = ProducerIds {
            counts_imports: true,
        };
        let mut all = BTreeSet::new();
        for imports in 1..64 {
            all.insert(7);
            assert!(all.iter().all(|id| ids.theirs(ids.own(*id)) == *id));
            all = all.into_iter().map(|id| ids.own(id)).collect();
            assert!(all.len() == imports && all.iter().all(|id| *id >= IMPORTED_PRODUCER));
        }
        let earlier = ProducerIds::of(&TopicImport::default());
        assert_eq!(
            [7, IMPORTED_PRODUCER | 7].map(|id| earlier.own(id)),
            [IMPORTED_PRODUCER | 7; 2]
        );
    }
}
