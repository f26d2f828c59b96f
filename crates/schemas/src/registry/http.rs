//! Sends requests to the servers of a registry. Errors contain no URL, because it may have a password.

use std::error::Error;
use std::sync::OnceLock;
use std::time::Duration;

use parking_lot::Mutex;
use reqwest::{Client, RequestBuilder, Url, redirect};
use serde::Deserialize;
use serde_json::Value;
use strandline_env::{Clock, USER_AGENT};

/// Maximum size of a schema with its references.
pub(super) const MAX_SOURCE_BYTES: usize = 2 << 20;
const TIMEOUT: Duration = Duration::from_secs(10);
/// A server that does not respond is left alone for this long, so that it cannot occupy the callers.
const PAUSE_MS: i64 = 30_000;

/// How a client logs in to the registry.
#[derive(Clone)]
pub enum RegistryLogin {
    /// No login, or the one in the URL.
    None,
    /// `USER:PASSWORD`.
    Basic(String),
    /// A bearer token.
    Token(String),
}

/// The registry cannot say now whether it has a schema.
#[derive(Debug, Clone, thiserror::Error)]
#[error("cannot use the schema registry: {0}")]
pub struct RegistryUnavailable(pub String);

pub(super) enum Failure {
    Lasting(String),
    Outage(RegistryUnavailable),
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Stored {
    pub(super) schema: String,
    pub(super) schema_type: Option<String>,
    pub(super) references: Option<Vec<Reference>>,
}

#[derive(Deserialize)]
pub(super) struct Reference {
    pub(super) name: String,
    pub(super) subject: String,
    pub(super) version: i64,
}

pub(super) struct Http {
    /// Each URL has the monotonic time at which its pause ends.
    servers: Vec<(String, Mutex<i64>)>,
    login: RegistryLogin,
    clock: Clock,
    client: OnceLock<Result<Client, String>>,
}

impl Http {
    pub(super) fn new(urls: &str, login: RegistryLogin, clock: Clock) -> Self {
        let servers = urls
            .split(',')
            .map(|it| (it.trim().to_owned(), Mutex::new(i64::MIN)))
            .collect();
        Self {
            servers,
            login,
            clock,
            client: OnceLock::new(),
        }
    }

    pub(super) async fn get(&self, path: &[&str], query: Option<&str>) -> Result<Stored, Failure> {
        let mut failure = outage("the request timed out");
        for (base, paused_until_ms) in &self.servers {
            if self.clock.monotonic_ms() < *paused_until_ms.lock() {
                continue;
            }
            match self
                .clock
                .timeout(TIMEOUT, send(self.request(base, path, query)?))
                .await
            {
                Ok(Err(error @ Failure::Outage(_))) => failure = error,
                Ok(response) => return response,
                Err(_) => *paused_until_ms.lock() = self.clock.monotonic_ms() + PAUSE_MS,
            }
        }
        Err(failure)
    }

    fn request(
        &self,
        base: &str,
        path: &[&str],
        query: Option<&str>,
    ) -> Result<RequestBuilder, Failure> {
        let invalid = || outage("its URL must start with http:// or https://");
        let mut url = Url::parse(base).map_err(|_| invalid())?;
        url.path_segments_mut()
            .map_err(|()| invalid())?
            .pop_if_empty()
            .extend(path);
        url.set_query(query);
        // A redirect must not pass the credentials to another server.
        let build = || {
            Client::builder()
                .redirect(redirect::Policy::none())
                .user_agent(USER_AGENT)
                .build()
                .map_err(causes)
        };
        let request = self
            .client
            .get_or_init(build)
            .as_ref()
            .map_err(outage)?
            .get(url);
        Ok(match &self.login {
            RegistryLogin::None => request,
            RegistryLogin::Token(token) => request.bearer_auth(token),
            RegistryLogin::Basic(login) => {
                let (user, password) = login.split_once(':').unwrap_or((login, ""));
                request.basic_auth(user, Some(password))
            }
        })
    }
}

async fn send(request: RequestBuilder) -> Result<Stored, Failure> {
    let mut response = request.send().await.map_err(|it| outage(causes(it)))?;
    let (status, mut body) = (response.status(), Vec::new());
    while body.len() <= MAX_SOURCE_BYTES
        && let Some(chunk) = response.chunk().await.map_err(|it| outage(causes(it)))?
    {
        body.extend_from_slice(&chunk);
    }
    let code = || serde_json::from_slice::<Value>(&body).ok()?["error_code"].as_i64();
    match status.as_u16() {
        200 if body.len() > MAX_SOURCE_BYTES && body.starts_with(b"{") => Err(Failure::Lasting(
            format!("it exceeds {} MiB", MAX_SOURCE_BYTES >> 20),
        )),
        200 => serde_json::from_slice(&body)
            .map_err(|_| outage("its response is no schema: check its URL")),
        // A proxy or a wrong path also responds with 404, but without these codes.
        404 if matches!(code(), Some(40_401..=40_403)) => Err(Failure::Lasting(
            "the registry lacks it or one of its references".to_owned(),
        )),
        401 | 403 => Err(outage(format!(
            "it responded with {status}: check the login"
        ))),
        300..=404 => Err(outage(format!("it responded with {status}: check its URL"))),
        _ => Err(outage(format!("it responded with {status}"))),
    }
}

fn causes(error: reqwest::Error) -> String {
    let error = error.without_url();
    let chain = std::iter::successors(Some(&error as &dyn Error), |it| (*it).source());
    Vec::from_iter(chain.map(ToString::to_string)).join(": ")
}

fn outage(why: impl ToString) -> Failure {
    Failure::Outage(RegistryUnavailable(why.to_string()))
}

impl std::fmt::Debug for RegistryLogin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RegistryLogin").finish_non_exhaustive()
    }
}

impl std::fmt::Debug for Http {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Http").finish_non_exhaustive()
    }
}
