//! Restores one partition: decides what of the bucket applies, and starts the partition.
//!
//! **Retries**: after any failure the partition stays queued. Starting it anyway could assign offsets
//! that records in the bucket already have.

use std::sync::Arc;

use strandline_config::OutagePolicy;
use strandline_cut::{ChainRange, Content, Cut, CutLog, Layout, NewestCut, invariants};
use strandline_log::{Log, RemoteStart};
use strandline_types::RewindReport;

use crate::host::Host;
use crate::replica_manager::Queued;
use crate::restore::chain_log::{self, TieredEnd};
use crate::restore::cut_log::{self, CutLoad, on_disk};
use crate::restore::producers::need_of_producers;
use crate::restore::rewind::Compared;
use crate::restore_state::error::RestoreError;
use crate::tier_state::lineage::has_tiered_records;

/// Adds to a queued partition's log what the bucket has. `newest` is `None` without a cold tier.
pub(super) async fn restore(
    host: &Host,
    queued: Queued,
    newest: Option<&NewestCut>,
) -> Result<Compared, RestoreError> {
    let unsettled_replicas = &host.replicas.broker_context().unsettled_replicas;
    let key = (queued.topic_id, queued.id.partition);
    let local = host.log_dirs.log(&queued.id, queued.topic_id);
    let allows_unclean = queued.settings.topic.unclean_leader_election_enable;
    if local.is_none() && unsettled_replicas.may_be_unmounted(key) && !allows_unclean {
        return Err(RestoreError::NeedsConsent);
    }
    let may_be_in_bucket = match newest {
        Some(_) => host
            .replicas
            .may_be_in_bucket(local.as_deref(), &queued.settings),
        None => local.is_none() && unsettled_replicas.may_be_saved(key),
    };
    let (log, report) = match newest {
        _ if !may_be_in_bucket => (open(host, &queued, None).await?, RewindReport::default()),
        Some(_) if queued.chain.is_locked() => return Err(RestoreError::Locked),
        Some(newest) => {
            let compared = compare(host, &queued, local, newest).await;
            if matches!(
                compared,
                Err(RestoreError::Loss(_) | RestoreError::Violated(_))
            ) {
                // `--accept-loss` applies only to unsettled replicas, and an undeleted topic has none yet.
                cut_log::mark_unsettled(host, &queued).await?;
            }
            compared?
        }
        None if unsettled_replicas.accepts_loss() || allows_unclean => {
            (open(host, &queued, None).await?, RewindReport::default())
        }
        None => {
            let why =
                "the bucket may have its records, but remote.log.storage.system.enable is false";
            return Err(RestoreError::Loss(why.to_owned()));
        }
    };
    Ok(Compared {
        queued,
        log,
        report,
    })
}

/// Starts a partition whose log is compared and settled.
pub(super) async fn start(
    host: &Host,
    Compared { queued, log, .. }: Compared,
) -> Result<(), RestoreError> {
    let replicas = Arc::clone(&host.replicas);
    let started = host.io.run(move || replicas.start_restored(queued, log));
    started.await?.map(drop).ok_or(RestoreError::Superseded)
}

/// Returns what the cut knows of the records that the log lacks.
fn report(host: &Host, queued: &Queued, cut: &Cut, log: &Log) -> RewindReport {
    let image = host.controller.image();
    let id = queued.topic_id;
    let index = queued.id.partition;
    let Some(saved) = cut.log(id, index) else {
        return RewindReport::default();
    };
    let deleted_in = image.rewind_history().unserved_since(id, index);
    let is_whole = deleted_in.is_some_and(|epoch| saved.is_final_in(epoch))
        && saved.complete_ms
            >= image
                .rewind_history()
                .restored(id)
                .map(|restored| restored.deleted_ms)
        && log.log_end_offset() >= saved.end_offset;
    let point_ms = saved
        .complete_ms
        .or(saved.stale_since_ms)
        .unwrap_or(cut.taken_ms);
    let has_records = saved.content.has_records() && log.log_end_offset() >= saved.end_offset;
    RewindReport {
        is_whole,
        recovery_point_ms: if has_records { point_ms } else { 0 },
        known_end: saved.end_offset,
        ..RewindReport::default()
    }
}

