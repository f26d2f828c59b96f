//! A local copy of a small compacted chain, which serves reads without the store. Rules: K-7.
//!
//! Its directory has each object under its UUID, and the file `state` that lists them.
//!
//! **Crash safety**: nothing is flushed. All bytes have checksums, and a damaged copy is made again.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use strandline_env::files::{Draft, Readers};
use strandline_types::Offset;

use crate::error::TieringError;
use crate::manifest::{Manifest, SegmentEntry};
use crate::read::collector::RemoteRead;
use crate::segment_object::splitter::BatchSplitter;
use crate::segment_object::{AbortedTransaction, SegmentTail};
use crate::wire::{DecodeError, Reader, VERSION, append_checksum};

const MAGIC: &[u8; 8] = b"SLCHCOPY";
const STATE: &str = "state";

/// What a replica must know of a chain to choose between it and its own log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ChainFacts {
    /// Changes with the chain's segments and its start.
    pub version: u32,
    /// See [`Manifest::cleaned_end`].
    pub cleaned_end: Offset,
    /// The offset after the last segment, or 0.
    pub end: Offset,
    /// The size of the batches.
    pub bytes: u64,
}

impl ChainFacts {
    /// Describes a manifest.
    pub fn of(manifest: &Manifest) -> Self {
        let cleaned_end = manifest.cleaned_end();
        let end = manifest.end_offset().unwrap_or(0);
        let offsets = [manifest.log_start_offset, cleaned_end, end].map(i64::to_be_bytes);
        let lists = manifest.sealed.iter().map(|list| list.uuid);
        let ids = lists.chain(manifest.inline.iter().map(|entry| entry.uuid));
        let add = |crc, id: uuid::Uuid| crc32c::crc32c_append(crc, id.as_bytes());
        Self {
            version: ids.fold(crc32c::crc32c(offsets.as_flattened()), add),
            cleaned_end,
            end,
            bytes: manifest.log_bytes(),
        }
    }
}

/// One version of a chain. A copy of a large chain has only its facts.
#[derive(Debug)]
pub struct ChainCopy {
    /// Its directory.
    pub folder: PathBuf,
    /// The version.
    pub facts: ChainFacts,
    entries: Vec<SegmentEntry>,
    aborted: Vec<AbortedTransaction>,
}

impl ChainCopy {
    pub(crate) fn new(
        folder: &Path,
        facts: ChainFacts,
        entries: Vec<SegmentEntry>,
        aborted: Vec<AbortedTransaction>,
    ) -> Self {
        let folder = folder.to_owned();
        Self {
            folder,
            facts,
            entries,
            aborted,
        }
    }

    /// Creates a copy without objects.
    pub fn of_facts(folder: &Path, facts: ChainFacts) -> Self {
        Self::new(folder, facts, Vec::new(), Vec::new())
    }

    /// Returns `true` if the copy has the chain's objects.
    pub fn has_objects(&self) -> bool {
        !self.entries.is_empty()
    }

    /// Returns the aborted transactions that overlap `offsets`.
    pub fn aborted(&self, offsets: Range<Offset>) -> impl Iterator<Item = &AbortedTransaction> {
        let all = self.aborted.iter();
        all.filter(move |transaction| {
            transaction.last_offset >= offsets.start && transaction.first_offset < offsets.end
        })
    }

    /// Records that this version was the newest at `confirmed_ms`, and removes the objects of other versions. Blocks.
    pub fn save(&self, confirmed_ms: i64) -> io::Result<()> {
        let mut out = BytesMut::from(&MAGIC[..]);
        [VERSION, VERSION]
            .into_iter()
            .for_each(|version| out.put_u16(version));
        out.put_u32(self.facts.version);
        out.put_u64(self.facts.bytes);
        [self.facts.cleaned_end, self.facts.end, confirmed_ms]
            .into_iter()
            .for_each(|field| out.put_i64(field));
        out.put_u32(self.entries.len() as u32);
        self.entries.iter().for_each(|entry| entry.encode(&mut out));
        out.put_u32(self.aborted.len() as u32);
        for transaction in &self.aborted {
            let fields = [
                transaction.producer_id,
                transaction.first_offset,
                transaction.last_offset,
                transaction.last_stable_offset,
            ];
            fields.into_iter().for_each(|field| out.put_i64(field));
        }
        replace(&self.folder, STATE, &append_checksum(out))?;
        let names = self.entries.iter().map(|entry| entry.uuid.to_string());
        let needed: HashSet<_> = names.chain([STATE.to_owned()]).collect();
        for file in fs::read_dir(&self.folder)? {
            let file = file?;
            if !needed.contains(&*file.file_name().to_string_lossy()) {
                fs::remove_file(file.path())?;
            }
        }
        Ok(())
    }

    /// Returns a saved copy and the time of its confirmation, unless it is unreadable. Blocks.
    pub fn load(folder: &Path) -> Option<(Self, i64)> {
        Self::decode(folder, &fs::read(folder.join(STATE)).ok()?).ok()
    }

