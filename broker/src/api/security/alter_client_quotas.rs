//! AlterClientQuotas (49).

use std::collections::BTreeMap;
use std::time::Instant;

use strandline_metadata::{AlterQuotas, EntityType, QuotaAlteration, QuotaValue, RequestError};
use strandline_wire::ErrorCode;
use strandline_wire::messages::alter_client_quotas_request::EntryData as RequestedEntry;
use strandline_wire::messages::alter_client_quotas_response::{EntityData, EntryData};
use strandline_wire::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse};

use crate::api::context::{RequestContext, some_text, text};
use crate::api::distinct::distinct;
use crate::error_codes::failure;
use crate::security::quotas::hosts::{self, LOOKUP_TIMEOUT};

/// The name of each entity type. The name `None` stands for the default.
pub(crate) type Entity<'a> = BTreeMap<&'a str, Option<&'a str>>;

/// As in Kafka, the response has one result per entity. If the request repeats an entity, the first
/// entry applies, and the result is an error.
pub(crate) async fn handle(
    context: &RequestContext,
    request: AlterClientQuotasRequest,
) -> AlterClientQuotasResponse {
    let counts = counts(&request);
    let deadline = context.broker.clock.after(LOOKUP_TIMEOUT);
    let mut checked = Vec::new();
    let firsts: Vec<_> = distinct(&request.entries, |entry| entity_of(entry)).collect();
    for entry in firsts {
        checked.push((entry, has_valid_host(context, entry, deadline).await));
    }
    let valid = checked.iter().filter(|(_, is_valid)| *is_valid);
    let command = AlterQuotas {
        entries: valid.map(|(entry, _)| alteration(entry)).collect(),
        validate_only: request.validate_only,
    };
    let decided = context.broker.controller.alter_quotas(command).await;
    let mut decided = decided.map(Vec::into_iter);
    let invalid = |why: &str| Err(RequestError::InvalidRequest(why.to_owned()));
    let entries = checked.into_iter().map(|(entry, is_valid)| {
        let entity = entity_of(entry);
        let mut result = match &mut decided {
            Err(error) => Err(error.clone()),
            Ok(_) if !is_valid => {
                invalid("the ip is neither an address nor a host name that resolves")
            }
            Ok(each) => each.next().unwrap_or(Err(RequestError::Timeout)),
        };
        if decided.is_ok() && counts.get(&entity) != Some(&1) {
            result = invalid("the request repeats the entity: only the first entry counts");
        }
        let out = naming(entity.into_iter());
        match result.map_err(|error| failure(&error)) {
            Ok(()) => out.with_error_message(None),
            Err((code, why)) => out
                .with_error_code(code.code())
                .with_error_message(some_text(why)),
        }
    });
    AlterClientQuotasResponse::default().with_entries(entries.collect())
}

pub(crate) fn failed(
    request: &AlterClientQuotasRequest,
    code: ErrorCode,
    why: &str,
) -> AlterClientQuotasResponse {
    let entries = request.entries.iter().map(|entry| {
        let out = naming(parts(entry)).with_error_code(code.code());
        out.with_error_message(some_text(why))
    });
    AlterClientQuotasResponse::default().with_entries(entries.collect())
}

/// Returns the entity of an entry. As in Kafka, the last name of a repeated type counts.
pub(crate) fn entity_of(entry: &RequestedEntry) -> Entity<'_> {
    let mut entity = Entity::new();
    entity.extend(parts(entry));
    entity
}

/// Returns the number of entries of each entity.
pub(crate) fn counts(request: &AlterClientQuotasRequest) -> BTreeMap<Entity<'_>, usize> {
    let mut counts = BTreeMap::new();
    for entry in &request.entries {
        *counts.entry(entity_of(entry)).or_default() += 1;
    }
    counts
}

/// Returns `false` if the entry has a new `ip` that does not resolve. An existing one needs no
/// lookup, so that the quota of a vanished host can be removed.
async fn has_valid_host(
    context: &RequestContext,
    entry: &RequestedEntry,
    deadline: Instant,
) -> bool {
    let Some(name) = entity_of(entry).remove(EntityType::Ip.name()).flatten() else {
        return true;
    };
    let exists = context
        .broker
        .metadata
        .image()
        .quotas()
        .of_ip(Some(name))
        .is_some();
    exists
        || hosts::resolve(name, deadline, &context.broker.clock)
            .await
            .is_some()
}

fn parts(entry: &RequestedEntry) -> impl Iterator<Item = (&str, Option<&str>)> {
    let parts = entry.entity.iter();
    parts.map(|part| (part.entity_type.as_str(), part.entity_name.as_deref()))
}

fn naming<'a>(parts: impl Iterator<Item = (&'a str, Option<&'a str>)>) -> EntryData {
    let entity = parts.map(|(kind, name)| {
        EntityData::default()
            .with_entity_type(text(kind))
            .with_entity_name(name.map(text))
    });
    EntryData::default().with_entity(entity.collect())
}

fn alteration(entry: &RequestedEntry) -> QuotaAlteration {
    let entity = entity_of(entry).into_iter();
    let entity = entity.map(|(kind, name)| (kind.to_owned(), name.map(str::to_owned)));
    let changes = entry.ops.iter().map(|op| {
        let value = (!op.remove).then_some(QuotaValue::new(op.value));
        (op.key.to_string(), value)
    });
    QuotaAlteration {
        entity: entity.collect(),
        changes: changes.collect(),
    }
}
