//! The hashes of S3's request signatures.
//!
//! The signature covers the whole body. The library hashes it in one step, which occupies a
//! processor for tens of milliseconds. This implementation lets other threads run in between.

use aws_lc_rs::{digest, hmac};
use object_store::client::{
    CryptoProvider, DigestAlgorithm, DigestContext, HmacContext, Signer, SigningAlgorithm,
};

use crate::transport::failure;

/// Hashing this many bytes takes about 50 µs.
const STEP_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub(super) struct YieldingHashes;

impl CryptoProvider for YieldingHashes {
    fn digest(&self, algorithm: DigestAlgorithm) -> object_store::Result<Box<dyn DigestContext>> {
        require_sha256(&algorithm)?;
        Ok(Box::new(Digest(
            digest::Context::new(&digest::SHA256),
            None,
        )))
    }

    fn hmac(
        &self,
        algorithm: DigestAlgorithm,
        secret: &[u8],
    ) -> object_store::Result<Box<dyn HmacContext>> {
        require_sha256(&algorithm)?;
        let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
        Ok(Box::new(Hmac(hmac::Context::with_key(&key), None)))
    }

    fn sign(&self, algorithm: SigningAlgorithm, _: &[u8]) -> object_store::Result<Box<dyn Signer>> {
        Err(failure(format!("S3 does not use {algorithm:?}")))
    }
}

fn require_sha256(algorithm: &DigestAlgorithm) -> object_store::Result<()> {
    match algorithm {
        DigestAlgorithm::Sha256 => Ok(()),
        other => Err(failure(format!("S3 does not use {other:?}"))),
    }
}

struct Digest(digest::Context, Option<digest::Digest>);

impl DigestContext for Digest {
    fn update(&mut self, data: &[u8]) {
        for step in data.chunks(STEP_BYTES) {
            self.0.update(step);
            strandline_env::yield_processor();
        }
    }

    fn finish(&mut self) -> object_store::Result<&[u8]> {
        Ok(digest::Digest::as_ref(
            self.1.insert(self.0.clone().finish()),
        ))
    }
}

struct Hmac(hmac::Context, Option<hmac::Tag>);

impl HmacContext for Hmac {
    fn update(&mut self, data: &[u8]) {
        self.0.update(data);
    }

    fn finish(&mut self) -> object_store::Result<&[u8]> {
        Ok(hmac::Tag::as_ref(self.1.insert(self.0.clone().sign())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashing_in_steps_gives_the_hash_of_the_whole() {
        let data: Vec<u8> = (0..3 * STEP_BYTES + 5).map(|at| (at / 7) as u8).collect();
        let mut hash = YieldingHashes.digest(DigestAlgorithm::Sha256).unwrap();
        hash.update(&data);
        let whole = digest::digest(&digest::SHA256, &data);
        assert_eq!(hash.finish().unwrap(), whole.as_ref());
    }
}