async fn compare(
    host: &Host,
    queued: &Queued,
    local: Option<Arc<Log>>,
    newest: &NewestCut,
) -> Result<(Arc<Log>, RewindReport), RestoreError> {
    let unsettled_replicas = &host.replicas.broker_context().unsettled_replicas;
    let key = (queued.topic_id, queued.id.partition);
    let accepts_loss = unsettled_replicas.accepts_loss();
    let is_lost = local.as_ref().is_none_or(|log| log.log_end_offset() == 0);
    let is_unproven = host
        .replicas
        .is_unproven(key, local.as_deref(), &queued.image);
    let found = match local.is_none()
        || unsettled_replicas.contains(key)
        || is_unproven
        || queued.must_rewind
    {
        true => Some(newest.get().await?),
        false => None,
    };
    if let Some(why) = found
        .and_then(|found| found.damage.clone())
        .filter(|_| is_lost && !accepts_loss)
    {
        return Err(RestoreError::Loss(why));
    }
    let saved = found.and_then(|found| found.cut.log(key.0, key.1));
    // What the partition must get back from the bucket.
    let needed =
        saved.filter(|saved| !accepts_loss && cut_log::is_ahead(saved, local.as_deref(), 0));
    let tiered = match continues_chain(queued, local.as_deref(), saved) {
        true => {
            if let Some(needed) = needed {
                check_manifests(queued, local.as_deref(), needed).await?;
            }
            read_chain(host, queued).await?
        }
        false => None,
    };
    // The pieces can have the transactions of a finished import.
    let may_have_transactions = host.controller.may_have_transactions(queued.topic_id)
        || saved.is_some_and(|saved| !saved.pieces.is_empty());
    if let Some(tiered) = tiered
        .as_ref()
        .filter(|_| !accepts_loss && may_have_transactions)
    {
        check_producers(newest, local.as_deref(), saved, tiered).await?;
    }
    let tiered = tiered.map(|tiered| tiered.accept(&queued.id));
    let tiered_end = tiered.as_ref().map_or(0, |tiered| tiered.next_offset);
    let mut log = open(host, queued, tiered.clone()).await?;
    if let Some(saved) = saved {
        // The semaphore is never closed.
        let _permit = newest.loads.acquire().await;
        let cut_store = &newest.cut_store;
        let load = CutLoad {
            host,
            queued,
            cut_store,
            saved,
            tiered,
            accepts_loss,
        };
        log = load.run(log).await?;
    }
    if !accepts_loss {
        invariants::check_restored(cut_log::end_of(&log), saved, tiered_end)?;
    }
    let report = found.map(|found| report(host, queued, &found.cut, &log));
    Ok((log, report.unwrap_or_default()))
}

/// Returns `true` if the partition's older records may be in its chain. A broker's settings have no
/// say in that (H-1).
fn continues_chain(queued: &Queued, local: Option<&Log>, saved: Option<&CutLog>) -> bool {
    let content = saved.map(|saved| saved.content);
    let is_lost = local.is_none_or(|log| log.log_end_offset() == 0);
    let may_have_history = match content {
        Some(Content::Compacted) => false,
        Some(Content::Untiered | Content::OnlyTiered) => true,
        Some(Content::Nothing) | None => !queued.id.topic.is_internal(),
    };
    queued.settings.may_have_chain()
        || local.is_some_and(|log| log.start().depends_on_bucket())
        || saved.is_some_and(|saved| saved.tiered_end > saved.log_start_offset)
        || is_lost && may_have_history
}

/// Fails if neither the chain nor the log reaches the cut's records. This precedes the take-over,
/// whose manifest would take the number of a lost one, and so prevent its restoration.
async fn check_manifests(
    queued: &Queued,
    local: Option<&Log>,
    saved: &CutLog,
) -> Result<(), RestoreError> {
    let chain = queued.chain.open().await?;
    let check = || {
        let view = chain.view();
        let range = ChainRange::of(&view, saved);
        let mut layout = Layout::of(saved, range, |_| false);
        let local_end = local.map_or(0, Log::log_end_offset);
        layout.missing_in_chain.take_if(|gap| gap.end <= local_end);
        cut_log::check_chain(
            queued,
            &layout,
            view.end_offset() <= Some(view.log_start_offset()),
        )
    };
    if check().is_err() {
        // An operator may have restored the manifests since the last attempt.
        chain.chain().refresh().await?;
    }
    check()
}

async fn check_producers(
    newest: &NewestCut,
    local: Option<&Log>,
    saved: Option<&CutLog>,
    end: &TieredEnd,
) -> Result<(), RestoreError> {
    let start = &end.start;
    if local.is_some_and(|log| has_tiered_records(log, &start.leader_epochs, start.next_offset)) {
        return Ok(());
    }
    let need = need_of_producers(&newest.cut_store, saved, end).await?;
    need.map_or(Ok(()), |why| Err(RestoreError::Loss(why)))
}

async fn read_chain(host: &Host, queued: &Queued) -> Result<Option<TieredEnd>, RestoreError> {
    let has_chain = queued.chain.open().await?.view().manifest().number > 0;
    if has_chain || queued.settings.topic.remote_storage_enable {
        chain_log::take_over(&queued.chain, &queued.image, host.clock.now_ms()).await?;
    }
    chain_log::remote_start(&queued.chain).await
}

async fn open(
    host: &Host,
    queued: &Queued,
    start: Option<RemoteStart>,
) -> Result<Arc<Log>, RestoreError> {
    on_disk(host, queued, move |host, queued| {
        let dirs = &host.log_dirs;
        let topic = &queued.settings.topic;
        // If the topic drops records, the tiered ones are part of the log even if a gap follows.
        if topic.strandline_tier_outage_policy == OutagePolicy::Drop
            && let Some(log) = dirs.log(&queued.id, queued.topic_id) && let Some(start) = &start
            && !log.start().is_known()
        {
            log.start().restore(start.log_start_offset)?;
        }
        // An undeleted topic is expected to have no log.
        if dirs.log(&queued.id, queued.topic_id).is_none() && let Some(start) = &start
            && host.replicas.broker_context().unsettled_replicas.contains((queued.topic_id, queued.id.partition))
        {
            tracing::warn!(partition = %queued.id, tiered = start.next_offset, "the local copy is gone: continuing at the end of the bucket");
        }
        let config = queued.settings.log(topic, &queued.id);
        let accepts_loss = host.replicas.broker_context().unsettled_replicas.accepts_loss();
        chain_log::open_log(dirs, &queued.id, queued.topic_id, config, start, accepts_loss)
    })
    .await
}
