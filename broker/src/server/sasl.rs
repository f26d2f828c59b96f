//! Checks the SASL settings and provides the SCRAM credentials.

use std::sync::Arc;

use strandline_config::BrokerConfig;
use strandline_env::Clock;
use strandline_security::{
    NamedLogin, NodeLogin, NodeUsers, SaslContext, SaslError, SaslMetrics, ScramUsers,
};
use strandline_types::{ScramCredential, ScramMechanism};

use crate::cluster::client_metadata::ClientMetadata;
use crate::server::error::ServerError;

/// Checks the settings of the SASL client listeners and of imports, before the node waits for the quorum.
pub(super) fn check_sasl(config: &BrokerConfig, metrics: &SaslMetrics) -> Result<(), ServerError> {
    let logins = NamedLogin::parse_all(config.strandline.import_logins.as_ref())
        .map_err(ServerError::ImportLogins)?;
    for warning in logins.values().flat_map(|login| &login.warnings) {
        tracing::warn!("{warning}");
    }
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

pub(super) fn unusable(listener: &str) -> impl FnOnce(SaslError) -> ServerError {
    let listener = listener.to_owned();
    |source| ServerError::Sasl { listener, source }
}

/// The SCRAM users that clients can log in as. Each broker ends an overlap by its own clock.
#[derive(Debug)]
pub(super) struct StoredUsers {
    pub(super) metadata: ClientMetadata,
    pub(super) clock: Clock,
}

impl ScramUsers for StoredUsers {
    fn credentials(&self, user: &str, mechanism: ScramMechanism) -> Vec<ScramCredential> {
        let image = self.metadata.image();
        let record = image.scram().record(user, mechanism).into_iter();
        let valid = record.flat_map(|record| record.valid_at(self.clock.now_ms()));
        valid.cloned().collect()
    }
}
