//! Reads a client's store in Java's own format, JKS, and converts it to PEM.
//!
//! The file has a header, the entries, and a SHA-1 digest of the password and all that precedes it. Numbers are big-endian.

use std::fmt;

use aws_lc_rs::digest::{Context, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};
use bytes::Buf;
use x509_parser::der_parser::parse_der;

use crate::tls::error::StoreError;
use crate::tls::pem;

const KEY_ENTRY: u32 = 1;
const TRUSTED_ENTRY: u32 = 2;
/// The format puts this text between the password and the contents.
const DIGEST_TEXT: &[u8] = b"Mighty Aphrodite";

/// The entries of a JKS file.
pub struct JavaKeyStore<'a> {
    keys: Vec<KeyEntry<'a>>,
    trusted: Vec<&'a [u8]>,
}

struct KeyEntry<'a> {
    /// An `EncryptedPrivateKeyInfo` of PKCS#8.
    encrypted: &'a [u8],
    chain: Vec<&'a [u8]>,
}

impl<'a> JavaKeyStore<'a> {
    pub(super) const MAGIC: [u8; 4] = [0xfe, 0xed, 0xfe, 0xed];

    /// Parses a file. As in Java, the digest is checked only if there is a password.
    ///
    /// # Errors
    /// Fails if the file is malformed, or if the password is wrong.
    pub fn parse(contents: &'a [u8], password: &str) -> Result<Self, StoreError> {
        let (signed, digest) = contents
            .split_last_chunk::<SHA1_OUTPUT_LEN>()
            .ok_or(StoreError::DamagedJks)?;
        let store = Self::read(signed).ok_or(StoreError::DamagedJks)?;
        if !password.is_empty() && sha1(&[&utf16(password), DIGEST_TEXT, signed]) != digest {
            return Err(StoreError::StorePassword);
        }
        Ok(store)
    }

    /// Returns the first private key and its certificate chain.
    ///
    /// # Errors
    /// Fails if there is no key, or if it has another password.
    pub fn identity_pem(&self, key_password: &str) -> Result<String, StoreError> {
        let entry = self.keys.first().ok_or(StoreError::NoKey)?;
        let key = decrypt(entry.encrypted, &utf16(key_password))?;
        Ok(pem::encode("PRIVATE KEY", &key) + &certificates_pem(entry.chain.iter().copied()))
    }

    /// Returns the trusted certificates. Java also trusts the certificate of each key.
    pub(super) fn trusted_pem(&self) -> String {
        let of_keys = self.keys.iter().filter_map(|entry| entry.chain.first());
        certificates_pem(self.trusted.iter().chain(of_keys).copied())
    }

    fn read(signed: &'a [u8]) -> Option<Self> {
        let mut rest = signed.strip_prefix(&Self::MAGIC)?;
        // Version 1 is from before Java 1.2.
        (rest.try_get_u32().ok()? == 2).then_some(())?;
        let mut store = Self {
            keys: Vec::new(),
            trusted: Vec::new(),
        };
        for _ in 0..rest.try_get_u32().ok()? {
            let kind = rest.try_get_u32().ok()?;
            let _alias = take_text(&mut rest)?;
            let _created_ms = rest.try_get_i64().ok()?;
            match kind {
                KEY_ENTRY => {
                    let encrypted = take_bytes(&mut rest)?;
                    let chain = (0..rest.try_get_u32().ok()?).map(|_| take_certificate(&mut rest));
                    let chain = chain.collect::<Option<_>>()?;
                    store.keys.push(KeyEntry { encrypted, chain });
                }
                TRUSTED_ENTRY => store.trusted.push(take_certificate(&mut rest)?),
                _ => return None,
            }
        }
        rest.is_empty().then_some(store)
    }
}

impl fmt::Debug for JavaKeyStore<'_> {
    /// Omits the contents, because they are keys.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("JavaKeyStore").finish_non_exhaustive()
    }
}

fn take_text<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::from(rest.try_get_u16().ok()?);
    rest.split_off(..length)
}

fn take_bytes<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = rest.try_get_u32().ok()? as usize;
    rest.split_off(..length)
}

fn take_certificate<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let _type = take_text(rest)?;
    take_bytes(rest)
}

/// The encrypted data has a salt, the key under a stream of SHA-1 digests, and a digest of the key.
fn decrypt(encrypted: &[u8], password: &[u8]) -> Result<Vec<u8>, StoreError> {
    let data = encrypted_data(encrypted).ok_or(StoreError::DamagedJks)?;
    let (salt, rest) = data
        .split_first_chunk::<SHA1_OUTPUT_LEN>()
        .ok_or(StoreError::DamagedJks)?;
    let (hidden, digest) = rest
        .split_last_chunk::<SHA1_OUTPUT_LEN>()
        .ok_or(StoreError::DamagedJks)?;
    let mut key = Vec::new();
    let mut pad = salt.to_vec();
    for chunk in hidden.chunks(SHA1_OUTPUT_LEN) {
        pad = sha1(&[password, &pad]);
        key.extend(chunk.iter().zip(&pad).map(|(byte, mask)| byte ^ mask));
    }
    match sha1(&[password, &key]) == digest {
        true => Ok(key),
        false => Err(StoreError::JksKeyPassword),
    }
}

fn encrypted_data(encrypted: &[u8]) -> Option<Vec<u8>> {
    let (_, info) = parse_der(encrypted).ok()?;
    let data = info.as_sequence().ok()?.get(1)?.as_slice().ok()?;
    Some(data.to_vec())
}

fn certificates_pem<'a>(certificates: impl Iterator<Item = &'a [u8]>) -> String {
    certificates
        .map(|der| pem::encode("CERTIFICATE", der))
        .collect()
}

fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn sha1(parts: &[&[u8]]) -> Vec<u8> {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    context.finish().as_ref().to_vec()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// keytool has written it from `broker.pem`.
    const STORE: &[u8] = include_bytes!("../../testdata/broker.jks");
    const ORIGINAL: &str = include_str!("../../testdata/broker.pem");
    const PASSWORD: &str = "hunter2";

    #[test]
    fn a_store_of_keytool_has_its_key_and_chain() {
        let store = JavaKeyStore::parse(STORE, PASSWORD).unwrap();
        let identity = store.identity_pem(PASSWORD).unwrap();
        let chain = pem::certificates(ORIGINAL).unwrap();
        assert_eq!(pem::key(&identity, ""), pem::key(ORIGINAL, ""));
        assert_eq!(pem::certificates(&identity).unwrap(), chain);
        assert_eq!(pem::certificates(&store.trusted_pem()).unwrap(), chain[..1]);
    }

    #[test]
    fn a_wrong_password_is_explained() {
        let error = JavaKeyStore::parse(STORE, "x").unwrap_err();
        assert_eq!(error, StoreError::StorePassword);
        let unchecked = JavaKeyStore::parse(STORE, "").unwrap();
        assert_eq!(unchecked.identity_pem("x"), Err(StoreError::JksKeyPassword));
    }

    proptest! {
        #[test]
        fn damage_is_noticed_and_causes_no_panic(index in 0..STORE.len(), flipped in 1..=u8::MAX) {
            let mut damaged = STORE.to_vec();
            damaged[index] ^= flipped;
            prop_assert!(JavaKeyStore::parse(&damaged, PASSWORD).is_err());
            prop_assert!(JavaKeyStore::parse(&STORE[..index], "").is_err());
            let _ = JavaKeyStore::parse(&damaged, "").map(|store| store.identity_pem(PASSWORD));
        }
    }
}
