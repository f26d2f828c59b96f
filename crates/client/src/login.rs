//! Turns a credential into the login of a connection.

mod msk_iam;
mod oauth;

use std::sync::Arc;

use strandline_bucket::BucketOptions;
use strandline_net::{ClientLogin, Proof};
use strandline_security::{Addresses, Credential};

/// Returns a login that goes only to `sources`, if there are any. `cloud` has the clock, and says where
/// the AWS identity comes from.
pub fn login_of(
    credential: Credential,
    sources: Option<Addresses>,
    cloud: BucketOptions,
) -> Arc<ClientLogin> {
    let proof = match credential {
        Credential::Password(login) => Proof::Password(login),
        Credential::Bearer(source, extensions) => Proof::Token(Box::new(oauth::Bearer::new(
            source,
            extensions,
            cloud.clock,
        ))),
        Credential::AwsIdentity => Proof::Token(Box::new(msk_iam::Identity::new(cloud))),
    };
    Arc::new(ClientLogin { proof, sources })
}
