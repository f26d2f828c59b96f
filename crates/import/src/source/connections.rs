//! Creates the client of the source, and words its errors for the operator.

use strandline_bucket::bucket_options;
use strandline_client::{Error, Router, Settings, Sockets, To, login_of, metadata_request};
use strandline_config::HostPort;
use strandline_metadata::ImportRecord;
use strandline_security::PortableClient;
use strandline_wire::messages::{MetadataRequest, MetadataResponse};
use strandline_wire::{Api, ErrorCode};

use crate::backend::Node;

/// Errors are for the operator to read. The caller retries all of them.
pub(crate) type Result<T, E = String> = std::result::Result<T, E>;

pub(crate) struct Source {
    import: ImportRecord,
    pub(crate) router: Router,
}

impl Source {
    /// Does not connect yet. An empty cluster id accepts any cluster.
    pub(crate) async fn new(import: &ImportRecord, node: &Node) -> Result<Self> {
        let config = node.host.config.get();
        let clock = &node.host.clock;
        let access = import.access.clone().ok_or("the rebuild did not restore the source's credentials: run 'strandline import start' with --source-config")?;
        let security =
            strandline_env::spawn_blocking(move || PortableClient::unpack(&access.0)).await;
        let security = security.map_err(|error| error.to_string())??;
        let servers: Option<_> = import.servers.split(',').map(HostPort::parse).collect();
        let servers = servers.ok_or("the source's address must be HOST:PORT")?;
        let login = security.login(config.strandline.import_logins.as_ref())?;
        let sockets = Sockets {
            client_id: "strandline-import",
            login: login.map(|(credential, sources)| {
                login_of(credential, sources, bucket_options(&config, clock))
            }),
            tls: security.tls,
        };
        let settings = Settings {
            cluster_id: Some(import.cluster_id.clone()).filter(|id| !id.is_empty()),
            oldest,
            on_retry: |_, _| {},
        };
        Ok(Self {
            import: import.clone(),
            router: Router::new(servers, sockets, settings, clock.clone()),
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
        let names = names.map(|all| Vec::from_iter(all.iter().map(String::as_str)));
        let mut request = metadata_request(names.as_deref());
        if with_rights {
            let version = self.router.version::<MetadataRequest>(To::Any).await;
            request.include_topic_authorized_operations = version.map_err(describing)? >= 8;
        }
        self.router
            .read_metadata(&request)
            .await
            .map_err(describing)
    }
}

/// No other API may reach the source. The client's own lowest versions are enough.
fn oldest(api: Api) -> Option<i16> {
    match api {
        Api::ListGroups | Api::DescribeGroups | Api::ListConfigResources => Some(1),
        Api::Fetch
        | Api::Metadata
        | Api::ListOffsets
        | Api::OffsetFetch
        | Api::ConsumerGroupDescribe
        | Api::DescribeConfigs
        | Api::DescribeAcls
        | Api::DescribeUserScramCredentials
        | Api::DescribeClientQuotas
        | Api::DescribeDelegationToken => Some(0),
        _ => None,
    }
}

/// Fails unless the code is 0. The request needs the permission for `operation`.
pub(crate) fn check(code: i16, operation: &str) -> Result<()> {
    strandline_client::check("the source", code, None).map_err(|error| explain(error, operation))
}

/// Explains the failure of a request that needs DESCRIBE.
pub(crate) fn describing(error: Error) -> String {
    explain(error, "DESCRIBE")
}

/// Returns `true` if the source lacks the API or has refused the request. Other errors are outages.
pub(crate) fn is_refusal(error: &Error) -> bool {
    match error {
        Error::Unsupported(_) => true,
        Error::Code(code, _) => !code.is_retriable() && *code != ErrorCode::UnknownServerError,
        _ => false,
    }
}

/// Like [`explain`], for a request that an import can do without.
pub(crate) fn explain_optional(error: Error, operation: &str) -> String {
    match error {
        Error::Unsupported(api) => format!("the source does not offer {api}"),
        error => explain(error, operation),
    }
}

pub(crate) fn explain(error: Error, operation: &str) -> String {
    let lacks = |resource| format!("the source's login lacks {operation} on the {resource}");
    match (error.code(), error) {
        (Some(ErrorCode::TopicAuthorizationFailed), _) => lacks("topic"),
        (Some(ErrorCode::GroupAuthorizationFailed), _) => lacks("group"),
        (Some(ErrorCode::ClusterAuthorizationFailed), _) => lacks("cluster"),
        (Some(ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId), _) => {
            "it does not exist at the source".to_owned()
        }
        (Some(ErrorCode::UnstableOffsetCommit), _) => {
            "a transaction is open at the source".to_owned()
        }
        (Some(code), _) => format!("the source responded with {code:?}"),
        (_, Error::NoLeader(_)) => "it has no leader at the source".to_owned(),
        (_, Error::Unsupported(api)) => format!(
            "the source has no usable version of {api}: an import needs a broker's listener of Kafka 2.1 or later, not a controller's"
        ),
        (_, error) => format!("the source is unreachable: {error}"),
    }
}
