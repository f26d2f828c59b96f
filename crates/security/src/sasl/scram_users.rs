//! The source of SCRAM credentials.

use std::collections::HashMap;
use std::fmt;

use strandline_types::{ScramCredential, ScramMechanism};

use crate::sasl::scram::{credential_of_password, sign};

/// Looks up SCRAM credentials.
pub trait ScramUsers: fmt::Debug + Send + Sync {
    /// Returns the user's valid credentials: none, one, or two during an overlap. They have the same
    /// salt and iterations.
    fn credentials(&self, user: &str, mechanism: ScramMechanism) -> Vec<ScramCredential>;
}

/// The SCRAM users of the controller listener. They come from the settings, because a node needs
/// them before it can read the metadata. The default has no users.
#[derive(Default)]
pub struct NodeUsers {
    /// The source of the salts.
    secret: [u8; 32],
    known: HashMap<(String, ScramMechanism), ScramCredential>,
}

impl NodeUsers {
    pub(super) fn new(secret: [u8; 32]) -> Self {
        let known = HashMap::new();
        Self { secret, known }
    }

    pub(super) fn add(&mut self, user: &str, password: &str, mechanism: ScramMechanism) {
        let salt = sign(mechanism, &self.secret, user);
        let iterations = *ScramCredential::ITERATIONS.start();
        let credential = credential_of_password(mechanism, password, &salt, iterations);
        self.known.insert((user.to_owned(), mechanism), credential);
    }
}

impl ScramUsers for NodeUsers {
    fn credentials(&self, user: &str, mechanism: ScramMechanism) -> Vec<ScramCredential> {
        Vec::from_iter(self.known.get(&(user.to_owned(), mechanism)).cloned())
    }
}

impl fmt::Debug for NodeUsers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodeUsers").finish_non_exhaustive()
    }
}
