//! Turns every failure of a token service into an outage, bridges short ones, and replaces the credentials
//! that the store rejects. Rules: S-46.
//!
//! Without the first, a 404 from a token service would look like a missing object, and a 400 like a damaged one.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use async_trait::async_trait;
use http::HeaderValue;
use object_store::aws::AwsCredential;
use object_store::azure::AzureCredential;
use object_store::gcp::GcpCredential;
use object_store::{CredentialProvider, Error, Result};
use parking_lot::Mutex;
use strandline_env::Clock;

use crate::error::{BucketErrorKind, Classified, classify, full_message};
use crate::misconfiguration::Misconfiguration;
use crate::renewal::Renewal;
use crate::response_text::http_status;
use crate::transport::failure;

/// Providers renew a token at least four minutes before it expires.
const BRIDGE: Duration = Duration::from_secs(180);
/// While the old token is valid, a renewal may take this long, and a failed one is followed by this pause.
const RENEWAL_TIME: Duration = Duration::from_secs(2);
/// A missing permission looks like a revoked session, so rejections cause at most one renewal in this time.
const REJECTION_INTERVAL: Duration = Duration::from_secs(10);
/// A chain of roles needs several requests, each on a new connection.
const START_OVER_TIME: Duration = Duration::from_secs(5);
/// Token services send these with the status 400, like their temporary errors. The last two come without a request.
const REJECTIONS: [&str; 9] = [
    "<Code>InvalidIdentityToken<",
    "<Code>ExpiredTokenException<",
    "<Code>ValidationError<",
    "invalid_client",
    "invalid_grant",
    "invalid_request",
    "unauthorized_client",
    "token file",
    UNUSABLE_SOURCE,
];

/// Precedes the name of a source that has failed before its first request.
pub(super) const UNUSABLE_SOURCE: &str = "no AWS credentials can come from ";
const NO_ROLE: &str = "AWS_EC2_METADATA_DISABLED is set";

pub(super) type Provider<T> = Arc<dyn CredentialProvider<Credential = T>>;

/// The credentials of one cloud.
pub(super) trait Credential: Debug + PartialEq + Send + Sync + 'static {
    /// Returns `false` if `object_store` would panic when it signs a request.
    fn fits_in_headers(&self) -> bool;
}

impl Credential for AwsCredential {
    fn fits_in_headers(&self) -> bool {
        is_header(&self.key_id) && self.token.as_deref().is_none_or(is_header)
    }
}

impl Credential for GcpCredential {
    fn fits_in_headers(&self) -> bool {
        is_header(&self.bearer)
    }
}

impl Credential for AzureCredential {
    fn fits_in_headers(&self) -> bool {
        !matches!(self, Self::BearerToken(token) if !is_header(token))
    }
}

fn is_header(text: &str) -> bool {
    HeaderValue::from_str(text).is_ok()
}

/// Fails if signing with the credentials would panic.
fn checked<T: Credential>(found: Arc<T>) -> Result<Arc<T>> {
    if found.fits_in_headers() {
        return Ok(found);
    }
    let message = "the key id or token contains a line break or another control character";
    Err(unavailable(
        Some(Misconfiguration::BadCredentials),
        message.to_owned(),
    ))
}

/// Wraps the providers that `load` builds. A provider keeps its token until that
/// expires, so only a new one can replace a rejected token.
pub(super) fn guarded<T: Credential>(
    load: impl Fn() -> Result<Provider<T>> + Send + Sync + 'static,
    clock: &Clock,
) -> Result<(Provider<T>, Arc<dyn Renewal>)> {
    let provider = Arc::new(CachingProvider {
        inner: Mutex::new(load()?),
        load: Arc::new(load),
        clock: clock.clone(),
        last: Mutex::default(),
        failed: Mutex::default(),
        renewals: AtomicU64::new(0),
        last_rejection: tokio::sync::Mutex::default(),
    });
    Ok((Arc::clone(&provider) as _, provider))
}

/// Takes the place of the instance's role if `AWS_EC2_METADATA_DISABLED` is set.
#[derive(Debug)]
pub(super) struct NoRole;

#[async_trait]
impl CredentialProvider for NoRole {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> Result<Arc<AwsCredential>> {
        Err(failure(NO_ROLE))
    }
}

struct CachingProvider<T> {
    inner: Mutex<Provider<T>>,
    load: Arc<dyn Fn() -> Result<Provider<T>> + Send + Sync>,
    clock: Clock,
    /// The newest credentials, and when `inner` last returned them.
    last: Mutex<Option<(Arc<T>, Instant)>>,
    failed: Mutex<Option<Instant>>,
    renewals: AtomicU64,
    /// When a rejection has last caused a request to the token service. Held during that request.
    last_rejection: tokio::sync::Mutex<Option<Instant>>,
}

