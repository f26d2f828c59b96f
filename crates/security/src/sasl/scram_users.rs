//! The source of SCRAM credentials, and the decoys that hide which users exist.

use std::collections::HashMap;
use std::fmt;

use strandline_types::{ScramCredential, ScramMechanism};

use crate::sasl::scram::{credential_of_password, sign};

/// Looks up SCRAM credentials.
pub trait ScramUsers: fmt::Debug + Send + Sync {
    /// Returns the user's credential. For an unknown user, returns a [`decoy_credential`].
    fn credential(&self, user: &str, mechanism: ScramMechanism) -> ScramCredential;
}

/// Returns a credential that no password matches. The same `secret` and user give the same salt.
///
/// The decoy copies the iterations and the form of the salt from `model`, a real credential. Kafka's
/// tools use a number in base 36 as the salt, so random bytes would be recognizable.
pub fn decoy_credential(
    secret: &[u8],
    user: &str,
    mechanism: ScramMechanism,
    model: Option<&ScramCredential>,
) -> ScramCredential {
    const DIGITS: &[u8; 36] = b"0123456789abcdefghijklmnopqrstuvwxyz";
    let form = model.map_or(&DIGITS[1..27], |model| &model.salt);
    let block = |n: u32| sign(mechanism, secret, &format!("{n},{user}"));
    let mut salt: Vec<u8> = (0..).flat_map(block).take(form.len()).collect();
    if form.iter().all(|byte| DIGITS.contains(byte)) {
        let rest = salt
            .iter()
            .skip(1)
            .map(|byte| DIGITS[usize::from(*byte) % DIGITS.len()]);
        salt = form.iter().take(1).copied().chain(rest).collect();
    }
    ScramCredential {
        salt,
        stored_key: vec![0; mechanism.hash_bytes()],
        server_key: vec![0; mechanism.hash_bytes()],
        iterations: model.map_or(*ScramCredential::ITERATIONS.start(), |model| {
            model.iterations
        }),
    }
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
