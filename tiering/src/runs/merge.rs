//! Streams the entries of new and stored runs into one object.
//!
//! It holds one request of each stored run, and the parts of the upload that are in flight.
//! **Cancellation**: an object or an unfinished upload can remain, which the sweep removes.

use std::sync::Arc;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use parking_lot::Mutex;
use strandline_bucket::{Bucket, PART_BYTES};
use strandline_env::yield_processor;

use super::builder::SortedRun;
use super::object::RunLayout;
use super::page::Entry;
use super::reader::{EntryReader, StoredRun};
use super::writer::RunWriter;
use crate::error::TieringError;
use crate::manifest::runs::RunShape;

/// The most entries that one step takes from an input.
const STEP_ENTRIES: usize = 4096;

/// Produces the bytes of a run.
#[derive(Debug)]
pub(crate) struct Merge {
    inputs: Vec<Input>,
    writer: RunWriter,
    /// Known once all entries are written.
    shape: Option<RunShape>,
}

#[derive(Debug)]
struct Input {
    source: Source,
    /// The entries from `position` on are not written yet.
    position: usize,
    /// The number of its first slice in the merged run.
    first_slice: u32,
}

#[derive(Debug)]
enum Source {
    New(Arc<SortedRun>),
    /// With the entries of its current page.
    Stored(Box<EntryReader>, Vec<Entry>),
}

impl Merge {
    /// Reads the slices of the `absorbed` runs, which are consecutive together with the `new` one.
    pub(crate) async fn open(
        layout: RunLayout,
        new: Arc<SortedRun>,
        absorbed: Vec<StoredRun>,
    ) -> Result<Self, TieringError> {
        let older = absorbed.partition_point(|stored| stored.run.offsets.start < new.offsets.start);
        let mut sources = Vec::new();
        for stored in absorbed {
            let ends = stored.slice_ends().await?;
            let reader = Box::new(EntryReader::new(stored));
            sources.push((ends, Source::Stored(reader, Vec::new())));
        }
        sources.insert(older, (new.slice_ends.clone(), Source::New(new)));
        let mut slice_ends = Vec::new();
        let mut inputs = Vec::new();
        for (ends, source) in sources {
            inputs.push(Input {
                source,
                position: 0,
                first_slice: slice_ends.len() as u32,
            });
            slice_ends.extend(ends);
        }
        Ok(Self {
            inputs,
            writer: RunWriter::new(layout, &slice_ends),
            shape: None,
        })
    }

    /// Writes the object to `key`.
    pub(crate) async fn upload(
        mut self,
        bucket: &Bucket,
        key: &str,
    ) -> Result<RunShape, TieringError> {
        let first = self.next_part().await?;
        if let Some(shape) = self.shape.filter(|_| self.writer.buffered_bytes() == 0) {
            bucket.put(key, first).await?;
            return Ok(shape);
        }
        let rest = stream::try_unfold(&mut self, |merge| async move {
            let part = merge.next_part().await?;
            Ok((!part.is_empty()).then_some((part, merge)))
        });
        // The bucket turns an error of the parts into its own, so save the original.
        let failure = Mutex::new(None);
        let rest = rest.map_err(|error: TieringError| {
            let text = error.to_string();
            *failure.lock() = Some(error);
            text
        });
        let parts = stream::iter([Ok(first)]).chain(rest);
        let put = bucket.put_parts(key, parts.boxed()).await;
        failure.into_inner().map_or(Ok(()), Err)?;
        put?;
        self.shape.ok_or(TieringError::Cancelled)
    }

    /// Returns a full part, the rest of the object, or nothing at its end.
    async fn next_part(&mut self) -> Result<Bytes, TieringError> {
        while self.shape.is_none() && self.writer.buffered_bytes() < PART_BYTES {
            self.step().await?;
            yield_processor();
            tokio::task::yield_now().await;
        }
        Ok(self.writer.take(PART_BYTES))
    }

    /// Writes the entries that no later entry of any input can precede.
    async fn step(&mut self) -> Result<(), TieringError> {
        for input in &mut self.inputs {
            input.refill().await?;
        }
        self.inputs.retain(|input| !input.window().is_empty());
        let lasts = self.inputs.iter().filter_map(|input| {
            let last = input.window().last()?;
            Some(last.after_slices(input.first_slice))
        });
        let Some(bound) = lasts.min() else {
            self.shape = Some(self.writer.finish());
            return Ok(());
        };
        let mut entries = Vec::new();
        for input in &mut self.inputs {
            let before = entries.len();
            let window = input.window().iter();
            let renumbered = window.map(|entry| entry.after_slices(input.first_slice));
            entries.extend(renumbered.take_while(|entry| *entry <= bound));
            input.position += entries.len() - before;
        }
        // The stable sort merges sorted sequences.
        entries.sort();
        for entry in entries {
            self.writer.push(entry);
        }
        Ok(())
    }
}

impl Input {
    async fn refill(&mut self) -> Result<(), TieringError> {
        if let Source::Stored(reader, entries) = &mut self.source
            && self.position == entries.len()
        {
            *entries = reader.next().await?.unwrap_or_default();
            self.position = 0;
        }
        Ok(())
    }

    /// Returns the next entries that are in memory.
    fn window(&self) -> &[Entry] {
        let rest = match &self.source {
            Source::New(run) => &run.entries[self.position..],
            Source::Stored(_, entries) => &entries[self.position..],
        };
        &rest[..rest.len().min(STEP_ENTRIES)]
    }
}
