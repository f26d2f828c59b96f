//! A command's connection to the cluster.
//!
//! **Retries**: a command fails at once if it reaches no broker at its start, because the address or
//! the credentials are probably wrong. Afterwards it outlasts restarts and controller failovers.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use strandline_balancer::messages::{self, Command, Query, Report};
use strandline_config::{ClientConfig, HostPort, Sources, decode_properties};
use strandline_env::Clock;
use strandline_net::{BrokerClient, CallError};
use strandline_node::history_messages::{self, HISTORY_TAG, Refusal, UNKNOWN_REQUEST};
use strandline_node::text::printable;
use strandline_security::{ClientTls, NodeLogin};
use strandline_wire::messages::{
    AlterPartitionReassignmentsRequest, CreateTopicsRequest, CreateTopicsResponse,
    ListPartitionReassignmentsRequest,
};
use strandline_wire::{ErrorCode, Request, StrBytes};

use crate::admin::options::ConnectOptions;
use crate::exit::print_error;

/// How long the broker may wait for the controller, in ms.
pub(super) const CONTROLLER_TIMEOUT_MS: i32 = 10_000;
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(30);
const CUT_TIMEOUT: Duration = Duration::from_secs(3600);
const IMPORT_TIMEOUT: Duration = Duration::from_secs(300);
const CREATE_TOPICS_VERSION: i16 = 7;
/// How long a request is retried.
pub(super) const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
pub(super) const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// Why a command has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AdminError {
    /// Has one message per error in the arguments or in the file of `--command-config`.
    #[error("the settings are invalid")]
    Settings(Vec<String>),
    #[error("cannot start the runtime")]
    Runtime(#[from] std::io::Error),
    #[error("no broker responded (check --bootstrap-server and --command-config): {}", printable::lines(.0))]
    Unreachable(String),
    #[error("the cluster cannot do this now: {}", printable::lines(.0))]
    Unavailable(String),
    #[error("{}", printable::lines(.0))]
    Refused(String),
    #[error("the broker is too old for this command: upgrade all nodes first")]
    OldBroker,
    #[error("the broker supports no version of {0} that this command can use")]
    Unsupported(&'static str),
    #[error("cannot convert the result from or to JSON")]
    Json(#[from] serde_json::Error),
}

impl AdminError {
    /// Returns the error for an invalid argument.
    pub(super) fn usage(why: String) -> Self {
        Self::Settings(vec![why])
    }
}

/// The end of a request, or the reason to try again.
type Attempt<T> = Result<Result<T, AdminError>, String>;

/// The TLS and SASL settings of `--command-config`.
pub(super) struct Connector {
    config: ClientConfig,
    tls: Option<ClientTls>,
}

impl Connector {
    pub(super) fn new(options: &ConnectOptions) -> Result<Self, AdminError> {
        let config = client_config(options.command_config.as_deref())?;
        let protocol = config.security_protocol;
        let tls = protocol.has_tls().then(|| ClientTls::load(&config.ssl));
        let tls = tls
            .transpose()
            .map_err(|error| AdminError::usage(error.to_string()))?;
        Ok(Self { config, tls })
    }

    pub(super) fn login(&self) -> Option<NodeLogin> {
        NodeLogin::of_client(&self.config)
            .ok()
            .filter(|_| self.config.security_protocol.has_sasl())
    }

    /// Returns a client that connects on its first use.
    pub(super) fn client(&self, at: &HostPort) -> Result<BrokerClient, AdminError> {
        let has_sasl = self.config.security_protocol.has_sasl();
        let login = has_sasl
            .then(|| NodeLogin::of_client(&self.config))
            .transpose();
        let login = login.map_err(|error| AdminError::usage(error.to_string()))?;
        let (host, name) = (at.host.clone(), "strandline-admin".to_owned());
        let client = BrokerClient::new(host, at.port, name, None, login, Clock::system());
        Ok(client.with_client_tls(self.tls.clone()))
    }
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

#[derive(Debug)]
pub(super) struct Client {
    /// Never empty.
    brokers: Vec<BrokerClient>,
    /// The position of the broker that responded last.
    current: Cell<Option<usize>>,
    clock: Clock,
}

impl Client {
    /// Reads the settings. It does not connect yet.
    pub(super) fn new(options: &ConnectOptions) -> Result<Self, AdminError> {
        let connector = Connector::new(options)?;
        let brokers = options
            .bootstrap_server
            .iter()
            .map(|at| connector.client(at));
        Ok(Self {
            brokers: brokers.collect::<Result<_, AdminError>>()?,
            current: Cell::new(None),
            clock: Clock::system(),
        })
    }

    pub(super) async fn command(&self, command: Command) -> Result<(), AdminError> {
        let request = AlterPartitionReassignmentsRequest::default()
            .with_timeout_ms(CONTROLLER_TIMEOUT_MS)
            .with_unknown_tagged_fields(messages::tagged(&command));
        self.call((&request, 0, CALL_TIMEOUT), |it| {
            balancer_reply(it.error_code, it.error_message, &it.unknown_tagged_fields)
        })
        .await
    }

    pub(super) async fn query(&self, query: Query) -> Result<Report, AdminError> {
        let request = ListPartitionReassignmentsRequest::default()
            .with_timeout_ms(CONTROLLER_TIMEOUT_MS)
            .with_topics(Some(Vec::new()))
            .with_unknown_tagged_fields(messages::tagged(&query));
        self.call((&request, 0, CALL_TIMEOUT), |it| {
            balancer_reply(it.error_code, it.error_message, &it.unknown_tagged_fields)
        })
        .await
    }

    /// Sends a request of `undelete`, `restore`, `cut` or `import`.
    pub(super) async fn history<T: DeserializeOwned>(
        &self,
        request: &history_messages::Request,
    ) -> Result<T, AdminError> {
        let timeout = match request {
            history_messages::Request::TakeCut => CUT_TIMEOUT,
            history_messages::Request::Import(_) => IMPORT_TIMEOUT,
            _ => CALL_TIMEOUT,
        };
        let request = history_request(request)?;
        self.call((&request, CREATE_TOPICS_VERSION, timeout), history_reply)
            .await
    }

    async fn call<R: Request, T>(
        &self,
        (request, version, timeout): (&R, i16, Duration),
        read: impl Fn(R::Response) -> Attempt<T>,
    ) -> Result<T, AdminError> {
        let (started, mut has_explained) = (self.clock.instant(), false);
        loop {
            let (first, count) = (self.current.get().unwrap_or(0), self.brokers.len());
            let (mut failures, mut has_responded) = (Vec::new(), false);
            for at in (first..count).chain(0..first) {
                match self.brokers[at].call(version, request, timeout).await {
                    Ok(response) => {
                        self.current.set(Some(at));
                        has_responded = true;
                        match read(response) {
                            Ok(result) => return result,
                            Err(why) => failures.push(why),
                        }
                    }
                    Err(CallError::NotSent(why) | CallError::MaybeDone(why)) => failures.push(why),
                }
            }
            if self.current.get().is_none() || self.clock.since(started) > RETRY_TIMEOUT {
                failures.dedup();
                let error = if has_responded {
                    AdminError::Unavailable
                } else {
                    AdminError::Unreachable
                };
                return Err(error(failures.join("; ")));
            }
            if let Some(why) = failures
                .first()
                .filter(|_| has_responded && !std::mem::replace(&mut has_explained, true))
            {
                print_error(&format!(
                    "retrying for up to {} s: {why}",
                    RETRY_TIMEOUT.as_secs()
                ));
            }
            self.clock.sleep(RETRY_BACKOFF).await;
        }
    }
}

pub(super) fn history_request(
    request: &history_messages::Request,
) -> Result<CreateTopicsRequest, AdminError> {
    let field = serde_json::to_vec(request)?.into();
    Ok(CreateTopicsRequest::default().with_unknown_tagged_field(HISTORY_TAG, field))
}

pub(super) fn history_reply<T: DeserializeOwned>(response: CreateTopicsResponse) -> Attempt<T> {
    let field = response.unknown_tagged_fields.get(&HISTORY_TAG);
    match field.map(|field| serde_json::from_slice(field)) {
        None => Ok(Err(AdminError::OldBroker)),
        Some(Err(error)) => Ok(Err(error.into())),
        Some(Ok(Ok(reply))) => Ok(Ok(reply)),
        Some(Ok(Err(Refusal::Invalid(why)))) if why == UNKNOWN_REQUEST => {
            Ok(Err(AdminError::OldBroker))
        }
        Some(Ok(Err(Refusal::Denied(why) | Refusal::Invalid(why)))) => {
            Ok(Err(AdminError::Refused(why)))
        }
        Some(Ok(Err(Refusal::Unavailable(why)))) => Err(why),
    }
}

fn balancer_reply<T: DeserializeOwned>(
    code: i16,
    message: Option<StrBytes>,
    fields: &BTreeMap<i32, Bytes>,
) -> Attempt<T> {
    let message = message.map_or_else(|| format!("error {code}"), |it| it.to_string());
    match ErrorCode::from_code(code) {
        Some(ErrorCode::None) => {
            Ok(messages::read(fields).map_or(Err(AdminError::OldBroker), |it| Ok(it?)))
        }
        Some(ErrorCode::RequestTimedOut | ErrorCode::NotController) => Err(message),
        _ => Ok(Err(AdminError::Refused(message))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_that_lacks_a_request_is_reported_as_old() {
        let field = r#"{"Err":{"invalid":"the broker does not know this request"}}"#;
        let response =
            CreateTopicsResponse::default().with_unknown_tagged_field(HISTORY_TAG, field.into());
        assert!(matches!(
            history_reply::<()>(response),
            Ok(Err(AdminError::OldBroker))
        ));
    }
}
