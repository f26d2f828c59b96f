//! The description of one group for one user.

use std::collections::HashMap;

use serde::{Deserialize, Serialize};

use crate::groups::causes::{self, Cause, Evidence};
use crate::groups::position::{Position, Total};
use crate::groups::report::{GroupReport, Member};

strandline_calls::calls! {
    /// Describes the group with this id, if it exists.
    pub DescribeGroup(String) -> Option<GroupView>, "group_lag";
}

/// A group with its lag. `strandline groups describe --json` prints it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct GroupView {
    /// The group id.
    pub group: String,
    /// `classic`, `consumer` or `share`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Kafka's name of its state.
    pub state: String,
    /// The sum of `partitions`.
    #[serde(flatten)]
    pub total: Total,
    /// Whether the group also reads topics that the user may not describe. The view omits them.
    pub has_hidden_topics: bool,
    /// The brokers that did not report. Lags or causes may be missing.
    pub silent_brokers: Vec<i32>,
    /// Why it lags, as far as the brokers know.
    pub causes: Vec<Cause>,
    /// The worst partition is first.
    pub partitions: Vec<Position>,
    /// Its active members.
    pub members: Vec<Member>,
}

impl GroupView {
    /// Builds the view from the part of a report that the user may see.
    pub fn new(mut report: GroupReport, evidence: &Evidence) -> Self {
        report
            .partitions
            .sort_by_key(|it| (it.is_unsubscribed, it.position.rank()));
        report.silent_brokers.sort_unstable();
        report.silent_brokers.dedup();
        let causes = causes::find(&report, evidence);
        let mut partitions = Vec::from_iter(report.partitions.into_iter().map(|it| it.position));
        add_readers(&mut partitions, &report.members, report.kind == "share");
        Self {
            group: report.name,
            kind: report.kind,
            state: report.state,
            total: Total::of(&partitions),
            has_hidden_topics: report.has_hidden_topics,
            silent_brokers: report.silent_brokers,
            causes,
            partitions,
            members: report.members,
        }
    }

    /// Returns `true` for a share group.
    pub fn is_share(&self) -> bool {
        self.kind == "share"
    }
}

fn add_readers(partitions: &mut [Position], members: &[Member], is_share: bool) {
    let mut readers = HashMap::<_, Vec<&Member>>::new();
    for member in members {
        for (topic, indexes) in &member.assignment {
            for index in indexes {
                let place = (topic.as_str(), *index);
                readers.entry(place).or_default().push(member);
            }
        }
    }
    for position in partitions {
        let found = readers.get(&(position.topic.as_str(), position.partition));
        let members = found.map_or(0, Vec::len);
        let owner = found.and_then(|all| all.first().copied());
        let owner = owner.filter(|_| !is_share);
        let member = owner.map(|owner| owner.member.clone());
        let client_id = owner.map(|owner| owner.client.clone());
        position.members = members;
        position.member = member;
        position.client_id = client_id;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn position(topic: &str, partition: i32, lag: i64, lag_ms: i64) -> Position {
        Position {
            topic: topic.into(),
            partition,
            lag: Some(lag),
            lag_ms: Some(lag_ms),
            ..Position::default()
        }
    }

    fn report(positions: impl IntoIterator<Item = Position>) -> GroupReport {
        GroupReport {
            partitions: positions.into_iter().map(Into::into).collect(),
            ..GroupReport::default()
        }
    }

    #[test]
    fn lost_records_are_worse_than_old_ones_and_those_worse_than_many() {
        let lossy = Position {
            deleted_unread: Some(1),
            ..position("t", 4, 0, 0)
        };
        let all = [
            position("t", 0, 0, 0),
            position("t", 1, 10, 2100),
            position("t", 2, 500, 2000),
            position("t", 3, 1, 600_000),
            lossy,
        ];
        let view = GroupView::new(report(all), &Evidence::default());
        let order = Vec::from_iter(view.partitions.iter().map(|it| it.partition));
        assert_eq!(order, [4, 3, 2, 1, 0]);
        assert_eq!((view.total.lag, view.total.deleted_unread), (Some(511), 1));
    }

    #[test]
    fn a_topic_that_the_group_no_longer_reads_is_last() {
        let mut report = report([position("old", 0, 900, 600_000), position("new", 0, 0, 0)]);
        report.partitions[0].is_unsubscribed = true;
        let view = GroupView::new(report, &Evidence::default());
        assert_eq!(view.partitions[0].topic, "new");
    }

    #[test]
    fn a_hidden_topic_leaves_only_a_flag() {
        let mut report = report([position("mine", 0, 5, 9), position("secret", 0, 7, 9)]);
        report.members.push(Member {
            member: "m".into(),
            assignment: ["mine", "secret"].map(|it| (it.into(), [0].into())).into(),
            ..Member::default()
        });
        report.retain_topics(|topic| topic == "mine");
        let view = GroupView::new(report, &Evidence::default());
        assert!(view.has_hidden_topics && !format!("{view:?}").contains("secret"));
        assert_eq!(view.total.lag, Some(5));
        assert_eq!(view.partitions[0].member.as_deref(), Some("m"));
    }
}
