//! The `resume-points` file, which has the resume points of all logs of a directory.
//!
//! **Crash safety**: entries are appended, and count once the header covers them. The file is never
//! flushed, because it is void after a power loss. If a write fails, the file is removed.
//!
//! **Consistency**: a release without this file leaves it in place while it changes the logs. But every
//! release removes `segments-at-stop` before it loads a log. So the points count only beside an empty
//! `segments-at-stop`, which is written after them.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{Buf, BufMut, Bytes};
use strandline_types::{TopicName, TopicPartition};

use crate::error::LogError;
use crate::resume::point::{Position, ResumePoint};
use crate::stop_summary::StopSummary;
use crate::{last_run, sys};

pub(crate) const FILE_NAME: &str = "resume-points";
const MAGIC: &[u8; 8] = b"SLRESU01";
const HEADER_BYTES: usize = 20;
/// The file is rewritten when it has this many bytes more than twice its newest entries.
const SLACK_BYTES: usize = 256 << 10;

/// The points that the last run has left.
#[derive(Debug, Default)]
pub(crate) struct StoredPoints(HashMap<TopicPartition, Bytes>);

impl StoredPoints {
    /// Returns `None` unless the file is intact, and the last run wrote it in this directory and boot.
    pub(crate) fn read(dir: &Path) -> Option<Self> {
        let bytes = sys::read_if_exists(&dir.join(FILE_NAME)).ok()??;
        let points = Self::decode(bytes.into(), &last_run::fingerprint(dir)?)?;
        StopSummary::is_stored_empty(dir).then_some(points)
    }

    pub(crate) fn get(&self, partition: &TopicPartition) -> Option<ResumePoint> {
        ResumePoint::decode(self.0.get(partition)?)
    }

    fn decode(file: Bytes, fingerprint: &str) -> Option<Self> {
        let mut rest = file.strip_prefix(MAGIC)?;
        let crc = rest.try_get_u32().ok()?;
        let length = usize::try_from(rest.try_get_u64().ok()?).ok()?;
        let mut body = rest.get(..length)?;
        if crc32c::crc32c(body) != crc || take_text(&mut body)? != fingerprint {
            return None;
        }
        let mut points = HashMap::new();
        while !body.is_empty() {
            let topic = TopicName::new(take_text(&mut body)?).ok()?;
            let partition = TopicPartition::new(topic, body.try_get_i32().ok()?);
            let size = body.try_get_u32().ok()? as usize;
            match body.split_off(..size)? {
                [] => points.remove(&partition),
                point => points.insert(partition, file.slice_ref(point)),
            };
        }
        Some(Self(points))
    }
}

/// Encoded points that one write adds to the file.
#[derive(Debug, Default)]
pub(crate) struct NewPoints {
    entries: Vec<u8>,
    listed: HashMap<TopicPartition, Saved>,
}

impl NewPoints {
    pub(crate) fn add(&mut self, partition: &TopicPartition, point: &ResumePoint) {
        let mut encoded = Vec::new();
        point.put(&mut encoded);
        let before = self.entries.len();
        put_entry(&mut self.entries, partition, &encoded);
        let saved = Saved {
            position: point.position(),
            entry_bytes: self.entries.len() - before,
        };
        self.listed.insert(partition.clone(), saved);
    }
}

/// A log's newest entry.
#[derive(Debug, Clone, Copy)]
struct Saved {
    position: Position,
    entry_bytes: usize,
}

/// The file as this run has written it. All methods that change it block on the disk.
#[derive(Debug)]
pub(crate) struct ResumeFile {
    dir: Arc<Path>,
    /// `None` until this run has replaced the file.
    open: Option<OpenFile>,
    saved: HashMap<TopicPartition, Saved>,
    /// The size of the entries in `saved`.
    live_bytes: usize,
}

impl ResumeFile {
    pub(crate) fn new(dir: Arc<Path>) -> Self {
        Self {
            dir,
            open: None,
            saved: HashMap::new(),
            live_bytes: 0,
        }
    }

    pub(crate) fn position_of(&self, partition: &TopicPartition) -> Option<Position> {
        self.saved.get(partition).map(|saved| saved.position)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.saved.is_empty()
    }

    /// Adds points. The first call replaces those of the last run. After an error, call [`ResumeFile::remove`].
    pub(crate) fn save(&mut self, new: NewPoints) -> Result<(), LogError> {
        if new.listed.is_empty() {
            return Ok(());
        }
        for (partition, saved) in &new.listed {
            let old = self.saved.insert(partition.clone(), *saved);
            self.live_bytes += saved.entry_bytes;
            self.live_bytes -= old.map_or(0, |old| old.entry_bytes);
        }
        let path = self.path();
        let max_bytes = 2 * self.live_bytes + SLACK_BYTES;
        match &mut self.open {
            Some(open) if open.body_bytes + new.entries.len() <= max_bytes => open
                .append(&new.entries)
                .map_err(|e| LogError::io("write", path, e)),
            _ => self.rewrite(&new),
        }
    }

    /// Voids a log's point. Call this before its written batches change, or leave the directory.
    pub(crate) fn forget(&mut self, partition: &TopicPartition) -> Result<(), LogError> {
        let Some(saved) = self.saved.remove(partition) else {
            return Ok(());
        };
        self.live_bytes -= saved.entry_bytes;
        let mut entry = Vec::new();
        put_entry(&mut entry, partition, &[]);
        match self.open.as_mut().map(|open| open.append(&entry)) {
            Some(Ok(())) => Ok(()),
            _ => self.remove(),
        }
    }

