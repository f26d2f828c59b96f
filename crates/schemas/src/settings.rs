//! Converts the `strandline.schema.registry.*` settings into a client.

use std::sync::Arc;

use strandline_config::{BrokerConfig, LiveConfig, Secret};
use strandline_env::Clock;

use crate::{CurrentRegistry, RegistryLogin, RegistryOptions};

/// Returns the broker's schema registry, which follows the settings.
pub fn schema_registry(config: &Arc<LiveConfig>, clock: &Clock) -> CurrentRegistry {
    let config = Arc::clone(config);
    CurrentRegistry::new(move || options(&config.get()), clock.clone())
}

fn options(config: &BrokerConfig) -> Option<RegistryOptions> {
    let ours = &config.strandline;
    let user_info = ours.schema_registry_user_info.as_ref();
    let token = ours.schema_registry_token.as_ref();
    Some(RegistryOptions {
        urls: ours.schema_registry_url.clone()?,
        login: registry_login(user_info.map(Secret::expose), token.map(Secret::expose)),
    })
}

/// Prefers `USER:PASSWORD` to a token.
pub fn registry_login(user_info: Option<&str>, token: Option<&str>) -> RegistryLogin {
    match (user_info, token) {
        (Some(user_info), _) => RegistryLogin::Basic(user_info.to_owned()),
        (None, Some(token)) => RegistryLogin::Token(token.to_owned()),
        (None, None) => RegistryLogin::None,
    }
}
