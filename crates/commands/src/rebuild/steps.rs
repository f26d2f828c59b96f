//! The steps of a rebuild that work on all objects or all partitions.

use std::collections::{BTreeSet, HashSet};
use std::path::Path;
use std::sync::Arc;

use futures::{StreamExt, TryStreamExt, stream};
use strandline_config::{BrokerConfig, LiveConfig};
use strandline_cut::{Cut, CutError, CutStore, ObjectId, Piece};
use strandline_env::spawn_blocking;
use strandline_hosting::{log_config, need_of_producers, start_after_chain, topic_config};
use strandline_log::{LeaderEpochs, RemoteStart};
use strandline_tiering::{RemotePartitionId, RemoteTier, TieringError};
use strandline_types::Offset;

use crate::rebuild::error::RebuildError;
use crate::rebuild::logs::{LogWriter, spooled, stage};
use crate::rebuild::plan::{Chain, PARALLEL_PARTITIONS, Plan, Planned};
use crate::rebuild::report::{Progress, print};

const PARALLEL_OBJECTS: usize = 16;
const SPLIT_BYTES: usize = 16 << 20;

/// Downloads the objects that the plan needs. Returns those that are missing or damaged.
pub(super) async fn download(
    cut_store: &CutStore,
    cut: &Cut,
    plan: &Plan,
    spool: &Path,
    progress: &Progress,
) -> Result<HashSet<ObjectId>, RebuildError> {
    let pieces = plan
        .partitions
        .iter()
        .flat_map(|partition| &partition.layout.pieces);
    let needed: BTreeSet<_> = pieces.map(|piece| piece.object).collect();
    progress.begin("downloading the cut", needed.len());
    let downloads =
        stream::iter(needed.iter().filter_map(|id| cut.objects.get(id))).map(|object| async move {
            let bytes = match cut_store.get(object).await {
                Err(error) if error.is_loss() => {
                    print(&format!("Note: {error}"));
                    return Ok(Some(object.id));
                }
                read => read?,
            };
            let path = spooled(spool, object.id);
            blocking(move || std::fs::write(&path, bytes).map_err(RebuildError::io(&path))).await?;
            progress.advance();
            Ok::<_, RebuildError>(None)
        });
    let lost: Vec<_> = downloads
        .buffer_unordered(PARALLEL_OBJECTS)
        .try_collect()
        .await?;
    Ok(lost.into_iter().flatten().collect())
}

/// Downloads the records of each segment that a kept cut's pieces begin in, and makes them a piece too.
/// The copy cannot take that segment, whose later records are not the cut's.
pub(super) async fn split_segments(
    plan: &mut Plan,
    spool: &Path,
    lost: &HashSet<ObjectId>,
) -> Result<(), RebuildError> {
    for partition in &mut plan.partitions {
        let Some(end) = partition.chain_end else {
            continue;
        };
        let Some(chain) = &partition.chain else {
            continue;
        };
        let Some(log) = &mut partition.saved else {
            continue;
        };
        let view = chain.remote.view();
        let segment = view.segment_for_offset(end - 1).await?;
        let Some(segment) = segment.filter(|segment| {
            segment.base_offset < end && segment.next_offset() > end && !segment.is_gap()
        }) else {
            continue;
        };
        let mut at = segment.base_offset.max(view.log_start_offset());
        let mut pieces = Vec::new();
        while at < end {
            let read = chain
                .remote
                .reader()
                .read_range(at..end, SPLIT_BYTES, true)
                .await?;
            let object = ObjectId {
                cut: 0,
                random: strandline_env::random(),
            };
            let path = spooled(spool, object);
            let bytes = read.parts.concat();
            let next_offset = if bytes.is_empty() {
                end
            } else {
                read.end_offset.clamp(at + 1, end)
            };
            pieces.push(Piece {
                object,
                position: 0,
                bytes: bytes.len() as u64,
                base_offset: at,
                next_offset,
            });
            blocking(move || std::fs::write(&path, bytes).map_err(RebuildError::io(&path))).await?;
            at = next_offset;
        }
        log.pieces.splice(0..0, pieces);
        log.tiered_end = log.tiered_end.min(segment.base_offset);
        partition.chain_end = Some(segment.base_offset);
        partition.lay_out(lost);
    }
    Ok(())
}

/// Returns a note for each partition whose transactions need a missing or damaged segment object.
pub(super) async fn check_producers(
    cut_store: &CutStore,
    plan: &Plan,
) -> Result<Vec<String>, RebuildError> {
    let checks = stream::iter(&plan.partitions).map(|partition| async move {
        let saved = partition.saved.as_ref();
        // An idle partition needs no request.
        let is_idle = |chain: &Chain| {
            saved.is_some_and(|log| {
                log.pieces.is_empty() && Some(log.end_offset) == chain.end_offset()
            })
        };
        let Some(chain) = partition
            .chain
            .as_ref()
            .filter(|chain| !is_idle(chain) && partition.chain_end.is_none())
        else {
            return Ok(None);
        };
        let Some(end) = start_after_chain(&chain.remote).await? else {
            return Ok(None);
        };
        let need = match need_of_producers(cut_store, saved, &end).await {
            Err(error) if error.is_loss() => Some(error.to_string()),
            need => need?,
        };
        Ok::<_, RebuildError>(need.map(|why| format!("{}: {why}", partition.id)))
    });
    let notes: Vec<_> = checks.buffered(PARALLEL_PARTITIONS).try_collect().await?;
    Ok(notes.into_iter().flatten().collect())
}

