//! Sends each request to the broker that serves it, in a version that this broker supports. Rules: OC-23.
//!
//! **Retries**: the router repeats only its own requests for metadata. [`Router::retry`] repeats a
//! caller's step with new metadata, but fails at once if no broker has ever responded.
//! **Cancellation**: dropping a call does not cancel its request.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::StreamExt;
use futures::future::BoxFuture;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use strandline_config::HostPort;
use strandline_env::Clock;
use strandline_types::{METADATA_VERSION, TopicId};
use strandline_wire::messages::metadata_request::MetadataRequestTopic;
use strandline_wire::messages::metadata_response::MetadataResponseTopic;
use strandline_wire::messages::{
    ApiVersionsRequest, FindCoordinatorRequest, MetadataRequest, MetadataResponse,
};

use crate::client::{Client, Message, RequestMode, Retry, To, string};
use crate::error::{Error, Result, check, check_existing, check_group, only};
use crate::link::{Identity, Link, MAX_SILENCE};
use crate::routes::Routes;
use crate::transport::{Sockets, Transport};
use crate::versions::{self, Oldest};

/// How long a live broker may take. A fetch may cross a slow link, or wait out a quota.
const CALL_TIMEOUT: Duration = Duration::from_secs(40);
/// How long a candidate has before the router also asks the next one.
const HEAD_START: Duration = Duration::from_millis(200);

/// The client of a remote cluster.
#[derive(Debug)]
pub struct Router<T: Transport = Sockets> {
    /// Opens its connections.
    pub transport: T,
    settings: Settings,
    /// An advertised address may lead to another cluster, for example if the command uses a port forward.
    first_cluster_id: OnceLock<String>,
    clock: Clock,
    routes: Mutex<Routes>,
    links: Mutex<Vec<Arc<Link<T>>>>,
}

/// What differs between the users of a [`Router`].
#[derive(Debug)]
pub struct Settings {
    /// The only cluster that may respond. `None` stands for the first one that does.
    pub cluster_id: Option<String>,
    /// Restricts the APIs and their versions.
    pub oldest: Oldest,
    /// Learns of each retry, with its number.
    pub on_retry: fn(u32, &Error),
}

impl<T: Transport> Router<T> {
    /// Does not connect yet.
    pub fn new(bootstrap: Vec<HostPort>, transport: T, settings: Settings, clock: Clock) -> Self {
        let routes = Mutex::new(Routes::new(bootstrap));
        let links = Mutex::default();
        Self {
            transport,
            settings,
            first_cluster_id: OnceLock::new(),
            clock,
            routes,
            links,
        }
    }

    /// Repeats a step until it succeeds, fails finally, or has failed for a minute.
    pub async fn retry<V>(&self, mut step: impl AsyncFnMut() -> Result<V>) -> Result<V> {
        let mut retry = Retry::default();
        loop {
            match step().await {
                Err(error) => retry.after(error, self).await?,
                done => return done,
            }
        }
    }

    /// Like [`Router::retry`], for a change that the cluster refuses the second time. A failure then
    /// says whether an earlier attempt may have succeeded.
    pub async fn change<V>(&self, mut step: impl AsyncFnMut() -> Result<V>) -> Result<V> {
        let mut may_be_done = false;
        let mut note = |error: &Error| may_be_done |= error.may_have_run();
        let attempt = async || step().await.inspect_err(&mut note);
        match self.retry(attempt).await {
            Err(error) if may_be_done => Err(Error::Refused(format!(
                "{error}; an attempt was not confirmed, and may have made the change: check before you repeat it"
            ))),
            result => result,
        }
    }

    /// Makes the next request read new metadata, from another broker.
    pub fn refresh(&self) {
        self.routes.lock().refresh();
    }

    /// Makes later requests use new connections, so that a dropped call does not delay them.
    pub fn disconnect(&self) {
        self.links.lock().clear();
    }

    /// Returns the ids of the brokers in the last metadata.
    pub fn brokers(&self) -> Vec<i32> {
        self.routes.lock().brokers.keys().copied().collect()
    }

    /// Connects if necessary. Returns the cluster's id, and the address of a broker that responds.
    pub async fn identify(&self) -> Result<(String, HostPort)> {
        let address = self.find(To::Any).await?.address.clone();
        Ok((self.cluster_id().to_owned(), address))
    }

    /// Returns the version in which a request would be sent.
    pub async fn version<R: Message>(&self, to: To<'_>) -> Result<i16> {
        self.version_in::<R>(to, RequestMode::Plain).await
    }

