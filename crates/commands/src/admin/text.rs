//! Formats the balancer's plan for people.

use std::collections::BTreeMap;

use strandline_balancer::messages::Report;
use strandline_balancer::{BrokerSummary, Cost, Goal, MIN_TRAFFIC, Placement, Plan, Skipped};
use strandline_types::BrokerId;

use crate::progress::{count, size};
use crate::table::table;

/// Formats the brokers, the moves and the obstacles.
pub(super) fn plan(report: &Report) -> String {
    let plan = &report.plan;
    let head = [
        "broker",
        "rack",
        "state",
        "replicas",
        "leaders",
        "local bytes",
        "room",
    ];
    let mut parts = vec![table(head, plan.brokers.iter().map(broker))];
    parts.extend(traffic(plan));
    let running = plan.running.iter().map(|running| {
        let name = format!("{}-{}", running.topic, running.partition);
        let left = format!("{} left to copy", size(running.remaining_bytes));
        [
            name,
            ids(&running.from),
            ids(&running.to),
            "in progress".to_owned(),
            left,
        ]
    });
    let moves = plan.moves.iter().map(|planned| {
        let name = format!("{}-{}", planned.topic, planned.partition);
        [
            name,
            ids(&planned.from),
            ids(&planned.to),
            if planned.is_for_traffic {
                "traffic"
            } else {
                goal(planned.goal)
            }
            .to_owned(),
            cost(&planned.cost),
        ]
    });
    if !plan.running.is_empty() || !plan.moves.is_empty() {
        parts.push(table(
            ["partition", "from", "to", "goal", "cost"],
            running.chain(moves),
        ));
    }
    let pause = plan
        .pause
        .map(|reason| format!("balancing pauses: {reason}"));
    let stuck = stuck(plan)
        .into_iter()
        .map(|reason| format!("waiting: {reason}"));
    let skipped = plan.skipped.iter().map(|unmoved| {
        let broker = unmoved.broker;
        let goal = goal(unmoved.goal);
        format!(
            "not moved from broker {broker} (goal: {goal}): {}",
            skipped(unmoved)
        )
    });
    let mut lines: Vec<_> = pause.into_iter().chain(stuck).chain(skipped).collect();
    lines.push(match (plan.is_settled(), plan.skipped.is_empty()) {
        (true, true) => "the cluster is balanced".to_owned(),
        (true, false) => "no further move is possible now".to_owned(),
        (false, _) if report.is_requested => format!("{}; balancing is requested", totals(plan)),
        (false, _) => totals(plan),
    });
    parts.push(lines.join("\n"));
    parts.join("\n\n")
}

/// Sums up the running and the planned moves.
pub(super) fn totals(plan: &Plan) -> String {
    let running = plan.running.iter().map(|running| running.remaining_bytes);
    let bytes = running.chain(plan.moves.iter().map(|planned| planned.cost.copy_bytes));
    format!(
        "{}{} planned, {} in progress, {} to copy",
        if plan.is_truncated { "at least " } else { "" },
        count(plan.moves.len() as u64, "move"),
        plan.running.len(),
        size(bytes.sum())
    )
}

pub(super) fn skipped(skipped: &Skipped) -> String {
    format!(
        "{} ({})",
        skipped.obstacle,
        examples(&skipped.example, skipped.partitions)
    )
}

/// Returns one line for each obstacle of the running moves.
pub(super) fn stuck(plan: &Plan) -> Vec<String> {
    let mut groups = BTreeMap::new();
    for running in &plan.running {
        if let Some(obstacle) = running.obstacle {
            groups.entry(obstacle).or_insert((running, 0)).1 += 1;
        }
    }
    let lines = groups.into_iter().map(|(obstacle, (first, moves))| {
        let name = format!("{}-{}", first.topic, first.partition);
        format!("{obstacle} (moving {})", examples(&name, moves))
    });
    lines.collect()
}

/// Explains why planned moves have not started.
pub(super) fn queued(plan: &Plan) -> String {
    let others = count(plan.running.len() as u64, "other move");
    format!("{others} in progress, limited by strandline.balancer.max.moves")
}

fn examples(first: &str, partitions: u64) -> String {
    match partitions {
        0 | 1 => first.to_owned(),
        _ => format!("{first} and {} more", partitions - 1),
    }
}

fn broker(broker: &BrokerSummary) -> [String; 7] {
    let state = match (broker.placement, broker.is_alive) {
        (Placement::Open, true) => "up",
        (Placement::Open, false) => "down",
        (Placement::Cordoned, true) => "cordoned",
        (Placement::Cordoned, false) => "cordoned, down",
        (Placement::Draining, true) => "draining",
        (Placement::Draining, false) => "draining, down",
        (Placement::Unregistered, _) => "unregistered",
    };
    let before = broker.before;
    let after = broker.after;
    [
        broker.id.to_string(),
        broker.rack.clone().unwrap_or_else(|| "-".to_owned()),
        state.to_owned(),
        change(before.replicas.to_string(), after.replicas.to_string()),
        change(before.leaders.to_string(), after.leaders.to_string()),
        change(size(before.local_bytes), size(after.local_bytes)),
        broker.room_bytes.map_or_else(|| "-".to_owned(), size),
    ]
}

fn change(before: String, after: String) -> String {
    match before == after {
        true => before,
        false => format!("{before} -> {after}"),
    }
}

/// Returns the table of the brokers' traffic, if there is enough of it to weigh.
fn traffic(plan: &Plan) -> Option<String> {
    let rate = |before, after| change(format!("{}/s", size(before)), format!("{}/s", size(after)));
    let rows = plan.brokers.iter().map(|broker| {
        let before = broker.before;
        let after = broker.after;
        [
            broker.id.to_string(),
            rate(before.led_bytes_per_second, after.led_bytes_per_second),
            rate(
                before.stored_bytes_per_second,
                after.stored_bytes_per_second,
            ),
        ]
    });
    let has_traffic = plan
        .brokers
        .iter()
        .any(|broker| broker.before.led_bytes_per_second >= MIN_TRAFFIC);
    has_traffic.then(|| table(["broker", "led traffic", "stored traffic"], rows))
}

fn goal(goal: Goal) -> &'static str {
    match goal {
        Goal::Drain => "drain",
        Goal::Racks => "racks",
        Goal::Replicas => "replicas",
        Goal::Bytes => "bytes",
        Goal::Leaders => "leaders",
    }
}

fn cost(cost: &Cost) -> String {
    let positive = |number: Option<u64>| number.filter(|number| *number > 0);
    let parts = [
        Some(match cost.copy_bytes {
            0 => "copies nothing".to_owned(),
            bytes => format!("copies {}", size(bytes)),
        }),
        positive(Some(cost.cross_rack_bytes)).map(|bytes| format!("{} across racks", size(bytes))),
        positive(cost.seconds).map(|seconds| format!("{seconds} s at the throttle")),
        positive(cost.tiered_bytes).map(|bytes| format!("{} stay in the bucket", size(bytes))),
        cost.changes_leader.then(|| "new leader".to_owned()),
    ];
    Vec::from_iter(parts.into_iter().flatten()).join(", ")
}

fn ids(ids: &[BrokerId]) -> String {
    Vec::from_iter(ids.iter().map(ToString::to_string)).join(",")
}