    pub(crate) fn decode(folder: &Path, bytes: &[u8]) -> Result<(Self, i64), DecodeError> {
        let what = "the copy of a chain";
        let (mut r, version) = Reader::open(bytes, MAGIC, what)?;
        let facts = ChainFacts {
            version: r.u32(what)?,
            bytes: r.u64(what)?,
            cleaned_end: r.i64(what)?,
            end: r.i64(what)?,
        };
        let confirmed_ms = r.i64(what)?;
        let entries = r.list(SegmentEntry::MIN_BYTES, what, |r| {
            SegmentEntry::decode(r, version)
        })?;
        let aborted = r.list(32, what, |r| {
            Ok(AbortedTransaction {
                producer_id: r.i64(what)?,
                first_offset: r.i64(what)?,
                last_offset: r.i64(what)?,
                last_stable_offset: r.i64(what)?,
            })
        })?;
        Ok((Self::new(folder, facts, entries, aborted), confirmed_ms))
    }

    /// Reads like [`crate::RemoteLogReader::read_range`]. Fails if a file is damaged, or was replaced.
    pub async fn read(
        self: Arc<Self>,
        offsets: Range<Offset>,
        max_bytes: usize,
        min_one: bool,
    ) -> Result<RemoteRead, TieringError> {
        blocking(move || {
            let mut reading = Reading {
                read: RemoteRead {
                    end_offset: offsets.start,
                    ..RemoteRead::default()
                },
                end: offsets.end,
                max_bytes,
                min_one,
            };
            let later = self
                .entries
                .iter()
                .filter(|entry| entry.last_offset >= offsets.start);
            for entry in later.take_while(|entry| entry.base_offset < offsets.end) {
                if !entry.is_gap() && !reading.add(&self.folder, entry)? {
                    break;
                }
                reading.read.end_offset = entry.next_offset();
            }
            Ok(reading.read)
        })
        .await
    }
}

/// A read in progress.
struct Reading {
    read: RemoteRead,
    end: Offset,
    max_bytes: usize,
    min_one: bool,
}

impl Reading {
    /// Returns `false` if the read ends before the segment does.
    fn add(&mut self, folder: &Path, entry: &SegmentEntry) -> io::Result<bool> {
        let file = File::open(folder.join(entry.uuid.to_string()))?;
        let read_at = |bytes: Range<u64>| {
            let mut into = vec![0; (bytes.end - bytes.start) as usize];
            file.read_exact_at(&mut into, bytes.start)
                .map(|()| Bytes::from(into))
        };
        let tail = parse_tail(entry, &read_at(entry.log_bytes..entry.object_bytes)?)
            .map_err(io::Error::other)?;
        let mut at = tail.position_for_offset(self.read.end_offset);
        let block = u64::from(entry.block_bytes);
        let mut splitter = BatchSplitter::default();
        let read = &mut self.read;
        while at < entry.log_bytes {
            let start = at - at % block;
            let end = entry.log_bytes.min(start + block);
            let bytes = read_at(start..end)?;
            tail.verify(start, &bytes).map_err(io::Error::other)?;
            let batches =
                splitter.push(&bytes.slice((at - start) as usize..), entry.log_bytes - end);
            for batch in batches.map_err(io::Error::other)? {
                let header = batch.header();
                let size = read.size_in_bytes + batch.size_in_bytes();
                if header.last_offset() < read.end_offset {
                    continue;
                }
                if header.base_offset >= self.end
                    || size > self.max_bytes && !(self.min_one && read.parts.is_empty())
                {
                    return Ok(false);
                }
                read.parts.push(batch.to_bytes());
                read.size_in_bytes = size;
                read.end_offset = header.next_offset();
            }
            at = end;
        }
        Ok(true)
    }
}

fn parse_tail(entry: &SegmentEntry, bytes: &Bytes) -> Result<SegmentTail, DecodeError> {
    let tail = SegmentTail::parse(bytes)?;
    let is_same = (tail.footer_crc, tail.footer.log_bytes) == (entry.footer_crc, entry.log_bytes);
    is_same
        .then_some(tail)
        .ok_or_else(|| DecodeError::Invalid("its footer does not match the manifest".into()))
}

/// Verifies all bytes of an object.
pub(crate) fn check_object(
    entry: &SegmentEntry,
    bytes: &Bytes,
) -> Result<SegmentTail, DecodeError> {
    let tail = parse_tail(entry, bytes)?;
    let batches = bytes
        .get(..entry.log_bytes as usize)
        .filter(|_| bytes.len() as u64 == entry.object_bytes);
    tail.verify(0, batches.ok_or(DecodeError::Short("the batches"))?)?;
    Ok(tail)
}

pub(crate) fn read_object(folder: &Path, entry: &SegmentEntry) -> io::Result<(Bytes, SegmentTail)> {
    let bytes = Bytes::from(fs::read(folder.join(entry.uuid.to_string()))?);
    let tail = check_object(entry, &bytes).map_err(io::Error::other)?;
    Ok((bytes, tail))
}

pub(crate) fn write_object(folder: &Path, entry: &SegmentEntry, bytes: &[u8]) -> io::Result<()> {
    replace(folder, &entry.uuid.to_string(), bytes)
}

#[expect(
    clippy::disallowed_methods,
    reason = "a copy need not survive a power cut"
)]
fn replace(folder: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    let draft = Draft::write(folder.join("draft"), bytes, Readers::All)?;
    draft.rename_to(&folder.join(name)).map(drop)
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, TieringError> {
    let done = strandline_env::spawn_blocking(work).await;
    Ok(done.map_err(|_| TieringError::Cancelled)??)
}
