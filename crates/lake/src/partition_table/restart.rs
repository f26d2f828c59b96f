//! Lets a table's history begin again: after a pause, or without its files.

use strandline_tiering::{TableFile, TableState};

use super::turn::Turn;
use crate::error::LakeError;

pub(super) async fn resume(turn: &Turn<'_>) -> Result<(), LakeError> {
    let missed = turn
        .situation
        .missed_changes(&turn.state, turn.cleaned_end, turn.now_ms);
    let (mut next, offsets) = (turn.state.successor(), missed.as_ref().map(|it| it.rows));
    next.files.extend(missed.map(|it| TableFile {
        id: strandline_env::random(),
        ..it
    }));
    commit(turn, next).await?;
    if let Some(offsets) = offsets {
        tracing::error!(
            topic = turn.remote.id().topic,
            partition = turn.partition(),
            offsets,
            "the table has lost rows that were compacted while it was disabled, so it may lack deletions: see `strandline topics repair-table`"
        );
    }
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

async fn commit(turn: &Turn<'_>, mut next: TableState) -> Result<(), LakeError> {
    next.history_end = turn.remote.view().end_offset().unwrap_or(0);
    next.mark_done(0..turn.situation.log_start_offset);
    turn.commit(&next).await
}
