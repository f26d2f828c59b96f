//! Carries a broker's questions about the others' health.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use strandline_hosting::health::{Answer, NoAnswer, PeerBrokers, Question};
use strandline_metadata::{HandOver, Metadata, RequestError};
use strandline_types::BrokerId;

use crate::cluster::last_contact::LastContact;
use crate::cluster::peers::Peers;

strandline_calls::calls! {
    /// Asks a broker about its health.
    pub(crate) AskHealth(Question) -> Answer, "health";
}

const TIMEOUT: Duration = Duration::from_secs(2);
/// The other broker tests the store for up to 10 s.
const STORE_TIMEOUT: Duration = Duration::from_secs(12);

/// The connections for the questions.
#[derive(Debug)]
pub(crate) struct HealthQueries {
    pub(crate) quick: Peers,
    /// For [`Question::Store`], which would delay the other answers.
    pub(crate) slow: Peers,
    /// For [`Question::Ping`], because two brokers may wait for each other's call.
    pub(crate) pings: Peers,
    /// For [`Question::Relieve`], which is frequent and must not wait.
    pub(crate) urgent_peers: Peers,
    /// For the questions about stored records, whose answers can be large.
    pub(crate) repairs: Peers,
    pub(crate) last_contact: Arc<LastContact>,
    pub(crate) metadata: Metadata,
}

impl PeerBrokers for HealthQueries {
    fn ask(&self, broker: BrokerId, question: Question) -> BoxFuture<'_, Result<Answer, NoAnswer>> {
        Box::pin(async move {
            let (peers, timeout) = match question {
                Question::Store => (&self.slow, STORE_TIMEOUT),
                Question::Batches { .. } | Question::Listed(_) => (&self.repairs, STORE_TIMEOUT),
                Question::Damaged { .. } | Question::Intact(..) | Question::Chains(_) => {
                    (&self.repairs, TIMEOUT)
                }
                Question::Ping => (&self.pings, TIMEOUT / 2),
                Question::Relieve(..) | Question::TakeCut => (&self.urgent_peers, TIMEOUT),
                Question::Disks
                | Question::LocalStart(..)
                | Question::TieredEnd { .. }
                | Question::LogStart { .. }
                | Question::CallBack(_) => (&self.quick, TIMEOUT),
            };
            let answer = peers
                .ask_for_itself(broker, &AskHealth(question), timeout)
                .await;
            // A broker also refuses the question until it has learned of this broker's registration.
            answer.map_err(|_| NoAnswer)
        })
    }

    fn is_silent(&self, broker: BrokerId) -> bool {
        self.last_contact.is_silent(broker)
    }

    fn hand_over(&self, request: HandOver) -> BoxFuture<'_, Result<bool, RequestError>> {
        Box::pin(self.metadata.hand_over_partition(request))
    }
}
