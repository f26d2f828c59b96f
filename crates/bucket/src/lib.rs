//! The only door to the object store: requests without meaning, with one retry policy per class,
//! limits, metrics, and errors that tell whether a write may have happened.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod body;
mod bucket;
mod buffers;
mod copy;
mod direct;
mod error;
mod in_flight;
mod metrics;
mod multipart;
mod open;
mod options;
mod probe;
mod profile;
mod put_new;
mod retry;
#[cfg(any(test, feature = "testing"))]
pub mod testing;

pub use bucket::{Bucket, ObjectInfo, ObjectPage, PutBody, RangeRead};
pub use error::{BucketError, BucketErrorKind, Outcome};
pub use metrics::{BucketMetrics, Op};
pub use multipart::{PART_BYTES, SINGLE_PUT_BYTES};
pub use open::OpenBucketError;
pub use options::{
    BucketOptions, ParseServerSideEncryptionError, S3Options, ServerSideEncryption, StoreKind,
};
pub use put_new::PutNew;
pub use retry::{RetryPolicies, RetryPolicy};

#[cfg(test)]
mod tests;
