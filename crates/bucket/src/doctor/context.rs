//! The state that the checks of a bucket share, and the advice for a failed request.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;

use super::finding::{Finding, Status};
use crate::bucket::Bucket;
use crate::error::{BucketError, BucketErrorKind};
use crate::options::StoreKind;

/// A broker sends a backlog over this many connections.
pub(super) const CONNECTIONS: usize = 8;
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
pub(super) const OTHER_STORE: &str =
    "Upgrade the store or use another one, and remove any cache or proxy that changes requests";
pub(super) const SET_CLOCK: &str = "Synchronise the clocks of this machine and the store with NTP";
/// With these codes, the store does not accept the identity at all.
const UNKNOWN_IDENTITY: [&str; 8] = [
    "failed to authenticate",
    "InvalidAccessKeyId",
    "SignatureDoesNotMatch",
    "InvalidTokenId",
    "AuthenticationFailed",
    "AuthenticationRequired",
    "InvalidAuthenticationInfo",
    "status code: 401",
];

/// The names of a permission on S3 and on GCS.
#[derive(Debug, Clone, Copy)]
pub(super) struct Permission {
    pub(super) s3: &'static str,
    pub(super) gcs: &'static str,
}

pub(super) const READ: Permission = Permission {
    s3: "s3:GetObject on the objects",
    gcs: "storage.objects.get",
};
pub(super) const WRITE: Permission = Permission {
    s3: "s3:PutObject on the objects",
    gcs: "storage.objects.create",
};
pub(super) const DELETE: Permission = Permission {
    s3: "s3:DeleteObject on the objects",
    gcs: "storage.objects.delete",
};
pub(super) const LIST: Permission = Permission {
    s3: "s3:ListBucket on the bucket",
    gcs: "storage.objects.list",
};

/// The state of one run of the checks.
pub(super) struct CheckContext<'a> {
    pub(super) bucket: &'a Bucket,
    pub(super) folder: String,
    /// Every key that may have been written. The clean-up needs no listing.
    pub(super) keys: Mutex<Vec<String>>,
    pub(super) is_versioned: AtomicBool,
    is_stopped: AtomicBool,
    report: &'a (dyn Fn(Finding) + Sync),
}

impl<'a> CheckContext<'a> {
    pub(super) fn new(bucket: &'a Bucket, report: &'a (dyn Fn(Finding) + Sync)) -> Self {
        let folder = format!("probe/doctor-{}", strandline_env::random_uuid());
        Self {
            bucket,
            folder,
            keys: Mutex::default(),
            is_versioned: false.into(),
            is_stopped: false.into(),
            report,
        }
    }

    pub(super) fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }

    pub(super) fn running(&self) -> Option<&Self> {
        (!self.is_stopped.load(Ordering::Relaxed)).then_some(self)
    }

    /// Returns a key that the clean-up deletes.
    pub(super) fn new_key(&self) -> String {
        let mut keys = self.keys.lock();
        let key = format!("{}/{}", self.folder, keys.len());
        keys.push(key.clone());
        key
    }

    /// Reports a finding. Returns `None` if it is a problem.
    pub(super) fn add(&self, finding: Finding) -> Option<()> {
        let status = finding.status;
        (self.report)(finding);
        (status != Status::Problem).then_some(())
    }

    /// Reports the finding of `work`, or its error.
    pub(super) async fn check(
        &self,
        check: &'static str,
        needs: Permission,
        work: impl Future<Output = Result<Finding, BucketError>>,
    ) -> Option<()> {
        self.add(
            work.await
                .unwrap_or_else(|error| self.failure(check, needs, &error)),
        )
    }

    pub(super) fn failure(
        &self,
        check: &'static str,
        needs: Permission,
        error: &BucketError,
    ) -> Finding {
        use BucketErrorKind as Kind;
        let detail = match error.kind() {
            Kind::Credentials if error.misconfiguration().is_none() => {
                format!("the token service has failed ({})", error.summary())
            }
            _ => error.summary(),
        };
        if let Some(cause) = error.misconfiguration() {
            return Finding::problem(check, format!("{cause} ({detail})"), cause.fix());
        }
        if matches!(error.kind(), Kind::Unreachable | Kind::Timeout) {
            // Each further check would wait for the same timeout.
            self.stop();
        }
        let words = detail.to_ascii_lowercase();
        let fix = match error.kind() {
            Kind::Denied if is_unknown_identity(error) => {
                "Check the key, its secret and the token: the store does not accept them"
            }
            Kind::Credentials => {
                "Make the token service reachable from this machine, and run the command again"
            }
            Kind::Unreachable | Kind::Timeout => {
                "Check the endpoint, the proxy and the firewall, and that the store is running"
            }
            _ if words.contains("kms") || words.contains("encryption") => match self.bucket.kind {
                StoreKind::Azure => {
                    "Check strandline.store.azure.encryption.scope. The scope must be enabled, and the container must allow it"
                }
                StoreKind::Gcs => {
                    "Check strandline.store.gcs.kms.key, and let the Cloud Storage service agent use the key"
                }
                _ => {
                    "Check strandline.store.s3.server.side.encryption, and allow kms:GenerateDataKey and kms:Decrypt on the key"
                }
            },
            Kind::Denied => &self.grant(needs),
            Kind::Invalid if words.contains("413") || words.contains("toolarge") => {
                "Let the store and its proxy accept requests of 130 MiB"
            }
            Kind::NotFound if check == "connection" => {
                "Create the bucket, or correct its name in strandline.store.url. The endpoint must not include the bucket"
            }
            Kind::Invalid | Kind::Server if check == "connection" => {
                "Check the endpoint's scheme and port, the region, the bucket's name and the store's health"
            }
            Kind::ClockSkew => SET_CLOCK,
            Kind::Throttled | Kind::Server => {
                "Check the store's health and limits, and run the command again"
            }
            Kind::Io => "Check the directory's free space and mount options",
            Kind::NotFound
            | Kind::Conflict
            | Kind::Invalid
            | Kind::Unsupported
            | Kind::Unsuitable => OTHER_STORE,
        };
        Finding::problem(check, detail, fix)
    }

    fn grant(&self, permission: Permission) -> String {
        let Permission { s3, gcs } = permission;
        match self.bucket.kind {
            StoreKind::S3 => format!("Allow {s3}, and check that no policy denies it"),
            StoreKind::Gcs => format!("Grant {gcs}, which roles/storage.objectUser includes"),
            StoreKind::Azure => "Check the key or signature, or grant the identity the role Storage Blob Data Contributor. The account's network rules must admit this machine".to_owned(),
            StoreKind::LocalDirectory | StoreKind::Memory => "Let the broker's user read and write the directory".to_owned(),
        }
    }
}

pub(super) fn is_unknown_identity(error: &BucketError) -> bool {
    let text = crate::error::full_message(error);
    UNKNOWN_IDENTITY.iter().any(|code| text.contains(code))
}

/// Returns bytes that a store cannot compress. `len` is a multiple of 8.
pub(super) fn random_bytes(len: usize) -> Bytes {
    let mut bytes = Vec::with_capacity(len);
    while bytes.len() < len {
        bytes.extend_from_slice(&strandline_env::random::<u64>().to_ne_bytes());
    }
    bytes.into()
}
