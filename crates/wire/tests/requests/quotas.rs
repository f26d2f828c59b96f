//! Builds test requests for client quotas.

use strandline_wire::messages::{
    alter_client_quotas_request as alter, describe_client_quotas_request as describe,
};

use crate::filler::Filler;

pub(crate) fn describe_quotas(f: &mut Filler<'_>) -> describe::DescribeClientQuotasRequest {
    let component = |f: &mut Filler<'_>| {
        fill!(describe::ComponentData {
            entity_type => f.text(),
            match_type => f.int8(),
            _match => f.some_text(),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(describe::DescribeClientQuotasRequest {
        components => f.list(component),
        strict => f.bool(),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn alter_quotas(f: &mut Filler<'_>) -> alter::AlterClientQuotasRequest {
    let entity = |f: &mut Filler<'_>| {
        fill!(alter::EntityData {
            entity_type => f.text(),
            entity_name => f.some_text(),
            unknown_tagged_fields => f.tags(),
        })
    };
    let op = |f: &mut Filler<'_>| {
        fill!(alter::OpData {
            key => f.text(),
            value => f64::from(f.int32()),
            remove => f.bool(),
            unknown_tagged_fields => f.tags(),
        })
    };
    let entry = |f: &mut Filler<'_>| {
        fill!(alter::EntryData {
            entity => f.list(entity),
            ops => f.list(op),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(alter::AlterClientQuotasRequest {
        entries => f.list(entry),
        validate_only => f.bool(),
        unknown_tagged_fields => f.tags(),
    })
}
