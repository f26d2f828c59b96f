//! Reads and writes metadata snapshots, which are checksummed files with the records of an image.
//!
//! A snapshot is written to a `.tmp` file, synced and renamed. The previous snapshot is removed
//! only after the directory is synced. See `docs/formats/metadata-snapshot.md`.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_env::files::{Draft, Readers};
use tokio::sync::Notify;

use crate::codec::{DecodeError, Reader, Writer};
use crate::delta::Delta;
use crate::error::OpenError;
use crate::image::Image;
use crate::raft::encoding::{
    decode_opt_log_id, decode_stored_membership, encode_opt_log_id, encode_stored_membership,
};
use crate::raft::former_credentials::{Erased, FormerCredentials, files_in};
use crate::raft::types::SnapshotMeta;
use crate::raft::wal::{
    FILE_HEADER_LEN, FileHeader, Frame, Parsed, RECORDS, SNAPSHOT_MAGIC, encode_frame, parse_frame,
    sync_dir,
};
use crate::record::{decode_records, encode_record};

/// The kinds of frames besides `RECORDS`.
const META: u8 = 16;
const END: u8 = 18;
/// Records are grouped into frames of about this many bytes.
const FRAME_BYTES: usize = 64 * 1024;

/// An open snapshot file, for local reads or for sending to another node. It stays readable after a
/// newer snapshot replaces it.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotFile {
    file: Arc<File>,
    path: PathBuf,
}

impl SnapshotFile {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        Ok(Self {
            file: Arc::new(File::open(path)?),
            path: path.to_path_buf(),
        })
    }

    /// Reads the whole file. Several threads may do so at once.
    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        let len = usize::try_from(self.file.metadata()?.len()).map_err(io::Error::other)?;
        let mut bytes = vec![0; len];
        self.file.read_exact_at(&mut bytes, 0)?;
        Ok(bytes)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }
}

/// The snapshot directory, which holds at most one current snapshot.
#[derive(Debug)]
pub(crate) struct SnapshotStore {
    dir: PathBuf,
    current: Mutex<Option<(SnapshotMeta, PathBuf)>>,
    written: Notify,
}

impl SnapshotStore {
    /// Opens the directory and reads the newest snapshot, if any.
    pub(crate) fn open(
        dir: &Path,
        cluster_id: &str,
    ) -> Result<(Self, Option<(SnapshotMeta, Image)>), OpenError> {
        let mut paths = Vec::new();
        for entry in fs::read_dir(dir).map_err(OpenError::io("list", dir))? {
            let path = entry.map_err(OpenError::io("list", dir))?.path();
            match path.extension().and_then(|extension| extension.to_str()) {
                Some("snapshot") => paths.push(path),
                Some("tmp") => {
                    fs::remove_file(&path).map_err(OpenError::io("remove", &path))?;
                }
                _ => {}
            }
        }
        // A crash may have left an older snapshot. File names sort by offset, so use the last file.
        paths.sort();
        let found = match paths.last() {
            None => None,
            Some(path) => {
                let bytes = fs::read(path).map_err(OpenError::io("read", path))?;
                let (meta, image) = decode(&bytes, path, cluster_id)?;
                Some((meta, image, path.clone()))
            }
        };
        let current = found
            .as_ref()
            .map(|(meta, _, path)| (meta.clone(), path.clone()));
        let store = Self {
            dir: dir.to_path_buf(),
            current: Mutex::new(current),
            written: Notify::new(),
        };
        Ok((store, found.map(|(meta, image, _)| (meta, image))))
    }

    /// Opens the current snapshot, if any.
    pub(crate) fn current(&self) -> io::Result<Option<(SnapshotMeta, SnapshotFile)>> {
        match &*self.current.lock() {
            None => Ok(None),
            Some((meta, path)) => Ok(Some((meta.clone(), SnapshotFile::open(path)?))),
        }
    }

    /// Waits until a snapshot was written since the last call.
    pub(crate) async fn written(&self) {
        self.written.notified().await;
    }

    /// Erases former credentials from all files. Blocks on disk I/O.
    pub(crate) fn erase(&self, former: &FormerCredentials, erased: &mut Erased) -> io::Result<()> {
        let _writing = self.current.lock();
        for path in files_in(&self.dir)? {
            if path
                .extension()
                .is_some_and(|extension| extension == "snapshot")
            {
                former.erase_file(&path, erased)?;
                continue;
            }
            // This is an unfinished or a received snapshot. A transfer that still needs it starts again.
            let mut found = Erased::default();
            former
                .in_unused_files()
                .erase(&mut fs::read(&path)?, &mut found);
            if found.count > 0 {
                fs::remove_file(&path)?;
            }
        }
        sync_dir(&self.dir)
    }

    /// Stores `bytes` as the current snapshot unless a newer snapshot exists. Blocks on disk I/O.
    pub(crate) fn put(&self, meta: &SnapshotMeta, bytes: &[u8]) -> io::Result<SnapshotFile> {
        let (index, term) = meta
            .last_log_id
            .map_or((0, 0), |id| (id.index, id.leader_id.term));
        let path = self.dir.join(format!("{index:020}-{term:020}.snapshot"));
        let tmp = path.with_extension("tmp");
        let mut current = self.current.lock();
        // An erasure waits for the lock, so it also finds the file of a write that fails.
        self.written.notify_one();
        let draft = Draft::write(tmp, bytes, Readers::All)?.flushed()?;
        let written = |file| SnapshotFile {
            file: Arc::new(file),
            path: path.clone(),
        };
        if current
            .as_ref()
            .is_some_and(|(newer, _)| newer.last_log_id > meta.last_log_id)
        {
            return Ok(written(draft.discard()));
        }
        let written = written(draft.rename_to(&path)?);
        sync_dir(&self.dir)?;
        if let Some((_, old)) = current.replace((meta.clone(), path.clone()))
            && old != path
            && let Err(error) = fs::remove_file(&old)
        {
            // This is harmless, because startup uses the newest snapshot.
            tracing::warn!(path = %old.display(), %error, "cannot remove an old metadata snapshot; it is no longer used and can be deleted");
        }
        Ok(written)
    }
}

