//! Detects bucket settings that keep deleted objects: versioning, soft delete and object lock.
//!
//! Versioning and soft delete only cost money, because a deleted object is absent from reads,
//! listings and put-if-absent. A lock prevents retention from removing records, so the probe
//! rejects it. A setting that the broker cannot read counts as disabled.

mod s3;
mod settings;

use std::sync::atomic::Ordering;

use crate::bucket::Bucket;
use crate::error::{BucketError, BucketErrorKind};
use crate::metrics::Op;
use crate::rest::Signer;
use settings::SETTINGS_KEY;
pub(crate) use settings::{OldVersions, Protection};

impl Bucket {
    /// Fails if the bucket locks new objects. Logs the other settings once. Writes nothing.
    pub(crate) async fn check_protection(&self) -> Result<(), BucketError> {
        let protection = self.protection().await?;
        if let Some(lock) = protection.lock {
            let why = format!(
                "the bucket has {lock}, so expired records and deleted topics could not be \
                 removed; remove this setting or use another bucket"
            );
            let kind = BucketErrorKind::Unsuitable;
            return Err(BucketError::new(Op::Get, SETTINGS_KEY, kind, why));
        }
        if protection != Protection::default()
            && !self.has_logged_protection.swap(true, Ordering::Relaxed)
        {
            log(&self.url, &protection);
        }
        Ok(())
    }

    pub(crate) async fn protection(&self) -> Result<Protection, BucketError> {
        let Some(rest) = &self.rest else {
            return Ok(Protection::default());
        };
        match rest.signer {
            Signer::S3 { .. } => s3::read(self, rest).await,
        }
    }
}

fn log(url: &str, protection: &Protection) {
    match protection.old_versions {
        None | Some(OldVersions::Expire) => {}
        Some(OldVersions::Remain) => tracing::warn!(
            %url,
            "the bucket is versioned and no lifecycle rule expires noncurrent versions, so deleted records are stored and billed forever: add such a rule or disable versioning"
        ),
        Some(OldVersions::Unknown) => tracing::info!(
            %url,
            "the bucket is versioned and its lifecycle rules are not readable: make sure that a rule expires noncurrent versions, or deleted records are stored and billed forever"
        ),
    }
}
