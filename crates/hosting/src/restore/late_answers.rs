//! Adds the transactions of late coordinators to the reports of rewinds. Rules: H-10.
//!
//! After a power cut, a partition without an open transaction often serves before the coordinators do.
//!
//! **Crash safety**: the questions end with this process. The reports then stay as they are.

use std::time::Duration;

use strandline_env::{Backoff, BackoffOptions};
use strandline_metadata::RewindRecord;

use crate::host::Host;
use crate::restore_state::coordinators::{Answer, Coordinators};
use crate::restore_state::unanswered::Unanswered;

const BACKOFF: BackoffOptions = BackoffOptions {
    base: Duration::from_secs(1),
    max: Duration::from_secs(30),
    jitter: 0.2,
};
const QUESTIONS_PER_CALL: usize = 256;

/// Repeats the questions until all coordinators have answered them. Never returns.
pub(super) async fn collect(host: &Host, coordinators: &dyn Coordinators) {
    let queue = &host.replicas.unanswered_rewinds;
    let mut all = Vec::new();
    let mut backoff = Backoff::new(BACKOFF);
    loop {
        if all.is_empty() {
            queue.added().await;
            backoff = Backoff::new(BACKOFF);
        }
        host.clock.sleep(backoff.next_delay()).await;
        all.extend(queue.take());
        for some in all.chunks_mut(QUESTIONS_PER_CALL) {
            ask_again(host, coordinators, some).await;
        }
        all.retain(|rewind| !rewind.answer.is_complete);
    }
}

async fn ask_again(host: &Host, coordinators: &dyn Coordinators, all: &mut [Unanswered]) {
    let questions = all.iter().map(|rewind| rewind.question.clone()).collect();
    let answers = coordinators.settle(questions).await;
    let mut records = Vec::new();
    for (rewind, answer) in all.iter_mut().zip(answers) {
        rewind.answer.is_complete = answer.is_complete;
        records.extend(extend_report(host, rewind, answer));
    }
    // The controller ignores a former leader. The log has the lines in any case.
    if !records.is_empty()
        && let Err(error) = host.controller.rewind(records).await
    {
        tracing::warn!(%error, "cannot add late transactions to the reports of rewinds: only this log lists them");
    }
}

/// Returns the rewind's new record, if the answer has news.
fn extend_report(host: &Host, rewind: &mut Unanswered, answer: Answer) -> Option<RewindRecord> {
    let image = host.controller.image();
    let record = &mut rewind.record;
    let Some(topic) = image.topics().by_id(record.topic_id) else {
        rewind.answer.is_complete = true;
        return None;
    };
    let fenced = add_news(&mut rewind.answer.fenced, answer.fenced);
    let torn = add_news(&mut rewind.answer.torn, answer.torn);
    if fenced.is_empty() && torn.is_empty() {
        return None;
    }
    tracing::warn!(
        partition = %format_args!("{}-{}", topic.name(), record.partition), aborted = ?fenced, may_lack_records = ?torn,
        "the partition continues from an earlier end: a late coordinator has named more transactions"
    );
    let report = record.report.as_mut()?;
    report.fenced.extend(fenced);
    report.torn.extend(torn);
    report.shorten();
    Some(record.clone())
}

/// Adds transactional ids to the known ones, and returns those that were not among them.
fn add_news(known: &mut Vec<String>, mut ids: Vec<String>) -> Vec<String> {
    known.sort();
    ids.sort();
    ids.dedup();
    ids.retain(|id| known.binary_search(id).is_err());
    known.extend(ids.iter().cloned());
    ids
}
