//! Signing in and out, and the session's cookie.

use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use strandline_types::{AclOperation, BrokerId, Resource};

use crate::access::origin::text;
use crate::api::call::{Call, done};
use crate::backend::Node;
use crate::console::Proof;
use crate::error::{ErrorKind, Result, json};
use crate::kafka::client::Client;
use crate::model::session::{Credentials, Identity, LoginMethod, Session};
use crate::reports::messages::Question;

/// Describes the client's login and the ways to sign in.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/session", tag = "session",
    responses((status = 200, description = "OK", body = Session)),
))]
pub(super) async fn get_session(call: Call) -> Result<Response> {
    let Client { node, caller } = &call.client;
    if call.is_signed_in && call.policy.needs_certificate && call.policy.sasl_listener.is_none() {
        node.audit.record_attempt(caller.actor(), Some("SSL"), None);
    }
    Ok(describe(&call))
}

/// Signs in as a Kafka user, and sets a cookie that every broker accepts.
#[cfg_attr(test, utoipa::path(
    post, path = "/api/v1/session", tag = "session",
    request_body = Credentials,
    responses((status = 200, description = "OK", body = Session)),
))]
pub(super) async fn sign_in(mut call: Call) -> Result<Response> {
    let listener = call.policy.sasl_listener.as_deref();
    let listener = listener
        .ok_or_else(|| ErrorKind::Invalid.with("this cluster has no passwords or tokens"))?;
    let logins = &call.console.reporter.logins;
    let login = logins
        .verify(
            listener,
            call.json::<Credentials>()?,
            call.client.caller.peer,
        )
        .await?;
    call.client.caller.principal = call
        .console
        .principal(&Proof::Header(Box::new(login.clone())))
        .await?;
    call.is_signed_in = true;
    let value = format!("{}.{}", call.client.node.id, logins.open(login)?);
    Ok(with_cookie(&call, &value, describe(&call)))
}

/// Ends the session on all brokers.
#[cfg_attr(test, utoipa::path(
    delete, path = "/api/v1/session", tag = "session",
    responses((status = 204, description = "Done")),
))]
pub(super) async fn sign_out(call: Call) -> Result<Response> {
    if let Proof::Cookie(issuer, secret) = &call.proof
        && call.is_signed_in
    {
        call.console
            .reporter
            .ask::<Option<String>>(*issuer, &Question::SignOut(secret.clone()))
            .await?;
    }
    Ok(with_cookie(&call, "; Max-Age=0", done()))
}

pub(crate) fn cookie(headers: &HeaderMap, node: &Node) -> Option<Proof> {
    let name = cookie_name(node);
    let all = headers.get_all(header::COOKIE);
    // The cookies of other programs on this host may be any bytes.
    let mut pairs = all
        .iter()
        .flat_map(|header| header.as_bytes().split(|byte| *byte == b';'));
    let value = pairs.find_map(|pair| {
        str::from_utf8(pair)
            .ok()?
            .trim()
            .strip_prefix(&name)?
            .strip_prefix('=')
    })?;
    let (issuer, secret) = value.split_once('.').filter(|parts| parts.1.len() < 100)?;
    Some(Proof::Cookie(
        BrokerId(issuer.parse().ok()?),
        secret.to_owned(),
    ))
}

/// Cookies ignore the port, so two clusters on one host need different names.
fn cookie_name(node: &Node) -> String {
    format!(
        "strandline-{:08x}",
        crc32c::crc32c(node.metadata.cluster_id().as_bytes())
    )
}

fn with_cookie(call: &Call, value: &str, response: Response) -> Response {
    let node = &call.client.node;
    let origin = text(&call.head.headers, header::ORIGIN.as_str());
    let is_secure = node.host.config.get().has_https()
        || origin.is_some_and(|origin| origin.starts_with("https:"));
    let cookie = format!(
        "{}={value}; HttpOnly; SameSite=Strict{}",
        cookie_name(node),
        if is_secure { "; Secure" } else { "" }
    );
    ([(header::SET_COOKIE, cookie)], response).into_response()
}

fn describe(call: &Call) -> Response {
    let Client { node, caller } = &call.client;
    let sasl = call
        .policy
        .sasl_listener
        .as_ref()
        .and_then(|listener| node.backend.sasl(listener));
    let has = |is_token| {
        sasl.iter()
            .flat_map(|sasl| sasl.mechanisms())
            .any(|mechanism| (mechanism == "OAUTHBEARER") == is_token)
    };
    let methods = [
        (LoginMethod::Password, has(false)),
        (LoginMethod::Token, has(true)),
        (LoginMethod::Certificate, call.policy.needs_certificate),
    ];
    json(&Session {
        principal: call.is_signed_in.then(|| caller.principal.to_string()),
        methods: methods
            .iter()
            .filter(|method| method.1)
            .map(|method| method.0)
            .collect(),
        is_read_only: call.policy.is_read_only,
        cluster: call.is_signed_in.then(|| Identity {
            id: node.metadata.cluster_id().to_owned(),
            broker: node.id.0,
            version: env!("CARGO_PKG_VERSION"),
            may_describe: call.may(AclOperation::Describe, Resource::CLUSTER),
            may_describe_quotas: call.may(AclOperation::DescribeConfigs, Resource::CLUSTER),
            may_create_topics: !call.policy.is_read_only
                && (call.may(AclOperation::Create, Resource::CLUSTER)
                    || node.backend.may_create_topics(caller)),
            default_partitions: node.host.config.num_partitions(),
            default_replication_factor: node.backend.default_replication_factor(),
        }),
    })
}
