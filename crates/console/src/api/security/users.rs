//! Lists and deletes SCRAM users, and sets their passwords.

use axum::response::Response;
use strandline_calls::users::ChangeOptions;
use strandline_client::users::{self, Hashing, Users};
use strandline_types::AclOperation::Alter;
use strandline_types::{Resource, ScramMechanism};

use crate::api::call::Call;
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
    let known = users::read(&call.client).await?;
    let matches = paging::matcher(query.search.as_deref());
    let matching = Vec::from_iter(known.credentials.iter().filter(|(name, _)| matches(name)));
    let (page, paging) = paging::page(matching.into_iter(), query.page, query.page_size)?;
    let users = page.map(|(name, own)| user(&known, name, own)).collect();
    let allowed = ScramMechanism::ALL
        .into_iter()
        .filter(|mechanism| known.allows(*mechanism));
    Ok(json(&UserList {
        users,
        mechanisms: allowed.map(named).collect(),
        deletion: users::DELETION,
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
    let known = read_for_change(&call).await?;
    let is_new = known.of(&name).is_empty();
    let doubt = users::check_password(&password).map_err(|why| ErrorKind::Invalid.with(why))?;
    if must_be_new == Some(true) && !is_new {
        return Err(ErrorKind::Conflict.with(format!("user {name} already exists")));
    }
    let chosen = mechanism.map(|mechanism| match mechanism {
        Mechanism::Sha256 => ScramMechanism::Sha256,
        Mechanism::Sha512 => ScramMechanism::Sha512,
    });
    let mut plan = known.plan(&name, chosen)?;
    for (at, hashing) in plan.changed.iter().cloned().enumerate() {
        let mechanism = hashing.mechanism;
        let name = name.clone();
        let password = password.clone();
        let request = strandline_env::spawn_blocking(move || {
            users::upsertion(&name, &password, &hashing, ChangeOptions::default())
        });
        let result = users::alter(&call.client, &request.await.map_err(unavailable)?).await;
        result.map_err(|error| unfinished(error.into(), at, mechanism))?;
    }
    plan.notes.extend(doubt);
    if is_new {
        let principal = format!("User:{name}");
        plan.notes
            .extend(users::super_user_note(&call.client, &principal).await);
    }
    Ok(json(&PasswordChange {
        changed: mechanisms(&plan.changed),
        unchanged: mechanisms(&plan.unchanged),
        notes: plan.notes,
    }))
}

/// Deletes all credentials of another user. Its ACLs and quotas stay.
#[cfg_attr(test, utoipa::path(
    delete, path = "/api/v1/users", tag = "security",
    params(UserQuery),
    responses(
        (status = 200, description = "Done, with the header Prefer: return=representation", body = crate::model::lists::Notes),
        (status = 204, description = "Done"),
    ),
))]
pub(crate) async fn delete_user(call: Call) -> Result<Response> {
    let UserQuery { name } = call.deletion()?;
    let known = read_for_change(&call).await?;
    let all = known.of(&name);
    if all.is_empty() {
        return Err(ErrorKind::NotFound.with(format!("user {name} does not exist")));
    } else if call.policy.sasl_listener.is_some() && call.client.caller.principal.name() == name {
        return Err(ErrorKind::Conflict.with(format!("you are signed in as {name}, so this would lock you out: use another administrator's login")));
    }
    let mut remaining_login = None;
    for (at, mechanism) in all.iter().map(|hashing| hashing.mechanism).enumerate() {
        let result = users::alter(&call.client, &users::deletion(&name, mechanism)).await;
        let outcome = result.map_err(|error| unfinished(error.into(), at, mechanism))?;
        remaining_login = users::remaining_login(&name, &outcome);
    }
    Ok(call.done_with(Vec::from_iter(remaining_login)))
}

async fn read_for_change(call: &Call) -> Result<Users> {
    call.require(Alter, Resource::CLUSTER)?;
    Ok(users::read(&call.client).await?)
}

fn user(known: &Users, name: &str, own: &[Hashing]) -> User {
    let disabled = own
        .iter()
        .filter(|hashing| !known.allows(hashing.mechanism));
    let details = own.iter().filter_map(|hashing| hashing.details.as_ref());
    User {
        name: name.to_owned(),
        mechanisms: mechanisms(own),
        disabled_mechanisms: disabled.map(|hashing| named(hashing.mechanism)).collect(),
        old_password_until_ms: details.filter_map(|details| details.overlap_end_ms).max(),
    }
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

fn mechanisms(all: &[Hashing]) -> Vec<Mechanism> {
    Vec::from_iter(all.iter().map(|hashing| named(hashing.mechanism)))
}

fn named(mechanism: ScramMechanism) -> Mechanism {
    match mechanism {
        ScramMechanism::Sha256 => Mechanism::Sha256,
        ScramMechanism::Sha512 => Mechanism::Sha512,
    }
}