impl<T> Debug for CachingProvider<T> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CachingProvider").finish_non_exhaustive()
    }
}

impl<T: Credential> CachingProvider<T> {
    async fn fetch(&self) -> Result<Arc<T>> {
        let inner = Arc::clone(&self.inner.lock());
        let found = inner.get_credential().await.map_err(|error| {
            let message = full_message(&error);
            unavailable(lasting_cause(classify(&error), &message), message)
        })?;
        let found = checked(found)?;
        *self.last.lock() = Some((Arc::clone(&found), self.clock.instant()));
        Ok(found)
    }

    /// Returns a new provider and its credentials.
    async fn start_over(&self) -> Result<(Provider<T>, Arc<T>)> {
        let load = Arc::clone(&self.load);
        let provider = strandline_env::spawn_blocking(move || load()).await??;
        let found = checked(provider.get_credential().await?)?;
        Ok((provider, found))
    }
}

#[async_trait]
impl<T: Credential> Renewal for CachingProvider<T> {
    fn count(&self) -> u64 {
        self.renewals.load(Ordering::Acquire)
    }

    async fn renew(&self, count: u64) -> bool {
        let mut last_rejection = self.last_rejection.lock().await;
        if self.count() != count {
            return true;
        }
        if last_rejection.is_some_and(|at| self.clock.since(at) < REJECTION_INTERVAL) {
            return false;
        }
        *last_rejection = Some(self.clock.instant());
        // The old credentials stay after a failure, because the store may have refused only this request.
        let result = match self.clock.timeout(START_OVER_TIME, self.start_over()).await {
            Ok(result) => result,
            Err(_) => Err(failure("the token service has not responded in time")),
        };
        let (provider, found) = match result {
            Ok(renewed) => renewed,
            Err(error) => {
                let cause = full_message(&error);
                tracing::warn!(%cause, "cannot replace the credentials that the store has rejected; they stay in use");
                return false;
            }
        };
        *self.inner.lock() = provider;
        let now = self.clock.instant();
        let old = self.last.lock().replace((Arc::clone(&found), now));
        let is_new = old.is_none_or(|(old, _)| old != found);
        self.renewals.fetch_add(is_new.into(), Ordering::Release);
        is_new
    }
}

#[async_trait]
impl<T: Credential> CredentialProvider for CachingProvider<T> {
    type Credential = T;

    async fn get_credential(&self) -> Result<Arc<T>> {
        let last = self.last.lock().clone();
        let Some((last, _)) = last.filter(|(_, at)| self.clock.since(*at) < BRIDGE) else {
            return self.fetch().await;
        };
        if self
            .failed
            .lock()
            .is_some_and(|at| self.clock.since(at) < RENEWAL_TIME)
        {
            return Ok(last);
        }
        if let Ok(Ok(found)) = self.clock.timeout(RENEWAL_TIME, self.fetch()).await {
            return Ok(found);
        }
        tracing::debug!("cannot renew the credentials; the previous ones are still valid");
        *self.failed.lock() = Some(self.clock.instant());
        Ok(last)
    }
}

fn unavailable(misconfiguration: Option<Misconfiguration>, message: String) -> Error {
    failure(Classified {
        kind: BucketErrorKind::Credentials,
        misconfiguration,
        message,
    })
}

fn lasting_cause(kind: BucketErrorKind, message: &str) -> Option<Misconfiguration> {
    // The providers ask a metadata server only if no credentials are configured.
    let is_ec2 = message.contains("/latest/api/token") || message.contains("/latest/meta-data/");
    let is_metadata_server = is_ec2 || message.contains("//169.254.169.254/");
    match (kind, http_status(message)) {
        (BucketErrorKind::Unreachable | BucketErrorKind::Timeout, None) if is_metadata_server => {
            Some(Misconfiguration::NoCredentials)
        }
        (_, None) if message.ends_with(NO_ROLE) => Some(Misconfiguration::NoCredentials),
        (_, Some(403 | 404)) if is_ec2 => Some(Misconfiguration::NoCredentials),
        (_, Some(401 | 403)) => Some(Misconfiguration::BadCredentials),
        (_, Some(400) | None)
            if REJECTIONS
                .iter()
                .any(|rejection| message.contains(rejection)) =>
        {
            Some(Misconfiguration::BadCredentials)
        }
        _ => Misconfiguration::from_message(message),
    }
}
