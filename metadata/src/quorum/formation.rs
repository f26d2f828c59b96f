//! Decides whether a voter with an empty directory forms a cluster, joins a cluster or waits.
//!
//! **Consistency.** Only the voter with the lowest node id forms a cluster, and only after every
//! configured voter has reported an empty directory. A node that lost its disk therefore never
//! forms a second cluster.

use std::collections::BTreeMap;
use strandline_types::VoterAddress;

use crate::quorum::messages::Status;

/// The next step for a voter with an empty directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Step {
    /// A quorum exists, and this node should join it.
    Join {
        /// The cluster id.
        cluster_id: String,
        /// The `host:port` of the controller listeners to try: reported leaders first, then the
        /// members.
        addresses: Vec<String>,
    },
    /// This node forms the cluster.
    Form {
        /// The cluster id, if a voter already has one from an earlier attempt or from its settings.
        cluster_id: Option<String>,
        /// All voters, by raft id.
        voters: BTreeMap<u64, String>,
    },
    /// This node must retry later. The text describes the event that it is waiting for.
    Wait(String),
    /// The voters' settings or directories conflict, and an operator must fix them. The text
    /// describes the conflict.
    Conflict(String),
}

/// Returns the next step for the voter `own`. `statuses` holds the status of each other voter, or
/// `None` if it did not respond.
pub(crate) fn next_step(
    own: &Status,
    voters: &[VoterAddress],
    statuses: &[(VoterAddress, Option<Status>)],
) -> Step {
    let responses = || {
        statuses
            .iter()
            .filter_map(|(voter, status)| Some((voter, status.as_ref()?)))
    };
    let mut members = responses()
        .filter(|(_, status)| status.has_quorum)
        .peekable();
    if let Some((_, first)) = members.peek() {
        let cluster_id = first.cluster_id.clone().unwrap_or_default();
        let mut addresses = Vec::new();
        for (voter, status) in members {
            addresses.splice(0..0, status.leader.clone());
            addresses.push(voter.address.clone());
        }
        return Step::Join {
            cluster_id,
            addresses,
        };
    }
    for (voter, status) in responses() {
        if status.voters != own.voters {
            return Step::Conflict(format!(
                "controller.quorum.voters differs: '{}' here, '{}' on node {}",
                own.voters.join(","),
                status.voters.join(","),
                voter.node_id
            ));
        }
    }
    let ids = responses().map(|(_, status)| status).chain([own]);
    let mut ids: Vec<_> = ids.filter_map(|status| status.cluster_id.clone()).collect();
    ids.sort();
    ids.dedup();
    if ids.len() > 1 {
        return Step::Conflict(format!(
            "the voters' metadata directories belong to different clusters: {}",
            ids.join(", ")
        ));
    }
    let missing: Vec<_> = statuses
        .iter()
        .filter(|(_, status)| status.is_none())
        .map(|(voter, _)| voter.to_string())
        .collect();
    if !missing.is_empty() {
        return Step::Wait(format!("the voters {} to respond", missing.join(", ")));
    }
    let first = voters.iter().min_by_key(|voter| voter.node_id);
    if let Some(first) = first.filter(|first| first.node_id.0 != own.node_id) {
        return Step::Wait(format!("node {} to form the cluster", first.node_id));
    }
    let raft_id = |voter: &VoterAddress| {
        let other = responses().find(|(of, _)| *of == voter);
        other.map_or(own.raft_id, |(_, status)| status.raft_id)
    };
    Step::Form {
        cluster_id: ids.pop(),
        voters: voters.iter().map(|v| (raft_id(v), v.to_string())).collect(),
    }
}

/// Returns the statuses of the voters that are not `removed`. A removed voter's metadata is outdated.
pub(crate) fn without_removed(
    statuses: &[(VoterAddress, Option<Status>)],
    removed: &[VoterAddress],
) -> Vec<(VoterAddress, Option<Status>)> {
    let is_member = |voter: &VoterAddress| removed.iter().all(|gone| gone.node_id != voter.node_id);
    let members = statuses.iter().filter(|(voter, _)| is_member(voter));
    members.cloned().collect()
}

/// Returns `true` if `own` has the lowest id, and the others are empty and have its list of voters.
pub(crate) fn is_first_of_empty(own: &Status, statuses: &[(VoterAddress, Option<Status>)]) -> bool {
    statuses.iter().all(|(voter, status)| {
        let is_empty = |status: &Status| !status.has_quorum && status.voters == own.voters;
        voter.node_id.0 > own.node_id && status.as_ref().is_some_and(is_empty)
    })
}

