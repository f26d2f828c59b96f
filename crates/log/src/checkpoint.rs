//! Kafka's checkpoint file format, which stores one offset per partition.

use std::collections::HashMap;
use std::fmt::Write;
use std::fs;
use std::path::Path;

use strandline_types::{Offset, TopicName, TopicPartition};

use crate::error::LogError;

pub(crate) const RECOVERY_POINT: &str = "recovery-point-offset-checkpoint";
pub(crate) const LOG_START: &str = "log-start-offset-checkpoint";
pub(crate) const HIGH_WATERMARK: &str = "replication-offset-checkpoint";
pub(crate) const CLEANED_TO: &str = "cleaner-offset-checkpoint";

pub(crate) type OffsetMap = HashMap<TopicPartition, Offset>;

/// Encodes a checkpoint: version, count, then `topic partition offset` lines.
pub(crate) fn encode(entries: &mut [(TopicPartition, Offset)]) -> String {
    entries.sort_unstable();
    let mut text = String::with_capacity(16 + entries.len() * 32);
    let _ = write!(text, "0\n{}\n", entries.len());
    for (tp, offset) in entries.iter() {
        let _ = writeln!(text, "{} {} {offset}", tp.topic, tp.partition);
    }
    text
}

/// Like [`encode`], with a checksum in an entry of its own. Other programs take that for an unknown partition.
pub(crate) fn encode_checked(entries: &[(TopicPartition, Offset)]) -> String {
    let sum = checksum(entries.iter().map(|(id, offset)| (id, offset)));
    let own = checksum_key().filter(|_| !entries.is_empty());
    encode(&mut [entries, own.map(|key| (key, sum)).as_slice()].concat())
}

fn checksum_key() -> Option<TopicPartition> {
    Some(TopicPartition::new(TopicName::new("__checksum").ok()?, -1))
}

fn checksum<'a>(entries: impl Iterator<Item = (&'a TopicPartition, &'a Offset)>) -> Offset {
    let crcs = entries.map(|(id, offset)| crc32c::crc32c(format!("{id} {offset}").as_bytes()));
    crcs.fold(0, u32::wrapping_add).into()
}

/// Reads a checkpoint. A missing file counts as empty. Fails if the file is unreadable or
/// malformed.
pub(crate) fn read(path: &Path) -> Result<OffsetMap, LogError> {
    match fs::read_to_string(path) {
        Ok(text) => {
            decode(&text).ok_or_else(|| LogError::corrupt(path, "invalid checkpoint format"))
        }
        Err(e) if e.kind() == std::io::ErrorKind::NotFound => Ok(OffsetMap::new()),
        Err(e) if e.kind() == std::io::ErrorKind::InvalidData => {
            Err(LogError::corrupt(path, "invalid UTF-8"))
        }
        Err(e) => Err(LogError::io("read", path, e)),
    }
}

fn decode(text: &str) -> Option<OffsetMap> {
    let mut lines = text.lines();
    if lines.next()?.trim() != "0" {
        return None;
    }
    let count: usize = lines.next()?.trim().parse().ok()?;
    let mut map = OffsetMap::new();
    for line in lines.filter(|line| !line.trim().is_empty()) {
        let mut words = line.split_ascii_whitespace();
        let topic = TopicName::new(words.next()?).ok()?;
        let partition = words.next()?.parse().ok()?;
        let offset = words.next()?.parse().ok().filter(|offset| *offset >= 0)?;
        if words.next().is_some() {
            return None;
        }
        map.insert(TopicPartition::new(topic, partition), offset);
    }
    let is_whole = map.len() == count;
    let stored = map.remove(&checksum_key()?);
    (is_whole && stored.is_none_or(|stored| stored == checksum(map.iter()))).then_some(map)
}

/// The last written content of each checkpoint, by file name.
pub(crate) type LastWritten = HashMap<&'static str, Written>;

/// The offsets last written to a checkpoint. They are compared unsorted, because sorting and
/// formatting thousands of partitions every few seconds would dominate an idle broker's CPU use.
#[derive(PartialEq)]
pub(crate) struct Written {
    pub(crate) of_logs: Vec<(u64, Option<Offset>)>,
    pub(crate) unloaded: Vec<(TopicPartition, Offset)>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkpoint_round_trips_in_kafka_format() {
        let tp = |n: &str, p| TopicPartition::new(TopicName::new(n).unwrap(), p);
        let mut entries = vec![(tp("b", 1), 7), (tp("a", 10), 1 << 40)];
        let text = encode(&mut entries);
        assert_eq!(text, "0\n2\na 10 1099511627776\nb 1 7\n");
        assert_eq!(decode(&text).unwrap(), entries.into_iter().collect());
        for bad in [
            "",
            "1\n0\n",
            "0\n2\na 1 1\n",
            "0\n1\na 1\n",
            "0\n1\na/b 1 1\n",
            "0\n1\na 1 -1\n",
        ] {
            assert!(decode(bad).is_none(), "{bad:?}");
        }
    }
}
