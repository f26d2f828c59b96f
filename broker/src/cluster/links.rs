//! Tests whether the nodes can open new connections to each other, for `/may-stop` and the console.
//!
//! Each node tests its own connections when it is asked. The questions use established connections
//! where there are some, so a node also learns of the faults between the others.

mod survey;

use std::io::ErrorKind;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use futures::future::{BoxFuture, join_all};
use strandline_calls::Refusal;
use strandline_config::BrokerConfig;
use strandline_env::Clock;
use strandline_metadata::{BrokenLink, LinkTest, Metadata};
use strandline_security::TlsContexts;
use strandline_types::BrokerId;
use tokio::sync::Mutex;

use crate::cluster::peers::Peers;
pub(crate) use survey::Survey;

strandline_calls::calls! {
    /// Asks a broker for the caller's principal, if that lacks ClusterAction.
    pub(crate) TestLogin -> Option<String>, "test_login";
    /// Asks a broker which of its new connections fail.
    pub(crate) ListBrokenLinks -> Vec<BrokenLink>, "broken_links";
}

const TEST_TIMEOUT: Duration = Duration::from_millis(1500);
const ASK_TIMEOUT: Duration = Duration::from_millis(2500);
/// A node repeats its tests at most this often, because `/may-stop` needs no login.
const MIN_INTERVAL: Duration = Duration::from_secs(2);

/// A broker's connections for the tests and for the questions.
#[derive(Debug)]
pub(crate) struct BrokerPeers {
    pub(crate) tests: Peers,
    pub(crate) questions: Peers,
}

/// One node's tests.
#[derive(Debug)]
pub(crate) struct Links {
    me: BrokerId,
    is_in_cluster: bool,
    voters: Vec<BrokerId>,
    metadata: Metadata,
    pub(crate) tls: Arc<TlsContexts>,
    /// `None` on a node that is only a controller.
    peers: Option<BrokerPeers>,
    clock: Clock,
    own: Mutex<Option<(Instant, Vec<BrokenLink>)>>,
    all: Mutex<Option<(Instant, Survey)>>,
}

impl Links {
    /// Starts answering the other nodes.
    pub(crate) fn start(
        config: &BrokerConfig,
        metadata: &Metadata,
        tls: &Arc<TlsContexts>,
        peers: Option<BrokerPeers>,
        clock: &Clock,
    ) -> Arc<Self> {
        let links = Arc::new(Self {
            me: BrokerId(config.settings.node_id),
            is_in_cluster: config.is_in_cluster(),
            voters: config.voters.iter().map(|voter| voter.node_id).collect(),
            metadata: metadata.clone(),
            tls: Arc::clone(tls),
            peers,
            clock: clock.clone(),
            own: Mutex::default(),
            all: Mutex::default(),
        });
        metadata.serve_links(Arc::downgrade(&links) as Weak<dyn LinkTest>);
        links
    }

    /// Returns the results of all nodes. Reuses a result without faults up to `max_age`.
    pub(crate) async fn survey(&self, max_age: Duration) -> Survey {
        if !self.is_in_cluster {
            return Survey::default();
        }
        let mut all = self.all.lock().await;
        if let Some((at, survey)) = &*all {
            let max_age = if survey.broken.is_empty() {
                max_age
            } else {
                Duration::ZERO
            };
            if self.clock.since(*at) < max_age.max(MIN_INTERVAL) {
                return survey.clone();
            }
        }
        let (own, mut answers, of_brokers) = tokio::join!(
            self.own_broken_links(),
            self.metadata.broken_links_of_voters(ASK_TIMEOUT),
            self.ask_brokers(),
        );
        answers.extend(of_brokers);
        answers.push((self.me, own));
        let survey = Survey::of(answers, &self.alive_without_vote());
        *all = Some((self.clock.instant(), survey.clone()));
        survey
    }

    /// Answers the questions of the nodes that are only controllers, until the future is dropped.
    pub(crate) async fn report(self: Arc<Self>) {
        self.metadata.report_links(&*self).await;
    }

    fn other_brokers(&self) -> Vec<BrokerId> {
        let image = self.metadata.image();
        let alive = image.cluster().brokers().filter(|broker| broker.is_alive());
        alive
            .map(|broker| broker.id)
            .filter(|id| *id != self.me)
            .collect()
    }

    /// Returns the other live brokers that do not vote. A voter answers through its controller listener.
    fn alive_without_vote(&self) -> Vec<BrokerId> {
        let mut alive = self.other_brokers();
        alive.retain(|id| !self.voters.contains(id));
        alive
    }

    async fn ask_brokers(&self) -> Vec<(BrokerId, Vec<BrokenLink>)> {
        let Some(peers) = &self.peers else {
            return self.metadata.broken_links_of_observers(ASK_TIMEOUT).await;
        };
        let questions = self.other_brokers().into_iter().map(|id| async move {
            Some((
                id,
                peers
                    .questions
                    .ask(id, &ListBrokenLinks, ASK_TIMEOUT)
                    .await
                    .ok()?,
            ))
        });
        join_all(questions).await.into_iter().flatten().collect()
    }

    async fn test_brokers(&self) -> Vec<BrokenLink> {
        let Some(BrokerPeers { tests, .. }) = &self.peers else {
            return Vec::new();
        };
        let each = self.other_brokers().into_iter().map(|to| async move {
            let failure = self.clock.timeout(TEST_TIMEOUT, log_in(tests, to)).await;
            tests.disconnect(to);
            let (is_rejected, why) = failure
                .unwrap_or(Err((false, "timed out".to_owned())))
                .err()?;
            Some(BrokenLink {
                from: self.me,
                to,
                is_to_voter: false,
                is_rejected,
                why,
            })
        });
        join_all(each).await.into_iter().flatten().collect()
    }
}

impl LinkTest for Links {
    fn own_broken_links(&self) -> BoxFuture<'_, Vec<BrokenLink>> {
        Box::pin(async {
            let mut own = self.own.lock().await;
            if let Some((at, links)) = &*own
                && self.clock.since(*at) < MIN_INTERVAL
            {
                return links.clone();
            }
            let (mut links, to_brokers) = tokio::join!(
                self.metadata.broken_links_to_voters(TEST_TIMEOUT),
                self.test_brokers()
            );
            links.extend(to_brokers);
            *own = Some((self.clock.instant(), links.clone()));
            links
        })
    }
}

/// Returns why a broker rejects a new connection, or `None` if it accepts it or does not respond.
pub(crate) async fn rejection(peers: &Peers, to: BrokerId, clock: &Clock) -> Option<String> {
    let (is_rejected, why) = clock
        .timeout(TEST_TIMEOUT, log_in(peers, to))
        .await
        .ok()?
        .err()?;
    is_rejected.then_some(why)
}

/// Fails with whether the other broker has responded, and with the cause.
async fn log_in(peers: &Peers, to: BrokerId) -> Result<(), (bool, String)> {
    peers.connect(to).await.map_err(|error| {
        let is_rejected = matches!(
            error.kind(),
            ErrorKind::InvalidData | ErrorKind::PermissionDenied
        );
        (is_rejected, error.to_string())
    })?;
    let login = match peers.ask_for_itself(to, &TestLogin, TEST_TIMEOUT).await {
        Ok(Some(principal)) => principal,
        Err(Refusal::Denied(_)) => "its login".to_owned(),
        Ok(None) | Err(_) => return Ok(()),
    };
    Err((
        true,
        format!("{login} lacks ClusterAction on the cluster: add an ACL, or add it to super.users"),
    ))
}
