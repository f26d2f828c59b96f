//! Decides how a voter with an existing log rejoins its quorum, based on the other voters' status.
//!
//! A voter that was rolled back, copied or wiped joins with an empty log and a new
//! [`RaftId`](crate::directory::RaftId). It moves its old log aside only after a leader has
//! responded. Without a leader, that log may be the last copy of the metadata, for example if all
//! voters were restored from backups.

use strandline_types::VoterAddress;

use crate::quorum::messages::Status;

/// The reason logged while a possibly outdated voter waits.
const OUTDATED: &str = "this metadata directory is a copy or was restored, and other voters may have newer metadata: waiting for them. If \
                        they are permanently lost, run 'strandline metadata recover' to start a new quorum from this node";

/// The state of this node's log.
#[derive(Debug, Clone, Copy)]
pub(super) struct OwnLog {
    /// How many times the quorum was recovered from a surviving voter.
    pub(super) generation: u64,
    /// Index of the last entry, -1 for none.
    pub(super) last_entry: i64,
    /// Whether the directory was copied or restored.
    pub(super) is_copy: bool,
    /// Whether the membership in the log lists no other voter.
    pub(super) votes_alone: bool,
    /// Whether this process has just helped to form the cluster. It may have voted, but may not have
    /// received the membership yet.
    pub(super) is_forming: bool,
}

/// The next step for a rejoining voter.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum RejoinStep {
    /// Vote with the existing log.
    Enter,
    /// Move the log aside and join with a new id.
    Renew,
    /// Send a join request to one of these leaders.
    Join(Vec<String>),
    /// Poll the other voters again. The text is the reason for waiting.
    Wait(String),
}

/// A restarted node may report a stale leader, so only a node's report about itself counts.
pub(super) fn leads(voter: &VoterAddress, status: &Status) -> bool {
    status.has_quorum && status.leader.as_ref() == Some(&voter.address)
}

/// Returns `true` if one of the other voters leads this cluster.
pub(super) fn has_leader(
    cluster_id: Option<&str>,
    statuses: &[(VoterAddress, Option<Status>)],
) -> bool {
    statuses.iter().any(|(voter, status)| {
        status.as_ref().is_some_and(|status| {
            leads(voter, status) && status.cluster_id.as_deref() == cluster_id
        })
    })
}

