//! The blockers that make queries fail while a table's files leave a folder or return. Rules: T-16, T-20, T-21.
//!
//! A move spans all partitions, so no chain lists its blockers. Each day gets one, because a query may read only that day.
//!
//! **Consistency**: any broker may add blockers. To remove them, it lists them first, and then confirms that the move is over.
//! They are copies of a source with a random name, which is deleted first, so a late request neither adds nor removes a blocker.
//! **Crash safety**: a listing finds them all, so any broker can continue.

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, stream};
use strandline_bucket::{Bucket, ObjectInfo, StoreKind};
use strandline_env::random;

use super::{TableFile, TableKeys};
use crate::error::TieringError;

const PARALLEL_COPIES: usize = 16;
/// In a directory, blockers exist this long before and after a change. Its listings have no
/// order, so they are safe only if a blocker outlasts them.
const DIRECTORY_LISTING_TIME: Duration = Duration::from_millis(250);
/// This sorts before the data files. A reader that comes too late for a blocker therefore lists all files of its day.
const NAME_START: &str = "blocker-";
/// The directory of the sources, below a table's prefix.
pub(super) const SOURCES: &str = "blockers";

/// The part of a move that a blocker is for. Each has its own, because the end of one can overlap with the start of the other.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Direction {
    Leaving,
    /// Each return has its own too, because the blockers of an unfinished one go with those for leaving.
    Returning {
        restore_stamp: i64,
    },
}

/// The blockers of moves and their sources, as one listing of a table's prefix has found them.
#[derive(Debug)]
pub(crate) struct MoveBlockers<'a> {
    table: &'a TableKeys,
    keys: Vec<String>,
}

impl TableKeys {
    /// Returns `true` if this key of a table belongs to a blocker of a move, or to its source.
    pub fn is_move_blocker(key: &str) -> bool {
        name(key).starts_with(NAME_START)
    }
}

impl<'a> MoveBlockers<'a> {
    /// Takes the blockers out of a listing of the table's prefix.
    pub(super) fn extract(table: &'a TableKeys, objects: &mut Vec<ObjectInfo>) -> Self {
        let blockers = objects.extract_if(.., |object| TableKeys::is_move_blocker(&object.key));
        let keys = blockers.map(|object| object.key).collect();
        Self { table, keys }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    /// Returns `true` if a query of this day fails.
    pub(crate) fn blocks(&self, day: i32) -> bool {
        let prefix = self.table.day_prefix(day) + "/";
        self.keys.iter().any(|key| key.starts_with(&prefix))
    }

    /// Gives each of these days a blocker, unless it has one. The caller must list again afterwards, because the move may be over.
    pub(crate) async fn cover(
        &self,
        bucket: &Bucket,
        direction: Direction,
        days: BTreeSet<i32>,
    ) -> Result<(), TieringError> {
        let start = match direction {
            Direction::Leaving => format!("{NAME_START}leaving-"),
            Direction::Returning { restore_stamp } => {
                format!("{NAME_START}returning-{restore_stamp}-")
            }
        };
        let own = self.keys.iter().filter(|key| name(key).starts_with(&start));
        let covered: HashSet<_> = own
            .filter_map(|key| Some(key.rsplit_once('/')?.0))
            .collect();
        let name = format!("{start}{:016x}", random::<u64>());
        let blockers: Vec<_> = days
            .into_iter()
            .map(|day| self.table.day_prefix(day))
            .filter(|prefix| !covered.contains(prefix.as_str()))
            .map(|prefix| format!("{prefix}/{name}.parquet"))
            .collect();
        if blockers.is_empty() {
            return Ok(());
        }
        let source = format!("{}/{SOURCES}/{name}", self.table.prefix());
        let content = Bytes::from_static(TableFile::BLOCKER);
        bucket.put(&source, content).await?;
        copy_blockers(bucket, &source, &blockers).await?;
        outlast_listings(bucket).await;
        Ok(())
    }

    /// Deletes the blockers. The move must have been over at some time after their listing.
    pub(crate) async fn remove(&self, bucket: &Bucket) -> Result<(), TieringError> {
        if self.is_empty() {
            return Ok(());
        }
        outlast_listings(bucket).await;
        let prefix = self.table.prefix();
        let names: HashSet<_> = self.keys.iter().map(|key| name(key)).collect();
        let source = |name: &&str| format!("{prefix}/{SOURCES}/{name}");
        let sources = Vec::from_iter(names.iter().map(source));
        bucket.delete_many(&sources).await?;
        // These sources may have got further copies since the first listing.
        let objects = bucket.list(&format!("{prefix}/data"), None).await?;
        let mut blockers = Vec::from_iter(objects.into_iter().map(|object| object.key));
        blockers.retain(|key| names.contains(name(key)));
        Ok(bucket.delete_many(&blockers).await?)
    }
}

/// Copies `source` to each of these keys. A missing source means that no further copy is needed.
pub(crate) async fn copy_blockers(
    bucket: &Bucket,
    source: &str,
    blockers: &[String],
) -> Result<(), TieringError> {
    let bytes = TableFile::BLOCKER.len() as u64;
    let copies = Vec::from_iter(
        blockers
            .iter()
            .map(|key| bucket.copy_within(source, key, bytes)),
    );
    let mut copies = stream::iter(copies).buffer_unordered(PARALLEL_COPIES);
    while let Some(copied) = copies.next().await {
        match copied {
            Err(error) if error.is_not_found() => break,
            copied => copied?,
        }
    }
    Ok(())
}

/// Waits for the listings of a directory that are in progress.
pub(crate) async fn outlast_listings(bucket: &Bucket) {
    if bucket.kind() == StoreKind::LocalDirectory {
        bucket.clock().sleep(DIRECTORY_LISTING_TIME).await;
    }
}

/// Returns the name that a blocker shares with its source.
fn name(key: &str) -> &str {
    let name = key.rsplit('/').next().unwrap_or(key);
    name.strip_suffix(".parquet").unwrap_or(name)
}
