//! Schemas of the delegation token requests.

use kafka_protocol::messages as m;
use kafka_protocol::messages::create_delegation_token_request::CreatableRenewers;
use kafka_protocol::messages::describe_delegation_token_request::DescribeDelegationTokenOwner;

use crate::bounds::schema::{
    BYTES, INT64, NULLABLE_STRING, STRING, Struct, array, field, nullable_array,
};

pub(super) static CREATE: Struct = Struct::of::<m::CreateDelegationTokenRequest>(&[
    field("owner_principal_type", NULLABLE_STRING).since(3),
    field("owner_principal_name", NULLABLE_STRING).since(3),
    field("renewers", array(&RENEWER)),
    field("max_lifetime_ms", INT64),
]);

static RENEWER: Struct = Struct::of::<CreatableRenewers>(&[
    field("principal_type", STRING),
    field("principal_name", STRING),
]);

pub(super) static RENEW: Struct = Struct::of::<m::RenewDelegationTokenRequest>(&[
    field("hmac", BYTES),
    field("renew_period_ms", INT64),
]);

pub(super) static EXPIRE: Struct = Struct::of::<m::ExpireDelegationTokenRequest>(&[
    field("hmac", BYTES),
    field("expiry_time_period_ms", INT64),
]);

pub(super) static DESCRIBE: Struct =
    Struct::of::<m::DescribeDelegationTokenRequest>(&[field("owners", nullable_array(&OWNER))]);

static OWNER: Struct = Struct::of::<DescribeDelegationTokenOwner>(&[
    field("principal_type", STRING),
    field("principal_name", STRING),
]);
