//! The SCRAM mechanisms, and the credential that a broker stores instead of a password.

use std::fmt;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};

/// The hash function of a SCRAM credential.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ScramMechanism {
    /// SCRAM-SHA-256.
    Sha256,
    /// SCRAM-SHA-512.
    Sha512,
}

impl ScramMechanism {
    /// All mechanisms, in the order of their ids.
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];

    /// Returns the id in the Kafka protocol.
    pub fn id(self) -> i8 {
        match self {
            Self::Sha256 => 1,
            Self::Sha512 => 2,
        }
    }

    /// Returns the mechanism with this id.
    pub fn from_id(id: i8) -> Option<Self> {
        Self::ALL.into_iter().find(|each| each.id() == id)
    }

    /// Returns the SASL name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// Returns the size of a hash in bytes.
    pub fn hash_bytes(self) -> usize {
        match self {
            Self::Sha256 => 32,
            Self::Sha512 => 64,
        }
    }
}

/// The values that verify a user's password (RFC 5802). `Debug` hides the keys.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ScramCredential {
    /// The salt of the password.
    pub salt: Vec<u8>,
    /// Verifies the client's proof.
    pub stored_key: Vec<u8>,
    /// Signs the server's final message.
    pub server_key: Vec<u8>,
    /// The number of PBKDF2 iterations.
    pub iterations: i32,
}

impl ScramCredential {
    /// The allowed numbers of iterations.
    pub const ITERATIONS: RangeInclusive<i32> = 4096..=16384;
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}
