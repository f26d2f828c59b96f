//! Opens and closes listeners to match the dynamic `listeners` setting.
//!
//! As in Kafka, a listener is identified by its name. An existing listener keeps its address until
//! a restart. Removing a listener closes its connections.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use strandline_config::{BrokerConfig, HostPort, Listener};
use strandline_env::sockets::ServerSocket;
use strandline_env::{Shutdown, Tasks};
use strandline_security::{NodeLogin, SaslContext, SaslError};
use strandline_types::SecurityProtocol;
use tokio::sync::oneshot;

use crate::bind::bind;
use crate::handshake::Handshakes;
use crate::listener::{self, Phases};
use crate::login::Logins;
use crate::network::Network;
use crate::service::Service;

/// A socket that listens for clients.
#[derive(Debug)]
pub struct BoundListener {
    /// The configured name.
    pub name: Arc<str>,
    /// The configured address.
    pub address: HostPort,
    /// The actual address. If the configured port is 0, the system chose the port.
    pub bound: SocketAddr,
    pub(crate) socket: ServerSocket,
    /// The value of `strandline.listeners.ipv6.enable` when the socket was bound.
    allows_ipv6: bool,
}

impl BoundListener {
    /// Binds the listener's address. Returns the system's error on failure.
    pub async fn bind(listener: &Listener, config: &BrokerConfig) -> std::io::Result<Self> {
        let socket = bind(&listener.address, config).await?;
        Ok(Self {
            name: listener.name.as_str().into(),
            address: listener.address.clone(),
            bound: socket.local_addr()?,
            socket,
            allows_ipv6: config.strandline.listeners_ipv6_enable,
        })
    }

    /// Binds the port again if the dynamic settings, which a node reads after it has bound its
    /// sockets, choose other address families.
    async fn with_families_of(self, config: &BrokerConfig) -> io::Result<Self> {
        let allows_ipv6 = config.strandline.listeners_ipv6_enable;
        if !self.address.host.is_empty() || self.allows_ipv6 == allows_ipv6 {
            return Ok(self);
        }
        let same_port = HostPort {
            port: self.bound.port(),
            ..self.address.clone()
        };
        drop(self.socket);
        let socket = bind(&same_port, config).await?;
        Ok(Self {
            name: self.name,
            address: self.address,
            bound: socket.local_addr()?,
            socket,
            allows_ipv6,
        })
    }

    /// Returns a second handle of the socket. The socket stays bound until both are dropped.
    pub fn try_clone(&self) -> io::Result<Self> {
        Ok(Self {
            name: Arc::clone(&self.name),
            address: self.address.clone(),
            bound: self.bound,
            socket: self.socket.try_clone()?,
            allows_ipv6: self.allows_ipv6,
        })
    }
}

#[derive(Debug)]
struct OpenListener {
    bound: SocketAddr,
    protocol: SecurityProtocol,
    /// The address advertised to clients of this listener.
    advertised: (String, u16),
    phases: Arc<Phases>,
    stop: Shutdown,
    /// Completes when the listener has stopped accepting connections.
    accepting: oneshot::Receiver<()>,
}

/// The listeners that are open, by name.
#[derive(Debug)]
pub struct OpenListeners {
    all: Mutex<BTreeMap<Arc<str>, OpenListener>>,
    /// Held while listeners are opened or closed, so that two changes do not overlap.
    changing: tokio::sync::Mutex<()>,
    network: Arc<Network>,
    /// Stops all listeners. The broker's shutdown signal sets it too.
    shutdown: Shutdown,
    tasks: Tasks,
}

impl OpenListeners {
    /// Creates an empty set of listeners.
    pub fn new(network: Arc<Network>, tasks: Tasks, shutdown: &Shutdown) -> Self {
        Self {
            all: Mutex::default(),
            changing: tokio::sync::Mutex::default(),
            network,
            shutdown: shutdown.child(),
            tasks,
        }
    }

    /// Closes all listeners for good, and waits until no client can get a further response.
    pub async fn close(&self) {
        self.shutdown.cancel();
        self.network.serving.closed().await;
    }

