//! Converts the `strandline.schema.registry.*` settings into a client.

use std::sync::Arc;

use strandline_config::BrokerConfig;
use strandline_env::Clock;
use strandline_schemas::{Registry, RegistryLogin};

/// Returns `None` if the broker has no schema registry.
pub fn schema_registry(config: &BrokerConfig, clock: &Clock) -> Option<Arc<Registry>> {
    let ours = &config.strandline;
    let login = registry_login(
        ours.schema_registry_user_info
            .as_ref()
            .map(|secret| secret.expose()),
        ours.schema_registry_token
            .as_ref()
            .map(|secret| secret.expose()),
    );
    Some(Arc::new(Registry::new(
        ours.schema_registry_url.as_ref()?,
        login,
        clock.clone(),
    )))
}

/// Prefers `USER:PASSWORD` to a token.
pub fn registry_login(user_info: Option<&str>, token: Option<&str>) -> RegistryLogin {
    match (user_info, token) {
        (Some(user_info), _) => RegistryLogin::Basic(user_info.to_owned()),
        (None, Some(token)) => RegistryLogin::Token(token.to_owned()),
        (None, None) => RegistryLogin::None,
    }
}