/// Returns the next step. `statuses` holds the status of each other voter, or `None` if it did not
/// respond.
pub(super) fn rejoin_step(own: &OwnLog, statuses: &[(VoterAddress, Option<Status>)]) -> RejoinStep {
    let responses = || {
        let responses = statuses.iter();
        responses.filter_map(|(voter, status)| Some((voter, status.as_ref()?)))
    };
    let members = || responses().filter(|(_, status)| status.has_quorum);
    if let Some((voter, status)) = members().find(|(_, s)| s.generation > own.generation) {
        // Keep the log until the newer quorum has a leader.
        return match status.leader {
            Some(_) => RejoinStep::Renew,
            None => RejoinStep::Wait(format!(
                "the metadata was recovered on {voter}: waiting for that node to become the leader"
            )),
        };
    }
    let leaders = || members().filter(|(voter, status)| leads(voter, status));
    if let Some((voter, _)) = leaders().find(|(_, s)| s.generation < own.generation) {
        return RejoinStep::Wait(format!(
            "the metadata was recovered on this node, but {voter} still leads the old quorum. To rejoin the old \
             quorum, empty this metadata directory; to keep the recovered metadata, stop the other voters"
        ));
    }
    let was_alone = own.votes_alone && !own.is_forming;
    if leaders().next().is_some() {
        if own.is_copy || was_alone {
            return RejoinStep::Renew;
        }
        return RejoinStep::Join(leaders().map(|(voter, _)| voter.address.clone()).collect());
    }
    // Each of them would elect itself. A voter reports its status before it polls, so at least one sees the other.
    let rival = responses().find(|(_, s)| s.votes_alone && s.generation == own.generation);
    if let Some((voter, _)) = rival.filter(|_| was_alone && own.generation > 0) {
        return RejoinStep::Wait(format!(
            "the metadata was recovered both on this node and on {voter}: stop all voters except the one with \
             the newest metadata, and start them again when it is ready"
        ));
    }
    // The log may date from when this node was the only voter, although the quorum has since grown.
    // A member with newer entries reveals that case.
    let is_outdated = was_alone && members().any(|(_, s)| s.offset > own.last_entry);
    let is_only_copy = own.votes_alone && responses().count() == statuses.len();
    if is_outdated || own.is_copy && !is_only_copy {
        return RejoinStep::Wait(OUTDATED.to_owned());
    }
    RejoinStep::Enter
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: OwnLog = OwnLog {
        generation: 0,
        last_entry: 100,
        is_copy: false,
        votes_alone: false,
        is_forming: false,
    };

    fn address(node: i32) -> String {
        format!("h{node}:9093")
    }

    /// Returns the status of a voter at offset 100 with no leader, after applying `change`.
    fn voter_status(node: i32, change: impl FnOnce(&mut Status)) -> (VoterAddress, Option<Status>) {
        let mut status = Status {
            node_id: node,
            raft_id: 7,
            cluster_id: Some("c".into()),
            generation: 0,
            offset: 100,
            has_quorum: true,
            last_entry: None,
            now_ms: None,
            is_stalled: false,
            votes_alone: false,
            has_kafka_settings: None,
            enforces_acls: false,
            highest_level: 0,
            voters: Vec::new(),
            leader: None,
        };
        change(&mut status);
        let voter = format!("{node}@{}", address(node)).parse().unwrap();
        (voter, Some(status))
    }

    fn silent(node: i32) -> (VoterAddress, Option<Status>) {
        (voter_status(node, |_| ()).0, None)
    }

    fn leads(node: i32) -> impl FnOnce(&mut Status) {
        move |status| status.leader = Some(address(node))
    }

    #[test]
    fn a_voter_of_a_new_cluster_keeps_its_id_before_it_has_the_membership() {
        let statuses = [voter_status(1, |status| status.leader = Some(address(1)))];
        let own = OwnLog {
            last_entry: -1,
            votes_alone: true,
            is_forming: true,
            ..OWN
        };
        let join = RejoinStep::Join(vec![address(1)]);
        assert_eq!(rejoin_step(&own, &statuses), join);
        // During an election, the others' newer entries do not make it an outdated copy.
        let electing = [voter_status(1, |_| ())];
        assert_eq!(rejoin_step(&own, &electing), RejoinStep::Enter);
    }

    #[test]
    fn restarted_voter_sends_a_join_request_only_if_a_leader_responds() {
        assert_eq!(
            rejoin_step(&OWN, &[silent(2), silent(3)]),
            RejoinStep::Enter
        );
        // Node 3 reports node 2 as the leader, but that may be stale.
        let old = [silent(2), voter_status(3, leads(2))];
        assert_eq!(rejoin_step(&OWN, &old), RejoinStep::Enter);
        let led = [voter_status(2, leads(2)), voter_status(3, leads(2))];
        assert_eq!(rejoin_step(&OWN, &led), RejoinStep::Join(vec![address(2)]));
    }

    #[test]
    fn copied_directory_keeps_its_log_until_a_leader_responds() {
        let copy = OwnLog {
            is_copy: true,
            ..OWN
        };
        let led = [voter_status(2, leads(2)), silent(3)];
        assert_eq!(rejoin_step(&copy, &led), RejoinStep::Renew);
        for others in [
            [silent(2), silent(3)],
            [voter_status(2, |_| ()), voter_status(3, |_| ())],
        ] {
            assert!(matches!(rejoin_step(&copy, &others), RejoinStep::Wait(_)));
        }
    }

    #[test]
    fn outdated_standalone_voter_never_forms_a_second_quorum() {
        for is_copy in [false, true] {
            let old = OwnLog {
                is_copy,
                votes_alone: true,
                ..OWN
            };
            let led = [voter_status(2, leads(2)), silent(3)];
            assert_eq!(rejoin_step(&old, &led), RejoinStep::Renew);
            let newer = [
                voter_status(2, |s| s.offset = 101),
                voter_status(3, |s| s.offset = 101),
            ];
            assert!(matches!(rejoin_step(&old, &newer), RejoinStep::Wait(_)));
            // The other nodes are empty, so a single-node cluster is being expanded.
            let empty = |status: &mut Status| status.has_quorum = false;
            let grown = [voter_status(2, empty), voter_status(3, empty)];
            assert_eq!(rejoin_step(&old, &grown), RejoinStep::Enter);
        }
    }

    #[test]
    fn newer_generation_wins_once_it_has_a_leader() {
        let recovered = |leader: Option<i32>| {
            voter_status(2, |status| {
                status.generation = 1;
                status.leader = leader.map(address);
            })
        };
        let waits = rejoin_step(&OWN, &[recovered(None), voter_status(3, leads(3))]);
        assert!(matches!(waits, RejoinStep::Wait(_)));
        let renews = rejoin_step(&OWN, &[recovered(Some(2)), voter_status(3, leads(3))]);
        assert_eq!(renews, RejoinStep::Renew);
        let own = OwnLog {
            generation: 1,
            votes_alone: true,
            ..OWN
        };
        let beside_old = rejoin_step(&own, &[voter_status(2, leads(2)), silent(3)]);
        assert!(matches!(beside_old, RejoinStep::Wait(why) if why.contains("still leads")));
    }
}
