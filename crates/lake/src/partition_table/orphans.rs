//! Clears up after lost manifests, whose data files and Iceberg snapshots remain.
//!
//! **Consistency**: a deposed leader takes its successor's files for orphans, but its commit fails.

use strandline_tiering::{RetiredFile, TableFile, TableState};

use super::turn::Turn;
use crate::columns::stored::repeats;
use crate::error::LakeError;

fn listed_version(turn: &Turn<'_>) -> Option<u64> {
    turn.topic
        .listed_versions
        .lock()
        .get(&turn.partition())
        .copied()
}

/// Skips the versions that only Iceberg has, because it ignores lower ones. Returns `false` if there are none.
pub(super) async fn pass_listed_version(turn: &Turn<'_>) -> Result<bool, LakeError> {
    let (previous, mut next) = match listed_version(turn) {
        Some(listed) if listed > turn.state.version => (
            turn.state.version,
            TableState {
                version: listed.saturating_add(1),
                ..turn.state.clone()
            },
        ),
        _ => return Ok(false),
    };
    // The snapshots of the lost versions may list these files.
    next.retired
        .iter_mut()
        .for_each(|it| it.version = next.version);
    turn.remote
        .commit_table_after(previous, &next, turn.situation.epoch, turn.now_ms)
        .await?;
    Ok(true)
}

/// Retires an orphan if the table has all its rows.
/// Returns the number of retired files, or `None` if the offsets of all orphans await their conversion.
pub(super) async fn examine_one(
    turn: &Turn<'_>,
    orphans: &mut Vec<TableFile>,
) -> Result<Option<u64>, LakeError> {
    let has_snapshots = turn.situation.released_version < u64::MAX;
    if has_snapshots && listed_version(turn).is_none_or(|it| it > turn.state.version) {
        return Ok(None);
    }
    let is_done = |it: &TableFile| {
        turn.state
            .missing(it.first_offset..it.last_offset.saturating_add(1))
            .is_empty()
    };
    let Some(at) = orphans.iter().position(is_done) else {
        return Ok(None);
    };
    // After a failure, the next round finds it again.
    let orphan = orphans.swap_remove(at);
    let Some(rows) = repeated_rows(turn, &orphan).await? else {
        return Ok(Some(0));
    };
    let (mut next, key) = (turn.state.successor(), turn.key(&orphan));
    // The retirement of a small file also deletes its copy for Iceberg, if it has one.
    let file = TableFile {
        rows,
        is_small: true,
        ..orphan
    };
    next.retired.push(RetiredFile {
        file,
        version: next.version,
    });
    turn.commit(&next).await?;
    tracing::warn!(
        key,
        rows,
        "removing a file that no manifest lists, and whose rows the table has twice"
    );
    Ok(Some(1))
}

/// Returns the number of the orphan's rows, if intact files of the table have them all.
async fn repeated_rows(turn: &Turn<'_>, orphan: &TableFile) -> Result<Option<u64>, LakeError> {
    let overlaps = |it: &&TableFile| {
        !it.is_lost
            && it.first_offset <= orphan.last_offset
            && orphan.first_offset <= it.last_offset
    };
    let (others, lake) = (
        Vec::from_iter(turn.state.files.iter().filter(overlaps)),
        &turn.topic.lake,
    );
    if others.is_empty() {
        return Ok(None);
    }
    turn.reserve().await;
    let content = match lake.bucket.get(&turn.key(orphan)).await {
        Err(error) if error.is_not_found() => return Ok(None),
        content => content?,
    };
    let (mut repeated, mut rows) = (0, 0);
    for file in others {
        let (ours, theirs) = (content.clone(), turn.remote.read_table_file(file).await?);
        // The other file has passed its checksum, so the orphan is damaged.
        let Ok((found, all)) = lake.compute(move || repeats(ours, theirs)).await? else {
            return Ok(None);
        };
        (repeated, rows) = (repeated + found, all);
    }
    Ok((rows > 0 && repeated == rows).then_some(rows))
}
