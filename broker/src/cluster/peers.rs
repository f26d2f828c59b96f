//! Calls to the other brokers of the cluster, through the listeners that they registered
//! (`inter.broker.listener.name`).

mod bundle;
mod sender;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use strandline_calls::old_forms::{Carrier, OldCall};
use strandline_calls::{Call, Refusal, form, unavailable};
use strandline_config::{BrokerConfig, LiveConfig};
use strandline_env::Clock;
use strandline_hosting::Controller;
use strandline_metadata::{BrokerImage, Image, Listener, Metadata};
use strandline_net::{BrokerClient, CallError};
use strandline_security::{NodeLogin, TlsContext, TlsContexts};
use strandline_types::{BrokerId, METADATA_VERSION, SecurityProtocol};
use strandline_wire::Request;
use strandline_wire::messages::DescribeLogDirsRequest;

pub(crate) use bundle::Bundles;
pub(crate) use sender::{RequestOrder, SENDER_TAG, Sender};

/// One connection to each other broker.
///
/// A broker responds in request order on each connection, so slow and urgent requests must use
/// separate `Peers`.
#[derive(Debug)]
pub(crate) struct Peers {
    me: Mutex<Sender>,
    config: Arc<LiveConfig>,
    metadata: Metadata,
    /// The listener to connect to, or `None` for each broker's first listener.
    listener: Option<String>,
    tls: Arc<TlsContexts>,
    clock: Clock,
    clients: Mutex<HashMap<BrokerId, KnownClient>>,
}

/// A client, and the newest settings that its login is known to match.
type KnownClient = (Arc<BrokerClient>, Arc<BrokerConfig>);

impl Peers {
    pub(crate) fn new(
        config: &Arc<LiveConfig>,
        controller: &Controller,
        metadata: &Metadata,
        tls: &Arc<TlsContexts>,
        clock: &Clock,
    ) -> Self {
        let settings = &config.get().settings;
        let me = Sender {
            broker_id: BrokerId(settings.node_id),
            broker_epoch: controller.broker_epoch(),
            number: 0,
            token: controller.token(),
            cluster_id: metadata.cluster_id().to_owned(),
        };
        Self {
            me: Mutex::new(me),
            config: Arc::clone(config),
            metadata: metadata.clone(),
            listener: settings.inter_broker_listener().map(str::to_owned),
            tls: Arc::clone(tls),
            clock: clock.clone(),
            clients: Mutex::default(),
        }
    }

    /// Closes the connection to a broker. The next call opens another one.
    pub(crate) fn disconnect(&self, broker: BrokerId) {
        self.clients.lock().remove(&broker);
    }

    /// Moves the connection to a broker to the caller's runtime.
    pub(crate) async fn move_here(&self, broker: BrokerId) {
        let client = self
            .clients
            .lock()
            .get(&broker)
            .map(|(client, _)| Arc::clone(client));
        if let Some(client) = client {
            client.move_here().await;
        }
    }

    /// Returns the value of [`SENDER_TAG`] for the next request.
    pub(crate) fn stamp(&self) -> Bytes {
        let mut me = self.me.lock();
        me.number += 1;
        me.encode()
    }

    /// Sends a request to a broker at its address in the newest metadata.
    ///
    /// The call fails early if the broker is fenced or replaced by another process. Such a broker
    /// may never respond, and its partitions get new leaders.
    ///
    /// # Errors
    /// The error says whether the request may have been executed.
    pub(crate) async fn call<R: Request>(
        &self,
        broker: BrokerId,
        version: i16,
        request: &R,
        limit: Duration,
    ) -> Result<R::Response, CallError> {
        let client = self.client(broker)?;
        let state = |image: &Image| {
            let broker = image.cluster().broker(broker);
            broker.map(|broker| (broker.epoch, broker.fenced))
        };
        let mut images = self.metadata.subscribe();
        let at_first = state(&images.borrow());
        let has_left = images.wait_for(|image| state(image) != at_first);
        tokio::select! {
            response = client.call(version, request, limit) => response,
            Ok(_) = has_left => {
                self.disconnect(broker);
                Err(CallError::MaybeDone(format!("broker {broker} has left the cluster")))
            }
        }
    }

    /// Sends a call to another broker.
    pub(crate) async fn ask<C: Call>(
        &self,
        broker: BrokerId,
        call: &C,
        limit: Duration,
    ) -> Result<C::Reply, Refusal> {
        self.ask_for_itself(broker, call, limit)
            .await
            .map_err(|refusal| match refusal {
                // A command must not take this for a denial of its own user.
                Refusal::Denied(_) => {
                    Refusal::Invalid(format!("broker {broker} denies ClusterAction"))
                }
                other => other,
            })
    }

