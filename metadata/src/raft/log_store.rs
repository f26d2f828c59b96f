//! Implements openraft's log storage on top of the write-ahead log.
//!
//! Entries, votes, commit positions, truncations and purges form one sequence of frames.
//!
//! **Consistency.** One lock covers both updating the in-memory index and queueing frames. Reads
//! therefore return exactly the data that will become durable, and frames are written in call
//! order.
//!
//! **Crash safety.** Entries and votes are acknowledged after `fdatasync`. The commit position does
//! not trigger a sync, because raft can determine it again after a restart.

mod index;
mod recovery;
mod state;

use std::fmt::Debug;
use std::fs::File;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend, RaftLogReader};
use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use crate::error::OpenError;
use crate::raft::encoding::{decode_entry, encode_entry};
use crate::raft::former_credentials::{Erased, FormerCredentials, files_in};
use crate::raft::log_store::index::{Location, Slot};
use crate::raft::log_store::state::{
    COMMITTED, PURGE, State, TRUNCATE, VOTE, log_id_body, opt_log_id_body,
};
use crate::raft::types::{Entry, LogId, TypeConfig, Vote};
use crate::raft::wal::{ENTRY, Job, MAX_BODY_LEN, Parsed, Rewrite, Wal, parse_frame, sync_dir};
use crate::record::Record;

/// Size limits of the log store. Tests use small values.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LogStoreOptions {
    /// The file size at which the log rolls to a new file.
    pub(crate) file_bytes: u64,
    /// The size of the entry cache in bytes.
    pub(crate) cache_bytes: usize,
    /// Maximum number of bytes in one read for a follower.
    pub(crate) read_bytes: usize,
}

impl Default for LogStoreOptions {
    fn default() -> Self {
        Self {
            file_bytes: 8 * 1024 * 1024,
            cache_bytes: 4 * 1024 * 1024,
            read_bytes: 4 * 1024 * 1024,
        }
    }
}

/// The log of one raft node. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct LogStore {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    options: LogStoreOptions,
    state: Mutex<State>,
    wal: Wal,
    /// Is notified when an entry with an ImportRecord is appended.
    imports: Notify,
    /// Holds the directory lock. This prevents a second writer if the node is dropped without a
    /// shutdown.
    _lock: Option<Arc<File>>,
}

impl LogStore {
    /// Opens the log in the existing directory `dir`, or creates a log if the directory is empty.
    /// Holds `lock` until the last clone is dropped.
    pub(crate) fn open(
        dir: &Path,
        options: LogStoreOptions,
        lock: Option<Arc<File>>,
    ) -> Result<Self, OpenError> {
        let (state, wal) = recovery::open(dir)?;
        Ok(Self {
            shared: Arc::new(Shared {
                options,
                state: Mutex::new(state),
                wal,
                imports: Notify::new(),
                _lock: lock,
            }),
        })
    }

    /// Syncs the log and blocks until the writer thread exits. Later writes fail.
    pub(crate) fn stop(&self) {
        self.shared.wal.stop();
    }

    /// Returns the index of the last entry. If the log is empty, returns the last purged index.
    pub(crate) fn last_index(&self) -> Option<u64> {
        let state = self.shared.state.lock();
        state.index.last().or(state.purged).map(|id| id.index)
    }

    /// See [`Wal::write_in_progress`].
    pub(crate) fn write_in_progress(&self) -> Option<u64> {
        self.shared.wal.write_in_progress()
    }

    /// Returns the total size of the entries appended since the log was opened.
    pub(crate) fn appended_bytes(&self) -> u64 {
        self.shared.state.lock().appended_bytes
    }

    /// Waits until an entry that may have credentials was appended since the last call.
    pub(crate) async fn import_appended(&self) {
        self.shared.imports.notified().await;
    }

    /// Erases former credentials from the files, including those of purged and truncated entries.
    pub(crate) async fn erase(&self, former: FormerCredentials) -> io::Result<Erased> {
        let (sent, received) = oneshot::channel();
        let rewrite: Rewrite = Box::new(move |dir, last| {
            let mut copy_of_last = None;
            let mut erased = Erased::default();
            let result = files_in(dir).and_then(|paths| {
                for path in paths {
                    let copy = former.erase_file(&path, &mut erased)?;
                    if path == last {
                        copy_of_last = copy;
                    }
                }
                sync_dir(dir).map(|()| erased)
            });
            drop(sent.send(result));
            copy_of_last
        });
        self.shared.wal.submit([Job::Rewrite(rewrite)]);
        let result = received.await;
        result.map_err(|_| io::Error::other("the metadata log is shut down"))?
    }

    /// Applies `change`, queues the frame that it returns, and waits until that frame is durable.
    async fn write_synced(&self, change: impl FnOnce(&mut State) -> (u8, Bytes)) -> io::Result<()> {
        let (sent, received) = oneshot::channel();
        {
            let mut state = self.shared.state.lock();
            let (kind, body) = change(&mut state);
            let mut jobs = Vec::new();
            let done = Box::new(move |result| drop(sent.send(result)));
            state.place(
                kind,
                body,
                Some(done),
                self.shared.options.file_bytes,
                &mut jobs,
            );
            if kind == PURGE {
                jobs.push(Job::RemoveBelow(state.first_needed_file()));
            }
            self.shared.wal.submit(jobs);
        }
        received
            .await
            .map_err(|_| io::Error::other("the metadata log is shut down"))?
    }

