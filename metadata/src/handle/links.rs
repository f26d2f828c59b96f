//! Tests new connections to the voters, and collects the voters' own results.

use std::sync::Weak;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use strandline_peer::PeerError;
use strandline_types::{BrokerId, VoterAddress};

use crate::handle::Metadata;
use crate::links::{BrokenLink, LinkTest};
use crate::peers::{self, LINKS};
use crate::quorum::messages::decode_json;

impl Metadata {
    /// Lets `test` answer the nodes that ask this voter.
    pub fn serve_links(&self, test: Weak<dyn LinkTest>) {
        self.member.peers().link_test.get_or_init(|| test);
    }

    /// Opens a new connection to each other voter, and returns those that fail.
    pub async fn broken_links_to_voters(&self, timeout: Duration) -> Vec<BrokenLink> {
        let tests = self.other_voters().map(|voter| async move {
            let error = peers::ping(&self.member.peers().fresh(voter), timeout)
                .await
                .err()?;
            Some(BrokenLink {
                from: self.directory.node_id(),
                to: voter.node_id,
                is_to_voter: true,
                is_rejected: matches!(error, PeerError::Rejected(_)),
                why: error.to_string(),
            })
        });
        join_all(tests).await.into_iter().flatten().collect()
    }

    /// Asks the other voters for their broken links through the established connections. Leaves out
    /// the voters that do not respond.
    pub async fn broken_links_of_voters(
        &self,
        timeout: Duration,
    ) -> Vec<(BrokerId, Vec<BrokenLink>)> {
        let questions = self.other_voters().map(|voter| async move {
            let client = self.member.peers().client(&voter.address);
            let response = client
                .call(Bytes::from_static(&[LINKS]), timeout)
                .await
                .ok()?;
            // The response of an earlier version is empty.
            Some((voter.node_id, decode_json(&response).unwrap_or_default()))
        });
        join_all(questions).await.into_iter().flatten().collect()
    }

    fn other_voters(&self) -> impl Iterator<Item = &VoterAddress> {
        let own = self.directory.node_id();
        self.member
            .peers()
            .voters
            .iter()
            .filter(move |it| it.node_id != own)
    }
}
