//! Replaces small objects, and objects with few pieces left, by new ones. This bounds the size of a
//! cut, and removes deleted records from the bucket.

use std::collections::{BTreeMap, HashMap, HashSet};

use bytes::Bytes;
use futures::{StreamExt, stream};
use strandline_env::Background;

use crate::cut::{Content, Cut, ObjectId, StoredObject};
use crate::error::CutError;
use crate::invariants;
use crate::packer::Packer;
use crate::store::{CutStore, PARALLEL_REQUESTS};

/// This many objects of a similar size are joined, so a byte is copied only a few times.
const FAN_IN: usize = 8;
const SMALL_BYTES: u64 = 2 << 20;
/// Un-tiered records soon become unused by themselves, so young objects are not worth copying.
const SPARSE_AFTER_MS: i64 = 2 * 3_600_000;
/// An object that still has such records is copied later, and only if this little of it is used. Its
/// pieces are joined or tiered in the meantime.
const WAITING_AFTER_MS: i64 = 3 * 3_600_000;
const WAITING_DIVISOR: u64 = 16;
/// Unused bytes stay no longer than this.
const UNUSED_FOR_MS: i64 = 24 * 3_600_000;
/// The size of the objects that one cut downloads.
pub(crate) const MAX_BYTES: u64 = 128 << 20;

impl CutStore {
    /// Moves pieces of `cut`, which is not committed yet, into new objects. Skips the objects in
    /// `lost`, adds those that it cannot read, and returns their errors. A partition whose pieces would
    /// change keeps them, and adds an error too. After a failure, discard `cut`.
    pub async fn repack(
        &self,
        cut: &mut Cut,
        lost: &mut HashSet<ObjectId>,
        background: &Background,
    ) -> Result<Vec<CutError>, CutError> {
        let downloads = stream::iter(select(cut, lost, MAX_BYTES.min(self.memory_bytes / 2)))
            .map(|object| async move { (object.id, self.get(&object).await) })
            .buffer_unordered(PARALLEL_REQUESTS);
        let mut contents = HashMap::new();
        let mut found = HashSet::new();
        let mut errors = Vec::new();
        for (id, content) in downloads.collect::<Vec<_>>().await {
            match content {
                Err(error) if error.is_loss() => {
                    found.insert(id);
                    errors.push(error);
                }
                content => drop(contents.insert(id, content?)),
            }
        }
        cut.mark_stale(&found);
        lost.extend(found);
        let mut packer = Packer::new(self, cut.number, background);
        let logs: Vec<_> = cut.logs_mut().collect();
        for log in logs {
            let before = std::mem::take(&mut log.pieces);
            for mut piece in before.iter().copied() {
                let range = piece.position as usize..(piece.position + piece.bytes) as usize;
                let content: Option<&Bytes> = contents.get(&piece.object);
                if let Some(content) = content.filter(|content| range.end <= content.len()) {
                    let offsets = piece.base_offset..piece.next_offset;
                    piece = packer.add(content.slice(range), offsets).await?;
                }
                log.push(piece);
            }
            if let Err(violation) = invariants::check_repacked(&before, &log.pieces) {
                log.pieces = before;
                errors.push(violation.into());
            }
        }
        let written = packer.finish().await?;
        cut.objects
            .extend(written.iter().map(|object| (object.id, *object)));
        cut.drop_unused_objects();
        Ok(errors)
    }
}

/// Returns the objects to replace.
pub(crate) fn select(cut: &Cut, lost: &HashSet<ObjectId>, max_bytes: u64) -> Vec<StoredObject> {
    let used = cut.used_bytes();
    let untiered = cut.logs().filter(|log| log.content == Content::Untiered);
    let waiting: HashSet<_> = untiered
        .flat_map(|log| &log.pieces)
        .map(|piece| piece.object)
        .collect();
    let mut chosen = Vec::new();
    let mut by_size = BTreeMap::<u32, Vec<_>>::new();
    for object in cut
        .objects
        .values()
        .filter(|object| !lost.contains(&object.id))
    {
        let used = used.get(&object.id).copied().unwrap_or(0);
        let age_ms = cut.taken_ms.saturating_sub(object.created_ms);
        let is_sparse = match waiting.contains(&object.id) {
            true => used < object.bytes / WAITING_DIVISOR && age_ms > WAITING_AFTER_MS,
            false => used < object.bytes / 2 && age_ms > SPARSE_AFTER_MS,
        };
        if object.created_ms == 0 || is_sparse || used < object.bytes && age_ms > UNUSED_FOR_MS {
            chosen.push(*object);
        } else if object.bytes < SMALL_BYTES {
            let level = (object.bytes >> 12).max(1).ilog(FAN_IN as u64);
            by_size.entry(level).or_default().push(*object);
        }
    }
    let similar = by_size
        .into_values()
        .filter(|objects| objects.len() >= FAN_IN);
    let mut bytes = 0;
    let fits = |object: &StoredObject| {
        let has_room = bytes < max_bytes;
        bytes += object.bytes;
        has_room
    };
    chosen.sort_by_key(|object| object.created_ms);
    chosen
        .into_iter()
        .chain(similar.flatten())
        .take_while(fits)
        .collect()
}
