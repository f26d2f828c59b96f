//! Handles a log that has failed to load: finds its corrupt ranges, loads it again, or sets it aside. Rules: H-14.

use std::path::PathBuf;
use std::sync::Arc;

use strandline_types::{Offset, TopicId, TopicPartition};

use super::LogDir;
use crate::config::LogConfig;
use crate::corruption::{BatchRange, CorruptRange, Damage};
use crate::error::LogError;
use crate::folder_names::marked_name;
use crate::leader_epochs::LeaderEpochs;
use crate::log_dir::load::Checkpoints;
use crate::segment::SegmentFile;
use crate::{loader, sys};

impl LogDir {
    /// Reads all files of an unloaded log, and returns their corrupt ranges in order. With `is_dense`, offsets
    /// that are missing at the end of a segment are a corrupt range too. Blocks.
    pub fn corruption_of_unloaded(
        &self,
        partition: &TopicPartition,
        is_dense: bool,
    ) -> Result<Vec<CorruptRange>, LogError> {
        let folder = self.path().join(partition.to_string());
        let epochs = LeaderEpochs::read(&folder)?.unwrap_or_default();
        let bases = loader::segment_bases(&folder)?;
        let closed_at = self.shared.unloaded.lock().recovery.get(partition).copied();
        let log_end = closed_at.filter(|_| self.was_clean).unwrap_or(Offset::MAX);
        let mut all = Vec::new();
        for (base, end) in bases.iter().zip(bases.iter().skip(1).chain([&log_end])) {
            let path = SegmentFile::Log.path(&folder, *base);
            let fail = |e| LogError::io("read", &*path, e);
            let file = Arc::new(sys::open(&path, false).map_err(fail)?);
            let size = file.metadata().map_err(fail)?.len();
            let batches = BatchRange {
                file: &file,
                bytes: 0..size,
                offsets: *base..*end,
                epochs: &epochs,
            };
            let mut found = batches.clone().all_damage().map_err(fail)?;
            if found.is_empty() && is_dense && *end < Offset::MAX {
                found.extend(missing_end(&batches));
            }
            all.extend(found.into_iter().map(|damage| CorruptRange {
                may_resize: damage.bytes.end == size,
                damage,
                path: path.clone(),
                file: Arc::clone(&file),
                epochs: epochs.clone(),
                generation: 0,
            }));
        }
        Ok(all)
    }

    /// Loads a log that has failed to load. This time, recovery removes a damaged unflushed batch
    /// and all later ones. Blocks.
    pub fn load_again(
        &self,
        partition: &TopicPartition,
        config_of: &(dyn Fn(&TopicPartition, TopicId) -> Option<LogConfig> + Sync),
    ) -> Result<(), LogError> {
        let checkpoints = Checkpoints::of(&self.shared.unloaded.lock(), partition, false);
        let folder = self.path().join(partition.to_string());
        let log = self.load_one(partition, &folder, &checkpoints, config_of)?;
        if let Some(log) = log {
            self.shared.logs.write().insert(partition.clone(), log);
        }
        self.forget_unloaded(partition)
    }

    /// Turns an unloaded log into a stray, and returns its new path. Blocks.
    pub fn set_unloaded_aside(&self, partition: &TopicPartition) -> Result<PathBuf, LogError> {
        let folder = self.path().join(partition.to_string());
        let target = self.path().join(marked_name(partition, "stray"));
        sys::rename(&folder, &target).map_err(|e| LogError::io("rename", folder, e))?;
        sys::sync_parent(&target)?;
        self.forget_unloaded(partition).map(|()| target)
    }

    fn forget_unloaded(&self, partition: &TopicPartition) -> Result<(), LogError> {
        self.shared.unloaded.lock().forget(partition);
        self.shared.mark_checkpoints_stale();
        self.shared.write_checkpoints()
    }
}

/// Returns the offsets after the last batch of an intact file.
fn missing_end(batches: &BatchRange<'_>) -> Option<Damage> {
    let size = batches.bytes.end;
    let to = batches.offsets.end;
    let mut walk = crate::scan::BatchWalk::new(batches.file, 0, size, 64 << 10);
    let last = std::iter::from_fn(|| walk.next().ok()?).last();
    let from = last.map_or(batches.offsets.start, |batch| batch.header.next_offset());
    (from < to).then(|| Damage {
        from,
        to,
        reason: "the file ends early".to_owned(),
        bytes: size..size,
    })
}
