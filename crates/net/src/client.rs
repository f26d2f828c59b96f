//! Calls another broker over the Kafka protocol. Rules: W-1, W-2, W-5, R-24.
//!
//! All calls to one address share a connection, which is opened on first use and after a failure.
//! A new connection also replaces one whose SASL session is about to expire.
//!
//! **Retries**: the other broker may have closed an idle connection, so a request that was never
//! written is retried once on a new connection. All other retries are up to the caller.
//! **Cancellation**: dropping a call does not cancel the request. **Delays**: a timeout closes the
//! connection, because the overdue response would block later responses. The request may still be
//! executed afterwards.

mod connection;
mod error;
mod login;
mod mismatch;
mod movable_socket;

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicI32, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use strandline_env::Clock;
use strandline_env::sockets::{self, Connected};
use strandline_security::{ClientTls, NodeLogin, TlsContext, explain_refusal};
use strandline_wire::messages::{ApiVersionsRequest, SaslHandshakeRequest};
use strandline_wire::{Request, decode_response, encode_node_check, encode_request, is_other_node};
use tokio::io::{AsyncRead, AsyncWrite, BufReader};
use tokio::sync::Mutex;

use crate::{sasl, tls};
use connection::Connection;
pub use error::CallError;
pub use login::{ClientLogin, Proof, TokenLogin};
use mismatch::Protocol;
use movable_socket::MovableSocket;

/// Timeout of one connection attempt, including the TLS handshake and the login.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout of each question with which [`BrokerClient::find_mismatch`] examines a listener.
const QUESTION_TIMEOUT: Duration = Duration::from_secs(2);

/// A connection, and the time from which new calls must use another one.
type Opened = (Arc<Connection>, Option<Instant>);

/// The source of the certificates.
enum Tls {
    Node(Arc<TlsContext>),
    Command(ClientTls),
}

enum Login {
    Node(Box<NodeLogin>),
    Command(Arc<ClientLogin>),
}

/// Calls the broker at one address.
pub struct BrokerClient {
    host: String,
    port: u16,
    client_id: String,
    /// `None` for a plain listener.
    tls: Option<Tls>,
    /// `None` for a listener without SASL.
    login: Option<Login>,
    /// The cluster id and node id of the broker that must respond at the address.
    node: OnceLock<(String, i32)>,
    clock: Clock,
    last_id: AtomicI32,
    /// The latest connection, which may have ended. The lock is held while reconnecting.
    connection: Mutex<Option<Opened>>,
}

impl BrokerClient {
    /// Creates a client for one address. It does not connect yet.
    pub fn new(
        host: String,
        port: u16,
        client_id: String,
        tls: Option<Arc<TlsContext>>,
        login: Option<NodeLogin>,
        clock: Clock,
    ) -> Self {
        Self {
            host,
            port,
            client_id,
            tls: tls.map(Tls::Node),
            login: login.map(|login| Login::Node(Box::new(login))),
            node: OnceLock::new(),
            clock,
            last_id: AtomicI32::new(0),
            connection: Mutex::default(),
        }
    }

    /// Uses the certificates and the login of a client instead of those of a node.
    #[must_use]
    pub fn with_client_security(
        mut self,
        tls: Option<ClientTls>,
        login: Option<Arc<ClientLogin>>,
    ) -> Self {
        self.tls = tls.map(Tls::Command);
        self.login = login.map(Login::Command);
        self
    }

    /// Closes a connection that reaches another broker, so that the next call resolves the name again.
    #[must_use]
    pub fn for_node(self, cluster_id: &str, node_id: i32) -> Self {
        self.require_node(cluster_id, node_id);
        self
    }

    /// Like [`BrokerClient::for_node`], for the connections that it opens from now on. The first node counts.
    pub fn require_node(&self, cluster_id: &str, node_id: i32) {
        self.node.get_or_init(|| (cluster_id.to_owned(), node_id));
    }

    /// Returns the other end of the open connection, unless it has TLS. With TLS, a proxy can choose the
    /// broker by its name.
    pub fn plain_peer(&self) -> Option<SocketAddr> {
        let current = self.connection.try_lock().ok()?;
        let (connection, _) = current.as_ref()?;
        (self.tls.is_none() && !connection.has_ended()).then_some(connection.peer)
    }

