//! Compares a stored history of leader epochs with the batches, because it has no checksum.

use std::path::Path;

use strandline_types::Offset;

use crate::corruption::has_epoch_of;
use crate::leader_epochs::LeaderEpochs;
use crate::replay::{self, Extent};

/// Returns `true` if the last batch before `end` and another one contradict the history. The other
/// replicas would then truncate their logs by it. A single such batch may be damaged itself.
pub(super) fn is_contradicted(
    epochs: &LeaderEpochs,
    folder: &Path,
    extents: &[Extent],
    end: Offset,
) -> bool {
    let count = |from: Offset, to: Offset| {
        let extents = &extents[..extents.partition_point(|extent| extent.base < to)];
        let mut found = 0;
        // Readers report other damage.
        let walked = replay::walk_from(folder, extents, from, |_, batch| {
            found +=
                usize::from(batch.header.base_offset < to && !has_epoch_of(epochs, &batch.header));
            Ok(())
        });
        walked.map_or(0, |()| found)
    };
    count(end - 1, end) > 0 && count(0, end) > 1
}
