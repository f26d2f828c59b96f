//! The HTTP client that all requests to a remote store share.
//!
//! **Retries**: this layer and `object_store` never retry a write. A hidden retry would report only
//! its last error, so a write that took effect could appear as [`crate::Outcome::NotDone`]. It
//! would also hide throttling from the concurrency limit, and requests from the metrics.
//! Credentials are fetched as part of a request, and are retried with it.

use std::time::Duration;

use async_trait::async_trait;
use http::{Method, StatusCode, header};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
    ReqwestConnector,
};
use object_store::{ClientConfigKey, ClientOptions, RetryConfig};
use quick_xml::events::Event;
use strandline_env::Clock;

use crate::options::BucketOptions;

/// The timeout of one page, for listings that fetch many pages in one attempt.
const PAGE_TIMEOUT: Duration = Duration::from_secs(30);
/// These hosts issue the credentials of this machine, so requests must not come from a proxy.
const METADATA_SERVERS: &str = "169.254.0.0/16,fd00:ec2::/32,metadata.google.internal";

/// An HTTP client with its settings. Clones share their connections.
#[derive(Debug, Clone)]
pub(crate) struct Transport {
    pub(crate) client: HttpClient,
    pub(crate) options: ClientOptions,
}

impl Transport {
    /// Creates the client for the store at `endpoint`.
    pub(crate) fn new(endpoint: &str, settings: &BucketOptions) -> object_store::Result<Self> {
        if endpoint.contains(['@', '?']) {
            // Errors of the HTTP library would show these parts of the URL.
            return Err(failure(
                "the endpoint must not contain a user, a password or a query",
            ));
        }
        // `object_store` would panic at the first request.
        url::Url::parse(endpoint).map_err(failure)?;
        endpoint.parse::<http::Uri>().map_err(failure)?;
        let is_plain = endpoint.starts_with("http://");
        // Each retry policy has its own timeout.
        let mut options = ClientOptions::new()
            .with_allow_http(is_plain)
            .with_connect_timeout(Duration::from_secs(5))
            .with_timeout_disabled();
        if let Some(proxy) = &settings.proxy {
            let env = &settings.environment;
            let direct = env.get("NO_PROXY").or_else(|| env.get("no_proxy"));
            let direct = format!("{METADATA_SERVERS},{}", direct.unwrap_or_default());
            options = options
                .with_proxy_url(proxy)
                .with_proxy_excludes(direct.trim_end_matches(','));
        }
        let clock = settings.clock.clone();
        let inner = ReqwestConnector::default().connect(&options)?;
        let client = HttpClient::new(CheckedResponses { inner, clock });
        Ok(Self { client, options })
    }
}

impl HttpConnector for Transport {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        // Credential providers change these two settings.
        let keys = [ClientConfigKey::AllowHttp, ClientConfigKey::ConnectTimeout];
        let is_same = |key| options.get_config_value(key) == self.options.get_config_value(key);
        if keys.iter().all(is_same) {
            return Ok(self.client.clone());
        }
        ReqwestConnector::default().connect(options)
    }
}

/// Returns the settings that disable the retries of `object_store`.
pub(crate) fn no_retries() -> RetryConfig {
    RetryConfig {
        max_retries: 0,
        ..RetryConfig::default()
    }
}

/// Wraps an error, so that it is classified like those of `object_store`.
pub(crate) fn failure(
    source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
) -> object_store::Error {
    object_store::Error::Generic {
        store: "object store",
        source: source.into(),
    }
}

/// Changes the status of an error document from 200 to 500. `object_store` would read such a
/// document as an empty listing.
#[derive(Debug)]
struct CheckedResponses {
    inner: HttpClient,
    clock: Clock,
}

impl CheckedResponses {
    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let is_read = request.method() == Method::GET;
        let response = self.inner.execute(request).await?;
        let is_object = is_read && response.headers().contains_key(header::ETAG);
        if is_object || response.status() != StatusCode::OK {
            return Ok(response);
        }
        let (mut head, body) = response.into_parts();
        let body = body.bytes().await?;
        if is_error_document(&body) {
            head.status = StatusCode::INTERNAL_SERVER_ERROR;
        }
        Ok(HttpResponse::from_parts(head, body.into()))
    }
}

#[async_trait]
impl HttpService for CheckedResponses {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if request.method() != Method::GET || request.uri().query().is_none() {
            return self.send(request).await;
        }
        let response = self.clock.timeout(PAGE_TIMEOUT, self.send(request)).await;
        response.map_err(|_| {
            let text = format!("no response within {PAGE_TIMEOUT:?}");
            HttpError::new_boxed(HttpErrorKind::Timeout, text.into())
        })?
    }
}

fn is_error_document(body: &[u8]) -> bool {
    let mut reader = quick_xml::Reader::from_reader(body);
    loop {
        match reader.read_event() {
            Ok(Event::Start(root)) => return root.local_name().as_ref() == b"Error",
            Ok(Event::Decl(_)) => {}
            Ok(Event::Text(text)) if text.trim_ascii().is_empty() => {}
            _ => return false,
        }
    }
}
