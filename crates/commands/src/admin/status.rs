//! The progress of a drain and of the balancer, as the commands print it.

use serde::Serialize;
use strandline_balancer::messages::Report;
use strandline_balancer::{Placement, Plan};
use strandline_types::BrokerId;

use crate::admin::text;
use crate::progress::{count, size};

/// The state of work that the cluster does for a command.
pub(super) trait Status {
    /// Returns `true` until the cluster has finished or the request is withdrawn.
    fn is_working(&self) -> bool;

    /// Returns the reasons why moves do not start or do not finish.
    fn waiting(&self) -> &[String];

    /// Describes the progress without the reasons.
    fn progress(&self) -> String;

    fn line(&self) -> String {
        let reasons = self
            .waiting()
            .iter()
            .map(|reason| format!("; waiting: {reason}"));
        self.progress() + &reasons.collect::<String>()
    }
}

#[derive(Debug, Serialize)]
pub(super) struct DrainStatus {
    broker: BrokerId,
    /// `unregistered` also stands for an id that the cluster does not know.
    placement: Placement,
    replicas: u64,
    /// Bytes that other brokers must still copy.
    copy_bytes: u64,
    running_moves: usize,
    waiting: Vec<String>,
}

impl DrainStatus {
    pub(super) fn of(id: BrokerId, plan: &Plan) -> Self {
        let broker = plan.brokers.iter().find(|broker| broker.id == id);
        let replicas = broker.map_or(0, |broker| broker.before.replicas);
        let running = plan
            .running
            .iter()
            .filter(|running| running.from.contains(&id));
        let copied: u64 = running.clone().map(|running| running.copied_bytes).sum();
        let skipped = plan.skipped.iter().filter(|skipped| skipped.broker == id);
        // Any stuck move can delay the drain, because the number of moves is limited.
        let waiting = skipped.map(text::skipped).chain(text::stuck(plan));
        let is_queued = running.clone().next().is_none()
            && !plan.running.is_empty()
            && plan.moves.iter().any(|planned| planned.from.contains(&id));
        let waiting = waiting.chain(is_queued.then(|| text::queued(plan)));
        Self {
            broker: id,
            placement: broker.map_or(Placement::Unregistered, |broker| broker.placement),
            replicas,
            copy_bytes: broker.map_or(0, |broker| broker.copy_bytes.saturating_sub(copied)),
            running_moves: running.count(),
            waiting: waiting.filter(|_| replicas > 0).collect(),
        }
    }

    /// Returns `true` if the broker holds no replicas and cannot get new ones.
    pub(super) fn stays_empty(&self) -> bool {
        self.replicas == 0 && self.placement != Placement::Open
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
        let id = self.broker;
        let replicas = count(self.replicas, "replica");
        match (self.placement, self.replicas) {
            (Placement::Draining, 0) => format!("broker {id} is drained: it holds no replicas"),
            (Placement::Unregistered, 0) => {
                format!("broker {id} is not registered and holds no replicas")
            }
            (Placement::Cordoned, 0) => format!("broker {id} is cordoned and holds no replicas"),
            (Placement::Open, 0) => format!(
                "broker {id} holds no replicas, but can get new ones: run 'strandline drain {id}'"
            ),
            (Placement::Draining, _) => format!(
                "broker {id} still holds {replicas}: {} to copy, {} in progress",
                size(self.copy_bytes),
                count(self.running_moves as u64, "move")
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

#[cfg(test)]
mod tests {
    use strandline_balancer::{BrokerSummary, Cost, Goal, Move, Running, Share};
    use strandline_types::TopicName;

    use super::*;

    #[test]
    fn a_drain_says_that_it_waits_for_other_moves() {
        let [one, two, three] = [1, 2, 3].map(BrokerId);
        let topic = TopicName::new("t").unwrap();
        let plan = Plan {
            brokers: vec![BrokerSummary {
                id: three,
                rack: None,
                is_alive: true,
                placement: Placement::Draining,
                room_bytes: None,
                copy_bytes: 0,
                before: Share {
                    replicas: 1,
                    ..Share::default()
                },
                after: Share::default(),
            }],
            running: vec![Running {
                topic: topic.clone(),
                partition: 0,
                from: vec![one],
                to: vec![two],
                copied_bytes: 0,
                remaining_bytes: 1,
                obstacle: None,
            }],
            moves: vec![Move {
                topic,
                partition: 1,
                from: vec![three],
                to: vec![one],
                goal: Goal::Drain,
                is_for_traffic: false,
                is_redirect: false,
                cost: Cost::default(),
            }],
            ..Plan::default()
        };
        let reason = "1 other move in progress, limited by strandline.balancer.max.moves";
        assert_eq!(DrainStatus::of(three, &plan).waiting, [reason]);
    }
}
