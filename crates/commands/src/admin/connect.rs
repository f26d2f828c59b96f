//! Creates a command's client from its options.

use std::path::Path;

use futures::future::LocalBoxFuture;
use strandline_bucket::BucketOptions;
use strandline_client::{Client, Error, Router, Settings, Sockets, login_of};
use strandline_config::{ClientConfig, HostPort, Sources, decode_properties};
use strandline_env::Clock;
use strandline_node::text::printable;
use strandline_security::{ClientTls, Credential};

use crate::admin::error::AdminError;
use crate::admin::options::ConnectOptions;
use crate::exit::{Output, print_error};

/// The user learns about the retries at this one, after about two seconds.
const EXPLAINED_RETRY: u32 = 7;

/// Runs a command against the cluster.
pub(super) fn with_router(
    options: &ConnectOptions,
    command: impl AsyncFnOnce(&Router) -> Result<Output, AdminError>,
) -> Result<Output, AdminError> {
    block_on(Box::pin(command(&router(options)?)))
}

/// Reads the properties file of a Kafka client.
pub(super) fn client_config(path: Option<&Path>) -> Result<ClientConfig, AdminError> {
    let invalid = |error: &dyn std::fmt::Display| AdminError::Settings(vec![error.to_string()]);
    let file = path.map(|path| {
        let name = path.display().to_string();
        let text = std::fs::read(path).and_then(decode_properties);
        let text = text.map_err(|error| invalid(&format!("cannot read {name}: {error}")))?;
        Ok::<_, AdminError>((name, text))
    });
    // The variables of a broker in the same container are not this client's settings.
    let variables = std::env::vars_os();
    let variables = variables.filter_map(|(k, v)| k.into_string().ok().zip(v.into_string().ok()));
    let sources = Sources {
        file: file.transpose()?,
        environment: variables
            .filter(|it| !it.0.starts_with("STRANDLINE_"))
            .collect(),
        flags: Vec::new(),
        read_file: Some(|path| std::fs::read(path).and_then(decode_properties)),
    };
    ClientConfig::load(&sources)
        .map_err(|all| AdminError::Settings(all.iter().map(ToString::to_string).collect()))
}

fn block_on(command: LocalBoxFuture<'_, Result<Output, AdminError>>) -> Result<Output, AdminError> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build()?.block_on(command)
}

fn router(options: &ConnectOptions) -> Result<Router, AdminError> {
    router_to(
        options.bootstrap_server.clone(),
        options.command_config.as_deref(),
    )
}

/// Returns the client of any cluster, with the settings in a Kafka client's file.
pub(super) fn router_to(
    bootstrap: Vec<HostPort>,
    config: Option<&Path>,
) -> Result<Router, AdminError> {
    let config = client_config(config)?;
    if config.named_login.is_some() {
        return Err(AdminError::usage(
            "only the brokers have the secret that strandline.import.login names: give this command its own login".to_owned(),
        ));
    }
    let protocol = config.security_protocol;
    let tls = protocol.has_tls().then(|| ClientTls::load(&config.ssl));
    let login = protocol.has_sasl().then(|| {
        Credential::of_client(&config).map(|it| login_of(it, None, BucketOptions::default()))
    });
    let sockets = Sockets {
        client_id: "strandline-admin",
        tls: tls
            .transpose()
            .map_err(|it| AdminError::usage(it.to_string()))?,
        login: login.transpose().map_err(AdminError::usage)?,
    };
    let settings = Settings {
        cluster_id: None,
        oldest: |_| Some(0),
        on_retry: explain_retry,
    };
    Ok(Router::new(bootstrap, sockets, settings, Clock::system()))
}

fn explain_retry(retries: u32, error: &Error) {
    if retries == EXPLAINED_RETRY {
        let (seconds, why) = (<Router>::RETRY_TIME.as_secs(), error.to_string());
        print_error(&format!(
            "retrying for up to {seconds} s: {}",
            printable::text(why.as_bytes())
        ));
    }
}
