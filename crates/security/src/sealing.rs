//! Encrypts data with a passphrase: AES-256-GCM, with a key from PBKDF2-HMAC-SHA256.

use std::num::NonZeroU32;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::pbkdf2;

const ITERATIONS: NonZeroU32 = NonZeroU32::MIN.saturating_add(599_999);
const SALT_BYTES: usize = 16;

/// Returns the salt, the encrypted data and its tag. `salt` must be new random bytes. Takes about
/// 0.1 s of CPU time. Returns `None` if the data is too large for the cipher.
pub fn seal(passphrase: &str, salt: [u8; SALT_BYTES], mut data: Vec<u8>) -> Option<Vec<u8>> {
    let key = key(passphrase, &salt)?;
    let sealed = key.seal_in_place_append_tag(nonce(), Aad::empty(), &mut data);
    sealed.ok().map(|()| [&salt[..], &data].concat())
}

/// Reverses [`seal`]. Returns `None` if the passphrase is wrong or the data was changed.
pub fn unseal(passphrase: &str, sealed: &[u8]) -> Option<Vec<u8>> {
    let (salt, data) = sealed.split_first_chunk()?;
    let mut data = data.to_vec();
    let opened = key(passphrase, salt)?.open_in_place(nonce(), Aad::empty(), &mut data);
    let len = opened.ok()?.len();
    data.truncate(len);
    Some(data)
}

fn key(passphrase: &str, salt: &[u8; SALT_BYTES]) -> Option<LessSafeKey> {
    let mut key = [0; 32];
    let algorithm = pbkdf2::PBKDF2_HMAC_SHA256;
    pbkdf2::derive(algorithm, ITERATIONS, salt, passphrase.as_bytes(), &mut key);
    Some(LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key).ok()?))
}

/// Each salt gives a new key, so a fixed nonce is used only once per key.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_right_passphrase_opens_unchanged_data() {
        let mut sealed = seal("right", [1; 16], b"secret".to_vec()).unwrap();
        assert!(!sealed.windows(6).any(|window| window == b"secret"));
        assert_eq!(unseal("right", &sealed).unwrap(), b"secret");
        assert_eq!(unseal("wrong", &sealed), None);
        sealed[17] ^= 1;
        assert_eq!(unseal("right", &sealed), None);
        assert_eq!(unseal("right", &[]), None);
    }
}
