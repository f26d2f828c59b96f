//! Schemas of the requests that manage client quotas.

use kafka_protocol::messages::alter_client_quotas_request::{
    AlterClientQuotasRequest, EntityData, EntryData, OpData,
};
use kafka_protocol::messages::alter_client_quotas_response as response;
use kafka_protocol::messages::describe_client_quotas_request::{
    ComponentData, DescribeClientQuotasRequest,
};

use crate::bounds::schema::{BOOL, FLOAT64, INT8, NULLABLE_STRING, STRING, Struct, array, field};

pub(super) static DESCRIBE: Struct = Struct::of::<DescribeClientQuotasRequest>(&[
    field("components", array(&COMPONENT)),
    field("strict", BOOL),
]);

static COMPONENT: Struct = Struct::of::<ComponentData>(&[
    field("entity_type", STRING),
    field("match_type", INT8),
    field("_match", NULLABLE_STRING),
]);

pub(super) static ALTER: Struct = Struct::of::<AlterClientQuotasRequest>(&[
    field("entries", array(&ENTRY)).with_response::<response::EntryData>(),
    field("validate_only", BOOL),
]);

static ENTRY: Struct = Struct::of::<EntryData>(&[
    field("entity", array(&ENTITY)).with_response::<response::EntityData>(),
    field("ops", array(&OP)),
]);

static ENTITY: Struct = Struct::of::<EntityData>(&[
    field("entity_type", STRING),
    field("entity_name", NULLABLE_STRING),
]);

static OP: Struct = Struct::of::<OpData>(&[
    field("key", STRING),
    field("value", FLOAT64),
    field("remove", BOOL),
]);
