//! Checks the SASL settings, provides the SCRAM credentials, and adds SASL to the controller listener.

use std::fmt;
use std::sync::Arc;

use futures::FutureExt as _;
use strandline_config::BrokerConfig;
use strandline_env::{Clock, random};
use strandline_metadata::{Metadata, PeerEncryption, PeerStream, Secured};
use strandline_net::sasl;
use strandline_security::{
    NodeLogin, SaslContext, SaslError, SaslMetrics, ScramUsers, decoy_credential,
};
use strandline_types::{ScramCredential, ScramMechanism};
use tokio::net::TcpStream;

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

/// Adds a login after `tls` if the controller listener uses SASL.
pub(super) fn with_controller_login(
    tls: Option<Arc<dyn PeerEncryption>>,
    config: &BrokerConfig,
    metrics: &SaslMetrics,
    clock: &Clock,
) -> Result<Option<Arc<dyn PeerEncryption>>, ServerError> {
    let Some(name) = &config.controller_sasl_listener else {
        return Ok(tls);
    };
    let context = SaslContext::for_nodes(config, name, random(), metrics.clone());
    Ok(Some(Arc::new(ControllerSasl {
        tls,
        context: Arc::new(context.map_err(unusable(name))?),
        login: NodeLogin::load(config, name).map_err(unusable(name))?,
        clock: clock.clone(),
    })))
}

fn unusable(listener: &str) -> impl FnOnce(SaslError) -> ServerError {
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

#[derive(Debug)]
struct ControllerSasl {
    tls: Option<Arc<dyn PeerEncryption>>,
    context: Arc<SaslContext>,
    login: NodeLogin,
    clock: Clock,
}

impl PeerEncryption for ControllerSasl {
    fn connect<'a>(&'a self, host: &'a str, socket: TcpStream) -> Secured<'a> {
        async move {
            let mut stream: Box<dyn PeerStream> = match &self.tls {
                None => Box::new(socket),
                Some(tls) => tls.connect(host, socket).await?,
            };
            sasl::log_in(&mut stream, &self.login).await?;
            Ok(stream)
        }
        .boxed()
    }

    fn accept(&self, socket: TcpStream) -> Secured<'_> {
        async move {
            let peer = socket.peer_addr()?;
            let mut stream: Box<dyn PeerStream> = match &self.tls {
                None => Box::new(socket),
                Some(tls) => tls.accept(socket).await?,
            };
            sasl::accept(&mut stream, &self.context, peer, &self.clock).await?;
            Ok(stream)
        }
        .boxed()
    }
}
