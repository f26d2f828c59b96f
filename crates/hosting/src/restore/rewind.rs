//! Settles all that points beyond the end of a restored log, before the partition serves. Rules: H-10.
//!
//! 1. The metadata records the rewind. From then on, every coordinator lowers offsets and fences producers.
//! 2. The log's open transactions get the outcomes that their coordinators report.
//! 3. The metadata records what did not return.
//!
//! **Crash safety**: until the last step, the next leader repeats all of them.

use std::sync::Arc;

use strandline_cut::registry;
use strandline_log::{Log, LogError};
use strandline_metadata::{Image, RewindRecord};
use strandline_records::EndTransactionMarker;
use strandline_tiering::TieringError;
use strandline_types::{OpenTransaction, Outcome, RewindReport, TRANSACTION_STATE_TOPIC};

use crate::host::Host;
use crate::replica_manager::Queued;
use crate::restore::cut_log::on_disk;
use crate::restore::open_transactions::open_transactions;
use crate::restore_state::coordinators::{Answer, Coordinators, Question};
use crate::restore_state::error::RestoreError;
use crate::restore_state::unanswered::Unanswered;

/// A topic that allows unclean elections waits this long for an absent transaction coordinator.
const UNCLEAN_WAIT_MS: i64 = 30_000;

/// A log that has all that the bucket can add.
#[derive(Debug)]
pub(super) struct Compared {
    pub(super) queued: Queued,
    pub(super) log: Arc<Log>,
    /// What the cut knows of the loss.
    pub(super) report: RewindReport,
}

impl Compared {
    fn record(&self, report: Option<RewindReport>) -> RewindRecord {
        RewindRecord {
            topic_id: self.queued.topic_id,
            partition: self.queued.id.partition,
            leader_epoch: self.queued.image.leader_epoch,
            end_offset: self.log.log_end_offset(),
            stamp: 0,
            report,
        }
    }

    /// Returns the outcome that the metadata has kept while the topic was deleted.
    fn kept_outcome(&self, image: &Image, open: &OpenTransaction) -> Option<Outcome> {
        let kept = image.rewind_history().outcome(
            self.queued.topic_id,
            self.queued.id.partition,
            open.producer_id,
        );
        // A log that lacks its end may have an earlier transaction open.
        let kept = kept.filter(|kept| {
            self.report.is_whole
                && (0..=1).contains(&(i32::from(kept.producer_epoch) - i32::from(open.epoch)))
        })?;
        Some(if kept.is_commit {
            Outcome::Committed
        } else {
            Outcome::Aborted
        })
    }
}

/// Rewinds these partitions together. Returns a result for each.
pub(super) async fn rewind(
    host: &Host,
    coordinators: &dyn Coordinators,
    all: &[Compared],
) -> Vec<Result<(), RestoreError>> {
    let failed = |why: String| {
        all.iter()
            .map(|_| Err(RestoreError::Unsettled(why.clone())))
            .collect()
    };
    if let Err(error) = host
        .controller
        .rewind(all.iter().map(|compared| compared.record(None)).collect())
        .await
    {
        return failed(format!(
            "the controller has not recorded its rewind: {error}"
        ));
    }
    let mut questions = Vec::new();
    let mut outages = Vec::new();
    for compared in all {
        match question(host, compared).await {
            Ok((question, outage)) => {
                questions.push(question);
                outages.push(outage);
            }
            Err(error) => return failed(error.to_string()),
        }
    }
    let answers = coordinators.settle(questions.clone()).await;
    let mut results = Vec::new();
    let mut reports = Vec::new();
    let mut unanswered = Vec::new();
    for (((compared, question), answer), outage) in
        all.iter().zip(questions).zip(answers).zip(outages)
    {
        let report = match require_store(host, compared, outage).await {
            Ok(()) => end_transactions(host, compared, &question.open, answer.clone()).await,
            Err(error) => Err(error),
        };
        let record = report.map(|report| compared.record(Some(report)));
        if let Ok(record) = &record
            && !answer.is_complete
            && compared.queued.id.topic.as_str() != TRANSACTION_STATE_TOPIC
        {
            unanswered.push(Unanswered {
                question: Question {
                    open: Vec::new(),
                    ..question
                },
                record: record.clone(),
                answer,
            });
        }
        results.push(record.map(|record| reports.push(record)));
    }
    match host.controller.rewind(reports).await {
        Ok(()) => {
            host.replicas.unanswered_rewinds.add(unanswered);
            results
        }
        Err(error) => failed(format!(
            "the controller has not recorded its rewind: {error}"
        )),
    }
}

async fn question(
    host: &Host,
    compared: &Compared,
) -> Result<(Question, Option<TieringError>), RestoreError> {
    let log = Arc::clone(&compared.log);
    let point_ms = compared.report.recovery_point_ms;
    let read = move || {
        // Without a cut, the last record tells best when the log fell out of sync.
        let newest = (point_ms == 0)
            .then(|| log.time_lookup().max_timestamp_record().ok()?)
            .flatten();
        newest.map_or(point_ms, |record| record.timestamp)
    };
    let lost_since_ms = host.io.run(read).await?;
    let (open, outage) =
        open_transactions(&host.io, &compared.log, &compared.queued.chain, point_ms).await?;
    let question = Question {
        partition: (compared.queued.topic_id, compared.queued.id.partition),
        lost_since_ms: (!compared.report.is_whole).then_some(lost_since_ms),
        open,
        is_serving: false,
    };
    Ok((question, outage))
}

