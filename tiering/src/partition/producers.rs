//! Writes and reads the state of a partition's producers. Rules: S-31, T-13 (see the crate's docs).
//!
//! **Crash safety**: a part is written before its segment, and the segment's commit lists it. Until then
//! it is an orphan. **Retries**: an upload that cannot read a listed part writes the state afresh.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use strandline_env::random_uuid;
use strandline_log::OpenTransactions;
use strandline_types::{Offset, ProducerId};

use super::RemotePartition;
use crate::error::TieringError;
use crate::manifest::parts::ProducerPart;
use crate::manifest::{Manifest, ManifestView};
use crate::producers::layer::Layer;
use crate::producers::plan::StoredProducers;
use crate::segment_object::EpochStart;
use crate::upload::source::{SegmentSource, WithProducers};

/// A range that is ready for its upload, and the parts that its commit must list.
pub(super) type Prepared = (Arc<dyn SegmentSource>, Vec<ProducerPart>);

impl RemotePartition {
    /// Returns the producer snapshot and the leader epochs that a new replica needs to start at
    /// `next_offset` (S-31). Returns `None` if no segment object ends at that offset.
    pub async fn state_at(
        &self,
        next_offset: Offset,
    ) -> Result<Option<(Bytes, Vec<EpochStart>)>, TieringError> {
        let view = self.view();
        let epochs = view.leader_epochs().iter().copied();
        let epochs = epochs.filter(|it| it.start_offset < next_offset).collect();
        match self.producers_at(next_offset).await? {
            Some((_, Some(lost))) => Err(lost),
            found => Ok(found.map(|(snapshot, _)| (snapshot, epochs))),
        }
    }

    /// Returns the snapshot of [`RemotePartition::state_at`], or what is left of it beside the error of a
    /// lost part. That still has all open transactions. Only the newest segment keeps its parts.
    pub async fn producers_at(
        &self,
        next_offset: Offset,
    ) -> Result<Option<(Bytes, Option<TieringError>)>, TieringError> {
        let Some((key, top)) = self.top_layer(&self.view(), next_offset).await? else {
            return Ok(None);
        };
        if top.parts.is_empty() {
            return Ok(Some((top.snapshot, None)));
        }
        let reads = top
            .parts
            .iter()
            .map(|it| Layer::read(self.bucket(), &self.keys, *it, next_offset - 1));
        let mut layers = Vec::new();
        let mut lost = None;
        for read in futures::future::join_all(reads).await {
            match read {
                // The layers below would bring back outdated sequences.
                Err(error) if error.damaged_key().is_some() => {
                    (layers, lost) = (Vec::new(), Some(error))
                }
                read => layers.push(read?),
            }
        }
        layers.push(top);
        Ok(Some((
            Layer::flatten(&layers).ok_or_else(|| corrupt(&key))?,
            lost,
        )))
    }

    /// Copies the parts of the segment of `original` that ends before `next_offset`, if they still exist.
    pub(super) async fn copy_producers(
        &self,
        original: &Self,
        next_offset: Offset,
    ) -> Result<Vec<ProducerPart>, TieringError> {
        let top = match original.top_layer(&original.view(), next_offset).await {
            // The start of the copy's log reports that.
            Err(error) if error.damaged_key().is_some() => None,
            top => top?,
        };
        let mut copied = Vec::new();
        for part in top.into_iter().flat_map(|it| it.1.parts) {
            let [from, to] = [original, self].map(|it| it.keys.absolute(&part.relative()));
            match self.bucket().copy_within(&from, &to, part.bytes).await {
                Err(error) if error.is_not_found() => {}
                done => copied.push(done.map(|_| part)?),
            }
        }
        Ok(copied)
    }

    /// Returns the first offset of each transaction that is open after the segment that ends before
    /// `next_offset`, if there is such a segment.
    pub async fn open_transactions_at(
        &self,
        next_offset: Offset,
    ) -> Result<Vec<(ProducerId, Offset)>, TieringError> {
        match self.top_layer(&self.view(), next_offset).await? {
            Some((key, top)) if !top.snapshot.is_empty() => {
                OpenTransactions::in_snapshot(&top.snapshot).ok_or_else(|| corrupt(&key))
            }
            _ => Ok(Vec::new()),
        }
    }

