//! Checks at startup that the store provides the guarantees that the cold tier needs.

pub(crate) mod checksums;

use bytes::Bytes;
use strandline_env::random_uuid;

use crate::bucket::{Bucket, ObjectInfo};
use crate::error::{BucketError, BucketErrorKind, Outcome};
use crate::metrics::Op;
use crate::options::StoreKind;
use crate::rest::{Rest, Signer};
use crate::unfinished::UnfinishedUpload;

/// Age in ms after which an object written by another probe counts as abandoned and is deleted.
const ABANDONED_AFTER_MS: i64 = 3_600_000;

impl Bucket {
    /// Returns a reason why a new node must not use this bucket. Nodes that use it already keep it.
    pub fn objection(&self) -> Option<&str> {
        match &self.rest.as_ref()?.signer {
            Signer::S3 { objection, .. } => objection.as_deref(),
            _ => None,
        }
    }

    /// Writes, reads, lists and deletes objects below `probe/`, and selects the checksum of uploads.
    ///
    /// Returns the error of a failed request, for example if the bucket is missing, access is
    /// denied or the endpoint is unreachable. Returns [`BucketErrorKind::Unsuitable`] if the store
    /// locks new objects, ignores a PUT condition, ignores a range, or loses an accepted write.
    pub async fn probe(&self) -> Result<(), BucketError> {
        self.check_protection().await?;
        let key = format!("probe/{}", random_uuid());
        let probed = self.probe_object(&key).await;
        if let Err(error) = &probed
            && error.outcome() == Outcome::NotDone
            && error.key() == key
            && error.kind() != BucketErrorKind::Unsuitable
        {
            // Most likely the store accepts no requests, so there is nothing to clean up.
            return probed;
        }
        let deleted = self.delete_many(std::slice::from_ref(&key)).await;
        probed?;
        deleted?;
        match self.head(&key).await {
            Err(error) if error.is_not_found() => Ok(()),
            Err(error) => Err(error),
            Ok(_) => Err(unsuitable(
                Op::Delete,
                &key,
                "a deleted object is still there",
            )),
        }
    }

    /// Aborts the uploads among `uploads` that a probe or `strandline doctor` has left. A probe that
    /// is still running only tries another checksum.
    pub async fn abort_probes(&self, uploads: &[UnfinishedUpload]) {
        let before_ms = self.clock.now_ms() - ABANDONED_AFTER_MS;
        for upload in uploads
            .iter()
            .filter(|upload| upload.key.starts_with("probe/"))
        {
            let may_be_needed =
                upload.key.starts_with("probe/doctor-") && upload.started_ms > before_ms;
            if !may_be_needed && let Err(error) = self.abort_unfinished(upload).await {
                tracing::debug!(%error, "cannot abort the upload of a probe");
            }
        }
    }

    async fn probe_object(&self, key: &str) -> Result<(), BucketError> {
        let first = Bytes::from(format!("first of {key}"));
        self.put_new(key, first.clone()).await?;
        self.check_object_protection(key).await?;
        let (probed, checksum) =
            futures::join!(self.probe_written(key, first), checksums::select(self, key));
        probed?;
        let url = &self.url;
        match checksum {
            _ if self.rest.is_none() => {}
            Ok(Some(found)) => {
                tracing::info!(%url, checksum = found.name(), "the store verifies uploads")
            }
            Ok(None) => tracing::info!(%url, "the store verifies no checksum of an upload"),
            Err(error) => {
                tracing::info!(%url, %error, "cannot test the store's checksums: uploads use the standard one")
            }
        }
        if let Some(region) = self.rest.as_ref().and_then(Rest::found_region) {
            tracing::warn!(%url, %region, "the bucket is in another region than the configured one, and traffic between regions is billed: if this is intended, set strandline.store.s3.region");
        }
        Ok(())
    }

    async fn probe_written(&self, key: &str, first: Bytes) -> Result<(), BucketError> {
        let second = Bytes::from(format!("second of {key}"));
        self.probe_condition(key, &second).await?;
        let read = self.get_range(key, 1..5).await?;
        if read.bytes != first.slice(1..5) || read.object_size != first.len() as u64 {
            return Err(unsuitable(
                Op::Get,
                key,
                "a ranged read returned the wrong data",
            ));
        }
        let listed = self.list("probe", None).await?;
        let Some(ours) = listed.iter().find(|object| object.key == key) else {
            return Err(unsuitable(
                Op::List,
                key,
                "a newly written object is missing from the listing",
            ));
        };
        // Delete objects left by interrupted probes.
        let old = |object: &&ObjectInfo| {
            object.last_modified_ms < ours.last_modified_ms - ABANDONED_AFTER_MS
        };
        let left: Vec<String> = listed
            .iter()
            .filter(old)
            .map(|object| object.key.clone())
            .collect();
        self.delete_many(&left).await
    }
}

impl Bucket {
    pub(crate) async fn probe_condition(
        &self,
        key: &str,
        second: &Bytes,
    ) -> Result<(), BucketError> {
        let policy = self.retry.conditional;
        let mut number = 0;
        loop {
            number += 1;
            match self.try_create(key, second).await {
                Err(error) if error.kind() == BucketErrorKind::Conflict => return Ok(()),
                Err(error) if policy.may_retry(error.kind(), number) => {
                    self.back_off(policy, number).await;
                }
                Err(error) => return Err(error),
                Ok(()) => {
                    let condition = match self.kind {
                        StoreKind::Gcs => "x-goog-if-generation-match: 0",
                        _ => "If-None-Match: *",
                    };
                    let why = format!(
                        "it ignores the condition of a put-if-absent ({condition}), \
                         so two brokers could overwrite each other"
                    );
                    return Err(unsuitable(Op::Put, key, &why));
                }
            }
        }
    }
}

fn unsuitable(op: Op, key: &str, why: &str) -> BucketError {
    BucketError::new(op, key, BucketErrorKind::Unsuitable, why.to_owned())
}