/// Fails if the store has withheld a marker that tells two transactions apart.
async fn require_store(
    host: &Host,
    compared: &Compared,
    outage: Option<TieringError>,
) -> Result<(), RestoreError> {
    let accepts_loss = host
        .replicas
        .broker_context()
        .unsettled_replicas
        .accepts_loss();
    let Some(error) = outage.filter(|_| !accepts_loss) else {
        return Ok(());
    };
    super::cut_log::mark_unsettled(host, &compared.queued).await?;
    Err(RestoreError::Unsettled(format!(
        "it waits for the object store to identify an open transaction ({error}): bring the store back, or risk a wrong outcome with 'strandline restore --accept-loss'"
    )))
}

async fn end_transactions(
    host: &Host,
    compared: &Compared,
    open: &[OpenTransaction],
    answer: Answer,
) -> Result<RewindReport, RestoreError> {
    let queued = &compared.queued;
    let image = host.controller.image();
    let stamp = image
        .rewind_history()
        .last_rewind(queued.topic_id, queued.id.partition)
        .map_or(0, |rewind| rewind.stamp);
    let may_guess = host
        .replicas
        .broker_context()
        .unsettled_replicas
        .accepts_loss()
        || queued.settings.topic.unclean_leader_election_enable
            && host.clock.now_ms() - stamp > UNCLEAN_WAIT_MS;
    let mut ends = Vec::new();
    let mut unknown = Vec::new();
    for open in open {
        let outcome = compared
            .kept_outcome(&image, open)
            .or_else(|| answer.outcome(open));
        if outcome.is_none() && !may_guess {
            super::cut_log::mark_unsettled(host, queued).await?;
            return Err(RestoreError::Unsettled(format!(
                "it waits for the coordinator of the transaction at offset {}: bring all partitions of __transaction_state online, or abort the transaction with 'strandline restore --accept-loss'",
                open.first_offset
            )));
        }
        if !matches!(outcome, Some(Outcome::Committed | Outcome::Aborted)) {
            unknown.push(open.first_offset);
        }
        ends.push((*open, outcome == Some(Outcome::Committed)));
    }
    if !ends.is_empty() {
        append_markers(host, compared, ends).await?;
    }
    let Answer {
        lowered,
        fenced,
        torn,
        ..
    } = answer;
    let mut report = RewindReport {
        lowered,
        fenced,
        torn,
        unknown,
        ..compared.report.clone()
    };
    report.shorten();
    if let Some(warning) = registry_warning(&queued.id.topic).filter(|_| !report.is_whole) {
        tracing::warn!(partition = %queued.id, "{warning}");
    }
    let RewindReport {
        lowered,
        fenced,
        torn,
        unknown,
        ..
    } = &report;
    if lowered.len() + fenced.len() + torn.len() + unknown.len() > 0 {
        tracing::warn!(
            partition = %queued.id, end = compared.log.log_end_offset(), lowered_groups = ?lowered, aborted = ?fenced,
            may_lack_records = ?torn, aborted_without_outcome = ?unknown,
            "the partition continues from an earlier end: its groups and transactions are settled"
        );
    }
    Ok(report)
}

/// Ends transactions, each with `true` for a commit, and flushes the log.
async fn append_markers(
    host: &Host,
    compared: &Compared,
    ends: Vec<(OpenTransaction, bool)>,
) -> Result<(), RestoreError> {
    let log = Arc::clone(&compared.log);
    on_disk(host, &compared.queued, move |host, queued| {
        let producers = log.producers().entries();
        let epoch = queued.image.leader_epoch;
        let now_ms = host.clock.now_ms();
        log.epochs().begin_leadership(epoch)?;
        for (open, committed) in ends {
            // The coordinator may repeat the marker, with its own epochs.
            let coordinator_epoch = producers
                .get(&open.producer_id)
                .map_or(0, |producer| producer.coordinator_epoch.max(0));
            let marker = EndTransactionMarker {
                committed,
                coordinator_epoch,
            };
            let batch = marker.to_batch(open.producer_id, open.epoch, now_ms);
            log.appender().append_as_leader(
                batch.map_err(strandline_log::AppendError::from)?,
                epoch,
                now_ms,
            )?;
        }
        Ok(())
    })
    .await?;
    let log = Arc::clone(&compared.log);
    host.io
        .run(move || log.flusher().flush_appended())
        .await??;
    match compared.log.written_end_offset() < compared.log.log_end_offset() {
        true => Err(LogError::DiskFull(compared.log.log_dir()).into()),
        false => Ok(()),
    }
}

/// Returns what the loss of a topic's newest records means if it may belong to a schema registry.
pub fn registry_warning(topic: &str) -> Option<&'static str> {
    registry::is_named_for_schemas(topic).then_some(registry::WARNING)
}
