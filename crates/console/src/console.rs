//! The state that all requests to a broker's console share.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use strandline_calls::Refusal;
use strandline_env::Shutdown;
use strandline_reports::cost::Statement;
use strandline_schemas::CurrentRegistry;
use strandline_security::HttpLogin;
use strandline_types::{BrokerId, CONSUMER_OFFSETS_TOPIC, Principal};
use tokio::sync::Semaphore;

use crate::access::logins::Login;
use crate::access::policy::{self, Cluster, Policy, is_loopback};
use crate::backend::Node;
use crate::error::{ApiError, ErrorKind};
use crate::reports::messages::Question;
use crate::reports::overview::{self, Overview};
use crate::reports::replays::Replays;
use crate::reports::reporter::Reporter;
use crate::slots::Slots;

pub(crate) const MAX_REQUESTS: usize = 64;
/// The requests that may hold a large file of keys at a time.
pub(crate) const MAX_LARGE_BODIES: usize = 4;
const MEMORY_PER_SCAN: u64 = 256 << 20;
/// The threads that decompress and filter records, for all scans together.
const DECODERS: usize = 2;
const SAMPLE_INTERVAL: Duration = Duration::from_secs(15);

/// A broker's console. It answers the other brokers even if this one does not serve it.
pub struct Console {
    pub(crate) node: Node,
    pub(crate) reporter: Arc<Reporter>,
    pub(crate) overview: Overview,
    pub(crate) requests: Arc<Semaphore>,
    pub(crate) large_bodies: Arc<Semaphore>,
    pub(crate) scans: Arc<Slots>,
    pub(crate) decoders: Arc<Semaphore>,
    pub(crate) registry: CurrentRegistry,
    pub(crate) metrics_login: Option<HttpLogin>,
    pub(crate) shutdown: Shutdown,
}

/// How a client has shown its identity. A long scan checks it repeatedly.
#[derive(Clone)]
pub(crate) enum Proof {
    Missing,
    /// The principal of a certificate, or the anonymous one.
    Connection(Principal),
    Header(Box<Login>),
    /// The broker that issued the session, and its secret.
    Cookie(BrokerId, String),
}

impl Console {
    /// Creates the console, and starts to sample the traffic and the groups' lag while it is on.
    pub fn start(node: Node, replays: Arc<Replays>, shutdown: &Shutdown) -> Arc<Self> {
        let config = node.host.config.get();
        let reporter = Arc::new(Reporter::new(node.clone(), replays));
        let max_scans = (config.strandline.memory_bytes / MEMORY_PER_SCAN).clamp(4, 32) as usize;
        let console = Arc::new(Self {
            overview: Overview::new(&reporter),
            requests: Arc::new(Semaphore::new(MAX_REQUESTS)),
            large_bodies: Arc::new(Semaphore::new(MAX_LARGE_BODIES)),
            scans: Slots::new(max_scans),
            decoders: Arc::new(Semaphore::new(DECODERS)),
            registry: strandline_schemas::schema_registry(&node.host.config, &node.host.clock),
            metrics_login: HttpLogin::of(&config.strandline),
            shutdown: shutdown.clone(),
            node,
            reporter,
        });
        if let Some(true) = config.strandline.console_enable
            && let Err(reason) = console.policy()
        {
            tracing::warn!(
                reason,
                "the console is off although strandline.console.enable is true"
            );
        }
        let own = Arc::clone(&console);
        console
            .node
            .host
            .tasks
            .spawn("sample the traffic and the lag", async move {
                own.shutdown.run_until(own.sample()).await;
            });
        console
    }

    /// Answers the console of another broker.
    ///
    /// # Errors
    /// Fails if the question is unknown, or if the answer needs an unavailable bucket.
    pub async fn answer(&self, question: &[u8]) -> Result<Bytes, Refusal> {
        let question = serde_json::from_slice(question).map_err(strandline_calls::unavailable)?;
        self.reporter
            .answer(question)
            .await
            .map_err(|error| Refusal::Unavailable(error.message))
    }

    /// Returns the current bill, and names the topics that the user `may_describe`. It needs DESCRIBE on the cluster.
    pub async fn cost(&self, may_describe: impl Fn(&str) -> bool) -> Statement {
        let image = self.node.metadata.image();
        let usage = Box::pin(overview::current_usage(&self.reporter, None)).await;
        usage.costs.statement(&image, may_describe)
    }

    /// Listeners can change at any time, so each request asks again.
    pub(crate) fn policy(&self) -> Result<Policy, String> {
        let image = self.node.metadata.image();
        let registered = || {
            image
                .cluster()
                .brokers()
                .flat_map(|broker| &broker.listeners)
        };
        let cluster = Cluster {
            is_on_loopback: registered().all(|listener| is_loopback(&listener.host))
                && self
                    .node
                    .backend
                    .bound()
                    .iter()
                    .all(|address| address.ip().to_canonical().is_loopback()),
            has_sasl: registered().any(|listener| listener.security_protocol.has_sasl()),
        };
        policy::decide(&self.node.host.config.get(), cluster)
    }

    pub(crate) async fn principal(&self, proof: &Proof) -> Result<Principal, ApiError> {
        let principal = match proof {
            Proof::Missing => return Err(ErrorKind::NotSignedIn.with("sign in as a Kafka user")),
            Proof::Connection(principal) => Some(principal.clone()),
            Proof::Header(login) => login.principal(&self.node),
            Proof::Cookie(issuer, secret) => {
                let user = self
                    .reporter
                    .ask::<Option<String>>(*issuer, &Question::Session(secret.clone()))
                    .await;
                user.ok().flatten().map(|name| Principal::user(&name))
            }
        };
        principal.ok_or_else(|| ErrorKind::NotSignedIn.with("the session has ended: sign in again"))
    }

    async fn sample(&self) {
        loop {
            self.node.host.clock.tick(SAMPLE_INTERVAL).await;
            self.reporter.meter.tick();
            if self.node.host.config.get().http_listener.is_none() || self.policy().is_err() {
                continue;
            }
            // A failure only leaves a gap in the plots.
            drop(self.overview.sample_traffic().await);
            let has_groups = self
                .node
                .metadata
                .image()
                .topics()
                .by_name(CONSUMER_OFFSETS_TOPIC)
                .is_some();
            if has_groups {
                drop(self.overview.groups().await);
            }
        }
    }
}

impl fmt::Debug for Console {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Console").finish_non_exhaustive()
    }
}
