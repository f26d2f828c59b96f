//! Decides which producers a segment object carries, and when they move to a part. It does no I/O.
//!
//! A new part absorbs the older ones that are not much larger. There are therefore few parts, and each
//! producer is written a few times.

use std::collections::HashMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use bytes::Bytes;
use strandline_log::SnapshotProducer;
use strandline_types::{Offset, ProducerId};
use uuid::Uuid;

use crate::manifest::parts::ProducerPart;
use crate::producers::layer::Layer;

/// A segment may repeat this much of the state, or a share of its batches. Less is not worth a request.
const REPEATED_BYTES: usize = 16 << 10;
const BATCH_DIVISOR: u64 = 16;
/// The same for all of its layer, which each seek downloads.
const LAYER_BYTES: usize = 256 << 10;
/// An expired producer frees at least this much of its part.
const REMOVED_BYTES: usize = 46;

/// A hash of each producer in a layer, or `None` if the layer removes it.
type Digest = Vec<(ProducerId, Option<u64>)>;

/// The parts of a partition, oldest first.
#[derive(Debug, Default)]
pub(crate) struct StoredProducers(Vec<(ProducerPart, Digest)>);

/// What an upload writes.
#[derive(Debug)]
pub(crate) struct Planned {
    /// The section of the segment object.
    pub(crate) section: Bytes,
    pub(crate) new_part: Option<(ProducerPart, Bytes)>,
}

/// The difference between a state and some parts.
struct Changes<'a> {
    producers: Vec<SnapshotProducer<'a>>,
    removed: Vec<ProducerId>,
}

impl StoredProducers {
    pub(crate) fn parts(&self) -> Vec<ProducerPart> {
        self.0.iter().map(|layer| layer.0).collect()
    }

    /// Adds the next part. Returns `None` if its layer is corrupt.
    pub(crate) fn push(&mut self, part: ProducerPart, layer: &Layer) -> Option<()> {
        let producers = SnapshotProducer::split(&layer.snapshot)?;
        let producers = producers
            .into_iter()
            .map(|producer| (producer.id(), Some(hash(producer))));
        let removed = layer.removed.iter().map(|id| (*id, None));
        self.0.push((part, removed.chain(producers).collect()));
        Some(())
    }

    /// Returns `true` if a segment with `log_bytes` of batches carries this snapshot whole.
    pub(crate) fn is_small(snapshot: &[u8], log_bytes: u64) -> bool {
        snapshot.len() <= allowed_bytes(log_bytes)
    }

    /// Plans the segment that starts at `base_offset` and ends with `snapshot`. Afterwards, `self` has
    /// the parts that this segment needs. A new part gets `uuid`.
    pub(crate) fn plan(
        &mut self,
        snapshot: Bytes,
        base_offset: Offset,
        log_bytes: u64,
        uuid: Uuid,
    ) -> Planned {
        let all =
            SnapshotProducer::split(&snapshot).filter(|_| !Self::is_small(&snapshot, log_bytes));
        let Some(all) = all else {
            self.0.clear();
            return Planned {
                section: snapshot,
                new_part: None,
            };
        };
        let mut changes = self.changes(&all);
        let mut new_part = None;
        let allowed = allowed_bytes(log_bytes);
        let repeated =
            changes.bytes(|producer| !producer.is_open() && producer.last_offset() < base_offset);
        let mut bytes = changes.bytes(|producer| !producer.is_open());
        if repeated > allowed || bytes > allowed.max(LAYER_BYTES) {
            while let Some((absorbed, _)) = self.0.pop_if(|layer| layer.0.bytes <= 2 * bytes as u64)
            {
                bytes += absorbed.bytes as usize;
            }
            let layer = self.changes(&all).into_layer(Vec::new());
            let content = layer.encode();
            let part = ProducerPart {
                uuid,
                bytes: content.len() as u64,
                crc: crc32c::crc32c(&content),
            };
            self.push(part, &layer);
            changes = self.changes(&all);
            new_part = Some((part, content));
        }
        let section = match self.0.is_empty() {
            true => snapshot.clone(),
            false => changes.into_layer(self.parts()).encode(),
        };
        Planned { section, new_part }
    }

    /// An open transaction always counts as a change.
    fn changes<'a>(&self, all: &[SnapshotProducer<'a>]) -> Changes<'a> {
        let mut stored: HashMap<_, _> = self.0.iter().flat_map(|layer| &layer.1).copied().collect();
        let is_changed = |producer: &SnapshotProducer<'_>| {
            stored.remove(&producer.id()).flatten() != Some(hash(*producer)) || producer.is_open()
        };
        let producers = all.iter().copied().filter(is_changed).collect();
        let mut removed: Vec<_> = stored
            .into_iter()
            .filter_map(|(id, hash)| hash.map(|_| id))
            .collect();
        removed.sort_unstable();
        Changes { producers, removed }
    }
}

impl Changes<'_> {
    fn bytes(&self, counts: impl Fn(SnapshotProducer<'_>) -> bool) -> usize {
        let counted = self.producers.iter().filter(|producer| counts(**producer));
        counted
            .map(|producer| producer.size_in_bytes())
            .sum::<usize>()
            + self.removed.len() * REMOVED_BYTES
    }

    fn into_layer(self, parts: Vec<ProducerPart>) -> Layer {
        Layer {
            parts,
            snapshot: SnapshotProducer::join(&self.producers),
            removed: self.removed,
        }
    }
}

fn allowed_bytes(log_bytes: u64) -> usize {
    usize::try_from(log_bytes / BATCH_DIVISOR)
        .unwrap_or(usize::MAX)
        .max(REPEATED_BYTES)
}

fn hash(producer: SnapshotProducer<'_>) -> u64 {
    let mut hasher = DefaultHasher::new();
    producer.hash(&mut hasher);
    hasher.finish()
}