    /// Like [`Self::ask`], but reports a denial of this broker's login as a denial.
    pub(crate) async fn ask_for_itself<C: Call>(
        &self,
        broker: BrokerId,
        call: &C,
        limit: Duration,
    ) -> Result<C::Reply, Refusal> {
        let level = self.metadata.image().features().level(METADATA_VERSION);
        if let Some(old) = OldCall::find(C::NAME, level) {
            let mut fields = old.write(call.encode());
            fields.extend(old.form.has_sender().then(|| (SENDER_TAG, self.stamp())));
            let request = DescribeLogDirsRequest::carry(fields);
            let response = self.call(broker, form::VERSION, &request, limit).await;
            let response = response.map_err(unavailable)?;
            return C::reply(old.form.reply::<DescribeLogDirsRequest>(response)?);
        }
        let request = form::request(call).with_unknown_tagged_field(SENDER_TAG, self.stamp());
        let response = self.call(broker, form::VERSION, &request, limit).await;
        C::reply(form::reply(response.map_err(unavailable)?)?)
    }

    /// Opens a new connection to a broker, for the next call.
    pub(crate) async fn connect(&self, broker: BrokerId) -> std::io::Result<()> {
        self.client(broker)
            .map_err(std::io::Error::other)?
            .connect()
            .await
    }

    fn client(&self, id: BrokerId) -> Result<Arc<BrokerClient>, CallError> {
        let image = self.metadata.image();
        let broker = image.cluster().broker(id);
        let listener =
            broker.and_then(|broker| inter_broker_listener(broker, self.listener.as_deref()));
        let Some(listener @ Listener { host, port, .. }) = listener else {
            let name = self.listener.as_deref().unwrap_or("for clients");
            let why = format!("broker {id} has no listener {name}");
            return Err(CallError::NotSent(why));
        };
        let config = self.config.get();
        let has_sasl = config.has_sasl(&listener.name);
        let tls = self.tls_for(id, listener, has_sasl)?;
        let mut clients = self.clients.lock();
        let known = clients.get_mut(&id);
        let known = known.filter(|(client, _)| client.is_for(host, *port, tls.is_some(), has_sasl));
        if let Some((client, _)) = known
            .as_ref()
            .filter(|entry| Arc::ptr_eq(&entry.1, &config))
        {
            return Ok(Arc::clone(client));
        }
        let login = has_sasl.then(|| NodeLogin::load(&config, &listener.name));
        let login = login
            .transpose()
            .map_err(|error| CallError::NotSent(error.to_string()))?;
        if let Some((client, matched)) = known.filter(|entry| entry.0.logs_in_as(login.as_ref())) {
            *matched = config;
            return Ok(Arc::clone(client));
        }
        let name = format!("strandline-{}", self.me.lock().broker_id);
        let client = BrokerClient::new(host.clone(), *port, name, tls, login, self.clock.clone());
        let client = Arc::new(client.for_node(self.metadata.cluster_id(), id.0));
        clients.insert(id, (Arc::clone(&client), config));
        Ok(client)
    }

    /// Returns the TLS settings for another broker's listener: those of this broker's listener with
    /// the same name. The protocols must match, so that a broker never falls back to plain text.
    fn tls_for(
        &self,
        id: BrokerId,
        listener: &Listener,
        has_sasl: bool,
    ) -> Result<Option<Arc<TlsContext>>, CallError> {
        match (
            listener.security_protocol,
            self.tls.get(&listener.name),
            has_sasl,
        ) {
            (SecurityProtocol::Plaintext, None, false)
            | (SecurityProtocol::SaslPlaintext, None, true) => Ok(None),
            (SecurityProtocol::Ssl, Some(context), false)
            | (SecurityProtocol::SaslSsl, Some(context), true) => Ok(Some(context)),
            _ => Err(CallError::NotSent(format!(
                "this broker has no listener {} with the same security protocol as broker {id}",
                listener.name
            ))),
        }
    }
}

/// Returns the listener through which other brokers reach `broker`.
fn inter_broker_listener<'b>(broker: &'b BrokerImage, name: Option<&str>) -> Option<&'b Listener> {
    let mut listeners = broker.listeners.iter();
    match name {
        None => listeners.next(),
        Some(name) => listeners.find(|listener| listener.name.eq_ignore_ascii_case(name)),
    }
}
