//! Accepts connections.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use strandline_config::ProxyHeaderRule;
use strandline_env::Shutdown;
use strandline_env::sockets::{Connected, ServerSocket};
use strandline_security::HandshakeError;
use strandline_types::Principal;
use tokio::net::TcpStream;

use crate::admission::{self, Admitted};
use crate::greeting::{Greeting, RefusalCause, RefusedClient};
use crate::handshake::Handshakes;
use crate::login::Logins;
use crate::network::Network;
use crate::service::{ClientConnection, ConnectionTask, Service};
use crate::transport::Transport;
use crate::{connection, proxy_protocol};

/// Pause after a failed accept. The usual cause is a lack of file descriptors.
const ACCEPT_BACK_OFF: Duration = Duration::from_millis(50);

/// The phases that precede the requests of a listener's connections.
#[derive(Debug)]
pub(crate) struct Phases {
    pub(crate) tls: Option<Handshakes>,
    pub(crate) sasl: Option<Logins>,
}

/// A connection before its first byte.
struct Accepted {
    socket: TcpStream,
    client: ClientConnection,
    admitted: Admitted,
    /// Set if the connection comes from a proxy's network.
    proxy_rule: Option<ProxyHeaderRule>,
}

/// Accepts connections until shutdown.
pub(crate) async fn accept<S: Service>(
    listener: ServerSocket,
    listener_name: Arc<str>,
    phases: Arc<Phases>,
    network: Arc<Network>,
    service: Arc<S>,
    shutdown: Shutdown,
) {
    let principal = Principal::anonymous();
    loop {
        let accepted = tokio::select! {
            () = shutdown.cancelled() => return,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok(Connected { socket, peer }) => {
                let client = ClientConnection {
                    peer,
                    proxy: None,
                    listener: Arc::clone(&listener_name),
                    principal: principal.clone(),
                    has_sendfile: phases.tls.is_none(),
                };
                let proxy_rule = network
                    .config
                    .get()
                    .proxy_header_rule(&listener_name, peer.ip());
                let admitted = admission::admit(&client, proxy_rule.is_some(), &network, &service);
                let Some(Some(admitted)) = shutdown.run_until(admitted).await else {
                    continue;
                };
                let accepted = Accepted {
                    socket,
                    client,
                    admitted,
                    proxy_rule,
                };
                start(accepted, Arc::clone(&phases), &network, &service, &shutdown);
            }
            Err(e) => {
                tracing::warn!(error = %e, "cannot accept a connection; retrying");
                network.clock.sleep(ACCEPT_BACK_OFF).await;
            }
        }
    }
}

fn start<S: Service>(
    accepted: Accepted,
    phases: Arc<Phases>,
    network: &Arc<Network>,
    service: &Arc<S>,
    shutdown: &Shutdown,
) {
    let network = Arc::clone(network);
    let service = Arc::clone(service);
    let shutdown = shutdown.clone();
    let task = ConnectionTask::default();
    let own_task = Arc::clone(&task);
    let serving = network.serving.subscribe();
    let spawned = strandline_env::spawn("serve a connection", async move {
        let _serving = serving;
        let identified = shutdown.run_until(accepted.identify(&network, &*service));
        let Some(Some(Accepted {
            socket,
            client,
            admitted,
            ..
        })) = identified.await
        else {
            return;
        };
        match admitted.close_after {
            Some(delay) => {
                note_refusal(&*service, client.peer, RefusalCause::ConnectionRate(delay));
                network.clock.sleep(delay).await;
            }
            None => tokio::select! {
                () = serve(socket, client, phases, own_task, &network, &service) => {}
                () = shutdown.cancelled() => {}
            },
        }
        drop(admitted.permit);
    });
    task.get_or_init(|| spawned);
}

impl Accepted {
    /// Replaces a proxy's address with that of its client. Returns `None` if the connection must close.
    async fn identify(mut self, network: &Network, service: &impl Service) -> Option<Self> {
        if let Some(rule) = self.proxy_rule {
            let ClientConnection { peer, listener, .. } = &self.client;
            let origin =
                proxy_protocol::origin_of(&mut self.socket, *peer, rule, listener, &network.clock);
            // The box keeps this state out of every connection's task.
            let origin = Box::pin(origin).await?;
            self.client.peer = origin.client;
            self.client.proxy = origin.proxy;
            self.admitted = self
                .admitted
                .limit_address(&self.client, network, service)?;
        }
        Some(self)
    }
}

/// Runs the phases of a connection: the TLS handshake and the login, if any, and then the requests.
/// The client's principal is final when the requests begin.
async fn serve<S: Service>(
    socket: TcpStream,
    mut client: ClientConnection,
    phases: Arc<Phases>,
    task: ConnectionTask,
    network: &Arc<Network>,
    service: &Arc<S>,
) {
    let transport = match &phases.tls {
        None => Transport { socket, tls: None },
        Some(tls) => {
            // The box keeps the large handshake state out of every connection's task.
            let handshake = Box::pin(tls.accept(socket, client.peer, network));
            let (transport, principal) = match handshake.await {
                Ok(accepted) => accepted,
                // A health check connects and leaves.
                Err(HandshakeError::Unused) => return,
                Err(_) => return note_refusal(&**service, client.peer, RefusalCause::Handshake),
            };
            client.principal = principal;
            transport
        }
    };
    let mut logged_in = None;
    if let Some(sasl) = &phases.sasl {
        let task = Arc::clone(&task);
        logged_in = Box::pin(sasl.accept(&transport, &mut client, task, network, service)).await;
        if logged_in.is_none() {
            return;
        }
    }
    connection::serve(transport, client, logged_in, task, network, service).await;
}

fn note_refusal(service: &impl Service, peer: SocketAddr, cause: RefusalCause) {
    service.note_refusal(RefusedClient {
        peer,
        user: None,
        greeting: &Greeting::default(),
        cause,
    });
}
