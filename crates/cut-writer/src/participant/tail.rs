//! Saves the last records of a deleted topic from a kept log.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strandline_config::TopicConfig;
use strandline_cut::plan::{CutPlan, Facts, Refusal, Step};
use strandline_cut::{Content, CutError, Packer, Resume, Update};
use strandline_hosting::disks::tails::dir_of;
use strandline_hosting::{Host, log_config, saved_config};
use strandline_log::{Log, LogError, OpenKeptLog};
use strandline_metadata::KeptTopicRecord;
use strandline_tiering::{Leadership, RemotePartitionId, RemoteTier};
use strandline_types::{LeaderEpoch, Offset, TopicId, TopicPartition};

use crate::participant::error::SaveError;
use crate::participant::source::read_log;

/// The end of a kept log. A greater one has more records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct TailEnd {
    epoch: LeaderEpoch,
    offset: Offset,
    /// Whether the log has all committed records.
    pub(crate) is_intact: bool,
}

/// No repair reaches a kept log. It ends at its damage instead, so that the cut coordinator prefers another holder.
fn end_of(OpenKeptLog { log, is_intact }: &OpenKeptLog, damaged_at: Option<Offset>) -> TailEnd {
    let offset = log.log_end_offset().min(damaged_at.unwrap_or(Offset::MAX));
    let epoch = log.epochs().history().latest_before(offset).unwrap_or(-1);
    TailEnd {
        epoch,
        offset,
        is_intact: *is_intact && damaged_at.is_none(),
    }
}

/// Opens the longest kept log of a partition.
async fn open(
    host: &Host,
    id: TopicId,
    index: i32,
) -> Result<Option<(OpenKeptLog, Arc<KeptTopicRecord>, TopicConfig)>, SaveError> {
    let logs = host.replicas.tails.of((id, index));
    let dirs = Arc::clone(&host.log_dirs);
    let kept = host.controller.image().undo().topic(id).cloned();
    let Some((topic, kept)) =
        kept.and_then(|kept| Some((saved_config(&kept, &host.config.get())?, kept)))
    else {
        return Ok(None);
    };
    let partition = TopicPartition::new(kept.name.clone(), index);
    let config = log_config(&topic, i64::MAX);
    let open = move || {
        let opened = logs.iter().filter_map(|log| {
            Some(dir_of(&dirs, log)?.open_kept(log, partition.clone(), config.clone()))
        });
        let all = opened.collect::<Result<Vec<_>, _>>();
        all.map(|all| all.into_iter().max_by_key(|log| end_of(log, None)))
    };
    let log = host.io.run(open).await.map_err(|_| CutError::Cancelled)??;
    Ok(log.map(|log| (log, kept, topic)))
}

/// Returns the end of a deleted partition's log, or `None` if this broker has none.
pub(crate) async fn tail_end(
    host: &Host,
    id: TopicId,
    index: i32,
) -> Result<Option<TailEnd>, SaveError> {
    let _in_use = host.replicas.tails.in_use.lock().await;
    Ok(open(host, id, index)
        .await?
        .map(|(log, ..)| end_of(&log, damaged_at(host, id, index))))
}

fn damaged_at(host: &Host, id: TopicId, index: i32) -> Option<Offset> {
    host.replicas
        .tails
        .damaged_at
        .lock()
        .get(&(id, index))
        .copied()
}

/// Returns the start of a tiered log, and the end of its chain.
async fn tiered_offsets(
    tier: &RemoteTier,
    id: RemotePartitionId,
    log: &Log,
) -> Result<(Offset, Offset), SaveError> {
    let view = tier.open_partition(id, Leadership::default()).await?.view();
    let own = log.start().stored_offset();
    let end = view.end_offset().unwrap_or(0);
    // H-1: without its checkpoint, a log knows only its local start. S-20 applies if the chain ends earlier.
    Ok(match !log.start().is_known() && end >= own {
        true => (view.log_start_offset(), end),
        false => (own, end),
    })
}

/// Adds to `packer` all records of a deleted partition that the bucket lacks. The update is final if the log is intact.
pub(crate) async fn save_tail(
    host: &Host,
    topic_id: TopicId,
    partition: i32,
    resume: &Resume,
    packer: &mut Packer,
) -> Result<Update, SaveError> {
    let _in_use = host.replicas.tails.in_use.lock().await;
    let gone = Refusal::Skipped("its log is gone");
    let ((open, kept, topic), tier) = open(host, topic_id, partition)
        .await?
        .zip(host.replicas.tier())
        .ok_or(gone)?;
    let log = &open.log;
    let id = RemotePartitionId {
        topic_id,
        topic: kept.name.to_string(),
        partition,
    };
    let is_local = log.start().is_known()
        && !log.start().depends_on_bucket()
        && (!topic.remote_storage_enable || resume.content == Content::Compacted);
    let (content, (log_start, tiered_end)) = match topic.cleanup_policy.compact && is_local {
        true => (Content::Compacted, (log.start().stored_offset(), 0)),
        false => (Content::Untiered, tiered_offsets(tier, id, log).await?),
    };
    let facts = Facts {
        log_start,
        local_start: log.local_log_start_offset(),
        active_base: log.segments().active_base_offset(),
        tiered_end,
        resumed_epoch: log
            .epochs()
            .epoch_for_offset(resume.offsets.end.saturating_sub(1)),
        log_bytes: log.segments().size_in_bytes(),
        waited_ms: host.clock.now_ms().saturating_sub(resume.since_ms),
        delete_retention_ms: topic.delete_retention_ms,
        ..Facts::default()
    };
    // No later leader can truncate this log, so its records above the high watermark count too.
    let end = end_of(&open, damaged_at(host, topic_id, partition));
    let offsets = log_start..end.offset.max(log_start);
    let mut plan = CutPlan::new(content, offsets, tiered_end, resume, &facts)?;
    loop {
        let range = match plan.next(&facts)? {
            Step::Done(mut update) => {
                update.log.is_final = end.is_intact;
                return Ok(update);
            }
            Step::Read(range) | Step::Probe(range) => range,
        };
        let log = Arc::clone(log);
        let from = range.start;
        let read = host.io.run(move || read_log(&log, range)).await;
        if let Ok(Err(SaveError::Log(LogError::Corrupt { .. }))) = &read {
            let mut damaged = host.replicas.tails.damaged_at.lock();
            damaged.insert((topic_id, partition), from);
        }
        let (batches, offsets, epoch) = read.map_err(|_| CutError::Cancelled)??;
        plan.read(&offsets, epoch, &facts)?;
        plan.push(packer.add(batches, offsets).await?);
    }
}
