//! Schemas of the SASL messages, and of the requests that manage SCRAM credentials.

use kafka_protocol::messages::alter_user_scram_credentials_request::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use kafka_protocol::messages::describe_user_scram_credentials_request::{
    DescribeUserScramCredentialsRequest, UserName,
};
use kafka_protocol::messages::describe_user_scram_credentials_response::DescribeUserScramCredentialsResult;
use kafka_protocol::messages::{
    SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest, SaslHandshakeResponse,
};

use crate::bounds::schema::{
    BYTES, INT8, INT16, INT32, INT64, NULLABLE_STRING, STRING, STRING_ARRAY, Struct, array, field,
    nullable_array,
};

pub(super) static SASL_HANDSHAKE: Struct =
    Struct::of::<SaslHandshakeRequest>(&[field("mechanism", STRING)]);

pub(super) static SASL_HANDSHAKE_RESPONSE: Struct = Struct::of::<SaslHandshakeResponse>(&[
    field("error_code", INT16),
    field("mechanisms", STRING_ARRAY),
]);

pub(super) static SASL_AUTHENTICATE: Struct =
    Struct::of::<SaslAuthenticateRequest>(&[field("auth_bytes", BYTES)]);

pub(super) static SASL_AUTHENTICATE_RESPONSE: Struct = Struct::of::<SaslAuthenticateResponse>(&[
    field("error_code", INT16),
    field("error_message", NULLABLE_STRING),
    field("auth_bytes", BYTES),
    field("session_lifetime_ms", INT64).since(1),
]);

pub(super) static DESCRIBE_SCRAM: Struct =
    Struct::of::<DescribeUserScramCredentialsRequest>(&[field("users", nullable_array(&USER))
        .with_response::<DescribeUserScramCredentialsResult>(
    )]);

static USER: Struct = Struct::of::<UserName>(&[field("name", STRING)]);

pub(super) static ALTER_SCRAM: Struct = Struct::of::<AlterUserScramCredentialsRequest>(&[
    field("deletions", array(&DELETION)).with_response::<AlterUserScramCredentialsResult>(),
    field("upsertions", array(&UPSERTION)).with_response::<AlterUserScramCredentialsResult>(),
]);

static DELETION: Struct =
    Struct::of::<ScramCredentialDeletion>(&[field("name", STRING), field("mechanism", INT8)]);

static UPSERTION: Struct = Struct::of::<ScramCredentialUpsertion>(&[
    field("name", STRING),
    field("mechanism", INT8),
    field("iterations", INT32),
    field("salt", BYTES),
    field("salted_password", BYTES),
]);