    pub(crate) async fn version_in<R: Message>(
        &self,
        to: To<'_>,
        mode: RequestMode,
    ) -> Result<i16> {
        let link = self.find(to).await?;
        versions::choose(R::KEY, mode, self.settings.oldest, &link.versions)
    }

    /// Reads the brokers, and these topics or all.
    pub async fn metadata(&self, topics: Option<&[&str]>) -> Result<MetadataResponse> {
        self.read_metadata(&metadata_request(topics)).await
    }

    /// Sends a request for metadata, and follows the brokers in the response.
    pub async fn read_metadata(&self, request: &MetadataRequest) -> Result<MetadataResponse> {
        let link = self.find(To::Any).await?;
        let response = match self.metadata_of(&link, request).await {
            // The broker may have stopped since the last request.
            Err(_) => self.metadata_of(&self.find(To::Any).await?, request).await,
            response => response,
        };
        response.inspect(|metadata| self.follow(metadata))
    }

    /// Reads a topic that must exist. Its partitions are sorted, and there is at least one.
    pub async fn topic(&self, name: &str) -> Result<MetadataResponseTopic> {
        let mut topic = only(self.metadata(Some(&[name])).await?.topics)?;
        check_existing(&format!("topic {name}"), topic.error_code, None)?;
        self.check_pin(name, &topic)?;
        if topic.partitions.is_empty() {
            return Err(Error::Unavailable(format!(
                "topic {name} has no partitions yet"
            )));
        }
        topic
            .partitions
            .sort_unstable_by_key(|partition| partition.partition_index);
        Ok(topic)
    }

    /// Binds a name to the topic that has it now, because an offset means nothing in a later one.
    /// Reading the metadata of a later one then fails with [`Error::Refused`].
    pub async fn pin_topic(&self, name: &str) -> Result<()> {
        let id = TopicId(self.retry(async || self.topic(name).await).await?.topic_id);
        self.routes.lock().pinned.insert(name.to_owned(), id);
        Ok(())
    }

    /// Returns zero if the topic is not pinned, or the cluster has no topic ids.
    pub fn pinned_id(&self, name: &str) -> TopicId {
        let id = self.routes.lock().pinned.get(name).copied();
        id.unwrap_or(TopicId::ZERO)
    }

    /// Fails unless this broker still knows the pinned topic under its name. Success after a
    /// request by name shows that the request has reached the right topic.
    pub async fn confirm_topic(&self, to: To<'_>, name: &str) -> Result<()> {
        if self.pinned_id(name).is_zero() {
            return Ok(());
        }
        let response = self.send(to, &metadata_request(Some(&[name]))).await?;
        let topic = only(response.topics)?;
        self.check_pin(name, &topic)?;
        // This broker may learn of a new topic later than others, so an unknown one is retriable.
        check(&format!("topic {name}"), topic.error_code, None)
    }

    /// Is empty until a broker has responded.
    fn cluster_id(&self) -> &str {
        let given = self.settings.cluster_id.as_ref();
        given
            .or(self.first_cluster_id.get())
            .map_or("", String::as_str)
    }

    fn check_pin(&self, name: &str, topic: &MetadataResponseTopic) -> Result<()> {
        let pinned = self.pinned_id(name);
        let found = TopicId(topic.topic_id);
        if pinned.is_zero() || found.is_zero() || found == pinned {
            return Ok(());
        }
        Err(Error::Refused(format!(
            "topic {name} was deleted and created again, so its offsets have started over: run the command again to read the new topic"
        )))
    }

    fn find<'a>(&'a self, to: To<'a>) -> BoxFuture<'a, Result<Arc<Link<T>>>> {
        Box::pin(async move {
            match to {
                To::Any => self.any().await,
                To::Broker(id) => {
                    let known = self.routes.lock().brokers.get(&id).cloned();
                    let missing = || Error::NoLeader("a partition".to_owned());
                    self.link_to(id, &known.ok_or_else(missing)?).await
                }
                To::Controller => {
                    let id = self.metadata(Some(&[])).await?.controller_id.0;
                    match self.find(To::Broker(id)).await {
                        // Brokers forward to a controller that clients cannot reach.
                        Err(_) => self.any().await,
                        link => link,
                    }
                }
                To::Coordinator(group) => {
                    let request = FindCoordinatorRequest::default().with_key(string(group));
                    let response = self.send(To::Any, &request).await?;
                    check_group(
                        group,
                        response.error_code,
                        response.error_message.as_deref(),
                    )?;
                    let at = address(&response.host, response.port);
                    self.link_to(response.node_id.0, &at).await
                }
            }
        })
    }

