//! Tests new connections to the voters, and collects the voters' own results.

use std::sync::Weak;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use strandline_peer::PeerError;
use strandline_types::{BrokerId, VoterAddress};

use crate::handle::Metadata;
use crate::link_reports::{HOLD, LinkReport};
use crate::links::{BrokenLink, LinkTest};
use crate::peers::{self, LINK_REPORT, LINKS};
use crate::quorum::messages::{decode_json, encode_response};

/// The pause after a voter has not responded.
const RETRY: Duration = Duration::from_secs(1);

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

    /// Asks the brokers that do not vote for their broken links. Only a voter gets answers.
    pub async fn broken_links_of_observers(
        &self,
        timeout: Duration,
    ) -> Vec<(BrokerId, Vec<BrokenLink>)> {
        let peers = self.member.peers();
        peers.link_reports.survey(timeout, &peers.clock).await
    }

    /// Answers those questions of the voters, until the future is dropped. Returns at once on a voter.
    pub async fn report_links(&self, test: &dyn LinkTest) {
        let peers = self.member.peers();
        let from = self.directory.node_id();
        let is_observer = peers.voters.iter().all(|voter| voter.node_id != from);
        let each = self
            .other_voters()
            .filter(|_| is_observer)
            .map(async |voter| {
                let mut report = LinkReport {
                    from,
                    survey: 0,
                    broken: Vec::new(),
                };
                loop {
                    let request = [&[LINK_REPORT][..], &encode_response(&report)].concat();
                    match peers
                        .client(&voter.address)
                        .call(request.into(), 2 * HOLD)
                        .await
                        .map(|response| decode_json(&response))
                    {
                        Ok(Ok(survey)) if survey == report.survey => {}
                        Ok(Ok(survey)) => {
                            report.broken = test.own_broken_links().await;
                            report.survey = survey;
                        }
                        // An earlier version has responded.
                        Ok(Err(_)) => peers.clock.sleep(HOLD).await,
                        Err(_) => {
                            report.survey = 0;
                            peers.clock.sleep(RETRY).await;
                        }
                    }
                }
            });
        join_all(each).await;
    }

    fn other_voters(&self) -> impl Iterator<Item = &VoterAddress> {
        let own = self.directory.node_id();
        self.member
            .peers()
            .voters
            .iter()
            .filter(move |voter| voter.node_id != own)
    }
}
