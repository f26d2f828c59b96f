//! Tests of the detection of versioning, soft delete and object lock.

use super::server::{error, reply, store};
use crate::BucketErrorKind;
use crate::protection::OldVersions::{Expire, Remain, Unknown};

#[tokio::test]
async fn default_retention_is_rejected_before_any_write() {
    let (server, bucket) = store("s3").await;
    let lock = |rule| format!("<C><ObjectLockEnabled>Enabled</ObjectLockEnabled>{rule}</C>");
    let rule = "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode></DefaultRetention></Rule>";
    server.on("?object-lock", [rule, ""].map(|r| reply(200, &lock(r))));
    let error = bucket.probe().await.unwrap_err();
    assert_eq!(error.kind(), BucketErrorKind::Unsuitable);
    assert_eq!(server.requests("GET"), server.requests(""));
    bucket.check_protection().await.unwrap();
}

#[tokio::test]
async fn unreadable_settings_are_ignored() {
    for status in [400, 403, 404, 405, 500, 501, 200] {
        let (server, bucket) = store("s3").await;
        server.on("GET", vec![reply(status, "text"); 20]);
        bucket.check_protection().await.unwrap();
    }
}

#[tokio::test]
async fn lifecycle_rule_counts_only_if_it_expires_all_our_old_versions() {
    let rule = |status: &str, filter: &str, kept: &str| {
        let body = format!(
            "<C><Rule><Status>Enabled</Status></Rule><Rule><Status>{status}</Status>{filter}\
             <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>{kept}\
             </NoncurrentVersionExpiration></Rule></C>"
        );
        reply(200, &body)
    };
    let filtered = |filter| rule("Enabled", &format!("<Filter>{filter}</Filter>"), "");
    let keep_one = "<NewerNoncurrentVersions>1</NewerNoncurrentVersions>";
    let (server, bucket) = store("s3").await;
    for (lifecycle, expected) in [
        (filtered(""), Expire),
        (filtered("<Prefix>p/</Prefix>"), Expire),
        (filtered("<Prefix>p/a</Prefix>"), Remain),
        (filtered("<And><Tag><Key>k</Key></Tag></And>"), Remain),
        (rule("Enabled", "<Prefix>q</Prefix>", ""), Remain),
        (rule("Enabled", "", keep_one), Remain),
        (rule("Disabled", "", ""), Remain),
        (error(404, "NoSuchLifecycleConfiguration"), Remain),
        (error(403, "AccessDenied"), Unknown),
    ] {
        server.on(
            "?versioning",
            [reply(200, "<C><Status>Enabled</Status></C>")],
        );
        server.on("?lifecycle", [lifecycle.clone()]);
        let found = bucket.protection().await.unwrap().old_versions;
        assert_eq!(found, Some(expected), "{lifecycle:?}");
    }
}
