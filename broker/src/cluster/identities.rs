//! Finds out with which principals and addresses the brokers connect to the other nodes.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use serde::{Deserialize, Serialize};
use strandline_config::BrokerConfig;
use strandline_security::{NodeLogin, controller_principal, node_principal, plain_users};
use strandline_types::{BrokerId, Principal};

use crate::broker::Broker;

strandline_calls::calls! {
    /// Asks a broker from which address the caller connects.
    pub(crate) AskAddress -> IpAddr, "caller_address";
    /// Asks a broker how it connects to the caller and to the voters.
    pub(crate) AskIdentity -> Identity, "identity";
}

const ADDRESS_TIMEOUT: Duration = Duration::from_millis(1500);
const IDENTITY_TIMEOUT: Duration = Duration::from_secs(3);

/// How one broker appears to the other nodes.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Identity {
    /// Its user on the inter-broker listener, unless it is the only broker.
    pub(crate) user: Option<String>,
    /// That user's SASL mechanism.
    pub(crate) mechanism: Option<String>,
    /// The address that another broker sees, or `None` if a new connection to that broker fails.
    pub(crate) address: Option<IpAddr>,
    /// Its user on the controller listener of other nodes, if that needs a permission.
    pub(crate) controller_user: Option<String>,
    /// Which password of `user` it has, if that is a SCRAM user.
    #[serde(default)]
    pub(crate) password: OwnPassword,
    /// The users that its settings define for PLAIN, each with a listener.
    #[serde(default)]
    pub(crate) plain_users: BTreeMap<String, String>,
}

/// How a broker's password relates to the credential of its SCRAM user.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum OwnPassword {
    /// It is the newest password. This is also assumed of a broker that does not say.
    #[default]
    Current,
    /// It is valid until the end of an overlap.
    Previous,
    /// It does not log in.
    Wrong,
}

/// Returns this broker's identity, with the address that broker `seen_by` reports.
pub(crate) async fn own(broker: &Arc<Broker>, seen_by: Option<BrokerId>) -> Identity {
    let of = Arc::clone(broker);
    let mut identity = broker
        .io
        .run(move || from_settings(&of))
        .await
        .unwrap_or_default();
    if let Some(id) = seen_by {
        identity.address = broker
            .peers()
            .ask(id, &AskAddress, ADDRESS_TIMEOUT)
            .await
            .ok();
    }
    identity
}

/// Returns the identities of the other brokers that respond.
pub(crate) async fn of_others(broker: &Broker) -> Vec<(BrokerId, Identity)> {
    let peers = &broker.peers();
    let each = live_others(broker).into_iter().map(|id| async move {
        Some((
            id,
            peers.ask(id, &AskIdentity, IDENTITY_TIMEOUT).await.ok()?,
        ))
    });
    join_all(each).await.into_iter().flatten().collect()
}

pub(crate) fn live_others(broker: &Broker) -> Vec<BrokerId> {
    let all = broker.metadata.image().cluster().alive_ids();
    all.into_iter().filter(|id| *id != broker.node_id).collect()
}

/// Returns `None` while no other broker is registered.
pub(crate) fn inter_broker_listener<'c>(
    broker: &Broker,
    config: &'c BrokerConfig,
) -> Option<&'c str> {
    let has_others = broker.metadata.image().cluster().brokers().count() > 1;
    let mut names = config
        .listeners
        .iter()
        .map(|listener| listener.name.as_str());
    names.find(|name| has_others && config.connects_through(name))
}

/// Returns `None` for a listener without SASL.
pub(crate) fn login(config: &BrokerConfig, listener: &str) -> Option<NodeLogin> {
    config
        .has_sasl(listener)
        .then(|| NodeLogin::load(config, listener))?
        .ok()
}

/// Takes milliseconds of CPU time.
pub(crate) fn own_password(broker: &Broker, own: &NodeLogin) -> Option<OwnPassword> {
    let mechanism = own.scram_mechanism()?;
    let image = broker.metadata.image();
    let record = image.scram().record(own.user(), mechanism).into_iter();
    let mut valid = record.flat_map(|record| record.valid_at(broker.clock.now_ms()));
    Some(match valid.position(|credential| own.fits(credential)) {
        Some(0) => OwnPassword::Current,
        Some(_) => OwnPassword::Previous,
        None => OwnPassword::Wrong,
    })
}

/// Blocks while certificates are reloaded.
fn from_settings(broker: &Broker) -> Identity {
    let config = broker.config.get();
    let tls = &broker.network.tls;
    let name = |principal: Principal| principal.name().to_owned();
    let to_brokers = inter_broker_listener(broker, &config);
    let has_other_voters = config
        .voters
        .iter()
        .any(|voter| voter.node_id != broker.node_id);
    let own = to_brokers.and_then(|listener| login(&config, listener));
    Identity {
        user: to_brokers
            .and_then(|listener| node_principal(&config, tls, listener))
            .map(name),
        mechanism: own.as_ref().map(|own| own.mechanism().to_owned()),
        address: None,
        controller_user: has_other_voters
            .then(|| controller_principal(&config, tls))
            .flatten()
            .map(name),
        password: own
            .and_then(|own| own_password(broker, &own))
            .unwrap_or_default(),
        plain_users: plain_users(&config),
    }
}
