//! A command's connection to the cluster.
//!
//! **Retries**: a command fails at once if it reaches no broker at its start, because the address or
//! the credentials are probably wrong. Afterwards it outlasts restarts and controller failovers.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use strandline_balancer::messages::{self, Command, Query, Report};
use strandline_config::{ClientConfig, Sources};
use strandline_env::Clock;
use strandline_net::{BrokerClient, CallError};
use strandline_security::{ClientTls, NodeLogin};
use strandline_wire::messages::{
    AlterPartitionReassignmentsRequest, ListPartitionReassignmentsRequest,
};
use strandline_wire::{ErrorCode, Request, StrBytes};

use crate::admin::options::ConnectOptions;

/// How long the broker may wait for the controller, in ms.
const CONTROLLER_TIMEOUT_MS: i32 = 10_000;
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a request is retried.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// Why a command has failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum AdminError {
    /// Has one message per error in the file of `--command-config`.
    #[error("the settings are invalid")]
    Settings(Vec<String>),
    #[error("cannot start the runtime")]
    Runtime(#[from] std::io::Error),
    #[error("no broker responded (check --bootstrap-server and --command-config): {0}")]
    Unreachable(String),
    #[error("{0}")]
    Refused(String),
    #[error("the broker is too old for this command: upgrade all nodes first")]
    OldBroker,
    #[error("cannot convert the result from or to JSON")]
    Json(#[from] serde_json::Error),
}

/// The error code, the error message and the tagged fields of a response.
type Parts = (i16, Option<StrBytes>, BTreeMap<i32, Bytes>);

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
        let invalid = |error: &dyn std::fmt::Display| AdminError::Settings(vec![error.to_string()]);
        let file = options.command_config.as_ref().map(|path| {
            let name = path.display().to_string();
            let text = std::fs::read_to_string(path);
            let text = text.map_err(|error| invalid(&format!("cannot read {name}: {error}")))?;
            Ok::<_, AdminError>((name, text))
        });
        // The variables of a broker in the same container are not this client's settings.
        let variables = std::env::vars_os();
        let variables =
            variables.filter_map(|(k, v)| k.into_string().ok().zip(v.into_string().ok()));
        let sources = Sources {
            file: file.transpose()?,
            environment: variables
                .filter(|it| !it.0.starts_with("STRANDLINE_"))
                .collect(),
            flags: Vec::new(),
            read_file: Some(|path| std::fs::read_to_string(path)),
        };
        let config = ClientConfig::load(&sources)
            .map_err(|all| AdminError::Settings(all.iter().map(ToString::to_string).collect()))?;
        let (protocol, clock) = (config.security_protocol, Clock::system());
        let tls = protocol.has_tls().then(|| ClientTls::load(&config.ssl));
        let tls = tls.transpose().map_err(|error| invalid(&error))?;
        let brokers = options.bootstrap_server.iter().map(|at| {
            let login = protocol.has_sasl().then(|| NodeLogin::of_client(&config));
            let login = login.transpose().map_err(|error| invalid(&error))?;
            let (host, name) = (at.host.clone(), "strandline-admin".to_owned());
            let client = BrokerClient::new(host, at.port, name, None, login, clock.clone());
            Ok(client.with_client_tls(tls.clone()))
        });
        Ok(Self {
            brokers: brokers.collect::<Result<_, AdminError>>()?,
            current: Cell::new(None),
            clock,
        })
    }

    pub(super) async fn command(&self, command: Command) -> Result<(), AdminError> {
        let request = AlterPartitionReassignmentsRequest::default()
            .with_timeout_ms(CONTROLLER_TIMEOUT_MS)
            .with_unknown_tagged_fields(messages::tagged(&command));
        self.call(&request, |it| {
            (it.error_code, it.error_message, it.unknown_tagged_fields)
        })
        .await
    }

    pub(super) async fn query(&self, query: Query) -> Result<Report, AdminError> {
        let request = ListPartitionReassignmentsRequest::default()
            .with_timeout_ms(CONTROLLER_TIMEOUT_MS)
            .with_topics(Some(Vec::new()))
            .with_unknown_tagged_fields(messages::tagged(&query));
        self.call(&request, |it| {
            (it.error_code, it.error_message, it.unknown_tagged_fields)
        })
        .await
    }

    async fn call<R: Request, T: DeserializeOwned>(
        &self,
        request: &R,
        parts: impl Fn(R::Response) -> Parts,
    ) -> Result<T, AdminError> {
        let started = self.clock.instant();
        loop {
            let (first, count) = (self.current.get().unwrap_or(0), self.brokers.len());
            let mut failures = Vec::new();
            for at in (first..count).chain(0..first) {
                let response = self.brokers[at].call(0, request, CALL_TIMEOUT).await;
                let (code, message, fields) = match response {
                    Ok(response) => parts(response),
                    Err(CallError::NotSent(why) | CallError::MaybeDone(why)) => {
                        failures.push(why);
                        continue;
                    }
                };
                self.current.set(Some(at));
                let message = message.map_or_else(|| format!("error {code}"), |it| it.to_string());
                match ErrorCode::from_code(code) {
                    Some(ErrorCode::None) => {
                        return Ok(messages::read(&fields).ok_or(AdminError::OldBroker)??);
                    }
                    Some(ErrorCode::RequestTimedOut | ErrorCode::NotController) => {
                        failures.push(message);
                    }
                    _ => return Err(AdminError::Refused(message)),
                }
            }
            if self.current.get().is_none() || self.clock.since(started) > RETRY_TIMEOUT {
                return Err(AdminError::Unreachable(failures.join("; ")));
            }
            self.clock.sleep(RETRY_BACKOFF).await;
        }
    }
}
