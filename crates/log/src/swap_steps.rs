//! The renames that swap a cleaned segment for its source segments (L-25, L-45).

use std::path::{Path, PathBuf};

use strandline_types::Offset;

use crate::error::LogError;
use crate::segment::SegmentFile;
use crate::sys;

pub(crate) const CLEANED: &str = ".cleaned";

pub(crate) const SWAP: &str = ".swap";

pub(crate) const DELETED: &str = ".deleted";

/// The files of a cleaned segment. The log file is last, because renaming it completes the swap.
pub(crate) const CLEANED_KINDS: [SegmentFile; 4] = [
    SegmentFile::OffsetIndex,
    SegmentFile::TimeIndex,
    SegmentFile::TransactionIndex,
    SegmentFile::Log,
];

/// One step of a swap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum SwapStep {
    Rename {
        from: PathBuf,
        to: PathBuf,
        /// The file must exist. Optional files may be absent or already renamed.
        is_needed: bool,
    },
    /// Makes all earlier renames durable.
    SyncFolder,
    /// Makes the new segment visible to readers. The swap can only be cancelled before this step.
    Publish,
}

/// Returns the steps that replace all `old` segments with the cleaned segment at `old[0]`.
///
/// After a crash, startup undoes the swap if a `.cleaned` file remains (L-25). If only `.swap`
/// files remain, it removes the replaced segments and completes the renames.
///
/// The renames happen in stages, and a power loss may keep only some renames of a stage. Each stage
/// is therefore flushed before the next starts. Startup then finds either all old segments or the
/// complete new one.
pub(crate) fn swap_steps(folder: &Path, old: &[Offset]) -> Vec<SwapStep> {
    let Some(base) = old.first().copied() else {
        return Vec::new();
    };
    let rename = |kind: SegmentFile, base, from: &str, to: &str| {
        let path = |mark| kind.path_with_suffix(folder, base, mark);
        SwapStep::Rename {
            from: path(from),
            to: path(to),
            is_needed: to != DELETED && kind != SegmentFile::TransactionIndex,
        }
    };
    let mut steps = Vec::new();
    steps.extend(CLEANED_KINDS.map(|kind| rename(kind, base, CLEANED, SWAP)));
    steps.extend([SwapStep::SyncFolder, SwapStep::Publish]);
    for replaced in old.iter().copied() {
        // The producer snapshot at `base` is still valid.
        let kinds = SegmentFile::ALL.into_iter();
        let gone = kinds.filter(|k| *k != SegmentFile::ProducerSnapshot || replaced != base);
        steps.extend(gone.map(|kind| rename(kind, replaced, "", DELETED)));
    }
    steps.push(SwapStep::SyncFolder);
    steps.extend(CLEANED_KINDS.map(|kind| rename(kind, base, SWAP, "")));
    steps.push(SwapStep::SyncFolder);
    steps
}

/// Renames a file. Returns false if it is optional and missing.
pub(crate) fn rename_file(from: &Path, to: &Path, is_needed: bool) -> Result<bool, LogError> {
    match sys::rename(from, to) {
        Ok(()) => Ok(true),
        Err(e) if e.kind() == std::io::ErrorKind::NotFound && !is_needed => Ok(false),
        Err(e) => Err(LogError::io("rename", from, e)),
    }
}
