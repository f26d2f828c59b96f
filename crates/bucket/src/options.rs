//! Settings of a bucket other than its URL.

use std::str::FromStr;
use std::time::Duration;

use strandline_env::{Background, Clock};

use crate::environment::Environment;
use crate::retry::RetryPolicies;

/// The kind of store that a bucket's URL refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum StoreKind {
    /// A directory of this machine (`file:///path`).
    LocalDirectory,
    /// S3 or an S3-compatible store (`s3://bucket/prefix`).
    S3,
    /// Google Cloud Storage (`gs://bucket/prefix`).
    Gcs,
    /// Azure Blob Storage (`az://container/prefix`).
    Azure,
    /// Memory of this process (`memory:`), for tests.
    Memory,
}

impl StoreKind {
    /// Returns the storage classes whose objects can be read without a restore.
    pub fn instant_access_classes(self) -> &'static [&'static str] {
        match self {
            Self::S3 | Self::Memory => &[
                "STANDARD",
                "STANDARD_IA",
                "ONEZONE_IA",
                "INTELLIGENT_TIERING",
                "GLACIER_IR",
            ],
            Self::Gcs => &["STANDARD", "NEARLINE", "COLDLINE", "ARCHIVE"],
            Self::Azure => &["Hot", "Cool", "Cold"],
            Self::LocalDirectory => &[],
        }
    }

    /// Returns the maximum number of objects in a bulk deletion, if the store has that request.
    pub(crate) fn bulk_delete_objects(self) -> Option<usize> {
        match self {
            Self::S3 => Some(1000),
            Self::Azure => Some(256),
            Self::Gcs | Self::LocalDirectory | Self::Memory => None,
        }
    }
}

/// Server-side encryption of S3 objects (`strandline.store.s3.server.side.encryption`).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum ServerSideEncryption {
    /// Uses the bucket's default encryption.
    #[default]
    None,
    /// Keys managed by S3 (`AES256`).
    Aes256,
    /// Keys managed by KMS (`aws:kms` or `aws:kms:<key id or ARN>`).
    Kms {
        /// The key id or ARN. `None` selects the account's default key.
        key: Option<String>,
    },
}

/// An error from parsing an unknown kind of encryption.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{0}' is not a valid server-side encryption: use none, AES256, aws:kms or aws:kms:<key>")]
pub struct ParseServerSideEncryptionError(String);

impl FromStr for ServerSideEncryption {
    type Err = ParseServerSideEncryptionError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "none" | "" => Ok(Self::None),
            "AES256" => Ok(Self::Aes256),
            "aws:kms" => Ok(Self::Kms { key: None }),
            _ => match text.strip_prefix("aws:kms:") {
                Some(key) if !key.is_empty() => Ok(Self::Kms {
                    key: Some(key.to_owned()),
                }),
                _ => Err(ParseServerSideEncryptionError(text.to_owned())),
            },
        }
    }
}

/// How to reach an S3 bucket (`strandline.store.s3.*`). Credentials come from the usual chain: the
/// environment (`AWS_ACCESS_KEY_ID`, …), web identity, the profile files, container and instance
/// metadata.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct S3Options {
    /// The `http://` or `https://` address of an S3-compatible store. Defaults to
    /// `AWS_ENDPOINT_URL`, then to AWS.
    pub endpoint: Option<String>,
    /// The region. Defaults to `AWS_REGION`, then to the profile's region, then to `us-east-1`.
    pub region: Option<String>,
    /// Puts the bucket name in the path instead of the host name. Always applies if the endpoint is
    /// an IP address or `localhost`.
    pub path_style: bool,
    /// Server-side encryption to request.
    pub server_side_encryption: ServerSideEncryption,
    /// A role to assume with the credentials from the chain.
    pub role: Option<Role>,
}

/// An IAM role, usually in the account that owns the bucket.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Role {
    /// Its ARN.
    pub arn: String,
    /// The value that its trust policy requires as `sts:ExternalId`.
    pub external_id: Option<String>,
    /// The name of the session in CloudTrail.
    pub session_name: Option<String>,
    /// STS checks this value, and defaults to an hour.
    pub session_length: Option<Duration>,
}

/// How to reach a GCS bucket (`strandline.store.gcs.*`). Credentials come from
/// `GOOGLE_APPLICATION_CREDENTIALS`, the login of `gcloud`, or the metadata server.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GcsOptions {
    /// The `http://` or `https://` address. Defaults to Google's public endpoint.
    pub endpoint: Option<String>,
    /// The resource name of the Cloud KMS key for new objects. Defaults to the bucket's key.
    pub kms_key: Option<String>,
}

/// How to reach an Azure container (`strandline.store.azure.*`). Credentials come from the
/// `AZURE_…` variables, or the managed identity.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AzureOptions {
    /// The storage account. Defaults to the account in the environment.
    pub account: Option<String>,
    /// The `http://` or `https://` address of the account's Blob service.
    pub endpoint: Option<String>,
    /// The encryption scope for new objects. Defaults to the container's scope.
    pub encryption_scope: Option<String>,
}

/// Settings of a bucket.
#[derive(Debug, Clone)]
pub struct BucketOptions {
    /// The clock for timeouts and back-off.
    pub clock: Clock,
    /// The source of credentials and default settings.
    pub environment: Environment,
    /// Settings for `s3://` URLs.
    pub s3: S3Options,
    /// Settings for `gs://` URLs.
    pub gcs: GcsOptions,
    /// Settings for `az://` URLs.
    pub azure: AzureOptions,
    /// The URL of an HTTP proxy. Defaults to the process's `HTTPS_PROXY` or `HTTP_PROXY`.
    pub proxy: Option<String>,
    /// Retries and timeouts.
    pub retry: RetryPolicies,
    /// Maximum number of concurrent read requests (GET, HEAD, LIST).
    pub max_concurrent_reads: usize,
    /// Maximum number of concurrent write requests (PUT, DELETE).
    pub max_concurrent_writes: usize,
    /// Parts in flight per large object.
    pub multipart_concurrency: usize,
    /// Maximum total size of the free buffers that are kept for later reads.
    pub idle_buffer_bytes: usize,
    /// Runs the connections to a remote store.
    pub background: Background,
}

impl Default for BucketOptions {
    fn default() -> Self {
        Self {
            clock: Clock::system(),
            environment: Environment::of_process(),
            s3: S3Options::default(),
            gcs: GcsOptions::default(),
            azure: AzureOptions::default(),
            proxy: None,
            retry: RetryPolicies::default(),
            max_concurrent_reads: 64,
            max_concurrent_writes: 32,
            multipart_concurrency: 8,
            idle_buffer_bytes: 64 << 20,
            background: Background::default(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encryption_is_parsed() {
        let parse = |text: &str| text.parse::<ServerSideEncryption>();
        assert_eq!(parse("none"), Ok(ServerSideEncryption::None));
        assert_eq!(parse("AES256"), Ok(ServerSideEncryption::Aes256));
        assert_eq!(
            parse("aws:kms"),
            Ok(ServerSideEncryption::Kms { key: None })
        );
        let key = Some("arn:aws:kms:eu-west-1:1:key/2".to_owned());
        assert_eq!(
            parse("aws:kms:arn:aws:kms:eu-west-1:1:key/2"),
            Ok(ServerSideEncryption::Kms { key })
        );
        assert!(parse("aes").is_err());
        assert!(parse("aws:kms:").is_err());
    }
}
