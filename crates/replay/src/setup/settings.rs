//! Checks the arguments and the settings of a replay broker.

use std::net::SocketAddr;
use std::path::Path;

use strandline_config::{BrokerConfig, ClientAuth, Listener};
use strandline_types::Acl;

use crate::error::ReplayError;
use crate::setup::rules;

/// These override the operator's settings. Without a cold tier of its own, the broker that keeps the
/// group offsets has no code path that writes to a bucket.
pub const FIXED_SETTINGS: [&str; 6] = [
    "remote.log.storage.system.enable=false",
    "strandline.instance.disks.enable=false",
    "strandline.console.enable=false",
    "auto.create.topics.enable=false",
    "offsets.topic.replication.factor=1",
    "min.insync.replicas=1",
];

/// What the operator has chosen besides the settings.
#[derive(Debug, Clone)]
pub struct ReplayOptions {
    pub(crate) cluster: Option<String>,
    /// The ACLs that replace those of the source.
    pub(crate) rules: Option<Vec<Acl>>,
    allows_anonymous: bool,
}

impl ReplayOptions {
    /// Reads the file with access rules. Fails if the settings would make the node join a cluster.
    pub fn new(
        config: &BrokerConfig,
        cluster: Option<String>,
        rules: Option<&Path>,
        allows_anonymous: bool,
    ) -> Result<Self, ReplayError> {
        if config.is_in_cluster()
            || !config.settings.is_broker()
            || config.strandline.cluster_id.is_some()
        {
            return Err(ReplayError::Refused(
                "these settings belong to a node of a cluster, but a replay broker runs alone: remove process.roles, the controller's settings and the cluster id".to_owned(),
            ));
        }
        let read = |path: &Path| {
            let text =
                strandline_env::text::read_commented_file(path).map_err(|error| error.to_string());
            let acls = text.and_then(|text| rules::parse(&text));
            acls.map_err(|why| {
                ReplayError::Refused(format!("cannot use --acls {}: {why}", path.display()))
            })
        };
        Ok(Self {
            cluster,
            rules: rules.map(read).transpose()?,
            allows_anonymous,
        })
    }

    /// Fails if a client on another machine could connect without a login. `bound` has the address
    /// of each listener, so that a host name cannot hide it.
    pub fn check_listeners(
        &self,
        config: &BrokerConfig,
        bound: impl Iterator<Item = SocketAddr>,
    ) -> Result<(), ReplayError> {
        for (listener, address) in config.listeners.iter().zip(bound) {
            if !self.allows_anonymous
                && !address.ip().to_canonical().is_loopback()
                && !has_logins(config, listener)
            {
                return Err(ReplayError::Refused(format!(
                    "listener {} on {address} accepts other machines without a login: use SASL or ssl.client.auth=required, or add --allow-anonymous",
                    listener.name
                )));
            }
        }
        Ok(())
    }
}

/// Returns `true` if each client of the listener must prove its identity.
pub(crate) fn has_logins(config: &BrokerConfig, listener: &Listener) -> bool {
    let protocol = listener.security_protocol;
    protocol.has_sasl()
        || protocol.has_tls() && config.ssl(&listener.name).client_auth == ClientAuth::Required
}
