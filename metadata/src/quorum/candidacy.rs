//! Decides whether a voter stands for election while its cluster is below the floor. Rule: U-4.
//!
//! A controller of this release raises the level, and below the floor it refuses most requests of
//! older brokers. A voter of an older release must therefore lead for as long as one remains.

use std::time::Duration;

use futures::future::join_all;
use strandline_types::VoterAddress;

use crate::floor::{self, FLOOR_METADATA_VERSION};
use crate::quorum::Quorum;
use crate::quorum::calls::fetch_status;
use crate::quorum::joiner::{STATUS_TIMEOUT, WaitLogger};
use crate::quorum::messages::Status;
use crate::quorum::rejoin::has_leader;
use crate::record::LATEST_METADATA_VERSION;

const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Allows or forbids this voter's candidacy, until the cluster has reached the floor.
pub(super) async fn follow_releases(quorum: &Quorum, own_raft_id: u64) {
    let clock = &quorum.peers.clock;
    let mut wait_logger = WaitLogger::new(clock.clone());
    loop {
        let image = quorum.node.image();
        if floor::is_reached(&image) {
            return quorum.node.set_may_stand(true);
        }
        let statuses = match floor::is_below(&image) {
            true => poll_other_voters(quorum, own_raft_id).await,
            false => Vec::new(),
        };
        let is_current = |status: &Status| status.highest_level >= LATEST_METADATA_VERSION;
        let awaited: Vec<_> = statuses
            .iter()
            .filter(|(_, status)| !status.as_ref().is_some_and(is_current))
            .map(|(voter, _)| voter.to_string())
            .collect();
        quorum.node.set_may_stand(awaited.is_empty());
        if !awaited.is_empty() && !has_leader(Some(image.cluster_id()), &statuses) {
            wait_logger.log(format!(
                "the cluster is below metadata level {FLOOR_METADATA_VERSION}, so this release leads it only when all voters \
                 run it, and {} do not: start them with this release, which also works with an empty disk, or return this \
                 node to its former release",
                awaited.join(", ")
            ));
        }
        clock.sleep(CHECK_INTERVAL).await;
    }
}

async fn poll_other_voters(
    quorum: &Quorum,
    own_raft_id: u64,
) -> Vec<(VoterAddress, Option<Status>)> {
    let members = quorum.node.voters().into_iter();
    let others = members.filter(|member| member.votes && member.raft_id != own_raft_id);
    let voters = others.filter_map(|member| {
        Some(VoterAddress {
            address: quorum.peers.address_of(&member.address)?,
            ..member.address.parse().ok()?
        })
    });
    join_all(voters.map(async |voter| {
        let status = fetch_status(&quorum.peers, &voter.address, STATUS_TIMEOUT).await;
        (voter, status)
    }))
    .await
}
