//! Builds test requests for delegation tokens.

use strandline_wire::messages::{
    create_delegation_token_request as create, describe_delegation_token_request as describe,
    expire_delegation_token_request as expire, renew_delegation_token_request as renew,
};

use crate::filler::Filler;

pub(crate) fn create_token(f: &mut Filler<'_>) -> create::CreateDelegationTokenRequest {
    let renewer = |f: &mut Filler<'_>| {
        fill!(create::CreatableRenewers {
            principal_type => f.text(),
            principal_name => f.text(),
            unknown_tagged_fields => f.tags(),
        })
    };
    let v = f.version;
    fill!(create::CreateDelegationTokenRequest {
        owner_principal_type if v >= 3 => f.some_text(),
        owner_principal_name if v >= 3 => f.some_text(),
        renewers => f.list(renewer),
        max_lifetime_ms => f.int64(),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn renew_token(f: &mut Filler<'_>) -> renew::RenewDelegationTokenRequest {
    fill!(renew::RenewDelegationTokenRequest {
        hmac => f.blob(),
        renew_period_ms => f.int64(),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn expire_token(f: &mut Filler<'_>) -> expire::ExpireDelegationTokenRequest {
    fill!(expire::ExpireDelegationTokenRequest {
        hmac => f.blob(),
        expiry_time_period_ms => f.int64(),
        unknown_tagged_fields => f.tags(),
    })
}

pub(crate) fn describe_token(f: &mut Filler<'_>) -> describe::DescribeDelegationTokenRequest {
    let owner = |f: &mut Filler<'_>| {
        fill!(describe::DescribeDelegationTokenOwner {
            principal_type => f.text(),
            principal_name => f.text(),
            unknown_tagged_fields => f.tags(),
        })
    };
    fill!(describe::DescribeDelegationTokenRequest {
        owners => f.some_list(owner),
        unknown_tagged_fields => f.tags(),
    })
}
