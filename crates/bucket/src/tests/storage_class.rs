//! Tests of changing the storage class of an object.

use bytes::Bytes;

use super::server::{error, object, reply, store, with_headers};
use crate::{BucketErrorKind, Op};

#[tokio::test]
async fn s3_copy_is_conditional_and_keeps_the_encryption() {
    let (server, bucket) = store("s3").await;
    let kms = "x-amz-server-side-encryption-aws-kms-key-id: key\r\n";
    server.on(
        "HEAD",
        vec![with_headers(200, &format!("etag: e\r\n{kms}"), ""); 2],
    );
    server.on(
        "PUT /b/p/k ",
        [reply(200, " "), reply(200, "<R><ETag>f</ETag></R>")],
    );
    bucket
        .set_storage_class("k", 1, "GLACIER_IR")
        .await
        .unwrap();
    for header in [
        kms,
        "if-match: e\r",
        "copy-source: b/p/k\r",
        "class: GLACIER_IR\r",
    ] {
        assert_eq!(server.requests(header).len(), 2, "{header}");
    }
}

#[tokio::test]
async fn s3_copy_is_not_repeated_after_a_lost_response_or_a_deletion() {
    let moved = with_headers(200, "x-amz-storage-class: STANDARD_IA\r\n", "");
    for (status, head) in [(500, moved), (412, reply(404, ""))] {
        let (server, bucket) = store("s3").await;
        server.on("HEAD", [object(""), head]);
        server.on("GET", [error(404, "NoSuchKey")]);
        server.on("PUT", [error(status, "Failed")]);
        bucket
            .set_storage_class("k", 1, "STANDARD_IA")
            .await
            .unwrap();
        assert_eq!(server.requests("PUT").len(), 1);
    }
}

#[tokio::test]
async fn gcs_rewrite_is_conditional_and_continues_with_its_token() {
    let (server, bucket) = store("gs").await;
    let object = |class| {
        let key = r#""kmsKeyName":"keys/k/cryptoKeyVersions/2""#;
        reply(
            200,
            &format!(r#"{{"generation":"7","storageClass":"{class}",{key}}}"#),
        )
    };
    server.on(
        "GET /storage/v1/b/b/o/p%2Fk ",
        ["STANDARD", "NEARLINE"].map(object),
    );
    let url = "/rewriteTo/b/b/o/p%2Fk?ifGenerationMatch=7&destinationKmsKeyName=keys%2Fk";
    server.on(
        &format!("{url} "),
        [reply(200, r#"{"done":false,"rewriteToken":"t"}"#)],
    );
    server.on(
        &format!("{url}&rewriteToken=t "),
        [reply(200, r#"{"done":true}"#)],
    );
    for _ in 0..2 {
        bucket.set_storage_class("k", 1, "NEARLINE").await.unwrap();
        assert_eq!(server.requests("POST").len(), 2);
    }
}

#[tokio::test]
async fn azure_sets_the_tier_unless_it_needs_a_restore() {
    let (server, bucket) = store("az").await;
    server.on("PUT /b/p/k?comp=tier ", [reply(200, "")]);
    bucket.set_storage_class("k", 1, "Cool").await.unwrap();
    assert_eq!(server.requests("x-ms-access-tier: Cool").len(), 1);
    let error = bucket
        .set_storage_class("k", 1, "Archive")
        .await
        .unwrap_err();
    assert_eq!(error.kind(), BucketErrorKind::Unsupported);
}

#[tokio::test]
async fn memory_store_counts_the_request() {
    let (_, bucket) = super::faulty();
    bucket.put("k", Bytes::new()).await.unwrap();
    for key in ["k", "deleted"] {
        bucket
            .set_storage_class(key, 0, "STANDARD_IA")
            .await
            .unwrap();
    }
    assert_eq!(bucket.metrics().requests(Op::Put, "ok"), 2);
    assert_eq!(bucket.list("", None).await.unwrap().len(), 1);
}
