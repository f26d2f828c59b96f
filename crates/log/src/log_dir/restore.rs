//! Recreates a lost or outdated local log so that it starts after the last tiered record (S-31).
//!
//! **Crash safety**: the directory is built under a temporary name and renamed once it is fully
//! flushed. After a crash, startup removes the temporary directory. If an incomplete directory were
//! loaded, the log could reuse offsets that are already in the bucket.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use bytes::Bytes;
use strandline_types::{Offset, TopicId, TopicPartition};

use crate::config::LogConfig;
use crate::error::LogError;
use crate::folder_names::marked_name;
use crate::leader_epochs::LeaderEpochs;
use crate::loader::{self, LoadRequest};
use crate::log::Log;
use crate::log_dir::LogDir;
use crate::partition_metadata;
use crate::segment::SegmentFile;
use crate::stop_summary::StopSummary;
use crate::sys;

/// The state of a log at the end of the remote tier.
#[derive(Debug, Clone)]
pub struct RemoteStart {
    /// Offset after the last tiered record; the local log begins here.
    pub next_offset: Offset,
    /// First offset across both tiers.
    pub log_start_offset: Offset,
    /// Leader epochs of the tiered range.
    pub leader_epochs: LeaderEpochs,
    /// Producer snapshot at `next_offset` in Kafka's format. May be empty.
    pub producer_snapshot: Bytes,
}

impl LogDir {
    /// Creates the log of a partition that is tiered up to `start.next_offset`. Fails like
    /// [`LogDir::create_log`].
    pub fn create_log_at(
        &self,
        partition: TopicPartition,
        topic_id: TopicId,
        config: LogConfig,
        start: &RemoteStart,
    ) -> Result<Arc<Log>, LogError> {
        self.create_at(partition, topic_id, config, start, true)
    }

    /// Like [`LogDir::create_log_at`], but flushes nothing. The caller must flush the file system,
    /// and must keep brokers from using the directory until then.
    pub fn create_unflushed_log_at(
        &self,
        partition: TopicPartition,
        topic_id: TopicId,
        config: LogConfig,
        start: &RemoteStart,
    ) -> Result<Arc<Log>, LogError> {
        self.create_at(partition, topic_id, config, start, false)
    }

    fn create_at(
        &self,
        partition: TopicPartition,
        topic_id: TopicId,
        config: LogConfig,
        start: &RemoteStart,
        must_flush: bool,
    ) -> Result<Arc<Log>, LogError> {
        self.shared.check_running()?;
        self.shared.write_stale_checkpoints()?;
        let folder: Arc<Path> = self.path().join(partition.to_string()).into();
        let mut logs = self.shared.logs.write();
        let is_there = folder.try_exists();
        if is_there.map_err(|e| LogError::io("stat", folder.to_path_buf(), e))? {
            return Err(LogError::AlreadyExists(partition));
        }
        let draft = self.path().join(marked_name(&partition, "delete"));
        let made = match must_flush {
            true => make_folder(&draft, &folder, topic_id, start),
            false => write_folder(&folder, topic_id, start, false),
        };
        let loaded = made.and_then(|()| {
            loader::load(LoadRequest {
                partition: partition.clone(),
                topic_id,
                folder: Arc::clone(&folder),
                config,
                is_clean: true,
                power_was_lost: false,
                may_truncate: true,
                is_strict: false,
                stop_summary: &StopSummary::default(),
                resume_point: None,
                recovery_point: start.next_offset,
                is_recovery_point_known: true,
                log_start: Some(start.log_start_offset),
                high_watermark: Some(start.next_offset),
                cleaned_to: None,
                recovered: &AtomicUsize::new(0),
            })
        });
        let parts = loaded.inspect_err(|_| {
            // Remove the leftovers, or a retry would mistake them for a log. This loses no data,
            // because the bucket has all of it.
            let _ = sys::remove_dir_all(&draft);
            let _ = sys::remove_dir_all(&folder);
        })?;
        let log = Log::assemble(parts, &self.shared);
        if !must_flush {
            log.writer().mark_listed(); // no broker recovers this directory before the caller has closed it
        }
        logs.insert(partition, log.clone());
        self.shared.note_change();
        Ok(log)
    }
}

