//! The public keys of a JSON Web Key Set (RFC 7517), and the signatures that they verify.
//!
//! A key verifies only the algorithms of its own type. `none` and HMAC match no key, so a public key
//! can never serve as a shared secret.
//!
//! `jsonwebtoken` parses the keys' parameters and verifies the signatures. It lacks ES512, which
//! therefore uses its provider directly.

use aws_lc_rs::signature::{ECDSA_P521_SHA512_FIXED, UnparsedPublicKey};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::jwk::{AlgorithmParameters, EllipticCurve};
use jsonwebtoken::{Algorithm, DecodingKey, crypto};
use serde_json::Value;

#[derive(Debug)]
pub(super) struct Key {
    pub(super) id: Option<String>,
    algorithm: Option<String>,
    /// `None` for an RSA key.
    curve: Option<EllipticCurve>,
    material: DecodingKey,
}

/// Returns the usable signature keys of a key set.
pub(super) fn parse(document: &[u8]) -> Vec<Key> {
    let document: Value = serde_json::from_slice(document).unwrap_or_default();
    let keys = document["keys"].as_array().into_iter().flatten();
    keys.filter_map(Key::parse).collect()
}

pub(super) fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(unpadded(text)).ok()
}

impl Key {
    fn parse(key: &Value) -> Option<Self> {
        // The library's `Jwk` loses the name ES512, and rejects a key for a malformed unused field.
        let text = |name: &str| key[name].as_str().map(str::to_owned);
        if text("use").is_some_and(|usage| usage != "sig") {
            return None;
        }
        let (curve, material) = match serde_json::from_value(key.clone()).ok()? {
            AlgorithmParameters::RSA(rsa) => {
                let n = number(&rsa.n)?;
                let e = number(&rsa.e)?;
                (None, DecodingKey::from_rsa_raw_components(&n, &e))
            }
            AlgorithmParameters::EllipticCurve(ec) => {
                let point = DecodingKey::from_ec_components(unpadded(&ec.x), unpadded(&ec.y));
                (Some(ec.curve), point.ok()?)
            }
            _ => return None,
        };
        Some(Self {
            id: text("kid"),
            algorithm: text("alg"),
            curve,
            material,
        })
    }

    /// Returns `true` if this key has made `signature`, which is in base64.
    pub(super) fn verifies(&self, algorithm: &str, message: &[u8], signature: &str) -> bool {
        if self.algorithm.as_ref().is_some_and(|own| own != algorithm) {
            return false;
        }
        let verifies = |algorithm: Algorithm| {
            algorithm.family() == self.material.family()
                && crypto::verify(unpadded(signature), message, &self.material, algorithm)
                    .unwrap_or(false)
        };
        match (&self.curve, algorithm) {
            (None, _)
            | (Some(EllipticCurve::P256), "ES256")
            | (Some(EllipticCurve::P384), "ES384") => algorithm.parse().is_ok_and(verifies),
            (Some(EllipticCurve::P521), "ES512") => self.verifies_es512(message, signature),
            _ => false,
        }
    }

    fn verifies_es512(&self, message: &[u8], signature: &str) -> bool {
        let point = self.material.try_get_as_bytes().unwrap_or_default();
        let key = UnparsedPublicKey::new(&ECDSA_P521_SHA512_FIXED, point);
        decode(signature).is_some_and(|signature| key.verify(message, &signature).is_ok())
    }
}

/// Some issuers pad their base64, which the library rejects.
fn unpadded(text: &str) -> &str {
    text.trim_end_matches('=')
}

/// Some issuers write a sign byte before a number, which the provider rejects.
fn number(text: &str) -> Option<Vec<u8>> {
    let bytes = decode(text)?.into_iter();
    Some(bytes.skip_while(|byte| *byte == 0).collect())
}
