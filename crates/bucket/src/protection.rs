//! Detects bucket settings that keep deleted objects (versioning, soft delete and object lock), and
//! lifecycle rules that delete or archive current objects.
//!
//! Versioning and soft delete only cost money, because a deleted object is absent from reads,
//! listings and put-if-absent. A lock prevents retention from removing records, so the probe
//! rejects it. A setting that the broker cannot read counts as disabled.

mod azure;
mod gcs;
mod request;
mod s3;
pub(crate) mod settings;
pub(crate) mod surcharges;

use crate::bucket::Bucket;
use crate::error::{BucketError, BucketErrorKind};
use crate::evidence::SETTINGS_KEY;
use crate::metrics::Op;
use crate::options::StoreKind;
use crate::protection::settings::{OldVersions, Protection};
use crate::protection::surcharges::Surcharges;
use crate::rest::Signer;

impl Bucket {
    /// Fails if the bucket locks new objects. Warns of harmful lifecycle rules at each call, and logs
    /// the other settings once. Writes nothing.
    pub async fn check_protection(&self) -> Result<(), BucketError> {
        let protection = self.protection().await?;
        *self.surcharges.lock() = Surcharges::of(self.kind, &protection);
        let rules = &protection.harmful_rules;
        self.metrics().harmful_rules.set(rules.len() as i64);
        if !rules.is_empty() {
            tracing::warn!(
                url = %self.url, ?rules,
                "lifecycle rules of the bucket will make records unreadable: remove them, and use retention.ms and strandline.tier.storage.class instead"
            );
        }
        self.accept(protection)
    }

    /// Returns the costly settings that the last [`Bucket::check_protection`] has found.
    pub fn surcharges(&self) -> Surcharges {
        *self.surcharges.lock()
    }

    /// Like [`Bucket::check_protection`], for settings that only the new object `key` reveals.
    pub(crate) async fn check_object_protection(&self, key: &str) -> Result<(), BucketError> {
        self.accept(self.object_protection(key).await?)
    }

    pub(crate) async fn object_protection(&self, key: &str) -> Result<Protection, BucketError> {
        match &self.rest {
            Some(rest) if self.kind == StoreKind::Azure => {
                azure::read_from_object(self, rest, key).await
            }
            _ => Ok(Protection::default()),
        }
    }

    fn accept(&self, protection: Protection) -> Result<(), BucketError> {
        if let Some(lock) = protection.lock {
            let why = format!(
                "the bucket has {lock}, so expired records and deleted topics could not be \
                 removed; remove this setting or use another bucket"
            );
            let kind = BucketErrorKind::Unsuitable;
            return Err(BucketError::new(Op::Get, SETTINGS_KEY, kind, why));
        }
        let mut logged = self.logged_protections.lock();
        if !logged.contains(&protection) {
            log(&self.url, &protection);
            if self.kind == StoreKind::Gcs && !protection.unreadable.is_empty() {
                tracing::info!(url = %self.url, "cannot read the bucket's settings without storage.buckets.get: by default, GCS has soft delete, which bills deleted objects for seven more days");
            }
            logged.push(protection);
        }
        Ok(())
    }

    pub(crate) async fn protection(&self) -> Result<Protection, BucketError> {
        let Some(rest) = &self.rest else {
            return Ok(Protection::default());
        };
        match rest.signer {
            Signer::S3 { .. } => s3::read(self, rest).await,
            Signer::Gcs { .. } => gcs::read(self, rest).await,
            Signer::Azure { .. } => azure::read(self, rest).await,
        }
    }
}

fn log(url: &str, protection: &Protection) {
    if protection.soft_delete_days > 0 {
        tracing::warn!(
            %url, days = protection.soft_delete_days,
            "the bucket uses soft delete: every deleted object is billed for this many more days, including the cuts' short-lived ones. Disable soft delete unless you need it"
        );
    }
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