    /// Returns `true` if this client calls `host:port`, with or without TLS and SASL as given.
    pub fn is_for(&self, host: &str, port: u16, has_tls: bool, has_sasl: bool) -> bool {
        self.host == host
            && self.port == port
            && self.tls.is_some() == has_tls
            && self.login.is_some() == has_sasl
    }

    /// Returns `true` if this client uses the same login, or if both have none.
    pub fn logs_in_as(&self, login: Option<&NodeLogin>) -> bool {
        match (&self.login, login) {
            (Some(Login::Node(own)), Some(other)) => own.is_same(other),
            (own, other) => own.is_none() && other.is_none(),
        }
    }

    /// Sends a request and waits for its response. `limit` is the timeout for both steps together.
    ///
    /// # Errors
    /// The error states whether the request may have been executed.
    pub async fn call<R: Request>(
        &self,
        version: i16,
        request: &R,
        limit: Duration,
    ) -> Result<R::Response, CallError> {
        let id = self.last_id.fetch_add(1, Ordering::Relaxed);
        let frame = encode_request(version, id, &self.client_id, request);
        let frame = frame.map_err(|e| CallError::NotSent(e.to_string()))?;
        let mut used = None;
        let exchange = self.exchange(id, frame, &mut used);
        let response = match self.clock.timeout(limit, exchange).await {
            Ok(response) => response?,
            Err(_) => return Err(handle_timeout(used.as_deref(), limit)),
        };
        decode_response::<R>(version, response).map_err(|e| CallError::MaybeDone(e.to_string()))
    }

    /// Opens the connection that the next call uses.
    ///
    /// # Errors
    /// Fails with the cause.
    pub async fn connect(&self) -> std::io::Result<()> {
        let opened = self.open().await?;
        *self.connection.lock().await = Some(opened);
        Ok(())
    }

    /// Asks a listener that has closed a connection which protocol it expects. Returns the cause and
    /// the cure if that differs from this client's. It sends no secret.
    pub async fn find_mismatch(&self) -> Option<String> {
        match &self.login {
            Some(Login::Command(login)) => login.check_address(&self.host, self.port).ok()?,
            Some(Login::Node(_)) => {}
            None => {
                // No listener has a mechanism without a name, so one with SASL lists its own.
                let request = SaslHandshakeRequest::default();
                if let Ok(response) = self.call(sasl::VERSION, &request, QUESTION_TIMEOUT).await {
                    return mismatch::of_missing_login(&response, self.tls.is_some());
                }
            }
        }
        let found = self.find_protocol().await?;
        mismatch::of_protocol(found, self.tls.is_some(), self.login.is_some())
    }

    async fn find_protocol(&self) -> Option<Protocol> {
        let connect = async || Some(sockets::connect(&self.host, self.port).await.ok()?.socket);
        let with_tls = async { mismatch::greet_with_tls(&mut connect().await?).await };
        let without_tls = async {
            let mut socket = connect().await?;
            let request = ApiVersionsRequest::default();
            sasl::call(&mut socket, 0, &request).await.ok()?;
            Some(Protocol::Plain)
        };
        // The client's own protocol has already failed.
        match self.tls {
            None => self.clock.timeout(QUESTION_TIMEOUT, with_tls).await.ok()?,
            Some(_) => self
                .clock
                .timeout(QUESTION_TIMEOUT, without_tls)
                .await
                .ok()?,
        }
    }

    /// Moves the connection to the caller's runtime, so that a response wakes no second thread.
    pub async fn move_here(&self) {
        if let Some((connection, _)) = &*self.connection.lock().await {
            connection.move_here();
        }
    }

    /// Sends a request and waits for the response frame. Sets `used` to the connection that
    /// accepted the request.
    async fn exchange(
        &self,
        id: i32,
        frame: Bytes,
        used: &mut Option<Arc<Connection>>,
    ) -> Result<Bytes, CallError> {
        let mut may_retry = true;
        loop {
            let connection = self.connection().await?;
            let response = match connection.send(id, frame.clone()).await {
                Some(waiting) => {
                    *used = Some(connection);
                    waiting.wait().await
                }
                None => Err(CallError::NotSent("the connection has ended".to_owned())),
            };
            match response {
                Err(CallError::NotSent(_)) if may_retry => {
                    may_retry = false;
                    *used = None;
                }
                response => return response,
            }
        }
    }

