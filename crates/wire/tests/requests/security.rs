//! Builds test requests for SASL and for SCRAM credentials.

use strandline_wire::messages::{
    SaslAuthenticateRequest, SaslHandshakeRequest, alter_user_scram_credentials_request as alter,
    describe_user_scram_credentials_request as describe,
};

use crate::filler::Filler;

pub(crate) fn sasl_handshake(f: &mut Filler<'_>) -> SaslHandshakeRequest {
    SaslHandshakeRequest::default().with_mechanism(f.text())
}

pub(crate) fn sasl_authenticate(f: &mut Filler<'_>) -> SaslAuthenticateRequest {
    fill!(SaslAuthenticateRequest {
        auth_bytes => f.blob(),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn describe_scram(f: &mut Filler<'_>) -> describe::DescribeUserScramCredentialsRequest {
    let user = |f: &mut Filler<'_>| {
        fill!(describe::UserName {
            name => f.text(),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(describe::DescribeUserScramCredentialsRequest {
        users => f.some_list(user),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn alter_scram(f: &mut Filler<'_>) -> alter::AlterUserScramCredentialsRequest {
    let deletion = |f: &mut Filler<'_>| {
        fill!(alter::ScramCredentialDeletion {
            name => f.text(),
            mechanism => f.int8(),
            unknown_tagged_fields => f.tags(),
        })
    };
    let upsertion = |f: &mut Filler<'_>| {
        fill!(alter::ScramCredentialUpsertion {
            name => f.text(),
            mechanism => f.int8(),
            iterations => f.int32(),
            salt => f.blob(),
            salted_password => f.blob(),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(alter::AlterUserScramCredentialsRequest {
        deletions => f.list(deletion),
        upsertions => f.list(upsertion),
        unknown_tagged_fields => f.tags(),
    })
}
