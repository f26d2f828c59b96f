//! DescribeUserScramCredentials (50). The response has no keys.

use std::collections::BTreeMap;

use strandline_calls::users::{self, AskDetails, CredentialDetails, EnabledLogins};
use strandline_config::BrokerConfig;
use strandline_metadata::{OVERLAP_LEVEL, RequestError};
use strandline_types::{METADATA_VERSION, ScramMechanism};
use strandline_wire::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use strandline_wire::messages::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
};

use crate::api::context::{RequestContext, some_text, text};
use crate::error_codes;

pub(crate) async fn handle(
    context: &RequestContext,
    request: DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let image = context.broker.image();
    let now_ms = context.broker.clock.now_ms();
    let has_details = matches!(
        users::decode(&request.unknown_tagged_fields),
        Ok(Some(AskDetails {}))
    );
    // Each user, and whether the request repeats it.
    let mut users = BTreeMap::new();
    for user in request.users.iter().flatten() {
        users
            .entry(user.name.as_str())
            .and_modify(|is_repeated| *is_repeated = true)
            .or_insert(false);
    }
    if users.is_empty() {
        let all = ScramMechanism::ALL
            .into_iter()
            .flat_map(|mechanism| image.scram().iter(mechanism));
        users.extend(all.map(|(user, _)| (user, false)));
    }
    let describe = |(user, is_repeated): (&str, bool)| {
        let infos = ScramMechanism::ALL.into_iter().filter_map(|mechanism| {
            let record = image.scram().record(user, mechanism)?;
            let credential = record.credential.as_ref()?;
            let mut info = CredentialInfo::default()
                .with_mechanism(mechanism.id())
                .with_iterations(credential.iterations);
            if has_details {
                info.unknown_tagged_fields = users::encode(&CredentialDetails {
                    salt: credential.salt.clone(),
                    overlap_end_ms: record.overlap_at(now_ms).map(|overlap| overlap.end_ms),
                    may_overlap: image.features().level(METADATA_VERSION) >= OVERLAP_LEVEL,
                });
            }
            Some(info)
        });
        let infos: Vec<_> = infos.collect();
        let result = DescribeUserScramCredentialsResult::default().with_user(text(user));
        let error = match (is_repeated, infos.is_empty()) {
            (true, _) => RequestError::DuplicateUser,
            (false, true) => RequestError::CredentialNotFound,
            (false, false) => return result.with_credential_infos(infos),
        };
        result
            .with_error_code(error_codes::for_metadata(&error).code())
            .with_error_message(some_text(error.to_string()))
    };
    let mut response = DescribeUserScramCredentialsResponse::default()
        .with_results(users.into_iter().map(describe).collect());
    if has_details {
        let logins = enabled_logins(&context.broker.config.get());
        response.unknown_tagged_fields = users::encode(&logins);
    }
    response
}

fn enabled_logins(config: &BrokerConfig) -> EnabledLogins {
    let names = config.listeners.iter().map(|listener| &listener.name);
    let with_logins = names.filter(|name| config.has_sasl(name));
    let each = with_logins.flat_map(|name| config.sasl(name, None).enabled_mechanisms);
    EnabledLogins {
        mechanisms: each.collect(),
    }
}
