//! `partition.metadata`: the topic id of a partition directory.

use std::fs;
use std::path::Path;

use strandline_types::TopicId;

use crate::error::LogError;
use crate::sys;

pub(crate) const FILE_NAME: &str = "partition.metadata";
const MAX_BYTES: usize = 64;

pub(crate) fn write(folder: &Path, topic_id: TopicId) -> Result<(), LogError> {
    sys::replace_file(&folder.join(FILE_NAME), encode(topic_id).as_bytes(), false)
}

fn encode(topic_id: TopicId) -> String {
    format!("version: 0\ntopic_id: {topic_id}")
}

/// Returns the topic id, or `None` when the file is missing.
pub(crate) fn read(folder: &Path) -> Result<Option<TopicId>, LogError> {
    let path = folder.join(FILE_NAME);
    let text = match fs::read(&path) {
        Ok(text) => text,
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(LogError::io("read", path, e)),
    };
    parse(&text)
        .map_err(|why| LogError::corrupt(path, why))
        .map(Some)
}

fn parse(bytes: &[u8]) -> Result<TopicId, &'static str> {
    let text = String::from_utf8_lossy(bytes);
    let field = |name: &str| {
        text.lines().find_map(|line| {
            let (key, value) = line.split_once(':')?;
            (key.trim() == name).then(|| value.trim())
        })
    };
    if field("version") != Some("0") {
        return Err("the version is not 0");
    }
    let id = field("topic_id").and_then(|id| id.parse().ok());
    id.ok_or("the topic id cannot be read")
}

/// Rewrites the file if it names no known topic, but would with one other bit. Ids are random, so
/// only damage explains that.
pub(crate) fn repair(folder: &Path, is_known: &dyn Fn(TopicId) -> bool) {
    let known = |bytes: &[u8]| parse(bytes).ok().filter(|id| is_known(*id));
    let stored = fs::read(folder.join(FILE_NAME)).ok();
    let Some(bytes) = stored.filter(|bytes| bytes.len() <= MAX_BYTES && known(bytes).is_none())
    else {
        return;
    };
    let with_other = |bit: usize| {
        let mut other = bytes.clone();
        *other.get_mut(bit / 8)? ^= 1 << (bit % 8);
        known(&other)
    };
    // After a failure, the log is set aside as before.
    if let Some(id) = (0..8 * bytes.len()).find_map(with_other)
        && sys::replace_file(&folder.join(FILE_NAME), encode(id).as_bytes(), true).is_ok()
    {
        tracing::warn!(folder = %folder.display(), "repaired a damaged {FILE_NAME}");
    }
}

/// Returns true if a crash interrupted the directory's creation before its first file was complete.
/// Returns false if the directory cannot be listed.
pub(crate) fn is_unfinished(folder: &Path) -> bool {
    let begun = format!("{FILE_NAME}.tmp");
    fs::read_dir(folder).is_ok_and(|mut files| {
        files.all(|file| file.is_ok_and(|file| file.file_name() == begun.as_str()))
    })
}
