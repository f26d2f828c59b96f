//! Runs the rounds and the commands one at a time, on the broker that also takes the cuts.

use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use strandline_node::call::Refusal;
use strandline_node::import_messages::{Command, Report};
use strandline_telemetry::Throttle;
use tokio::sync::Mutex;

use crate::backend::Node;
use crate::manage::round::{Memory, Round};
use crate::manage::selection::Selection;
use crate::manage::start::Plan;
use crate::manage::{promote, restart, trimmed};

const INTERVAL: Duration = Duration::from_secs(5);
const MAX_INTERVAL: Duration = Duration::from_secs(60);
/// A trouble that lasts this long is logged, and again at this interval.
const WARNING_MS: i64 = 300_000;

pub(crate) struct Manager {
    node: Node,
    memory: Mutex<Memory>,
}

impl Manager {
    pub(crate) fn new(node: &Node) -> Self {
        Self {
            node: node.clone(),
            memory: Mutex::default(),
        }
    }

    /// Runs rounds until the future is dropped. `incomplete_since_ms` gets the time since which each round has
    /// had a problem, or `i64::MAX`. No partition lags for a topic, a group or an ACL that is missing here.
    pub(crate) async fn run(&self, incomplete_since_ms: &AtomicI64) {
        let clock = &self.node.host.clock;
        let mut pause = INTERVAL;
        let warnings = Throttle::new(WARNING_MS);
        let mut healthy_ms = clock.monotonic_ms();
        loop {
            clock.tick(pause).await;
            let began = clock.instant();
            let mut trouble = None;
            let mut since_ms = i64::MAX;
            if self.node.metadata.image().cluster().exporter() == Some(self.node.id)
                && let Ok(mut report) = self.execute(Command::Status).await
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
            } else if now_ms - healthy_ms > WARNING_MS && warnings.pass(now_ms).is_some() {
                tracing::warn!(
                    reason = trouble,
                    "a part of the import makes no progress: see 'strandline import status'"
                );
            }
            // A large source must not spend its time on these questions.
            pause = (clock.since(began) * 4).clamp(INTERVAL, MAX_INTERVAL);
        }
    }

    pub(crate) async fn execute(&self, command: Command) -> Result<Report, Refusal> {
        let node = &self.node;
        let memory = &mut *self.memory.lock().await;
        if !node.host.controller.has_newest_image().await {
            return Err(Refusal::Unavailable(
                "the controller does not respond".to_owned(),
            ));
        }
        let result = Box::pin(execute(node, memory, command)).await;
        if node.metadata.image().import().is_none() {
            *memory = Memory::default();
        }
        result.map_err(Refusal::Invalid)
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
            let round = Round::run(node, memory, &Selection::new(None, "")?, false).await;
            let mut report = round.report;
            if let Some(source) = &memory.source {
                let starts = trimmed::Starts {
                    node,
                    source,
                    survey: &round.survey,
                    partitions: &round.partitions,
                };
                Box::pin(memory.trimmed.check(&starts, &mut report)).await;
            }
            report.seconds_left = report.remaining.and_then(|remaining| {
                memory
                    .tracker
                    .seconds_left(remaining, node.host.clock.monotonic_ms())
            });
            Ok(report)
        }
    }
}