    /// Returns `true` once [`OpenListeners::close`] has begun.
    pub fn are_closed(&self) -> bool {
        self.shutdown.is_cancelled()
    }

    /// Returns `true` if at least one listener is open.
    pub fn are_open(&self) -> bool {
        !self.all.lock().is_empty()
    }

    /// Returns the addresses that the listeners are bound to.
    pub fn bound(&self) -> Vec<SocketAddr> {
        self.all.lock().values().map(|open| open.bound).collect()
    }

    /// Returns the advertised host and port of a listener.
    pub fn advertised(&self, name: &str) -> Option<(String, u16)> {
        self.all
            .lock()
            .get(name)
            .map(|open| open.advertised.clone())
    }

    /// Returns the mechanisms and users of an open SASL listener.
    pub fn sasl(&self, name: &str) -> Option<Arc<SaslContext>> {
        Some(self.all.lock().get(name)?.phases.sasl.as_ref()?.context())
    }

    /// Opens and closes listeners to match the settings. `bound` holds sockets that are already
    /// bound. A listener that cannot be opened is logged and skipped, because a bad dynamic setting
    /// must not keep the broker from running.
    pub async fn follow_settings<S: Service>(
        &self,
        service: &Arc<S>,
        mut bound: Vec<BoundListener>,
    ) {
        let _changing = self.changing.lock().await;
        let config = self.network.config.get();
        let is_gone = |name: &Arc<str>, open: &mut OpenListener| {
            let mut listeners = config.listeners.iter();
            !listeners.any(|l| *l.name == **name && l.security_protocol == open.protocol)
        };
        let gone: Vec<_> = {
            let mut all = self.all.lock();
            all.extract_if(.., is_gone).collect()
        };
        for (name, open) in gone {
            open.stop.cancel();
            // Wait until the accept task has dropped the socket. The task signals this by dropping
            // the sender, so the result is always an error.
            let _ = open.accepting.await;
            self.network.tls.close(&name);
            tracing::info!(%name, address = %open.bound, "listener closed");
        }
        for (listener, advertised) in config.listeners.iter().zip(&config.advertised_listeners) {
            let open = self
                .all
                .lock()
                .get(&*listener.name)
                .map(|open| (Arc::clone(&open.phases), open.stop.clone()));
            if let Some((phases, stop)) = open {
                self.follow_sasl(listener, &phases, stop).await;
                continue;
            }
            let is_match =
                |b: &BoundListener| *b.name == *listener.name && b.address == listener.address;
            let socket = match bound.iter().position(is_match) {
                Some(at) => bound.swap_remove(at).with_families_of(&config).await,
                None => BoundListener::bind(listener, &config).await,
            };
            let (socket, phases) = match (socket, self.phases(listener).await) {
                (Ok(socket), Ok(phases)) => (socket, phases),
                (Err(error), _) | (_, Err(error)) => {
                    let name = &listener.name;
                    let address = &listener.address;
                    tracing::error!(%name, %address, %error, "cannot open a listener; the broker continues without it");
                    continue;
                }
            };
            // Port 0 stands for the port that the system chose.
            let port = match advertised.address.port {
                0 => socket.bound.port(),
                port => port,
            };
            let advertised = (advertised.address.host.clone(), port);
            self.open(
                service,
                socket,
                phases,
                listener.security_protocol,
                advertised,
            )
            .await;
        }
    }

    /// Checks that the SASL listeners in `config` can use their settings. May block on the disk.
    ///
    /// # Errors
    /// Fails for the first listener whose mechanisms, own login or new stores for a provider are unusable.
    pub fn check_sasl(&self, config: &BrokerConfig) -> Result<(), SaslError> {
        for listener in config
            .listeners
            .iter()
            .filter(|listener| listener.security_protocol.has_sasl())
        {
            let next = self.sasl_context(config, &listener.name)?;
            next.check_provider_stores(self.sasl(&listener.name).as_deref())?;
            if config.connects_through(&listener.name) {
                NodeLogin::load(config, &listener.name)?;
            }
        }
        Ok(())
    }

