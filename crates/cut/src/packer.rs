//! Packs the batches of many partitions into few objects.
//!
//! **Cancellation**: uploads in progress finish in the background. The sweep deletes their objects.

use std::collections::VecDeque;
use std::ops::Range;

use bytes::Bytes;
use strandline_env::{Background, Task, random};
use strandline_types::Offset;

use crate::cut::{ObjectId, Piece, StoredObject};
use crate::error::CutError;
use crate::store::CutStore;

/// An object is uploaded once it has this size.
pub(crate) const OBJECT_BYTES: u64 = 16 << 20;
const MAX_PARALLEL_UPLOADS: u64 = 8;
/// An object with more parts than this is joined, if their mean size is below [`TINY_PART_BYTES`].
const MAX_TINY_PARTS: usize = 64;
const TINY_PART_BYTES: u64 = 16 << 10;

/// Writes the new objects of one cut.
#[derive(Debug)]
pub struct Packer {
    cut_store: CutStore,
    background: Background,
    open: ObjectId,
    parts: Vec<Bytes>,
    bytes: u64,
    added_bytes: u64,
    uploads: VecDeque<Task<Result<StoredObject, CutError>>>,
    written: Vec<StoredObject>,
}

impl Packer {
    /// Creates a packer for the cut with this number. The uploads run on `background`.
    pub fn new(cut_store: &CutStore, cut: u64, background: &Background) -> Self {
        let random = random();
        Self {
            cut_store: cut_store.clone(),
            background: background.clone(),
            open: ObjectId { cut, random },
            parts: Vec::new(),
            bytes: 0,
            added_bytes: 0,
            uploads: VecDeque::new(),
            written: Vec::new(),
        }
    }

    /// Adds whole batches. The piece is valid only if [`Packer::finish`] succeeds. After an error,
    /// discard the packer.
    pub async fn add(&mut self, batches: Bytes, offsets: Range<Offset>) -> Result<Piece, CutError> {
        let piece = Piece {
            object: self.open,
            position: self.bytes,
            bytes: batches.len() as u64,
            base_offset: offsets.start,
            next_offset: offsets.end,
        };
        self.bytes += piece.bytes;
        self.added_bytes += piece.bytes;
        self.parts.push(batches);
        if self.bytes >= OBJECT_BYTES {
            self.seal().await?;
        }
        Ok(piece)
    }

    /// Returns the size of the batches that were added since the last call.
    pub fn take_added_bytes(&mut self) -> u64 {
        std::mem::take(&mut self.added_bytes)
    }

    /// Lets the next piece begin a new object.
    pub async fn seal(&mut self) -> Result<(), CutError> {
        if !self.parts.is_empty() {
            self.upload();
        }
        // Joining an object's parts doubles its memory for a moment.
        let parallel =
            (self.cut_store.memory_bytes / OBJECT_BYTES / 2).clamp(1, MAX_PARALLEL_UPLOADS);
        self.wait(parallel as usize - 1).await
    }

    /// Waits for all uploads, and returns their objects.
    pub async fn finish(mut self) -> Result<Vec<StoredObject>, CutError> {
        self.seal().await?;
        self.wait(0).await?;
        Ok(self.written)
    }

    fn upload(&mut self) {
        let cut_store = self.cut_store.clone();
        let id = self.open;
        let mut parts = std::mem::take(&mut self.parts);
        let is_scattered =
            parts.len() > MAX_TINY_PARTS && self.bytes / (parts.len() as u64) < TINY_PART_BYTES;
        let put = async move {
            // Thousands of tiny parts would cost a system call each.
            if is_scattered {
                parts = vec![parts.concat().into()];
            }
            cut_store.put(id, parts).await
        };
        self.uploads
            .push_back(self.background.spawn("upload records for a cut", put));
        self.open.random = random();
        self.bytes = 0;
    }

    async fn wait(&mut self, remaining: usize) -> Result<(), CutError> {
        while self.uploads.len() > remaining
            && let Some(upload) = self.uploads.pop_front()
        {
            let joined = upload.join().await.and_then(Result::ok);
            self.written.push(joined.ok_or(CutError::Cancelled)??);
        }
        Ok(())
    }
}
