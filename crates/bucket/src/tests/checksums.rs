//! Tests that uploads carry a checksum, and that a cheaper one needs proof (S-44).

use bytes::Bytes;

use super::http_faults::{STARTED, upload};
use super::server::{Reply, error, object, reply, store};
use crate::checksum::Algorithm;
use crate::probe::checksums::select;

/// The start of the SHA-256 of "part".
const SIGNED: &str = "x-amz-content-sha256: 37a680133bd0";

fn completed() -> Reply {
    object("<R><ETag>e</ETag></R>")
}

#[tokio::test]
async fn every_kind_of_upload_has_a_checksum_and_is_repeated_if_it_was_damaged() {
    for (scheme, header, code) in [
        ("s3", SIGNED, "XAmzContentSHA256Mismatch"),
        ("gs", "x-goog-hash: crc32c=", "BadDigest"),
        ("az", "content-md5: ", "Md5Mismatch"),
    ] {
        let (server, bucket) = store(scheme).await;
        for _ in 0..3 {
            server.on(header, [error(400, code), object("")]);
        }
        server.on("GET", [error(404, "NoSuchKey")]);
        server.on("?uploads", [reply(200, STARTED)]);
        server.on(
            if scheme == "az" {
                "blocklist"
            } else {
                "?uploadId"
            },
            [completed()],
        );
        bucket.put("k", Bytes::from("part")).await.unwrap();
        bucket.put_new("k", Bytes::from("part")).await.unwrap();
        upload(&bucket).await.unwrap();
        assert_eq!(server.requests(header).len(), 6, "{scheme}");
    }
}

#[tokio::test]
async fn crc_replaces_the_hash_only_over_tls_and_if_objects_and_parts_are_verified() {
    let verified = || [error(400, "BadDigest"), object("")];
    let ignored = || [object(""), object("")];
    let unknown = || [error(400, "Unknown"), error(400, "Unknown")];
    for (is_tls, objects, parts, is_selected) in [
        (true, verified(), verified(), true),
        (false, verified(), verified(), true),
        (true, ignored(), verified(), false),
        (true, unknown(), verified(), false),
        (true, verified(), ignored(), false),
        (true, verified(), unknown(), false),
    ] {
        let (server, bucket) = store("s3").await;
        bucket.checksum.lock().must_sign = !is_tls;
        server.on("-CRC32C ", objects);
        server.on("x-amz-checksum-algorithm: CRC32C", [reply(200, STARTED)]);
        server.on("partNumber", parts);
        server.on("?uploadId", [completed()]);
        server.on("?delete", [reply(200, "<DeleteResult/>")]);
        assert_eq!(
            select(&bucket, "probe/x").await.unwrap(),
            is_selected.then_some(Algorithm::Crc32c)
        );
        assert_eq!(
            server
                .bodies
                .lock()
                .iter()
                .any(|body| body.contains("<ChecksumCRC32C>")),
            is_selected
        );
        assert_eq!(bucket.activity().failed, 0);

        server.on("/p/k ", [object("")]);
        bucket.put("k", Bytes::from("part")).await.unwrap();
        let sent = &server.requests("/p/k ")[0];
        assert_eq!(sent.contains("x-amz-checksum-crc32c: "), is_selected);
        assert!(
            sent.contains(if is_tls && is_selected {
                "UNSIGNED-PAYLOAD"
            } else {
                SIGNED
            }),
            "{sent}"
        );
    }
}

#[tokio::test]
async fn uploads_of_probes_are_aborted_unless_a_doctor_may_need_them() {
    let (server, bucket) = store("s3").await;
    let uploads = [
        ("probe/a", i64::MAX),
        ("probe/doctor-old/1", 0),
        ("probe/doctor-new/1", i64::MAX),
        ("ab12/c", 0),
    ];
    let uploads = uploads.map(|(key, started_ms)| crate::UnfinishedUpload {
        key: key.into(),
        id: "u".into(),
        started_ms,
    });
    bucket.abort_probes(&uploads).await;
    assert_eq!(
        uploads.map(|upload| server.requests(&upload.key).len()),
        [1, 1, 0, 0]
    );
}
