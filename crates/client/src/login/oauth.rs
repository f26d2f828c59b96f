//! Gets the tokens for OAUTHBEARER (RFC 7628) from a file or a token endpoint (RFC 6749).
//!
//! An error never has the URL or the response, because both can contain secrets.

use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use serde::Deserialize;
use strandline_config::Secret;
use strandline_env::{Clock, Redirects};
use strandline_net::{TokenLogin, identity_provider};
use strandline_security::{BasicLogin, FormValue, TokenRequest, TokenSource};
use url::form_urlencoded::{Serializer, byte_serialize};

const MAX_BYTES: usize = 256 << 10;
/// A token is reused for half of its lifetime, and at most for this long.
const MAX_REUSE: Duration = Duration::from_secs(300);

#[derive(Debug)]
pub(super) struct Bearer {
    source: TokenSource,
    extensions: Vec<(String, String)>,
    clock: Clock,
    /// The last token, and the end of its reuse.
    known: Mutex<Option<(Secret, Instant)>>,
}

#[derive(Deserialize)]
struct Granted {
    access_token: String,
    /// Some servers send it as a text.
    #[serde(default)]
    expires_in: serde_json::Value,
}

impl Bearer {
    pub(super) fn new(
        source: TokenSource,
        extensions: Vec<(String, String)>,
        clock: Clock,
    ) -> Self {
        Self {
            source,
            extensions,
            clock,
            known: Mutex::default(),
        }
    }

    async fn token(&self) -> Result<String, String> {
        if let Some((token, _)) = self
            .known
            .lock()
            .as_ref()
            .filter(|known| self.clock.instant() < known.1)
        {
            return Ok(token.expose().to_owned());
        }
        match &self.source {
            TokenSource::Fixed(token) => Ok(token.expose().to_owned()),
            TokenSource::File(path) => read_token(path).await,
            TokenSource::Endpoint(request) => {
                let granted = ask(request).await?;
                let lifetime = granted
                    .expires_in
                    .to_string()
                    .trim_matches('"')
                    .parse()
                    .unwrap_or(0);
                let until = self
                    .clock
                    .after(Duration::from_secs(lifetime / 2).min(MAX_REUSE));
                *self.known.lock() = Some((granted.access_token.clone().into(), until));
                Ok(granted.access_token)
            }
        }
    }
}

impl TokenLogin for Bearer {
    fn mechanism(&self) -> &'static str {
        "OAUTHBEARER"
    }

    fn message<'a>(&'a self, _host: &'a str) -> BoxFuture<'a, Result<Vec<u8>, String>> {
        Box::pin(async {
            let extensions = String::from_iter(
                self.extensions
                    .iter()
                    .map(|(name, value)| format!("{name}={value}\x01")),
            );
            let token = self.token().await?;
            Ok(format!("n,,\x01auth=Bearer {}\x01{extensions}\x01", token.trim()).into_bytes())
        })
    }

    fn is_accepted(&self, response: Option<&[u8]>) -> bool {
        // A refusal can come as a challenge.
        let is_accepted = response.is_some_and(<[u8]>::is_empty);
        self.known.lock().take_if(|_| !is_accepted);
        is_accepted
    }
}

async fn read_token(path: &str) -> Result<String, String> {
    let bytes = strandline_env::read_file(path).await;
    let text = bytes.and_then(|bytes| strandline_env::text::read(&*bytes));
    text.map_err(|error| format!("cannot read the token's file: {error}"))
}

async fn form_of(request: &TokenRequest) -> Result<String, String> {
    let mut pairs = Vec::new();
    for (name, value) in &request.form {
        let text = match value {
            FormValue::Text(text) => text.expose().to_owned(),
            FormValue::File(path) => read_token(path).await?.trim().to_owned(),
        };
        pairs.push((name, text));
    }
    Ok(Serializer::new(String::new()).extend_pairs(pairs).finish())
}

fn with_login(post: reqwest::RequestBuilder, login: &BasicLogin) -> reqwest::RequestBuilder {
    let encoded = |text: &str| match login.must_encode {
        true => String::from_iter(byte_serialize(text.as_bytes())),
        false => text.to_owned(),
    };
    post.basic_auth(
        encoded(&login.client_id),
        Some(encoded(login.client_secret.expose())),
    )
}

fn failed(error: reqwest::Error) -> String {
    format!(
        "the token endpoint does not respond: {}",
        identity_provider::error_text(error)
    )
}

async fn ask(request: &TokenRequest) -> Result<Granted, String> {
    let form = form_of(request).await?;
    let mut post = identity_provider::client(request.ssl.clone(), Redirects::Return)
        .await?
        .post(request.url.expose())
        .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
        .header(ACCEPT, "application/json");
    if let Some(login) = &request.basic_login {
        post = with_login(post, login);
    }
    let mut response = post.body(form).send().await.map_err(failed)?;
    let mut body = Vec::new();
    if !response.status().is_success() {
        return Err(format!(
            "the token endpoint responds with status {}: check clientId, clientSecret and scope",
            response.status()
        ));
    }
    while body.len() < MAX_BYTES
        && let Some(chunk) = response.chunk().await.map_err(failed)?
    {
        body.extend_from_slice(&chunk);
    }
    serde_json::from_slice(&body)
        .map_err(|_| "the token endpoint's response has no access_token".to_owned())
}
