//! Verifies credentials, and keeps the sessions that this broker has issued.
//!
//! **Consistency**: a session exists only in its issuer's memory. Other brokers ask the issuer at each
//! request, so a sign-out applies everywhere at once.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use parking_lot::Mutex;
use strandline_config::HTTP_LISTENER;
use strandline_security::{Actor, Grant, LoginError, SaslContext, short_name};
use strandline_types::Principal;
use tokio::sync::Semaphore;

use crate::backend::Node;
use crate::error::{ErrorKind, Result, unavailable};
use crate::kafka::client::CLIENT_ID;
use crate::model::session::Credentials;

const LIFETIME_MS: i64 = 12 * 3_600_000;
const MAX_SESSIONS: usize = 10_000;
const MAX_SESSIONS_PER_USER: usize = 50;
/// Hashing passwords uses one thread. A login waits this long for it.
const MAX_WAIT: Duration = Duration::from_secs(5);

pub(crate) struct Logins {
    node: Node,
    hashing: Arc<Semaphore>,
    /// By the secret in the cookie.
    sessions: Mutex<HashMap<String, Login>>,
}

/// Verified credentials.
#[derive(Clone)]
pub(crate) struct Login {
    grant: Grant,
    listener: String,
    /// On the monotonic clock.
    until_ms: i64,
}

impl Login {
    /// Returns `None` once the login has expired, or its password has changed.
    pub(crate) fn principal(&self, node: &Node) -> Option<Principal> {
        let current = node.backend.sasl(&self.listener)?;
        let holds = node.host.clock.monotonic_ms() < self.until_ms && self.grant.holds_in(&current);
        holds.then(|| self.grant.principal.clone())
    }
}

impl Logins {
    pub(crate) fn new(node: &Node) -> Self {
        Self {
            node: node.clone(),
            hashing: Arc::new(Semaphore::new(1)),
            sessions: Mutex::default(),
        }
    }

    pub(crate) async fn verify(
        &self,
        listener: &str,
        given: Credentials,
        peer: SocketAddr,
    ) -> Result<Login> {
        let clock = &self.node.host.clock;
        let node = self.node.clone();
        let context = self.node.backend.sasl(listener);
        let context =
            context.ok_or_else(|| unavailable(format!("listener {listener} is not open")))?;
        let delay = Duration::from_millis(context.settings().failed_authentication_delay_ms);
        if let Some((tokens, token)) = context.tokens().zip(given.token.as_deref())
            && !self.node.backend.can_judge(tokens, token.trim()).await
        {
            let error = LoginError::KeySetUnavailable;
            record_failure(&node, &context, &given, peer, error);
            let actor = Actor {
                principal: None,
                peer,
                listener: HTTP_LISTENER,
                call: None,
            };
            node.audit
                .record_attempt(actor, Some("HTTP"), Some(error.reason()));
            return Err(unavailable(
                "this broker cannot read the keys of the token's provider now",
            ));
        }
        let turn = clock
            .timeout(MAX_WAIT, Arc::clone(&self.hashing).acquire_owned())
            .await;
        let turn = turn.map_err(|_| ErrorKind::Busy.with("too many logins are in progress"))?;
        let now_ms = clock.now_ms();
        let monotonic_ms = clock.monotonic_ms();
        // The job records its own result, so a client cannot hide an attempt by disconnecting.
        let job = strandline_env::spawn_blocking(move || {
            let _turn = turn;
            let result = match &given.token {
                Some(token) => Grant::of_token(&context, token.trim(), now_ms),
                None => Grant::of_password(
                    &context,
                    given.username.as_deref().unwrap_or_default(),
                    given.password.as_deref().unwrap_or_default(),
                ),
            };
            let principal = result.as_ref().ok().map(|grant| &grant.principal);
            let actor = Actor {
                principal,
                peer,
                listener: HTTP_LISTENER,
                call: None,
            };
            match &result {
                Ok(grant) => node
                    .audit
                    .record_attempt(actor, Some(grant.mechanism()), None),
                Err(error) => {
                    record_failure(&node, &context, &given, peer, *error);
                    node.audit
                        .record_attempt(actor, Some("HTTP"), Some(error.reason()));
                }
            }
            result
        });
        let Ok(grant) = job.await.map_err(unavailable)? else {
            clock.sleep(delay).await;
            return Err(ErrorKind::NotSignedIn.with("the user name, password or token is wrong"));
        };
        let until_ms = monotonic_ms + grant.lifetime_ms.unwrap_or(LIFETIME_MS).min(LIFETIME_MS);
        Ok(Login {
            grant,
            listener: listener.to_owned(),
            until_ms,
        })
    }

    /// Starts a session and returns its secret. It may replace the user's oldest session.
    pub(crate) fn open(&self, login: Login) -> Result<String> {
        let mut sessions = self.sessions.lock();
        let now_ms = self.node.host.clock.monotonic_ms();
        sessions.retain(|_, session| session.until_ms > now_ms);
        let own = sessions
            .iter()
            .filter(|entry| entry.1.grant.principal == login.grant.principal);
        if own.clone().count() >= MAX_SESSIONS_PER_USER
            && let Some(oldest) = own
                .min_by_key(|entry| entry.1.until_ms)
                .map(|entry| entry.0.clone())
        {
            sessions.remove(&oldest);
        }
        if sessions.len() >= MAX_SESSIONS {
            return Err(ErrorKind::Busy.with(format!("this broker has {MAX_SESSIONS} sessions")));
        }
        let secret = BASE64_URL_SAFE_NO_PAD.encode(strandline_env::random::<[u8; 32]>());
        sessions.insert(secret.clone(), login);
        Ok(secret)
    }

    pub(crate) fn principal(&self, secret: &str) -> Option<Principal> {
        self.sessions.lock().get(secret)?.principal(&self.node)
    }

    pub(crate) fn close(&self, secret: &str) {
        self.sessions.lock().remove(secret);
    }
}

/// Counts and logs a failed login. The line has the user only if it exists (OC-32).
fn record_failure(
    node: &Node,
    context: &SaslContext,
    given: &Credentials,
    peer: SocketAddr,
    error: LoginError,
) {
    context.count_failure(error);
    let user = match (&given.token, &given.username) {
        (Some(token), _) => (context.tokens()).and_then(|tokens| tokens.signed_user(token.trim())),
        (None, Some(name)) => context.known_user(name).map(str::to_owned),
        (None, None) => None,
    };
    let user = user.as_deref().map(short_name);
    node.backend.count_failed_login(user, CLIENT_ID, peer);
    tracing::info!(user, %peer, %error, "a login to the console failed");
}

/// Parses an `Authorization` header.
pub(crate) fn credentials_of(header: &str) -> Option<Credentials> {
    let (scheme, value) = header.split_once(' ')?;
    if scheme.eq_ignore_ascii_case("bearer") {
        return Some(Credentials {
            username: None,
            password: None,
            token: Some(value.to_owned()),
        });
    }
    let pair = BASE64_STANDARD
        .decode(value.trim())
        .ok()
        .filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
    let (user, password) = str::from_utf8(&pair).ok()?.split_once(':')?;
    Some(Credentials {
        username: Some(user.to_owned()),
        password: Some(password.to_owned()),
        token: None,
    })
}
