//! The progress of a drain and of the balancer, as the commands print it.

use serde::Serialize;
use strandline_balancer::{Placement, Plan};
use strandline_types::BrokerId;

use crate::admin::text;
use crate::balancer::messages::Report;
use crate::progress::size;

/// The state of work that the cluster does for a command.
pub(super) trait Status {
    /// Returns `true` until the cluster has finished or the request is withdrawn.
    fn is_working(&self) -> bool;

    /// Returns the reasons why moves do not start or do not finish.
    fn waiting(&self) -> &[String];

    /// Describes the progress without the reasons.
    fn progress(&self) -> String;

    fn line(&self) -> String {
        let reasons = self.waiting().iter().map(|it| format!("; waiting: {it}"));
        self.progress() + &reasons.collect::<String>()
    }
}

#[derive(Debug, Serialize)]
pub(super) struct DrainStatus {
    broker: BrokerId,
    /// `unregistered` also stands for an id that the cluster does not know.
    placement: Placement,
    pub(super) replicas: u64,
    /// Bytes that other brokers must still copy.
    copy_bytes: u64,
    running_moves: usize,
    waiting: Vec<String>,
}

impl DrainStatus {
    pub(super) fn of(id: BrokerId, plan: &Plan) -> Self {
        let broker = plan.brokers.iter().find(|broker| broker.id == id);
        let replicas = broker.map_or(0, |broker| broker.before.replicas);
        let running = plan.running.iter().filter(|it| it.from.contains(&id));
        let copied: u64 = running.clone().map(|it| it.copied_bytes).sum();
        let skipped = plan.skipped.iter().filter(|it| it.broker == id);
        // Any stuck move can delay the drain, because the number of moves is limited.
        let waiting = skipped.map(text::skipped).chain(text::stuck(plan));
        Self {
            broker: id,
            placement: broker.map_or(Placement::Unregistered, |broker| broker.placement),
            replicas,
            copy_bytes: broker.map_or(0, |broker| broker.copy_bytes.saturating_sub(copied)),
            running_moves: running.count(),
            waiting: waiting.filter(|_| replicas > 0).collect(),
        }
    }
}

impl Status for DrainStatus {
    fn is_working(&self) -> bool {
        self.placement == Placement::Draining && self.replicas > 0
    }

    fn waiting(&self) -> &[String] {
        &self.waiting
    }

    fn progress(&self) -> String {
        let (id, replicas) = (self.broker, text::count(self.replicas, "replica"));
        match (self.placement, self.replicas) {
            (Placement::Draining, 0) => format!("broker {id} is drained: it holds no replicas"),
            (Placement::Unregistered, 0) => {
                format!("broker {id} is not registered and holds no replicas")
            }
            (_, 0) => format!("broker {id} holds no replicas, but is not draining"),
            (Placement::Draining, _) => format!(
                "broker {id} still holds {replicas}: {} to copy, {} in progress",
                size(self.copy_bytes),
                text::count(self.running_moves as u64, "move")
            ),
            (Placement::Unregistered, _) => format!(
                "broker {id} still holds {replicas} and is not registered: run 'strandline balance'"
            ),
            _ => format!(
                "broker {id} still holds {replicas} and is not draining: run 'strandline drain {id}'"
            ),
        }
    }
}

#[derive(Debug, Serialize)]
pub(super) struct BalanceStatus {
    #[serde(flatten)]
    pub(super) report: Report,
    waiting: Vec<String>,
}

impl BalanceStatus {
    pub(super) fn of(report: Report) -> Self {
        let pause = report.plan.pause.map(|obstacle| obstacle.to_string());
        let waiting = pause.into_iter().chain(text::stuck(&report.plan)).collect();
        Self { report, waiting }
    }
}

impl Status for BalanceStatus {
    fn is_working(&self) -> bool {
        self.report.is_requested
    }

    fn waiting(&self) -> &[String] {
        &self.waiting
    }

    fn progress(&self) -> String {
        text::totals(&self.report.plan)
    }
}
