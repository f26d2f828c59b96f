//! The peer handshake: version negotiation, proof of the cluster secret, and exchange of
//! identities.
//!
//! The client authenticates first. Until then, the server reveals only its protocol versions, a
//! nonce, and whether it has a secret. The caller must enforce the handshake timeout. See
//! `docs/formats/peer-protocol.md`.

mod messages;
mod other_protocol;
mod proof;

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

use crate::identity::NodeIdentity;
use crate::options::PeerOptions;
use messages::{Hello, Introduction, MAGIC, MAX_BYTES, Malformed, Received};
use proof::{Role, Transcript};

/// The protocol versions that this node supports.
const VERSIONS: std::ops::RangeInclusive<u16> = 1..=1;

/// The result of a handshake.
#[derive(Debug, Clone)]
pub(crate) struct Agreement {
    pub(crate) peer: NodeIdentity,
    /// The smaller limit of the two nodes.
    pub(crate) max_message_bytes: usize,
    /// The smaller limit of the two nodes.
    pub(crate) max_requests_in_flight: usize,
}

/// Why a handshake failed. Rejection reasons are worded to make sense in the logs of both nodes.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HandshakeError {
    /// The other side closed the connection before it sent anything, as a probe does.
    #[error("the connection was closed before the handshake")]
    Closed,
    /// The other side speaks a different protocol. The text describes the bytes it sent.
    #[error("the other side does not speak the peer protocol: it sent {0}")]
    OtherProtocol(String),
    /// This node rejected the other node.
    #[error("{0}")]
    Refused(String),
    /// The other node rejected this node.
    #[error("{0}")]
    RefusedByPeer(String),
    #[error(transparent)]
    Malformed(#[from] Malformed),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl HandshakeError {
    /// Returns `true` for a rejection or a protocol mismatch. A retry would fail for the same
    /// reason.
    pub(crate) fn is_refusal(&self) -> bool {
        match self {
            Self::OtherProtocol(_)
            | Self::Refused(_)
            | Self::RefusedByPeer(_)
            | Self::Malformed(_) => true,
            // TLS reports a rejected certificate in this way.
            Self::Io(error) => error.kind() == io::ErrorKind::InvalidData,
            Self::Closed => false,
        }
    }
}

/// Runs the client side of a handshake.
pub(crate) async fn initiate<S: AsyncRead + AsyncWrite + Unpin>(
    socket: &mut S,
    options: &PeerOptions,
) -> Result<Agreement, HandshakeError> {
    let mut handshake = Handshake::new(socket, options);
    let client = handshake.hello();
    handshake.send_opening(&client.encode()).await?;
    handshake.receive_magic().await?;
    let server = handshake.receive_hello().await?;
    if let Some(reason) = incompatibility(&client, &server) {
        return Err(handshake.refuse(reason).await);
    }
    let own = handshake.introduce(Role::Client).await?;
    let peer = handshake.receive_introduction(Role::Server).await?;
    Ok(agree(&own, peer))
}

/// Runs the server side of a handshake.
///
/// `is_private` is `true` if the client has a loopback or private address. `admit` decides whether
/// to accept an authenticated client. This function returns the guard that `admit` creates, and the
/// caller keeps the guard while the connection is open.
pub(crate) async fn accept<S: AsyncRead + AsyncWrite + Unpin, T>(
    socket: &mut S,
    options: &PeerOptions,
    is_private: bool,
    admit: impl FnOnce(&NodeIdentity) -> Result<T, String>,
) -> Result<(Agreement, T), HandshakeError> {
    let mut handshake = Handshake::new(socket, options);
    handshake.receive_magic().await?;
    let client = handshake.receive_hello().await?;
    let server = handshake.hello();
    let mut reason = incompatibility(&client, &server);
    if reason.is_none() && !server.has_secret && !is_private {
        reason = Some(NO_SECRET_FOR_PUBLIC_ADDRESS.to_owned());
    }
    if let Some(reason) = reason {
        handshake.socket.write_all(&MAGIC).await?;
        return Err(handshake.refuse(reason).await);
    }
    handshake.send_opening(&server.encode()).await?;
    let peer = handshake.receive_introduction(Role::Client).await?;
    let admitted = match admit(&peer.identity) {
        Ok(admitted) => admitted,
        Err(reason) => return Err(handshake.refuse(reason).await),
    };
    let own = handshake.introduce(Role::Server).await?;
    Ok((agree(&own, peer), admitted))
}

const NO_SECRET_FOR_PUBLIC_ADDRESS: &str = "the listening node accepts only loopback and private \
    addresses, because strandline.cluster.secret is not set";
const DIFFERENT_SECRETS: &str = "the two nodes have different values of strandline.cluster.secret";

/// Compares the two hello messages. Returns the reason if the nodes are incompatible.
fn incompatibility(client: &Hello, server: &Hello) -> Option<String> {
    let theirs = &client.versions;
    let ours = &server.versions;
    if theirs.start().max(ours.start()) > theirs.end().min(ours.end()) {
        return Some(format!(
            "the connecting node speaks versions {} to {} of the peer protocol, but the listening node speaks {} to {}",
            theirs.start(),
            theirs.end(),
            ours.start(),
            ours.end()
        ));
    }
    let (with, without) = match (client.has_secret, server.has_secret) {
        (true, false) => (Role::Client, Role::Server),
        (false, true) => (Role::Server, Role::Client),
        _ => return None,
    };
    Some(format!(
        "the {} node has strandline.cluster.secret set, but the {} node does not",
        with.node(),
        without.node()
    ))
}

