//! Tests that listings resume, end, and skip the directories of the file system (S-48).

use std::ops::Range;

use bytes::Bytes;

use super::server::{Reply, error, reply, store};
use crate::{Bucket, Misconfiguration};

fn page(names: Range<u32>, next: &str) -> Reply {
    let entry = |name| {
        format!(
            "<Contents><Key>p/{name}</Key><Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified></Contents>"
        )
    };
    let entries: String = names.map(entry).collect();
    reply(
        200,
        &format!("<R>{entries}<NextContinuationToken>{next}</NextContinuationToken></R>"),
    )
}

#[tokio::test]
async fn listing_resumes_at_the_failed_page_even_after_empty_ones() {
    for (scheme, is_level) in [("s3", false), ("s3", true), ("gs", false), ("gs", true)] {
        let (server, bucket) = store(scheme).await;
        server.on("token=a", [page(5..7, "b")]);
        server.on("token=b", vec![error(500, "InternalError"); 8]);
        server.on("token=b", [page(0..0, "c")]);
        server.on("token=c", [page(1..2, "")]);
        server.on("list-type", [page(0..0, "a")]);
        let listed = match is_level {
            true => bucket.list_children("").await.unwrap().objects,
            false => bucket.list("", None).await.unwrap(),
        };
        assert!(listed.iter().map(|object| &object.key).eq(["1", "5", "6"]));
        assert_eq!(server.requests("").len(), 12);
    }
}

#[tokio::test]
async fn full_page_without_a_token_is_not_the_end() {
    let (server, bucket) = store("s3").await;
    server.on("start-after=p%2F1999", [page(2000..2005, "")]);
    server.on("list-type", [page(1000..2000, "")]);
    assert_eq!(bucket.list("", None).await.unwrap().len(), 1005);
}

#[tokio::test]
async fn circle_of_tokens_and_web_page_are_errors() {
    let (server, bucket) = store("s3").await;
    server.on("list-type", ["a", "b", "a"].map(|next| page(0..0, next)));
    assert!(
        bucket
            .list("", None)
            .await
            .unwrap_err()
            .to_string()
            .contains("repeats a page")
    );
    server.on(
        "list-type",
        vec![reply(200, "<!DOCTYPE html><html></html>"); 5],
    );
    assert_eq!(
        bucket.list("", None).await.unwrap_err().misconfiguration(),
        Some(Misconfiguration::WebPage)
    );
}

#[tokio::test]
async fn lost_and_found_is_not_a_part_of_a_directory_bucket() {
    let dir = tempfile::tempdir().unwrap();
    let url = format!("file://{}", dir.path().display());
    let bucket = Bucket::open(&url, crate::testing::options(), &mut Default::default()).unwrap();
    for key in ["lost+found/x", "top", "ab12/x/y"] {
        bucket.put(key, Bytes::new()).await.unwrap();
    }
    assert!(
        bucket
            .list("", None)
            .await
            .unwrap()
            .iter()
            .map(|object| &object.key)
            .eq(["ab12/x/y", "top"])
    );
    assert_eq!(bucket.list_children("").await.unwrap().prefixes, ["ab12"]);
}
