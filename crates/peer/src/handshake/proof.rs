//! HMAC proofs that a node knows the cluster secret, which itself is never sent.
//!
//! Both sides hash the whole handshake, including both nonces, so a recorded proof cannot be
//! replayed. A proof also covers the sender's role (client or server), so an attacker cannot
//! authenticate by echoing a node's own proof.

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::{Digest as _, Sha256};

use super::messages::Proof;
use crate::identity::ClusterSecret;

/// The side of the connection that creates a proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Client,
    Server,
}

impl Role {
    /// Returns the word for this side in error messages.
    pub(crate) fn node(self) -> &'static str {
        match self {
            Self::Client => "connecting",
            Self::Server => "listening",
        }
    }

    fn label(self) -> &'static [u8] {
        match self {
            Self::Client => b"strandline peer client",
            Self::Server => b"strandline peer server",
        }
    }
}

/// A running hash of all messages that both sides have sent.
#[derive(Debug, Clone, Default)]
pub(crate) struct Transcript(Sha256);

impl Transcript {
    /// Adds a message. Also hashes its length to make message boundaries unambiguous.
    pub(crate) fn add(&mut self, message: &[u8]) {
        self.0.update((message.len() as u64).to_be_bytes());
        self.0.update(message);
    }

    /// Returns the proof for this transcript, or all zeros if there is no secret.
    pub(crate) fn prove(&self, secret: Option<&ClusterSecret>, role: Role) -> Proof {
        match secret {
            Some(secret) => self.mac(secret, role).finalize().into_bytes().into(),
            None => [0; 32],
        }
    }

    /// Checks the proof of the other node, in constant time.
    pub(crate) fn verify(&self, secret: Option<&ClusterSecret>, role: Role, proof: &Proof) -> bool {
        secret.is_none_or(|secret| self.mac(secret, role).verify_slice(proof).is_ok())
    }

    fn mac(&self, secret: &ClusterSecret, role: Role) -> Hmac<Sha256> {
        // Pad the key with zeros to the block size, as HMAC itself would. The constructor for a key
        // of that size cannot fail.
        let mut key = [0; 64];
        key[..32].copy_from_slice(&Sha256::digest(secret.as_bytes()));
        let mut mac = Hmac::<Sha256>::new(&key.into());
        mac.update(role.label());
        mac.update(&self.0.clone().finalize());
        mac
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proof_holds_for_one_secret_one_role_and_one_transcript() {
        let secret = ClusterSecret::new("right");
        let mut transcript = Transcript::default();
        transcript.add(b"hello");
        let proof = transcript.prove(Some(&secret), Role::Client);
        let holds = |transcript: &Transcript, secret: &str, role| {
            transcript.verify(Some(&ClusterSecret::new(secret)), role, &proof)
        };
        assert!(holds(&transcript, "right", Role::Client));
        assert!(!holds(&transcript, "wrong", Role::Client));
        assert!(!holds(&transcript, "right", Role::Server));
        transcript.add(b"");
        assert!(!holds(&transcript, "right", Role::Client));
    }

    #[test]
    fn the_proof_is_a_plain_hmac() {
        let secret = ClusterSecret::new("s");
        let proof = Transcript::default().prove(Some(&secret), Role::Server);
        // From Python's `hmac`. The key is SHA-256 of the secret. The message is the role's label,
        // followed by SHA-256 of the transcript.
        assert_eq!(
            proof.map(|byte| format!("{byte:02x}")).concat(),
            "0ea8beec4b208a597f65e21c67861eeded3f81751552927d91091275024bf763"
        );
    }
}
