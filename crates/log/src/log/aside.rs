//! Saves records in a stray directory before a follower removes them. Rules: H-5.
//!
//! **Crash safety**: the directory is built under a name that startup removes, and renamed once it
//! is flushed. The caller changes the log only after that.

use std::fs;
use std::path::{Path, PathBuf};

use strandline_types::Offset;

use super::Log;
use super::lifecycle::marked_name;
use crate::error::LogError;
use crate::segment::SegmentFile;
use crate::{partition_metadata, sys};

impl Log {
    /// Saves the segments with records from `from` on, and returns their new directory. The log stays
    /// as it is. The caller must not append, and may then truncate the log at `truncated_at`. Blocks.
    pub fn copy_aside(&self, from: Offset, truncated_at: Offset) -> Result<PathBuf, LogError> {
        let _no_retention = self.retention_lock.lock();
        self.flush_appended()?;
        let _folder = self.use_folder()?;
        let segments: Vec<_> = {
            let state = self.state.lock();
            let ends = state.segments.with_ends(self.log_end_offset());
            let wanted = ends.filter(|(_, end)| *end > from);
            wanted.map(|(it, end)| it.base_offset..end).collect()
        };
        let marked = |mark| self.dir().path.join(marked_name(&self.partition, mark));
        let draft = marked("delete");
        let target = marked("stray");
        let saved = (|| {
            sys::create_dir(&draft).map_err(|e| LogError::io("create", &*draft, e))?;
            partition_metadata::write(&draft, self.topic_id)?;
            sys::sync_path(&draft.join(partition_metadata::FILE_NAME))?;
            for (at, offsets) in segments.iter().enumerate() {
                // A link needs no space, but would share later changes of the file.
                let may_change = at + 1 == segments.len()
                    || (offsets.start..=offsets.end).contains(&truncated_at);
                let path = |folder| SegmentFile::Log.path(folder, offsets.start);
                save(&path(&self.folder()), &path(&draft), may_change)?;
            }
            sys::sync_folder(&draft)?;
            sys::rename(&draft, &target).map_err(|e| LogError::io("rename", &*draft, e))?;
            sys::sync_parent(&target)
        })();
        if saved.is_err() {
            // If this fails, the next startup removes the directory.
            let _ = sys::remove_dir_all(&draft);
        }
        saved.map(|()| target)
    }
}

fn save(from: &Path, to: &Path, must_copy: bool) -> Result<(), LogError> {
    if must_copy || fs::hard_link(from, to).is_err() {
        fs::copy(from, to).map_err(|e| LogError::io("copy", from, e))?;
    }
    sys::sync_path(to)
}
