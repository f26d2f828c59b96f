//! DescribeClientQuotas (48).

use std::collections::BTreeMap;

use strandline_metadata::{EntityType, QuotaEntity, QuotaValues};
use strandline_wire::ErrorCode;
use strandline_wire::messages::describe_client_quotas_response::{
    EntityData, EntryData, ValueData,
};
use strandline_wire::messages::{DescribeClientQuotasRequest, DescribeClientQuotasResponse};

use crate::api::context::{RequestContext, some_text, text};

/// The names that a filter accepts for one entity type.
enum Names {
    /// One name, or with `None` the default.
    Only(Option<String>),
    Any,
}

type Filter = BTreeMap<EntityType, Names>;

pub(crate) async fn handle(
    context: &RequestContext,
    request: DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    let response = DescribeClientQuotasResponse::default();
    match filter(&request) {
        Ok(filter) => {
            let image = context.broker.metadata.image();
            let found = image.quotas().iter();
            let found = found.filter(|(entity, _)| matches(&filter, request.strict, entity));
            let entries = found.map(|(entity, values)| entry(entity, values));
            response.with_entries(Some(entries.collect()))
        }
        Err((code, why)) => response
            .with_error_code(code.code())
            .with_error_message(some_text(why))
            .with_entries(None),
    }
}

fn filter(request: &DescribeClientQuotasRequest) -> Result<Filter, (ErrorCode, &'static str)> {
    let invalid = |why| Err((ErrorCode::InvalidRequest, why));
    let mut filter = Filter::new();
    for component in &request.components {
        let Some(kind) = EntityType::from_name(&component.entity_type) else {
            let why = "an entity type must be user, client-id or ip";
            return match component.entity_type.is_empty() {
                true => invalid(why),
                false => Err((ErrorCode::UnsupportedVersion, why)),
            };
        };
        let names = match (component.match_type, &component._match) {
            (0, Some(name)) => Names::Only(Some(name.to_string())),
            (1, None) => Names::Only(None),
            (2, None) => Names::Any,
            _ => return invalid("the match type must be 0 with a name, or 1 or 2 without one"),
        };
        if filter.insert(kind, names).is_some() {
            return invalid("the filter names an entity type more than once");
        }
    }
    if filter.len() > 1 && filter.contains_key(&EntityType::Ip) {
        return invalid("a filter cannot combine ip with another entity type");
    }
    Ok(filter)
}

/// A strict filter excludes entities that have further parts.
fn matches(filter: &Filter, is_strict: bool, entity: &QuotaEntity) -> bool {
    let accepted = entity.iter().filter(|(kind, name)| match filter.get(kind) {
        Some(Names::Only(wanted)) => wanted == name,
        Some(Names::Any) => true,
        None => false,
    });
    accepted.count() == filter.len() && (!is_strict || entity.len() == filter.len())
}

fn entry(entity: &QuotaEntity, values: &QuotaValues) -> EntryData {
    let entity = entity.iter().map(|(kind, name)| {
        EntityData::default()
            .with_entity_type(text(kind.name()))
            .with_entity_name(name.as_deref().map(text))
    });
    let values = values.iter().map(|(key, value)| {
        ValueData::default()
            .with_key(text(key.name()))
            .with_value(value.get())
    });
    EntryData::default()
        .with_entity(entity.collect())
        .with_values(values.collect())
}
