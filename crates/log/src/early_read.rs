//! A read that is made and checked before its reader asks for it. Rules: H-14.
//!
//! **Consistency**: a truncation, a move or a compaction discards the read. So does any change but an
//! append to a file whose bytes the read does not hold, because the reader would get bytes without a check.

use std::sync::Arc;

use strandline_env::Buffer;
use strandline_types::Offset;

use crate::disk_watch::DiskWatch;
use crate::error::LogError;
use crate::fetch::{FetchPart, LogRead};
use crate::log::Log;
use crate::resume::point::FileStamp;

/// Intact batches from the files of a log.
#[derive(Debug)]
pub struct EarlyRead {
    log: Arc<Log>,
    start: Offset,
    read: LogRead,
    version: LogVersion,
    /// Each file of `read`, as it was before the check.
    stamps: Vec<FileStamp>,
}

/// Changes when the log replaces or removes batches, except by retention.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct LogVersion {
    generation: u64,
    swaps: u32,
}

impl EarlyRead {
    /// Reads and checks up to `max_bytes` from `start` up to `upper` (exclusive). With `buffer_for`, the read
    /// holds its bytes in a buffer of the given size. Blocks.
    ///
    /// Returns `None` if some batches are in the tail, if `buffer_for` has no buffer, and after any damage or
    /// error. The reader's own read then finds and reports that.
    pub fn new(
        log: &Arc<Log>,
        start: Offset,
        max_bytes: usize,
        upper: Offset,
        buffer_for: Option<&mut dyn FnMut(usize) -> Option<Buffer>>,
    ) -> Option<Self> {
        let early = DiskWatch::of_log(log).read_to_send(|| {
            let version = version_of(log)?;
            let mut read = log.reader().read(start, max_bytes, upper, false)?;
            if read.size_in_bytes == 0 || read.file_bytes() < read.size_in_bytes {
                return Ok(None);
            }
            let (buffer, stamps) = match buffer_for.map(|take| take(read.size_in_bytes)) {
                None => (None, stamps_of(&read)?),
                Some(None) => return Ok(None),
                Some(buffer) => (buffer, Vec::new()),
            };
            let damage = log.checker().verify_into(start, &mut read, buffer)?;
            Ok(damage.is_none().then(|| Self {
                log: Arc::clone(log),
                start,
                read,
                version,
                stamps,
            }))
        });
        early.ok()?
    }

    /// Returns `true` if the batches are from this log.
    pub fn is_of(&self, log: &Arc<Log>) -> bool {
        Arc::ptr_eq(&self.log, log)
    }

    /// Returns the size of the batches.
    pub fn size_in_bytes(&self) -> usize {
        self.read.size_in_bytes
    }

    /// Returns the batches if they serve a read from `start` up to `upper` (exclusive), and are
    /// unchanged. May block.
    pub fn into_read(self, start: Offset, upper: Offset) -> Option<LogRead> {
        let now = stamps_of(&self.read).ok()?;
        let mut stamps = self.stamps.iter().zip(now);
        let is_valid = self.start == start
            && self.read.end_offset <= upper
            && version_of(&self.log).ok()? == self.version
            && stamps.all(|(before, now)| before.is_continued_by(now));
        is_valid.then_some(self.read)
    }
}

/// Fails unless the log is open.
fn version_of(log: &Log) -> Result<LogVersion, LogError> {
    let state = log.local.lock_state();
    log.local.check_open(&state)?;
    Ok(LogVersion {
        generation: log.local.files.generation(),
        swaps: state.cleaning().swaps,
    })
}

fn stamps_of(read: &LogRead) -> Result<Vec<FileStamp>, LogError> {
    let slices = read.parts.iter().filter_map(FetchPart::as_file);
    let stamps = slices.map(|slice| slice.file.metadata().map(|file| FileStamp::of(&file)));
    let stamps: Result<_, _> = stamps.collect();
    stamps.map_err(|error| LogError::io("read", "segment", error))
}
