//! Cleans up after an interrupted segment deletion or compaction (L-25).
//!
//! **Crash safety**: the next startup repeats any interrupted step. The replaced segments are
//! durably removed before the log file gets its final name, which completes the swap.

use std::path::Path;

use strandline_types::Offset;

use super::listing;
use crate::error::LogError;
use crate::scan::BatchWalk;
use crate::segment::SegmentFile;
use crate::swap_steps::{CLEANED, CLEANED_KINDS, DELETED, SWAP, rename_file};
use crate::sys;

/// Removes `.deleted` and `.cleaned` files. Completes the swap of `.swap` files, or removes them if
/// their cleaning was unfinished.
pub(super) fn finish_swaps(folder: &Path) -> Result<(), LogError> {
    let names = listing::names(folder)?;
    let base_of = |name: &str| {
        name.get(..20)
            .and_then(|digits| digits.parse::<Offset>().ok())
    };
    let unfinished = names
        .iter()
        .filter(|n| n.ends_with(CLEANED))
        .filter_map(|n| base_of(n));
    let first_unfinished = unfinished.min().unwrap_or(Offset::MAX);
    let is_invalid =
        |name: &str| name.ends_with(SWAP) && base_of(name).is_none_or(|b| b >= first_unfinished);
    // Remove invalid `.swap` files before the `.cleaned` files that mark them as invalid.
    let invalid = names.iter().filter(|n| is_invalid(n));
    let others = names
        .iter()
        .filter(|n| n.ends_with(DELETED) || n.ends_with(CLEANED));
    let mut is_changed = false;
    for name in invalid {
        sys::remove_if_exists(&folder.join(name))?;
        is_changed = true;
    }
    if is_changed {
        sys::sync_folder(folder)?;
    }
    for name in others {
        sys::remove_if_exists(&folder.join(name))?;
    }
    let swaps = names.iter().filter(|n| n.ends_with(SWAP) && !is_invalid(n));
    let mut bases: Vec<Offset> = swaps.filter_map(|n| base_of(n)).collect();
    bases.dedup();
    bases.into_iter().try_for_each(|base| finish(folder, base))
}

/// Completes the swap of the segment at `base`.
fn finish(folder: &Path, base: Offset) -> Result<(), LogError> {
    let swapped = |kind: SegmentFile| kind.path_with_suffix(folder, base, SWAP);
    match sys::open(&swapped(SegmentFile::Log), false) {
        Ok(file) => remove_covered(folder, base, &file)?,
        // The log file already has its final name, so the replaced segments are gone.
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => {}
        Err(e) => return Err(LogError::io("open", swapped(SegmentFile::Log), e)),
    }
    for kind in CLEANED_KINDS {
        rename_file(&swapped(kind), &kind.path(folder, base), false)?;
    }
    sys::sync_folder(folder)
}

/// Removes the segments that start inside the `.swap` segment at `base`.
fn remove_covered(folder: &Path, base: Offset, file: &std::fs::File) -> Result<(), LogError> {
    let path = SegmentFile::Log.path_with_suffix(folder, base, SWAP);
    let size = file
        .metadata()
        .map_err(|e| LogError::io("stat", path, e))?
        .len();
    let mut walk = BatchWalk::new(file, 0, size, 64 * 1024);
    let mut end = base.saturating_add(1);
    while let Ok(Some(batch)) = walk.next() {
        end = end.max(batch.header.next_offset());
    }
    for name in listing::names(folder)? {
        if let Some((other, kind)) = SegmentFile::parse(&name)
            && (base..end).contains(&other)
            // The producer snapshot at `base` is still valid.
            && (kind != SegmentFile::ProducerSnapshot || other != base)
        {
            sys::remove_if_exists(&folder.join(name))?;
        }
    }
    sys::sync_folder(folder)
}
