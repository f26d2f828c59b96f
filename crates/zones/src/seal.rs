//! Encrypts each response with a key of its own. Rules: Z-5.

use std::fmt;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::error::Unspecified;

use crate::error::TransferError;

/// An AES-256-GCM key. It encrypts one message, so its nonce can be zero.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Key(pub(crate) [u8; 32]);

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key")
    }
}

impl Key {
    /// Encrypts `bytes` with a new key, and appends the tag.
    pub(crate) fn seal(bytes: &mut Vec<u8>) -> Result<Self, TransferError> {
        let mut key = Self([0; 32]);
        bytes.reserve_exact(AES_256_GCM.tag_len());
        aws_lc_rs::rand::fill(&mut key.0)
            .and_then(|()| key.cipher())
            .and_then(|cipher| cipher.seal_in_place_append_tag(nonce(), Aad::empty(), bytes))
            .map_err(|_| TransferError::Encryption)?;
        Ok(key)
    }

    /// Checks and decrypts `bytes`.
    pub(crate) fn open(&self, bytes: &mut Vec<u8>) -> Result<(), TransferError> {
        let opened = self.cipher().and_then(|cipher| {
            let plain = cipher.open_in_place(nonce(), Aad::empty(), bytes)?;
            Ok(plain.len())
        });
        bytes.truncate(opened.map_err(|_| TransferError::Damaged)?);
        Ok(())
    }

    fn cipher(&self) -> Result<LessSafeKey, Unspecified> {
        UnboundKey::new(&AES_256_GCM, &self.0).map(LessSafeKey::new)
    }
}

fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}
