//! Parses the `--add-scram` argument of `strandline format`. Errors never repeat the argument.

use strandline_env::random;
use strandline_metadata::UserScramCredentialRecord;
use strandline_security::credential_of_password;
use strandline_types::{ScramCredential, ScramMechanism};

pub(crate) const USAGE: &str = "--add-scram must be SCRAM-SHA-256=[name=NAME,password=PASSWORD] or the same with SCRAM-SHA-512, optionally with iterations=4096 to 16384";

/// Parses `MECHANISM=[name=…,password=…]`, and salts the password.
pub(crate) fn parse_credential(argument: &str) -> Option<UserScramCredentialRecord> {
    let (name, list) = argument.split_once('=')?;
    let mechanism = ScramMechanism::ALL
        .into_iter()
        .find(|mechanism| mechanism.name() == name)?;
    let mut user = None;
    let mut password = None;
    let mut iterations = *ScramCredential::ITERATIONS.start();
    for pair in list.strip_prefix('[')?.strip_suffix(']')?.split(',') {
        let (key, value) = pair.split_once('=')?;
        let value = value
            .strip_prefix('"')
            .and_then(|rest| rest.strip_suffix('"'))
            .unwrap_or(value);
        match key.trim() {
            "name" => user = Some(value),
            "password" if !value.is_empty() => password = Some(value),
            "iterations" => {
                iterations = value
                    .parse()
                    .ok()
                    .filter(|n| ScramCredential::ITERATIONS.contains(n))?
            }
            _ => return None,
        }
    }
    // The salt is text, like those of Kafka's tools.
    let salt = format!("{:032x}", random::<u128>()).into_bytes();
    let credential = Some(credential_of_password(
        mechanism, password?, &salt, iterations,
    ));
    Some(UserScramCredentialRecord {
        user: user?.to_owned(),
        mechanism,
        credential,
        overlap: None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_need_a_name_a_password_and_allowed_iterations() {
        let parsed =
            parse_credential("SCRAM-SHA-512=[name=\"a\",password=b=,iterations=5000]").unwrap();
        assert_eq!(
            (&*parsed.user, parsed.credential.unwrap().iterations),
            ("a", 5000)
        );
        for bad in [
            "[name=a]",
            "[name=a,password=b,iterations=1]",
            "[name=a,password=b,c=d]",
        ] {
            assert!(parse_credential(&format!("SCRAM-SHA-256={bad}")).is_none());
        }
    }
}
