//! Loads a log's history of leader epochs, and compares it with the batches.

use std::path::Path;

use strandline_types::Offset;

use super::{LoadRequest, LoadedSegments};
use crate::error::LogError;
use crate::flaw::has_epoch_of;
use crate::leader_epochs::LeaderEpochs;
use crate::{replay, sys};

/// Loads the leader epoch checkpoint and corrects it from the recovered batches (L-23).
pub(super) fn load_epochs(
    request: &LoadRequest<'_>,
    loaded: &LoadedSegments,
    log_start: Offset,
) -> Result<LeaderEpochs, LogError> {
    let folder = &request.folder;
    let mut stored = LeaderEpochs::read(folder)?;
    // A power loss may have undone an increase of the log start offset. The file then lacks the
    // oldest epochs and must be rebuilt.
    let first = log_start.max(loaded.segments.first_base());
    let begins_late = |epochs: &LeaderEpochs| {
        let begins = epochs.entries().first().map(|entry| entry.start_offset);
        begins.is_some_and(|begins| begins > first)
    };
    let mut changed = !request.is_clean && stored.as_ref().is_some_and(begins_late);
    if changed {
        stored = None;
    }
    let unchecked_end = if loaded.was_recovered {
        request.recovery_point.min(loaded.log_end)
    } else {
        loaded.log_end
    };
    if stored
        .as_ref()
        .is_some_and(|it| is_contradicted(it, folder, loaded, unchecked_end))
    {
        tracing::warn!(partition = %request.partition, "repairing a damaged leader-epoch-checkpoint from the batches");
        (stored, changed) = (None, true);
    }
    let from = match (&stored, loaded.was_recovered) {
        (None, _) => loaded.segments.first_base(),
        (Some(_), true) => request.recovery_point.max(loaded.segments.first_base()),
        (Some(_), false) => loaded.log_end,
    };
    let is_strict = request.is_strict && !request.power_was_lost && stored.is_some();
    let (mut epochs, mut has_other_epoch) = (stored.unwrap_or_default(), false);
    changed |= epochs.truncate_from_end(loaded.log_end);
    let mut checked_to = from;
    replay::walk_from(folder, &loaded.extents(), from, |_, batch| {
        let header = &batch.header;
        let epoch = header.partition_leader_epoch;
        // A power loss can bring back the epochs of truncated records, so the batches decide.
        let differs = |offset| epochs.epoch_for_offset(offset).is_some_and(|e| e != epoch);
        if differs(header.base_offset) || differs(header.last_offset()) {
            changed |= epochs.truncate_from_end(checked_to);
            has_other_epoch = true;
        }
        changed |= epochs.assign(epoch, header.base_offset);
        checked_to = header.next_offset();
        Ok(())
    })?;
    if is_strict && has_other_epoch {
        let why = "a leader epoch differs from the log's history";
        return Err(LogError::corrupt(&**folder, why));
    }
    // If a tiered log has no checkpointed start offset, older records may be in the bucket. Keep
    // their epochs (L-26, S-13).
    if !request.config.remote || request.log_start.is_some() {
        changed |= epochs.truncate_from_start(log_start);
    }
    if changed {
        let path = folder.join(crate::leader_epochs::FILE_NAME);
        sys::replace_file(&path, epochs.encode().as_bytes(), false)?;
    }
    Ok(epochs)
}

/// Returns `true` if the last batch before `end` and another one contradict the history. The other
/// replicas would then truncate their logs by it. A single such batch may be damaged itself.
fn is_contradicted(
    epochs: &LeaderEpochs,
    folder: &Path,
    loaded: &LoadedSegments,
    end: Offset,
) -> bool {
    let extents = loaded.extents();
    let count = |from: Offset, to: Offset| {
        let (extents, mut found) = (&extents[..extents.partition_point(|it| it.base < to)], 0);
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
