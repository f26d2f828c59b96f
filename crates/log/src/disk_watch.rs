//! Finds out whether the disk of a log directory responds.

use std::fs::File;
use std::io;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::Path;
use std::sync::Arc;

use rustix::fs::OFlags;

use crate::dir::DirShared;
use crate::disk_operations::Operation;
use crate::error::LogError;
use crate::log::Log;
use crate::log_dir::LogDir;
use crate::meta_properties;

/// The size and alignment that a direct read needs on all common devices.
const BLOCK_BYTES: usize = 4096;

/// Observes the operations on one log directory's disk.
#[derive(Debug, Clone)]
pub struct DiskWatch(Arc<DirShared>);

impl DiskWatch {
    /// Observes the disk of a directory.
    pub fn of(dir: &LogDir) -> Self {
        Self(Arc::clone(dir.shared()))
    }

    /// Observes the disk of a log.
    pub fn of_log(log: &Log) -> Self {
        Self(Arc::clone(&log.local.dir()))
    }

    /// Counts `elapsed_ms` against the operations in progress. Returns the time that was counted
    /// against the oldest one. This never waits for the disk.
    pub fn count(&self, elapsed_ms: i64) -> i64 {
        self.0.operations.advance(elapsed_ms)
    }

    /// Uses the file system and the device, so that a hang shows without any traffic. Changes
    /// nothing. Blocks. Real operations report any error.
    pub fn probe(&self) {
        let _running = self.0.operations.begin(Operation::Write);
        Self::probe_at(&self.0.path);
    }

    /// Like [`DiskWatch::probe`], for a log or metadata directory that need not be open.
    pub fn probe_at(dir: &Path) {
        let path = dir.join(meta_properties::FILE_NAME);
        // Even an empty write waits while the file system is frozen.
        let writable = File::options().write(true).open(&path);
        let _ = writable.and_then(|file| file.write_at(&[], 0));
        let direct = File::options()
            .read(true)
            .custom_flags(OFlags::DIRECT.bits().cast_signed())
            .open(&path);
        let mut buffer = [0; 2 * BLOCK_BYTES];
        let start = buffer.as_ptr().align_offset(BLOCK_BYTES);
        if let Ok(file) = direct
            && let Some(block) = buffer.get_mut(start..start + BLOCK_BYTES)
        {
            let _ = file.read_at(block, 0);
        }
    }

    /// Runs a read for a client. Blocks. Fails at once while many reads of this disk are stuck.
    pub fn read_to_send<T>(
        &self,
        read: impl FnOnce() -> Result<T, LogError>,
    ) -> Result<T, LogError> {
        let failed = |error| LogError::io("read", self.0.path.to_path_buf(), error);
        if self.0.operations.are_reads_stuck() {
            return Err(failed(io::ErrorKind::TimedOut.into()));
        }
        let _running = self.0.operations.begin(Operation::Read);
        read()
    }
}
