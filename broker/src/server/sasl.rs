//! Checks the SASL settings and provides the SCRAM credentials.

use std::fmt;
use std::sync::Arc;

use strandline_config::BrokerConfig;
use strandline_security::{NodeLogin, NodeUsers, SaslContext, SaslError, SaslMetrics, ScramUsers};
use strandline_types::{ScramCredential, ScramMechanism};

use crate::cluster::served::Served;
use crate::server::error::ServerError;

/// Checks the settings of the SASL client listeners, before the node waits for the quorum.
pub(super) fn check_sasl(config: &BrokerConfig, metrics: &SaslMetrics) -> Result<(), ServerError> {
    for listener in config
        .listeners
        .iter()
        .filter(|l| l.security_protocol.has_sasl())
    {
        let name = &listener.name;
        SaslContext::for_clients(
            config,
            name,
            Arc::new(NodeUsers::default()),
            metrics.clone(),
        )
        .map_err(unusable(name))?;
        if config.connects_through(name) {
            NodeLogin::load(config, name).map_err(unusable(name))?;
        }
    }
    Ok(())
}

/// Returns the SCRAM credentials in the metadata.
pub(super) fn scram_users(metadata: &Served) -> Arc<dyn ScramUsers> {
    Arc::new(StoredUsers(metadata.clone()))
}

pub(super) fn unusable(listener: &str) -> impl FnOnce(SaslError) -> ServerError {
    let listener = listener.to_owned();
    |source| ServerError::Sasl { listener, source }
}

struct StoredUsers(Served);

impl ScramUsers for StoredUsers {
    fn credential(&self, user: &str, mechanism: ScramMechanism) -> Option<ScramCredential> {
        self.0.image().scram().get(user, mechanism).cloned()
    }
}

impl fmt::Debug for StoredUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoredUsers").finish_non_exhaustive()
    }
}