/// Returns the last log entry of the voters that have metadata, if they are too few for a quorum and
/// `own` is the first of the empty voters. All voters must have responded.
pub(crate) fn minority_entry(
    own: &Status,
    statuses: &[(VoterAddress, Option<Status>)],
) -> Option<u64> {
    let all: Option<Vec<_>> = statuses.iter().map(|(_, status)| status.as_ref()).collect();
    let (members, empty): (Vec<_>, Vec<_>) = all?.into_iter().partition(|status| status.has_quorum);
    let lacks_majority =
        members.len() <= empty.len() && members.iter().all(|status| status.leader.is_none());
    let entries: Option<Vec<_>> = members.iter().map(|status| status.last_entry).collect();
    let is_first = empty.iter().all(|status| status.node_id > own.node_id);
    entries?
        .into_iter()
        .max()
        .filter(|_| lacks_majority && is_first)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn voters() -> Vec<VoterAddress> {
        let voter = |id: i32| format!("{id}@host{id}:9093").parse().unwrap();
        (1..=3).map(voter).collect()
    }

    fn empty(node_id: i32) -> Status {
        Status {
            node_id,
            raft_id: u64::try_from(node_id).unwrap() * 100,
            cluster_id: None,
            generation: 0,
            offset: -1,
            has_quorum: false,
            last_entry: None,
            now_ms: None,
            is_stalled: false,
            votes_alone: false,
            has_kafka_settings: None,
            enforces_acls: false,
            highest_level: 0,
            voters: voters().iter().map(ToString::to_string).collect(),
            leader: None,
        }
    }

    /// Returns the next step for node `own`. Voters missing from `others` do not respond.
    fn step(own: i32, others: Vec<Status>) -> Step {
        let of = |voter: VoterAddress| {
            let status = others
                .iter()
                .find(|s| s.node_id == voter.node_id.0)
                .cloned();
            (voter, status)
        };
        let others: Vec<_> = voters()
            .into_iter()
            .filter(|v| v.node_id.0 != own)
            .map(of)
            .collect();
        next_step(&empty(own), &voters(), &others)
    }

    #[test]
    fn the_first_voter_forms_the_cluster_when_all_are_empty() {
        let Step::Form { cluster_id, voters } = step(1, vec![empty(2), empty(3)]) else {
            panic!("not formed");
        };
        assert_eq!(cluster_id, None);
        let ids: Vec<_> = voters.into_iter().collect();
        assert_eq!(ids[1], (200, "2@host2:9093".to_owned()));
        assert_eq!(ids.len(), 3);
        assert!(matches!(step(2, vec![empty(1), empty(3)]), Step::Wait(_)));
    }

    #[test]
    fn formation_waits_for_a_missing_voter_and_reports_it() {
        let Step::Wait(text) = step(1, vec![empty(2)]) else {
            panic!("did not wait");
        };
        assert!(text.contains("3@host3:9093"), "{text}");
    }

    // The disk of node 1 was wiped.
    #[test]
    fn a_node_without_data_joins_the_cluster_that_exists() {
        let mut member = empty(2);
        member.has_quorum = true;
        member.cluster_id = Some("c".to_owned());
        member.leader = Some("host3:9093".to_owned());
        let joined = Step::Join {
            cluster_id: "c".to_owned(),
            addresses: vec!["host3:9093".to_owned(), "host2:9093".to_owned()],
        };
        assert_eq!(step(1, vec![member]), joined);
    }

    #[test]
    fn only_the_first_empty_voter_sees_a_leaderless_minority() {
        let member = |id| Status {
            has_quorum: true,
            last_entry: Some(7),
            ..empty(id)
        };
        let entry = |own, others: [Option<Status>; 2]| {
            let statuses: Vec<_> = voters().into_iter().zip(others).collect();
            minority_entry(&empty(own), &statuses)
        };
        assert_eq!(entry(2, [Some(member(1)), Some(empty(3))]), Some(7));
        assert_eq!(entry(3, [Some(member(1)), Some(empty(2))]), None);
        assert_eq!(entry(2, [Some(member(1)), Some(member(3))]), None);
        assert_eq!(entry(2, [Some(member(1)), None]), None);
    }

    #[test]
    fn a_removed_voter_is_not_awaited_and_its_metadata_does_not_count() {
        let outdated = Status {
            has_quorum: true,
            leader: Some("host2:9093".to_owned()),
            ..empty(1)
        };
        let [one, two, three] = voters().try_into().unwrap();
        let removed = [one.clone()];
        for first in [None, Some(empty(1)), Some(outdated)] {
            let is_first = |own, other: &VoterAddress, status, removed| {
                let statuses = [(one.clone(), first.clone()), (other.clone(), status)];
                is_first_of_empty(&empty(own), &without_removed(&statuses, removed))
            };
            assert!(is_first(2, &three, Some(empty(3)), &removed[..]));
            assert!(!is_first(2, &three, Some(empty(3)), &[]));
            assert!(!is_first(2, &three, None, &removed));
            assert!(!is_first(3, &two, Some(empty(2)), &removed));
        }
    }

    #[test]
    fn an_unfinished_attempt_keeps_its_cluster_id() {
        let mut with_id = empty(3);
        with_id.cluster_id = Some("c".to_owned());
        let formed = step(1, vec![empty(2), with_id.clone()]);
        assert!(matches!(formed, Step::Form { cluster_id: Some(id), .. } if id == "c"));
        let mut other = empty(2);
        other.cluster_id = Some("d".to_owned());
        assert!(matches!(step(1, vec![other, with_id]), Step::Conflict(_)));
    }

    #[test]
    fn different_voter_lists_are_reported_as_a_conflict() {
        let mut other = empty(2);
        other.voters.pop();
        let Step::Conflict(text) = step(1, vec![other, empty(3)]) else {
            panic!("no conflict");
        };
        assert!(text.contains("controller.quorum.voters differs"), "{text}");
    }
}
