//! The log's state in memory, and the place of each new frame in the files.

use std::fmt::Debug;

use bytes::Bytes;

use crate::codec::Writer;
use crate::raft::encoding::{encode_log_id, encode_opt_log_id};
use crate::raft::log_store::index::{Index, Location};
use crate::raft::types::{LogId, Vote};
use crate::raft::wal::{FILE_HEADER_LEN, FRAME_HEADER_LEN, Job};

/// The position of the first frame in a file.
pub(super) const FIRST_POSITION: u64 = FILE_HEADER_LEN as u64;

/// The kinds of frames besides `ENTRY`.
pub(super) const VOTE: u8 = 2;
pub(super) const COMMITTED: u8 = 3;
pub(super) const TRUNCATE: u8 = 4;
pub(super) const PURGE: u8 = 5;

/// The state of the log, including all queued frames.
#[derive(Debug, Default)]
pub(super) struct State {
    pub(super) index: Index,
    pub(super) vote: Option<Vote>,
    pub(super) committed: Option<LogId>,
    pub(super) purged: Option<LogId>,
    /// The number of the file that receives the next frame.
    pub(super) file: u64,
    pub(super) position: u64,
    pub(super) next_seq: u64,
    /// Total size of the entries appended since the log was opened.
    pub(super) appended_bytes: u64,
}

impl State {
    /// Adds the write job for a frame and returns the frame's location. Rolls first if the current
    /// file is full.
    pub(super) fn place(
        &mut self,
        kind: u8,
        body: Bytes,
        done: Option<crate::raft::wal::Done>,
        file_bytes: u64,
        jobs: &mut Vec<Job>,
    ) -> Location {
        if self.position >= file_bytes {
            self.file += 1;
            self.position = FIRST_POSITION;
            jobs.push(Job::Roll {
                number: self.file,
                first_seq: self.next_seq,
            });
            // Write the vote and the commit and purge positions again in the new file, so that
            // older files can be deleted.
            for (kind, body) in self.state_frames() {
                self.push_frame(kind, body, None, jobs);
            }
        }
        self.push_frame(kind, body, done, jobs)
    }

    fn push_frame(
        &mut self,
        kind: u8,
        body: Bytes,
        done: Option<crate::raft::wal::Done>,
        jobs: &mut Vec<Job>,
    ) -> Location {
        let len = (FRAME_HEADER_LEN + body.len()) as u64;
        let location = Location {
            file: self.file,
            position: self.position,
            len,
            seq: self.next_seq,
        };
        jobs.push(Job::Write {
            seq: self.next_seq,
            kind,
            body,
            done,
        });
        self.position += len;
        self.next_seq += 1;
        location
    }

    fn state_frames(&self) -> Vec<(u8, Bytes)> {
        let mut frames = Vec::new();
        frames.extend(
            self.vote
                .map(|vote| (VOTE, crate::raft::encoding::encode_vote(&vote).into())),
        );
        frames.extend(self.purged.map(|id| (PURGE, log_id_body(&id))));
        frames.push((COMMITTED, opt_log_id_body(self.committed.as_ref())));
        frames
    }

    pub(super) fn first_needed_file(&self) -> u64 {
        self.index.first_file().unwrap_or(self.file).min(self.file)
    }
}

pub(super) fn log_id_body(id: &LogId) -> Bytes {
    let mut out = Writer::default();
    encode_log_id(id, &mut out);
    out.out.into()
}

pub(super) fn opt_log_id_body(id: Option<&LogId>) -> Bytes {
    let mut out = Writer::default();
    encode_opt_log_id(id, &mut out);
    out.out.into()
}
