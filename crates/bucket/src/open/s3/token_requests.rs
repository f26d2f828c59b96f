//! Sends the requests of `aws-config` with the store's HTTP client, and so with its proxy and authorities.
//!
//! The library hides some failures, and quotes the responses of others with their secrets. So it gets no
//! failure's details, and the caller takes them from here.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use aws_smithy_runtime_api::client::http::{
    self as sdk, HttpConnectorFuture, HttpConnectorSettings, SharedHttpConnector,
};
use aws_smithy_runtime_api::client::orchestrator::{HttpRequest, HttpResponse};
use aws_smithy_runtime_api::client::result::ConnectorError;
use aws_smithy_runtime_api::client::runtime_components::RuntimeComponents;
use http::header;
use object_store::client::{HttpClient, HttpConnector, HttpError, HttpErrorKind};
use parking_lot::Mutex;
use strandline_env::Clock;
use tokio::sync::OnceCell;
use url::{Url, form_urlencoded};

use crate::response_text::ASSUME_ROLE;
use crate::transport::{Transport, without_echoes};

pub(super) type Cause = Box<dyn Error + Send + Sync>;

const SECRET_HEADERS: [&str; 3] = [
    "authorization",
    "x-amz-security-token",
    "x-aws-ec2-metadata-token",
];

/// A cause, and what it has prevented.
#[derive(Debug, thiserror::Error)]
#[error("{subject}")]
pub(super) struct Failure {
    pub(super) subject: String,
    pub(super) source: Cause,
}

/// A client for each scheme, because the one for HTTPS must follow no redirect to HTTP.
#[derive(Debug)]
pub(super) struct Clients {
    transport: Transport,
    plain: OnceCell<HttpClient>,
    encrypted: OnceCell<HttpClient>,
}

impl Clients {
    pub(super) fn new(transport: Transport) -> Self {
        Self {
            transport,
            plain: OnceCell::new(),
            encrypted: OnceCell::new(),
        }
    }

    async fn get(&self, url: &Url) -> Result<&HttpClient, Cause> {
        let is_plain = url.scheme() == "http";
        let client = if is_plain {
            &self.plain
        } else {
            &self.encrypted
        };
        let connect = || async move {
            let transport = self.transport.clone();
            let options = transport.options.clone().with_allow_http(is_plain);
            // A new client reads the system's authorities.
            let connected = strandline_env::spawn_blocking(move || transport.connect(&options));
            Ok::<_, Cause>(connected.await??)
        };
        client.get_or_try_init(connect).await
    }
}

/// The requests of one renewal. Clones share their record.
#[derive(Debug, Clone)]
pub(super) struct TokenRequests {
    clients: Arc<Clients>,
    clock: Clock,
    timeout: Option<Duration>,
    /// The result of the last request.
    last: Arc<Mutex<Option<Result<(), Failure>>>>,
}

impl TokenRequests {
    pub(super) fn new(clients: Arc<Clients>, clock: &Clock) -> Self {
        Self {
            clients,
            clock: clock.clone(),
            timeout: None,
            last: Arc::default(),
        }
    }

    pub(super) fn has_sent(&self) -> bool {
        self.last.lock().is_some()
    }

    /// Returns why the last request has failed, if it has.
    pub(super) fn take_failure(&self) -> Option<Failure> {
        self.last.lock().take()?.err()
    }

    async fn send(&self, request: HttpRequest) -> Result<HttpResponse, Cause> {
        // `object_store` would panic on an invalid URL.
        let client = self.clients.get(&Url::parse(request.uri())?).await?;
        let secrets = secrets_in(&request);
        let (mut head, body) = request.try_into_http1x()?.into_parts();
        // The client adds ours. No signature covers this header.
        head.headers.remove(header::USER_AGENT);
        let body = body.bytes().unwrap_or_default().to_vec();
        let request = http::Request::from_parts(head, body.into());
        let exchange = async {
            let (head, body) = client.execute(request).await?.into_parts();
            Ok::<_, HttpError>((head, body.bytes().await?))
        };
        let (head, body) = match self.timeout {
            Some(limit) => (self.clock.timeout(limit, exchange).await).map_err(|_| {
                HttpError::new_boxed(HttpErrorKind::Timeout, "the request timed out".into())
            })??,
            None => exchange.await?,
        };
        if !head.status.is_success() {
            let text = without_echoes(&body, &secrets);
            // `BucketErrorKind::from_response` reads this format.
            return Err(format!("status code: {}: {text}", head.status).into());
        }
        let mut response = HttpResponse::new(head.status.into(), body.into());
        *response.headers_mut() = head.headers.try_into()?;
        Ok(response)
    }
}

impl sdk::HttpClient for TokenRequests {
    fn http_connector(
        &self,
        settings: &HttpConnectorSettings,
        _: &RuntimeComponents,
    ) -> SharedHttpConnector {
        // A container beyond the hop limit of EC2's metadata server connects, but gets no response.
        let connecting = settings.connect_timeout().unwrap_or_default();
        SharedHttpConnector::new(Self {
            timeout: settings.read_timeout().map(|reading| connecting + reading),
            ..self.clone()
        })
    }
}

impl sdk::HttpConnector for TokenRequests {
    fn call(&self, request: HttpRequest) -> HttpConnectorFuture {
        let requests = self.clone();
        HttpConnectorFuture::new(async move {
            let subject = describe(&request);
            match requests.send(request).await {
                Ok(response) => {
                    *requests.last.lock() = Some(Ok(()));
                    Ok(response)
                }
                Err(source) => {
                    *requests.last.lock() = Some(Err(Failure { subject, source }));
                    // The library does not retry this kind.
                    Err(ConnectorError::user("the request has failed".into()))
                }
            }
        })
    }
}

/// Names the role and the URL, without a password or a query.
fn describe(request: &HttpRequest) -> String {
    let role = form_value(request, "RoleArn");
    let role = role.map_or_else(String::new, |arn| format!("{ASSUME_ROLE}{arn}: "));
    let url = Url::parse(request.uri()).map_or_else(
        |_| "to an invalid URL".to_owned(),
        |url| url.origin().ascii_serialization() + url.path(),
    );
    format!("{role}{} {url}", request.method())
}

fn secrets_in(request: &HttpRequest) -> Vec<String> {
    SECRET_HEADERS
        .into_iter()
        .filter_map(|name| request.headers().get(name).map(str::to_owned))
        .chain(form_value(request, "WebIdentityToken"))
        .collect()
}

fn form_value(request: &HttpRequest, name: &str) -> Option<String> {
    let mut form = form_urlencoded::parse(request.body().bytes()?);
    let (_, value) = form.find(|(key, _)| key == name)?;
    Some(value.into_owned())
}
