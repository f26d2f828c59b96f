//! Adds files to a partition's table and removes them. Rules: T-14 to T-17 (see the crate's docs).
//!
//! **Consistency**: a writer never puts a file at its final key. It stages the file, commits it,
//! and lets the store copy it. The staged object is deleted before the data file, unless only one
//! request has ever copied it. So a late copy cannot bring a retired file back. **Crash safety**: any leader can
//! repeat the steps after the commit. See `docs/formats/table.md`.

use std::collections::HashSet;
use std::ops::Range;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use strandline_env::random;
use strandline_types::{LeaderEpoch, Offset};

use super::RemotePartition;
use crate::error::TieringError;
use crate::manifest::chain::Verdict;
use crate::table::{RetiredFile, TABLE_TAG, TableFile, TableKeys, TableState, staged_epoch};

const PARALLEL_COPIES: usize = 8;

impl RemotePartition {
    /// Returns `true` if the partition has ever been converted to a table.
    pub fn has_table(&self) -> bool {
        self.chain.manifest().tagged.get(TABLE_TAG).is_some()
    }

    /// Returns the table's state in the newest known manifest. It is not publishing once this handle has published it.
    pub fn table(&self) -> Result<Option<TableState>, TieringError> {
        let manifest = self.chain.manifest();
        let mut state = TableState::of(&manifest, &self.keys.manifests())?;
        if let Some(state) = &mut state {
            state.is_publishing &=
                self.uncommitted_table.lock().published.as_ref() != manifest.tagged.get(TABLE_TAG);
        }
        Ok(state)
    }

    /// Makes the upload of exactly these offsets commit this state too, if it then succeeds the newest one.
    pub fn commit_table_with_upload(&self, next: Option<(Range<Offset>, TableState)>) {
        self.uncommitted_table.lock().with_upload = next;
    }

    /// Returns the keys of the topic's table.
    pub fn table_keys(&self) -> TableKeys {
        TableKeys::of_manifest(&self.chain.manifest())
    }

    /// Commits `next`. Fails with [`TieringError::TableChanged`] unless it succeeds the newest state.
    pub async fn commit_table(
        &self,
        next: &TableState,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        self.commit_table_after(next.version.saturating_sub(1), next, epoch, now_ms)
            .await
    }

    /// Like [`RemotePartition::commit_table`], but `next` may skip versions after `previous`.
    pub async fn commit_table_after(
        &self,
        previous: u64,
        next: &TableState,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let field = next.encode();
        let key = self.keys.manifests();
        let _alone = self.table_commits.write().await;
        self.commit(epoch, now_ms, |manifest| {
            let current = TableState::of(manifest, &key)?.unwrap_or_default();
            if current.version != previous || next.version <= previous {
                return Err(TieringError::TableChanged);
            }
            manifest.tagged.set(TABLE_TAG, field.clone());
            Ok(Verdict::Write)
        })
        .await?;
        Ok(())
    }

    /// Uploads a file to a key that readers do not see. Returns `file` with its id and size.
    pub async fn stage_table_file(
        &self,
        file: TableFile,
        content: Bytes,
        epoch: LeaderEpoch,
    ) -> Result<TableFile, TieringError> {
        let _upload = self.uploads.read().await;
        self.check_may_write(epoch)?;
        let file = TableFile {
            id: random(),
            leader_epoch: epoch,
            bytes: content.len() as u64,
            ..file
        };
        let bucket = self.bucket().clone();
        let key = self.staged_key(&file);
        let put = async move { bucket.put(&key, content).await };
        let put = self.shared.uploads.run("stage a table file", put).await;
        put.ok_or(TieringError::Cancelled)??;
        self.uncommitted_table
            .lock()
            .uncopied
            .extend(file.stays_staged.then_some(file.id));
        Ok(file)
    }