    async fn top_layer(
        &self,
        view: &ManifestView,
        next_offset: Offset,
    ) -> Result<Option<(Arc<str>, Layer)>, TieringError> {
        let entry = view.segment_for_offset(next_offset - 1).await?;
        let Some(entry) = entry.filter(|it| it.next_offset() == next_offset && !it.is_gap()) else {
            return Ok(None);
        };
        let segment = self.shared.fetcher.segment(&self.keys, entry);
        let tail = self.shared.fetcher.tail(&segment).await?;
        let top = Layer::decode(&tail.producer_snapshot).map_err(|_| corrupt(&segment.key))?;
        Ok(Some((segment.key, top)))
    }

    /// Reads the listed parts. If one is damaged, the next upload replaces them all.
    pub async fn check_producers(&self) -> Result<(), TieringError> {
        *self.producers.lock() = StoredProducers::default();
        self.load_producers().await.map(drop)
    }

    async fn load_producers(&self) -> Result<StoredProducers, TieringError> {
        let manifest = self.chain.manifest();
        let mut stored = std::mem::take(&mut *self.producers.lock());
        let listed = manifest.producer_parts();
        let last_offset = manifest.end_offset().unwrap_or(0) - 1;
        if stored.parts() == listed && self.has_parts(&listed).await? {
            return Ok(stored);
        }
        stored = StoredProducers::default();
        for part in listed {
            let read = Layer::read(self.bucket(), &self.keys, part, last_offset).await;
            let key = self.keys.absolute(&part.relative());
            match read.and_then(|it| stored.push(part, &it).ok_or_else(|| corrupt(&key))) {
                Err(error) if error.damaged_key().is_some() || !error.is_retriable() => {
                    tracing::warn!(%error, "a stored state of the producers is unreadable: the next upload replaces it");
                    return Ok(StoredProducers::default());
                }
                pushed => pushed?,
            }
        }
        Ok(stored)
    }

    /// Writes the parts that consecutive ranges need, and adds their keys to `written`.
    pub(super) async fn prepare_producers(
        &self,
        sources: &[Arc<dyn SegmentSource>],
        written: &mut Vec<String>,
    ) -> Result<Vec<Prepared>, TieringError> {
        if !self.shared.has_producer_parts.load(Ordering::Acquire) {
            return Ok(sources
                .iter()
                .map(|it| (Arc::clone(it), Vec::new()))
                .collect());
        }
        let mut stored = self.load_producers().await?;
        let mut prepared = Vec::new();
        for source in sources {
            let of = Arc::clone(source);
            let plan = self.shared.transfers.blocking(move || {
                let range = (of.base_offset(), of.size_in_bytes());
                let planned = of
                    .producer_snapshot()
                    .map(|it| stored.plan(it, range, random_uuid()));
                (planned, stored)
            });
            let planned;
            (planned, stored) = plan.await?;
            let planned = match planned {
                // The error shows again when its range is the first.
                Err(_) if !prepared.is_empty() => break,
                planned => planned?,
            };
            if let Some((part, content)) = planned.new_part {
                let key = self.keys.absolute(&part.relative());
                self.bucket().put(&key, content).await?;
                written.push(key);
            }
            let source: Arc<dyn SegmentSource> =
                Arc::new(WithProducers(Arc::clone(source), planned.section));
            prepared.push((source, stored.parts()));
        }
        *self.producers.lock() = stored;
        Ok(prepared)
    }

    async fn has_parts(&self, parts: &[ProducerPart]) -> Result<bool, TieringError> {
        for part in parts {
            let stamp = self.stamp_of(&self.keys.absolute(&part.relative())).await?;
            if stamp.is_none_or(|it| it.0 != part.bytes) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Checks that the parts exist which the chain does not list yet.
    pub(super) async fn verify_producers(
        &self,
        parts: &[ProducerPart],
    ) -> Result<(), TieringError> {
        let listed = self.chain.manifest().producer_parts();
        for part in parts.iter().filter(|it| !listed.contains(it)) {
            if !self.has_parts(&[*part]).await? {
                return Err(TieringError::Swept(part.relative()));
            }
        }
        Ok(())
    }
}

/// Lists the parts of the newest segment. Fails if one of them is scheduled for deletion (T-6).
pub(super) fn list(
    manifest: &mut Manifest,
    parts: &[ProducerPart],
    due_ms: i64,
) -> Result<(), TieringError> {
    let mut names = parts.iter().map(ProducerPart::relative);
    if let Some(name) = names.find(|name| {
        manifest
            .pending_deletes
            .iter()
            .any(|it| it.relative == *name)
    }) {
        return Err(TieringError::Swept(name));
    }
    manifest.set_producer_parts(parts, due_ms);
    Ok(())
}

fn corrupt(key: &str) -> TieringError {
    TieringError::corrupt(key, "its state of the producers cannot be decoded")
}
