//! Retires the data files of lost manifests, once the table has all their rows again.
//!
//! **Consistency**: a deposed leader takes its successor's files for orphans, but its commit fails.

use strandline_tiering::{RetiredFile, TableFile};

use super::turn::Turn;
use crate::columns::stored::identities;
use crate::error::LakeError;

/// Returns the number of retired files, or `None` if the offsets of all orphans await their conversion.
pub(super) async fn examine_one(
    turn: &Turn<'_>,
    orphans: &mut Vec<TableFile>,
) -> Result<Option<u64>, LakeError> {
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
    let Ok(mut unmatched) = lake.compute(move || identities(content)).await? else {
        return Ok(None);
    };
    let rows = unmatched.len() as u64;
    for file in others {
        let content = turn.remote.read_table_file(file).await?;
        let rest = lake.compute(move || {
            identities(content).map(|known| {
                unmatched.retain(|it| known.binary_search(it).is_err());
                unmatched
            })
        });
        unmatched = rest.await??;
    }
    Ok((rows > 0 && unmatched.is_empty()).then_some(rows))
}
