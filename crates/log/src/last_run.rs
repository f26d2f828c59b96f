//! Detects a log directory that was copied or restored and may therefore lack acknowledged records.
//!
//! A directory is *complete* if none of its records can be missing. Only the directory that
//! the broker used in its last run can be complete. A restored backup or a copied disk looks cleanly
//! closed, but lacks the records acknowledged since the copy. To detect a copy, the file `last-run`
//! stores:
//! - the broker epoch of the last run,
//! - the machine's boot id,
//! - the inode and change time of `meta.properties`, which a copy cannot preserve.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::error::LogError;
use crate::{meta_properties, sys};

const LAST_RUN: &str = "last-run";

/// The contents of the `last-run` file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LastRun {
    pub(crate) broker_epoch: i64,
    /// Empty if the directory was not known to be complete.
    fingerprint: String,
}

impl LastRun {
    /// Reads the file. Returns `None` if it is missing, for example in a new directory or after an
    /// upgrade.
    pub(crate) fn read(dir: &Path) -> Option<Self> {
        let text = fs::read_to_string(dir.join(LAST_RUN)).ok()?;
        let (epoch, fingerprint) = text.split_once('\n')?;
        Some(Self {
            broker_epoch: epoch.parse().ok()?,
            fingerprint: fingerprint.to_owned(),
        })
    }

    /// Returns true if the directory was not copied since the last run. After an unclean shutdown,
    /// the machine must also not have rebooted.
    pub(crate) fn matches(&self, dir: &Path, was_clean: bool) -> bool {
        let Some(fingerprint) = fingerprint(dir) else {
            return false;
        };
        let on_disk = |fingerprint: &str| fingerprint.split('\n').next().map(str::to_owned);
        fingerprint == self.fingerprint
            || was_clean && on_disk(&fingerprint) == on_disk(&self.fingerprint)
    }
}

/// Records a run with this broker epoch, and whether the directory is complete.
pub(crate) fn begin_run(dir: &Path, broker_epoch: i64, is_complete: bool) -> Result<(), LogError> {
    let fingerprint = fingerprint(dir).filter(|_| is_complete).unwrap_or_default();
    let text = format!("{broker_epoch}\n{fingerprint}");
    sys::replace_file(&dir.join(LAST_RUN), text.as_bytes(), true)
}

/// Records that the directory may now lack records. This may fail if the disk has
/// failed.
pub(crate) fn revoke(dir: &Path) -> Result<(), LogError> {
    sys::remove_if_exists(&dir.join(LAST_RUN))
}

/// Returns a fingerprint of the directory that changes when it is copied, and at a reboot.
pub(crate) fn fingerprint(dir: &Path) -> Option<String> {
    let marker = fs::metadata(dir.join(meta_properties::FILE_NAME)).ok()?;
    let boot = meta_properties::boot_id()?;
    let inode = marker.ino();
    let seconds = marker.ctime();
    let nanos = marker.ctime_nsec();
    Some(format!("{inode} {seconds}.{nanos:09}\n{boot}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copied_directory_is_detected() {
        let folder = tempfile::tempdir().unwrap();
        let one = folder.path().join("one");
        let other = folder.path().join("other");
        fs::create_dir_all(&one).unwrap();
        assert_eq!(LastRun::read(&one), None);
        meta_properties::claim(&one, "cluster", 1).unwrap();
        begin_run(&one, 6, false).unwrap();
        assert!(!LastRun::read(&one).unwrap().matches(&one, true));
        begin_run(&one, 7, true).unwrap();
        let run = LastRun::read(&one).unwrap();
        assert!(run.broker_epoch == 7 && run.matches(&one, false));
        let restarted = LastRun {
            fingerprint: run.fingerprint.split('\n').next().unwrap().to_owned() + "\nanother boot",
            ..run
        };
        assert!(restarted.matches(&one, true) && !restarted.matches(&one, false));
        fs::create_dir_all(&other).unwrap();
        for name in [meta_properties::FILE_NAME, LAST_RUN] {
            fs::copy(one.join(name), other.join(name)).unwrap();
        }
        assert!(!LastRun::read(&other).unwrap().matches(&other, true));
    }
}
