//! Detects a log directory that was copied or restored and may therefore lack acknowledged records.
//!
//! A directory is *complete* if none of its records can be missing. Only the directory that
//! the broker used in its last run can be complete. A restored backup or a copied disk looks cleanly
//! closed, but lacks the records acknowledged since the copy. To detect a copy, the file `last-run`
//! stores:
//! - the broker epoch of the last run,
//! - the machine's boot id,
//! - the inode and change time of `meta.properties`, which a copy cannot preserve.
//!
//! A new owner or SELinux label changes that time too. After a clean stop, the files' creation and
//! modification times tell this from a restore.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::{Duration, SystemTime};

use crate::error::LogError;
use crate::{checkpoint, meta_properties, sys};

const LAST_RUN: &str = "last-run";
/// Each run replaces these with new files, and the checkpoints again as the logs grow.
const REPLACED_FILES: [&str; 3] = [
    LAST_RUN,
    checkpoint::RECOVERY_POINT,
    checkpoint::HIGH_WATERMARK,
];

/// The last run that used a directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct LastRun {
    pub(crate) broker_epoch: i64,
    /// Whether the directory was complete in that run, and was not copied since. After an unclean
    /// shutdown, the machine must also not have rebooted.
    pub(crate) is_intact: bool,
}

impl LastRun {
    /// Examines the directory, before this run changes its files. Returns `None` if it has no record
    /// of a run, for example if it is new or after an upgrade.
    pub(crate) fn examine(dir: &Path, was_clean: bool) -> Result<Option<Self>, LogError> {
        let Some((broker_epoch, recorded)) = read(dir) else {
            return Ok(None);
        };
        let found = fingerprint(dir);
        let mut is_intact = found.as_ref() == Some(&recorded);
        if was_clean && let Some(marker) = recorded.lines().next() {
            is_intact = found.is_some_and(|found| found.lines().next() == Some(marker))
                || is_only_relabelled(dir, marker) == Some(true);
            if !is_intact {
                // Loading the logs replaces the files that show the restore.
                begin_run(dir, broker_epoch, false)?;
            }
        }
        Ok(Some(Self {
            broker_epoch,
            is_intact,
        }))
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

/// Returns true if the directory has no record of a run.
pub(crate) fn is_revoked(dir: &Path) -> bool {
    read(dir).is_none()
}

/// Returns a fingerprint of the directory that changes when it is copied, and at a reboot.
pub(crate) fn fingerprint(dir: &Path) -> Option<String> {
    let marker = fs::metadata(dir.join(meta_properties::FILE_NAME)).ok()?;
    // Without a boot id, every unclean start counts as a power loss anyway.
    let boot = strandline_env::boot_id().unwrap_or_default();
    let inode = marker.ino();
    let seconds = marker.ctime();
    let nanos = marker.ctime_nsec();
    Some(format!("{inode} {seconds}.{nanos:09}\n{boot}"))
}

/// Returns the broker epoch, and the fingerprint, which is empty unless the directory was complete.
fn read(dir: &Path) -> Option<(i64, String)> {
    let text = fs::read_to_string(dir.join(LAST_RUN)).ok()?;
    let (epoch, fingerprint) = text.split_once('\n')?;
    Some((epoch.parse().ok()?, fingerprint.to_owned()))
}

/// Returns whether only attributes have changed since the first line of a fingerprint was `marker`.
/// Returns `None` if that is unknown, as on a file system without creation times.
///
/// No tool can set a creation time. A restore either creates files after the recorded time, perhaps
/// with reused inodes, or writes into the existing ones. It then leaves the time of that write, or
/// sets the backup's, which precedes the creation of a file that was replaced since the backup.
fn is_only_relabelled(dir: &Path, marker: &str) -> Option<bool> {
    let (inode, changed) = marker.split_once(' ')?;
    let (seconds, nanos) = changed.split_once('.')?;
    let changed = Duration::from_secs(seconds.parse().ok()?)
        .checked_add(Duration::from_nanos(nanos.parse().ok()?))?;
    let changed = SystemTime::UNIX_EPOCH.checked_add(changed)?;
    let file = fs::metadata(dir.join(meta_properties::FILE_NAME)).ok()?;
    let mut is_original = inode.parse() == Ok(file.ino())
        && file.created().ok()? <= changed
        && file.modified().ok()? <= changed
        // A backup that consists of hard links has the same files in a newer directory.
        && fs::metadata(dir).ok()?.created().ok()? <= changed;
    for name in REPLACED_FILES {
        let file = fs::metadata(dir.join(name)).ok()?;
        is_original &= file.created().ok()? <= file.modified().ok()?;
    }
    Some(is_original)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;
    use std::path::PathBuf;
    use std::process::Command;

    use super::*;

    /// A folder whose directory `log` has had one run.
    struct Disk(tempfile::TempDir);

    impl Disk {
        fn new() -> Self {
            let disk = Self(tempfile::tempdir().unwrap());
            fs::create_dir(disk.dir()).unwrap();
            meta_properties::claim(&disk.dir(), "cluster", 1).unwrap();
            disk.run(7);
            disk
        }

        fn dir(&self) -> PathBuf {
            self.0.path().join("log")
        }

        fn run(&self, broker_epoch: i64) {
            begin_run(&self.dir(), broker_epoch, true).unwrap();
            self.checkpoint();
        }

        fn checkpoint(&self) {
            self.await_tick();
            for name in [checkpoint::RECOVERY_POINT, checkpoint::HIGH_WATERMARK] {
                sys::replace_file(&self.dir().join(name), b"0\n0\n", false).unwrap();
            }
        }

        /// Waits until the file system's coarse clock has advanced.
        fn await_tick(&self) {
            let now = || {
                let file = tempfile::tempfile_in(self.0.path()).unwrap();
                file.metadata().unwrap().modified().unwrap()
            };
            let began = now();
            while now() == began {}
        }

        fn shell(&self, script: &str) {
            self.await_tick();
            let mut shell = Command::new("sh");
            let status = shell.args(["-ec", script]).current_dir(&self.0).status();
            assert!(status.unwrap().success(), "{script}");
        }

        fn relabel(&self) {
            self.await_tick();
            for entry in fs::read_dir(self.dir()).unwrap() {
                let private = fs::Permissions::from_mode(0o600);
                fs::set_permissions(entry.unwrap().path(), private).unwrap();
            }
        }

        fn is_intact(&self, was_clean: bool) -> bool {
            let run = LastRun::examine(&self.dir(), was_clean).unwrap();
            run.unwrap().is_intact
        }
    }

    #[test]
    fn reboot_matters_only_after_an_unclean_stop() {
        let disk = Disk::new();
        assert!(disk.is_intact(false));
        // The format is that of all earlier releases, which compare the whole text.
        let file = fs::metadata(disk.dir().join(meta_properties::FILE_NAME)).unwrap();
        let marker = format!("{} {}.{:09}", file.ino(), file.ctime(), file.ctime_nsec());
        let path = disk.dir().join(LAST_RUN);
        let boot = strandline_env::boot_id().unwrap();
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(text, format!("7\n{marker}\n{boot}"));
        fs::write(path, format!("7\n{marker}\nanother boot")).unwrap();
        assert!(disk.is_intact(true) && !disk.is_intact(false));
        begin_run(&disk.dir(), 8, false).unwrap();
        assert!(!disk.is_intact(true));
    }

    #[test]
    fn new_labels_are_ignored_only_after_a_clean_stop() {
        let disk = Disk::new();
        disk.relabel();
        assert!(!disk.is_intact(false));
        assert!(disk.is_intact(true));
    }

    #[test]
    fn restored_directory_is_detected() {
        let restores = [
            ("cp -a log old", "rm -r log; mv old log"),
            ("cp -a log old", "rm log/*; cp -a old/. log"),
            ("cp -a log old", "cp -a old/. log"),
            ("cp -a log old", "cp -r old/. log"),
            ("cp -al log old", "rm -r log; mv old log"),
            ("tar cf old log", "tar xf old"),
            ("tar cf old log", "tar xf old --overwrite"),
        ];
        for (backup, restore) in restores {
            for has_restarted in [false, true] {
                let disk = Disk::new();
                disk.shell(backup);
                match has_restarted {
                    true => disk.run(8),
                    false => disk.checkpoint(),
                }
                disk.shell(restore);
                assert!(!disk.is_intact(true), "{backup}; {restore}");
                // The start has loaded the logs, and has stopped before it registered.
                disk.checkpoint();
                assert!(!disk.is_intact(true), "again: {backup}; {restore}");
            }
        }
    }

    #[test]
    fn accepted_copy_may_get_new_labels() {
        let disk = Disk::new();
        disk.shell("cp -a log old; rm -r log; mv old log");
        disk.run(8);
        disk.relabel();
        assert!(disk.is_intact(true));
    }
}
