//! Tests of the differences between S3, GCS and Azure, and of proxies.

use bytes::Bytes;

use super::http_faults::upload;
use super::server::{Reply, Server, error, object, reply, store, with_headers};
use crate::PutNew;
use crate::options::ServerSideEncryption;

#[tokio::test]
async fn put_if_absent_uses_each_stores_condition() {
    for (scheme, condition, status) in [
        ("s3", "if-none-match: *", 412),
        ("gs", "x-goog-if-generation-match: 0", 412),
        ("az", "if-none-match: *", 409),
    ] {
        let (server, bucket) = store(scheme).await;
        server.on(condition, [error(status, "Exists")]);
        server.on("GET", [object("theirs")]);
        let put = bucket.put_new("k", Bytes::from("ours")).await.unwrap();
        assert_eq!(put, PutNew::Theirs("theirs".into()));
    }
}

#[tokio::test]
async fn all_stores_use_the_proxy_even_for_large_reads() {
    let (server, proxy) = (Server::start().await, Server::start().await);
    for url in ["s3://b", "gs://b", "az://b"] {
        let bucket = server.open(url, |options| options.proxy = Some(proxy.endpoint.clone()));
        assert!(
            bucket
                .get_range("k", 0..1 << 20)
                .await
                .unwrap_err()
                .is_denied()
        );
    }
    assert_eq!(
        proxy
            .requests(&format!("GET {}/b/k", server.endpoint))
            .len(),
        3
    );
}

#[tokio::test]
async fn s3_uploads_ask_for_encryption() {
    let kms = ServerSideEncryption::Kms {
        key: Some("mine".into()),
    };
    for (encryption, header) in [
        (
            ServerSideEncryption::Aes256,
            "x-amz-server-side-encryption: AES256",
        ),
        (kms, "x-amz-server-side-encryption-aws-kms-key-id: mine"),
    ] {
        let server = Server::start().await;
        let bucket = server.open("s3://b", |o| o.s3.server_side_encryption = encryption);
        assert!(
            bucket
                .put("k", Bytes::from("v"))
                .await
                .unwrap_err()
                .is_denied()
        );
        assert!(upload(&bucket).await.unwrap_err().is_denied());
        for method in ["PUT /", "POST /"] {
            assert!(server.requests(method)[0].contains(header), "{method}");
        }
    }
}

#[tokio::test]
async fn azure_suffix_is_read_as_a_bounded_range() {
    let (server, bucket) = store("az").await;
    let headers = "etag: e\r\ncontent-range: bytes 3-4/5\r\n";
    server.on("HEAD", [object("12345")]);
    server.on("range: bytes=3-4", [with_headers(206, headers, "45")]);
    assert_eq!(bucket.get_suffix("k", 2).await.unwrap().bytes, "45");
}

/// Returns a page of an Azure listing. `next` is empty on the last page.
fn azure_page(names: impl IntoIterator<Item = u32>, next: &str) -> Reply {
    let blob = |name| {
        format!(
            "<Blob><Name>p/{name}</Name><Properties><Content-Length>1</Content-Length>\
             <Last-Modified>Thu, 01 Jan 2026 00:00:00 GMT</Last-Modified>\
             <Content-Type>x</Content-Type></Properties></Blob>"
        )
    };
    let blobs: String = names.into_iter().map(blob).collect();
    let page = format!("<R><Blobs>{blobs}</Blobs><NextMarker>{next}</NextMarker></R>");
    reply(200, &page)
}

#[tokio::test]
async fn azure_lists_every_object_once_with_one_request_per_page() {
    let (server, bucket) = store("az").await;
    // Azure returns 5,000 objects, and includes the one that the listing starts from.
    server.on("startFrom=p%2F14998", [azure_page(14_998..19_998, "more")]);
    server.on("startFrom=p%2F19997", [azure_page(19_997..20_100, "")]);
    server.on("comp=list", [azure_page(10_000..15_000, "more")]);
    let listed = bucket.list("", None).await.unwrap();
    let names = listed.iter().map(|o| o.key.parse::<u32>().unwrap());
    assert!(names.eq(10_000..20_100));
    assert_eq!(server.requests("comp=list").len(), 3);
}

#[tokio::test]
async fn azure_listing_is_right_if_the_store_ignores_its_start() {
    let (server, bucket) = store("az").await;
    let pages = [azure_page([1, 2], "more"), azure_page([3, 4], "")];
    server.on("comp=list", pages);
    let listed = bucket.list("", Some("2")).await.unwrap();
    assert_eq!(
        listed.iter().map(|o| &*o.key).collect::<Vec<_>>(),
        ["3", "4"]
    );
}

#[tokio::test]
async fn azure_upload_has_its_scope_and_survives_a_lost_completion() {
    let server = Server::start().await;
    let bucket = server.open("az://b", |o| o.azure.encryption_scope = Some("s".into()));
    server.on("blockid", [reply(201, "")]);
    server.on(
        "blocklist",
        [error(500, "InternalError"), error(400, "InvalidBlockList")],
    );
    server.on("HEAD", [object("")]);
    upload(&bucket).await.unwrap();
    assert_eq!(
        server.requests("x-ms-encryption-scope: s"),
        server.requests("PUT /")
    );
}
