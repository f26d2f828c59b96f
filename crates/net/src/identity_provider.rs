//! The HTTP client for the key set and the token endpoint of an OAuth provider.

use std::error::Error;
use std::io;
use std::sync::Arc;

use strandline_config::SslSettings;
use strandline_env::{Redirects, http_client, http_error_text};
use strandline_security::{ClientTls, RefusedCertificate};

/// Reads the stores, so a new client has the renewed files. Without `ssl`, it trusts the system's authorities.
///
/// # Errors
/// Fails if the stores are unusable.
pub async fn client(
    ssl: Option<SslSettings>,
    redirects: Redirects,
) -> Result<reqwest::Client, String> {
    let build = move || {
        let tls = ClientTls::load(&ssl.unwrap_or_default())
            .map_err(|error| format!("cannot use the stores for the provider: {error}"))?;
        http_client(redirects)
            .tls_backend_preconfigured(Arc::unwrap_or_clone(tls.config()))
            .build()
            .map_err(http_error_text)
    };
    let built = strandline_env::spawn_blocking(build).await;
    built.map_err(|error| error.to_string())?
}

/// Returns the error and its causes without the URL, or only why the provider's certificate is refused.
pub fn error_text(error: reqwest::Error) -> String {
    let first: &(dyn Error + 'static) = &error;
    let refused = std::iter::successors(Some(first), |error| cause_of(*error))
        .find_map(|cause| RefusedCertificate::within(cause.downcast_ref()?));
    match refused {
        Some(refused) if refused.is_authority_unknown => format!(
            "{refused}. For a provider, ssl.truststore.location is an option of the login's JAAS entry"
        ),
        Some(refused) => refused.to_string(),
        None => http_error_text(error),
    }
}

/// The `source` of an I/O error skips the error that it wraps.
fn cause_of<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref::<io::Error>() {
        Some(wrapper) => Some(wrapper.get_ref()?),
        None => error.source(),
    }
}

#[cfg(test)]
mod tests {
    use strandline_config::testing::broker_config;
    use strandline_env::Clock;
    use strandline_security::{AuditLog, TlsContexts};
    use strandline_telemetry::MetricsRegistry;
    use tokio::net::TcpListener;

    use super::*;

    const STORES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/testdata");

    /// The provider's certificate is only for `localhost`.
    async fn refusal(trust_store: Option<&str>) -> String {
        let config = broker_config([format!("ssl.keystore.location={STORES}/broker.pem")]);
        let contexts = TlsContexts::new(&MetricsRegistry::new(), Clock::system());
        let context = contexts.open(&config.unwrap(), "SSL").unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("https://{}/keys", listener.local_addr().unwrap());
        tokio::spawn(async move {
            let (socket, peer) = listener.accept().await.unwrap();
            let audit = AuditLog::default();
            drop(crate::tls::accept(&context, socket, peer, &audit).await);
        });
        let ssl = trust_store.map(|name| SslSettings {
            truststore_location: Some(format!("{STORES}/{name}")),
            ..SslSettings::default()
        });
        let client = client(ssl, Redirects::Return).await.unwrap();
        error_text(client.get(url).send().await.unwrap_err())
    }

    #[tokio::test]
    async fn a_refused_certificate_is_named_and_only_an_unknown_authority_needs_a_trust_store() {
        for (trust_store, cause, has_hint) in [
            (None, "an unknown authority", true),
            (Some("stranger.pem"), "an unknown authority", true),
            (Some("ca.pem"), "lacks this host", false),
        ] {
            let text = refusal(trust_store).await;
            let start = "the server's certificate \"CN=broker\"";
            assert!(text.starts_with(start) && text.contains(cause), "{text}");
            assert_eq!(text.contains("JAAS entry"), has_hint, "{text}");
        }
    }
}