    /// Makes the staged files of the committed `state` visible, after removing the files that they
    /// replace. Returns `false` if one of them was deleted or changed since an earlier attempt.
    /// Call it again if the newest state is still publishing.
    pub async fn publish_table(
        &self,
        state: &TableState,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<bool, TieringError> {
        let upload = self.uploads.read().await;
        self.check_may_write(epoch)?;
        let keys = &self.table_keys();
        let partition = self.id.partition;
        let (once, others): (Vec<_>, Vec<_>) = state
            .staged()
            .partition(|it| it.stays_staged && !it.is_reopened);
        let copies = Vec::from_iter(once.into_iter().map(|it| self.reveal_once(keys, it)));
        let are_present: Vec<bool> = stream::iter(copies)
            .buffer_unordered(PARALLEL_COPIES)
            .try_collect()
            .await?;
        if are_present.contains(&false) {
            drop(upload);
            return self
                .commit_table(&state.with_repeatable_copies(), epoch, now_ms)
                .await
                .map(|()| true);
        }
        let replaced = || {
            state
                .retired
                .iter()
                .filter(|it| it.version == state.version)
                .map(|it| &it.file)
        };
        self.delete_sources_of_late_copies(replaced().collect())
            .await?;
        let replaced: Vec<_> = replaced().map(|it| keys.data(partition, it)).collect();
        self.bucket().delete_many(&replaced).await?;
        let copies: Vec<_> = others.into_iter().map(|f| self.reveal(keys, f)).collect();
        let copies = stream::iter(copies).buffer_unordered(PARALLEL_COPIES);
        let are_present: Vec<bool> = copies.try_collect().await?;
        let staged: Vec<_> = state
            .staged()
            .filter(|it| !it.stays_staged)
            .map(|file| self.staged_key(file))
            .collect();
        self.bucket().delete_many(&staged).await?;
        let field = self.chain.manifest().tagged.get(TABLE_TAG).cloned();
        self.uncommitted_table.lock().published =
            field.filter(|it| TableState::decode(it).is_ok_and(|it| it == *state));
        Ok(!are_present.contains(&false))
    }

    /// Only the handle that has staged the file sends a request, and only one. Returns `true` if that has arrived.
    async fn reveal_once(&self, keys: &TableKeys, file: &TableFile) -> Result<bool, TieringError> {
        let from = self.staged_key(file);
        let to = keys.data(self.id.partition, file);
        let may_copy = self.uncommitted_table.lock().uncopied.remove(&file.id);
        if may_copy && let Err(error) = self.bucket().copy_once(&from, &to, file.bytes).await {
            tracing::debug!(%error, "the first copy of a table's file has failed");
        }
        match self.bucket().head(&to).await {
            Err(error) if error.is_not_found() => Ok(false),
            found => Ok(found?.size == file.bytes),
        }
    }

    async fn delete_sources_of_late_copies(
        &self,
        mut files: Vec<&TableFile>,
    ) -> Result<(), TieringError> {
        files.retain(|it| it.stays_staged && it.is_reopened);
        let sources = Vec::from_iter(files.into_iter().map(|it| self.staged_key(it)));
        Ok(self.bucket().delete_many(&sources).await?)
    }

    async fn reveal(&self, keys: &TableKeys, file: &TableFile) -> Result<bool, TieringError> {
        let from = self.staged_key(file);
        let to = keys.data(self.id.partition, file);
        let is_copied = match self.bucket().copy_within(&from, &to, file.bytes).await {
            // An earlier attempt has deleted the staged object if it has completed the copy.
            Err(error) if !error.is_not_found() => return Err(error.into()),
            copied => copied.is_ok(),
        };
        match self.bucket().head(&to).await {
            // A staged object that stays can be damaged later. The checks then repair its file.
            Ok(found) if is_copied && !file.stays_staged && found.size != file.bytes => {
                Err(TieringError::corrupt(&to, "the copy is incomplete"))
            }
            Err(error) if !is_copied && error.is_not_found() => Ok(false),
            found => Ok(found?.size == file.bytes),
        }
    }

    /// Reads a published file and verifies it.
    pub async fn read_table_file(&self, file: &TableFile) -> Result<Bytes, TieringError> {
        let key = self.table_keys().data(self.id.partition, file);
        let mut content = Vec::with_capacity(usize::try_from(file.bytes).unwrap_or(0));
        let keep = |piece: &[u8]| content.extend_from_slice(piece);
        file.read(self.bucket(), &key, keep).await?;
        Ok(content.into())
    }

    /// Deletes the objects of the retired files with these ids.
    pub async fn delete_retired_files(
        &self,
        state: &TableState,
        ids: &HashSet<u64>,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let keys = self.table_keys();
        let partition = self.id.partition;
        let mut next = state.successor();
        let is_due = |retired: &mut RetiredFile| ids.contains(&retired.file.id);
        let due: Vec<_> = next.retired.extract_if(.., is_due).collect();
        let data: Vec<_> = due.iter().map(|r| keys.data(partition, &r.file)).collect();
        let small = due.iter().filter(|retired| retired.file.is_small);
        let copies: Vec<_> = small
            .map(|r| keys.snapshot_copy(partition, &r.file))
            .chain(
                due.iter()
                    .filter(|r| r.file.is_lost)
                    .map(|r| keys.damaged(partition, &r.file)),
            )
            .collect();
        self.delete_sources_of_late_copies(due.iter().map(|it| &it.file).collect())
            .await?;
        // The originals go first, so that no new copy can appear.
        self.bucket().delete_many(&data).await?;
        self.bucket().delete_many(&copies).await?;
        self.commit_table(&next, epoch, now_ms).await
    }

    /// Deletes the staged files that were never committed. `state` must not be publishing, and the
    /// caller must not stage files concurrently.
    pub async fn sweep_staged_files(
        &self,
        state: &TableState,
        epoch: LeaderEpoch,
        now_ms: i64,
    ) -> Result<(), TieringError> {
        let prefix = self.keys.absolute("staged");
        let listed = self.bucket().list(&prefix, None).await?;
        let committed: HashSet<_> = state.staged().map(|file| self.staged_key(file)).collect();
        let is_orphan = |key: &String| {
            let written_in = self.keys.relative(key).and_then(staged_epoch);
            written_in.is_some_and(|theirs| theirs <= epoch) && !committed.contains(key)
        };
        let keys = listed.into_iter().map(|object| object.key);
        let mut orphans: Vec<_> = keys.filter(is_orphan).collect();
        let lasting = self
            .bucket()
            .list(&self.table_keys().lasting_prefix(self.id.partition), None)
            .await?;
        let files = state
            .files
            .iter()
            .chain(state.retired.iter().map(|it| &it.file));
        let needed: HashSet<_> = files
            .filter(|it| it.stays_staged)
            .map(|it| self.staged_key(it))
            .collect();
        orphans.extend(
            lasting
                .into_iter()
                .map(|it| it.key)
                .filter(|it| !needed.contains(it)),
        );
        self.uncommitted_table.lock().uncopied.clear();
        if orphans.is_empty() {
            return Ok(());
        }
        // After this commit, a commit that is still in flight for one of the files must fail.
        self.commit_table(&state.successor(), epoch, now_ms).await?;
        self.bucket().delete_many(&orphans).await?;
        self.metrics().swept_objects.inc_by(orphans.len() as u64);
        Ok(())
    }

    fn check_may_write(&self, epoch: LeaderEpoch) -> Result<(), TieringError> {
        if self.chain.manifest().deleted {
            return Err(TieringError::Deleted);
        }
        self.chain.check_leader(epoch)
    }

    fn staged_key(&self, file: &TableFile) -> String {
        match file.stays_staged {
            true => self.table_keys().lasting_staged(self.id.partition, file),
            false => self.keys.absolute(&file.staged_name()),
        }
    }
}
