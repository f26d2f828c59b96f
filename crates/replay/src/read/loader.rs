//! Builds the views of one partition, and reads only what the previous view lacked.
//!
//! **Retries**: the outlines of a failed attempt are kept for the next one.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_cut::{ChainRange, CutLog, Piece};
use strandline_log::LeaderEpochs;
use strandline_tiering::{
    Leadership, ManifestView, RemotePartition, RemotePartitionId, RemoteTier,
};
use strandline_types::{Offset, ProducerId};

use crate::error::ReadError;
use crate::read::extent::{Extent, needs_chain};
use crate::read::outline::Outline;
use crate::read::pieces::{Key, Pieces, key};
use crate::read::tail::Tail;
use crate::read::view::View;
use crate::source::snapshot::SavedPartition;

const PARALLEL_PIECES: usize = 16;

#[derive(Debug)]
pub(super) struct Loader {
    id: RemotePartitionId,
    tier: RemoteTier,
    pieces: Arc<Pieces>,
    chain: Option<Arc<RemotePartition>>,
    outlines: HashMap<Key, Outline>,
}

impl Loader {
    pub(super) fn new(id: RemotePartitionId, tier: RemoteTier, pieces: Arc<Pieces>) -> Self {
        Self {
            id,
            tier,
            pieces,
            chain: None,
            outlines: HashMap::new(),
        }
    }

    /// Without `must_refresh`, the known manifest is used if the pieces continue it.
    pub(super) async fn load(
        &mut self,
        saved: SavedPartition<'_>,
        must_refresh: bool,
    ) -> Result<View, ReadError> {
        self.open_chain(saved.log, must_refresh).await?;
        let manifest = self.chain.as_ref().map(|chain| chain.view());
        if manifest
            .as_ref()
            .is_some_and(|manifest| manifest.manifest().deleted)
        {
            return Err(ReadError::Deleted);
        }
        let extent = extent(saved.log, manifest.as_ref());
        let open = self.open_transactions(extent.tail_start).await?;
        self.read_outlines(&extent.pieces).await?;
        let outlines = extent
            .pieces
            .iter()
            .filter_map(|piece| self.outlines.get(&key(piece)));
        let tail = Tail::new(extent.tail_start, &open, outlines);
        let tiered = manifest.iter().flat_map(ManifestView::leader_epochs);
        let mut epochs: Vec<_> = tiered
            .filter(|start| start.start_offset < extent.tail_start)
            .map(|start| (start.epoch, start.start_offset))
            .collect();
        let last_tiered = epochs.last().map(|start| start.0);
        epochs.extend(
            tail.epochs
                .iter()
                .filter(|start| Some(start.0) > last_tiered),
        );
        Ok(View {
            source_end: saved.log.end_offset.max(extent.end_offset),
            extent,
            tail,
            chain: self.chain.clone(),
            pieces: Arc::clone(&self.pieces),
            epochs: LeaderEpochs::new(epochs),
            leader_epoch: saved.leader_epoch,
            hidden_end: saved.hidden_end,
            manifest: manifest.map_or(0, |manifest| manifest.manifest().number),
        })
    }

    async fn open_chain(&mut self, log: &CutLog, must_refresh: bool) -> Result<(), ReadError> {
        match &self.chain {
            _ if !needs_chain(log) => self.chain = None,
            Some(chain) => {
                let known = extent(log, Some(&chain.view()));
                if must_refresh || known.has_hole || known.tail_start < log.tiered_end {
                    chain.chain().refresh().await?;
                }
            }
            // Without a leadership, the chain rejects all writes.
            None => {
                self.chain = Some(
                    self.tier
                        .open_partition(self.id.clone(), Leadership::default())
                        .await?,
                )
            }
        }
        Ok(())
    }

    /// A transaction can have its records in the chain, and its marker in a piece.
    async fn open_transactions(
        &self,
        offset: Offset,
    ) -> Result<Vec<(ProducerId, Offset)>, ReadError> {
        let Some(chain) = &self.chain else {
            return Ok(Vec::new());
        };
        Ok(chain.producers().open_transactions_at(offset).await?)
    }

    async fn read_outlines(&mut self, wanted: &[Piece]) -> Result<(), ReadError> {
        let keys: HashSet<_> = wanted.iter().map(key).collect();
        self.outlines.retain(|key, _| keys.contains(key));
        let mut new = wanted.to_vec();
        let pieces = &self.pieces;
        new.retain(|piece| !self.outlines.contains_key(&key(piece)));
        let reads = stream::iter(new).map(|piece| async move {
            pieces
                .outline(&piece)
                .await
                .map(|outline| (key(&piece), outline))
        });
        let mut reads = reads.buffer_unordered(PARALLEL_PIECES);
        while let Some((key, outline)) = reads.try_next().await? {
            self.outlines.insert(key, outline);
        }
        Ok(())
    }
}

fn extent(log: &CutLog, manifest: Option<&ManifestView>) -> Extent {
    Extent::of(
        log,
        manifest
            .map(|manifest| ChainRange::of(manifest, log))
            .unwrap_or_default(),
    )
}
