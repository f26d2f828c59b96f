//! The source of SCRAM credentials, and the decoys that hide which users exist.

use std::collections::HashMap;
use std::fmt;
use std::ops::RangeInclusive;

use strandline_types::{ScramCredential, ScramMechanism};

use crate::sasl::scram::{credential_of_password, sign};

const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
/// The usual lengths of a salt from Kafka's tools.
const KAFKA_SALT_DIGITS: RangeInclusive<usize> = 22..=26;

/// Looks up SCRAM credentials.
pub trait ScramUsers: fmt::Debug + Send + Sync {
    /// Returns the user's credential. For an unknown user, returns a [`decoy_credential`].
    fn credential(&self, user: &str, mechanism: ScramMechanism) -> ScramCredential;
}

/// Returns a credential that no password matches. The same `secret` and user give the same salt.
///
/// The decoy copies the iterations and the form of the salt from `model`, a real credential.
/// Without a model, the salt has the form that Kafka's tools use.
pub fn decoy_credential(
    secret: &[u8],
    user: &str,
    mechanism: ScramMechanism,
    model: Option<&ScramCredential>,
) -> ScramCredential {
    let block = |n: u32| sign(mechanism, secret, &format!("{n},{user}"));
    let random = (0..).flat_map(block);
    let salt = match model.map(|model| &model.salt) {
        Some(form) if !form.iter().all(|byte| DIGITS.contains(byte)) => {
            random.take(form.len()).collect()
        }
        Some(form) if !KAFKA_SALT_DIGITS.contains(&form.len()) => {
            let digit = |byte| DIGITS[usize::from(byte) % DIGITS.len()];
            random.take(form.len()).map(digit).collect()
        }
        _ => kafka_salt(random),
    };
    ScramCredential {
        salt,
        stored_key: vec![0; mechanism.hash_bytes()],
        server_key: vec![0; mechanism.hash_bytes()],
        iterations: model.map_or(*ScramCredential::ITERATIONS.start(), |model| {
            model.iterations
        }),
    }
}

/// Returns a number of 130 bits in base 36, like Kafka's tools. The length and the first digit must
/// vary as they do in real salts, or they would identify the real users.
fn kafka_salt(random: impl Iterator<Item = u8>) -> Vec<u8> {
    let mut number: Vec<usize> = random.take(17).map(usize::from).collect();
    number.iter_mut().take(1).for_each(|first| *first &= 0b11);
    let mut salt = Vec::new();
    while salt.is_empty() || number.iter().any(|byte| *byte != 0) {
        let mut remainder = 0;
        for byte in &mut number {
            let value = (remainder << 8) + *byte;
            (*byte, remainder) = (value / DIGITS.len(), value % DIGITS.len());
        }
        salt.push(DIGITS[remainder]);
    }
    salt.reverse();
    salt
}

/// The SCRAM users of the controller listener. They come from the settings, because a node needs
/// them before it can read the metadata.
pub struct NodeUsers {
    secret: [u8; 32],
    known: HashMap<(String, ScramMechanism), ScramCredential>,
}

impl NodeUsers {
    pub(super) fn new(secret: [u8; 32]) -> Self {
        let known = HashMap::new();
        Self { secret, known }
    }

    pub(super) fn add(&mut self, user: &str, password: &str, mechanism: ScramMechanism) {
        let decoy = decoy_credential(&self.secret, user, mechanism, None);
        let real = credential_of_password(mechanism, password, &decoy.salt, decoy.iterations);
        self.known.insert((user.to_owned(), mechanism), real);
    }
}

impl ScramUsers for NodeUsers {
    fn credential(&self, user: &str, mechanism: ScramMechanism) -> ScramCredential {
        let decoy = decoy_credential(&self.secret, user, mechanism, None);
        self.known
            .get(&(user.to_owned(), mechanism))
            .cloned()
            .unwrap_or(decoy)
    }
}

impl fmt::Debug for NodeUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeUsers").finish_non_exhaustive()
    }
}
