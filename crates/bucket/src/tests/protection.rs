//! Tests of the detection of versioning, soft delete and object lock.

use serde_json::json;

use super::server::{error, object, reply, store, with_headers};
use crate::BucketErrorKind;
use crate::protection::settings::OldVersions::{Expire, Remain, Unknown};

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

#[tokio::test]
async fn gcs_and_azure_locks_are_rejected() {
    let header = |name| with_headers(200, &format!("{name}: true\r\n"), "");
    for (scheme, request, response) in [
        (
            "gs",
            "/v1/b/b",
            reply(200, r#"{"retentionPolicy":{"retentionPeriod":"1"}}"#),
        ),
        (
            "gs",
            "/v1/b/b",
            reply(200, r#"{"defaultEventBasedHold":true}"#),
        ),
        ("az", "=container", header("x-ms-has-immutability-policy")),
        ("az", "=container", header("x-ms-has-legal-hold")),
        ("az", "HEAD", header("x-ms-immutability-policy-until-date")),
    ] {
        let (server, bucket) = store(scheme).await;
        bucket.check_protection().await.unwrap();
        server.on(request, [response]);
        server.on("PUT /", [object("")]);
        assert_eq!(
            bucket.probe().await.unwrap_err().kind(),
            BucketErrorKind::Unsuitable
        );
        assert_eq!(server.requests("PUT /").is_empty(), request != "HEAD");
    }
}

#[tokio::test]
async fn gcs_versioning_and_soft_delete_are_detected() {
    let (server, bucket) = store("gs").await;
    for (condition, expected) in [
        (
            json!({"daysSinceNoncurrentTime": 7, "matchesPrefix": ["q", "p/"]}),
            Expire,
        ),
        (json!({"isLive": false, "matchesPrefix": ["q"]}), Remain),
        (json!({"numNewerVersions": 1}), Remain),
    ] {
        let settings = json!({
            "versioning": {"enabled": true},
            "softDeletePolicy": {"retentionDurationSeconds": "604800"},
            "lifecycle": {"rule": [{"action": {"type": "Delete"}, "condition": condition}]},
        });
        server.on("/v1/b/b", [reply(200, &settings.to_string())]);
        let found = bucket.protection().await.unwrap();
        assert_eq!(
            (found.old_versions, found.soft_delete_days),
            (Some(expected), 7)
        );
    }
}

#[tokio::test]
async fn azure_soft_delete_is_detected() {
    let (server, bucket) = store("az").await;
    let settings = "\u{feff}<S><DeleteRetentionPolicy><Enabled>true</Enabled><Days>3</Days>\
        </DeleteRetentionPolicy></S>";
    server.on("=service", [reply(200, settings)]);
    assert_eq!(bucket.protection().await.unwrap().soft_delete_days, 3);
}

#[tokio::test]
async fn s3_rules_that_delete_or_archive_our_objects_are_counted() {
    let expire = "<Expiration><Days>30</Days></Expiration>";
    let to = |class| {
        format!("<Transition><Days>1</Days><StorageClass>{class}</StorageClass></Transition>")
    };
    let prefix = |text| format!("<Filter><And><Prefix>{text}</Prefix></And></Filter>{expire}");
    let markers =
        "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>";
    let (server, bucket) = store("s3").await;
    for (status, rule, count) in [
        ("Enabled", expire.to_owned(), 1),
        (
            "Enabled",
            "<Expiration><Date>2030-01-01</Date></Expiration>".to_owned(),
            1,
        ),
        ("Enabled", to("STANDARD_IA") + &to("DEEP_ARCHIVE"), 1),
        ("Enabled", prefix("p/recovery/"), 1),
        ("Enabled", prefix("p/0a"), 1),
        ("Disabled", expire.to_owned(), 0),
        ("Enabled", to("GLACIER_IR"), 0),
        ("Enabled", prefix("other/"), 0),
        ("Enabled", prefix("p/logs/"), 0),
        ("Enabled", markers.to_owned(), 0),
        (
            "Enabled",
            format!("<Filter><Tag><Key>k</Key></Tag></Filter>{expire}"),
            0,
        ),
    ] {
        let body = format!("<C><Rule><ID>r</ID><Status>{status}</Status>{rule}</Rule></C>");
        server.on("?lifecycle", [reply(200, &body)]);
        bucket.check_protection().await.unwrap();
        assert_eq!(bucket.metrics().harmful_rules.get(), count, "{body}");
    }
}

#[tokio::test]
async fn gcs_rules_that_delete_live_objects_are_counted() {
    let (server, bucket) = store("gs").await;
    for (action, condition, count) in [
        ("Delete", json!({"age": 30}), 1),
        (
            "Delete",
            json!({"age": 30, "isLive": true, "matchesPrefix": ["p"]}),
            1,
        ),
        ("Delete", json!({"age": 30, "isLive": false}), 0),
        ("Delete", json!({"daysSinceNoncurrentTime": 7}), 0),
        ("Delete", json!({"numNewerVersions": 1}), 0),
        ("Delete", json!({"age": 30, "matchesPrefix": ["other/"]}), 0),
        ("Delete", json!({"age": 30, "matchesSuffix": [".tmp"]}), 0),
        ("SetStorageClass", json!({"age": 30}), 0),
    ] {
        let body =
            json!({"lifecycle": {"rule": [{"action": {"type": action}, "condition": condition}]}});
        server.on("/storage/v1/b/", [reply(200, &body.to_string())]);
        bucket.check_protection().await.unwrap();
        assert_eq!(bucket.metrics().harmful_rules.get(), count, "{body}");
    }
}