    /// Returns the current connection, or opens a new connection.
    async fn connection(&self) -> Result<Arc<Connection>, CallError> {
        let mut current = self.connection.lock().await;
        if let Some((connection, until)) = &*current
            && !connection.has_ended()
            && until.is_none_or(|until| self.clock.instant() < until)
        {
            return Ok(Arc::clone(connection));
        }
        let opened = self.clock.timeout(CONNECT_TIMEOUT, self.open()).await;
        let opened = opened.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into()));
        let connection = opened.map_err(|error| {
            let advice =
                explain_refusal(&error).filter(|_| matches!(self.tls, Some(Tls::Command(_))));
            let cause = advice.unwrap_or_else(|| error.to_string());
            let why = format!("connect to {}:{}: {cause}", self.host, self.port);
            match error.kind() {
                std::io::ErrorKind::InvalidData => CallError::Rejected(why),
                _ => CallError::NotSent(why),
            }
        })?;
        Ok(Arc::clone(&current.insert(connection).0))
    }

    async fn open(&self) -> std::io::Result<Opened> {
        if let Some(Login::Command(login)) = &self.login {
            login.check_address(&self.host, self.port)?;
        }
        let Connected { mut socket, peer } = sockets::connect(&self.host, self.port).await?;
        let connection = match &self.tls {
            None => {
                let until = self.log_in(&mut socket).await?;
                let (from, to) = tokio::io::split(MovableSocket::new(socket));
                (Connection::start(BufReader::new(from), to, peer), until)
            }
            Some(Tls::Command(tls)) => {
                let mut stream = Box::pin(tls::connect_as_client(tls, &self.host, socket)).await?;
                let until = self.log_in(&mut stream).await?;
                let (from, to) = tokio::io::split(stream);
                (Connection::start(from, to, peer), until)
            }
            Some(Tls::Node(context)) => {
                let socket = MovableSocket::new(socket);
                let mut stream =
                    Box::pin(tls::connect_over(context, &self.host, peer, socket)).await?;
                let until = self.log_in(&mut stream).await?;
                let (from, to) = tokio::io::split(stream);
                (Connection::start(from, to, peer), until)
            }
        };
        Box::pin(self.check_node(&connection.0, peer)).await?;
        tracing::debug!(%peer, "connected to a broker");
        Ok(connection)
    }

    async fn check_node(&self, connection: &Connection, peer: SocketAddr) -> std::io::Result<()> {
        let Some((cluster_id, node_id)) = self.node.get() else {
            return Ok(());
        };
        let id = self.last_id.fetch_add(1, Ordering::Relaxed);
        let frame = encode_node_check(id, &self.client_id, cluster_id, *node_id);
        let sent = connection
            .send(id, frame.map_err(std::io::Error::other)?)
            .await;
        let response = sent
            .ok_or(std::io::ErrorKind::ConnectionReset)?
            .wait()
            .await;
        if is_other_node(&response.map_err(std::io::Error::other)?) {
            return Err(std::io::Error::other(format!(
                "{peer} is not broker {node_id} of this cluster; if this lasts, check the name service and advertised.listeners"
            )));
        }
        Ok(())
    }

    /// Logs in if the listener uses SASL. Returns when half of the session will be over.
    async fn log_in(
        &self,
        stream: &mut (impl AsyncRead + AsyncWrite + Unpin),
    ) -> std::io::Result<Option<Instant>> {
        let lifetime = match &self.login {
            None => None,
            Some(Login::Node(login)) => Box::pin(sasl::log_in(stream, login)).await?,
            Some(Login::Command(login)) => Box::pin(login.log_in(stream, &self.host)).await?,
        };
        Ok(lifetime.map(|lifetime| self.clock.after(lifetime / 2)))
    }
}

/// Returns the error for a timeout, and closes the connection that accepted the request.
fn handle_timeout(used: Option<&Connection>, limit: Duration) -> CallError {
    let why = format!("timed out after {limit:?}");
    match used {
        None => CallError::NotSent(why),
        Some(connection) => {
            connection.close();
            CallError::MaybeDone(why)
        }
    }
}

impl fmt::Debug for BrokerClient {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("BrokerClient")
            .field("host", &self.host)
            .field("port", &self.port)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
