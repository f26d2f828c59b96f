//! The server side of a SCRAM exchange (RFC 5802). Rules.

use aws_lc_rs::constant_time::verify_slices_are_equal;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use strandline_types::ScramMechanism;

use crate::sasl::error::LoginError::{self, Credentials, Malformed};
use crate::sasl::mechanism::{Mechanism, split_header, unescape};
use crate::sasl::scram::{hash, sign, xor};
use crate::sasl::scram_users::ScramUsers;
use crate::sasl::used_password::UsedPassword;

/// Maximum size of the first message, which stays in memory until the exchange ends.
const MAX_FIRST_BYTES: usize = 4096;

/// An exchange that waits for the client's proof.
#[derive(Debug)]
pub(super) struct ScramServer {
    mechanism: ScramMechanism,
    user: String,
    /// The first two messages, as they enter the signatures.
    messages: String,
    binding: String,
    client_nonce: String,
    nonce: String,
}

impl ScramServer {
    /// Reads the client's first message, and returns the server's.
    pub(super) fn start(
        mechanism: ScramMechanism,
        message: &str,
        users: &dyn ScramUsers,
        random: &[u8],
    ) -> Result<(Self, String), LoginError> {
        let (id, bare) = split_header(message)?;
        let mut fields = bare.split(',');
        let mut field = |name| {
            fields
                .next()
                .and_then(|field| field.strip_prefix(name))
                .filter(|value| !value.is_empty())
        };
        let (user, client_nonce) = field("n=").zip(field("r=")).ok_or(Malformed)?;
        let user = unescape(user)?;
        if message.len() > MAX_FIRST_BYTES || !(id.is_empty() || id == user) {
            return Err(Malformed);
        }
        // Delegation tokens are not supported.
        if fields.any(|extension| extension.eq_ignore_ascii_case("tokenauth=true")) {
            return Err(Credentials);
        }
        // As in Kafka, an unknown user fails one message earlier than a wrong password.
        let credential = users
            .credentials(&user, mechanism)
            .pop()
            .ok_or(Credentials)?;
        let own: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
        let nonce = format!("{client_nonce}{own}");
        let first = format!(
            "r={nonce},s={},i={}",
            STANDARD.encode(&credential.salt),
            credential.iterations
        );
        let server = Self {
            mechanism,
            user,
            messages: format!("{bare},{first}"),
            binding: STANDARD.encode(&message[..message.len() - bare.len()]),
            client_nonce: client_nonce.to_owned(),
            nonce,
        };
        Ok((server, first))
    }

    /// Verifies the client's final message. Returns its password and the server's final message.
    pub(super) fn finish(
        self,
        message: &str,
        users: &dyn ScramUsers,
    ) -> Result<(UsedPassword, String), LoginError> {
        let (signed, proof) = message.rsplit_once(",p=").ok_or(Malformed)?;
        let proof = STANDARD.decode(proof).map_err(|_| Malformed)?;
        let mut fields = signed.split(',');
        let mut field = |name| fields.next().and_then(|field| field.strip_prefix(name));
        let (binding, nonce) = field("c=").zip(field("r=")).ok_or(Malformed)?;
        // librdkafka before 2.6.1 repeats its own nonce.
        let is_fresh =
            nonce == self.nonce || nonce.strip_prefix(&self.client_nonce) == Some(&self.nonce);
        if !is_fresh || binding != self.binding || proof.len() != self.mechanism.hash_bytes() {
            return Err(Malformed);
        }
        let mechanism = self.mechanism;
        let all = format!("{},{signed}", self.messages);
        // Look again, because a client can delay its proof until after its password has ended.
        let mut valid = users.credentials(&self.user, mechanism).into_iter();
        let keys = valid.find(|keys| {
            let client_key = xor(&proof, &sign(mechanism, &keys.stored_key, &all));
            verify_slices_are_equal(&hash(mechanism, &client_key), &keys.stored_key).is_ok()
        });
        let keys = keys.ok_or(Credentials)?;
        let signature = STANDARD.encode(sign(mechanism, &keys.server_key, &all));
        let password = UsedPassword {
            user: self.user,
            mechanism: Mechanism::Scram(mechanism),
            key: keys.stored_key,
        };
        Ok((password, format!("v={signature}")))
    }
}
