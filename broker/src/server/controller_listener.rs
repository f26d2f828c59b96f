//! Secures the connections to and from the controller listener: TLS, the login, and ClusterAction.
//!
//! The permission covers the whole connection, so it applies to every message between nodes. It is
//! checked again before each read, so a removed ACL ends the connection.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll};

use futures::FutureExt as _;
use strandline_config::BrokerConfig;
use strandline_env::sockets::Connected;
use strandline_env::{Clock, random};
use strandline_metadata::{Image, Metadata, PeerEncryption, PeerStream, Requester, Secured};
use strandline_net::{proxy_protocol, sasl, tls};
use strandline_security::{Actor, NodeLogin, SaslContext, TlsContext};
use strandline_types::AclOperation::ClusterAction;
use strandline_types::{Principal, Resource};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::sync::watch;

use crate::observability::health::Health;
use crate::security::authorization::Authorization;
use crate::server::error::ServerError;
use crate::server::sasl::unusable;
use crate::server::security::NodeSecurity;
use crate::server::tls::open_context;

/// The security of one node's controller listener.
#[derive(Debug)]
pub(super) struct ControllerListener {
    tls: Option<Arc<TlsContext>>,
    sasl: Option<(Arc<SaslContext>, NodeLogin)>,
    /// Whether the other node needs ClusterAction.
    is_authorized: bool,
    access: Arc<NodeAccess>,
    own_id: i32,
    health: Health,
}

impl ControllerListener {
    /// Returns `None` if the listener is plain and needs no permission.
    pub(super) fn open(
        config: &BrokerConfig,
        security: &NodeSecurity,
        health: &Health,
        clock: &Clock,
    ) -> Result<Option<Arc<Self>>, ServerError> {
        let tls = &config.controller_tls_listener;
        let sasl = &config.controller_sasl_listener;
        let is_plain = tls.is_none() && sasl.is_none();
        let is_authorized =
            security.authorization.authorizer.is_some() && !config.relies_on_cluster_secret();
        if is_plain && !is_authorized {
            return Ok(None);
        }
        let login = |name: &String| {
            let metrics = security.sasl_metrics.clone();
            let context = SaslContext::for_nodes(config, name, random(), metrics);
            let both =
                context.and_then(|context| Ok((Arc::new(context), NodeLogin::load(config, name)?)));
            both.map_err(unusable(name))
        };
        let context = |name: &String| open_context(&security.tls, config, name);
        let name = tls.as_deref().or(sasl.as_deref()).unwrap_or("CONTROLLER");
        Ok(Some(Arc::new(Self {
            tls: tls.as_ref().map(context).transpose()?,
            sasl: sasl.as_ref().map(login).transpose()?,
            is_authorized,
            own_id: config.settings.node_id,
            health: health.clone(),
            access: Arc::new(NodeAccess {
                listener: name.to_owned(),
                authorization: Arc::clone(&security.authorization),
                images: OnceLock::new(),
                clock: clock.clone(),
            }),
        })))
    }

    /// Starts using the ACLs. Until then only super users may connect, as in Kafka, because the
    /// local metadata may be outdated.
    pub(super) fn use_acls(&self, metadata: &Metadata) {
        self.access.images.get_or_init(|| metadata.subscribe());
    }
}

impl PeerEncryption for ControllerListener {
    fn connect<'a>(&'a self, host: &'a str, socket: TcpStream) -> Secured<'a> {
        async move {
            let mut stream: Box<dyn PeerStream> = match &self.tls {
                None => Box::new(socket),
                Some(context) => Box::new(tls::connect(context, host, socket).await?),
            };
            if let Some((_, login)) = &self.sasl {
                sasl::log_in(&mut stream, login).await?;
            }
            Ok(stream)
        }
        .boxed()
    }

    fn note_outcome(&self, address: &str, accepted_by: Option<i32>) {
        if accepted_by != Some(self.own_id) {
            self.health.note_voter(address, accepted_by.is_some());
        }
    }

    fn accept(&self, Connected { socket, peer }: Connected) -> Secured<'_> {
        async move {
            let audit = &self.access.authorization.audit;
            let (mut stream, mut principal): (Box<dyn PeerStream>, _) = match &self.tls {
                None if proxy_protocol::refuses(&socket, peer, &self.access.listener).await => {
                    return Err(io::ErrorKind::ConnectionAborted.into());
                }
                None => (Box::new(socket), Principal::anonymous()),
                Some(context) => {
                    let (stream, principal) = tls::accept(context, socket, peer, audit).await?;
                    (Box::new(stream), principal)
                }
            };
            if let Some((context, _)) = &self.sasl {
                let clock = &self.access.clock;
                principal = sasl::accept(&mut stream, context, peer, clock, audit).await?;
            }
            if self.is_authorized {
                self.access.check(&principal, peer)?;
                stream = Box::new(AuthorizedStream {
                    stream,
                    principal,
                    peer,
                    access: Arc::clone(&self.access),
                });
            }
            Ok(stream)
        }
        .boxed()
    }
}

/// Decides which principals may act as nodes.
#[derive(Debug)]
struct NodeAccess {
    listener: String,
    authorization: Arc<Authorization>,
    /// Set once the metadata is current.
    images: OnceLock<watch::Receiver<Arc<Image>>>,
    clock: Clock,
}

impl NodeAccess {
    fn check(&self, principal: &Principal, peer: SocketAddr) -> io::Result<()> {
        let authorizer = self.authorization.authorizer.as_ref();
        let Some(authorizer) = authorizer.filter(|authorizer| !authorizer.is_super_user(principal))
        else {
            return Ok(());
        };
        let image = self.images.get().map(|images| Arc::clone(&images.borrow()));
        let address = peer.ip();
        let is_allowed = |image: &Arc<Image>| {
            let node = Requester { principal, address };
            let allowed = authorizer.operations(image.acls(), node, Resource::CLUSTER);
            allowed.contains(ClusterAction)
        };
        if image.as_ref().is_some_and(is_allowed) {
            return Ok(());
        }
        let actor = Actor {
            principal: Some(principal),
            peer,
            listener: &self.listener,
            call: None,
        };
        let authorization = &self.authorization;
        authorization.record_denial(
            actor,
            "Controller",
            ClusterAction,
            Resource::CLUSTER,
            Default::default,
        );
        let principal = principal.as_str();
        if image.is_some() {
            tracing::warn!(principal, %peer, "rejected a node that lacks ClusterAction on the cluster: add an ACL, or add it to super.users");
        } else {
            tracing::info!(principal, %peer, "rejected a node, because the ACLs are not loaded yet: the principals of all voters must be in super.users");
        }
        Err(io::ErrorKind::PermissionDenied.into())
    }
}

/// A connection whose reads fail once its principal has lost the permission.
struct AuthorizedStream {
    stream: Box<dyn PeerStream>,
    principal: Principal,
    peer: SocketAddr,
    access: Arc<NodeAccess>,
}

impl AsyncRead for AuthorizedStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.access.check(&self.principal, self.peer)?;
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for AuthorizedStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
