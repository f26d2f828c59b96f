//! The write-ahead log: checksummed frames in numbered files, one writer thread, group commit.
//!
//! This module is independent of raft. The owner of the [`Wal`] assigns positions in call order, so
//! a frame's position is known before the frame is written.
//!
//! **Crash safety.** A frame is durable once `fdatasync` has returned. Each frame records how far
//! the log was synced at the time of writing. Recovery uses that position to classify a damaged
//! frame:
//!
//! - If a later frame shows that the damaged frame was synced, durable data is corrupt and recovery
//!   fails.
//! - Otherwise a crash interrupted the last group commit, and recovery truncates the log at the
//!   damaged frame.
//!
//! Each file is fully synced before the next file is created.

mod file;
mod frame;
mod recovery;
mod writer;

pub(crate) use file::{FILE_HEADER_LEN, FileHeader, SNAPSHOT_MAGIC, log_path, sync_dir};
pub(crate) use frame::{
    ENTRY, FRAME_HEADER_LEN, Frame, MAX_BODY_LEN, Parsed, RECORDS, encode_frame, parse_frame,
};
pub(crate) use recovery::{RecoveredFrame, recover};
pub(crate) use writer::{Done, Job, Rewrite, Wal};
