//! AlterClientQuotas (49).

use strandline_metadata::{AlterQuotas, QuotaAlteration, QuotaValue};
use strandline_wire::messages::alter_client_quotas_request::EntryData as RequestedEntry;
use strandline_wire::messages::alter_client_quotas_response::{EntityData, EntryData};
use strandline_wire::messages::{AlterClientQuotasRequest, AlterClientQuotasResponse};

use crate::api::context::{RequestContext, some_text};
use crate::error_codes;

pub(super) async fn handle(
    context: &RequestContext,
    request: AlterClientQuotasRequest,
) -> AlterClientQuotasResponse {
    let command = AlterQuotas {
        entries: request.entries.iter().map(alteration).collect(),
        validate_only: request.validate_only,
    };
    let results = match context.broker.controller.alter_quotas(command).await {
        Ok(results) => results,
        Err(error) => vec![Err(error); request.entries.len()],
    };
    let entries = request
        .entries
        .into_iter()
        .zip(results)
        .map(|(entry, result)| {
            let entity = entry.entity.into_iter().map(|part| {
                EntityData::default()
                    .with_entity_type(part.entity_type)
                    .with_entity_name(part.entity_name)
            });
            let entry = EntryData::default().with_entity(entity.collect());
            match result {
                Ok(()) => entry.with_error_message(None),
                Err(error) => entry
                    .with_error_code(error_codes::for_metadata(&error).code())
                    .with_error_message(some_text(error.to_string())),
            }
        });
    AlterClientQuotasResponse::default().with_entries(entries.collect())
}

fn alteration(entry: &RequestedEntry) -> QuotaAlteration {
    let entity = entry.entity.iter().map(|part| {
        let name = part.entity_name.as_deref().map(str::to_owned);
        (part.entity_type.to_string(), name)
    });
    let changes = entry.ops.iter().map(|op| {
        let value = (!op.remove).then_some(QuotaValue::new(op.value));
        (op.key.to_string(), value)
    });
    QuotaAlteration {
        entity: entity.collect(),
        changes: changes.collect(),
    }
}
