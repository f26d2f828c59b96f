//! Tests of the real S3 client against faulty HTTP responses.

use std::iter::repeat_n;
use std::time::Duration;

use bytes::Bytes;
use futures::stream;

use super::server::{Reply, Server, error, object, reply, store};
use crate::{Bucket, BucketError, Op, Outcome};

const LISTING: &str = "<ListBucketResult><Name>b</Name><Contents><Key>p/k</Key><Size>1</Size>\
    <LastModified>2026-01-01T00:00:00Z</LastModified></Contents></ListBucketResult>";
pub(super) const STARTED: &str = "<Result><UploadId>u</UploadId></Result>";

fn faults() -> Vec<Reply> {
    let truncated = "HTTP/1.1 200 OK\r\netag: \"e\"\r\ncontent-length: 100\r\n\r\n<Result>";
    vec![
        error(500, "InternalError"),
        error(200, "InternalError"),
        error(200, "ServiceUnavailable"),
        error(400, "RequestTimeout"),
        error(400, "IncompleteBody"),
        reply(408, ""),
        Reply::Raw(String::new()),
        Reply::Raw(truncated.to_owned()),
    ]
}

pub(super) async fn upload(bucket: &Bucket) -> Result<(), BucketError> {
    let parts = [Ok::<_, std::io::Error>(Bytes::from("part"))];
    bucket.put_parts("k", stream::iter(parts)).await
}

#[tokio::test]
async fn reads_and_writes_are_retried_after_each_fault() {
    let (server, bucket) = store("s3").await;
    for fault in faults() {
        server.on("GET", [fault.clone(), object("data")]);
        assert_eq!(bucket.get("k").await.unwrap(), "data", "{fault:?}");
        server.on("PUT", [fault, object("")]);
        bucket.put("k", Bytes::from("data")).await.unwrap();
    }
    assert_eq!(server.requests("PUT").len(), 2 * faults().len());
}

#[tokio::test]
async fn faulty_listing_is_never_taken_for_a_short_one() {
    let (server, bucket) = store("s3").await;
    let cuts = LISTING.match_indices('<');
    let cuts = cuts.map(|(at, _)| reply(200, &LISTING[..at]));
    for fault in cuts.chain(faults()) {
        server.on("list-type", [fault.clone(), reply(200, LISTING)]);
        assert_eq!(bucket.list("", None).await.unwrap().len(), 1, "{fault:?}");
    }
}

#[tokio::test]
async fn burst_of_throttling_is_outlasted_and_each_request_is_counted() {
    let (server, bucket) = store("s3").await;
    server.on("PUT", repeat_n(error(503, "SlowDown"), 7));
    server.on("PUT", [object("")]);
    bucket.put("k", Bytes::new()).await.unwrap();
    assert_eq!(bucket.metrics().requests(Op::Put, "throttled"), 7);
}

#[tokio::test]
async fn later_rejection_does_not_hide_an_ambiguous_attempt() {
    let (server, bucket) = store("s3").await;
    server.on("PUT", [error(500, "InternalError")]);
    let error = bucket.put_new("k", Bytes::new()).await.unwrap_err();
    assert_eq!(error.outcome(), Outcome::MaybeDone);
}

#[tokio::test]
async fn completion_with_a_lost_response_succeeds_only_if_the_object_exists() {
    let (server, bucket) = store("s3").await;
    for fault in faults() {
        for (head, exists) in [(object(""), true), (reply(404, ""), false)] {
            server.on("?uploads", [fault.clone(), reply(200, STARTED)]);
            server.on("partNumber", [fault.clone(), object("")]);
            server.on("?uploadId", [fault.clone(), error(404, "NoSuchUpload")]);
            server.on("HEAD", [head]);
            server.on("GET", [error(404, "NoSuchKey")]);
            assert_eq!(upload(&bucket).await.is_ok(), exists, "{fault:?}");
        }
    }
}

#[tokio::test]
async fn hanging_part_is_sent_again() {
    let server = Server::start().await;
    let bucket = server.open("s3://b/p", |options| {
        options.retry.part.request_timeout = Duration::from_millis(500);
    });
    // On a loaded machine, other requests may time out too.
    let completed = reply(200, "<Result><ETag>e</ETag></Result>");
    server.on("?uploads", repeat_n(reply(200, STARTED), 12));
    server.on("partNumber", [Reply::Hang]);
    server.on("partNumber", repeat_n(object(""), 12));
    server.on("?uploadId", repeat_n(completed, 12));
    upload(&bucket).await.unwrap();
}
