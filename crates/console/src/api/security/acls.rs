//! Lists, adds and deletes ACLs.

use axum::response::Response;
use strandline_client::acls;
use strandline_types::AclOperation::Alter;
use strandline_types::{Acl, AclEntry, PatternType, ResourcePattern};

use crate::api::call::{Call, done};
use crate::api::paging;
use crate::error::{ErrorKind, Result, json};
use crate::model::security::{AclList, AclRow, NewAcls, SearchQuery};

/// Lists the ACLs. A search also finds the prefixes of its text.
#[cfg_attr(test, utoipa::path(
    get, path = "/api/v1/acls", tag = "security",
    params(SearchQuery),
    responses((status = 200, description = "OK", body = AclList)),
))]
pub(crate) async fn list_acls(call: Call) -> Result<Response> {
    let query = call.query::<SearchQuery>()?;
    let all = acls::all(&call.client).await?;
    let has_authorizer = all.is_some();
    let search = query.search.as_deref();
    let matches = paging::matcher(search);
    let mut rows = Vec::from_iter(all.into_iter().flatten().map(row).filter(|row| {
        let is_prefix = row.pattern == PatternType::Prefixed
            && search.is_some_and(|text| text.starts_with(&row.name));
        is_prefix || matches(&row.principal) || matches(&row.name) || matches(&row.host)
    }));
    rows.sort_unstable();
    let (page, paging) = paging::page(rows.into_iter(), query.page, query.page_size)?;
    Ok(json(&AclList {
        acls: page.collect(),
        paging,
        has_authorizer,
        may_change: has_authorizer && call.may_change_security(Alter),
    }))
}

/// Adds ACLs. If one is invalid, it adds none.
#[cfg_attr(test, utoipa::path(
    post, path = "/api/v1/acls", tag = "security",
    request_body = NewAcls,
    responses((status = 204, description = "Done")),
))]
pub(crate) async fn add_acls(call: Call) -> Result<Response> {
    let new: NewAcls = call.json()?;
    paging::rows("the number of ACLs", Some(new.acls.len()))?;
    let all = Vec::from_iter(new.acls.into_iter().map(acl));
    if let Some(why) = all.iter().find_map(acls::refusal) {
        return Err(ErrorKind::Invalid.with(why));
    } else if let Some(why) = all
        .iter()
        .find_map(|acl| acls::doubts(acl).next())
        .filter(|_| new.accept_doubt != Some(true))
    {
        return Err(ErrorKind::Conflict.with(format!("this ACL may match nothing, because {why}")));
    }
    acls::create(&call.client, &all).await?;
    Ok(done())
}

/// Deletes exactly one ACL.
#[cfg_attr(test, utoipa::path(
    delete, path = "/api/v1/acls", tag = "security",
    params(AclRow),
    responses((status = 204, description = "Done")),
))]
pub(crate) async fn delete_acl(call: Call) -> Result<Response> {
    let binding = acl(call.deletion()?);
    if let Some(why) = acls::fault(&binding) {
        return Err(ErrorKind::Invalid.with(why));
    }
    match acls::delete(&call.client, &[binding]).await? {
        0 => Err(ErrorKind::NotFound.with("this ACL does not exist")),
        _ => Ok(done()),
    }
}

fn row(Acl { pattern, entry }: Acl) -> AclRow {
    AclRow {
        principal: entry.principal,
        resource: pattern.kind,
        name: pattern.name,
        pattern: pattern.pattern_type,
        permission: entry.permission,
        operation: entry.operation,
        host: entry.host,
    }
}

fn acl(row: AclRow) -> Acl {
    Acl {
        pattern: ResourcePattern {
            kind: row.resource,
            pattern_type: row.pattern,
            name: row.name,
        },
        entry: AclEntry {
            principal: row.principal,
            host: row.host,
            operation: row.operation,
            permission: row.permission,
        },
    }
}
