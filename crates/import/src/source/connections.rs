//! Connects to the source's brokers, and chooses the version of each request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::select_ok;
use parking_lot::Mutex;
use strandline_env::Clock;
use strandline_metadata::ImportRecord;
use strandline_net::{BrokerClient, CallError};
use strandline_security::PortableClient;
use strandline_wire::messages::api_versions_response::ApiVersion;
use strandline_wire::messages::metadata_request::MetadataRequestTopic;
use strandline_wire::messages::{ApiVersionsRequest, MetadataRequest, MetadataResponse};
use strandline_wire::{Api, ErrorCode, Request, StrBytes, served};

const CLIENT_ID: &str = "strandline-import";
const TIMEOUT: Duration = Duration::from_secs(10);
/// A fetch may cross a slow link, or wait out a quota.
const FETCH_TIMEOUT: Duration = Duration::from_secs(40);

/// Errors are for the operator to read. The caller retries all of them.
pub(crate) type Result<T> = std::result::Result<T, String>;

pub(crate) struct Source {
    import: ImportRecord,
    security: PortableClient,
    clock: Clock,
    brokers: Mutex<BTreeMap<i32, Arc<Connection>>>,
    /// For requests that any broker serves. They must not queue after a fetch.
    any: Mutex<Option<Arc<Connection>>>,
}

pub(crate) struct Connection {
    address: (String, u16),
    client: BrokerClient,
    /// Empty at first, and after a failure: the broker may return with another version.
    versions: Mutex<Vec<ApiVersion>>,
}

impl Source {
    /// Does not connect yet. An empty cluster id accepts any cluster.
    pub(crate) async fn new(import: &ImportRecord, clock: &Clock) -> Result<Self> {
        let access = import.access.clone().ok_or("the rebuild did not restore the source's credentials: run 'strandline import start' with --source-config")?;
        let security = tokio::task::spawn_blocking(move || PortableClient::unpack(&access.0)).await;
        Ok(Self {
            security: security.map_err(|it| it.to_string())??,
            import: import.clone(),
            clock: clock.clone(),
            brokers: Mutex::default(),
            any: Mutex::default(),
        })
    }

    pub(crate) fn serves(&self, import: &ImportRecord) -> bool {
        (
            &self.import.servers,
            &self.import.cluster_id,
            &self.import.access,
        ) == (&import.servers, &import.cluster_id, &import.access)
    }

    /// Reads the brokers, and these topics or all.
    pub(crate) async fn metadata(
        &self,
        names: Option<&[String]>,
        with_rights: bool,
    ) -> Result<MetadataResponse> {
        let topic =
            |name: &String| MetadataRequestTopic::default().with_name(Some(string(name).into()));
        let request = MetadataRequest::default()
            .with_topics(names.map(|all| all.iter().map(topic).collect()))
            .with_allow_auto_topic_creation(false);
        let response = self
            .any()
            .await?
            .call(|version| {
                request.with_include_topic_authorized_operations(with_rights && version >= 8)
            })
            .await;
        let response = response
            .map_err(|why| format!("{why}; the listener may need a login in --source-config"))?;
        let (expected, found) = (
            &self.import.cluster_id,
            response.cluster_id.as_deref().unwrap_or_default(),
        );
        if !expected.is_empty() && expected != found {
            self.choose_again();
            self.brokers.lock().clear();
            return Err(format!(
                "the source's address now belongs to cluster {found}, not to {expected}"
            ));
        }
        let (mut brokers, mut next) = (self.brokers.lock(), BTreeMap::new());
        for it in &response.brokers {
            let address = (it.host.to_string(), u16::try_from(it.port).unwrap_or(0));
            let known = brokers
                .remove(&it.node_id.0)
                .filter(|it| it.address == address);
            next.insert(
                it.node_id.0,
                known.map_or_else(|| self.connection(address), Ok)?,
            );
        }
        *brokers = next;
        Ok(response)
    }

    pub(crate) fn broker(&self, id: i32) -> Result<Arc<Connection>> {
        self.brokers
            .lock()
            .get(&id)
            .cloned()
            .ok_or_else(|| "it has no leader at the source".to_owned())
    }

    pub(crate) fn brokers(&self) -> Vec<Arc<Connection>> {
        self.brokers.lock().values().cloned().collect()
    }

    /// Gives up the broker for general requests, which may be cut off from its cluster.
    pub(crate) fn choose_again(&self) {
        self.any.lock().take();
    }

