//! Tests of listing and aborting unfinished uploads.

use bytes::Bytes;

use super::server::{Reply, error, reply, store};
use crate::BucketErrorKind::{Denied, Unsupported};

const MORE: &str = "<IsTruncated>true</IsTruncated><NextKeyMarker>p/a/1</NextKeyMarker>\
    <NextUploadIdMarker>u+1</NextUploadIdMarker>";

fn page(key: &str, rest: &str) -> Reply {
    let body = format!(
        "<ListMultipartUploadsResult><Upload><Key>{key}</Key><UploadId>u+1</UploadId>\
         <Initiated>1970-01-01T00:00:01.500Z</Initiated></Upload>{rest}</ListMultipartUploadsResult>"
    );
    reply(200, &body)
}

#[tokio::test]
async fn multipart_uploads_are_listed_in_pages_and_aborted() {
    let (server, bucket) = store("s3").await;
    server.on("?max-uploads=1000&prefix=p%2Fa%2F&", [page("p/a/1", MORE)]);
    server.on(
        "?key-marker=p%2Fa%2F1&max-uploads=1000&prefix=p%2Fa%2F&upload-id-marker=u%2B1&uploads",
        [error(200, "InternalError"), page("p/a/2 &amp; 3", "")],
    );
    let found = bucket.list_unfinished("a").await.unwrap();
    let listed: Vec<_> = found.iter().map(|u| (&*u.key, u.started_ms)).collect();
    assert_eq!(listed, [("a/1", 1500), ("a/2 & 3", 1500)]);
    server.on(
        "DELETE /b/p/a/2%20%26%203?uploadId=u%2B1 ",
        [error(500, "InternalError"), error(404, "NoSuchUpload")],
    );
    bucket.abort_unfinished(&found[1]).await.unwrap();
    let denied = bucket.abort_unfinished(&found[0]).await.unwrap_err();
    assert!(denied.is_denied());
}

#[tokio::test]
async fn unavailable_listing_is_denied_or_unsupported() {
    let (server, bucket) = store("s3").await;
    for (replies, kind) in [
        (vec![error(403, "AccessDenied")], Denied),
        (vec![error(501, "NotImplemented")], Unsupported),
        (vec![error(405, "MethodNotAllowed")], Unsupported),
        (vec![page("p/a/1", MORE); 2], Unsupported),
    ] {
        server.on("uploads", replies);
        assert_eq!(bucket.list_unfinished("").await.unwrap_err().kind(), kind);
    }
}

#[tokio::test]
async fn abort_removes_a_partial_file_but_not_the_object() {
    let (bucket, dir) = super::stores().pop().unwrap();
    let root = dir.as_ref().unwrap().path().join("bucket");
    for key in ["a/k", "ab/k"] {
        bucket.put(key, Bytes::from("x")).await.unwrap();
        std::fs::write(root.join(format!("{key}#2")), "y").unwrap();
    }
    let found = bucket.list_unfinished("a").await.unwrap();
    assert_eq!(
        (found.len(), &*found[0].key, &*found[0].id),
        (1, "a/k", "2")
    );
    for _ in 0..2 {
        bucket.abort_unfinished(&found[0]).await.unwrap();
    }
    let left = bucket.list_unfinished("").await.unwrap();
    assert_eq!((left.len(), &*left[0].key), (1, "ab/k"));
    assert_eq!(bucket.get("a/k").await.unwrap(), "x");
    assert_eq!(bucket.list_unfinished("none").await.unwrap(), []);
}
