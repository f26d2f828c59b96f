//! Sends each request to the broker that serves it, in a version that this broker supports.
//!
//! **Retries**: a command fails at once if it reaches no broker at its start. Afterwards,
//! [`Router::retry`] repeats a step with new metadata while its error is `Unavailable`.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use strandline_config::HostPort;
use strandline_env::Clock;
use strandline_net::{BrokerClient, CallError};
use strandline_node::text::printable;
use strandline_wire::messages::api_versions_response::ApiVersion;
use strandline_wire::messages::metadata_request::MetadataRequestTopic;
use strandline_wire::messages::metadata_response::MetadataResponseTopic;
use strandline_wire::messages::{
    ApiVersionsRequest, FindCoordinatorRequest, MetadataRequest, MetadataResponse,
};
use strandline_wire::{Request, StrBytes};

use crate::admin::client::{AdminError, CALL_TIMEOUT, Connector, RETRY_BACKOFF, RETRY_TIMEOUT};
use crate::admin::kafka::codes::{check, check_existing, only};
use crate::admin::kafka::versions;
use crate::admin::options::ConnectOptions;
use crate::exit::{Output, print_error};

const GREETING_TIMEOUT: Duration = Duration::from_secs(10);
const FIRST_BACKOFF: Duration = Duration::from_millis(25);
/// The user learns about the retries at this one, after about two seconds.
const EXPLAINED_RETRY: u32 = 8;

/// The receiver of a request.
#[derive(Debug, Clone, Copy)]
pub(crate) enum To<'a> {
    Any,
    Broker(i32),
    Controller,
    /// The coordinator of this group.
    Coordinator(&'a str),
}

pub(crate) struct Router {
    pub(crate) clock: Clock,
    connector: Connector,
    bootstrap: Vec<Rc<Node>>,
    brokers: RefCell<BTreeMap<i32, Rc<Node>>>,
    /// The leader of each partition by topic, or -1.
    leaders: RefCell<BTreeMap<String, Rc<[i32]>>>,
    has_connected: Cell<bool>,
    /// Makes each retry ask another broker, because one may have stale metadata.
    turn: Cell<usize>,
}

struct Node {
    client: BrokerClient,
    address: HostPort,
    /// Empty at first, and after a failure: the broker may return with another version.
    versions: RefCell<Vec<ApiVersion>>,
}

/// Runs a command against the cluster.
pub(crate) fn with_router(
    options: &ConnectOptions,
    command: impl AsyncFnOnce(&Router) -> Result<Output, AdminError>,
) -> Result<Output, AdminError> {
    let router = Router::new(options)?;
    block_on(Box::pin(command(&router)))
}

fn block_on(command: LocalBoxFuture<'_, Result<Output, AdminError>>) -> Result<Output, AdminError> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build()?.block_on(command)
}

