//! AlterClientQuotas (49).

use strandline_metadata::{AlterQuotas, QuotaAlteration, QuotaValue};
use strandline_wire::ErrorCode;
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
        .iter()
        .zip(results)
        .map(|(entry, result)| match result {
            Ok(()) => entity_of(entry).with_error_message(None),
            Err(e) => error(entry, error_codes::for_metadata(&e), &e.to_string()),
        });
    AlterClientQuotasResponse::default().with_entries(entries.collect())
}

pub(super) fn failed(
    request: &AlterClientQuotasRequest,
    code: ErrorCode,
    why: &str,
) -> AlterClientQuotasResponse {
    let entries = request.entries.iter().map(|entry| error(entry, code, why));
    AlterClientQuotasResponse::default().with_entries(entries.collect())
}

fn error(entry: &RequestedEntry, code: ErrorCode, why: &str) -> EntryData {
    entity_of(entry)
        .with_error_code(code.code())
        .with_error_message(some_text(why))
}

fn entity_of(entry: &RequestedEntry) -> EntryData {
    let entity = entry.entity.iter().map(|part| {
        EntityData::default()
            .with_entity_type(part.entity_type.clone())
            .with_entity_name(part.entity_name.clone())
    });
    EntryData::default().with_entity(entity.collect())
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
