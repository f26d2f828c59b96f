//! The only source of random values. Callers pass the values to decision logic as parameters, so
//! that tests are reproducible.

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