    /// Returns the first candidate that responds.
    async fn any(&self) -> Result<Arc<Link<T>>> {
        let candidates = self.routes.lock().candidates.clone();
        let mut attempts = FuturesUnordered::new();
        for (turn, address) in (0..).zip(candidates) {
            attempts.push(async move {
                if turn > 0 {
                    self.clock.sleep(HEAD_START * turn).await;
                }
                self.link(&address).await
            });
        }
        let mut failures = Vec::new();
        while let Some(attempt) = attempts.next().await {
            match attempt {
                Ok(link) => {
                    self.routes.lock().prefer(&link.address);
                    return Ok(link);
                }
                Err(error @ Error::Unsupported(_)) if attempts.is_empty() => return Err(error),
                Err(error) => failures.push(error),
            }
        }
        let is_rejected = |error: &Error| matches!(error, Error::Rejected(_));
        let why = Vec::from_iter(failures.iter().map(Error::to_string)).join("; ");
        Err(match self.routes.lock().has_connected {
            true => Error::Unavailable(why),
            false if failures.iter().any(is_rejected) => Error::Rejected(why),
            false => Error::Unreachable(why),
        })
    }

    /// Returns the link to an address, unless it leads to another broker. A caller that asks each broker
    /// would otherwise take one broker's answer for that of all.
    async fn link_to(&self, id: i32, address: &HostPort) -> Result<Arc<Link<T>>> {
        let link = self.link(address).await?;
        if self.routes.lock().brokers.keys().eq([&id]) {
            return Ok(link);
        }
        let identity = match link.broker.get() {
            Some(known) if *known == id => return Ok(link),
            Some(_) => Identity::Other,
            None => {
                let asked = link.identify(self.cluster_id(), id, CALL_TIMEOUT).await;
                asked.inspect_err(|_| self.discard(&link))?
            }
        };
        let sharing = self.routes.lock().sharing(id, address);
        let is_right = match identity {
            Identity::Confirmed => true,
            Identity::Other => false,
            Identity::Unknown => sharing.is_none() && !self.has_twin(&link),
        };
        if is_right && *link.broker.get_or_init(|| id) == id {
            return Ok(link);
        }
        self.discard(&link);
        let cure = "each broker needs its own address in advertised.listeners";
        Err(match sharing {
            Some(other) => Error::Refused(format!(
                "cannot reach broker {id}, because broker {other} advertises the same address {address}: {cure}"
            )),
            // The metadata or the name service may be stale.
            None => Error::Unavailable(format!(
                "{address} leads to another broker than {id}: {cure}, without a shared load balancer or tunnel"
            )),
        })
    }

    /// Returns `true` if the link to another broker has the same other end.
    fn has_twin(&self, link: &Arc<Link<T>>) -> bool {
        let links = self.links.lock();
        let mut others = links
            .iter()
            .filter(|other| other.address != link.address && other.broker.get().is_some());
        link.peer()
            .is_some_and(|peer| others.any(|other| other.peer() == Some(peer)))
    }

    /// Returns the link to an address, and opens one if there is none.
    async fn link(&self, address: &HostPort) -> Result<Arc<Link<T>>> {
        if let Some(link) = self
            .links
            .lock()
            .iter()
            .find(|link| link.address == *address)
        {
            return Ok(Arc::clone(link));
        }
        let began = self.clock.instant();
        let opened = self.open(address).await;
        let has_connected = self.routes.lock().has_connected;
        match opened {
            // The settings have worked before, so the broker may accept them again.
            Err(Error::Rejected(why)) if has_connected => Err(Error::Unavailable(why)),
            // A silent address would not answer further questions either.
            Err(error @ Error::Unavailable(_))
                if !has_connected && self.clock.since(began) < MAX_SILENCE =>
            {
                let connection = self.transport.connection(address, &self.clock);
                let mismatch = T::find_mismatch(&connection).await;
                Err(mismatch.map_or(error, |why| Error::Rejected(format!("{address}: {why}"))))
            }
            opened => opened,
        }
    }

    async fn open(&self, address: &HostPort) -> Result<Arc<Link<T>>> {
        let link = Arc::new(Link::open(&self.transport, address, &self.clock).await?);
        // A listener with SASL responds to ApiVersions without a login, so try a second request.
        let metadata = match self.metadata_of(&link, &metadata_request(Some(&[]))).await {
            Err(Error::MaybeDone(why)) => Err(Error::Unavailable(why)),
            metadata => metadata,
        }?;
        // A caller that needs no metadata can then outlast its bootstrap servers too.
        if !std::mem::replace(&mut self.routes.lock().has_connected, true) {
            self.follow(&metadata);
        }
        let mut links = self.links.lock();
        links.retain(|known| known.address != *address);
        links.push(Arc::clone(&link));
        Ok(link)
    }

