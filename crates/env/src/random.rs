//! The only source of random values. Code that makes decisions receives random values as
//! parameters, so that its tests are reproducible.

use rand::distr::{Distribution, StandardUniform};
use uuid::Uuid;

/// Returns a random value that differs from run to run.
#[expect(clippy::disallowed_methods, reason = "the one source of random values")]
pub fn random<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    rand::random()
}

/// Returns a random UUID (version 4).
pub fn random_uuid() -> Uuid {
    uuid::Builder::from_random_bytes(random()).into_uuid()
}