/// Encodes `image` as a snapshot.
pub(crate) fn encode(meta: &SnapshotMeta, image: &Image) -> Vec<u8> {
    let number = meta.last_log_id.map_or(0, |id| id.index);
    let mut out = FileHeader {
        magic: SNAPSHOT_MAGIC,
        number,
        first_seq: 1,
    }
    .encode()
    .to_vec();
    let mut seq = 0;
    let mut frame = |kind: u8, body: &[u8]| {
        seq += 1;
        encode_frame(
            Frame {
                seq,
                synced: 0,
                kind,
                body,
            },
            &mut out,
        );
    };
    let mut head = Writer::default();
    head.str(image.cluster_id());
    encode_opt_log_id(meta.last_log_id.as_ref(), &mut head);
    encode_stored_membership(&meta.last_membership, &mut head);
    head.varint(image.offset());
    head.uvarint(image.epoch());
    frame(META, &head.out);
    let mut body = Writer::default();
    let mut count = 0_u64;
    image.for_each_record(|record| {
        encode_record(&record, &mut body);
        count += 1;
        if body.out.len() >= FRAME_BYTES {
            frame(RECORDS, &body.out);
            body.out.clear();
        }
    });
    if !body.out.is_empty() {
        frame(RECORDS, &body.out);
    }
    let mut end = Writer::default();
    end.uvarint(count);
    frame(END, &end.out);
    out
}

/// Decodes a snapshot and rejects it if it belongs to another cluster. `path` is only used in error
/// messages.
pub(crate) fn decode(
    bytes: &[u8],
    path: &Path,
    cluster_id: &str,
) -> Result<(SnapshotMeta, Image), OpenError> {
    FileHeader::decode(bytes, SNAPSHOT_MAGIC, path)?;
    let mut frames = Frames {
        bytes,
        at: FILE_HEADER_LEN,
        seq: 1,
        path,
    };
    let (at, head) = frames.next()?;
    if head.kind != META {
        return Err(OpenError::corrupt(path, at, "the first frame is not META"));
    }
    let head = decode_head(head.body).map_err(corrupt(path, at))?;
    if head.cluster_id != cluster_id {
        return Err(OpenError::WrongCluster {
            path: path.to_path_buf(),
            found: head.cluster_id,
            expected: cluster_id.to_owned(),
        });
    }
    let delta = decode_body(&mut frames, Delta::new(&Image::empty(cluster_id)))?;
    Ok((head.meta, delta.finish(head.offset, head.epoch)))
}

/// Replays the record frames and checks the record count in the final frame.
fn decode_body(frames: &mut Frames<'_>, mut delta: Delta) -> Result<Delta, OpenError> {
    let path = frames.path;
    let mut count = 0_u64;
    loop {
        let (at, frame) = frames.next()?;
        match frame.kind {
            RECORDS => {
                for record in decode_records(frame.body).map_err(corrupt(path, at))? {
                    delta.replay(&record).map_err(corrupt(path, at))?;
                    count += 1;
                }
            }
            END => {
                let mut end = Reader::new(frame.body);
                let expected = end.uvarint().map_err(corrupt(path, at))?;
                end.finish().map_err(corrupt(path, at))?;
                if expected != count || frames.at != frames.bytes.len() {
                    return Err(OpenError::corrupt(path, at, "records are missing"));
                }
                return Ok(delta);
            }
            kind => {
                let reason = format!("frames of kind {kind} are unknown to this version");
                return Err(OpenError::corrupt(path, at, reason));
            }
        }
    }
}

fn corrupt<E: std::fmt::Display>(path: &Path, at: u64) -> impl FnOnce(E) -> OpenError {
    move |error| OpenError::unreadable(path, at, error)
}

struct Head {
    cluster_id: String,
    meta: SnapshotMeta,
    offset: i64,
    epoch: u64,
}

fn decode_head(body: &[u8]) -> Result<Head, DecodeError> {
    let mut from = Reader::new(body);
    let head = Head {
        cluster_id: from.str()?.to_owned(),
        meta: SnapshotMeta {
            last_log_id: decode_opt_log_id(&mut from)?,
            last_membership: decode_stored_membership(&mut from)?,
        },
        offset: from.varint()?,
        epoch: from.uvarint()?,
    };
    from.finish()?;
    Ok(head)
}

struct Frames<'a> {
    bytes: &'a [u8],
    at: usize,
    seq: u64,
    path: &'a Path,
}

impl<'a> Frames<'a> {
    /// Returns the next frame and its position in the file.
    fn next(&mut self) -> Result<(u64, Frame<'a>), OpenError> {
        let place = self.at as u64;
        let reason = match parse_frame(self.bytes.get(self.at..).unwrap_or_default()) {
            Parsed::Frame(frame, len) if frame.seq == self.seq => {
                self.seq += 1;
                self.at += len;
                return Ok((place, frame));
            }
            Parsed::Frame(..) => "a frame is missing before this one",
            Parsed::End => "the file ends before its last frame",
            Parsed::Bad(reason) => reason,
        };
        Err(OpenError::corrupt(self.path, place, reason))
    }
}

#[cfg(test)]
mod tests;
