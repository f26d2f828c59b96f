//! Runs the rounds and the commands one at a time, on the broker that also takes the cuts.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use strandline_calls::Refusal;
use strandline_calls::import::{Command, Report};
use tokio::sync::Mutex;

use crate::backend::Node;
use crate::manage::last_acls::LastAcls;
use crate::manage::round::{Memory, Round};
use crate::manage::selection::Selection;
use crate::manage::start::Plan;
use crate::manage::{promote, restart, review, trimmed};
use crate::source::acls;

const INTERVAL: Duration = Duration::from_secs(5);
const MAX_INTERVAL: Duration = Duration::from_secs(60);
/// A trouble that lasts this long is logged, and again at this interval.
const WARNING_MS: i64 = 300_000;
/// How often the other brokers get the source's ACLs, and an import without `--acls` lists them.
const ACL_INTERVAL: Duration = Duration::from_secs(30);
const ACL_INTERVAL_AFTER_REFUSAL: Duration = Duration::from_secs(3600);

pub(crate) struct Manager {
    node: Node,
    pub(crate) last_acls: Arc<LastAcls>,
    memory: Mutex<Memory>,
}

impl Manager {
    pub(crate) fn new(node: &Node) -> Self {
        let last_acls = Arc::default();
        Self {
            node: node.clone(),
            memory: Mutex::new(Memory::new(&last_acls)),
            last_acls,
        }
    }

    /// Runs rounds until the future is dropped. `incomplete_since_ms` gets the time since which each round has
    /// had a problem, or `i64::MAX`. No partition lags for a topic, a group or an ACL that is missing here.
    pub(crate) async fn run(&self, incomplete_since_ms: &AtomicI64) {
        let clock = &self.node.host.clock;
        let mut pause = INTERVAL;
        let mut healthy_ms = clock.monotonic_ms();
        let mut acls_due = clock.instant();
        loop {
            clock.tick(pause).await;
            let began = clock.instant();
            let mut trouble = None;
            let mut since_ms = i64::MAX;
            if self.node.metadata.image().cluster().cut_coordinator() == Some(self.node.id)
                && let Ok(mut report) = self
                    .exclusively(async |memory| Ok(status(&self.node, memory).await?.report))
                    .await
            {
                if !report.problems.is_empty() {
                    since_ms = incomplete_since_ms
                        .load(Ordering::Relaxed)
                        .min(clock.now_ms());
                }
                trouble = report
                    .problems
                    .pop()
                    .or(report.partitions.pop().map(|partition| partition.reason));
            }
            incomplete_since_ms.store(since_ms, Ordering::Relaxed);
            let now_ms = clock.monotonic_ms();
            if trouble.is_none() {
                healthy_ms = now_ms;
            } else if now_ms - healthy_ms > WARNING_MS {
                tracing::warn!(
                    error = trouble,
                    "a part of the import makes no progress: see 'strandline import status'"
                );
            }
            // A large source must not spend its time on these questions.
            pause = (clock.since(began) * 4).clamp(INTERVAL, MAX_INTERVAL);
            if clock.instant() >= acls_due {
                acls_due = clock.after(Box::pin(self.refresh_acls()).await);
            }
        }
    }

    pub(crate) async fn execute(&self, command: Command) -> Result<Report, Refusal> {
        self.exclusively(async |memory| execute(&self.node, memory, command).await)
            .await
    }

    async fn exclusively(
        &self,
        work: impl AsyncFnOnce(&mut Memory) -> Result<Report, String>,
    ) -> Result<Report, Refusal> {
        let node = &self.node;
        let memory = &mut *self.memory.lock().await;
        if !node.host.controller.has_newest_image().await {
            return Err(Refusal::Unavailable(
                "the controller does not respond".to_owned(),
            ));
        }
        let result = Box::pin(work(memory)).await;
        if node.metadata.image().import().is_none() {
            *memory = Memory::new(&self.last_acls);
        }
        result.map_err(Refusal::Invalid)
    }

    /// Updates this broker's list of the source's ACLs, unless its rounds do. Returns the next pause.
    async fn refresh_acls(&self) -> Duration {
        let node = &self.node;
        let image = node.metadata.image();
        let Some((import, cut_coordinator)) = image.import().zip(image.cluster().cut_coordinator())
        else {
            return INTERVAL;
        };
        if cut_coordinator != node.id {
            self.last_acls
                .adopt(node, &import.cluster_id, &[cut_coordinator])
                .await;
            return ACL_INTERVAL;
        }
        let source = self.memory.lock().await.source.clone();
        if let Some(source) = source.filter(|source| !import.copies_acls && source.serves(import)) {
            let listed = acls::read(&source, None).await;
            self.last_acls.remember(node, import, &listed);
            if listed.is_err_and(|unlisted| unlisted.is_refused) {
                return ACL_INTERVAL_AFTER_REFUSAL;
            }
        }
        // After a restart during an outage, only the others have a list.
        if self.last_acls.of(&import.cluster_id).is_none() {
            let brokers = image.cluster().alive_ids();
            self.last_acls
                .adopt(node, &import.cluster_id, &brokers)
                .await;
        }
        ACL_INTERVAL
    }
}

async fn execute(node: &Node, memory: &mut Memory, command: Command) -> Result<Report, String> {
    match command {
        Command::Plan(request) => Ok(Plan::make(node, &request, true).await?.round.report),
        Command::Start(request) => {
            Plan::make(node, &request, false)
                .await?
                .start(node, memory)
                .await
        }
        Command::Promote(request) => promote::promote(node, memory, &request).await,
        Command::Cancel(pattern) => promote::cancel(node, memory, pattern.as_deref()).await,
        Command::Restart(request) => restart::run(node, memory, &request).await,
        Command::Status => {
            let mut round = status(node, memory).await?;
            if round.report.source.is_some() {
                Box::pin(review::add(node, memory, &mut round)).await;
            }
            Ok(round.report)
        }
    }
}

async fn status(node: &Node, memory: &mut Memory) -> Result<Round, String> {
    let mut round = Round::run(node, memory, &Selection::new(None, "")?, false).await;
    if let Some(source) = &memory.source {
        let starts = trimmed::Starts {
            node,
            source,
            survey: &round.survey,
            partitions: &round.partitions,
        };
        Box::pin(memory.trimmed.check(&starts, &mut round.report)).await;
    }
    round.report.seconds_left = round.report.remaining.and_then(|remaining| {
        memory
            .tracker
            .seconds_left(remaining, node.host.clock.monotonic_ms())
    });
    Ok(round)
}