    fn sasl_context(&self, config: &BrokerConfig, name: &str) -> Result<SaslContext, SaslError> {
        let network = &self.network;
        let scram = Arc::clone(&network.scram);
        let metrics = network.sasl_metrics.clone();
        SaslContext::for_clients(config, name, scram, metrics)
    }

    async fn phases(&self, listener: &Listener) -> io::Result<Phases> {
        let has_sasl = listener.security_protocol.has_sasl();
        let sasl = has_sasl.then(|| self.sasl_context(&self.network.config.get(), &listener.name));
        let sasl = sasl.transpose().map_err(io::Error::other)?.map(Logins::new);
        let tls = self.handshakes(listener).await?;
        Ok(Phases { tls, sasl })
    }

    /// Applies the changed SASL settings of an open listener.
    async fn follow_sasl(&self, listener: &Listener, phases: &Phases, stop: Shutdown) {
        let Some(logins) = &phases.sasl else { return };
        let name = listener.name.as_str();
        let old = logins.context();
        let next = match self.sasl_context(&self.network.config.get(), name) {
            Ok(next) if next.is_same(&old) => return,
            Ok(next) => Arc::new(next),
            Err(error) => {
                return tracing::error!(%name, %error, "cannot use the changed SASL settings: the listener keeps its previous ones until they are corrected");
            }
        };
        if let Some(tokens) = next.tokens()
            && let Some(earlier) = old.tokens()
        {
            tokens.inherit_keys(earlier);
        }
        self.load_keys(&next, name.into(), stop).await;
        logins.replace_context(next);
        tracing::info!(%name, "the listener uses the changed SASL settings for new logins");
    }

    /// Reads the key set of an OAUTHBEARER listener. Keeps it current until `stop`, or until the
    /// context is replaced.
    async fn load_keys(&self, context: &SaslContext, name: Arc<str>, stop: Shutdown) {
        let key_sets = &self.network.key_sets;
        key_sets
            .follow(name, context.tokens(), &self.tasks, stop)
            .await;
    }

    /// Prepares the TLS handshakes of a listener. Returns `None` for a listener without TLS.
    async fn handshakes(&self, listener: &Listener) -> io::Result<Option<Handshakes>> {
        if !listener.security_protocol.has_tls() {
            // The static settings may have specified TLS for this listener.
            self.network.tls.close(&listener.name);
            return Ok(None);
        }
        let network = Arc::clone(&self.network);
        let name = listener.name.clone();
        let load = move || network.tls.open(&network.config.get(), &name);
        let loaded = self.network.io.run(load).await.map_err(io::Error::other)?;
        let handshakes = Handshakes::start(loaded.map_err(io::Error::other)?)?;
        Ok(Some(handshakes))
    }

    fn close_ended_logins(&self, phases: &Arc<Phases>, stop: &Shutdown) {
        let phases = Arc::clone(phases);
        let clock = self.network.clock.clone();
        self.tasks
            .spawn_until("close ended logins", stop, async move {
                if let Some(logins) = &phases.sasl {
                    logins.close_ended(&clock).await;
                }
            });
    }

    async fn open<S: Service>(
        &self,
        service: &Arc<S>,
        socket: BoundListener,
        phases: Phases,
        protocol: SecurityProtocol,
        advertised: (String, u16),
    ) {
        let stop = self.shutdown.child();
        let name = Arc::clone(&socket.name);
        let bound = socket.bound;
        if let Some(sasl) = &phases.sasl {
            self.load_keys(&sasl.context(), Arc::clone(&name), stop.clone())
                .await;
        }
        let network = Arc::clone(&self.network);
        let service = Arc::clone(service);
        let stopped = stop.clone();
        let phases = Arc::new(phases);
        self.close_ended_logins(&phases, &stop);
        let of_connections = Arc::clone(&phases);
        let (accepts, accepting) = oneshot::channel();
        self.tasks.spawn("accept connections", async move {
            let accept = listener::accept(
                socket.socket,
                socket.name,
                of_connections,
                network,
                service,
                stopped,
            );
            accept.await;
            drop::<oneshot::Sender<()>>(accepts);
        });
        let open = OpenListener {
            bound,
            protocol,
            advertised,
            phases,
            stop,
            accepting,
        };
        self.all.lock().insert(name, open);
    }
}