/// Copies a string for a request.
pub(crate) fn string(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// Returns a request for these topics, or for all. It creates none.
pub(crate) fn metadata_request(topics: Option<&[&str]>) -> MetadataRequest {
    let topic = |name: &&str| MetadataRequestTopic::default().with_name(Some(string(name).into()));
    MetadataRequest::default()
        .with_topics(topics.map(|all| all.iter().map(topic).collect()))
        .with_allow_auto_topic_creation(false)
}

impl Router {
    fn new(options: &ConnectOptions) -> Result<Self, AdminError> {
        let connector = Connector::new(options)?;
        let bootstrap = options
            .bootstrap_server
            .iter()
            .map(|at| Node::new(&connector, at.clone()));
        Ok(Self {
            clock: Clock::system(),
            bootstrap: bootstrap.collect::<Result<_, _>>()?,
            connector,
            brokers: RefCell::default(),
            leaders: RefCell::default(),
            has_connected: Cell::new(false),
            turn: Cell::new(0),
        })
    }

    /// Repeats a step until it succeeds, fails finally, or has failed for a minute.
    pub(crate) async fn retry<T>(
        &self,
        mut step: impl AsyncFnMut() -> Result<T, AdminError>,
    ) -> Result<T, AdminError> {
        let (mut since, mut retries) = (None, 0);
        loop {
            let why = match step().await {
                Err(AdminError::Unavailable(why)) => why,
                result => return result,
            };
            if self.clock.since(*since.get_or_insert(self.clock.instant())) > RETRY_TIMEOUT {
                return Err(AdminError::Unavailable(why));
            }
            retries += 1;
            self.back_off(retries, &why).await;
        }
    }

    async fn back_off(&self, retries: u32, why: &str) {
        if retries == EXPLAINED_RETRY {
            let why = printable::text(why.as_bytes());
            print_error(&format!(
                "retrying for up to {} s: {why}",
                RETRY_TIMEOUT.as_secs()
            ));
        }
        self.forget_leaders();
        self.clock
            .sleep(RETRY_BACKOFF.min(FIRST_BACKOFF * retries * retries))
            .await;
    }

    pub(crate) fn forget_leaders(&self) {
        self.leaders.borrow_mut().clear();
        self.turn.set(self.turn.get() + 1);
    }

    /// Sends a request once.
    pub(crate) async fn send<R: Request>(
        &self,
        to: To<'_>,
        request: &R,
    ) -> Result<R::Response, AdminError> {
        Box::pin(self.find(to)).await?.call(request).await
    }

    /// Reads the brokers, and these topics or all.
    pub(crate) async fn metadata(
        &self,
        topics: Option<&[&str]>,
    ) -> Result<MetadataResponse, AdminError> {
        let response = self.any().await?.call(&metadata_request(topics)).await?;
        for it in &response.brokers {
            self.register(it.node_id.0, &it.host, it.port)?;
        }
        Ok(response)
    }

    /// Reads a topic that must exist. Its partitions are sorted, and there is at least one.
    pub(crate) async fn topic(&self, name: &str) -> Result<MetadataResponseTopic, AdminError> {
        let mut topic = only(self.metadata(Some(&[name])).await?.topics)?;
        check_existing(&format!("topic {name}"), topic.error_code, None)?;
        if topic.partitions.is_empty() {
            return Err(AdminError::Unavailable(format!(
                "topic {name} has no partitions yet"
            )));
        }
        topic
            .partitions
            .sort_unstable_by_key(|it| it.partition_index);
        Ok(topic)
    }

    /// Returns these partitions of a topic after checking them, or all if the list is empty.
    pub(crate) async fn partitions(
        &self,
        topic: &str,
        chosen: &[i32],
    ) -> Result<Vec<i32>, AdminError> {
        let all = 0..self.retry(async || self.leaders(topic).await).await?.len() as i32;
        if let Some(index) = chosen.iter().find(|it| !all.contains(it)) {
            return Err(AdminError::Refused(format!(
                "topic {topic} has no partition {index}: its last one is {}",
                all.end - 1
            )));
        }
        Ok(all
            .filter(|it| chosen.is_empty() || chosen.contains(it))
            .collect())
    }

    /// Groups partitions by their leader. A request for those without one fails as `Unavailable`.
    pub(crate) async fn by_leader(
        &self,
        topic: &str,
        partitions: &[i32],
    ) -> Result<BTreeMap<i32, Vec<i32>>, AdminError> {
        let (leaders, mut groups) = (self.leaders(topic).await?, BTreeMap::<_, Vec<_>>::new());
        for &index in partitions {
            let leader = leaders.get(index as usize).copied().unwrap_or(-1);
            groups.entry(leader).or_default().push(index);
        }
        Ok(groups)
    }

    /// Returns `true` if the command logs in with this credential.
    pub(crate) fn logs_in_as(&self, user: &str, mechanism: &str) -> bool {
        self.connector
            .login()
            .is_some_and(|it| (it.user(), it.mechanism()) == (user, mechanism))
    }

    async fn leaders(&self, topic: &str) -> Result<Rc<[i32]>, AdminError> {
        if let Some(known) = self.leaders.borrow().get(topic) {
            return Ok(Rc::clone(known));
        }
        let partitions = Box::pin(self.topic(topic)).await?.partitions;
        let leaders = partitions.iter().map(|it| it.leader_id.0).collect();
        self.leaders
            .borrow_mut()
            .insert(topic.to_owned(), Rc::clone(&leaders));
        Ok(leaders)
    }

    async fn find(&self, to: To<'_>) -> Result<Rc<Node>, AdminError> {
        let known = |id| self.brokers.borrow().get(&id).cloned();
        match to {
            To::Any => self.any().await,
            To::Broker(id) => known(id).ok_or_else(|| {
                AdminError::Unavailable("a partition has no live leader: 'topics describe' shows which, and --partition selects others".to_owned())
            }),
            To::Controller => match known(self.metadata(Some(&[])).await?.controller_id.0) {
                Some(node) => Ok(node),
                // Brokers forward to a controller that clients cannot reach.
                None => self.any().await,
            },
            To::Coordinator(group) => {
                let request = FindCoordinatorRequest::default().with_key(string(group));
                let it = self.any().await?.call(&request).await?;
                check(
                    &format!("group {group}"),
                    it.error_code,
                    it.error_message.as_deref(),
                )?;
                self.register(it.node_id.0, &it.host, it.port)
            }
        }
    }

    /// Returns a broker that responds, and prefers one that is connected.
    async fn any(&self) -> Result<Rc<Node>, AdminError> {
        let mut nodes = self.bootstrap.clone();
        nodes.extend(self.brokers.borrow().values().cloned());
        let turn = self.turn.get() % nodes.len().max(1);
        nodes.rotate_left(turn);
        if let Some(node) = nodes.iter().find(|it| !it.versions.borrow().is_empty()) {
            return Ok(Rc::clone(node));
        }
        let mut failures = Vec::new();
        for node in nodes {
            match node.greet().await {
                Ok(()) => {
                    self.has_connected.set(true);
                    return Ok(node);
                }
                Err(why) if !failures.contains(&why) => failures.push(why),
                Err(_) => {}
            }
        }
        Err(match self.has_connected.get() {
            true => AdminError::Unavailable(failures.join("; ")),
            false => AdminError::Unreachable(failures.join("; ")),
        })
    }

    fn register(&self, id: i32, host: &str, port: i32) -> Result<Rc<Node>, AdminError> {
        let invalid = |_| AdminError::Unavailable(format!("broker {id} advertises port {port}"));
        let address = HostPort {
            host: host.to_owned(),
            port: port.try_into().map_err(invalid)?,
        };
        let mut brokers = self.brokers.borrow_mut();
        let same = brokers
            .get(&id)
            .into_iter()
            .chain(&self.bootstrap)
            .find(|it| it.address == address);
        let node = same
            .cloned()
            .map_or_else(|| Node::new(&self.connector, address), Ok)?;
        brokers.insert(id, Rc::clone(&node));
        Ok(node)
    }
}

impl Node {
    fn new(connector: &Connector, address: HostPort) -> Result<Rc<Self>, AdminError> {
        Ok(Rc::new(Self {
            client: connector.client(&address)?,
            address,
            versions: RefCell::default(),
        }))
    }

    async fn call<R: Request>(&self, request: &R) -> Result<R::Response, AdminError> {
        Box::pin(self.greet())
            .await
            .map_err(AdminError::Unavailable)?;
        let version = versions::choose(R::KEY, &self.versions.borrow())?;
        let response = Box::pin(self.client.call(version, request, CALL_TIMEOUT)).await;
        response.map_err(|error| AdminError::Unavailable(self.fail(error)))
    }

    /// Learns the broker's versions.
    async fn greet(&self) -> Result<(), String> {
        if !self.versions.borrow().is_empty() {
            return Ok(());
        }
        let request = ApiVersionsRequest::default();
        let response = self.client.call(0, &request, GREETING_TIMEOUT).await;
        let versions = response.map_err(|error| self.fail(error))?.api_keys;
        // A listener with SASL responds to ApiVersions without a login, so try a second request.
        if let Ok(version) = versions::choose(MetadataRequest::KEY, &versions) {
            let request = metadata_request(Some(&[]));
            let response = self.client.call(version, &request, GREETING_TIMEOUT).await;
            response
                .map_err(|error| format!("{}; the listener may need a login", self.fail(error)))?;
        }
        self.versions.replace(versions);
        Ok(())
    }

    fn fail(&self, error: CallError) -> String {
        self.versions.take();
        match error {
            CallError::NotSent(why) => why,
            CallError::MaybeDone(why) => {
                format!("{}:{}: {why}", self.address.host, self.address.port)
            }
        }
    }
}
