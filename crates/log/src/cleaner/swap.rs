//! Swaps a cleaned segment for its source segments while the log is in use (L-45, L-47).
//!
//! **Consistency**: a reader sees either the old segments or the new one. The new segment reuses
//! the file names of the first old one, but has a different incarnation number. After opening a
//! file by name, a reader therefore checks that the incarnation is unchanged.
//!
//! **Crash safety**: see [`swap_steps`].

use strandline_types::Offset;

use crate::error::LogError;
use crate::janitor::Task;
use crate::local_log::LocalLog;
use crate::segment::{Segment, SegmentId};
use crate::swap_steps::{DELETED, SwapStep, rename_file, swap_steps};

/// Replaces `old` with `new`, whose `.cleaned` files must be flushed.
///
/// Returns false and does nothing if retention deleted an old segment or the topic is no longer
/// compacted. After an error, the state on disk is unknown.
pub(crate) fn replace_segments(
    local: &LocalLog,
    old: &[SegmentId],
    new: Segment,
) -> Result<bool, LogError> {
    if !begin_swap(local, old)? {
        return Ok(false);
    }
    let done = swap(local, old, new);
    let mut state = local.lock_state();
    state.cleaning_mut().is_swapping = false;
    local.wake_waiters(&state);
    drop(state);
    done.map(|()| true)
}

fn begin_swap(local: &LocalLog, old: &[SegmentId]) -> Result<bool, LogError> {
    let mut state = local.lock_state();
    local.check_open(&state)?;
    if !state.config().is_compacted_locally() || !state.segments().has(old) {
        return Ok(false);
    }
    state.cleaning_mut().is_swapping = true;
    Ok(true)
}

fn swap(local: &LocalLog, old: &[SegmentId], new: Segment) -> Result<(), LogError> {
    let bases: Vec<Offset> = old.iter().map(|id| id.base_offset).collect();
    let mut deleted = Vec::new();
    for step in swap_steps(&local.folder(), &bases) {
        match step {
            SwapStep::Rename {
                from,
                to,
                is_needed,
            } => {
                let is_done = local.dir().with_handles_and_space(
                    || !local.is_deleted(),
                    || rename_file(&from, &to, is_needed),
                )?;
                if is_done
                    && to
                        .as_os_str()
                        .as_encoded_bytes()
                        .ends_with(DELETED.as_bytes())
                {
                    deleted.push(to);
                }
            }
            SwapStep::SyncFolder => flush_folder(local)?,
            SwapStep::Publish => publish(local, old, new.clone())?,
        }
    }
    let delay_ms = {
        let mut state = local.lock_state();
        if let Some(segment) = state.segment_mut(new.base_offset) {
            segment.has_swap_suffix = false;
        }
        state.config().file_delete_delay_ms
    };
    local.files.evict(|base| bases.contains(&base));
    local
        .dir()
        .janitor
        .add(Task::RemoveFiles(deleted), delay_ms);
    Ok(())
}

/// Flushes the directory. Waits for a file handle, because a partial swap cannot be undone.
fn flush_folder(local: &LocalLog) -> Result<(), LogError> {
    local.dir().with_handles(|| local.files.flush_folder())
}

fn publish(local: &LocalLog, old: &[SegmentId], new: Segment) -> Result<(), LogError> {
    let end = {
        let mut state = local.lock_state();
        local.check_open(&state)?;
        let base = new.base_offset;
        state
            .swap(old, new)
            .map_err(|violation| local.halt(&mut state, &violation))?;
        local.dir().note_change();
        let next = state.segments().floor(base).and_then(|(_, next)| next);
        next.unwrap_or(base)
    };
    // Evict the cleaned range from memory. Otherwise a consumer could read aborted records that
    // the transaction index no longer lists (F-31).
    local.tail.drop_below(end, &local.dir().tail);
    Ok(())
}

#[cfg(test)]
mod tests;