/// Builds and flushes the directory at `draft`, then renames it to `folder`.
fn make_folder(
    draft: &Path,
    folder: &Path,
    topic_id: TopicId,
    start: &RemoteStart,
) -> Result<(), LogError> {
    write_folder(draft, topic_id, start, true)?;
    sys::sync_folder(draft)?;
    sys::rename(draft, folder).map_err(|e| LogError::io("rename", draft, e))?;
    sys::sync_parent(folder)
}

fn write_folder(
    folder: &Path,
    topic_id: TopicId,
    start: &RemoteStart,
    must_flush: bool,
) -> Result<(), LogError> {
    sys::create_dir(folder).map_err(|e| LogError::io("create", folder, e))?;
    partition_metadata::write(folder, topic_id)?;
    if must_flush {
        sys::sync_path(&folder.join(partition_metadata::FILE_NAME))?;
    }
    let put = |path: std::path::PathBuf, bytes: &[u8]| {
        let write = |file| {
            sys::write_all_at(&file, bytes, 0)?;
            if must_flush {
                sys::sync_data(&file)
            } else {
                Ok(())
            }
        };
        let written = sys::create(&path).and_then(write);
        written.map_err(|e| LogError::io("write", path, e))
    };
    put(
        folder.join("leader-epoch-checkpoint"),
        start.leader_epochs.encode().as_bytes(),
    )?;
    if !start.producer_snapshot.is_empty() {
        let name = format!("{:020}.snapshot", start.next_offset);
        put(folder.join(name), &start.producer_snapshot)?;
    }
    put(SegmentFile::Log.path(folder, start.next_offset), &[])
}

#[cfg(test)]
mod tests {
    use strandline_types::{BrokerId, TopicName};

    use super::*;
    use crate::log_dir::LogDirOptions;
    use crate::tail::TailBudget;

    #[test]
    fn restored_log_starts_at_the_tiered_end_and_survives_a_restart() {
        let folder = tempfile::tempdir().unwrap();
        let open = || {
            let options = LogDirOptions::new("c", BrokerId(1), TailBudget::new(1 << 20));
            LogDir::open(folder.path(), options).unwrap()
        };
        let partition = TopicPartition::new(TopicName::new("t").unwrap(), 3);
        let config = LogConfig {
            remote: true,
            ..LogConfig::default()
        };
        let id = TopicId::random();
        let start = RemoteStart {
            next_offset: 1000,
            log_start_offset: 40,
            leader_epochs: LeaderEpochs::decode("0\n2\n0 0\n3 500\n").unwrap(),
            producer_snapshot: Bytes::new(),
        };
        let check = |log: &Log| {
            let offsets = log.offsets();
            assert_eq!((offsets.log_start, offsets.local_log_start), (40, 1000));
            assert_eq!((offsets.high_watermark, offsets.log_end), (1000, 1000));
            assert_eq!(log.epochs().epoch_for_offset(600), Some(3));
            assert_eq!(log.epochs().end_offset_for(0).end_offset, 500);
        };
        let dir = open();
        // A temporary directory left by a crash is not mistaken for a log.
        let draft = folder.path().join(marked_name(&partition, "delete"));
        write_folder(&draft, id, &start, true).unwrap();
        check(
            &dir.create_log_at(partition, id, config.clone(), &start)
                .unwrap(),
        );
        let drafts = || std::fs::read_dir(folder.path()).unwrap().count();
        let before = drafts();
        let again = dir.create_log_at(
            TopicPartition::new(TopicName::new("t").unwrap(), 3),
            id,
            config.clone(),
            &start,
        );
        assert!(matches!(again, Err(LogError::AlreadyExists(_))));
        assert_eq!(drafts(), before);
        dir.close().unwrap();
        drop(dir);
        let loaded = open().load_logs(&|_, _| Some(config.clone())).unwrap();
        check(&loaded.logs[0]);
    }
}