fn agree(own: &Introduction, peer: Introduction) -> Agreement {
    let smaller = |a: u32, b: u32| usize::try_from(a.min(b)).unwrap_or(usize::MAX);
    Agreement {
        max_message_bytes: smaller(own.max_message_bytes, peer.max_message_bytes),
        max_requests_in_flight: smaller(own.max_requests_in_flight, peer.max_requests_in_flight),
        peer: peer.identity,
    }
}

/// One side of a handshake in progress.
struct Handshake<'t, S> {
    socket: &'t mut S,
    options: &'t PeerOptions,
    transcript: Transcript,
}

impl<'t, S: AsyncRead + AsyncWrite + Unpin> Handshake<'t, S> {
    fn new(socket: &'t mut S, options: &'t PeerOptions) -> Self {
        Self {
            socket,
            options,
            transcript: Transcript::default(),
        }
    }

    fn hello(&self) -> Hello {
        Hello {
            versions: VERSIONS,
            has_secret: self.options.secret().is_some(),
            nonce: strandline_env::random(),
        }
    }

    async fn receive_magic(&mut self) -> Result<(), HandshakeError> {
        let mut bytes = [0; MAGIC.len()];
        let mut filled = 0;
        while filled < bytes.len() {
            match self.socket.read(&mut bytes[filled..]).await? {
                0 => break,
                read => filled += read,
            }
        }
        match &bytes[..filled] {
            [] => Err(HandshakeError::Closed),
            received if received == MAGIC => Ok(()),
            received => Err(HandshakeError::OtherProtocol(other_protocol::describe(
                received,
            ))),
        }
    }

    /// Receives a message and strips its length field.
    async fn receive(&mut self) -> Result<Vec<u8>, HandshakeError> {
        let length = usize::from(self.socket.read_u16().await?);
        if length > MAX_BYTES {
            return Err(Malformed.into());
        }
        let mut message = vec![0; length];
        self.socket.read_exact(&mut message).await?;
        Ok(message)
    }

    async fn receive_hello(&mut self) -> Result<Hello, HandshakeError> {
        let message = self.receive().await?;
        self.transcript.add(&message);
        match messages::decode(&message)? {
            Received::Hello(hello) => Ok(hello),
            Received::Refusal(reason) => Err(HandshakeError::RefusedByPeer(reason)),
            Received::Introduction(..) => Err(Malformed.into()),
        }
    }

    /// Receives the other node's introduction, and rejects the node if its proof is wrong.
    async fn receive_introduction(&mut self, role: Role) -> Result<Introduction, HandshakeError> {
        let message = self.receive().await?;
        let (introduction, proof) = match messages::decode(&message)? {
            Received::Introduction(introduction, proof) => (introduction, proof),
            Received::Refusal(reason) => return Err(HandshakeError::RefusedByPeer(reason)),
            Received::Hello(_) => return Err(Malformed.into()),
        };
        self.transcript.add(&message[..message.len() - proof.len()]);
        let secret = self.options.secret();
        if !self.transcript.verify(secret, role, &proof) {
            let reason = DIFFERENT_SECRETS.to_owned();
            return Err(match role {
                Role::Client => self.refuse(reason).await,
                // Send no rejection: the server has finished its handshake and now expects frames.
                Role::Server => HandshakeError::Refused(reason),
            });
        }
        self.transcript.add(&proof);
        Ok(introduction)
    }

    /// Sends the magic bytes and the hello message.
    async fn send_opening(&mut self, hello: &[u8]) -> Result<(), HandshakeError> {
        self.transcript.add(hello);
        self.send(&MAGIC, hello).await
    }

    /// Sends this node's introduction and the proof that it knows the secret.
    async fn introduce(&mut self, role: Role) -> Result<Introduction, HandshakeError> {
        let limit = |value: usize| u32::try_from(value).unwrap_or(u32::MAX);
        let introduction = Introduction {
            identity: (self.options.identity)(),
            max_message_bytes: limit(self.options.max_message_bytes),
            max_requests_in_flight: limit(self.options.max_requests_in_flight),
        };
        let Some(mut message) = introduction.encode() else {
            let node = role.node();
            let reason =
                format!("the directory id or the cluster id of the {node} node is too long");
            return Err(self.refuse(reason).await);
        };
        self.transcript.add(&message);
        let proof = self.transcript.prove(self.options.secret(), role);
        self.transcript.add(&proof);
        message.extend(proof);
        self.send(&[], &message).await?;
        Ok(introduction)
    }

    /// Sends the rejection reason to the other node. Ignores send errors.
    async fn refuse(&mut self, reason: String) -> HandshakeError {
        let refusal = messages::encode_refusal(&reason);
        if self.send(&[], &refusal).await.is_ok() {
            let _ = self.socket.shutdown().await;
        }
        HandshakeError::Refused(reason)
    }

    async fn send(&mut self, before: &[u8], message: &[u8]) -> Result<(), HandshakeError> {
        let length = (message.len() as u16).to_be_bytes();
        let bytes = [before, &length, message].concat();
        self.socket.write_all(&bytes).await?;
        Ok(self.socket.flush().await?)
    }
}

#[cfg(test)]
mod tests;
