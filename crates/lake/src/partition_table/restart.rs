//! Lets a table's history begin again: after a pause or a gap, or without its files.

use strandline_tiering::{TableFile, TableState};

use super::turn::Turn;
use crate::error::LakeError;

pub(super) async fn resume(turn: &Turn<'_>) -> Result<(), LakeError> {
    let missed = turn
        .input
        .missed_changes(&turn.state, turn.cleaned_end, turn.now_ms);
    let mut next = turn.state.successor();
    let offsets = missed.as_ref().map(|file| file.rows);
    add_lost(&mut next, missed);
    commit(turn, next).await?;
    if let Some(offsets) = offsets {
        tracing::error!(
            topic = turn.remote.id().topic,
            partition = turn.partition(),
            offsets,
            "the table has lost rows that expired or were compacted while it was disabled, so it may lack deletions: see `strandline topics repair-table`"
        );
    }
    Ok(())
}

pub(super) async fn skip(turn: &Turn<'_>) -> Result<(), LakeError> {
    let input = turn.input;
    let state = &turn.state;
    let mut next = state.successor();
    add_lost(&mut next, input.missed_changes(state, 0, turn.now_ms));
    next.mark_done(0..input.log_start_offset);
    turn.commit(&next).await?;
    let why = "retention or DeleteRecords removed them before their conversion";
    turn.note_skipped(input.lost_offsets(state), why);
    Ok(())
}

pub(super) async fn start_over(turn: &Turn<'_>) -> Result<(), LakeError> {
    let mut next = turn.state.successor();
    next.retire(|_| true);
    next.done.clear();
    // Publishing deletes the files before their offsets get new ones (T-14).
    next.is_publishing = true;
    commit(turn, next).await?;
    tracing::info!(
        topic = turn.remote.id().topic,
        partition = turn.partition(),
        files = turn.state.files.len(),
        "the table starts over without its files"
    );
    Ok(())
}

/// All gaps share one entry, so a table that keeps falling behind does not fill the manifest.
fn add_lost(next: &mut TableState, missed: Option<TableFile>) {
    let Some(mut entry) = missed else {
        return;
    };
    if let Some(earlier) = next.files.pop_if(|file| file.day == entry.day) {
        entry.first_offset = entry.first_offset.min(earlier.first_offset);
        entry.last_offset = entry.last_offset.max(earlier.last_offset);
        entry.rows += earlier.rows;
    }
    entry.id = strandline_env::random();
    next.files.push(entry);
}

async fn commit(turn: &Turn<'_>, mut next: TableState) -> Result<(), LakeError> {
    next.history_end = turn.remote.view().end_offset().unwrap_or(0);
    next.mark_done(0..turn.input.log_start_offset);
    turn.commit(&next).await
}