    /// Reads the entries in `range`, up to about `max_bytes`. The first entry is returned even if
    /// it is larger.
    pub(crate) fn read(
        &self,
        range: impl RangeBounds<u64>,
        max_bytes: usize,
    ) -> io::Result<Vec<Entry>> {
        // Locate the entries under the lock, then read and decode them outside it. A concurrent
        // purge is harmless, because an open file stays readable after it is deleted.
        let slots = {
            let state = self.shared.state.lock();
            let start = match range.start_bound() {
                Bound::Included(start) => *start,
                Bound::Excluded(before) => before.saturating_add(1),
                Bound::Unbounded => 0,
            };
            let end = match range.end_bound() {
                Bound::Included(last) => last.saturating_add(1),
                Bound::Excluded(end) => *end,
                Bound::Unbounded => u64::MAX,
            };
            state.index.range(start, end, max_bytes)?
        };
        slots
            .into_iter()
            .map(|slot| match slot {
                Slot::Cached(body) => decode(&body),
                Slot::OnDisk(file, location) => decode(&read_frame(&file, location)?),
            })
            .collect()
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read(range, usize::MAX)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.shared.state.lock().vote)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<Entry>, io::Error> {
        self.read(start..end, self.shared.options.read_bytes)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let state = self.shared.state.lock();
        Ok(LogState {
            last_purged_log_id: state.purged,
            last_log_id: state.index.last().or(state.purged),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let vote = *vote;
        self.write_synced(move |state| {
            state.vote = Some(vote);
            (VOTE, crate::raft::encoding::encode_vote(&vote).into())
        })
        .await
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let mut state = self.shared.state.lock();
        state.committed = committed;
        let body = opt_log_id_body(committed.as_ref());
        let mut jobs = Vec::new();
        state.place(
            COMMITTED,
            body,
            None,
            self.shared.options.file_bytes,
            &mut jobs,
        );
        self.shared.wal.submit(jobs);
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        Ok(self.shared.state.lock().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let mut has_import = false;
        let entries: Vec<_> = entries
            .into_iter()
            .inspect(|entry| has_import |= changes_import(entry))
            .map(|entry| (entry.log_id, Bytes::from(encode_entry(&entry))))
            .collect();
        let options = self.shared.options;
        let mut state = self.shared.state.lock();
        let mut jobs = Vec::new();
        let mut done: Option<crate::raft::wal::Done> =
            Some(Box::new(move |result| callback.io_completed(result)));
        // Recovery would not be able to read an oversized entry.
        if entries.iter().any(|(_, body)| body.len() > MAX_BODY_LEN) {
            return Err(io::Error::other("an entry of the metadata log is too long"));
        }
        let count = entries.len();
        for (at, (log_id, body)) in entries.into_iter().enumerate() {
            // Acknowledging the last entry acknowledges all of them.
            let done = if at + 1 == count { done.take() } else { None };
            state.appended_bytes += body.len() as u64;
            let location = state.place(ENTRY, body.clone(), done, options.file_bytes, &mut jobs);
            state.index.push(log_id, location, body);
        }
        state
            .index
            .shrink_cache(options.cache_bytes, self.shared.wal.written());
        self.shared.wal.submit(jobs);
        drop(state);
        if has_import {
            self.shared.imports.notify_one();
        }
        if let Some(done) = done {
            done(Ok(()));
        }
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        self.write_synced(move |state| {
            state
                .index
                .truncate_from(last_log_id.map_or(0, |id| id.index + 1));
            (TRUNCATE, opt_log_id_body(last_log_id.as_ref()))
        })
        .await
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        self.write_synced(move |state| {
            state.purged = state.purged.max(Some(log_id));
            state.index.purge_to(log_id.index);
            (PURGE, log_id_body(&log_id))
        })
        .await
    }
}

fn changes_import(entry: &Entry) -> bool {
    let EntryPayload::Normal(batch) = &entry.payload else {
        return false;
    };
    batch
        .0
        .iter()
        .any(|record| matches!(record, Record::Import(_)))
}

fn decode(body: &[u8]) -> io::Result<Entry> {
    decode_entry(body).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

fn read_frame(file: &File, location: Location) -> io::Result<Bytes> {
    let mut bytes = vec![0; usize::try_from(location.len).map_err(io::Error::other)?];
    file.read_exact_at(&mut bytes, location.position)?;
    match parse_frame(&bytes) {
        Parsed::Frame(frame, _) if frame.seq == location.seq && frame.kind == ENTRY => {
            Ok(Bytes::copy_from_slice(frame.body))
        }
        Parsed::Frame(..) | Parsed::End | Parsed::Bad(_) => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!(
                "the metadata log was damaged after it was opened: file {} at byte {}",
                location.file, location.position
            ),
        )),
    }
}

#[cfg(test)]
mod tests;
