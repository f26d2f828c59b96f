//! Temporary files without a name. Their space returns when they are dropped, or after a crash.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use strandline_env::random_uuid;

pub(super) fn create(dir: &Path) -> io::Result<File> {
    let path = dir.join(format!(".compaction-{}", random_uuid()));
    let file = File::create_new(&path)?;
    fs::remove_file(path)?;
    Ok(file)
}
