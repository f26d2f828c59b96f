//! Creates a command's client from its options.

use std::path::Path;

use futures::future::LocalBoxFuture;
use strandline_bucket::BucketOptions;
use strandline_client::{Client, Error, Router, Settings, Sockets, login_of};
use strandline_config::{ClientConfig, HostPort, UnusedSettings};
use strandline_env::Clock;
use strandline_security::{ClientTls, Credential};
use strandline_text::printable;

use crate::admin::connection::choice::{Choice, Offers};
use crate::admin::connection::source::Source;
use crate::admin::connection::store;
use crate::admin::error::AdminError;
use crate::admin::options::ConnectOptions;
use crate::admin::user_text::note;
use crate::exit::{Output, print_error};

/// The user learns about the retries at this one, after about two seconds.
const EXPLAINED_RETRY: u32 = 7;

/// Runs a command that only reads.
pub(super) fn with_router(
    options: &ConnectOptions,
    command: impl AsyncFnOnce(&Router) -> Result<Output, AdminError>,
) -> Result<Output, AdminError> {
    with_change(options, false, command)
}

/// Runs a command. If it `is_change`, or the dry run of one, it first names the cluster.
pub(super) fn with_change(
    options: &ConnectOptions,
    is_change: bool,
    command: impl AsyncFnOnce(&Router) -> Result<Output, AdminError>,
) -> Result<Output, AdminError> {
    let Choice {
        servers,
        origin,
        login,
    } = choose(options)?;
    let router = router(servers, &login.config()?)?;
    block_on(Box::pin(async {
        if is_change {
            let (id, address) = router.identify().await?;
            note(&format!("using cluster {id} at {address} ({origin})"));
        }
        command(&router).await
    }))
}

/// Returns the addresses and the login that the options select.
pub(super) fn choose(options: &ConnectOptions) -> Result<Choice, AdminError> {
    let offers = Offers {
        flag: options.bootstrap_server.clone(),
        file: options
            .command_config
            .as_deref()
            .map(Source::read)
            .transpose()?,
        named: options.profile.as_deref().map(store::load).transpose()?,
    };
    offers.choose(|| store::current()?.as_deref().map(store::load).transpose())
}

/// Reads the file of a Kafka client.
pub(super) fn client_config(path: Option<&Path>) -> Result<ClientConfig, AdminError> {
    path.map(Source::read)
        .transpose()?
        .unwrap_or_default()
        .config()
}

/// Names the settings that take no effect. Fails if the command must not continue without one.
pub(super) fn report_unused(unused: &UnusedSettings) -> Result<(), AdminError> {
    unused.warnings().iter().for_each(|warning| note(warning));
    let refusals = unused.refusals();
    match refusals.is_empty() {
        true => Ok(()),
        false => Err(AdminError::Settings(refusals)),
    }
}

pub(super) fn block_on<T>(
    command: LocalBoxFuture<'_, Result<T, AdminError>>,
) -> Result<T, AdminError> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_all().build()?.block_on(command)
}

/// Returns the client of any cluster, with the settings in a Kafka client's file.
pub(super) fn router_to(
    bootstrap: Vec<HostPort>,
    config: Option<&Path>,
) -> Result<Router, AdminError> {
    router(bootstrap, &client_config(config)?)
}

pub(super) fn router(
    bootstrap: Vec<HostPort>,
    config: &ClientConfig,
) -> Result<Router, AdminError> {
    if config.named_login.is_some() {
        return Err(AdminError::usage(
            "only the brokers have the secret that strandline.import.login names: give this command its own login".to_owned(),
        ));
    }
    report_unused(&config.unused)?;
    let protocol = config.security_protocol;
    let tls = protocol.has_tls().then(|| ClientTls::load(&config.ssl));
    let login = protocol.has_sasl().then(|| {
        Credential::of_client(config)
            .map(|credential| login_of(credential, None, BucketOptions::default()))
    });
    let sockets = Sockets {
        client_id: "strandline-admin",
        tls: tls
            .transpose()
            .map_err(|error| AdminError::usage(error.to_string()))?,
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
        let seconds = <Router>::RETRY_TIME.as_secs();
        let why = error.to_string();
        print_error(&format!(
            "retrying for up to {seconds} s: {}",
            printable::text(why.as_bytes())
        ));
    }
}