/// Takes over each chain, which fences its old leader. With `copy`, starts the copy's own chains instead.
pub(super) async fn take_chains(
    plan: &mut Plan,
    copy: Option<&RemoteTier>,
    lost: &HashSet<ObjectId>,
    now_ms: i64,
    progress: &Progress,
) -> Result<(), RebuildError> {
    let step = if copy.is_some() {
        "writing the copy's chains"
    } else {
        "taking over the chains"
    };
    progress.begin(step, plan.partitions.len());
    let taken = stream::iter(&mut plan.partitions).map(|partition| async move {
        let taken = take_chain(partition, copy, lost, now_ms).await;
        progress.advance();
        taken.map_err(|error| error.of(&partition.id))
    });
    taken
        .buffer_unordered(PARALLEL_PARTITIONS)
        .try_collect()
        .await
}

async fn take_chain(
    partition: &mut Planned,
    copy: Option<&RemoteTier>,
    lost: &HashSet<ObjectId>,
    now_ms: i64,
) -> Result<(), RebuildError> {
    let Some(mut chain) = partition.chain.clone() else {
        return Ok(());
    };
    if let Some(tier) = copy {
        let id = RemotePartitionId {
            topic: partition.id.topic.to_string(),
            ..chain.remote.id().clone()
        };
        let own = Chain::open(tier, id).await?;
        // An interrupted run may have written the chain already.
        let earlier = own.remote.view().manifest().leader_epoch;
        partition.epoch = partition.epoch.max(earlier.saturating_add(1));
        own.leadership.begin(partition.epoch);
        let original = &chain.remote;
        let epoch = partition.epoch;
        let copies_all = partition.is_compacted || original.view().manifest().cleaned_end() > 0;
        let end = partition.chain_end.unwrap_or(Offset::MAX);
        own.remote
            .shallow_copy_from(original, copies_all, end, epoch, now_ms)
            .await?;
        chain = own;
    } else {
        chain.leadership.begin(partition.epoch);
        match chain
            .remote
            .chain()
            .take_over(partition.epoch, now_ms)
            .await
        {
            // A tombstone already stops all writers.
            Err(TieringError::Deleted) => {}
            taken => taken?,
        }
    }
    partition.chain = Some(chain.clone());
    // The old leader may have committed more before it was fenced.
    partition.lay_out(lost);
    let layout = &partition.layout;
    if let Some(gap) = layout
        .missing_in_chain
        .clone()
        .filter(|gap| gap.start > layout.log_start_offset)
    {
        chain
            .remote
            .uploader()
            .record_gap(gap, Vec::new(), partition.epoch, now_ms)
            .await?;
    }
    Ok(())
}

/// Writes the local log of each partition.
pub(super) async fn write_logs(
    plan: &Plan,
    writer: &Arc<LogWriter>,
    live: &LiveConfig,
    progress: &Progress,
) -> Result<(), RebuildError> {
    let config: &BrokerConfig = &live.get();
    progress.begin("writing the logs", plan.partitions.len());
    for number in 0..=2 {
        let partitions = plan
            .partitions
            .iter()
            .filter(|partition| stage(partition) == number);
        let written = stream::iter(partitions).map(|partition| async move {
            let topic = topic_config(&plan.image, &partition.id.topic, config);
            let settings = log_config(&topic, live.producer_id_expiration_ms());
            let write = async {
                let start = start_of(partition).await?;
                let writer = Arc::clone(writer);
                let partition = partition.clone();
                blocking(move || writer.write(&partition, &start, settings)).await
            };
            let written = write.await.map_err(|error| error.of(&partition.id));
            progress.advance();
            written
        });
        written
            .buffer_unordered(PARALLEL_OBJECTS)
            .try_collect::<()>()
            .await?;
    }
    Ok(())
}

async fn start_of(partition: &Planned) -> Result<RemoteStart, RebuildError> {
    let next_offset = partition.layout.local_start_offset;
    let tiered = match &partition.chain {
        Some(chain) => start_after_chain(&chain.remote).await?,
        None => None,
    };
    let tiered = tiered.map(|tiered| tiered.accept(&partition.id));
    let tiered = tiered.filter(|start| start.next_offset == next_offset);
    let (leader_epochs, producer_snapshot) = match tiered {
        Some(tiered) => (tiered.leader_epochs, tiered.producer_snapshot),
        None => (LeaderEpochs::default(), Default::default()),
    };
    Ok(RemoteStart {
        next_offset,
        log_start_offset: partition.layout.log_start_offset.min(next_offset),
        leader_epochs,
        producer_snapshot,
    })
}

async fn blocking(
    work: impl FnOnce() -> Result<(), RebuildError> + Send + 'static,
) -> Result<(), RebuildError> {
    spawn_blocking(work)
        .await
        .map_err(|_| CutError::Cancelled)?
}
