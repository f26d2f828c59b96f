//! Checks the SASL settings and provides the SCRAM credentials.

use std::fmt;
use std::sync::Arc;

use strandline_config::BrokerConfig;
use strandline_metadata::Metadata;
use strandline_security::{
    NodeLogin, SaslContext, SaslError, SaslMetrics, ScramUsers, decoy_credential,
};
use strandline_types::{ScramCredential, ScramMechanism};

use crate::server::error::ServerError;

/// Checks the settings of the SASL client listeners, before the node waits for the quorum.
pub(super) fn check_sasl(config: &BrokerConfig, metrics: &SaslMetrics) -> Result<(), ServerError> {
    for listener in config
        .listeners
        .iter()
        .filter(|l| l.security_protocol.has_sasl())
    {
        let name = &listener.name;
        SaslContext::for_clients(config, name, Arc::new(NoUsers), metrics.clone())
            .map_err(unusable(name))?;
        if config.connects_through(name) {
            NodeLogin::load(config, name).map_err(unusable(name))?;
        }
    }
    Ok(())
}

/// Returns the SCRAM credentials in the metadata.
pub(super) fn scram_users(metadata: &Metadata, config: &BrokerConfig) -> Arc<dyn ScramUsers> {
    let secret = config.strandline.cluster_secret.clone().unwrap_or_default();
    Arc::new(StoredUsers {
        metadata: metadata.clone(),
        decoy_secret: format!("{} {}", metadata.cluster_id(), secret.expose()),
    })
}

pub(super) fn unusable(listener: &str) -> impl FnOnce(SaslError) -> ServerError {
    let listener = listener.to_owned();
    |source| ServerError::Sasl { listener, source }
}

#[derive(Debug)]
struct NoUsers;

impl ScramUsers for NoUsers {
    fn credential(&self, user: &str, mechanism: ScramMechanism) -> ScramCredential {
        decoy_credential(&[], user, mechanism, None)
    }
}

struct StoredUsers {
    metadata: Metadata,
    /// The same on all brokers, and unknown to a client that has not logged in.
    decoy_secret: String,
}

impl ScramUsers for StoredUsers {
    fn credential(&self, user: &str, mechanism: ScramMechanism) -> ScramCredential {
        let image = self.metadata.image();
        let model = image.scram().iter(mechanism).next().map(|(_, model)| model);
        // Always compute the decoy, so that a known user takes as long as an unknown one.
        let decoy = decoy_credential(self.decoy_secret.as_bytes(), user, mechanism, model);
        image.scram().get(user, mechanism).cloned().unwrap_or(decoy)
    }
}

impl fmt::Debug for StoredUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoredUsers").finish_non_exhaustive()
    }
}
