//! Reports the unfinished uploads of all partitions.
//!
//! One listing covers the whole bucket, including partitions that have no objects yet.

use std::collections::HashMap;

use strandline_bucket::{Bucket, BucketErrorKind, StoreKind, UnfinishedUpload};

use super::finding::{Finding, FindingKind, InspectError};
use crate::key::{self, ObjectKind};

/// Returns a finding for each unfinished upload. `names` maps prefixes to partition names.
pub(super) async fn findings(
    bucket: &Bucket,
    names: &HashMap<String, String>,
    orphan_before_ms: i64,
) -> Result<Vec<Finding>, InspectError> {
    let uploads = match bucket.list_unfinished("").await {
        Ok(uploads) => uploads,
        Err(error) if error.is_denied() || error.kind() == BucketErrorKind::Unsupported => {
            let detail = format!("unfinished uploads were not checked: {error}");
            return Ok(vec![Finding::new(FindingKind::Unchecked, "/", detail)]);
        }
        Err(error) => return Ok(vec![Finding::from_error("/", error.into())?]),
    };
    let finding = |upload: &UnfinishedUpload| {
        let UnfinishedUpload { key, id, .. } = upload;
        let prefix = partition_prefix(key)?;
        let kind = if upload.started_ms < orphan_before_ms {
            FindingKind::Orphan
        } else {
            FindingKind::Recent
        };
        let mut finding = if bucket.kind() == StoreKind::LocalDirectory {
            Finding::new(kind, &format!("{key}#{id}"), "its upload has not finished")
        } else {
            Finding::new(kind, key, format!("its upload has not finished (id {id})"))
        };
        finding.partition = names.get(prefix).cloned();
        Some(finding)
    };
    Ok(uploads.iter().filter_map(finding).collect())
}

fn partition_prefix(key: &str) -> Option<&str> {
    let (_, ObjectKind::Data | ObjectKind::Manifest) = key::parse(key)? else {
        return None;
    };
    key.get(..key.match_indices('/').nth(3)?.0)
}
