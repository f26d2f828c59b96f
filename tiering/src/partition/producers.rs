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
    ///
    /// Only the newest segment keeps its parts. The state after an older one may lack idle producers.
    pub async fn state_at(
        &self,
        next_offset: Offset,
    ) -> Result<Option<(Bytes, Vec<EpochStart>)>, TieringError> {
        let view = self.view();
        let Some((key, top)) = self.top_layer(&view, next_offset).await? else {
            return Ok(None);
        };
        let epochs = view.leader_epochs().iter().copied();
        let epochs = epochs.filter(|it| it.start_offset < next_offset).collect();
        if top.parts.is_empty() {
            return Ok(Some((top.snapshot, epochs)));
        }
        let reads = top
            .parts
            .iter()
            .map(|it| Layer::read(self.bucket(), &self.keys, *it, next_offset - 1));
        let (listed, mut layers) = (view.manifest().producer_parts(), Vec::new());
        for (part, read) in top.parts.iter().zip(futures::future::join_all(reads).await) {
            match read {
                // The layers below would bring back outdated sequences.
                Err(error) if error.is_gone() && !listed.contains(part) => layers.clear(),
                read => layers.push(read?),
            }
        }
        layers.push(top);
        let snapshot = Layer::flatten(&layers).ok_or_else(|| corrupt(&key))?;
        Ok(Some((snapshot, epochs)))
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
        let (manifest, mut stored) = (
            self.chain.manifest(),
            std::mem::take(&mut *self.producers.lock()),
        );
        let (listed, last_offset) = (
            manifest.producer_parts(),
            manifest.end_offset().unwrap_or(0) - 1,
        );
        if stored.parts() == listed {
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
        let (mut stored, mut prepared) = (self.load_producers().await?, Vec::new());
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

    /// Checks that the parts exist which the chain does not list yet.
    pub(super) async fn verify_producers(
        &self,
        parts: &[ProducerPart],
    ) -> Result<(), TieringError> {
        let listed = self.chain.manifest().producer_parts();
        for part in parts.iter().filter(|it| !listed.contains(it)) {
            let key = self.keys.absolute(&part.relative());
            if self.bucket().head(&key).await?.size != part.bytes {
                return Err(TieringError::corrupt(&key, "it is not what was uploaded"));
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
