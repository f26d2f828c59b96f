//! The tagged field that our clients add to Kafka's two APIs for SCRAM users.
//! `docs/formats/broker-requests.md` has the format.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The tag of all these messages. A response has it only if the request has it.
const USERS_TAG: i32 = 21_420;

type TaggedFields = BTreeMap<i32, Bytes>;

/// Asks DescribeUserScramCredentials for [`CredentialDetails`].
#[derive(Debug, Serialize, Deserialize)]
pub struct AskDetails {}

/// What Kafka's description of a credential lacks.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CredentialDetails {
    /// It is no secret: SCRAM sends it to every client that names the user.
    pub salt: Vec<u8>,
    /// The Unix time until which the previous password is valid, in ms.
    pub overlap_end_ms: Option<i64>,
    /// Whether the feature level allows an overlap, so that no broker would ignore the option.
    pub may_overlap: bool,
}

/// The logins that the responding broker offers. It is in the description of the users.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnabledLogins {
    /// The names of the SASL mechanisms of all its listeners for clients and brokers.
    pub mechanisms: BTreeSet<String>,
}

/// Marks an AlterUserScramCredentials that must leave a user with no other password than it asks for.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub struct ChangeOptions {
    /// How long the replaced password stays valid, in ms.
    pub overlap_ms: Option<u64>,
}

/// What can still log in as a user after a change.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ChangeOutcome {
    /// The Unix time until which the previous password is valid, in ms.
    pub overlap_end_ms: Option<i64>,
    /// A listener whose PLAIN entry defines the same name.
    pub plain_listener: Option<String>,
}

/// Returns the tagged fields that carry a message.
pub fn encode(message: &impl Serialize) -> TaggedFields {
    // These messages always encode.
    let json = serde_json::to_vec(message).unwrap_or_default();
    [(USERS_TAG, json.into())].into()
}

/// Returns `None` if the fields have no message.
///
/// # Errors
/// Fails if the message is malformed.
pub fn decode<T: DeserializeOwned>(fields: &TaggedFields) -> serde_json::Result<Option<T>> {
    let field = fields.get(&USERS_TAG);
    field.map(|json| serde_json::from_slice(json)).transpose()
}

#[cfg(test)]
mod tests {
    use super::*;

    // Do not update these golden bytes: commands and brokers of different releases must agree.
    #[test]
    fn the_fields_keep_their_encoding() {
        let details = CredentialDetails {
            salt: vec![1, 2],
            overlap_end_ms: Some(5),
            may_overlap: true,
        };
        let options = ChangeOptions {
            overlap_ms: Some(7),
        };
        for (fields, json) in [
            (encode(&AskDetails {}), "{}"),
            (
                encode(&details),
                r#"{"salt":[1,2],"overlap_end_ms":5,"may_overlap":true}"#,
            ),
            (encode(&options), r#"{"overlap_ms":7}"#),
            (
                encode(&ChangeOutcome::default()),
                r#"{"overlap_end_ms":null,"plain_listener":null}"#,
            ),
        ] {
            assert_eq!(fields, [(21_420, Bytes::from(json))].into());
        }
        assert_eq!(decode(&encode(&details)).unwrap(), Some(details));
    }
}