    async fn metadata_of(
        &self,
        link: &Arc<Link<T>>,
        request: &MetadataRequest,
    ) -> Result<MetadataResponse> {
        let response = self.call_on(link, request, RequestMode::Plain).await?;
        let found = response.cluster_id.as_deref().unwrap_or_default();
        let first = || self.first_cluster_id.get_or_init(|| found.to_owned());
        let expected = self.settings.cluster_id.as_ref().unwrap_or_else(first);
        if expected != found {
            self.discard(link);
            let at = &link.address;
            return Err(Error::Unavailable(format!(
                "{at} now belongs to cluster {found}, not to {expected}"
            )));
        }
        Ok(response)
    }

    async fn call_on<R: Message>(
        &self,
        link: &Arc<Link<T>>,
        request: &R,
        mode: RequestMode,
    ) -> Result<R::Response> {
        let version = versions::choose(R::KEY, mode, self.settings.oldest, &link.versions)?;
        let timeout = match mode {
            RequestMode::Long(timeout) => timeout,
            RequestMode::Plain | RequestMode::ById => CALL_TIMEOUT,
        };
        let response = link.call(version, request, timeout).await;
        response.inspect_err(|_| self.discard(link))
    }

    fn follow(&self, metadata: &MetadataResponse) {
        let brokers = metadata.brokers.iter();
        let brokers = brokers.map(|broker| (broker.node_id.0, address(&broker.host, broker.port)));
        let mut routes = self.routes.lock();
        let mut links = self.links.lock();
        routes.set_brokers(brokers.collect());
        links.retain(|link| routes.candidates.contains(&link.address));
    }

    fn discard(&self, link: &Arc<Link<T>>) {
        self.links.lock().retain(|known| !Arc::ptr_eq(known, link));
        self.routes.lock().avoid(&link.address);
    }
}

impl<T: Transport> Client for Router<T> {
    const RETRY_TIME: Duration = Duration::from_secs(60);

    fn clock(&self) -> &Clock {
        &self.clock
    }

    async fn call<R: Message>(
        &self,
        to: To<'_>,
        request: &R,
        mode: RequestMode,
    ) -> Result<R::Response> {
        self.call_on(&self.find(to).await?, request, mode).await
    }

    async fn leaders(&self, topic: &str) -> Result<Arc<[i32]>> {
        if let Some(known) = self.routes.lock().leaders(topic, self.clock.instant()) {
            return Ok(known);
        }
        let partitions = Box::pin(self.topic(topic)).await?.partitions;
        let leaders = partitions
            .iter()
            .map(|partition| partition.leader_id.0)
            .collect();
        let now = self.clock.instant();
        let mut routes = self.routes.lock();
        routes.set_leaders(topic, Arc::clone(&leaders), now);
        Ok(leaders)
    }

    async fn broker_ids(&self) -> Result<Vec<i32>> {
        let brokers = Box::pin(self.metadata(Some(&[]))).await?.brokers;
        Ok(brokers.iter().map(|broker| broker.node_id.0).collect())
    }

    async fn metadata_level(&self, to: To<'_>) -> Result<i16> {
        let features = match self.send(to, &features_request()).await {
            Ok(response) => response.finalized_features,
            Err(Error::Unsupported(_)) => Vec::new(),
            // The caller's own request has not been sent.
            Err(Error::MaybeDone(why)) => return Err(Error::Unavailable(why)),
            Err(error) => return Err(error),
        };
        let feature = features
            .iter()
            .find(|feature| &*feature.name == METADATA_VERSION);
        Ok(feature.map_or(0, |feature| feature.max_version_level))
    }

    fn before_retry(&self, retries: u32, error: &Error) {
        (self.settings.on_retry)(retries, error);
        self.refresh();
    }
}

/// Returns the request that a broker answers with its features.
pub fn features_request() -> ApiVersionsRequest {
    ApiVersionsRequest::default()
        .with_client_software_name(string("strandline"))
        .with_client_software_version(string(env!("CARGO_PKG_VERSION")))
}

/// Returns a request for these topics, or for all. It creates none.
pub fn metadata_request(topics: Option<&[&str]>) -> MetadataRequest {
    let topic = |name: &&str| MetadataRequestTopic::default().with_name(Some(string(name).into()));
    MetadataRequest::default()
        .with_topics(topics.map(|all| all.iter().map(topic).collect()))
        .with_allow_auto_topic_creation(false)
}

/// An invalid port becomes 0, to which no connection succeeds.
fn address(host: &str, port: i32) -> HostPort {
    let host = host.to_owned();
    let port = port.try_into().unwrap_or(0);
    HostPort { host, port }
}

#[cfg(test)]
mod tests;
