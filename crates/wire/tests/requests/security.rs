//! Builds test requests for SASL, SCRAM credentials and ACLs.

use strandline_wire::messages::{
    DescribeAclsRequest, SaslAuthenticateRequest, SaslHandshakeRequest,
    alter_user_scram_credentials_request as alter, create_acls_request as create,
    delete_acls_request as delete, describe_user_scram_credentials_request as describe,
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

pub(crate) fn describe_acls(f: &mut Filler<'_>) -> DescribeAclsRequest {
    fill!(DescribeAclsRequest {
        resource_type_filter => f.int8(),
        resource_name_filter => f.some_text(),
        pattern_type_filter => f.int8(),
        principal_filter => f.some_text(),
        host_filter => f.some_text(),
        operation => f.int8(),
        permission_type => f.int8(),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn create_acls(f: &mut Filler<'_>) -> create::CreateAclsRequest {
    let creation = |f: &mut Filler<'_>| {
        fill!(create::AclCreation {
            resource_type => f.int8(),
            resource_name => f.text(),
            resource_pattern_type => f.int8(),
            principal => f.text(),
            host => f.text(),
            operation => f.int8(),
            permission_type => f.int8(),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(create::CreateAclsRequest {
        creations => f.list(creation),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn delete_acls(f: &mut Filler<'_>) -> delete::DeleteAclsRequest {
    let filter = |f: &mut Filler<'_>| {
        fill!(delete::DeleteAclsFilter {
            resource_type_filter => f.int8(),
            resource_name_filter => f.some_text(),
            pattern_type_filter => f.int8(),
            principal_filter => f.some_text(),
            host_filter => f.some_text(),
            operation => f.int8(),
            permission_type => f.int8(),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(delete::DeleteAclsRequest {
        filters => f.list(filter),
        unknown_tagged_fields => f.tags(),
    })
}
