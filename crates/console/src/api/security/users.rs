//! Lists and deletes SCRAM users, and sets their passwords.

use axum::response::Response;
use strandline_client::users;
use strandline_node::user_messages::ChangeOptions;
use strandline_types::AclOperation::Alter;
use strandline_types::{Resource, ScramMechanism};

use crate::api::call::{Call, done};
use crate::api::paging;
use crate::error::{ApiError, ErrorKind, Result, json, unavailable};
use crate::model::security::{
    Mechanism, NewPassword, PasswordChange, SearchQuery, User, UserList, UserQuery,
};

/// Lists the SCRAM users.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/users", tag = "security",
    params(SearchQuery),
    responses((status = 200, description = "OK", body = UserList)),
))]
pub(crate) async fn list_users(call: Call) -> Result<Response> {
    let query = call.query::<SearchQuery>()?;
    let mut all = users::describe(&call.client).await?;
    let matches = paging::matcher(query.search.as_deref());
    all.retain(|name, _| matches(name));
    let (page, paging) = paging::page(all.into_iter(), query.page, query.page_size)?;
    let users = page
        .map(|(name, hashings)| User {
            name,
            mechanisms: mechanisms(&hashings),
        })
        .collect();
    Ok(json(&UserList {
        users,
        paging,
        may_change: call.may_change_security(Alter),
    }))
}

/// Creates a user, or changes the password.
#[cfg_attr(test, utoipa::path(
    put, path = "/api/v1/users", tag = "security",
    request_body = NewPassword,
    responses((status = 200, description = "OK", body = PasswordChange)),
))]
pub(crate) async fn set_password(call: Call) -> Result<Response> {
    let NewPassword {
        name,
        password,
        mechanism,
        must_be_new,
    } = call.json()?;
    let mut old = credentials(&call, &name).await?;
    if password.is_empty() || password.contains(['\r', '\n', '\u{feff}']) {
        return Err(ErrorKind::Invalid
            .with("the password must be one line that is not empty, without a byte order mark"));
    } else if must_be_new == Some(true) && !old.is_empty() {
        return Err(ErrorKind::Conflict.with(format!("user {name} already exists")));
    }
    let chosen = match mechanism {
        Some(Mechanism::Sha256) => Some(ScramMechanism::Sha256),
        Some(Mechanism::Sha512) => Some(ScramMechanism::Sha512),
        None => strongest_enabled(&call),
    };
    let new = if mechanism.is_none() && !old.is_empty() {
        old.clone()
    } else {
        users::to_set(&old, chosen)
    };
    for (at, hashing) in new.iter().cloned().enumerate() {
        let mechanism = hashing.mechanism;
        let name = name.clone();
        let password = password.clone();
        let request = tokio::task::spawn_blocking(move || {
            users::upsertion(&name, &password, &hashing, ChangeOptions::default())
        });
        let result = users::alter(&call.client, &request.await.map_err(unavailable)?).await;
        result.map_err(|error| unfinished(error.into(), at, mechanism))?;
    }
    old.retain(|mechanism| !new.contains(mechanism));
    Ok(json(&PasswordChange {
        changed: mechanisms(&new),
        unchanged: mechanisms(&old),
    }))
}

/// Deletes all credentials of another user. Its ACLs and quotas stay.
#[cfg_attr(test, utoipa::path(
    delete, path = "/api/v1/users", tag = "security",
    params(UserQuery),
    responses((status = 204, description = "Done")),
))]
pub(crate) async fn delete_user(call: Call) -> Result<Response> {
    let UserQuery { name } = call.deletion()?;
    let all = credentials(&call, &name).await?;
    if all.is_empty() {
        return Err(ErrorKind::NotFound.with(format!("user {name} does not exist")));
    } else if call.policy.sasl_listener.is_some() && call.client.caller.principal.name() == name {
        return Err(ErrorKind::Conflict.with(format!("you are signed in as {name}, so this would lock you out: use another administrator's login")));
    }
    for (at, users::Hashing { mechanism, .. }) in all.into_iter().enumerate() {
        let result = users::alter(&call.client, &users::deletion(&name, mechanism)).await;
        result.map_err(|error| unfinished(error.into(), at, mechanism))?;
    }
    Ok(done())
}

async fn credentials(call: &Call, name: &str) -> Result<Vec<users::Hashing>> {
    call.require(Alter, Resource::CLUSTER)?;
    Ok(users::describe(&call.client)
        .await?
        .remove(name)
        .unwrap_or_default())
}

fn strongest_enabled(call: &Call) -> Option<ScramMechanism> {
    let sasl = call
        .client
        .node
        .backend
        .sasl(call.policy.sasl_listener.as_ref()?)?;
    ScramMechanism::ALL
        .into_iter()
        .rfind(|mechanism| sasl.mechanisms().any(|name| name == mechanism.name()))
}

/// Each mechanism needs its own request, so a change can stop halfway.
fn unfinished(mut error: ApiError, done: usize, next: ScramMechanism) -> ApiError {
    if done > 0 {
        error.message += &format!(
            "; the old password may still work with {}: repeat the change",
            next.name()
        );
    }
    error
}

fn mechanisms(all: &[users::Hashing]) -> Vec<Mechanism> {
    Vec::from_iter(all.iter().map(|hashing| match hashing.mechanism {
        ScramMechanism::Sha256 => Mechanism::Sha256,
        ScramMechanism::Sha512 => Mechanism::Sha512,
    }))
}
