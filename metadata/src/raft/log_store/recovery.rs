//! Rebuilds the state of the log store from its frames at startup.

use std::path::Path;

use crate::codec::{DecodeError, Reader};
use crate::error::OpenError;
use crate::raft::encoding::{decode_entry, decode_log_id, decode_opt_log_id, decode_vote};
use crate::raft::log_store::index::{Index, Location};
use crate::raft::log_store::state::{COMMITTED, FIRST_POSITION, PURGE, State, TRUNCATE, VOTE};
use crate::raft::wal::{ENTRY, FRAME_HEADER_LEN, RecoveredFrame, Wal, recover};

pub(super) fn open(dir: &Path) -> Result<(State, Wal), OpenError> {
    let mut state = State {
        index: Index::new(dir),
        ..State::default()
    };
    let found = recover(dir, |frame| replay(&mut state, &frame))?;
    check(&state, dir)?;
    if found.truncated_bytes > 0 {
        tracing::warn!(dir = %dir.display(), bytes = found.truncated_bytes, "truncated an incomplete write at the end of the metadata log");
    }
    state.next_seq = found.next_seq;
    let file = match found.last {
        Some((number, file)) => {
            state.file = number;
            state.position = found.position;
            file
        }
        None => {
            state.file = 1;
            state.position = FIRST_POSITION;
            Wal::create_file(dir, state.file, state.next_seq)
                .map_err(OpenError::io("create the first log file in", dir))?
        }
    };
    let wal = Wal::start(dir, state.file, file, state.position, state.next_seq - 1)?;
    Ok((state, wal))
}

fn replay(state: &mut State, found: &RecoveredFrame<'_>) -> Result<(), OpenError> {
    let body = found.frame.body;
    let bad = |error: DecodeError| OpenError::unreadable(found.path, found.position, error);
    match found.frame.kind {
        // Decode the whole entry now. An unreadable entry is then reported with its file position
        // instead of failing later when it is applied.
        ENTRY => {
            let log_id = decode_entry(body).map_err(bad)?.log_id;
            let expected = state.index.last().map(|last| last.index + 1);
            if expected.is_some_and(|expected| expected != log_id.index) {
                let reason = format!(
                    "found entry {}, expected entry {:?}",
                    log_id.index, expected
                );
                return Err(OpenError::corrupt(found.path, found.position, reason));
            }
            let location = Location {
                file: found.file,
                position: found.position,
                len: (FRAME_HEADER_LEN + body.len()) as u64,
                seq: found.frame.seq,
            };
            state.index.push_recovered(log_id, location);
        }
        VOTE => state.vote = Some(decode_vote(body).map_err(bad)?),
        COMMITTED => {
            state.committed = decode_exact(body, decode_opt_log_id).map_err(bad)?;
        }
        TRUNCATE => {
            let last = decode_exact(body, decode_opt_log_id).map_err(bad)?;
            state.index.truncate_from(last.map_or(0, |id| id.index + 1));
        }
        PURGE => {
            let purged = decode_exact(body, decode_log_id).map_err(bad)?;
            state.purged = state.purged.max(Some(purged));
            state.index.purge_to(purged.index);
        }
        kind => {
            let reason = format!("frames of kind {kind} are unknown to this version");
            return Err(OpenError::unreadable(found.path, found.position, reason));
        }
    }
    Ok(())
}

fn decode_exact<T>(
    body: &[u8],
    decode: impl FnOnce(&mut Reader<'_>) -> Result<T, DecodeError>,
) -> Result<T, DecodeError> {
    let mut reader = Reader::new(body);
    let value = decode(&mut reader)?;
    reader.finish()?;
    Ok(value)
}

/// Checks that the first entry directly follows the last purged entry.
fn check(state: &State, dir: &Path) -> Result<(), OpenError> {
    let Some(first) = state.index.first() else {
        return Ok(());
    };
    let expected = state.purged.map_or(0, |purged| purged.index + 1);
    if first.index == expected {
        return Ok(());
    }
    let reason = format!(
        "entries {expected} to {} are missing: a log file was lost",
        first.index.saturating_sub(1)
    );
    Err(OpenError::corrupt(dir, 0, reason))
}
