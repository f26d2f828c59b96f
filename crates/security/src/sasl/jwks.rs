//! The public keys of a JSON Web Key Set (RFC 7517), and the signatures that they verify.
//!
//! A key verifies only the algorithms of its own type. `none` and HMAC match no key, so a public key
//! can never serve as a shared secret.

use aws_lc_rs::signature::{self as sig, RsaPublicKeyComponents, UnparsedPublicKey};
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;

#[derive(Debug)]
pub(super) struct Key {
    pub(super) id: Option<String>,
    algorithm: Option<String>,
    material: Material,
}

#[derive(Debug)]
enum Material {
    Rsa { n: Vec<u8>, e: Vec<u8> },
    Ec { curve: String, point: Vec<u8> },
}

/// Returns the usable signature keys of a key set.
pub(super) fn parse(document: &[u8]) -> Vec<Key> {
    let document: Value = serde_json::from_slice(document).unwrap_or_default();
    let keys = document["keys"].as_array().into_iter().flatten();
    keys.filter_map(Key::parse).collect()
}

pub(super) fn decode(text: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

impl Key {
    fn parse(key: &Value) -> Option<Self> {
        let text = |name: &str| key[name].as_str().map(str::to_owned);
        let bytes = |name: &str| decode(key[name].as_str()?);
        let number = |name| {
            Some(
                bytes(name)?
                    .into_iter()
                    .skip_while(|byte| *byte == 0)
                    .collect(),
            )
        };
        let material = match key["kty"].as_str()? {
            _ if text("use").is_some_and(|usage| usage != "sig") => return None,
            "RSA" => Material::Rsa {
                n: number("n")?,
                e: number("e")?,
            },
            "EC" => Material::Ec {
                curve: text("crv")?,
                point: [vec![4], bytes("x")?, bytes("y")?].concat(),
            },
            _ => return None,
        };
        Some(Self {
            id: text("kid"),
            algorithm: text("alg"),
            material,
        })
    }

    pub(super) fn verifies(&self, algorithm: &str, message: &[u8], signature: &[u8]) -> bool {
        if self.algorithm.as_ref().is_some_and(|own| own != algorithm) {
            return false;
        }
        match &self.material {
            Material::Rsa { n, e } => {
                let parameters = match algorithm {
                    "RS256" => &sig::RSA_PKCS1_2048_8192_SHA256,
                    "RS384" => &sig::RSA_PKCS1_2048_8192_SHA384,
                    "RS512" => &sig::RSA_PKCS1_2048_8192_SHA512,
                    "PS256" => &sig::RSA_PSS_2048_8192_SHA256,
                    "PS384" => &sig::RSA_PSS_2048_8192_SHA384,
                    "PS512" => &sig::RSA_PSS_2048_8192_SHA512,
                    _ => return false,
                };
                RsaPublicKeyComponents { n, e }
                    .verify(parameters, message, signature)
                    .is_ok()
            }
            Material::Ec { curve, point } => {
                let parameters = match (algorithm, curve.as_str()) {
                    ("ES256", "P-256") => &sig::ECDSA_P256_SHA256_FIXED,
                    ("ES384", "P-384") => &sig::ECDSA_P384_SHA384_FIXED,
                    ("ES512", "P-521") => &sig::ECDSA_P521_SHA512_FIXED,
                    _ => return false,
                };
                UnparsedPublicKey::new(parameters, point)
                    .verify(message, signature)
                    .is_ok()
            }
        }
    }
}