    /// Voids all points.
    pub(crate) fn remove(&mut self) -> Result<(), LogError> {
        // After a failure, `saved` must still list each log that may have a point.
        self.open = None;
        revoke(&self.dir)?;
        self.saved = HashMap::new();
        self.live_bytes = 0;
        Ok(())
    }

    fn path(&self) -> PathBuf {
        self.dir.join(FILE_NAME)
    }

    /// Replaces the file with one that has only the newest entries.
    fn rewrite(&mut self, new: &NewPoints) -> Result<(), LogError> {
        let path = self.path();
        let fingerprint = last_run::fingerprint(&self.dir)
            .ok_or_else(|| LogError::corrupt(&path, "the directory has no identity"))?;
        let mut content = vec![0; HEADER_BYTES];
        put_text(&mut content, &fingerprint);
        let is_first = self.open.take().is_none();
        if !is_first {
            let old = sys::read_if_exists(&path)?.unwrap_or_default();
            let old = StoredPoints::decode(old.into(), &fingerprint)
                .ok_or_else(|| LogError::corrupt(&path, "another program has changed it"))?;
            for (partition, point) in &old.0 {
                if !new.listed.contains_key(partition) {
                    put_entry(&mut content, partition, point);
                }
            }
        }
        content.put_slice(&new.entries);
        let (head, body) = content.split_at_mut(HEADER_BYTES);
        let crc = crc32c::crc32c(body);
        let body_bytes = body.len();
        head.copy_from_slice(&header(crc, body_bytes));
        sys::replace_file(&path, &content, false)?;
        if is_first && !StopSummary::is_stored_empty(&self.dir) {
            StopSummary::default().write(&self.dir)?;
        }
        self.open = Some(OpenFile {
            file: sys::open(&path, false).map_err(|e| LogError::io("open", path, e))?,
            crc,
            body_bytes,
        });
        Ok(())
    }
}

/// Removes the file of a directory, without waiting for a write to it.
pub(crate) fn revoke(dir: &Path) -> Result<(), LogError> {
    sys::remove_if_exists(&dir.join(FILE_NAME))
}

#[derive(Debug)]
struct OpenFile {
    file: File,
    crc: u32,
    body_bytes: usize,
}

impl OpenFile {
    fn append(&mut self, entries: &[u8]) -> io::Result<()> {
        sys::write_all_at(&self.file, entries, (HEADER_BYTES + self.body_bytes) as u64)?;
        self.crc = crc32c::crc32c_append(self.crc, entries);
        self.body_bytes += entries.len();
        sys::write_all_at(&self.file, &header(self.crc, self.body_bytes), 0)
    }
}

fn header(crc: u32, body_bytes: usize) -> Vec<u8> {
    let mut out = MAGIC.to_vec();
    out.put_u32(crc);
    out.put_u64(body_bytes as u64);
    out
}

fn put_entry(out: &mut Vec<u8>, partition: &TopicPartition, point: &[u8]) {
    put_text(out, partition.topic.as_str());
    out.put_i32(partition.partition);
    out.put_u32(point.len() as u32);
    out.put_slice(point);
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    out.put_u16(text.len() as u16);
    out.put_slice(text.as_bytes());
}

fn take_text<'b>(bytes: &mut &'b [u8]) -> Option<&'b str> {
    let length = usize::from(bytes.try_get_u16().ok()?);
    std::str::from_utf8(bytes.split_off(..length)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAMPLE: &[u8] = include_bytes!("../../tests/samples/resume-points-1");
    const FINGERPRINT: &str = "12 1700000000.000000005\nboot\n";

    fn decode(bytes: &[u8]) -> Option<StoredPoints> {
        StoredPoints::decode(Bytes::copy_from_slice(bytes), FINGERPRINT)
    }

    /// The sample has two points of `a-0`, and a voided one of `b-1`.
    #[test]
    fn the_sample_of_version_1_is_read() {
        let points = decode(SAMPLE).unwrap();
        let partition = TopicPartition::new(TopicName::new("a").unwrap(), 0);
        assert_eq!(points.0.keys().collect::<Vec<_>>(), [&partition]);
        let mut point = points.get(&partition).unwrap();
        let mut encoded = Vec::new();
        point.put(&mut encoded);
        assert_eq!(encoded, points.0[&partition]);
        let position = Position {
            base: 100,
            size: 9000,
        };
        assert_eq!(point.position(), position);
        assert_eq!((point.end, point.high_watermark), (150, 140));
        assert_eq!(point.last_epoch, Some(3));
        assert_eq!(point.sealed[0].size, 20_000);
        assert_eq!(point.segment.offset_index.len(), 2);
        assert_eq!(point.segment.time_index.last().unwrap().timestamp, 5000);
        let producer = point.producers.entries()[&7];
        assert_eq!(producer.last_sequence(), 9);
        assert_eq!(producer.current_txn_first_offset, 145);
        assert_eq!(point.producers.last_stable_offset(140), 130);
    }

    #[test]
    fn any_damage_voids_the_whole_file() {
        for at in 0..SAMPLE.len() {
            let mut damaged = SAMPLE.to_vec();
            damaged[at] ^= 1;
            assert!(decode(&damaged).is_none(), "byte {at}");
            assert!(decode(&SAMPLE[..at]).is_none(), "{at} bytes");
        }
        assert!(StoredPoints::decode(SAMPLE.into(), "another boot").is_none());
    }

    #[test]
    fn an_interrupted_append_is_ignored() {
        assert_eq!(decode(&[SAMPLE, b"\0\x01a"].concat()).unwrap().0.len(), 1);
    }
}
