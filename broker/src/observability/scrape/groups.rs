//! The metrics of the groups that this broker coordinates: states, members and consumer lag.

use strandline_group_coordinator::GroupState;
use strandline_telemetry::{Labels, Page};

use crate::observability::scrape::detail::Detail;
use crate::observability::scrape::lag::{Group, Position};

/// The states of classic groups.
const STATES: [GroupState; 5] = [
    GroupState::Empty,
    GroupState::PreparingRebalance,
    GroupState::CompletingRebalance,
    GroupState::Stable,
    GroupState::Dead,
];

/// The states that only consumer groups have.
const CONSUMER_STATES: [GroupState; 2] = [GroupState::Assigning, GroupState::Reconciling];

pub(super) fn write(page: &mut Page, groups: &[Group], detail: Detail, now_ms: i64) {
    let all = Vec::from_iter(groups);
    // The names of Kafka's exporters cover no share groups.
    let consumers = Vec::from_iter(groups.iter().filter(|group| !group.is_share()));
    write_states(page, groups);
    write_members(page, "strandline_group_members", "group", &all);
    write_members(
        page,
        "kafka_consumergroup_members",
        "consumergroup",
        &consumers,
    );
    let ours = labelled(&all, "group", detail);
    write_ages(page, "strandline_group_lag_seconds", &ours, detail, now_ms);
    write_ages(
        page,
        "kafka_consumergroup_group_lag_seconds",
        &labelled(&consumers, "group", detail),
        detail,
        now_ms,
    );
    page.gauge(
        &["strandline_group_unknown_lags"],
        "Committed offsets whose lag in time is unknown in this scrape",
        ours.iter()
            .filter(|(_, at)| at.lag_ms(now_ms).is_none())
            .count(),
    );
    let names = [
        "strandline_group_committed_offset",
        "strandline_group_lag_records",
    ];
    write_offsets(page, names, &ours, detail);
    let names = [
        "kafka_consumergroup_current_offset",
        "kafka_consumergroup_lag",
    ];
    write_offsets(
        page,
        names,
        &labelled(&consumers, "consumergroup", detail),
        detail,
    );
    write_sums(page, &consumers);
    page.gauge(
        &["strandline_group_omitted_offsets"],
        "Committed offsets that have no series, because the page would be too large",
        groups.iter().map(|group| group.omitted).sum::<usize>(),
    );
}

fn labelled<'g>(groups: &[&'g Group], label: &str, detail: Detail) -> Vec<(Labels, &'g Position)> {
    let mut positions = Vec::new();
    for group in groups {
        let labels = Labels::of(label, &group.id);
        for at in &group.positions {
            let labels = labels.clone().and("topic", &at.topic);
            positions.push((detail.labels(labels, at.partition), at));
        }
    }
    positions
}

fn write_ages(
    page: &mut Page,
    name: &str,
    positions: &[(Labels, &Position)],
    detail: Detail,
    now_ms: i64,
) {
    let ages = positions
        .iter()
        .filter_map(|(labels, at)| Some((labels, at.lag_ms(now_ms)? as f64 / 1000.0)));
    let help = "Age of the first record after the committed offset";
    page.gauges(&[name], help, detail.fold(ages, f64::max));
}

fn write_offsets(
    page: &mut Page,
    [offset, lag]: [&str; 2],
    positions: &[(Labels, &Position)],
    detail: Detail,
) {
    // A partial sum would look like progress, or like a reset.
    let sums = |of: fn(&Position) -> Option<i64>| {
        let values = positions.iter().map(|(labels, at)| (labels, of(at)));
        let sums = detail.fold(values, |a, b| Some(a?.saturating_add(b?)));
        sums.into_iter().filter_map(|(l, sum)| Some((l, sum?)))
    };
    let help = "The offset that the group committed, or a share group's start offset";
    page.gauges(&[offset], help, sums(|at| at.offset));
    let help = "Offsets below the high watermark that the group has not completed";
    page.gauges(&[lag], help, sums(Position::lag));
}

fn write_sums(page: &mut Page, groups: &[&Group]) {
    let mut sums = Vec::new();
    for group in groups {
        for topic in group.positions.chunk_by(|a, b| a.topic == b.topic) {
            let labels = Labels::of("consumergroup", &group.id).and("topic", &topic[0].topic);
            // A partial sum would look like progress.
            let sum = topic
                .iter()
                .try_fold(0, |sum, at| at.lag()?.checked_add(sum));
            sums.extend(sum.map(|sum| (labels, sum)));
        }
    }
    let help = "Sum of the lags of a topic's partitions";
    page.gauges(&["kafka_consumergroup_lag_sum"], help, sums);
}

fn write_states(page: &mut Page, groups: &[Group]) {
    let count = |state| groups.iter().filter(|group| group.state == state).count();
    let help = "Groups that this broker coordinates";
    let states = STATES.into_iter().chain(CONSUMER_STATES);
    let counts = states.map(|state| (Labels::of("state", state.as_str()), count(state)));
    page.gauges(&["strandline_groups"], help, counts);
    let of_type = |kind: &'static str| groups.iter().filter(move |group| group.group_type == kind);
    let kinds = ["classic", "consumer", "share"]
        .map(|kind| (Labels::of("protocol", kind), of_type(kind).count()));
    page.gauges(&["strandline_groups_by_protocol"], help, kinds);
    // As in Kafka, these count only classic groups.
    let all = "kafka_coordinator_group_groupmetadatamanager_numgroups";
    page.gauge(&[all], help, of_type("classic").count());
    for state in STATES {
        let name = format!("{all}{}", state.as_str().to_ascii_lowercase());
        let count = of_type("classic")
            .filter(|group| group.state == state)
            .count();
        page.gauge(&[&name], "Groups in this state", count);
    }
    let state = |g: &Group| (Labels::of("group", &g.id).and("state", g.state.as_str()), 1);
    let help = "1 for the state that the group is in";
    page.gauges(&["strandline_group_state"], help, groups.iter().map(state));
}

fn write_members(page: &mut Page, name: &str, label: &str, groups: &[&Group]) {
    let members = groups.iter().map(|g| (Labels::of(label, &g.id), g.members));
    page.gauges(&[name], "Members of the group", members);
}
