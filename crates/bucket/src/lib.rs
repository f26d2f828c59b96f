//! The object store client, with retries, concurrency limits and metrics.
//!
//! All access to the store goes through this crate, which does not interpret objects. Each class of
//! request has its own retry policy. Errors state whether a write may have taken effect.
#![cfg_attr(
    test,
    allow(clippy::disallowed_methods, reason = "tests may use the real time")
)]

mod activity;
mod body;
mod bucket;
mod chain;
mod checksum;
mod copy;
mod delete;
mod diagnosis;
pub mod doctor;
mod environment;
mod error;
mod evidence;
mod failures;
mod file_range;
mod file_reads;
mod in_flight;
mod listing;
mod metrics;
mod misconfiguration;
mod multipart;
mod open;
mod options;
mod pieces;
mod probe;
mod protection;
mod put_body;
mod put_new;
mod redaction;
mod renewal;
mod response_text;
mod rest;
mod retry;
mod settings;
mod slow_gets;
mod storage_class;
mod streaming;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod transport;
mod unfinished;
mod watch;

pub use activity::Activity;
pub use bucket::{Bucket, ObjectInfo, PARCELS_PREFIX, RangeRead};
pub use chain::{Appended, Link, ObjectChain};
pub use checksum::BodyHasher;
pub use diagnosis::Diagnosis;
pub use environment::Environment;
pub use error::{BucketError, BucketErrorKind, Outcome};
pub use failures::{Access, StoreFault};
pub use file_range::FileRange;
pub use listing::{Children, Listing};
pub use metrics::{BucketMetrics, Op, RequestObserver};
pub use misconfiguration::Misconfiguration;
pub use multipart::{PART_BYTES, SINGLE_PUT_BYTES};
pub use open::OpenBucketError;
pub use open::cloud_signer::{AwsKeys, CloudService, CloudSigner, SigningError};
pub use options::{
    AzureOptions, BucketOptions, GcsOptions, ParseServerSideEncryptionError, Role, S3Options,
    ServerSideEncryption, StoreKind,
};
pub use protection::surcharges::Surcharges;
pub use put_body::PutBody;
pub use put_new::PutNew;
pub use retry::{RetryPolicies, RetryPolicy};
pub use settings::bucket_options;
pub use unfinished::UnfinishedUpload;
pub use watch::TestKeys;

#[cfg(test)]
mod tests;