    pub(crate) async fn any(&self) -> Result<Arc<Connection>> {
        if let Some(known) = self
            .any
            .lock()
            .clone()
            .filter(|it| !it.versions.lock().is_empty())
        {
            return Ok(known);
        }
        let mut addresses = Vec::from_iter(self.brokers().iter().map(|it| it.address.clone()));
        for server in self.import.servers.split(',') {
            let parsed = server.rsplit_once(':').and_then(|(host, port)| {
                Some((host.trim_matches(['[', ']']).to_owned(), port.parse().ok()?))
            });
            addresses.push(parsed.ok_or("the source's address must be HOST:PORT")?);
        }
        let first = strandline_env::random::<u32>() as usize % addresses.len();
        addresses.rotate_left(first);
        let attempts = (0..).zip(addresses).map(|(turn, address)| {
            Box::pin(async move {
                self.clock.sleep(Duration::from_millis(100) * turn).await;
                let connection = self.connection(address)?;
                connection.greet().await.map(|()| connection)
            })
        });
        let chosen = select_ok(attempts).await?.0;
        Ok(Arc::clone(self.any.lock().insert(chosen)))
    }

    fn connection(&self, address: (String, u16)) -> Result<Arc<Connection>> {
        let client = BrokerClient::new(
            address.0.clone(),
            address.1,
            CLIENT_ID.to_owned(),
            None,
            self.security.login()?,
            self.clock.clone(),
        );
        Ok(Arc::new(Connection {
            address,
            client: client.with_client_tls(self.security.tls.clone()),
            versions: Mutex::default(),
        }))
    }
}

impl Connection {
    /// `build` gets the version.
    pub(crate) async fn call<R: Request>(
        &self,
        build: impl FnOnce(i16) -> R,
    ) -> Result<R::Response> {
        self.call_up_to(i16::MAX, build).await
    }

    pub(crate) async fn call_up_to<R: Request>(
        &self,
        newest: i16,
        build: impl FnOnce(i16) -> R,
    ) -> Result<R::Response> {
        let (version, timeout) = Box::pin(self.choose(R::KEY, newest)).await?;
        Box::pin(self.client.call(version, &build(version), timeout))
            .await
            .map_err(|it| self.fail(it))
    }

    async fn choose(&self, key: i16, newest: i16) -> Result<(i16, Duration)> {
        self.greet().await?;
        let api = served(key).ok_or("the request is unknown")?;
        // The lowest versions are those with leader epochs. No other API may reach the source.
        let (min, max) = match api.api {
            Api::Fetch => (9, 13),
            Api::Metadata => (7, 12),
            Api::ListOffsets => (5, 7),
            Api::OffsetFetch => (2, 7),
            Api::DescribeConfigs => (1, 4),
            Api::ListGroups | Api::DescribeGroups => (1, 5),
            Api::ConsumerGroupDescribe => (0, 0),
            Api::DescribeAcls => (1, 3),
            _ => return Err(format!("an import must not send {}", api.name)),
        };
        let versions = self.versions.lock();
        let offer = versions
            .iter()
            .find(|it| it.api_key == key && it.min_version <= max && it.max_version >= min);
        let offer = offer.ok_or_else(|| {
            format!(
                "the source has no usable version of {}: an import needs a broker's listener of Kafka 2.2 or later, not a controller's",
                api.name
            )
        })?;
        Ok((
            offer.max_version.min(max).min(newest),
            if api.api == Api::Fetch {
                FETCH_TIMEOUT
            } else {
                TIMEOUT
            },
        ))
    }

    async fn greet(&self) -> Result<()> {
        if self.versions.lock().is_empty() {
            let response = self
                .client
                .call(0, &ApiVersionsRequest::default(), TIMEOUT)
                .await
                .map_err(|it| self.fail(it))?;
            *self.versions.lock() = response.api_keys;
        }
        Ok(())
    }

    fn fail(&self, error: CallError) -> String {
        self.versions.lock().clear();
        let ((host, port), CallError::NotSent(why) | CallError::MaybeDone(why)) =
            (&self.address, error);
        let why = why
            .strip_prefix(&format!("connect to {host}:{port}: "))
            .unwrap_or(&why);
        format!("the source is unreachable at {host}:{port}: {why}")
    }
}

/// Fails unless the code is 0. `right` names the permission that the request needs.
pub(crate) fn check(code: i16, right: &str) -> Result<()> {
    Err(match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => return Ok(()),
        Some(
            ErrorCode::TopicAuthorizationFailed
            | ErrorCode::GroupAuthorizationFailed
            | ErrorCode::ClusterAuthorizationFailed,
        ) => format!("the source's login lacks {right}"),
        Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId) => {
            "it does not exist at the source".to_owned()
        }
        Some(ErrorCode::UnstableOffsetCommit) => "a transaction is open at the source".to_owned(),
        Some(code) => format!("the source responded with {code:?}"),
        None => format!("the source responded with error {code}"),
    })
}

pub(crate) fn string(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
