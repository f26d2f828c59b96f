//! Gets the credentials of one source from `aws-config`, and renews them before they expire.
//!
//! **Retries**: a request to the store asks again at each attempt.

use std::collections::HashMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use async_trait::async_trait;
use aws_config::retry::RetryConfig;
use aws_config::sts::AssumeRoleProvider;
use aws_config::{BehaviorVersion, Region, SdkConfig};
use aws_credential_types::Credentials;
use aws_credential_types::provider::ProvideCredentials;
use aws_types::os_shim_internal::{Env, Fs};
use futures::FutureExt;
use object_store::CredentialProvider;
use object_store::aws::AwsCredential;
use strandline_env::Clock;
use tokio::sync::Mutex;

use super::source::Source;
use super::token_requests::{Cause, Clients, Failure, TokenRequests};
use crate::open::credentials::UNUSABLE_SOURCE;
use crate::options::Role;
use crate::transport::failure;

const RENEW_BEFORE: Duration = Duration::from_secs(300);
/// Limits the requests if the clock is ahead, or the credentials are short-lived.
const MIN_USE: Duration = Duration::from_secs(1);
const DEFAULT_SESSION_NAME: &str = "strandline";

/// What all sources share.
pub(super) struct Services {
    pub(super) clients: Arc<Clients>,
    pub(super) clock: Clock,
    pub(super) region: String,
    pub(super) sts_url: String,
    /// The last role to assume.
    pub(super) role: Option<Role>,
}

/// Keeps the credentials of a source until they are about to expire.
pub(super) struct Session {
    source: Source,
    services: Arc<Services>,
    current: Mutex<Option<Issued>>,
}

struct Issued {
    credential: Arc<AwsCredential>,
    /// Since the Unix epoch. Fixed keys have none.
    expiry: Option<Duration>,
    received: Instant,
}

impl Issued {
    fn is_fresh(&self, clock: &Clock) -> bool {
        let now = Duration::from_millis(clock.now_ms().try_into().unwrap_or(0));
        self.expiry.is_none_or(|expiry| expiry > now + RENEW_BEFORE)
            || clock.since(self.received) < MIN_USE
    }
}

impl Session {
    pub(super) fn new(source: Source, services: Arc<Services>) -> Self {
        Self {
            source,
            services,
            current: Mutex::default(),
        }
    }

    async fn issue(&self) -> Result<Issued, Failure> {
        let services = &self.services;
        let requests = TokenRequests::new(Arc::clone(&services.clients), &services.clock);
        // The library panics on some malformed addresses, keys and responses.
        let asking = AssertUnwindSafe(self.ask(requests.clone())).catch_unwind();
        let result = Box::pin(asking).await;
        let result = result.unwrap_or_else(|_| Err("a setting or a response is malformed".into()));
        let found = result.map_err(|error| {
            let action = match requests.has_sent() {
                true => "cannot get AWS credentials from ",
                false => UNUSABLE_SOURCE,
            };
            Failure {
                subject: format!("{action}{}", self.source),
                source: requests.take_failure().map_or(error, Into::into),
            }
        })?;
        Ok(Issued {
            credential: Arc::new(AwsCredential {
                key_id: found.access_key_id().to_owned(),
                secret_key: found.secret_access_key().to_owned(),
                token: found.session_token().map(str::to_owned),
            }),
            expiry: (found.expiry()).map(|at| at.duration_since(UNIX_EPOCH).unwrap_or_default()),
            received: services.clock.instant(),
        })
    }

    async fn ask(&self, requests: TokenRequests) -> Result<Credentials, Cause> {
        let services = &self.services;
        let mut variables = self.source.variables.clone();
        let mut files = HashMap::new();
        variables.insert("AWS_ENDPOINT_URL_STS".to_owned(), services.sts_url.clone());
        if let Some(path) = self.source.token_file() {
            let token = read_token(path).await;
            let token =
                token.map_err(|error| format!("cannot read the token file {path}: {error}"))?;
            files.insert(path.clone(), token);
        }
        let config = aws_config::defaults(BehaviorVersion::latest())
            .env(Env::from(variables))
            .fs(Fs::from_map(files))
            .http_client(requests)
            .region(Region::new(services.region.clone()))
            // The library refuses these beside an address, which already reflects FIPS.
            .use_fips(false)
            .use_dual_stack(false)
            .retry_config(RetryConfig::disabled())
            .load()
            .await;
        let provider = config.credentials_provider().ok_or("it has no provider")?;
        let mut credentials = provider.provide_credentials().await?;
        for role in self.source.roles.iter().chain(&services.role) {
            credentials = assume(role, credentials, &config).await?;
        }
        Ok(credentials)
    }
}

async fn assume(role: &Role, base: Credentials, config: &SdkConfig) -> Result<Credentials, Cause> {
    let mut builder = AssumeRoleProvider::builder(&role.arn)
        .configure(config)
        .session_name(role.session_name.as_deref().unwrap_or(DEFAULT_SESSION_NAME));
    if let Some(id) = &role.external_id {
        builder = builder.external_id(id);
    }
    if let Some(length) = role.session_length {
        builder = builder.session_length(length);
    }
    let provider = builder.build_from_provider(base).await;
    Ok(provider.provide_credentials().await?)
}

async fn read_token(path: &str) -> std::io::Result<String> {
    let bytes = strandline_env::read_file(path).await?;
    Ok(strandline_env::text::read(&*bytes)?.trim().to_owned())
}

impl std::fmt::Debug for Session {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Session").field(&self.source.kind).finish()
    }
}

#[async_trait]
impl CredentialProvider for Session {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        // The other requests wait for this renewal, instead of starting their own.
        let mut current = self.current.lock().await;
        let clock = &self.services.clock;
        if let Some(issued) = current.as_ref().filter(|issued| issued.is_fresh(clock)) {
            return Ok(Arc::clone(&issued.credential));
        }
        let issued = self.issue().await.map_err(failure)?;
        Ok(Arc::clone(&current.insert(issued).credential))
    }
}
